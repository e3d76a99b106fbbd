// One shard's state machine: applies log entries, in order, to the storage. Everything a replica decides (conditions,
// duplicates, versions, expiry) is decided here, from the entry and the applied state alone.

import { decodeGroupConfig, encodeGroupConfig, type GroupConfig } from '../../domain/cluster/group-config.js';
import type { GroupId } from '../../domain/cluster/groups.js';
import { ByteReader } from '../../domain/codec/byte-reader.js';
import type { ByteWriter } from '../../domain/codec/byte-writer.js';
import { type DedupLimits, MULTI_SHARD_LIMITS, SINGLE_SHARD_LIMITS } from '../../domain/dedup/dedup-limits.js';
import { DedupTable } from '../../domain/dedup/dedup-table.js';
import type { Outcome } from '../../domain/dedup/outcome.js';
import type { Command, EntryFormat } from '../../domain/kv/command.js';
import type { WriteOperation } from '../../domain/kv/operation.js';
import { asNodeError, NodeError } from '../../domain/node-error.js';
import type { EntryPosition } from '../../ports/replicated-log.js';
import type { Storage, StoredValue } from '../../ports/storage.js';

/**
 * What became of a request: its outcome; that it was refused as a retry nobody can answer; or that the stored bytes
 * its conditions depend on cannot be read, in which case nothing was done and no outcome is kept. That only where the shard has no other
 * replicas, which could read theirs.
 */
export type ApplyResult = Outcome | 'below_floor' | 'unknown' | NodeError;

/** Of groups that carry many shards: outcomes are in runs. */
const FORMAT_WITH_RUNS = 4;
/** With clients that were forgotten: of shards that have applied an entry of format 2. */
const FORMAT_WITH_EVICTED = 3;
const FORMAT_WITH_CONFIG = 2;
/** Read only: without a configuration. */
const FORMAT_WITHOUT_CONFIG = 1;
const EXISTED: readonly boolean[] = [true];
const DID_NOT_EXIST: readonly boolean[] = [false];

/** The applied state of one shard besides its keys. */
export class GroupStateMachine {
  readonly group: GroupId;
  term = 0;
  /** Index of the last applied entry. */
  index = 0;
  /** Who replicates the shard; undefined: who did when its group was made. */
  config: GroupConfig | undefined;
  /** The shard's time: that of the last applied entry. */
  timeMs = 0;
  /** True if the mark has changed since it was last collected. */
  dirty = false;
  readonly #limits: DedupLimits;
  #dedup: DedupTable;

  /** @param limits one of the two that there are, the same at all replicas: marks say only which */
  constructor(group: GroupId, limits: DedupLimits = SINGLE_SHARD_LIMITS) {
    this.group = group;
    this.#limits = limits;
    this.#dedup = new DedupTable(limits);
  }

  /**
   * Applies an entry of time `entryTimeMs` by the rules of its format; gives a verdict for each of its commands.
   * The position moves after the storage has the entry, so that a mark collected meanwhile describes what was before.
   * @throws NodeError if stored bytes cannot be read that other replicas may read: nothing was done, and nothing may be applied after it
   */
  apply(
    entry: EntryPosition,
    entryTimeMs: number,
    format: EntryFormat,
    commands: readonly Command[],
    storage: Storage,
  ): ApplyResult[] {
    const timeMs = Math.max(entryTimeMs, this.timeMs);
    if (format > 1) this.#dedup.trackEvicted(timeMs);
    /** Of all commands that are done and found their keys. */
    const done: Outcome = {
      status: 'done',
      term: entry.term,
      index: entry.index,
      existed: EXISTED,
      failedOperation: 0,
      timeMs,
    };
    const results = new Array<ApplyResult>(commands.length);
    /** Outcomes of commands that were decided now. */
    const fresh = new Array<Outcome | undefined>(commands.length);
    for (let i = 0; i < commands.length; i++) {
      const { identity, operations } = commands[i]!;
      const admission = identity === undefined ? 'new' : this.#dedup.admit(identity, timeMs);
      if (admission !== 'new') {
        results[i] = admission;
        continue;
      }
      const outcome = decide(operations, entry.group, done, storage);
      results[i] = outcome;
      if (!(outcome instanceof NodeError)) fresh[i] = outcome;
      else if (this.#hasOtherReplicas) throw outcome;
    }
    for (let i = 0; i < commands.length; i++) {
      const outcome = fresh[i];
      if (outcome?.status === 'done') stage(commands[i]!.operations, outcome, entry.group, storage);
    }
    storage.commit();
    for (let i = 0; i < commands.length; i++) {
      const outcome = fresh[i];
      const { identity } = commands[i]!;
      if (outcome !== undefined && identity !== undefined) this.#dedup.record(identity, outcome);
    }
    this.term = entry.term;
    this.index = entry.index;
    this.timeMs = timeMs;
    this.dirty = true;
    return results;
  }

  /** Whether other replicas apply the same entries. */
  get #hasOtherReplicas(): boolean {
    if (this.config === undefined) return false;
    const { voters, votersOutgoing, learners } = this.config;
    return voters.length + votersOutgoing.length + learners.length > 1;
  }

  /** Everything up to there is applied, entries included that are not the shard's: of elections, of changes of replicas. */
  moveTo(term: number, index: number, config: GroupConfig): void {
    this.term = term;
    this.index = index;
    this.config = config;
    this.dirty = true;
  }

  /** Appends the shard's mark (docs/formats/applied-state.md). */
  encodeAppliedState(to: ByteWriter): void {
    if (this.#limits.rules === 2) to.u8(FORMAT_WITH_RUNS);
    else to.u8(this.#dedup.tracksEvicted ? FORMAT_WITH_EVICTED : FORMAT_WITH_CONFIG);
    to.varint(this.term);
    to.varint(this.index);
    to.varint(this.timeMs);
    to.u8(this.config === undefined ? 0 : 1);
    if (this.config !== undefined) encodeGroupConfig(this.config, to);
    this.#dedup.encode(to);
  }

  /** @throws RangeError if the bytes are not a mark. */
  static fromAppliedState(group: GroupId, appliedState: Uint8Array): GroupStateMachine {
    const from = new ByteReader(appliedState);
    const format = from.u8();
    if (format < FORMAT_WITHOUT_CONFIG || format > FORMAT_WITH_RUNS) {
      throw new RangeError(`shard mark format ${format} is not known`);
    }
    const hasRuns = format === FORMAT_WITH_RUNS;
    const machine = new GroupStateMachine(group, hasRuns ? MULTI_SHARD_LIMITS : SINGLE_SHARD_LIMITS);
    machine.term = from.varint();
    machine.index = from.varint();
    machine.timeMs = from.varint();
    if (format !== FORMAT_WITHOUT_CONFIG && from.u8() === 1) machine.config = decodeGroupConfig(from);
    if (hasRuns) machine.#dedup = DedupTable.decode(from, true, MULTI_SHARD_LIMITS);
    else machine.#dedup = DedupTable.decode(from, format === FORMAT_WITH_EVICTED);
    return machine;
  }
}

/** Decides a request whose outcome is not known yet. @param done its outcome if all goes well, and nothing was missing */
const decide = (
  operations: readonly WriteOperation[],
  group: GroupId,
  done: Outcome,
  storage: Storage,
): Outcome | NodeError => {
  const { timeMs } = done;
  const single = operations.length === 1;
  const existed: boolean[] = [];
  for (let i = 0; i < operations.length; i++) {
    const operation = operations[i]!;
    if (operation.kind === 'put' && !operation.ifAbsent && operation.ifVersion === undefined) {
      if (!single) existed.push(true);
      continue;
    }
    let current: StoredValue | undefined;
    try {
      current = live(storage.get(group, operation.key), timeMs);
    } catch (error) {
      return asNodeError(error);
    }
    const failure = conditionFailure(operation, current);
    if (failure !== undefined) {
      return {
        status: failure,
        term: current?.term ?? 0,
        index: current?.index ?? 0,
        existed: [],
        failedOperation: i,
        timeMs,
      };
    }
    existed.push(operation.kind === 'put' || current !== undefined);
  }
  if (!existed.includes(false)) return done;
  return { ...done, existed: single ? DID_NOT_EXIST : existed };
};

/** Stages the writes of a request whose conditions hold. */
const stage = (
  operations: readonly WriteOperation[],
  { term, index, timeMs, existed }: Outcome,
  group: GroupId,
  storage: Storage,
): void => {
  for (const operation of operations) {
    if (operation.kind === 'put') {
      const expiresAtMs = operation.ttlMs > 0 ? timeMs + operation.ttlMs : 0;
      storage.stagePut(group, operation.key, operation.value, term, index, expiresAtMs);
    } else if (operations.length > 1 || existed[0]) {
      storage.stageDelete(group, operation.key);
    }
  }
};

/** A stored value unless it has expired by `timeMs`. */
const live = (stored: StoredValue | undefined, timeMs: number): StoredValue | undefined =>
  stored === undefined || (stored.expiresAtMs > 0 && stored.expiresAtMs <= timeMs) ? undefined : stored;

const conditionFailure = (
  operation: WriteOperation,
  current: StoredValue | undefined,
): 'already_exists' | 'version_mismatch' | undefined => {
  if (operation.ifAbsent && current !== undefined) return 'already_exists';
  const { ifVersion } = operation;
  if (ifVersion === undefined) return undefined;
  const holds = current !== undefined && current.term === ifVersion.term && current.index === ifVersion.index;
  return holds ? undefined : 'version_mismatch';
};

// One shard's state machine: applies log entries, in order, to the storage. Everything a replica decides (conditions,
// duplicates, versions, expiry) is decided here, from the entry and the applied state alone.

import { decodeGroupConfig, encodeGroupConfig, type GroupConfig } from '../../domain/cluster/group-config.js';
import { ByteReader } from '../../domain/codec/byte-reader.js';
import type { ByteWriter } from '../../domain/codec/byte-writer.js';
import { ClientOutcomes } from '../../domain/dedup/client-outcomes.js';
import type { Outcome } from '../../domain/dedup/outcome.js';
import { GROUP_BOUNDS, type OutcomeBounds, SHARD_BOUNDS } from '../../domain/dedup/outcome-bounds.js';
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
export type Verdict = Outcome | 'below_floor' | 'unknown' | NodeError;

/** Of groups that carry many shards: outcomes are in runs. */
const MARK_FORMAT_OF_RUNS = 4;
/** With clients that were forgotten: of shards that have applied an entry of format 2. */
const MARK_FORMAT = 3;
const MARK_FORMAT_WITHOUT_FORGOTTEN = 2;
/** Read only: without a configuration. */
const MARK_FORMAT_ALONE = 1;
const EXISTED: readonly boolean[] = [true];
const DID_NOT_EXIST: readonly boolean[] = [false];

/** The applied state of one shard besides its keys. */
export class Shard {
  readonly group: number;
  term = 0;
  /** Index of the last applied entry. */
  index = 0;
  /** Who replicates the shard; undefined: who did when its group was made. */
  config: GroupConfig | undefined;
  /** The shard's time: that of the last applied entry. */
  timeMs = 0;
  /** True if the mark has changed since it was last collected. */
  dirty = false;
  readonly #bounds: OutcomeBounds;
  #outcomes: ClientOutcomes;

  /** @param bounds one of the two that there are, the same at all replicas: marks say only which */
  constructor(group: number, bounds: OutcomeBounds = SHARD_BOUNDS) {
    this.group = group;
    this.#bounds = bounds;
    this.#outcomes = new ClientOutcomes(bounds);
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
  ): Verdict[] {
    const timeMs = Math.max(entryTimeMs, this.timeMs);
    if (format > 1) this.#outcomes.rememberForgotten(timeMs);
    /** Of all commands that are done and found their keys. */
    const done: Outcome = {
      status: 'done',
      term: entry.term,
      index: entry.index,
      existed: EXISTED,
      failedOperation: 0,
      timeMs,
    };
    const verdicts = new Array<Verdict>(commands.length);
    /** Outcomes of commands that were decided now. */
    const fresh = new Array<Outcome | undefined>(commands.length);
    for (let i = 0; i < commands.length; i++) {
      const { identity, operations } = commands[i]!;
      const admission = identity === undefined ? 'new' : this.#outcomes.admit(identity, timeMs);
      if (admission !== 'new') {
        verdicts[i] = admission;
        continue;
      }
      const outcome = decide(operations, entry.group, done, storage);
      verdicts[i] = outcome;
      if (!(outcome instanceof NodeError)) fresh[i] = outcome;
      else if (this.#hasOthers) throw outcome;
    }
    for (let i = 0; i < commands.length; i++) {
      const outcome = fresh[i];
      if (outcome?.status === 'done') stage(commands[i]!.operations, outcome, entry.group, storage);
    }
    storage.commit();
    for (let i = 0; i < commands.length; i++) {
      const outcome = fresh[i];
      const { identity } = commands[i]!;
      if (outcome !== undefined && identity !== undefined) this.#outcomes.record(identity, outcome);
    }
    this.term = entry.term;
    this.index = entry.index;
    this.timeMs = timeMs;
    this.dirty = true;
    return verdicts;
  }

  /** Whether other replicas apply the same entries. */
  get #hasOthers(): boolean {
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

  /** Appends the shard's mark (docs/formats/shard-mark.md). */
  encodeMark(to: ByteWriter): void {
    if (this.#bounds.rules === 2) to.u8(MARK_FORMAT_OF_RUNS);
    else to.u8(this.#outcomes.remembersForgotten ? MARK_FORMAT : MARK_FORMAT_WITHOUT_FORGOTTEN);
    to.varint(this.term);
    to.varint(this.index);
    to.varint(this.timeMs);
    to.u8(this.config === undefined ? 0 : 1);
    if (this.config !== undefined) encodeGroupConfig(this.config, to);
    this.#outcomes.encode(to);
  }

  /** @throws RangeError if the bytes are not a mark. */
  static fromMark(group: number, mark: Uint8Array): Shard {
    const from = new ByteReader(mark);
    const format = from.u8();
    if (format < MARK_FORMAT_ALONE || format > MARK_FORMAT_OF_RUNS) {
      throw new RangeError(`shard mark format ${format} is not known`);
    }
    const hasRuns = format === MARK_FORMAT_OF_RUNS;
    const shard = new Shard(group, hasRuns ? GROUP_BOUNDS : SHARD_BOUNDS);
    shard.term = from.varint();
    shard.index = from.varint();
    shard.timeMs = from.varint();
    if (format !== MARK_FORMAT_ALONE && from.u8() === 1) shard.config = decodeGroupConfig(from);
    if (hasRuns) shard.#outcomes = ClientOutcomes.decode(from, true, GROUP_BOUNDS);
    else shard.#outcomes = ClientOutcomes.decode(from, format === MARK_FORMAT);
    return shard;
  }
}

/** Decides a request whose outcome is not known yet. @param done its outcome if all goes well, and nothing was missing */
const decide = (
  operations: readonly WriteOperation[],
  group: number,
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
  group: number,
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

import { mustAscend, mustHold } from 'nori-observe/invariants';
import { decodeGroupConfig, encodeGroupConfig, type GroupConfig } from '../../domain/cluster/group-config.js';
import { type GroupId, ONLY_GROUP_SHARES } from '../../domain/cluster/groups.js';
import { ByteReader } from '../../domain/codec/byte-reader.js';
import type { ByteWriter } from '../../domain/codec/byte-writer.js';
import {
  type DedupLimits,
  MULTI_SHARD_LIMITS,
  RAISED_LIMITS,
  SINGLE_SHARD_LIMITS,
} from '../../domain/dedup/dedup-limits.js';
import { DedupTable, type Inheritance } from '../../domain/dedup/dedup-table.js';
import { InheritedTable } from '../../domain/dedup/inherited-table.js';
import type { Outcome } from '../../domain/dedup/outcome.js';
import { COPIES_FORMAT, type Command, type EntryFormat, RAISED_LIMITS_FORMAT } from '../../domain/kv/command.js';
import type { WriteIdentity } from '../../domain/kv/operation.js';
import { readsKey, type WriteOperation } from '../../domain/kv/operation.js';
import { keysOf } from '../../domain/kv/txn.js';
import { decodeTag } from '../../domain/kv/txn-codec.js';
import type { Version } from '../../domain/kv/version.js';
import { asNodeError, NodeError } from '../../domain/node-error.js';
import { writesInSeveralGroups } from '../../domain/txn/parts.js';
import { type PreparedPart, TXN_STATE_BYTES_MAX, TxnTable } from '../../domain/txn/txn-table.js';
import { type EffectRecord, effectRecordOf } from '../../domain/watch/effect-record.js';
import type { EntryPosition } from '../../ports/replicated-log.js';
import type { ApplyStorage } from '../../ports/storage.js';
import type { StoredValue } from '../../ports/stored-value.js';
import { EntryExpiries, needsNoExpiries, type PendingFilter } from './entry-expiries.js';
import { EntrySteps, stageChanges } from './entry-steps.js';
import { EntryTxns } from './entry-txns.js';
import { live } from './txn-evaluation.js';

/**
 * The result of one request:
 *  - An {@link Outcome}, of this attempt or of an earlier one.
 *  - `below_floor` or `unknown`: a retry whose outcome is no longer stored. It was not applied.
 *  - `locked`: it names a key that a prepared transaction has locked. `full`: the group has no room for its prepared
 *    part or commit record. `void`: it is a decision outside its attempt's term or without the changes that the group
 *    requires, or a duplicate of a prepare. It was not applied, and no outcome is stored.
 *  - A `NodeError`: a condition depends on unreadable data. Nothing was written and no outcome is stored. This occurs
 *    only in a group without other replicas, whose data might be readable.
 */
export type ApplyResult = Outcome | 'below_floor' | 'unknown' | 'locked' | 'full' | 'void' | NodeError;

/** Receives the effects of each entry from a group's first of format 3 on, just before the storage commits them. */
export interface EffectSink {
  /** @param record undefined if the entry needs none */
  stage(entry: EntryPosition, record: EffectRecord | undefined): void;
}

/** For groups that have applied an entry of format 8: precedes one of the formats 6 to 8. */
const FORMAT_WITH_COPIES = 11;
/** For groups with raised limits or an inherited table: a prefix that says so, and then one of the other formats. */
const FORMAT_WITH_PREFIX = 9;
/** The second byte of that prefix. */
const PREFIX = { raisedLimits: 0, firstHalf: 1, secondHalf: 2 } as const;
/** For groups that have shared locks at the moment. */
const FORMAT_WITH_SHARED_LOCKS = 8;
/** For groups that have prepared parts or commit records at the moment. */
const FORMAT_WITH_TXN_TABLE = 7;
/** For groups that have applied an entry of format 4: has the expiry horizon. */
const FORMAT_WITH_HORIZON = 6;
/** For groups that have applied an entry of format 3: names the limits, and may hold outcomes of transactions. */
const FORMAT_WITH_TXNS = 5;
/** For multi-shard groups: outcomes are run-length encoded. */
const FORMAT_WITH_RUNS = 4;
/** For single-shard groups that have applied an entry of format 2: includes the evicted clients. */
const FORMAT_WITH_EVICTED = 3;
const FORMAT_WITH_CONFIG = 2;
/** Still read, but no longer written. */
const FORMAT_WITHOUT_CONFIG = 1;
const EXISTED: readonly boolean[] = [true];
const DID_NOT_EXIST: readonly boolean[] = [false];

/**
 * The replicated state machine of one Raft group. It holds the group's applied state: log position, time,
 * configuration, deduplication table and {@link TxnTable}. The keys themselves are in the storage.
 *
 * A leader cannot decide a request when it proposes it, because earlier entries are still in flight and may or may not
 * commit. Waiting for them would allow one write per round trip. So the log holds undecided requests, and every replica
 * decides them here, in log order. For example, two clients put the same key with `ifAbsent`, and the leader proposes
 * both at once, as entries 10 and 11. On every replica, entry 10 writes the key and entry 11 is rejected. Both results
 * are stored, so a retry of the first put gets its success again, and not a rejection.
 *
 * Applying an entry is synchronous and has these steps:
 *
 *  1. Advance the group's time to the entry's timestamp.
 *  2. Look up each request in the deduplication table. A duplicate gets its stored outcome.
 *  3. Evaluate the conditions of the other requests, unless they name a locked key. No request of an entry writes a key
 *     that another one names, so all of them are evaluated against the state before the entry.
 *  4. Remove the expired keys that the entry names ({@link EntryExpiries}), and write the successful requests. That is
 *     one atomic batch, with the entry's effect record.
 *  5. Record the outcomes, locks and commit records ({@link EntrySteps}), then advance the log position.
 *
 * Invariants:
 *
 *  - Every decision depends only on the entry and the applied state, never on a local clock. All replicas therefore
 *    decide alike.
 *  - The group's time never decreases.
 *  - Step 4 can seal a memtable, which collects the applied state. That state must describe the moment before the
 *    entry, so step 5 comes last.
 */
export class GroupStateMachine {
  readonly group: GroupId;
  term = 0;
  /** Index of the last applied entry. */
  index = 0;
  /** The group's replicas. Undefined: still the initial ones. */
  config: GroupConfig | undefined;
  /** The group's time: the latest timestamp of an applied entry. */
  timeMs = 0;
  /** Whether the applied state has changed since the storage last collected it. */
  dirty = false;
  /** Whether the group has applied an entry of format 3. Never cleared, although entries of format 2 may follow. */
  recordsEffects = false;
  /** The index of the group's first entry of format 4. Keys that expire after that entry have events. */
  expiriesSince: number | undefined;
  /** Whether the group has applied an entry of format 8. Its later decisions have their participants' changes. */
  logsCopies = false;
  txns: TxnTable = new TxnTable();
  #horizonMs = 0;
  #dedup: DedupTable;

  /** @param limits one of the predefined sets, the same on all replicas; the applied state records only which */
  constructor(group: GroupId, limits: DedupLimits = SINGLE_SHARD_LIMITS) {
    this.group = group;
    this.#dedup = new DedupTable(limits);
  }

  /**
   * Applies an entry by the rules of its format, and returns one result per command.
   * @param effects absent in a restore, whose replicas start without history
   * @param pending without it, a group with expiry events looks up every key of the entry
   * @param onDecided receives each new outcome, except the one that the successful writes share
   * @throws NodeError if stored data is unreadable and the group has other replicas. Nothing was written, and no later
   * entry may be applied.
   */
  apply(
    entry: EntryPosition,
    entryTimeMs: number,
    format: EntryFormat,
    commands: readonly Command[],
    storage: ApplyStorage,
    effects?: EffectSink,
    pending?: PendingFilter,
    onDecided?: (command: Command, outcome: Outcome) => void,
  ): ApplyResult[] {
    const timeMs = Math.max(entryTimeMs, this.timeMs);
    mustFollow(this, entry, timeMs);
    if (format > 1) this.#dedup.trackEvicted(timeMs);
    /** Shared by all commands that succeed and found their keys. */
    const done: Outcome = {
      status: 'done',
      term: entry.term,
      index: entry.index,
      existed: EXISTED,
      failedOperation: 0,
      timeMs,
    };
    const results = new Array<ApplyResult>(commands.length);
    /** The outcomes of the commands that this entry decides. */
    const fresh = new Array<Outcome | undefined>(commands.length);
    let txns: EntryTxns | undefined;
    let steps: EntrySteps | undefined;
    const { hasLocks } = this.txns;
    if (hasLocks) this.txns.advanceTo(timeMs);
    for (let i = 0; i < commands.length; i++) {
      const { identity, operations, txn, step } = commands[i]!;
      if (step?.kind === 'decide' && step.attempt.term !== entry.term) {
        results[i] = 'void';
        continue;
      }
      if (step?.kind === 'decide' && step.changes === undefined && this.logsCopies) {
        // The decision's coordinator has learned too late of the feature level, on which a watch may already rely.
        if (writesInSeveralGroups(entry.group, step.votes, txn!)) {
          results[i] = 'void';
          continue;
        }
      }
      const admission = identity === undefined ? 'new' : this.#dedup.admit(identity, timeMs);
      if (admission !== 'new') {
        results[i] = admission;
        continue;
      }
      if (hasLocks && (namesLockedKey(commands[i]!, this.txns) || needsSharedKey(commands[i]!, this.txns))) {
        results[i] = 'locked';
        continue;
      }
      if (txn !== undefined || step !== undefined) txns ??= new EntryTxns(entry, timeMs, storage);
      if (step !== undefined) {
        steps ??= new EntrySteps(this.txns, txns!, this.#txnBytesMax);
        results[i] = done;
        if (step.kind === 'prepare') results[i] = steps.prepare(step, txn!);
        else if (step.kind === 'decide') {
          const decision = steps.decide(step, txn!);
          if (decision === 'full' || decision instanceof NodeError) results[i] = decision;
          else {
            results[i] = decision.whole;
            fresh[i] = decision.own;
          }
        } else steps.release(step);
        if (results[i] instanceof NodeError && this.hasOtherReplicas) throw results[i];
        continue;
      }
      const outcome = txn === undefined ? decide(operations, entry.group, done, storage) : txns!.decide(txn);
      results[i] = outcome;
      if (!(outcome instanceof NodeError)) fresh[i] = outcome;
      else if (this.hasOtherReplicas) throw outcome;
    }
    const expiries = this.#findExpired(commands, timeMs, storage, pending, results);
    const unreadable = steps && expiries?.examineUnlocked(steps.unwrittenKeys());
    if (unreadable !== undefined && this.hasOtherReplicas) throw unreadable;
    const expired = expiries?.stage();
    for (let i = 0; i < commands.length; i++) {
      const outcome = fresh[i];
      globalThis.NORI_CHECKS &&
        hasLocks &&
        (outcome?.status === 'done' || outcome?.verdict?.ok) &&
        mustWriteFreeKeys(commands[i]!, this.txns);
      if (outcome?.status === 'done') stage(commands[i]!.operations, outcome, entry.group, storage);
      else if (outcome?.verdict?.ok) txns!.stage(commands[i]!.txn!, outcome.verdict);
    }
    const resolved = steps?.stage(entry.group, storage);
    if (this.recordsEffects || format > 2) {
      effects?.stage(entry, effectRecordOf(commands, entryTimeMs, timeMs, fresh, expired, resolved));
    }
    storage.commit();
    if (format === RAISED_LIMITS_FORMAT) this.#dedup.raiseLimits();
    for (let i = 0; i < commands.length; i++) {
      const outcome = fresh[i] && (results[i] as Outcome);
      const { identity } = commands[i]!;
      if (outcome !== undefined && outcome !== done) onDecided?.(commands[i]!, outcome);
      if (outcome !== undefined && identity !== undefined) this.#dedup.record(identity, outcome);
      globalThis.NORI_CHECKS &&
        outcome &&
        identity &&
        mustHold(
          'every decided write is in the deduplication table',
          this.#dedup.admit(identity, timeMs) !== 'new',
          entry.index,
        );
    }
    steps?.finish();
    this.#dedup.ageInheritance(timeMs);
    this.term = entry.term;
    this.index = entry.index;
    this.timeMs = timeMs;
    if (format > 2) this.recordsEffects = true;
    if (format === COPIES_FORMAT) this.logsCopies = true;
    this.#horizonMs = expiries?.horizonMs ?? this.horizonMs;
    if (format > 3) this.expiriesSince ??= entry.index;
    globalThis.NORI_CHECKS &&
      mustAscend(
        "the expiry horizon passes neither the group's time nor a prepare",
        this.horizonMs,
        this.resolvedToMs,
        timeMs,
      );
    this.dirty = true;
    return results;
  }

  /** Undefined: the entry can have no expiry event. @param results receives the errors of sweeps */
  #findExpired(
    commands: readonly Command[],
    timeMs: number,
    storage: ApplyStorage,
    pending: PendingFilter | undefined,
    results: ApplyResult[],
  ): EntryExpiries | undefined {
    if (this.expiriesSince === undefined || needsNoExpiries(commands, timeMs, pending)) return undefined;
    const expiries = new EntryExpiries(this.group, this.#horizonMs, timeMs, storage, this.txns);
    for (let i = 0; i < commands.length; i++) {
      const error = expiries.examine(commands[i]!, pending);
      if (error === undefined) continue;
      if (this.hasOtherReplicas) throw error;
      // A plain put must still be able to replace an unreadable value.
      if (commands[i]!.sweep !== undefined) results[i] = error;
    }
    return expiries;
  }

  /** The expiry horizon: keys that expire up to this time need no further event, so compaction may drop them. */
  get horizonMs(): number {
    return this.expiriesSince === undefined ? this.timeMs : this.#horizonMs;
  }

  /** No later entry stores a key that has expired by this time. A resolve stores TTLs that count from its prepare. */
  get resolvedToMs(): number {
    return this.txns.oldest?.timeMs ?? this.timeMs;
  }

  /** For a restore: ends all transactions outside the log. */
  settleTxns(commits: (part: PreparedPart) => boolean, into: ApplyStorage): void {
    for (const part of this.txns.parts.values()) if (commits(part)) stageChanges(this.group, part.writes, into);
    if (this.txns.hasLocks) into.commit();
    this.txns = new TxnTable();
  }

  /** For a restore: the keys that have expired so far get no event. */
  skipPendingExpiries(): void {
    this.#horizonMs = this.timeMs;
  }

  /** What others may use of the deduplication table. None of it changes the applied state. */
  get dedup(): Pick<
    DedupTable,
    | 'recent'
    | 'verdictOf'
    | 'reconsider'
    | 'inheritanceDueMs'
    | 'freeze'
    | 'growthBy'
    | 'memoryBytes'
    | 'clientCount'
    | 'holderOf'
    | 'tallies'
  > {
    return this.#dedup;
  }

  /** The table of the group that was split, while this one still consults it. */
  get inherited(): InheritedTable | undefined {
    return this.#dedup.inheritance?.table;
  }

  get hasRaisedLimits(): boolean {
    return this.#dedup.limits === RAISED_LIMITS;
  }

  /** Whether a table is filling up. One part can take over half of the limit for parts, so that counts sooner. */
  get needsRaisedLimits(): boolean {
    const { limits, size } = this.#dedup;
    if (limits !== MULTI_SHARD_LIMITS) return false;
    const txnBytes = Math.max(this.txns.partBytes, this.txns.recordBytes);
    return size > limits.totalSizeMax / 2 || txnBytes > TXN_STATE_BYTES_MAX / 4;
  }

  get #txnBytesMax(): number {
    return this.hasRaisedLimits ? ONLY_GROUP_SHARES * TXN_STATE_BYTES_MAX : TXN_STATE_BYTES_MAX;
  }

  /** If so, unreadable data halts an apply instead of failing the request. */
  get hasOtherReplicas(): boolean {
    if (this.config === undefined) return false;
    const { voters, votersOutgoing, learners } = this.config;
    return voters.length + votersOutgoing.length + learners.length > 1;
  }

  /** The stored outcome of a write that was applied. */
  outcomeOf(identity: WriteIdentity): Outcome | undefined {
    return this.#dedup.outcomeOf(identity);
  }

  /** Advances the position past Raft's own entries: those of elections and configuration changes. */
  moveTo(term: number, index: number, config: GroupConfig): void {
    this.term = term;
    this.index = index;
    this.config = config;
    this.dirty = true;
  }

  /** Appends the applied state (docs/formats/applied-state.md), without the bytes of an inherited table. */
  encodeAppliedState(to: ByteWriter): void {
    this.#encodePrefix(to);
    if (this.recordsEffects) {
      if (this.txns.sharers.size > 0) to.u8(FORMAT_WITH_SHARED_LOCKS);
      else if (!this.txns.isEmpty) to.u8(FORMAT_WITH_TXN_TABLE);
      else to.u8(this.expiriesSince === undefined ? FORMAT_WITH_TXNS : FORMAT_WITH_HORIZON);
      to.u8(this.#dedup.limits.rules);
      this.#encodeHorizon(to);
    } else if (this.#dedup.limits.rules === 2) to.u8(FORMAT_WITH_RUNS);
    else to.u8(this.#dedup.tracksEvicted ? FORMAT_WITH_EVICTED : FORMAT_WITH_CONFIG);
    to.varint(this.term);
    to.varint(this.index);
    to.varint(this.timeMs);
    to.u8(this.config === undefined ? 0 : 1);
    if (this.config !== undefined) encodeGroupConfig(this.config, to);
    this.#dedup.encode(to);
    if (!this.txns.isEmpty) this.txns.encode(to, this.logsCopies);
  }

  /**
   * Appends the part of the applied state that is the same on all replicas after each entry: all but the position and
   * the configuration, which a replica learns only at the end of a batch of entries, and the inherited table's bytes.
   */
  encodeComparableState(to: ByteWriter): void {
    this.#encodePrefix(to);
    to.varint(this.timeMs);
    this.#dedup.encode(to);
    this.#encodeHorizon(to);
    if (!this.txns.isEmpty) this.txns.encode(to, this.logsCopies);
  }

  /** Only a cluster's only group has raised limits, and only the groups of a split inherit, so none has both. */
  #encodePrefix(to: ByteWriter): void {
    const { inheritance } = this.#dedup;
    globalThis.NORI_CHECKS &&
      mustHold('no group has raised limits and an inherited table', !(inheritance && this.hasRaisedLimits), this.group);
    if (inheritance !== undefined) encodeInheritance(inheritance, to);
    else if (this.hasRaisedLimits) to.bytes(Uint8Array.of(FORMAT_WITH_PREFIX, PREFIX.raisedLimits));
    if (this.logsCopies) to.u8(FORMAT_WITH_COPIES);
  }

  #encodeHorizon(to: ByteWriter): void {
    if (this.expiriesSince === undefined) return;
    to.varint(this.expiriesSince);
    to.varint(this.#horizonMs);
  }

  /**
   * The state of a new group that takes over keys from other groups, whose latest time is `timeMs`. It has none of
   * their outcomes, so the retry of a write that they may have applied fails with `OUTCOME_UNKNOWN`.
   */
  static regrouped(group: GroupId, limits: DedupLimits, timeMs: number): GroupStateMachine {
    const machine = new GroupStateMachine(group, limits);
    machine.timeMs = timeMs;
    machine.#dedup.forgetUntil(timeMs);
    return machine;
  }

  /**
   * Appends the applied state with which each group of a split begins. It inherits this one's table, time and expiry
   * horizon. It has ordinary limits, and no configuration or transactions.
   */
  encodeSuccessor(to: ByteWriter, { term, index }: Version): void {
    const successor = new GroupStateMachine(this.group, MULTI_SHARD_LIMITS);
    successor.term = term;
    successor.index = index;
    successor.timeMs = this.timeMs;
    successor.recordsEffects = this.recordsEffects;
    successor.expiriesSince = this.expiriesSince;
    successor.#horizonMs = this.#horizonMs;
    globalThis.NORI_CHECKS && mustContinue(this, successor);
    encodeInheritance({ sinceMs: this.timeMs, isSecondHalf: false }, to);
    successor.encodeAppliedState(to);
  }

  /**
   * @param inherited the table that other replicas have already. Default: the one that follows the state in a snapshot
   * @throws RangeError if the bytes are not an applied state
   */
  static fromAppliedState(group: GroupId, appliedState: Uint8Array, inherited?: InheritedTable): GroupStateMachine {
    const from = new ByteReader(appliedState);
    if (appliedState[0] !== FORMAT_WITH_PREFIX) return GroupStateMachine.#decode(group, from, MULTI_SHARD_LIMITS);
    from.u8();
    const prefix = decodeTag(from, PREFIX.secondHalf, 'prefix of an applied state');
    if (prefix === PREFIX.raisedLimits) return GroupStateMachine.#decode(group, from, RAISED_LIMITS);
    const sinceMs = from.varint();
    const machine = GroupStateMachine.#decode(group, from, MULTI_SHARD_LIMITS);
    if (inherited === undefined && from.remaining === 0) throw new RangeError('its inherited table is missing');
    const table = inherited ?? new InheritedTable(from.bytes(from.remaining));
    machine.#dedup.inheritance = { table, sinceMs, isSecondHalf: prefix === PREFIX.secondHalf };
    return machine;
  }

  /** Reads formats 1 to 8, and 11. @param limits those of a group with several shards */
  static #decode(group: GroupId, from: ByteReader, limits: DedupLimits): GroupStateMachine {
    const first = from.u8();
    const logsCopies = first === FORMAT_WITH_COPIES;
    const format = logsCopies ? from.u8() : first;
    if (format < (logsCopies ? FORMAT_WITH_HORIZON : FORMAT_WITHOUT_CONFIG) || format > FORMAT_WITH_SHARED_LOCKS) {
      throw new RangeError(`unknown applied state format ${format}`);
    }
    const hasRuns = format >= FORMAT_WITH_TXNS ? decodeRules(from) === 2 : format === FORMAT_WITH_RUNS;
    const machine = new GroupStateMachine(group, hasRuns ? limits : SINGLE_SHARD_LIMITS);
    machine.recordsEffects = format >= FORMAT_WITH_TXNS;
    machine.logsCopies = logsCopies;
    if (format >= FORMAT_WITH_HORIZON) {
      machine.expiriesSince = from.varint();
      machine.#horizonMs = from.varint();
    }
    machine.term = from.varint();
    machine.index = from.varint();
    machine.timeMs = from.varint();
    if (format !== FORMAT_WITHOUT_CONFIG && from.u8() === 1) machine.config = decodeGroupConfig(from);
    if (hasRuns) machine.#dedup = DedupTable.decode(from, true, limits);
    else machine.#dedup = DedupTable.decode(from, format >= FORMAT_WITH_EVICTED);
    if (format >= FORMAT_WITH_TXN_TABLE)
      machine.txns = TxnTable.decode(from, format === FORMAT_WITH_SHARED_LOCKS, logsCopies);
    machine.txns.advanceTo(machine.timeMs);
    return machine;
  }
}

const mustFollow = (before: GroupStateMachine, { index }: EntryPosition, timeMs: number): void => {
  mustAscend('each entry is applied once, in log order', before.index + 1, index);
  mustAscend("a group's time never decreases", before.timeMs, timeMs);
};

const mustWriteFreeKeys = ({ operations, txn }: Command, table: TxnTable): void => {
  for (const { key } of txn?.writes ?? operations) {
    mustHold('only its resolve writes a locked key', !table.isLocked(key) && !table.isShared(key));
  }
};

const mustContinue = (old: GroupStateMachine, { term, index, timeMs, horizonMs }: GroupStateMachine): void => {
  mustAscend('the groups of a split begin in a later term', old.term + 1, term);
  mustAscend('the groups of a split begin at a later index', old.index + 1, index);
  mustHold('the groups of a split inherit the time', timeMs === old.timeMs, timeMs, old.timeMs);
  mustHold('the groups of a split inherit the expiry horizon', horizonMs === old.horizonMs, horizonMs, old.horizonMs);
};

const namesLockedKey = ({ operations, txn }: Command, table: TxnTable): boolean => {
  for (const { key } of operations) if (table.isLocked(key)) return true;
  if (txn === undefined) return false;
  const hasLockedKey = ({ key }: { readonly key: Uint8Array }): boolean => table.isLocked(key);
  return txn.writes.some(hasLockedKey) || txn.checks.some(hasLockedKey) || txn.reads.some((key) => table.isLocked(key));
};

/** Whether a command would write a key with shared locks, or lock it exclusively. */
const needsSharedKey = ({ operations, txn, step }: Command, table: TxnTable): boolean => {
  if (table.sharers.size === 0) return false;
  if (step?.kind === 'prepare' && !step.shares) return keysOf(txn!).some((key) => table.sharers.has(key));
  for (const { key } of txn?.writes ?? operations) if (table.isShared(key)) return true;
  return false;
};

const encodeInheritance = ({ sinceMs, isSecondHalf }: Omit<Inheritance, 'table'>, to: ByteWriter): void => {
  to.u8(FORMAT_WITH_PREFIX);
  to.u8(isSecondHalf ? PREFIX.secondHalf : PREFIX.firstHalf);
  to.varint(sinceMs);
};

const decodeRules = (from: ByteReader): DedupLimits['rules'] => {
  const rules = from.u8();
  if (rules !== 1 && rules !== 2) throw new RangeError(`unknown deduplication rules ${rules}`);
  return rules;
};

/**
 * Evaluates the conditions of a new request.
 * @param done the outcome if they hold and no key was missing
 */
const decide = (
  operations: readonly WriteOperation[],
  group: GroupId,
  done: Outcome,
  storage: ApplyStorage,
): Outcome | NodeError => {
  const { timeMs } = done;
  const single = operations.length === 1;
  if (single && !readsKey(operations[0]!)) return done;
  const existed: boolean[] = [];
  for (let i = 0; i < operations.length; i++) {
    const operation = operations[i]!;
    if (!readsKey(operation)) {
      existed.push(true);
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

/** Stages the writes of a request whose conditions hold. An absent key gets a tombstone too, for rule 21. */
const stage = (
  operations: readonly WriteOperation[],
  { term, index, timeMs }: Outcome,
  group: GroupId,
  storage: ApplyStorage,
): void => {
  for (const operation of operations) {
    if (operation.kind === 'put') {
      const expiresAtMs = operation.ttlMs > 0 ? timeMs + operation.ttlMs : 0;
      storage.stagePut(group, operation.key, operation.value, term, index, expiresAtMs);
    } else storage.stageDelete(group, operation.key);
  }
};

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

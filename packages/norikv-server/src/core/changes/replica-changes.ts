import { countGroups, type GroupId } from '../../domain/cluster/groups.js';
import { positionOf, type TimedPosition } from '../../domain/kv/timed-position.js';
import { asNodeError, NodeError } from '../../domain/node-error.js';
import type { PreparedPart } from '../../domain/txn/txn-table.js';
import { changesOf } from '../../domain/watch/changes-of.js';
import { decodeEffectRecord, type EffectRecord, encodeEffectRecord } from '../../domain/watch/effect-record.js';
import { type KeyRanges, keyBytes, NO_RANGES } from '../../domain/watch/key-ranges.js';
import type { LogEntry } from '../../ports/backup.js';
import type { Barrier, ChangeHistory, ChangeListener, EntryChanges } from '../../ports/change-history.js';
import type { EffectStorage } from '../../ports/effect-storage.js';
import type { LogHistory, LogPin } from '../../ports/log-history.js';
import type { Logger } from '../../ports/logger.js';
import type { EntryPosition } from '../../ports/replicated-log.js';
import type { LockedKeyQueue } from '../contention/locked-key-queue.js';
import type { Expiries } from '../expiry/expiries.js';
import type { Proposer } from '../proposals/proposal-queue.js';
import { type DecodedEntry, decodeEntry } from '../state-machine/decoded-entry.js';
import type { EffectSink, GroupStateMachine } from '../state-machine/group-state-machine.js';

/** Entries per read. It bounds the memory and the decoding time of entries that have few bytes or none. */
const READ_ENTRIES_MAX = 1024;
const RETRY_AFTER_MS = 100;
/** A transaction whose home has no quorum must not keep the watches of other keys from starting. */
const RESOLVE_WAIT_MS = 750;

/** A watch that only takes its starting positions sends no ranges, so those stand for all keys. */
const locksKeyOf = ({ keys }: PreparedPart, ranges: KeyRanges): boolean =>
  ranges.keys.length + ranges.prefixes.length === 0 || keys.some((key) => ranges.has(keyBytes(key)));

/** What the history needs of the store. */
export interface RecordedGroups {
  /** The group's state machine, unless its state is being replaced or deleted. */
  settledMachine(group: GroupId): GroupStateMachine | undefined;
  readonly writes: Pick<Proposer, 'propose'>;
  readonly reads: { barrier(group: GroupId): Promise<void>; groupNowMs(group: GroupId): number };
  readonly waits: Pick<LockedKeyQueue, 'untilResolved' | 'lockers'>;
}

export interface ReplicaChangesDependencies {
  readonly groups: RecordedGroups;
  readonly effects: EffectStorage;
  readonly expiries: Pick<Expiries, 'isLate' | 'untilSwept'>;
  readonly logHistory: () => LogHistory;
  readonly logger: Logger;
}

/**
 * {@link ChangeHistory} from the Raft log and the effect records (docs/formats/effect-record.md).
 *
 * A watch needs the changes after some log position. The log has them almost, but an entry holds requests, not their
 * results: a conditional put may have been rejected, and a retry may have been a duplicate. Storing every change a
 * second time would double the cost of writes. So a replica stores an *effect record* only for an entry whose effect
 * differs from its content.
 *
 * For example, entry 41 has two plain puts, and needs no record. Entry 42 has a put with `ifAbsent` of a key that
 * exists. Its record says that the put had no effect, so a watch gets no change for it.
 *
 * A group's *history floor* is the index after which this replica has all records.
 *
 *  1. From a group's first entry of format 3 on, its state machine passes each entry's record, if the entry needs one,
 *     to {@link ReplicaChanges.stage}. The record joins the entry's storage batch.
 *  2. {@link ReplicaChanges.onEntryApplied} gives the changes to the group's listener, if there is one.
 *  3. {@link ReplicaChanges.read} derives the same changes later, from the retained entries and the stored records.
 *
 * Invariants:
 *
 *  - A missing record means that all writes of the entry took effect. That holds only after the history floor, so
 *    nothing is read at or before the floor, even if the log still has it.
 *  - A settled replica that records effects has a floor. If the storage has none, it starts at the applied position.
 *  - A read is valid only if the state machine is the same, and the floor still low enough, after its last `await`.
 */
export class ReplicaChanges implements ChangeHistory, EffectSink {
  readonly #deps: ReplicaChangesDependencies;
  readonly #effects: EffectStorage;
  readonly #listeners = new Map<GroupId, ChangeListener>();
  /** The record of the entry that is being applied. */
  #staged: EffectRecord | undefined;

  constructor(deps: ReplicaChangesDependencies) {
    this.#deps = deps;
    this.#effects = deps.effects;
    deps.effects.onDiscard((groups) => {
      const message =
        `Deleted the corrupt change history of ${countGroups(groups.length)}. No keys are affected, and watches ` +
        'resume from other replicas. Check the disk';
      deps.logger.warn({ groups }, message);
    });
  }

  applied(group: GroupId): TimedPosition | undefined {
    const machine = this.#deps.groups.settledMachine(group);
    return machine && positionOf(machine);
  }

  async barrier(
    group: GroupId,
    deadlineMs: number,
    ranges: KeyRanges = NO_RANGES,
    withCopies = false,
  ): Promise<Barrier> {
    const { groups, expiries } = this.#deps;
    const isActive = (): boolean => {
      const machine = groups.settledMachine(group);
      // Each activation includes the ones below.
      return withCopies ? machine?.logsCopies === true : machine?.expiriesSince !== undefined;
    };
    await groups.reads.barrier(group);
    if (!isActive()) {
      const command = withCopies ? ({ kind: 'log-copies' } as const) : ({ kind: 'barrier' } as const);
      const error = await new Promise((settled) => groups.writes.propose(group, command, settled, deadlineMs));
      if (error !== undefined) throw error;
    }
    // A transaction is acknowledged before its participants have applied their parts. Any part can delay an expiry.
    const lockers = (): PreparedPart[] =>
      [...(groups.settledMachine(group)?.txns.parts.values() ?? [])].filter((part) => locksKeyOf(part, ranges));
    const parts = lockers();
    const awaited = parts.filter((part) => !groups.waits.lockers.isOverdue(part, groups.reads.groupNowMs(group)));
    if (awaited.length > 0) await groups.waits.untilResolved(group, awaited, RESOLVE_WAIT_MS);
    await expiries.untilSwept(group);
    const lastIndex = parts.at(-1)?.index ?? 0;
    const hasUnresolvedParts = lockers().some(({ index, writes }) => index <= lastIndex && writes.length > 0);
    if (isActive()) return { position: this.applied(group)!, hasUnresolvedParts };
    const message = `The leader of Raft group ${group} does not record changes yet. Retry shortly.`;
    throw new NodeError('UNAVAILABLE', message, { retryAfterMs: RETRY_AFTER_MS });
  }

  expiriesSince(group: GroupId): number | undefined {
    return this.#deps.groups.settledMachine(group)?.expiriesSince;
  }

  areExpiriesLate(group: GroupId, ranges: KeyRanges = NO_RANGES): boolean {
    const { groups, expiries } = this.#deps;
    const table = groups.settledMachine(group)?.txns;
    if (table?.hasLocks) {
      const nowMs = groups.reads.groupNowMs(group);
      for (const part of table.parts.values()) {
        if (groups.waits.lockers.isOverdue(part, nowMs) && locksKeyOf(part, ranges)) return true;
      }
    }
    return expiries.isLate(group);
  }

  async read(group: GroupId, after: TimedPosition, bytesMax: number): Promise<readonly EntryChanges[] | undefined> {
    const machine = this.#deps.groups.settledMachine(group);
    if (machine === undefined || !machine.recordsEffects || after.index > machine.index) return undefined;
    if (after.index === machine.index) return after.term === machine.term ? [] : undefined;
    const isRecorded = (): boolean =>
      this.#deps.groups.settledMachine(group) === machine &&
      after.index >= (this.#effects.floor(group) ?? Number.POSITIVE_INFINITY);
    const log = this.#deps.logHistory();
    if (!isRecorded() || log.termAt(group, after.index) !== after.term) return undefined;
    const from = after.index + 1;
    try {
      const entries = await log.read(group, from, Math.min(machine.index, after.index + READ_ENTRIES_MAX), bytesMax);
      if (entries === undefined) return undefined;
      const records = await this.#effects.read(group, from, after.index + entries.length);
      if (!isRecorded()) return undefined;
      const all: EntryChanges[] = [];
      for (const entry of entries) all.push(storedChanges(group, entry, records.get(entry.index), all.at(-1) ?? after));
      return all;
    } catch (thrown) {
      const error = asNodeError(thrown);
      if (error.code !== 'CORRUPTION' && !(thrown instanceof RangeError)) throw error;
      const message = `The change history of Raft group ${group} is unreadable here, so watches use another replica`;
      this.#deps.logger.warn({ group, index: from, reason: error.message }, message);
      return undefined;
    }
  }

  pin(group: GroupId, index: number): LogPin | undefined {
    const pin = this.#deps.logHistory().pin(group, index + 1);
    if (pin === undefined) return undefined;
    return {
      get isActive() {
        return pin.isActive;
      },
      advance: (to) => pin.advance(to + 1),
      release: () => pin.release(),
    };
  }

  listen(group: GroupId, listener: ChangeListener | undefined): void {
    if (listener === undefined) this.#listeners.delete(group);
    else this.#listeners.set(group, listener);
  }

  // --- Calls from the store

  stage({ group, index }: EntryPosition, record: EffectRecord | undefined): void {
    this.#staged = record;
    if (record !== undefined) this.#effects.stage(group, index, encodeEffectRecord(record));
  }

  /** Call it right after the state machine has applied the entry. */
  onEntryApplied(machine: GroupStateMachine, entry: DecodedEntry): void {
    const { group, term, index } = machine;
    if (!machine.recordsEffects) return;
    if (this.#effects.floor(group) === undefined) this.#effects.setFloor(group, index - 1);
    const record = this.#staged;
    this.#staged = undefined;
    const listener = this.#listeners.get(group);
    if (listener === undefined) return;
    const { timeMs, commands, bytes } = entry;
    const changes = changesOf({ term, index, timeMs, commands }, record);
    listener.onEntry(group, { term, index, timeMs: machine.timeMs, changes, bytes });
  }

  /** The applied position has passed Raft's own entries. */
  onMoved({ group, term, index, timeMs, recordsEffects }: GroupStateMachine): void {
    if (recordsEffects) this.#listeners.get(group)?.onMoved(group, { term, index, timeMs });
  }

  /** The group's state was loaded, replaced or deleted, or an attempt to do so has failed. */
  onStateReplaced(group: GroupId): void {
    const machine = this.#deps.groups.settledMachine(group);
    this.#effects.setFloor(group, machine?.recordsEffects ? (this.#effects.floor(group) ?? machine.index) : undefined);
    this.#listeners.get(group)?.onReplaced(group);
  }
}

/** @throws RangeError if the entry or its record is malformed */
const storedChanges = (
  group: GroupId,
  entry: LogEntry,
  record: Uint8Array | undefined,
  previous: TimedPosition,
): EntryChanges => {
  const { term, index, data } = entry;
  if (data.length === 0) return { term, index, timeMs: previous.timeMs, changes: [], bytes: 0 };
  const { timeMs, commands, bytes } = decodeEntry({ group, term, index }, data);
  const changes = changesOf({ term, index, timeMs, commands }, record && decodeEffectRecord(record));
  const groupTimeMs = previous.timeMs === undefined ? undefined : Math.max(previous.timeMs, timeMs);
  return { term, index, timeMs: groupTimeMs, changes, bytes };
};

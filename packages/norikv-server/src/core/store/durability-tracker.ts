import { mustAscend } from 'nori-observe/invariants';
import { GROUP_COUNT_MAX, type GroupId } from '../../domain/cluster/groups.js';
import { ByteWriter } from '../../domain/codec/byte-writer.js';
import type { InheritedTable } from '../../domain/dedup/inherited-table.js';
import { INHERITED_TABLE_ID, type StorageHooks } from '../../ports/storage.js';
import type { GroupStateMachine } from '../state-machine/group-state-machine.js';

interface SealedPosition {
  readonly group: GroupId;
  readonly index: number;
  readonly timeMs: number;
}

/**
 * Tracks how much of each group is durable in SSTables, and therefore how much of its log may be truncated.
 *
 *  1. When the storage seals a memtable, it collects the applied state of every group that has changed. At that moment
 *     those states describe exactly the sealed memtable and everything older.
 *  2. The tracker records each group's applied index and expiry horizon under the seal's number.
 *  3. Once that seal is durable, the log may be truncated up to those indexes, and compaction may drop the keys that
 *     had expired by those horizons.
 */
export class DurabilityTracker implements StorageHooks {
  readonly #groups: readonly (GroupStateMachine | undefined)[];
  readonly #installing: ReadonlySet<GroupId>;
  readonly #durableTimesMs = new Float64Array(GROUP_COUNT_MAX);
  readonly #durableIndexes = new Float64Array(GROUP_COUNT_MAX);
  /** Seals that are not durable yet, by number, oldest first. */
  readonly #seals = new Map<number, readonly SealedPosition[]>();
  /** Group times that compaction must not pass, because a snapshot still needs the keys that were live then. */
  readonly #pins = new Set<{ readonly group: GroupId; readonly timeMs: number }>();
  /** The number of the newest seal that is durable. */
  durableSeal = 0;
  /** The table that groups have inherited from a split, while the storage has it and no seal deletes it. */
  inherited: InheritedTable | undefined;

  /** The arguments are the replica table's own. @param groups indexed by group ID */
  constructor(groups: readonly (GroupStateMachine | undefined)[], installing: ReadonlySet<GroupId> = new Set()) {
    this.#installing = installing;
    this.#groups = groups;
  }

  /** Records the position of a group that was loaded from its durable applied state. */
  restored(machine: GroupStateMachine): void {
    this.#durableTimesMs[machine.group] = machine.horizonMs;
    this.#durableIndexes[machine.group] = machine.index;
    this.inherited ??= machine.inherited;
    // An emptied state is stored ahead of the memtables that wait for a flush.
    for (const [number, sealed] of this.#seals) {
      this.#seals.set(
        number,
        sealed.filter(({ group }) => group !== machine.group),
      );
    }
  }

  /** Resets a group whose data has been deleted. */
  forget(group: GroupId): void {
    this.#durableTimesMs[group] = 0;
    this.#durableIndexes[group] = 0;
  }

  /** The last log index of the group that is contained in durable tables. */
  durableIndex(group: GroupId): number {
    const index = this.#durableIndexes[group]!;
    globalThis.NORI_CHECKS && mustAscend('durable <= applied', index, this.#groups[group]?.index ?? 0);
    return index;
  }

  /** The applied entries of all groups that a restart would replay. */
  get unflushedEntries(): number {
    let count = 0;
    for (const machine of this.#groups) if (machine) count += machine.index - this.#durableIndexes[machine.group]!;
    return count;
  }

  /** The expiry horizon in the group's durable applied state. */
  durableTimeMs(group: GroupId): number {
    return this.#durableTimesMs[group]!;
  }

  groupTimeMs(group: GroupId): number {
    return this.#groups[group]?.timeMs ?? 0;
  }

  durableGroupTimesMs(): Float64Array {
    const timesMs = this.#durableTimesMs.slice();
    for (const { group, timeMs } of this.#pins) timesMs[group] = Math.min(timesMs[group]!, timeMs);
    return timesMs;
  }

  /** Keeps compaction from dropping the group's live and pending keys. Returns the function that releases the pin. */
  pin(group: GroupId, timeMs: number = this.#groups[group]?.horizonMs ?? 0): () => void {
    const pin = { group, timeMs };
    this.#pins.add(pin);
    return () => this.#pins.delete(pin);
  }

  collectAppliedStates(seal: number): [group: GroupId, state: Uint8Array][] {
    const states: [GroupId, Uint8Array][] = [];
    const sealed: SealedPosition[] = [];
    const writer = new ByteWriter(256);
    for (const machine of this.#groups) {
      if (machine === undefined || !machine.dirty) continue;
      machine.dirty = false;
      writer.reset();
      machine.encodeAppliedState(writer);
      states.push([machine.group, writer.view().slice()]);
      sealed.push({ group: machine.group, index: machine.index, timeMs: machine.horizonMs });
    }
    if (this.inherited !== undefined && !this.#needsInherited) {
      states.push([INHERITED_TABLE_ID, new Uint8Array(0)]);
      this.inherited = undefined;
    }
    this.#seals.set(seal, sealed);
    return states;
  }

  /** A snapshot's applied state is durable before its state machine is in the table. */
  get #needsInherited(): boolean {
    return this.#installing.size > 0 || this.#groups.some((machine) => machine?.inherited !== undefined);
  }

  onDurable(seal: number): void {
    this.durableSeal = seal;
    for (const [number, sealed] of this.#seals) {
      if (number > seal) continue;
      this.#seals.delete(number);
      for (const { group, index, timeMs } of sealed) {
        globalThis.NORI_CHECKS && mustAscend('durable index ascends', this.#durableIndexes[group]!, index);
        this.#durableTimesMs[group] = timeMs;
        this.#durableIndexes[group] = index;
      }
    }
  }
}

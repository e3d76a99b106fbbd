// What of a store is durable in tables, and what of its log is therefore not needed any more.
//
// When the storage seals a memtable it asks for the marks of all shards that have changed: at that moment they describe
// exactly what is in memory and below. Beside the marks the shards' indexes and times are remembered under the seal's
// number. Once the seal is durable, the log may be cut there, and compaction may drop what expired by those times.
import { mustAscend } from 'nori-observe/invariants';
import { GROUP_COUNT_MAX, type GroupId } from '../../domain/cluster/groups.js';
import { ByteWriter } from '../../domain/codec/byte-writer.js';
import type { StorageHooks } from '../../ports/storage.js';
import type { GroupStateMachine } from './group-state-machine.js';

interface SealedPosition {
  readonly group: GroupId;
  readonly index: number;
  readonly timeMs: number;
}

/** Follows the seals of one store. */
export class DurabilityTracker implements StorageHooks {
  readonly #groups: readonly (GroupStateMachine | undefined)[];
  readonly #durableTimesMs = new Float64Array(GROUP_COUNT_MAX);
  readonly #durableIndexes = new Float64Array(GROUP_COUNT_MAX);
  /** Seals that are not durable yet, by number, oldest first. */
  readonly #seals = new Map<number, readonly SealedPosition[]>();
  /** Shards that are needed as they were at a time. */
  readonly #pins = new Set<{ readonly group: GroupId; readonly timeMs: number }>();

  /** @param groups by group; the store's own array */
  constructor(groups: readonly (GroupStateMachine | undefined)[]) {
    this.#groups = groups;
  }

  /** Takes note of a shard as its durable mark describes it. */
  restored(machine: GroupStateMachine): void {
    this.#durableTimesMs[machine.group] = machine.timeMs;
    this.#durableIndexes[machine.group] = machine.index;
  }

  /** Nothing of a group is there any more. */
  forget(group: GroupId): void {
    this.#durableTimesMs[group] = 0;
    this.#durableIndexes[group] = 0;
  }

  /** Up to where a group's log is contained in durable tables. */
  durableIndex(group: GroupId): number {
    const index = this.#durableIndexes[group]!;
    globalThis.NORI_CHECKS && mustAscend('durable <= applied', index, this.#groups[group]?.index ?? 0);
    return index;
  }

  /** The time of a group's durable mark. */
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

  /** Keeps what lives in a shard now, though it may expire; returns the way to end that. */
  pin(group: GroupId): () => void {
    const pin = { group, timeMs: this.groupTimeMs(group) };
    this.#pins.add(pin);
    return () => this.#pins.delete(pin);
  }

  collectAppliedStates(seal: number): [group: GroupId, mark: Uint8Array][] {
    const states: [GroupId, Uint8Array][] = [];
    const sealed: SealedPosition[] = [];
    const writer = new ByteWriter(256);
    for (const machine of this.#groups) {
      if (machine === undefined || !machine.dirty) continue;
      machine.dirty = false;
      writer.reset();
      machine.encodeAppliedState(writer);
      states.push([machine.group, writer.view().slice()]);
      sealed.push({ group: machine.group, index: machine.index, timeMs: machine.timeMs });
    }
    this.#seals.set(seal, sealed);
    return states;
  }

  onDurable(seal: number): void {
    for (const [number, sealed] of this.#seals) {
      if (number > seal) continue;
      this.#seals.delete(number);
      for (const { group, index, timeMs } of sealed) {
        globalThis.NORI_CHECKS && mustAscend('marks never go back', this.#durableIndexes[group]!, index);
        this.#durableTimesMs[group] = timeMs;
        this.#durableIndexes[group] = index;
      }
    }
  }
}

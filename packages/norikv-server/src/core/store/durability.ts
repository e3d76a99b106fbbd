// What of a store is durable in tables, and what of its log is therefore not needed any more.
//
// When the storage seals a memtable it asks for the marks of all shards that have changed: at that moment they describe
// exactly what is in memory and below. Beside the marks the shards' indexes and times are remembered under the seal's
// number. Once the seal is durable, the log may be cut there, and compaction may drop what expired by those times.
import { mustAscend } from 'nori-observe/invariants';
import { GROUP_COUNT_MAX } from '../../domain/cluster/placement.js';
import { ByteWriter } from '../../domain/codec/byte-writer.js';
import type { StorageHooks } from '../../ports/storage.js';
import type { Shard } from './group-state-machine.js';

interface Sealed {
  readonly group: number;
  readonly index: number;
  readonly timeMs: number;
}

/** Follows the seals of one store. */
export class Durability implements StorageHooks {
  readonly #shards: readonly (Shard | undefined)[];
  readonly #durableTimesMs = new Float64Array(GROUP_COUNT_MAX);
  readonly #durableIndexes = new Float64Array(GROUP_COUNT_MAX);
  /** Seals that are not durable yet, by number, oldest first. */
  readonly #seals = new Map<number, readonly Sealed[]>();
  /** Shards that are needed as they were at a time. */
  readonly #held = new Set<{ readonly group: number; readonly timeMs: number }>();

  /** @param shards by group; the store's own array */
  constructor(shards: readonly (Shard | undefined)[]) {
    this.#shards = shards;
  }

  /** Takes note of a shard as its durable mark describes it. */
  restored(shard: Shard): void {
    this.#durableTimesMs[shard.group] = shard.timeMs;
    this.#durableIndexes[shard.group] = shard.index;
  }

  /** Nothing of a group is there any more. */
  forget(group: number): void {
    this.#durableTimesMs[group] = 0;
    this.#durableIndexes[group] = 0;
  }

  /** Up to where a group's log is contained in durable tables. */
  durableIndex(group: number): number {
    const index = this.#durableIndexes[group]!;
    globalThis.NORI_CHECKS && mustAscend('durable <= applied', index, this.#shards[group]?.index ?? 0);
    return index;
  }

  /** The time of a group's durable mark. */
  durableTimeMs(group: number): number {
    return this.#durableTimesMs[group]!;
  }

  shardTimeMs(group: number): number {
    return this.#shards[group]?.timeMs ?? 0;
  }

  durableShardTimesMs(): Float64Array {
    const timesMs = this.#durableTimesMs.slice();
    for (const { group, timeMs } of this.#held) timesMs[group] = Math.min(timesMs[group]!, timeMs);
    return timesMs;
  }

  /** Keeps what lives in a shard now, though it may expire; returns the way to end that. */
  hold(group: number): () => void {
    const held = { group, timeMs: this.shardTimeMs(group) };
    this.#held.add(held);
    return () => this.#held.delete(held);
  }

  collectMarks(seal: number): [group: number, mark: Uint8Array][] {
    const marks: [number, Uint8Array][] = [];
    const sealed: Sealed[] = [];
    const writer = new ByteWriter(256);
    for (const shard of this.#shards) {
      if (shard === undefined || !shard.dirty) continue;
      shard.dirty = false;
      writer.reset();
      shard.encodeMark(writer);
      marks.push([shard.group, writer.view().slice()]);
      sealed.push({ group: shard.group, index: shard.index, timeMs: shard.timeMs });
    }
    this.#seals.set(seal, sealed);
    return marks;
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

// The newest entries, sorted, in memory. A memtable is active (the one that is written to), then sealed (immutable,
// waiting for its flush), then released once its table is installed and no cursor reads it any more.

import { copyOf } from '../base/bytes.js';
import { FragmentedRangeTombstones, notSupersededBy, type RangeTombstone } from '../base/range-tombstones.js';
import type { ArenaPool } from './arena-pool.js';
import { BTree, EMPTY_BYTES, ENTRY_OVERHEAD } from './btree.js';

/** What is kept free of a memtable, at most: how much memory the splits of a batch need is estimated, not known. */
const SPARE_BYTES_MAX = 64 * 1024;

/**
 * So many times its size is written to a memtable at most. New versions take the place of old ones, so that it may never get full; but what was
 * written has to be kept in the log, and read from there after a crash, until it is in a table.
 */
const WRITTEN_SIZES_MAX = 4;

/** What a split at each level of the tree takes, at most. */
const SPLITS_BYTES = 8 * 1024;
/** What splits of leaves take for each byte of a batch's footprint, if every entry goes to a full one. */
const SPLITS_SHARE = 12;

/** From so many at once on it is looked at all of them together which are needless. */
const FEW_RANGES = 8;
/** About the bytes that a range tombstone takes beside its keys. */
const RANGE_OVERHEAD = 256;

/** About the bytes that a batch takes in a memtable. */
export const batchFootprint = (operations: number, bytes: number): number => operations * ENTRY_OVERHEAD + bytes;

/** One memtable. */
export class Memtable {
  /** Seal sequence: grows by one with each memtable. */
  readonly number: number;
  readonly entries: BTree;
  /** Range tombstones that came with its entries, oldest first. */
  ranges: readonly RangeTombstone[] = [];
  /** Keys that were deleted one by one. */
  readonly deleted = new DeletedKeySample();
  #rangeBytes = 0;
  readonly #pool: ArenaPool;
  readonly #fullBytes: number;
  readonly #spareBytes: number;
  #references = 1;
  /** About what all that was written to it would take, each version in its own place. */
  #writtenBytes = 0;

  constructor(number: number, pool: ArenaPool, fullBytes: number) {
    this.number = number;
    this.#pool = pool;
    this.#fullBytes = fullBytes;
    this.#spareBytes = Math.min(SPARE_BYTES_MAX, fullBytes >>> 3);
    this.entries = BTree.create(pool.take(EMPTY_BYTES), (needBytes) => this.#larger(needBytes));
  }

  get isEmpty(): boolean {
    return this.entries.count === 0 && this.ranges.length === 0;
  }

  /** True if it has all the memory that a memtable may have, however little of it is used. */
  get isFullSize(): boolean {
    return this.entries.memory.byteLength >= this.#fullBytes;
  }

  /** True if nothing has ever been inserted. */
  get isUnused(): boolean {
    return this.entries.usedBytes === EMPTY_BYTES && this.ranges.length === 0;
  }

  /** True if a batch with this footprint may go in; an unused memtable takes any batch. */
  hasRoom(footprint: number): boolean {
    if (this.isUnused) return true;
    if (this.#writtenBytes + footprint > WRITTEN_SIZES_MAX * this.#fullBytes) return false;
    return this.entries.usedBytes + this.#rangeBytes + footprint + this.#spareBytes <= this.#fullBytes;
  }

  /** How near it is to being sealed: 1 when it is full. */
  get filled(): number {
    return Math.max(this.entries.usedBytes, this.#writtenBytes / WRITTEN_SIZES_MAX) / this.#fullBytes;
  }

  /** Adds range tombstones; older ones that they make needless go. @param snapshots sequence numbers of the open ones, ascending */
  addRanges(added: readonly RangeTombstone[], snapshots: readonly number[]): void {
    if (added.length > FEW_RANGES)
      this.ranges = FragmentedRangeTombstones.of([...this.ranges, ...added], snapshots).prunedList;
    else for (const one of added) this.ranges = [...notSupersededBy(one, this.ranges, snapshots), one];
    this.#rangeBytes = 0;
    for (const { start, end } of this.ranges) this.#rangeBytes += RANGE_OVERHEAD + start.length + end.length;
  }

  /** Makes sure that `footprint` bytes can be inserted. Returns whether the memtable had to be moved for that. */
  reserve(footprint: number): boolean {
    // With what splits take beyond the estimate: memory that cannot be had should be missed before the first entry is overwritten.
    const splitsBytes = Math.min(this.#spareBytes, SPLITS_BYTES + SPLITS_SHARE * footprint);
    const need = this.entries.usedBytes + footprint + splitsBytes;
    const isMoved = need > this.entries.memory.byteLength;
    if (isMoved) this.entries.moveTo(this.#larger(need));
    this.#writtenBytes += footprint;
    return isMoved;
  }

  /** Keeps the memory from being used again until {@link Memtable.release}. */
  retain(): void {
    this.#references++;
  }

  release(): void {
    if (--this.#references === 0) this.#pool.give(this.entries.memory);
  }

  #larger(needBytes: number): SharedArrayBuffer {
    // What goes beyond the full size is one large batch, and its splits must not each ask anew.
    const spare = needBytes <= this.#fullBytes ? 0 : needBytes >>> 3;
    return this.#pool.grow(this.entries.memory.byteLength, needBytes + spare);
  }
}

/** Keys in the sample, at most: half of them go when it is full. */
const KEYS_MAX = 64;

/** See the top of the file. */
class DeletedKeySample {
  /** Deletions so far. */
  count = 0;
  /** Some came since this was last set to false. */
  hasChanged = false;
  keys: Uint8Array[] = [];
  /** One key of so many is taken: a power of two. */
  #interval = 1;

  add(bytes: Uint8Array, start: number, length: number): void {
    this.hasChanged = true;
    if ((this.count++ & (this.#interval - 1)) !== 0) return;
    if (this.keys.length === KEYS_MAX) {
      this.keys = this.keys.filter((_, i) => i % 2 === 0);
      this.#interval *= 2;
    }
    this.keys.push(copyOf(bytes.subarray(start, start + length)));
  }
}

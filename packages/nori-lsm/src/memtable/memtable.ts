import { copyOf } from '../base/bytes.js';
import { FragmentedRangeTombstones, notSupersededBy, type RangeTombstone } from '../base/range-tombstones.js';
import type { ArenaPool } from './arena-pool.js';
import { BTree, EMPTY_BYTES, ENTRY_OVERHEAD } from './btree.js';

/** Maximum headroom kept free in a memtable, because the memory for a batch's node splits is only estimated. */
const HEADROOM_BYTES_MAX = 64 * 1024;

/**
 * A memtable is sealed after this multiple of its size was written to it. With overwrites in place it might never fill,
 * but the log must keep every unflushed write and replay it after a crash. Such an overwrite takes a tenth of the time
 * of an insert.
 */
const WRITTEN_SIZES_MAX = 4;

/** Upper bound of the bytes for one split at every level of the tree. */
const SPLITS_BYTES = 8 * 1024;
/** Bytes of leaf splits per byte of a batch's footprint, if every entry goes to a full leaf. */
const SPLITS_SHARE = 12;

/** When more range tombstones than this are added at once, superseded ones are pruned in one pass. */
const FEW_RANGES = 8;
/** Estimated bytes of a range tombstone, excluding its keys. */
const RANGE_OVERHEAD = 256;

/** Estimated size of a batch in a memtable. */
export const batchFootprint = (operations: number, bytes: number): number => operations * ENTRY_OVERHEAD + bytes;

/**
 * The newest writes, sorted in memory: a B+ tree of point entries in a shared arena, and a list of range tombstones.
 *
 * 1. Active: the writer checks `hasRoom`, calls `reserve` and inserts. The arena grows as needed.
 * 2. Sealed: immutable and still readable. The flush thread reads the arena without a copy.
 * 3. Released: once its table is installed and its last cursor is closed, the arena returns to the pool.
 *
 * Invariants:
 * - Only the event loop thread writes, and only to the active memtable.
 * - An entry is overwritten in place only if no snapshot or cursor can see it.
 * - An unused memtable accepts a batch of any size, so a batch is never split.
 * - Values are copied out on read, because the arena is overwritten and reused.
 */
export class Memtable {
  /** The seal sequence: increases by one per memtable. */
  readonly number: number;
  readonly entries: BTree;
  /** Its range tombstones, oldest first. */
  ranges: readonly RangeTombstone[] = [];
  readonly deleted = new DeletedKeySample();
  /** The entries that cursors have skipped on its account: see `SkipTracker`. */
  skips = 0;
  #rangeBytes = 0;
  readonly #pool: ArenaPool;
  readonly #fullBytes: number;
  readonly #headroomBytes: number;
  #references = 1;
  /** Total footprint of all writes, as if none had been overwritten in place. */
  #writtenBytes = 0;

  constructor(number: number, pool: ArenaPool, fullBytes: number) {
    this.number = number;
    this.#pool = pool;
    this.#fullBytes = fullBytes;
    this.#headroomBytes = Math.min(HEADROOM_BYTES_MAX, fullBytes >>> 3);
    this.entries = BTree.create(pool.take(EMPTY_BYTES), (needBytes) => this.#larger(needBytes));
  }

  get isEmpty(): boolean {
    return this.entries.count === 0 && this.ranges.length === 0;
  }

  /** True if the arena has grown to its full size, however little of it is used. */
  get isFullSize(): boolean {
    return this.entries.memory.byteLength >= this.#fullBytes;
  }

  /** True if nothing has ever been inserted. */
  get isUnused(): boolean {
    return this.entries.usedBytes === EMPTY_BYTES && this.ranges.length === 0;
  }

  /** True if a batch with this footprint fits. An unused memtable accepts any batch. */
  hasRoom(footprint: number): boolean {
    if (this.isUnused) return true;
    if (this.#writtenBytes + footprint > WRITTEN_SIZES_MAX * this.#fullBytes) return false;
    return this.entries.usedBytes + this.#rangeBytes + footprint + this.#headroomBytes <= this.#fullBytes;
  }

  /** The fill ratio; 1 when full. */
  get filled(): number {
    const used = (this.entries.usedBytes + this.#rangeBytes) / (this.#fullBytes - this.#headroomBytes);
    return Math.max(used, this.#writtenBytes / (WRITTEN_SIZES_MAX * this.#fullBytes));
  }

  /**
   * Adds range tombstones and removes those that they supersede.
   * @param snapshots sequence numbers of the open snapshots, ascending
   */
  addRanges(added: readonly RangeTombstone[], snapshots: readonly number[]): void {
    if (added.length > FEW_RANGES)
      this.ranges = FragmentedRangeTombstones.of([...this.ranges, ...added], snapshots).prunedList;
    else for (const one of added) this.ranges = [...notSupersededBy(one, this.ranges, snapshots), one];
    this.#rangeBytes = 0;
    for (const { start, end } of this.ranges) this.#rangeBytes += RANGE_OVERHEAD + start.length + end.length;
  }

  /** Grows the arena if needed to fit `footprint` more bytes. Returns whether it grew. */
  reserve(footprint: number): boolean {
    // Include room for splits, so that an allocation failure happens before the first entry is overwritten.
    const splitsBytes = Math.min(this.#headroomBytes, SPLITS_BYTES + SPLITS_SHARE * footprint);
    const need = this.entries.usedBytes + footprint + splitsBytes;
    const isMoved = need > this.entries.memory.byteLength;
    if (isMoved) this.entries.moveTo(this.#larger(need));
    this.#writtenBytes += footprint;
    return isMoved;
  }

  /** Prevents reuse of the arena until {@link Memtable.release}. */
  retain(): void {
    this.#references++;
  }

  release(): void {
    if (--this.#references === 0) this.#pool.give(this.entries.memory);
  }

  #larger(needBytes: number): SharedArrayBuffer {
    // Only one oversized batch exceeds the full size. Add slack, so that its splits do not each grow the arena.
    const margin = needBytes <= this.#fullBytes ? 0 : needBytes >>> 3;
    return this.#pool.grow(this.entries.memory.byteLength, needBytes + margin);
  }
}

/** Maximum sample size. A full sample is halved. */
const KEYS_MAX = 64;

/** A sample of the point deletes in a memtable, used to estimate how much table data they cover. */
class DeletedKeySample {
  /** Total number of deletes. */
  count = 0;
  /** Set by each delete and cleared by the engine. */
  hasChanged = false;
  keys: Uint8Array[] = [];
  /** The sampling interval, a power of two. */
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

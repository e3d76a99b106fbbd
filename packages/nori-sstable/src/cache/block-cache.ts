import { checkOptions } from '../check-options.js';
import { SSTableError } from '../errors.js';
import { DataBlock } from '../format/data-block.js';
import type { KeyBlock } from '../keys/key-block.js';
import { sharedMemory } from '../shared-memory.js';
import { type Cacheable, CacheUnit, type SlotArray, UNIT_OVERHEAD_BYTES } from './cache-unit.js';
import { copyEntryIndex, prepareEntryIndex, writeEntryIndex } from './entry-index.js';
import { KeyBlockClock, type KeyBlockSlots } from './key-block-clock.js';

const SLAB_BYTES_MAX = 64 * 1024;
const SLAB_BYTES_MIN = 1024;
/** Slabs are sized so that the cache holds at least this many, which keeps each eviction small. */
const SLABS_MIN = 64;
/** A block larger than 1/4 of a slab gets its own unit. */
const SLAB_PARTS_MIN = 4;
/** Approximate size of a block's JavaScript objects. */
const BLOCK_OVERHEAD_BYTES = 192;
/** Slots of closed tables that are swept on each close and on each insert. */
const SWEEP_ON_CLOSE = 4096;
const SWEEP_ON_INSERT = 64;
/** What a table's `SlotArray` takes for each of its blocks. */
const SLOT_BYTES = 12;
/** Pinned memory never shrinks the cache below this share of its configured size. */
const SHARE_MIN = 1 / 8;
/** The share of the cache that key blocks may take. */
const KEY_SHARE_MAX = 1 / 2;
/** If the tables exceed the cache, a scanned block is admitted on its second miss within at most this many misses. */
const SCAN_WINDOW_MISSES = 8192;

/** A unit filled with blocks from front to back. Its cost includes an extra 1/16 for their objects. */
class Slab extends CacheUnit {
  readonly bytes: Uint8Array;
  readonly words: Uint32Array;
  used = 0;

  constructor(bytes: number) {
    super(bytes + bytes / 16);
    this.bytes = sharedMemory(bytes);
    this.words = new Uint32Array(this.bytes.buffer, this.bytes.byteOffset, bytes >>> 2);
  }

  hasRoom(bytes: number): boolean {
    const used = this.used + bytes;
    const objects = (this.members.length + 1) * BLOCK_OVERHEAD_BYTES;
    return used <= this.bytes.length && used + objects <= this.costBytes - UNIT_OVERHEAD_BYTES;
  }
}

/** Statistics of a {@link BlockCache}. Counters start at its creation. */
export interface BlockCacheStats {
  /** Data block lookups. */
  readonly hits: number;
  readonly misses: number;
  /** Index partition lookups. Only large tables have partitions. */
  readonly indexHits: number;
  readonly indexMisses: number;
  readonly evictions: number;
  /** Blocks and partitions now in the cache. */
  readonly blocks: number;
  /** Cache memory, including overhead. Never exceeds `bytesMax`. */
  readonly bytes: number;
  /** The part of `bytes` that holds blocks of scan indexes. */
  readonly keyBytes: number;
  /** The current limit. See `totalBytesMax` of the constructor. */
  readonly bytesMax: number;
  /** Memory that open tables pin outside the cache: top-level index, filter and properties. Not part of `bytes`. */
  readonly pinnedBytes: number;
}

/**
 * A bounded cache of verified data blocks and index partitions, shared by any number of tables.
 *
 * Memory is allocated and evicted in units, which form a queue. Ordinary blocks are copied with their entry index into
 * slabs, so many blocks share one allocation and a lookup touches few objects. A large block or an index partition is a
 * unit by itself.
 *
 *     front                                                   end
 *     [slab][slab][partition][slab][large block][slab being filled]
 *
 * 1. Admission. While there is room, every miss is admitted. After that, a block is admitted on its second miss within
 *    about as many misses as the cache has blocks. Data that is read once, as in a scan, evicts nothing.
 * 2. Hit. The table finds the block in its own `SlotArray` and sets the reference bit.
 * 3. Eviction (CLOCK). The front unit is removed and its referenced members are requeued. At most half of a slab's
 *    blocks, rounded up, are copied forward, so eviction makes progress.
 *
 * Blocks of scan indexes are always admitted, and take up to half of the cache. Data blocks never evict them.
 *
 * Invariants:
 * - Cache memory never exceeds `bytesMax`, which falls as open tables pin more of `totalBytesMax`.
 * - Slab memory is never reused. A value stays valid after eviction, and keeps its slab from being collected.
 */
export class BlockCache {
  readonly #configuredBytes: number;
  readonly #totalBytesMax: number;
  /** The limit for the queue: what the key blocks leave. */
  #bytesMax: number;
  readonly #keys = new KeyBlockClock();
  #pinnedBytes = 0;
  /** Data blocks of all open tables. */
  #slots = 0;
  readonly #slabBytes: number;
  #front: CacheUnit | undefined;
  #end: CacheUnit | undefined;
  #slab: Slab | undefined;
  #bytes = 0;
  #blocks = 0;
  #evictions = 0;
  #fullMisses = 0;
  /** Slot arrays of closed tables that are still to be swept. `#swept` is the position in the first. */
  readonly #closed: SlotArray<Cacheable>[] = [];
  #swept = 0;
  /** Counted by the tables. @internal */
  hits = 0;
  /** Counted by the tables. @internal */
  misses = 0;
  /** Counted by the tables. @internal */
  indexHits = 0;
  /** Counted by the tables. @internal */
  indexMisses = 0;

  /**
   * @param options `bytesMax` is the memory limit. 0 disables caching. `totalBytesMax` limits the cache and the
   * memory that its tables pin together: the cache shrinks to fit, down to an eighth of `bytesMax`. Default: no limit.
   * @throws SSTableError `SSTABLE_INVALID_OPTION`
   */
  constructor(options: { readonly bytesMax: number; readonly totalBytesMax?: number }) {
    checkOptions('BlockCache', options, ['bytesMax', 'totalBytesMax']);
    const { totalBytesMax = Number.POSITIVE_INFINITY } = options;
    if (!(options.bytesMax >= 0)) {
      throw new SSTableError('SSTABLE_INVALID_OPTION', `bytesMax must be 0 or more, not ${options.bytesMax}`);
    }
    if (!(totalBytesMax >= 0)) {
      throw new SSTableError('SSTABLE_INVALID_OPTION', `totalBytesMax must be 0 or more, not ${totalBytesMax}`);
    }
    this.#configuredBytes = options.bytesMax;
    this.#totalBytesMax = totalBytesMax;
    this.#bytesMax = this.#targetBytes();
    const part = Math.floor(options.bytesMax / SLABS_MIN / 16) * 16;
    this.#slabBytes = part < SLAB_BYTES_MIN ? 0 : Math.min(part, SLAB_BYTES_MAX);
  }

  /** Counts memory outside the cache as pinned, with its table's data `blocks` if any. Negative arguments undo that. */
  pin(bytes: number, blocks: number): void {
    this.#pinnedBytes += bytes;
    this.#slots += blocks;
    this.#keys.shrinkTo(this.#targetBytes() * KEY_SHARE_MAX);
    this.#resize();
  }

  /** @internal */
  insertKeyBlock(slots: KeyBlockSlots, slot: number, block: KeyBlock): void {
    this.#keys.insert(slots, slot, block, this.#targetBytes() * KEY_SHARE_MAX);
    this.#resize();
  }

  /** Drops the blocks of a closed scan index. @internal */
  removeKeyBlocks(slots: KeyBlockSlots): void {
    for (const block of slots) if (block !== undefined) this.#keys.remove(block);
    this.#resize();
  }

  #resize(): void {
    const target = this.#targetBytes() - this.#keys.bytes;
    // Shrink by a slab at a time, because an eviction evicts recursively until its survivors fit.
    do {
      this.#bytesMax = Math.max(target, this.#bytesMax - SLAB_BYTES_MAX);
      this.#makeRoom(0);
    } while (this.#bytesMax > target);
  }

  #targetBytes(): number {
    const leftBytes = this.#totalBytesMax - this.#pinnedBytes - this.#slots * SLOT_BYTES;
    return Math.min(this.#configuredBytes, Math.max(leftBytes, this.#configuredBytes * SHARE_MIN));
  }

  /** Records a miss at `slot` and decides whether to admit the item. Call it once per miss. @internal */
  admits(slots: SlotArray<Cacheable>, slot: number, bytes: number): boolean {
    if (bytes > this.#bytesMax) return false;
    const roomBytes = Math.max(bytes, this.#slabBytes) + UNIT_OVERHEAD_BYTES + BLOCK_OVERHEAD_BYTES;
    if (this.#bytes + roomBytes <= this.#bytesMax) return true;
    return this.#missedWithin(slots, slot, Math.max(this.#blocks, 2 * SLAB_PARTS_MIN));
  }

  /**
   * As `admits`, for a block that a scan has read through a scan index. It needs a second miss even while there is
   * room, because filling a large cache with blocks that are not read again costs many garbage collections.
   * @internal
   */
  admitsScanned(slots: SlotArray<Cacheable>, slot: number, bytes: number): boolean {
    const capacity = this.#bytesMax / (bytes + BLOCK_OVERHEAD_BYTES);
    const window = this.#slots <= capacity ? Number.POSITIVE_INFINITY : Math.min(capacity, SCAN_WINDOW_MISSES);
    return capacity >= 1 && this.#missedWithin(slots, slot, window);
  }

  #missedWithin(slots: SlotArray<Cacheable>, slot: number, window: number): boolean {
    const misses = (slots.misses ??= new Uint32Array(slots.items.length));
    const last = misses[slot]!;
    const now = (this.#fullMisses = (this.#fullMisses + 1) >>> 0);
    misses[slot] = now;
    return last !== 0 && now - last <= window;
  }

  /** Inserts a copy of `source` and returns it, or undefined if it is larger than the cache. @internal */
  insertBlock(slots: SlotArray<DataBlock>, slot: number, source: DataBlock): DataBlock | undefined {
    this.#sweep(SWEEP_ON_INSERT);
    return this.#place(slots, slot, source, prepareEntryIndex(source));
  }

  /** Inserts `item`, which occupies `bytes`, unless it is larger than the cache. @internal */
  insert<T extends Cacheable>(slots: SlotArray<T>, slot: number, item: T, bytes: number): void {
    this.#sweep(SWEEP_ON_INSERT);
    const unit = new CacheUnit(bytes + BLOCK_OVERHEAD_BYTES);
    if (!this.#makeRoom(unit.costBytes)) return;
    this.#append(unit);
    this.#enter(unit, slots, slot, item);
  }

  /** Drops a block whose buffer was detached, with the other blocks of its unit. @internal */
  forget(block: DataBlock): void {
    this.#drop(block.unit!);
  }

  #drop(unit: CacheUnit): void {
    for (const item of unit.members) if (item.slots !== undefined) this.#leave(item);
    this.#remove(unit);
  }

  /** Drops a closed table's items, incrementally if there are many. Do not insert into `slots` again. @internal */
  removeAll(slots: SlotArray<Cacheable>): void {
    slots.isClosed = true;
    this.#closed.push(slots);
    this.#sweep(SWEEP_ON_CLOSE);
  }

  /** Drops all blocks. Values that were read from them stay valid. */
  clear(): void {
    while (this.#front !== undefined) this.#drop(this.#front);
    this.#keys.shrinkTo(0);
    this.#resize();
  }

  stats(): BlockCacheStats {
    return {
      hits: this.hits,
      misses: this.misses,
      indexHits: this.indexHits,
      indexMisses: this.indexMisses,
      evictions: this.#evictions,
      blocks: this.#blocks,
      bytes: this.#bytes + this.#keys.bytes,
      keyBytes: this.#keys.bytes,
      bytesMax: this.#bytesMax + this.#keys.bytes,
      pinnedBytes: this.#pinnedBytes,
    };
  }

  // `words` is the entry index size that prepareEntryIndex just returned, or -1 to copy the index of `source`.
  #place(slots: SlotArray<DataBlock>, slot: number, source: DataBlock, words: number): DataBlock | undefined {
    const indexBytes = 4 * (words < 0 ? 2 * source.entryCount : words);
    const size = source.size;
    const bytes = (indexBytes + size + 7) & ~7;
    if (bytes * SLAB_PARTS_MIN > this.#slabBytes) return this.#placeInOwnUnit(slots, slot, source, indexBytes);
    const slab = this.#slabFor(bytes);
    const block = copyBlock(source, slab.bytes, slab.used + indexBytes);
    if (words < 0) copyEntryIndex(source, block, slab.words, slab.used >>> 2);
    else writeEntryIndex(block, slab.words, slab.used >>> 2);
    slab.used += bytes;
    this.#enter(slab, slots, slot, block);
    return block;
  }

  #placeInOwnUnit(
    slots: SlotArray<DataBlock>,
    slot: number,
    source: DataBlock,
    indexBytes: number,
  ): DataBlock | undefined {
    const unit = new CacheUnit(indexBytes + source.size + BLOCK_OVERHEAD_BYTES);
    if (!this.#makeRoom(unit.costBytes)) return undefined;
    const block = copyBlock(source, sharedMemory(source.size), 0);
    writeEntryIndex(block, new Uint32Array(indexBytes >>> 2), 0);
    this.#append(unit);
    this.#enter(unit, slots, slot, block);
    return block;
  }

  // Returns a slab with room for `bytes`, allocating one if needed.
  #slabFor(bytes: number): Slab {
    for (;;) {
      if (this.#slab?.hasRoom(bytes)) return this.#slab;
      const cost = this.#slabBytes + this.#slabBytes / 16 + UNIT_OVERHEAD_BYTES;
      if (this.#bytes + cost > this.#bytesMax) {
        // Blocks that survive the eviction may start a new slab with room to spare.
        this.#evictFront();
        continue;
      }
      const slab = new Slab(this.#slabBytes);
      this.#append(slab);
      this.#slab = slab;
    }
  }

  #makeRoom(bytes: number): boolean {
    if (bytes > this.#bytesMax) return false;
    while (this.#bytes + bytes > this.#bytesMax) this.#evictFront();
    return true;
  }

  // The caller has found the cache over its limit, so the queue is not empty.
  #evictFront(): void {
    const unit = this.#front!;
    this.#remove(unit);
    if (unit instanceof Slab) this.#evictSlab(unit);
    else this.#evictSingle(unit);
  }

  #evictSingle(unit: CacheUnit): void {
    const item = unit.members[0]!;
    if (item.referenced && !item.slots!.isClosed) {
      item.referenced = false;
      this.#append(unit);
      return;
    }
    this.#leave(item);
    this.#evictions++;
  }

  #evictSlab(slab: Slab): void {
    let keep = (slab.live + 1) >>> 1;
    for (const item of slab.members as DataBlock[]) {
      const { slots, slot } = item;
      if (slots === undefined) continue;
      const isKept = item.referenced && !slots.isClosed && !item.isDetached && keep-- > 0;
      this.#leave(item);
      // This slab's cost is already released, and the survivors fit in one new slab.
      if (isKept) this.#place(slots, slot, item, -1);
      else this.#evictions++;
    }
  }

  #enter<T extends Cacheable>(unit: CacheUnit, slots: SlotArray<T>, slot: number, item: T): void {
    item.unit = unit;
    item.slots = slots;
    item.slot = slot;
    unit.members.push(item);
    unit.live++;
    slots.items[slot] = item;
    this.#blocks++;
  }

  #leave(item: Cacheable): void {
    item.slots!.items[item.slot] = undefined;
    item.slots = undefined;
    item.unit!.live--;
    this.#blocks--;
  }

  #sweep(count: number): void {
    for (let left = count; left > 0 && this.#closed.length > 0; left--) {
      const { items } = this.#closed[0]!;
      if (this.#swept >= items.length) {
        this.#closed.shift();
        this.#swept = 0;
        continue;
      }
      const item = items[this.#swept++];
      if (item === undefined) continue;
      const unit = item.unit!;
      this.#leave(item);
      if (unit.live === 0) this.#remove(unit);
    }
  }

  #append(unit: CacheUnit): void {
    unit.next = undefined;
    unit.previous = this.#end;
    if (this.#end) this.#end.next = unit;
    else this.#front = unit;
    this.#end = unit;
    this.#bytes += unit.costBytes;
  }

  #remove(unit: CacheUnit): void {
    if (unit.previous) unit.previous.next = unit.next;
    else this.#front = unit.next;
    if (unit.next) unit.next.previous = unit.previous;
    else this.#end = unit.previous;
    unit.next = undefined;
    unit.previous = undefined;
    this.#bytes -= unit.costBytes;
    if (unit === this.#slab) this.#slab = undefined;
  }
}

// Copies `source` to `bytes` at `start`, along with the fields that prepareEntryIndex computed.
function copyBlock(source: DataBlock, bytes: Uint8Array, start: number): DataBlock {
  bytes.set(source.data.subarray(source.start, source.start + source.size), start);
  const block = new DataBlock().reset(bytes, start, source.size, source.file, source.fileOffset);
  block.entryCount = source.entryCount;
  block.commonBytes = source.commonBytes;
  block.firstKey = source.firstKey - source.start + start;
  return block;
}

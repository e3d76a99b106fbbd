import { compareKeys } from '../compare.js';
import { copyBytes } from '../copy.js';
import { checkBytes } from '../errors.js';
import { corruptBlock, DataBlock, EntryView, parseEntry } from '../format/data-block.js';
import type { IndexBlock } from '../format/index-block.js';
import { pooledMemory, sharedMemory } from '../shared-memory.js';
import type { EntryKind } from '../types.js';
import { type BlockDamage, isDeviceError } from './block-damage.js';
import { BLOCKING_SOURCE, type BlockSource, READ_DEFERRED } from './block-source.js';
import { findEntry } from './find-entry.js';
import { lengthOfBlocks, type TableFile } from './table-file.js';

const READ_AHEAD_BYTES_DEFAULT = 256 * 1024;
const RUN_INITIAL = 16;
/** Stands for the last block of a partition that has not been loaded. */
const LAST_BLOCK = 2 ** 30 - 1;
const NO_BYTES = new Uint8Array(0);
const NO_RUN = new Int32Array(0);

/** Index of the last of `count` ascending offsets that is <= `offset`, or 0 if there is none. */
const lastAtOrBefore = (count: number, offsetOf: (at: number) => number, offset: number): number => {
  let low = 0;
  let high = count - 1;
  while (low < high) {
    const middle = (low + high + 1) >>> 1;
    if (offsetOf(middle) <= offset) low = middle;
    else high = middle - 1;
  }
  return low;
};

/** Options of `SSTableReader.cursor`. */
export interface TableCursorOptions {
  /** Hides entries with a higher sequence number. Default: no limit. */
  readonly maxSeq?: number;
  /** Whether to add the blocks read to the block cache. Default: true. Use false for full scans. */
  readonly fillCache?: boolean;
  /**
   * Read-ahead size when a forward step reaches an uncached block. Blocks read ahead bypass the cache. Default: 256 KiB
   * if `fillCache` is false, otherwise 0 (one block at a time).
   */
  readonly readAheadBytes?: number;
  /**
   * Reuses one read-ahead buffer, so that a long scan does not flush the CPU caches. A value is then valid only until
   * the cursor moves. Default: false.
   */
  readonly reuseMemory?: boolean;
  /**
   * Limit of adaptive read-ahead, which applies if `readAheadBytes` is 0. A seek reads one block, and so does the
   * first step into another. Later forward steps read twice as much as the cursor has stepped through. The cache is
   * offered only the blocks that the cursor enters. Default: 0 (off).
   */
  readonly adaptiveReadAheadBytesMax?: number;
  /**
   * Performs the cursor's reads, except those of `readAheadBytes`. If a move throws `READ_DEFERRED`, repeat that move
   * before any other use of the cursor, or position it again. Default: reads block.
   */
  readonly source?: BlockSource;
  /**
   * Called when a move reaches an unreadable block, with its key range narrowed to what the move would pass. If it
   * returns true, the cursor continues as if those keys were absent. Default: the move fails.
   */
  readonly skipDamage?: ((damage: BlockDamage) => boolean) | undefined;
}

/**
 * A bidirectional iterator over the entries of a table, from `SSTableReader.cursor`. It is invalid until positioned and
 * after an error. Stepping an invalid cursor does nothing. It does not need closing. Uncached blocks are read
 * synchronously, unless its `source` defers them.
 *
 * A forward step appends the entry's suffix to the shared key prefix. A backward step has to scan from a restart point,
 * so the cursor keeps the entry offsets of that run and one scan serves all its entries. Key bytes that the current
 * entry does not share are gathered from the earlier suffixes.
 */
export class TableCursor {
  readonly #table: TableFile;
  readonly #maxSeq: number;
  readonly #fillCache: boolean;
  readonly #skipDamage: TableCursorOptions['skipDamage'];
  #source: BlockSource;
  #readAheadBytes: number;
  #adaptiveBytesMax: number;
  /** File offset of the first block that the cursor has stepped into since it was positioned. */
  #steppedFrom = Number.POSITIVE_INFINITY;
  #hasStepped = false;

  #valid = false;
  #block: DataBlock | undefined;
  /** The current block's index partition, and its number within that partition. */
  #blockPart = -1;
  #blockIndex = -1;
  /** The most recently used index partition. */
  #part: IndexBlock | undefined;
  #partNumber = -1;
  #offset = 0;
  readonly #entry = new EntryView();

  /** Empty only if it was detached. */
  #key = new Uint8Array(1);
  #keyLength = 0;
  #keyView: Uint8Array = NO_BYTES;

  // Entry offsets of one run in #runBlock. #run[#runPosition] equals #offset unless the cursor has moved on.
  readonly #scan = new EntryView();
  #run = NO_RUN;
  #runBlock: DataBlock | undefined;
  #runPosition = 0;

  // With `reuseMemory`: the reused block object and read buffer.
  readonly #reusedBlock: DataBlock | undefined;
  #readBuffer: Uint8Array | undefined;

  // The file range [#aheadStart, #aheadEnd), read ahead and not yet verified.
  #ahead: Uint8Array = NO_BYTES;
  #aheadStart = 0;
  #aheadEnd = 0;
  /** End offset of the last attempt to read ahead. */
  #attemptedEnd = 0;

  /** @internal */
  constructor(table: TableFile, options: TableCursorOptions) {
    this.#table = table;
    this.#maxSeq = options.maxSeq ?? Number.POSITIVE_INFINITY;
    this.#fillCache = options.fillCache ?? true;
    this.#readAheadBytes = options.readAheadBytes ?? (this.#fillCache ? 0 : READ_AHEAD_BYTES_DEFAULT);
    this.#adaptiveBytesMax = options.adaptiveReadAheadBytesMax ?? 0;
    this.#skipDamage = options.skipDamage;
    this.#source = options.source ?? BLOCKING_SOURCE;
    if (options.reuseMemory === true) this.#reusedBlock = new DataBlock();
  }

  /** True if the cursor is on an entry. The other getters are meaningful only then. */
  get valid(): boolean {
    return this.#valid;
  }

  /** The key, as a view that is valid until the cursor moves. */
  get key(): Uint8Array {
    const view = this.#keyView;
    if (view.length === this.#keyLength && view.length > 0) return view;
    this.#restoreIfDetached();
    return (this.#keyView = this.#key.length === this.#keyLength ? this.#key : this.#key.subarray(0, this.#keyLength));
  }

  get seq(): number {
    return this.#entry.seq;
  }

  get kind(): EntryKind {
    return this.#entry.kind;
  }

  /** Expiry time in milliseconds since the epoch, or 0 for none. */
  get expiresAtMs(): number {
    return this.#entry.expiresAtMs;
  }

  /** The value, as a read-only view. It stays valid unless the cursor has `reuseMemory`. */
  get value(): Uint8Array {
    this.#restoreIfDetached();
    return this.#block!.data.subarray(this.#entry.valueStart, this.#entry.end);
  }

  /** The buffer that holds the value at `valueStart`, for `valueLength` bytes. Avoids allocating a view. */
  get valueMemory(): DataView {
    this.#restoreIfDetached();
    return this.#block!.view;
  }

  get valueStart(): number {
    this.#restoreIfDetached();
    return this.#entry.valueStart;
  }

  get valueLength(): number {
    return this.#entry.end - this.#entry.valueStart;
  }

  /** True if the next entry is in another data block. */
  get isLastInBlock(): boolean {
    return this.#entry.end >= this.#block!.entriesEnd;
  }

  /** The offsets in the file at which the entry's data block starts and ends. */
  get blockRange(): { readonly start: number; readonly end: number } {
    const part = this.#loadPart(this.#blockPart);
    return { start: part.offset(this.#blockIndex), end: part.offset(this.#blockIndex + 1) };
  }

  /** Moves to the first entry. */
  first(): void {
    this.#unposition();
    this.#enterFront(0, 0);
    this.#skipForward();
  }

  /** Moves to the last entry. */
  last(): void {
    this.#unposition();
    this.#enterLast();
    this.#skipBackward();
  }

  /** Moves to the first entry at or after (`key`, `maxSeq`), skipping newer versions of `key`. */
  seek(key: Uint8Array, maxSeq = Number.POSITIVE_INFINITY): void {
    this.#unposition();
    this.#seek(key, maxSeq < this.#maxSeq ? maxSeq : this.#maxSeq);
    this.#skipForward();
  }

  /** Moves to the last entry with a key < `key`. It reads no block after the one that would hold `key`. */
  seekBefore(key: Uint8Array): void {
    this.#unposition();
    this.#seekBefore(key);
    this.#skipBackward();
  }

  /** Moves to the first entry of the block that holds byte `offset` of the data region, 0 to `properties.dataBytes`. */
  seekOffset(offset: number): void {
    this.#unposition();
    const { partCount } = this.#table;
    if (partCount === 0) return;
    const p = lastAtOrBefore(partCount, (at) => this.#loadPart(at).offset(0), offset);
    const part = this.#loadPart(p);
    this.#enterFront(
      p,
      lastAtOrBefore(part.count, (at) => part.offset(at), offset),
    );
    this.#skipForward();
  }

  /** Moves to the next entry: an older version of the key, or the next key. */
  next(): void {
    if (!this.#valid) return;
    this.#restoreIfDetached();
    this.#stepForward();
    if (this.#valid && this.#entry.seq > this.#maxSeq) this.#skipForward();
  }

  /** Moves to the previous entry. */
  prev(): void {
    if (!this.#valid) return;
    this.#restoreIfDetached();
    this.#stepBackward();
    if (this.#valid && this.#entry.seq > this.#maxSeq) this.#skipBackward();
  }

  #unposition(): void {
    this.#valid = false;
    this.#steppedFrom = Number.POSITIVE_INFINITY;
    this.#hasStepped = false;
  }

  // The caller may have detached the buffer of the key or value. See `DataBlock.isDetached`.
  #restoreIfDetached(): void {
    if (this.#valid && (this.#block!.isDetached || this.#key.length === 0)) this.#restore();
  }

  // Reloads the current entry. If the block was detached, read-ahead is turned off, because the caller would detach
  // each read-ahead buffer with its first value. The read blocks, because a getter cannot be deferred.
  #restore(): void {
    const before = this.#block!;
    const distance = this.#offset - before.start;
    this.#valid = false;
    if (before.isDetached) this.#readAheadBytes = this.#adaptiveBytesMax = 0;
    const source = this.#source;
    this.#source = BLOCKING_SOURCE;
    try {
      this.#loadBlock(this.#loadPart(this.#blockPart), this.#blockPart, this.#blockIndex, 'forward');
    } finally {
      this.#source = source;
    }
    const block = this.#block!;
    const target = block.start + distance;
    this.#keyLength = 0;
    this.#loadEntry(block.restart(block.restartBefore(target + 1)));
    while (this.#offset < target) this.#loadEntry(this.#entry.end);
    this.#valid = true;
  }

  #skipForward(): void {
    while (this.#valid && this.#entry.seq > this.#maxSeq) this.#stepForward();
  }

  #skipBackward(): void {
    while (this.#valid && this.#entry.seq > this.#maxSeq) this.#stepBackward();
  }

  // Positioning and stepping.

  #seek(key: Uint8Array, seq: number): void {
    checkBytes('key', key);
    const p = this.#table.findPart(key, seq);
    if (p >= this.#table.partCount) return;
    const part = this.#partOrSkip(p, key);
    if (part === undefined) {
      this.#enterFront(p + 1, 0);
      return;
    }
    const i = part.find(key, seq);
    if (i >= part.count) return;
    const block = this.#blockOrSkip(part, p, i, 'forward', key);
    const offset = block === undefined ? -1 : findEntry(block, key, seq, this.#entry);
    if (offset < 0) this.#enterFront(p, i + 1);
    else this.#enterFound(key, offset);
  }

  #seekBefore(key: Uint8Array): void {
    checkBytes('key', key);
    const seq = Number.POSITIVE_INFINITY;
    const p = this.#table.findPart(key, seq);
    const part = p < this.#table.partCount ? this.#partOrSkip(p, undefined, key) : undefined;
    if (part === undefined) {
      this.#enterBack(p - 1, LAST_BLOCK);
      return;
    }
    const i = part.find(key, seq);
    const block = i < part.count ? this.#blockOrSkip(part, p, i, 'backward', undefined, key) : undefined;
    const offset = block === undefined ? -1 : findEntry(block, key, seq, this.#entry);
    if (offset < 0) {
      this.#enterBack(p, block === undefined ? i - 1 : i);
      return;
    }
    this.#enterFound(key, offset);
    this.#stepBackward();
  }

  // Moves to the entry that `findEntry` has parsed for `key`.
  #enterFound(key: Uint8Array, offset: number): void {
    const block = this.#block!;
    const { shared, unshared, suffixStart, valueStart } = this.#entry;
    this.#reserveKey(shared + unshared);
    copyBytes(this.#key, 0, key, 0, shared);
    copyBytes(this.#key, shared, block.data, suffixStart, valueStart);
    this.#keyLength = shared + unshared;
    this.#offset = offset;
    this.#valid = true;
  }

  // Moves to the first entry of a block, or of the next one if that block does not exist or is skipped.
  #enterFront(fromPart: number, fromBlock: number): void {
    for (let p = fromPart, i = fromBlock; p < this.#table.partCount; p++, i = 0) {
      const part = this.#partOrSkip(p);
      for (; part !== undefined && i < part.count; i++) {
        const block = this.#blockOrSkip(part, p, i, 'forward');
        if (block === undefined) continue;
        this.#keyLength = 0;
        this.#loadEntry(block.start);
        this.#valid = true;
        return;
      }
    }
  }

  #stepForward(): void {
    const block = this.#block!;
    this.#valid = false;
    const offset = this.#entry.end;
    if (offset >= block.entriesEnd) {
      this.#leaveBlock('forward');
      return;
    }
    this.#loadEntry(offset);
    this.#valid = true;
  }

  // Steps into the next or the previous block. If its read is deferred, the cursor stays on its entry.
  #leaveBlock(direction: 'forward' | 'backward'): void {
    this.#hasStepped = true;
    try {
      if (direction === 'forward') this.#enterFront(this.#blockPart, this.#blockIndex + 1);
      else this.#enterBack(this.#blockPart, this.#blockIndex - 1);
    } catch (error) {
      this.#valid = error === READ_DEFERRED;
      throw error;
    }
  }

  // Parses the entry at `offset`, which follows the one whose key is in #key.
  #loadEntry(offset: number): void {
    const block = this.#block!;
    const entry = this.#entry;
    parseEntry(block, offset, entry);
    const shared = entry.shared;
    const keyLength = shared + entry.unshared;
    if (shared > this.#keyLength) throw this.#corrupt(offset);
    if (keyLength > this.#key.length) this.#reserveKey(keyLength);
    copyBytes(this.#key, shared, block.data, entry.suffixStart, entry.valueStart);
    this.#keyLength = keyLength;
    this.#offset = offset;
  }

  #enterLast(): void {
    this.#enterBack(this.#table.partCount - 1, LAST_BLOCK);
  }

  // Moves to the last entry of a block, or of the previous one if that block does not exist or is skipped.
  #enterBack(fromPart: number, fromBlock: number): void {
    for (let p = fromPart, last = fromBlock; p >= 0; p--, last = LAST_BLOCK) {
      const part = last < 0 ? undefined : this.#partOrSkip(p);
      if (part === undefined) continue;
      for (let i = Math.min(last, part.count - 1); i >= 0; i--) {
        const block = this.#blockOrSkip(part, p, i, 'backward');
        if (block === undefined) continue;
        this.#scanRun(block, block.restartBefore(block.entriesEnd), block.entriesEnd);
        this.#loadFromRun(0);
        return;
      }
    }
  }

  #stepBackward(): void {
    const block = this.#block!;
    this.#valid = false;
    if (this.#offset === block.start) {
      this.#leaveBlock('backward');
      return;
    }
    const known = this.#entry.shared;
    const isInRun = this.#runBlock === block && this.#runPosition > 0 && this.#run[this.#runPosition] === this.#offset;
    if (isInRun) this.#runPosition--;
    else this.#scanRun(block, block.restartBefore(this.#offset), this.#offset);
    this.#loadFromRun(known);
  }

  // Collects the offsets of the entries from a restart point up to `end`, exclusive; the last one becomes the position.
  #scanRun(block: DataBlock, restart: number, end: number): void {
    const scan = this.#scan;
    let count = 0;
    let offset = block.restart(restart);
    while (offset < end) {
      if (count === this.#run.length) {
        const grown = new Int32Array(Math.max(RUN_INITIAL, 2 * count));
        grown.set(this.#run);
        this.#run = grown;
      }
      this.#run[count++] = offset;
      parseEntry(block, offset, scan);
      offset = scan.end;
    }
    if (offset !== end) throw this.#corrupt(end);
    this.#runBlock = block;
    this.#runPosition = count - 1;
  }

  // Loads the entry at #runPosition. The first `known` bytes of #key are already correct.
  #loadFromRun(known: number): void {
    const block = this.#block!;
    const entry = this.#entry;
    const offset = this.#run[this.#runPosition]!;
    parseEntry(block, offset, entry);
    const shared = entry.shared;
    const keyLength = shared + entry.unshared;
    if (keyLength > this.#key.length) this.#reserveKey(keyLength);
    if (known < shared) this.#gatherKey(known, shared);
    copyBytes(this.#key, shared, block.data, entry.suffixStart, entry.valueStart);
    this.#keyLength = keyLength;
    this.#offset = offset;
    this.#valid = true;
  }

  // Fills #key[from..to), which the entry at #runPosition shares with its predecessor, from the suffixes before it.
  #gatherKey(from: number, to: number): void {
    const block = this.#block!;
    const scan = this.#scan;
    let missingEnd = to;
    for (let position = this.#runPosition - 1; missingEnd > from; position--) {
      if (position < 0) throw this.#corrupt(this.#run[0]!);
      parseEntry(block, this.#run[position]!, scan);
      if (scan.shared + scan.unshared < missingEnd) throw this.#corrupt(this.#run[position]!);
      if (scan.shared >= missingEnd) continue;
      const start = scan.shared > from ? scan.shared : from;
      const suffix = scan.suffixStart - scan.shared;
      copyBytes(this.#key, start, block.data, suffix + start, suffix + missingEnd);
      missingEnd = start;
    }
  }

  #reserveKey(length: number): void {
    if (length <= this.#key.length) return;
    // The first key gets an exact fit. If all keys have its length, the buffer never needs a view, for which V8 would
    // have to move it off the heap. That costs more than the rest of a seek.
    const grown = new Uint8Array(this.#key.length === 1 ? length : 2 * length);
    if (this.#key.length > 0) grown.set(this.#key);
    this.#key = grown;
    this.#keyView = NO_BYTES;
  }

  // Skipping damage.

  // Undefined if the partition is damaged and skipped. The move passes no key before `from`, or from `before` on.
  #partOrSkip(p: number, from?: Uint8Array, before?: Uint8Array): IndexBlock | undefined {
    const { footer, index } = this.#table.metadata;
    if (!footer.hasTwoLevelIndex) return index;
    if (this.#skips(index.offset(p), from, before)) return undefined;
    try {
      return this.#loadPart(p);
    } catch (error) {
      if (this.#skips(index.offset(p), from, before)) return undefined;
      throw error;
    }
  }

  // As `#partOrSkip`, for a data block. Known damage is skipped without a read.
  #blockOrSkip(
    part: IndexBlock,
    p: number,
    i: number,
    direction: 'forward' | 'backward',
    from?: Uint8Array,
    before?: Uint8Array,
  ): DataBlock | undefined {
    if (this.#skips(part.offset(i), from, before)) return undefined;
    try {
      return this.#loadBlock(part, p, i, direction);
    } catch (error) {
      if (this.#skips(part.offset(i), from, before)) return undefined;
      throw error;
    }
  }

  #skips(offset: number, from: Uint8Array | undefined, before: Uint8Array | undefined): boolean {
    const known = this.#table.damage;
    const damage = known.size === 0 ? undefined : known.get(offset);
    if (damage === undefined || this.#skipDamage === undefined) return false;
    const lower = from !== undefined && compareKeys(from, damage.lower) > 0 ? from : damage.lower;
    const upper = before !== undefined && compareKeys(before, damage.upper) < 0 ? before : damage.upper;
    return this.#skipDamage({ ...damage, lower, upper });
  }

  // Reading blocks, with read-ahead.

  #loadPart(p: number): IndexBlock {
    if (this.#part === undefined || this.#partNumber !== p) {
      this.#part = this.#table.part(p, this.#fillCache, this.#source);
      this.#partNumber = p;
    }
    return this.#part;
  }

  #loadBlock(part: IndexBlock, p: number, i: number, direction: 'forward' | 'backward'): DataBlock {
    this.#attemptedEnd = 0;
    try {
      this.#block = this.#readBlock(part, p, i, direction === 'forward');
    } catch (error) {
      if (!isDeviceError(error) || this.#attemptedEnd <= part.offset(i + 1)) {
        throw this.#table.diagnose(error, { p, part, i });
      }
      // The bad sector may belong to a later block, which the cursor might never enter.
      this.#readAheadBytes = this.#adaptiveBytesMax = 0;
      return this.#loadBlock(part, p, i, direction);
    }
    this.#blockPart = p;
    this.#blockIndex = i;
    return this.#block;
  }

  #readBlock(part: IndexBlock, p: number, i: number, isForward: boolean): DataBlock {
    const current = this.#block;
    if (current && i === this.#blockIndex && p === this.#blockPart && !current.isDetached) return current;
    const table = this.#table;
    if (isForward && this.#readAheadBytes > 0) return this.#readWithFixedReadAhead(part, p, i);
    if (!isForward || this.#adaptiveBytesMax === 0) return table.block(part, p, i, this.#fillCache, this.#source);
    if (this.#hasStepped) this.#steppedFrom = Math.min(this.#steppedFrom, part.offset(i));
    return table.cachedBlock(p, i) ?? this.#readWithAdaptiveReadAhead(part, p, i);
  }

  #readWithAdaptiveReadAhead(part: IndexBlock, p: number, i: number): DataBlock {
    const start = part.offset(i);
    const end = part.offset(i + 1);
    if (!this.#isAhead(start, end)) {
      const length = lengthOfBlocks(part, i, Math.min(this.#adaptiveBytesMax, 2 * (start - this.#steppedFrom)));
      this.#attemptedEnd = start + length;
      this.#ahead = this.#source.read(this.#table, start, length, pooledMemory);
      this.#aheadStart = start;
      this.#aheadEnd = start + length;
    }
    const bytes = this.#ahead.subarray(start - this.#aheadStart, end - this.#aheadStart);
    return this.#table.missedBlock(part, p, i, this.#fillCache, bytes);
  }

  #isAhead(start: number, end: number): boolean {
    return start >= this.#aheadStart && end <= this.#aheadEnd && this.#ahead.length > 0;
  }

  #readWithFixedReadAhead(part: IndexBlock, p: number, i: number): DataBlock {
    const table = this.#table;
    const start = part.offset(i);
    const end = part.offset(i + 1);
    const isAhead = this.#isAhead(start, end);
    const cached = isAhead ? undefined : table.cachedBlock(p, i);
    if (cached) return cached;
    this.#releaseReusedBlock();
    if (!isAhead) this.#readAhead(part, i);
    const at = start - this.#aheadStart;
    return this.#reusedBlock === undefined
      ? table.decodeBlock(part, i, this.#ahead.subarray(at, end - this.#aheadStart))
      : table.decodeBlockAt(part, i, this.#ahead, at, this.#reusedBlock);
  }

  // Drops references to the reused block before it is overwritten.
  #releaseReusedBlock(): void {
    if (this.#block === this.#reusedBlock) this.#block = undefined;
    if (this.#runBlock === this.#reusedBlock) this.#runBlock = undefined;
  }

  #readAhead(part: IndexBlock, first: number): void {
    const start = part.offset(first);
    const end = start + lengthOfBlocks(part, first, this.#readAheadBytes);
    this.#aheadEnd = 0;
    this.#attemptedEnd = end;
    this.#ahead = this.#table.readSync(start, this.#memoryFor(end - start));
    this.#aheadStart = start;
    this.#aheadEnd = end;
  }

  #memoryFor(bytes: number): Uint8Array {
    if (this.#reusedBlock === undefined) return sharedMemory(bytes);
    if (this.#readBuffer === undefined || this.#readBuffer.length < bytes) {
      this.#readBuffer = sharedMemory(Math.max(bytes, this.#readAheadBytes));
    }
    return this.#readBuffer.subarray(0, bytes);
  }

  #corrupt(offset: number): Error {
    const block = this.#block!;
    return corruptBlock(block.file, block.fileOffset, `its entries near ${offset} are inconsistent`);
  }
}

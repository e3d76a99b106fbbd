// Index blocks hold one separator per indexed block. A single-level index and the partitions of a two-level index
// point to data blocks. The top level of a two-level index points to partitions.
//
//   entry 0 .. entry n-1 | n: u32        entry: key length, sequence, offset, size (varints), key
import { readU32LE, readVarint, VarintCursor, varintSize, writeU32LE, writeVarint } from 'nori-io';
import type { Cacheable, CacheUnit, SlotArray } from '../cache/cache-unit.js';
import { compareRanges } from '../compare.js';
import { copyBytes } from '../copy.js';
import { lowerBound, prefixAt } from '../prefix-search.js';
import { BLOCK_TRAILER_BYTES, INDEX_ENTRY_BYTES_MIN, KEY_BYTES_MAX } from './constants.js';
import type { BlockHandle } from './footer.js';

const INITIAL_BYTES = 4096;
/** Prefixes that fill a cache line. */
const GROUP = 16;
const COUNT_BYTES = 4;
const PREFIX_MAX = 0xffff_ffff;
const PREFIX_BYTES = 4;
/** An index larger than this many partitions is written in two levels. */
const ONE_LEVEL_PARTITIONS_MAX = 32;
/** Approximate size of a decoded index block's JavaScript objects. */
const OBJECT_BYTES = 1024;

/** Collects separators and builds index blocks. */
export class IndexBuilder {
  readonly #partitionBytes: number;
  #bytes = new Uint8Array(INITIAL_BYTES);
  #length = 0;
  #count = 0;
  /** Completed partitions. Used only if the index ends up with two levels. */
  readonly #partitions: Partition[] = [];
  #partitionStart = 0;
  #partitionCount = 0;
  /** Key offset and sequence number of the last separator. */
  #lastKey = 0;
  #lastSeq = 0;

  constructor(partitionBytes: number) {
    this.#partitionBytes = partitionBytes;
  }

  /** Adds the next block under the separator `key[0..keyLength)`, `seq`. */
  add(key: Uint8Array, keyLength: number, seq: number, offset: number, size: number): void {
    const room = varintSize(keyLength) + varintSize(seq) + varintSize(offset) + varintSize(size) + keyLength;
    if (this.#length + room + COUNT_BYTES > this.#bytes.length) {
      const grown = new Uint8Array(2 * this.#bytes.length + room);
      grown.set(this.#bytes);
      this.#bytes = grown;
    }
    let at = writeVarint(this.#bytes, this.#length, keyLength);
    at = writeVarint(this.#bytes, at, seq);
    at = writeVarint(this.#bytes, at, offset);
    at = writeVarint(this.#bytes, at, size);
    copyBytes(this.#bytes, at, key, 0, keyLength);
    this.#lastKey = at;
    this.#lastSeq = seq;
    this.#length = at + keyLength;
    this.#count++;
    this.#partitionCount++;
    if (this.#length - this.#partitionStart + COUNT_BYTES >= this.#partitionBytes) this.#endPartition();
  }

  get count(): number {
    return this.#count;
  }

  get sizeBytes(): number {
    return this.#length + COUNT_BYTES;
  }

  /** True if the index must be written in two levels. */
  get isLarge(): boolean {
    return this.sizeBytes > ONE_LEVEL_PARTITIONS_MAX * this.#partitionBytes;
  }

  /** Returns the contents of a single-level index. */
  build(): Uint8Array {
    writeU32LE(this.#bytes, this.#length, this.#count);
    return this.#bytes.subarray(0, this.sizeBytes);
  }

  /** Passes each partition to `write`, and returns the contents of the top level. */
  buildTwoLevels(write: (contents: Uint8Array) => BlockHandle): Uint8Array {
    if (this.#partitionCount > 0) this.#endPartition();
    const upper = new IndexBuilder(Number.POSITIVE_INFINITY);
    for (const { start, end, count, key, seq } of this.#partitions) {
      const contents = new Uint8Array(end - start + COUNT_BYTES);
      contents.set(this.#bytes.subarray(start, end));
      writeU32LE(contents, end - start, count);
      const handle = write(contents);
      upper.add(this.#bytes.subarray(key, end), end - key, seq, handle.offset, handle.size);
    }
    return upper.build();
  }

  /** After the index was built: the number of the first block of each partition, or `[0]` for a single level. */
  get partStarts(): number[] {
    const starts = [0];
    if (this.isLarge) for (const { count } of this.#partitions.slice(0, -1)) starts.push(starts.at(-1)! + count);
    return starts;
  }

  #endPartition(): void {
    const partition = { start: this.#partitionStart, end: this.#length, count: this.#partitionCount };
    this.#partitions.push({ ...partition, key: this.#lastKey, seq: this.#lastSeq });
    this.#partitionStart = this.#length;
    this.#partitionCount = 0;
  }
}

interface Partition {
  /** Byte range and number of its entries in the builder. */
  readonly start: number;
  readonly end: number;
  readonly count: number;
  /** Offset of its last separator key, which ends at `end`. */
  readonly key: number;
  readonly seq: number;
}

/**
 * Constraints on the blocks that an index references. They must be contiguous from `start` (anywhere if undefined) to
 * `end`. If `isPart` is set, they can end earlier.
 */
export interface IndexBounds {
  readonly start: number | undefined;
  readonly end: number;
  readonly isPart: boolean;
  readonly sizeMin: number;
  readonly sizeMax: number;
}

/**
 * A decoded index block. Separators are searched in place, with their positions decoded into flat arrays.
 *
 * A search skips the prefix common to all separators and compares the next four bytes as an integer. Within a run of
 * equal four-byte prefixes, it skips the run's common bytes and compares four more. Full keys break remaining ties.
 */
export class IndexBlock implements Cacheable {
  /** Number of indexed blocks. */
  readonly count: number;
  readonly #contents: Uint8Array;
  /** Start and end offset of each separator key. */
  readonly #keys: Uint32Array;
  /** Undefined if all are 0, which holds unless the versions of one key span blocks. */
  #seqs: Float64Array | undefined;
  /** Offsets of the blocks, and the end of the last one. */
  readonly #offsets: Float64Array;
  /** The four bytes after the common prefix of each separator, big-endian and zero-padded. */
  readonly #prefixes: Uint32Array;
  /** The last prefix of each {@link GROUP}. A search reads these first, then one cache line of `#prefixes`. */
  readonly #lasts: Uint32Array;
  #commonStart = 0;
  #commonEnd = 0;
  /** For keys in a run of equal prefixes: how many further bytes the whole run shares, and the next four bytes. */
  #runShares: Uint16Array | undefined;
  #runWords: Uint32Array | undefined;
  // State of the block cache.
  referenced = false;
  unit: CacheUnit | undefined = undefined;
  slots: SlotArray<Cacheable> | undefined = undefined;
  slot = 0;

  private constructor(contents: Uint8Array, count: number) {
    this.#contents = contents;
    this.count = count;
    this.#keys = new Uint32Array(2 * count);
    this.#offsets = new Float64Array(count + 1);
    this.#prefixes = new Uint32Array(count);
    this.#lasts = new Uint32Array(Math.ceil(count / GROUP));
  }

  /** Decodes `contents` without copying them. Returns undefined if they are invalid or violate `bounds`. */
  static decode(contents: Uint8Array, bounds: IndexBounds): IndexBlock | undefined {
    const end = contents.length - COUNT_BYTES;
    if (end < 0) return undefined;
    const count = readU32LE(contents, end);
    if (count * INDEX_ENTRY_BYTES_MIN > end) return undefined;
    const index = new IndexBlock(contents, count);
    return index.#decodeEntries(end, bounds) ? index : undefined;
  }

  #decodeEntries(end: number, bounds: IndexBounds): boolean {
    const number = new VarintCursor();
    const contents = this.#contents;
    let at = 0;
    let offset = bounds.start ?? -1;
    for (let i = 0; i < this.count; i++) {
      if ((at = readVarint(contents, at, number, end)) < 0) return false;
      const keyLength = number.value;
      if ((at = readVarint(contents, at, number, end)) < 0) return false;
      if (number.value > 0) (this.#seqs ??= new Float64Array(this.count))[i] = number.value;
      if ((at = readVarint(contents, at, number, end)) < 0) return false;
      if (offset < 0) offset = number.value;
      else if (number.value !== offset) return false;
      if ((at = readVarint(contents, at, number, end)) < 0) return false;
      const size = number.value;
      if (size < bounds.sizeMin || size > bounds.sizeMax) return false;
      if (keyLength > KEY_BYTES_MAX || at + keyLength > end) return false;
      this.#keys[2 * i] = at;
      this.#keys[2 * i + 1] = at + keyLength;
      at += keyLength;
      this.#offsets[i] = offset;
      offset += size + BLOCK_TRAILER_BYTES;
    }
    this.#offsets[this.count] = offset;
    if (at !== end || (bounds.isPart ? this.count === 0 || offset > bounds.end : offset !== bounds.end)) return false;
    if (this.count > 0) this.#decodePrefixes();
    return true;
  }

  #decodePrefixes(): void {
    const contents = this.#contents;
    const last = 2 * (this.count - 1);
    const start = this.#keys[0]!;
    const lastStart = this.#keys[last]!;
    const length = Math.min(this.#keys[1]! - start, this.#keys[last + 1]! - lastStart);
    let common = 0;
    while (common < length && contents[start + common] === contents[lastStart + common]) common++;
    this.#commonStart = start;
    this.#commonEnd = start + common;
    for (let i = 0; i < this.count; i++) {
      const prefix = prefixAt(contents, this.#keys[2 * i]! + common, this.#keys[2 * i + 1]!);
      this.#prefixes[i] = prefix;
      this.#lasts[Math.floor(i / GROUP)] = prefix;
    }
    for (let first = 0; first < this.count;) {
      const end = this.#runEnd(first);
      if (end > first + 1) this.#decodeRun(first, end, common + PREFIX_BYTES);
      first = end;
    }
  }

  /** @param from length of the common prefix plus the four-byte prefix */
  #decodeRun(first: number, end: number, from: number): void {
    const shares = (this.#runShares ??= new Uint16Array(this.count));
    const words = (this.#runWords ??= new Uint32Array(this.count));
    const keys = this.#keys;
    const contents = this.#contents;
    const last = end - 1;
    const length = Math.min(keys[2 * first + 1]! - keys[2 * first]!, keys[2 * last + 1]! - keys[2 * last]!);
    const start = keys[2 * first]!;
    const lastStart = keys[2 * last]!;
    // The keys are sorted, so all of them share what the first and last share.
    let shared = from;
    while (shared < length && contents[start + shared] === contents[lastStart + shared]) shared++;
    for (let i = first; i < end; i++) {
      shares[i] = shared - from;
      words[i] = prefixAt(contents, keys[2 * i]! + shared, keys[2 * i + 1]!);
    }
  }

  /** Index of the first separator after `first` with a different prefix. */
  #runEnd(first: number): number {
    const prefixes = this.#prefixes;
    const prefix = prefixes[first];
    let step = 1;
    while (first + step < this.count && prefixes[first + step] === prefix) step *= 2;
    let low = first + (step >> 1) + 1;
    let high = Math.min(first + step, this.count);
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (prefixes[middle] === prefix) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Index of the block that would contain (key, seq), or `count` if all separators are smaller. */
  find(key: Uint8Array, seq: number): number {
    const contents = this.#contents;
    const keyLength = key.length;
    const common = this.#commonEnd - this.#commonStart;
    if (common > 0) {
      const head = keyLength < common ? keyLength : common;
      const order = compareRanges(key, 0, head, contents, this.#commonStart, this.#commonEnd);
      if (order < 0) return 0;
      if (order > 0) return this.count;
    }
    const prefixes = this.#prefixes;
    const prefix = prefixAt(key, common, keyLength);
    const low = this.#firstAtOrAfter(prefix);
    if (low === this.count || prefixes[low] !== prefix) return low;
    if (low + 1 === this.count || prefixes[low + 1] !== prefix)
      return this.#firstNotBefore(low, low + 1, key, seq, common);
    return this.#findInRun(low, this.#runEnd(low), key, seq, common + PREFIX_BYTES);
  }

  /** Continues {@link IndexBlock.find} within the run that has the key's prefix. */
  #findInRun(first: number, end: number, key: Uint8Array, seq: number, from: number): number {
    const share = this.#runShares![first]!;
    const keyLength = key.length;
    if (share > 0) {
      // Compare the bytes that the whole run shares.
      const head = keyLength < from + share ? keyLength : from + share;
      const start = this.#keys[2 * first]! + from;
      const order = head < from ? -1 : compareRanges(key, from, head, this.#contents, start, start + share);
      if (order !== 0) return order < 0 ? first : end;
    }
    const words = this.#runWords!;
    const word = prefixAt(key, from + share, keyLength);
    const low = lowerBound(words, first, end - first, word);
    if (low === end || words[low] !== word) return low;
    // Full keys break the tie.
    const high = word === PREFIX_MAX ? end : lowerBound(words, low, end - low, word + 1);
    return this.#firstNotBefore(low, high, key, seq, from - PREFIX_BYTES);
  }

  #firstNotBefore(first: number, end: number, key: Uint8Array, seq: number, from: number): number {
    let low = first;
    let high = end;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#isBefore(middle, key, seq, from)) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  #firstAtOrAfter(prefix: number): number {
    const lasts = this.#lasts;
    const first = GROUP * lowerBound(lasts, 0, lasts.length, prefix);
    if (first >= this.count) return this.count;
    return lowerBound(this.#prefixes, first, Math.min(GROUP, this.count - first), prefix);
  }

  #isBefore(i: number, key: Uint8Array, seq: number, from: number): boolean {
    const keys = this.#keys;
    const order = compareRanges(this.#contents, keys[2 * i]! + from, keys[2 * i + 1]!, key, from, key.length);
    return order < 0 || (order === 0 && this.separatorSeq(i) > seq);
  }

  /** The bytes that it was decoded from. */
  get contents(): Uint8Array {
    return this.#contents;
  }

  get memoryBytes(): number {
    const entryBytes = (this.#seqs === undefined ? 20 : 28) + (this.#runWords === undefined ? 0 : 6);
    return this.#contents.length + this.count * entryBytes + 4 * this.#lasts.length + OBJECT_BYTES;
  }

  /** File offset of block `i`. `offset(count)` is the end of the last block. */
  offset(i: number): number {
    return this.#offsets[i]!;
  }

  /** Size of the contents of block `i`, without its trailer. */
  size(i: number): number {
    return this.#offsets[i + 1]! - this.#offsets[i]! - BLOCK_TRAILER_BYTES;
  }

  /** The separator key of block `i`, as a view. */
  separatorKey(i: number): Uint8Array {
    return this.#contents.subarray(this.#keys[2 * i], this.#keys[2 * i + 1]);
  }

  separatorSeq(i: number): number {
    return this.#seqs === undefined ? 0 : this.#seqs[i]!;
  }
}

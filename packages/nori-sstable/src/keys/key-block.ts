// The blocks of a scan index. docs/formats/scan-index.md describes the layout.
//
//   count: u16 | common length: u16 | 7 column descriptors | common prefix | words | columns | suffixes
import { compareRanges } from '../compare.js';
import { KEY_BYTES_MAX, KIND_PUT } from '../format/constants.js';
import { prefixAt } from '../prefix-search.js';

export const SUFFIX_END = 0;
export const SEQUENCE = 1;
export const KIND = 2;
export const EXPIRY = 3;
export const VALUE_LENGTH = 4;
export const DATA_BLOCK = 5;
export const ENTRY_OFFSET = 6;
export const COLUMNS = 7;

export const DESCRIPTORS_AT = 4;
/** The column's offset times 256 plus its width as a u32, and its base as a u64. */
export const DESCRIPTOR_BYTES = 12;
export const HEADER_BYTES = DESCRIPTORS_AT + COLUMNS * DESCRIPTOR_BYTES;
export const TWO_32 = 2 ** 32;
const WIDTHS: readonly number[] = [0, 1, 2, 4, 8];

/**
 * Consecutive entries of a table, without their values. It is immutable, searched in place, and stays valid after
 * eviction. The key of entry `i` is the common prefix followed by `bytes[suffixStart(i), suffixStart(i + 1))`.
 */
export class KeyBlock {
  /** The cache's CLOCK bit. @internal */
  referenced = false;
  readonly bytes: Uint8Array;
  readonly count: number = 0;
  readonly commonStart = HEADER_BYTES;
  readonly commonLength: number = 0;
  #suffixesAt = 0;
  // What a merge needs for every entry is decoded once, which saves it CPU cache misses in the header and the columns.
  /** The length of all suffixes, or -1 if they differ. */
  #suffixLength = -1;
  #seqPlace = 0;
  /** -1 if the block's sequence numbers need the general path. */
  #seqBase = -1;
  /** True if all entries are puts without an expiry. */
  #isPlain = false;
  /** Its place in the cache. @internal */
  ringIndex = 0;

  private constructor(bytes: Uint8Array) {
    this.bytes = bytes;
    this.count = int32At(bytes, 0) & 0xffff;
    this.commonLength = int32At(bytes, 0) >>> 16;
  }

  /** Decodes the first `size` bytes, at least a header, in place. Undefined if they are invalid. @internal */
  static decode(bytes: Uint8Array, size: number): KeyBlock | undefined {
    const block = new KeyBlock(bytes);
    if (!block.#locateSuffixes(size)) return undefined;
    const isConstant = (column: number): boolean => bytes[DESCRIPTORS_AT + column * DESCRIPTOR_BYTES] === 0;
    block.#isPlain = isConstant(KIND) && isConstant(EXPIRY) && block.kind(0) === KIND_PUT && block.expiresAtMs(0) === 0;
    const descriptor = DESCRIPTORS_AT + SEQUENCE * DESCRIPTOR_BYTES;
    block.#seqPlace = int32At(bytes, descriptor);
    const isSmall = bytes[descriptor] !== 8 && int32At(bytes, descriptor + 8) === 0;
    if (isSmall) block.#seqBase = Math.max(-1, int32At(bytes, descriptor + 4));
    return block;
  }

  #locateSuffixes(size: number): boolean {
    const { count, commonLength } = this;
    let at = HEADER_BYTES + commonLength + 4 * count;
    for (let column = 0; column < COLUMNS; column++) {
      const place = int32At(this.bytes, DESCRIPTORS_AT + column * DESCRIPTOR_BYTES);
      if (place >>> 8 !== at || !WIDTHS.includes(place & 0xff)) return false;
      at += count * (place & 0xff);
    }
    if (count === 0 || at > size) return false;
    this.#suffixesAt = at;
    let suffixLength = this.suffixStart(1) - at;
    for (let i = 1; i <= count; i++) {
      const end = this.suffixStart(i);
      if (end < at || commonLength + end - at > KEY_BYTES_MAX) return false;
      if (end - at !== suffixLength) suffixLength = -1;
      at = end;
    }
    this.#suffixLength = suffixLength;
    return at === size;
  }

  /** The first entry whose key is at or after `key`; `count` if there is none. */
  lowerBound(key: Uint8Array): number {
    const { bytes, commonLength } = this;
    const { length } = key;
    const wordsAt = HEADER_BYTES + commonLength;
    const order = compareRanges(key, 0, length < commonLength ? length : commonLength, bytes, HEADER_BYTES, wordsAt);
    if (order !== 0) return order < 0 ? 0 : this.count;
    const word = prefixAt(key, commonLength, length);
    let low = 0;
    let high = this.count;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const other = int32At(bytes, wordsAt + 4 * middle) >>> 0;
      if (other < word || (other === word && this.#isSuffixBefore(middle, key))) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  #isSuffixBefore(i: number, key: Uint8Array): boolean {
    const end = this.suffixStart(i + 1);
    return compareRanges(this.bytes, this.suffixStart(i), end, key, this.commonLength, key.length) < 0;
  }

  /** Where the suffix of entry `i` begins in `bytes`, for `i` from 0 to `count`. */
  suffixStart(i: number): number {
    if (this.#suffixLength >= 0) return this.#suffixesAt + i * this.#suffixLength;
    return i === 0 ? this.#suffixesAt : this.#suffixesAt + this.#int31(SUFFIX_END, i - 1);
  }

  /** True if the key of entry `i` has `from` bytes, followed by `data[start, end)`. @internal */
  keyEndsWith(i: number, from: number, data: Uint8Array, start: number, end: number): boolean {
    const { bytes, commonLength } = this;
    const suffixBase = this.suffixStart(i) - commonLength;
    if (this.suffixStart(i + 1) - suffixBase !== from + end - start) return false;
    for (let at = start, k = from; at < end; at++, k++) {
      if (data[at] !== bytes[(k < commonLength ? HEADER_BYTES : suffixBase) + k]) return false;
    }
    return true;
  }

  seq(i: number): number {
    return this.#seqBase < 0 ? this.#int53(SEQUENCE, i) : this.#seqBase + (cellAt(this.bytes, this.#seqPlace, i) >>> 0);
  }

  /** An `EntryKind`. */
  kind(i: number): number {
    return this.#isPlain ? KIND_PUT : this.#int31(KIND, i);
  }

  expiresAtMs(i: number): number {
    return this.#isPlain ? 0 : this.#int53(EXPIRY, i);
  }

  valueLength(i: number): number {
    return this.#int31(VALUE_LENGTH, i);
  }

  /** The number of the entry's data block in the table. @internal */
  dataBlock(i: number): number {
    return this.#int31(DATA_BLOCK, i);
  }

  /** The entry's offset in the uncompressed data block. @internal */
  entryOffset(i: number): number {
    return this.#int31(ENTRY_OFFSET, i);
  }

  // Separate from #int53, so that offsets and lengths stay in integer registers.
  #int31(column: number, i: number): number {
    const { bytes } = this;
    const descriptor = DESCRIPTORS_AT + column * DESCRIPTOR_BYTES;
    return int32At(bytes, descriptor + 4) + cellAt(bytes, int32At(bytes, descriptor), i);
  }

  #int53(column: number, i: number): number {
    const { bytes } = this;
    const descriptor = DESCRIPTORS_AT + column * DESCRIPTOR_BYTES;
    const place = int32At(bytes, descriptor);
    const low = (int32At(bytes, descriptor + 4) >>> 0) + (cellAt(bytes, place, i) >>> 0);
    const high =
      int32At(bytes, descriptor + 8) + ((place & 0xff) === 8 ? int32At(bytes, (place >>> 8) + 8 * i + 4) : 0);
    return high === 0 ? low : high * TWO_32 + low;
  }
}

/** The low 32 bits of cell `i`. @param place the first word of the column's descriptor */
function cellAt(bytes: Uint8Array, place: number, i: number): number {
  const width = place & 0xff;
  if (width === 0) return 0;
  // The trailer follows the block, so four bytes can always be read.
  const word = int32At(bytes, (place >>> 8) + width * i);
  return width >= 4 ? word : word & ((1 << (8 * width)) - 1);
}

// A DataView would be one more object per block, and one more CPU cache miss per seek.
function int32At(bytes: Uint8Array, at: number): number {
  return bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24);
}

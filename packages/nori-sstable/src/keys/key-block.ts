// The blocks of a key file. docs/formats/key-file.md describes the layout.
//
//   count: u16 | common length: u16 | 7 column descriptors | common prefix | words | columns | suffixes
import { compareRanges } from '../compare.js';
import { KEY_BYTES_MAX } from '../format/constants.js';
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
  readonly count: number;
  readonly commonStart = HEADER_BYTES;
  readonly commonLength: number;
  readonly #view: DataView;
  #suffixesAt = 0;
  /** Its place in the cache. @internal */
  ringIndex = 0;

  private constructor(bytes: Uint8Array) {
    this.bytes = bytes;
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    this.count = this.#view.getUint16(0, true);
    this.commonLength = this.#view.getUint16(2, true);
  }

  /** Decodes the first `size` bytes, at least a header, in place. Undefined if they are invalid. @internal */
  static decode(bytes: Uint8Array, size: number): KeyBlock | undefined {
    const block = new KeyBlock(bytes);
    return block.#locateSuffixes(size) ? block : undefined;
  }

  #locateSuffixes(size: number): boolean {
    const { count, commonLength } = this;
    let at = HEADER_BYTES + commonLength + 4 * count;
    for (let column = 0; column < COLUMNS; column++) {
      const place = this.#view.getUint32(DESCRIPTORS_AT + column * DESCRIPTOR_BYTES, true);
      if (place >>> 8 !== at || !WIDTHS.includes(place & 0xff)) return false;
      at += count * (place & 0xff);
    }
    if (count === 0 || at > size) return false;
    this.#suffixesAt = at;
    for (let i = 1; i <= count; i++) {
      const end = this.suffixStart(i);
      if (end < at || commonLength + end - at > KEY_BYTES_MAX) return false;
      at = end;
    }
    return at === size;
  }

  /** The first entry whose key is at or after `key`; `count` if there is none. */
  lowerBound(key: Uint8Array): number {
    const { bytes, commonLength } = this;
    const { length } = key;
    const wordsAt = HEADER_BYTES + commonLength;
    const order = compareRanges(key, 0, length < commonLength ? length : commonLength, bytes, HEADER_BYTES, wordsAt);
    if (order !== 0) return order < 0 ? 0 : this.count;
    const view = this.#view;
    const word = prefixAt(key, commonLength, length);
    let low = 0;
    let high = this.count;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const other = view.getUint32(wordsAt + 4 * middle, true);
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
    return this.#int53(SEQUENCE, i);
  }

  /** An `EntryKind`. */
  kind(i: number): number {
    return this.#int31(KIND, i);
  }

  expiresAtMs(i: number): number {
    return this.#int53(EXPIRY, i);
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
    const view = this.#view;
    const descriptor = DESCRIPTORS_AT + column * DESCRIPTOR_BYTES;
    const place = view.getInt32(descriptor, true);
    const base = view.getInt32(descriptor + 4, true);
    const width = place & 0xff;
    if (width === 0) return base;
    const at = (place >>> 8) + width * i;
    return base + (width === 2 ? view.getUint16(at, true) : width === 1 ? view.getUint8(at) : view.getInt32(at, true));
  }

  #int53(column: number, i: number): number {
    const view = this.#view;
    const descriptor = DESCRIPTORS_AT + column * DESCRIPTOR_BYTES;
    const place = view.getInt32(descriptor, true);
    const base = getU64(view, descriptor + 4);
    const width = place & 0xff;
    if (width === 0) return base;
    const at = (place >>> 8) + width * i;
    if (width === 4) return base + view.getUint32(at, true);
    return base + (width === 2 ? view.getUint16(at, true) : width === 1 ? view.getUint8(at) : getU64(view, at));
  }
}

function getU64(view: DataView, at: number): number {
  const high = view.getUint32(at + 4, true);
  return high === 0 ? view.getUint32(at, true) : high * TWO_32 + view.getUint32(at, true);
}

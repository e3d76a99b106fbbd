import { copyBytes } from '../copy.js';
import { prefixAt } from '../prefix-search.js';
import {
  COLUMNS,
  DATA_BLOCK,
  DESCRIPTOR_BYTES,
  DESCRIPTORS_AT,
  ENTRY_OFFSET,
  EXPIRY,
  HEADER_BYTES,
  KIND,
  SEQUENCE,
  SUFFIX_END,
  TWO_32,
  VALUE_LENGTH,
} from './key-block.js';

/** With short keys, a block then has about 4 KiB. */
const ENTRIES_MAX = 192;
const KEY_BYTES_TARGET = 8192;
/** Keeps the pinned index small if keys are very long. */
const ENTRIES_MIN = 16;
/** A block ends early only after this many similar keys. */
const CLUSTER_ENTRIES = 32;

/** What a scan index records about an entry, besides its key. */
export interface KeyEntry {
  seq: number;
  kind: number;
  expiresAtMs: number;
  valueLength: number;
  dataBlock: number;
  entryOffset: number;
}

/** Collects the entries of one key block at a time, and encodes them. It does not allocate per entry. */
export class KeyBlockBuilder {
  count = 0;
  /** The whole keys, one after another. */
  #keys = new Uint8Array(KEY_BYTES_TARGET);
  readonly #keyStarts = new Int32Array(ENTRIES_MAX + 1);
  readonly #columns = new Float64Array(COLUMNS * ENTRIES_MAX);
  /** A ring with the `sharedWithLast` of the latest keys, across blocks. */
  readonly #recentShared = new Int32Array(CLUSTER_ENTRIES);
  #recentAt = 0;

  /** Length of the common prefix of `key` and the last key. */
  sharedWithLast(key: Uint8Array, keyLength: number): number {
    if (this.count === 0) return 0;
    const keys = this.#keys;
    const start = this.#keyStarts[this.count - 1]!;
    const most = Math.min(keyLength, this.#keyStarts[this.count]! - start);
    let shared = 0;
    while (shared < most && key[shared] === keys[start + shared]) shared++;
    return shared;
  }

  /** Whether the block must end before the next key. Call it once per key, with its `sharedWithLast`. */
  endsBefore(shared: number): boolean {
    const { count } = this;
    if (this.#leavesCluster(shared)) return true;
    return count === ENTRIES_MAX || (count >= ENTRIES_MIN && this.#keyStarts[count]! >= KEY_BYTES_TARGET);
  }

  // In one block with such a key, as with the first key of another tenant, the recent keys would all have the same
  // word. A search would then have to compare their suffixes.
  #leavesCluster(shared: number): boolean {
    const recent = this.#recentShared;
    let i = 0;
    while (i < CLUSTER_ENTRIES && recent[i]! >= shared + 4) i++;
    const leaves = i === CLUSTER_ENTRIES;
    recent[this.#recentAt] = leaves ? 0 : shared;
    this.#recentAt = (this.#recentAt + 1) % CLUSTER_ENTRIES;
    return leaves;
  }

  get encodedBytesMax(): number {
    return HEADER_BYTES + this.count * (4 + 8 * COLUMNS) + this.#keyStarts[this.count]!;
  }

  /** A view that is valid until the next `add`. */
  get lastKey(): Uint8Array {
    return this.#keys.subarray(this.#keyStarts[this.count - 1], this.#keyStarts[this.count]);
  }

  add(key: Uint8Array, keyLength: number, entry: KeyEntry): void {
    const i = this.count++;
    const start = this.#keyStarts[i]!;
    if (start + keyLength > this.#keys.length) {
      const grown = new Uint8Array(2 * (start + keyLength));
      grown.set(this.#keys);
      this.#keys = grown;
    }
    copyBytes(this.#keys, start, key, 0, keyLength);
    this.#keyStarts[i + 1] = start + keyLength;
    const columns = this.#columns;
    columns[SEQUENCE * ENTRIES_MAX + i] = entry.seq;
    columns[KIND * ENTRIES_MAX + i] = entry.kind;
    columns[EXPIRY * ENTRIES_MAX + i] = entry.expiresAtMs;
    columns[VALUE_LENGTH * ENTRIES_MAX + i] = entry.valueLength;
    columns[DATA_BLOCK * ENTRIES_MAX + i] = entry.dataBlock;
    columns[ENTRY_OFFSET * ENTRIES_MAX + i] = entry.entryOffset;
  }

  /** Encodes the block at the start of `out`, returns its size, and starts the next block. */
  encode(out: Uint8Array): number {
    const { count } = this;
    const keys = this.#keys;
    const starts = this.#keyStarts;
    const common = this.sharedWithLast(keys, starts[1]!);
    const view = new DataView(out.buffer, out.byteOffset, out.length);
    view.setUint16(0, count, true);
    view.setUint16(2, common, true);
    copyBytes(out, HEADER_BYTES, keys, 0, common);
    let at = HEADER_BYTES + common;
    for (let i = 0; i < count; i++, at += 4) {
      view.setUint32(at, prefixAt(keys, starts[i]! + common, starts[i + 1]!), true);
      this.#columns[SUFFIX_END * ENTRIES_MAX + i] = starts[i + 1]! - (i + 1) * common;
    }
    for (let column = 0; column < COLUMNS; column++) at = this.#encodeColumn(view, column, at);
    for (let i = 0; i < count; i++) {
      copyBytes(out, at, keys, starts[i]! + common, starts[i + 1]!);
      at += starts[i + 1]! - starts[i]! - common;
    }
    this.count = 0;
    return at;
  }

  /** Stores the differences from the column's minimum in the narrowest width. Returns where they end. */
  #encodeColumn(view: DataView, column: number, start: number): number {
    const values = this.#columns;
    const first = column * ENTRIES_MAX;
    const end = first + this.count;
    let min = values[first]!;
    let max = min;
    for (let i = first + 1; i < end; i++) {
      if (values[i]! < min) min = values[i]!;
      if (values[i]! > max) max = values[i]!;
    }
    const span = max - min;
    const width = span === 0 ? 0 : span <= 0xff ? 1 : span <= 0xffff ? 2 : span < TWO_32 ? 4 : 8;
    const descriptor = DESCRIPTORS_AT + column * DESCRIPTOR_BYTES;
    view.setUint32(descriptor, (start << 8) | width, true);
    setU64(view, descriptor + 4, min);
    for (let i = first, at = start; width > 0 && i < end; i++, at += width) {
      const difference = values[i]! - min;
      if (width === 1) view.setUint8(at, difference);
      else if (width === 2) view.setUint16(at, difference, true);
      else if (width === 4) view.setUint32(at, difference, true);
      else setU64(view, at, difference);
    }
    return start + width * this.count;
  }
}

function setU64(view: DataView, at: number, value: number): void {
  view.setUint32(at, value >>> 0, true);
  view.setUint32(at + 4, Math.floor(value / TWO_32), true);
}

import { copyOut, placeAlike } from 'nori-sstable';
import { compareRange, copyBytes } from '../base/bytes.js';

/** Words of an entry without expiry. */
export const ENTRY_WORDS = 5;
const EXPIRY_WORDS = 2;
const HAS_EXPIRY = 0x10;
const KIND_MASK = 0x0f;
const FREE_SHIFT = 5;
/** A slack of this many bytes or more is stored in the slack itself. */
const FREE_SPILLED = 7;
const TWO_32 = 0x1_0000_0000;

/** The header word that holds the first free word. */
export const END = 5;

/** Maximum alignment padding before a key and value (see `placeAlike`). */
export const PADDING_BYTES = 7;

/** Returns a larger buffer, of at least `needBytes`. */
export type Grow = (needBytes: number) => SharedArrayBuffer;

/**
 * The entries of a memtable in one SharedArrayBuffer, which a worker thread can read without a copy.
 *
 * Memory is bump-allocated in 32-bit words and never freed. Word offset 0 means "none". The first words are a header,
 * which belongs to the B+ tree except for {@link END}. A key's bytes never change. An entry can be overwritten with a
 * newer version of its key, and the value is replaced in place if it fits.
 *
 *   entry  +0 sequence number, low 32 bits
 *          +1 sequence number, high 21 bits << 8 | slack after the value << 5 | has expiry << 4 | kind
 *             (slack 7: at least 7 bytes, and the first four of them hold the exact number)
 *          +2 key length
 *          +3 value length
 *          +4 byte offset of the key, which the value follows
 *          +5, +6 expiry in milliseconds, low and high word, if it has one
 */
export class Arena {
  words: Int32Array;
  bytes: Uint8Array;
  #view: DataView | undefined;
  #memory: SharedArrayBuffer;
  readonly #grow: Grow;

  protected constructor(memory: SharedArrayBuffer, grow: Grow) {
    this.#memory = memory;
    this.#grow = grow;
    this.words = new Int32Array(memory);
    this.bytes = new Uint8Array(memory);
  }

  get memory(): SharedArrayBuffer {
    return this.#memory;
  }

  get view(): DataView {
    this.#view ??= new DataView(this.#memory);
    return this.#view;
  }

  /** Bytes used so far. */
  get usedBytes(): number {
    return this.words[END]! * 4;
  }

  /** Copies the contents to a larger buffer. Offsets stay the same. */
  moveTo(memory: SharedArrayBuffer): void {
    const words = new Int32Array(memory);
    words.set(this.words.subarray(0, this.words[END]));
    this.#memory = memory;
    this.words = words;
    this.bytes = new Uint8Array(memory);
    this.#view = undefined;
  }

  /** Ensures that `count` words are free. */
  protected reserve(count: number): void {
    const need = (this.words[END]! + count) * 4;
    if (need > this.#memory.byteLength) this.moveTo(this.#grow(need));
  }

  /** Copies bytes into the arena and returns their offset. */
  copyIn(source: Uint8Array, start: number, length: number): number {
    this.reserve((PADDING_BYTES + length + 3) >>> 2);
    const at = placeAlike(this.words[END]! * 4, source, start);
    copyBytes(source, start, length, this.bytes, at);
    this.words[END] = (at + length + 3) >>> 2;
    return at;
  }

  /** Copies a key and its value into the arena, contiguously, and returns their offset. */
  protected copyPairIn(key: Uint8Array, value: Uint8Array): number {
    const keyLength = key.length;
    const valueLength = value.length;
    this.reserve((PADDING_BYTES + keyLength + valueLength + 3) >>> 2);
    const at = placeAlike(this.words[END]! * 4 + keyLength, value, 0) - keyLength;
    copyBytes(key, 0, keyLength, this.bytes, at);
    copyBytes(value, 0, valueLength, this.bytes, at + keyLength);
    this.words[END] = (at + keyLength + valueLength + 3) >>> 2;
    return at;
  }

  /** Allocates an entry for the key and value at `dataStart`. */
  protected addEntry(
    dataStart: number,
    keyLength: number,
    seq: number,
    kind: number,
    expiresAtMs: number,
    valueLength: number,
  ): number {
    this.reserve(ENTRY_WORDS + EXPIRY_WORDS);
    const { words } = this;
    const entry = words[END]!;
    words[entry] = seq | 0;
    words[entry + 1] = (Math.floor(seq / TWO_32) << 8) | (expiresAtMs === 0 ? 0 : HAS_EXPIRY) | kind;
    words[entry + 2] = keyLength;
    words[entry + 3] = valueLength;
    words[entry + 4] = dataStart;
    let end = entry + ENTRY_WORDS;
    if (expiresAtMs !== 0) {
      words[end++] = expiresAtMs | 0;
      words[end++] = Math.floor(expiresAtMs / TWO_32);
    }
    words[END] = end;
    return entry;
  }

  /**
   * Overwrites an entry with a newer version of its key, reusing the value's space if it is large enough. Returns false
   * without a change if the new version has an expiry and the entry has no room for one.
   */
  protected overwrite(
    entry: number,
    key: Uint8Array,
    seq: number,
    kind: number,
    expiresAtMs: number,
    value: Uint8Array,
  ): boolean {
    const hasExpiry = this.words[entry + 1]! & HAS_EXPIRY;
    if (expiresAtMs !== 0 && hasExpiry === 0) return false;
    let free = this.words[entry + 3]! + this.#freeBehind(entry) - value.length;
    if (free < 0) {
      const dataStart = this.copyPairIn(key, value);
      this.words[entry + 4] = dataStart;
      free = 0;
    } else {
      const valueStart = this.words[entry + 4]! + key.length;
      copyBytes(value, 0, value.length, this.bytes, valueStart);
      if (free >= FREE_SPILLED) {
        this.view.setUint32(valueStart + value.length, free);
        free = FREE_SPILLED;
      }
    }
    const { words } = this;
    words[entry] = seq | 0;
    words[entry + 1] = (Math.floor(seq / TWO_32) << 8) | (free << FREE_SHIFT) | hasExpiry | kind;
    words[entry + 3] = value.length;
    if (hasExpiry !== 0) {
      words[entry + ENTRY_WORDS] = expiresAtMs | 0;
      words[entry + ENTRY_WORDS + 1] = Math.floor(expiresAtMs / TWO_32);
    }
    return true;
  }

  /** Slack after an entry's value, left by a longer earlier value. */
  #freeBehind(entry: number): number {
    const { words } = this;
    const free = (words[entry + 1]! >>> FREE_SHIFT) & FREE_SPILLED;
    return free < FREE_SPILLED ? free : this.view.getUint32(words[entry + 4]! + words[entry + 2]! + words[entry + 3]!);
  }

  seqOf(entry: number): number {
    return (this.words[entry + 1]! >>> 8) * TWO_32 + (this.words[entry]! >>> 0);
  }

  kindOf(entry: number): number {
    return this.words[entry + 1]! & KIND_MASK;
  }

  expiresAtOf(entry: number): number {
    const { words } = this;
    if ((words[entry + 1]! & HAS_EXPIRY) === 0) return 0;
    const at = entry + ENTRY_WORDS;
    return words[at + 1]! * TWO_32 + (words[at]! >>> 0);
  }

  keyLengthOf(entry: number): number {
    return this.words[entry + 2]!;
  }

  valueLengthOf(entry: number): number {
    return this.words[entry + 3]!;
  }

  /** Offset of the key in {@link Arena.bytes}. The value follows the key. */
  keyStartOf(entry: number): number {
    return this.words[entry + 4]!;
  }

  keyEquals(entry: number, key: Uint8Array): boolean {
    const length = this.words[entry + 2]!;
    if (length !== key.length) return false;
    return compareRange(this.bytes, this.words[entry + 4]!, length, key, 0, length, 0) === 0;
  }

  /** Compares an entry with (`key`, `seq`). The first `from` bytes of both keys, as far as they exist, are equal. */
  protected compareEntry(
    entry: number,
    key: Uint8Array,
    keyStart: number,
    keyLength: number,
    seq: number,
    from: number,
  ): number {
    const { words } = this;
    const length = words[entry + 2]!;
    const order =
      length <= from || keyLength <= from
        ? length - keyLength
        : compareRange(this.bytes, words[entry + 4]!, length, key, keyStart, keyLength, from);
    return order !== 0 ? order : seq - this.seqOf(entry);
  }

  /** Copies the value out of shared memory. */
  copyValue(entry: number): Uint8Array {
    const { words } = this;
    const start = words[entry + 4]! + words[entry + 2]!;
    return copyOut(this.bytes, start, start + words[entry + 3]!);
  }
}

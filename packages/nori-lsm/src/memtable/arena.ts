// The entries of a memtable, in one block of shared memory. Nothing in it is a JavaScript object, so that a worker thread can read it
// without a copy. Words are 32 bits; memory is taken from the front in the order of need and never given back. Keys stay as and where they are; an
// entry may get a newer version of its key, whose value is written over the old one if it fits.
// Word 0 stands for "none". The first words are a header, of which this file knows the first free word; the rest, and how entries are found
// again, is the tree's (memtable-tree.ts).
//
//   entry:  +0 sequence number, low 32 bits
//           +1 sequence number, high 21 bits << 8 | bytes left free behind the value << 5 | has expiry << 4 | kind
//           (7: so many or more; how many there are stands in the first four of them)
//           +2 key length   +3 value length   +4 where the key's bytes begin; the value follows the key
//           then, if it has an expiry: low and high word of the time in ms
import { copyOut, placeAlike } from 'nori-sstable';
import { compareRange, copyBytes } from '../base/bytes.js';

/** Words of an entry without expiry. */
export const ENTRY_WORDS = 5;
const EXPIRY_WORDS = 2;
const HAS_EXPIRY = 0x10;
const KIND_MASK = 0x0f;
const FREE_SHIFT = 5;
/** From so many free bytes on their number stands in them. */
const FREE_SPILLED = 7;
const TWO_32 = 0x1_0000_0000;

/** The header's word that says where free memory begins. */
export const END = 5;

/** Left free before a key and its value, at most (see placeAlike). */
export const PADDING_BYTES = 7;

/** Gives a larger memory, of at least `needBytes`, to a tree that runs out of it. */
export type Grow = (needBytes: number) => SharedArrayBuffer;

/** Memory with entries in it; see the top of the file. */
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

  /** A view of the memory. */
  get view(): DataView {
    this.#view ??= new DataView(this.#memory);
    return this.#view;
  }

  /** Bytes used so far. */
  get usedBytes(): number {
    return this.words[END]! * 4;
  }

  /** Moves everything to a larger memory; all keep their word numbers. */
  moveTo(memory: SharedArrayBuffer): void {
    const words = new Int32Array(memory);
    words.set(this.words.subarray(0, this.words[END]));
    this.#memory = memory;
    this.words = words;
    this.bytes = new Uint8Array(memory);
    this.#view = undefined;
  }

  /** Makes sure that so many words are free behind the last one used. */
  protected reserve(count: number): void {
    const need = (this.words[END]! + count) * 4;
    if (need > this.#memory.byteLength) this.moveTo(this.#grow(need));
  }

  /** Copies bytes into the memory, and returns where they begin. */
  copyIn(source: Uint8Array, start: number, length: number): number {
    this.reserve((PADDING_BYTES + length + 3) >>> 2);
    const at = placeAlike(this.words[END]! * 4, source, start);
    copyBytes(source, start, length, this.bytes, at);
    this.words[END] = (at + length + 3) >>> 2;
    return at;
  }

  /** Copies a key and, behind it, its value into the memory, and returns where they begin. */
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

  /** Makes the entry of a key and value that lie at `dataStart`. */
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
   * Gives an entry the next version of its key, in the place of the one it has if that is large enough. Returns false, and changes nothing, if
   * the entry has no room for an expiry.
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

  /** Bytes behind an entry's value that an older and longer one of its key has left. */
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

  /** Where the key's bytes begin in {@link EntryMemory.bytes}; the value follows the key. */
  keyStartOf(entry: number): number {
    return this.words[entry + 4]!;
  }

  keyEquals(entry: number, key: Uint8Array): boolean {
    const length = this.words[entry + 2]!;
    if (length !== key.length) return false;
    return compareRange(this.bytes, this.words[entry + 4]!, length, key, 0, length, 0) === 0;
  }

  /** Order of an entry and (key, `seq`) whose first `from` bytes, as far as they have them, are equal. */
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

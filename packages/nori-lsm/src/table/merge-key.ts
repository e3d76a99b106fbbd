import type { KeyBlock } from 'nori-sstable';
import { compareRange, copyBytes } from '../base/bytes.js';

const NO_BYTES = new Uint8Array(0);
const SIGN = -0x8000_0000;
/** The bytes that the four words cover. */
const WORD_BYTES = 16;

/**
 * Refers to a stored key in place, for a merge that ignores its first `skip` bytes. The key has two parts, because a
 * key block stores its common prefix once. The 16 bytes after `skip` are also held as words, which decide most
 * comparisons.
 */
export class MergeKey {
  #word0 = 0;
  #word1 = 0;
  #word2 = 0;
  #word3 = 0;
  /** Length of the whole stored key. */
  length = 0;
  #skip = 0;
  /** Byte `i` of the key is at `#headAt + i` if `i < #headLength`, otherwise at `#tailAt + i`. */
  #bytes: Uint8Array = NO_BYTES;
  #headAt = 0;
  #headLength = 0;
  #tailAt = 0;
  #buffer: Uint8Array = NO_BYTES;

  setEntry(block: KeyBlock, entry: number, skip: number): void {
    this.#bytes = block.bytes;
    this.#headAt = block.commonStart;
    this.#headLength = block.commonLength;
    this.#tailAt = block.suffixStart(entry) - block.commonLength;
    this.length = block.suffixStart(entry + 1) - this.#tailAt;
    this.#loadWords(skip);
  }

  setBytes(bytes: Uint8Array, start: number, length: number, skip: number): void {
    this.#bytes = bytes;
    this.#headLength = 0;
    this.#tailAt = start;
    this.length = length;
    this.#loadWords(skip);
  }

  /** Becomes equal to `other`. Its bytes are copied unless they are immutable. */
  assign(other: MergeKey, isImmutable: boolean): void {
    const { length } = other;
    this.#word0 = other.#word0;
    this.#word1 = other.#word1;
    this.#word2 = other.#word2;
    this.#word3 = other.#word3;
    this.length = length;
    this.#skip = other.#skip;
    this.#bytes = other.#bytes;
    this.#headAt = other.#headAt;
    this.#headLength = other.#headLength;
    this.#tailAt = other.#tailAt;
    if (!isImmutable) this.flatten();
  }

  /** Moves the key to the start of this object's reused buffer, and returns that. */
  flatten(): Uint8Array {
    if (this.#bytes === this.#buffer) return this.#buffer;
    if (this.#buffer.length < this.length) this.#buffer = new Uint8Array(this.length <= 64 ? 64 : 2 * this.length);
    this.#bytes = this.#copyTo(this.#buffer, 0);
    this.#headLength = this.#tailAt = 0;
    return this.#buffer;
  }

  /** A copy of the key from byte `from` on. */
  slice(from: number): Uint8Array {
    return this.#copyTo(new Uint8Array(this.length - from), from);
  }

  /** Negative, 0 or positive. */
  compare(other: MergeKey): number {
    if (this.#word0 !== other.#word0) return this.#word0 < other.#word0 ? -1 : 1;
    if (this.#word1 !== other.#word1) return this.#word1 < other.#word1 ? -1 : 1;
    if (this.#word2 !== other.#word2) return this.#word2 < other.#word2 ? -1 : 1;
    if (this.#word3 !== other.#word3) return this.#word3 < other.#word3 ? -1 : 1;
    return this.#compareRest(other);
  }

  #compareRest(other: MergeKey): number {
    let i = this.#skip + WORD_BYTES;
    let k = other.#skip + WORD_BYTES;
    while (i < this.length && k < other.length) {
      const count = Math.min(this.#partEnd(i) - i, other.#partEnd(k) - k);
      const order = compareRange(this.#bytes, this.#place(i), count, other.#bytes, other.#place(k), count, 0);
      if (order !== 0) return order;
      i += count;
      k += count;
    }
    return this.length - i - (other.length - k);
  }

  #place(i: number): number {
    return (i < this.#headLength ? this.#headAt : this.#tailAt) + i;
  }

  #partEnd(i: number): number {
    return i < this.#headLength ? this.#headLength : this.length;
  }

  #copyTo(target: Uint8Array, from: number): Uint8Array {
    const split = Math.max(from, this.#headLength);
    copyBytes(this.#bytes, this.#headAt + from, split - from, target, 0);
    copyBytes(this.#bytes, this.#tailAt + split, this.length - split, target, split - from);
    return target;
  }

  #loadWords(skip: number): void {
    this.#skip = skip;
    this.#word0 = this.#wordAt(skip);
    this.#word1 = this.#wordAt(skip + 4);
    this.#word2 = this.#wordAt(skip + 8);
    this.#word3 = this.#wordAt(skip + 12);
  }

  /** Four bytes, zero-padded, as a signed word that sorts like them. */
  #wordAt(from: number): number {
    const bytes = this.#bytes;
    if (from >= this.length) return SIGN;
    if (from + 4 > this.#partEnd(from)) return this.#partialWordAt(from);
    const at = this.#place(from);
    return ((bytes[at]! << 24) | (bytes[at + 1]! << 16) | (bytes[at + 2]! << 8) | bytes[at + 3]!) ^ SIGN;
  }

  #partialWordAt(from: number): number {
    const bytes = this.#bytes;
    const end = Math.min(from + 4, this.length);
    let word = SIGN;
    for (let i = from, shift = 24; i < end; i++, shift -= 8) word ^= bytes[this.#place(i)]! << shift;
    return word;
  }
}

// The nodes of a memtable's tree, leaves and inner ones alike: sorted entries, and 8 bytes of each key beside them, so that a search seldom
// looks at an entry itself. How nodes hang together is in memtable-tree.ts.
//
//   +0 count   +1 skip   +2 prefix   and, at `columns`: high words, low words, entries, a column each
//
// A pair of words holds 8 bytes of the key (big-endian, sign bit flipped: signed order is byte order). Which 8 bytes: those behind the
// node's `skip` first ones, which all keys of the node have in common, and which lie at `prefix` in the memory.
import { prefixHigh, prefixLow } from '../base/bytes.js';
import { Arena, END } from './arena.js';

/** Entries of a node, at most. */
export const SLOTS = 64;
/** Words of a node's columns. */
export const COLUMNS_WORDS = 3 * SLOTS;

export const SKIP = 1;
const PREFIX = 2;

/** Words of a line of the processor's cache. */
const LINE_WORDS = 16;
/** Takes what was read for the sake of reading: V8 leaves out what nothing comes of. */
const sink = new Int32Array(1);

/**
 * Reads a word of each cache line of a node's columns. An insert needs most of them, one after the other, and in a large tree none is in
 * the processor's cache; this way they are fetched side by side.
 */
export const prefetchLines = (words: Int32Array, columns: number): void => {
  let sum = 0;
  for (let at = columns + LINE_WORDS - 1; at < columns + COLUMNS_WORDS; at += LINE_WORDS) sum += words[at]!;
  sink[0] = sum;
};

/** Of an entry's key and value, at most so much is read ahead: the processor goes on by itself. */
const AHEAD_BYTES_MAX = 2048;

/** Memory with nodes in it; see the top of the file. */
export class BTreeNodes extends Arena {
  /** Of the key that was last compared with what a node's keys begin with: how many bytes are the same, if not all; else -1. */
  protected common = -1;

  /** The first slot whose entry is at or after the key, all of whose first `skip` bytes are those of the node, and `seq`. */
  protected search(
    columns: number,
    count: number,
    key: Uint8Array,
    keyStart: number,
    keyLength: number,
    seq: number,
    skip: number,
    high: number,
    low: number,
  ): number {
    const { words } = this;
    let from = 0;
    let to = count;
    while (from < to) {
      const middle = (from + to) >>> 1;
      const slotHigh = words[columns + middle]!;
      if (slotHigh !== high) {
        if (slotHigh < high) from = middle + 1;
        else to = middle;
        continue;
      }
      const slotLow = words[columns + SLOTS + middle]!;
      if (slotLow !== low) {
        if (slotLow < low) from = middle + 1;
        else to = middle;
        continue;
      }
      const entry = words[columns + 2 * SLOTS + middle]!;
      const order = this.compareEntry(entry, key, keyStart, keyLength, seq, skip + 8);
      if (order < 0) from = middle + 1;
      else to = middle;
    }
    return from;
  }

  /** Order of the key and the `skip` bytes that a node's keys begin with, `from` of which are known equal; notes how many are. */
  protected comparePrefix(
    node: number,
    key: Uint8Array,
    keyStart: number,
    keyLength: number,
    from: number,
    skip: number,
  ): number {
    const { bytes } = this;
    const start = this.words[node + PREFIX]!;
    const common = keyLength < skip ? keyLength : skip;
    let at = from;
    while (at < common && bytes[start + at] === key[keyStart + at]) at++;
    if (at === skip) return 0;
    this.common = at;
    return at === keyLength ? -1 : key[keyStart + at]! - bytes[start + at]!;
  }

  /** Puts an entry into the columns of a node that has room. */
  protected putIn(node: number, columns: number, slot: number, entry: number): void {
    const { words } = this;
    const count = words[node]!;
    const skip = words[node + SKIP]!;
    const lows = columns + SLOTS;
    const entries = lows + SLOTS;
    for (let i = count; i > slot; i--) {
      words[columns + i] = words[columns + i - 1]!;
      words[lows + i] = words[lows + i - 1]!;
      words[entries + i] = words[entries + i - 1]!;
    }
    const start = words[entry + 4]! + skip;
    const length = words[entry + 2]! - skip;
    words[columns + slot] = prefixHigh(this.bytes, start, length);
    words[lows + slot] = prefixLow(this.bytes, start, length);
    words[entries + slot] = entry;
    words[node] = count + 1;
  }

  /** Moves the slots of a full node from `from` on to an empty one. */
  protected moveColumns(node: number, columns: number, from: number, right: number, rightColumns: number): void {
    const { words } = this;
    for (let column = 0; column < COLUMNS_WORDS; column += SLOTS) {
      words.copyWithin(rightColumns + column, columns + column + from, columns + column + SLOTS);
    }
    words[right] = SLOTS - from;
    words[node] = from;
  }

  /** @param like a node whose keys begin as those of the new one will; 0: none */
  protected newNode(size: number, like: number): number {
    const { words } = this;
    const node = words[END]!;
    words[END] = node + size;
    words[node] = 0;
    words[node + SKIP] = like === 0 ? 0 : words[like + SKIP]!;
    words[node + PREFIX] = like === 0 ? 0 : words[like + PREFIX]!;
    return node;
  }

  /** Skips what all keys of a node have in common, if its words do not tell many of them apart. */
  protected chooseSkip(node: number, columns: number): void {
    const { words } = this;
    const last = words[node]! - 1;
    if (last < 1 || words[columns] !== words[columns + last]) return;
    const lows = columns + SLOTS;
    let shared = 0;
    for (let i = 0; i < last; i++) {
      if (words[lows + i] === words[lows + i + 1] && words[columns + i] === words[columns + i + 1]) shared++;
    }
    if (shared * 8 <= last) return;
    const one = words[lows + SLOTS]!;
    const other = words[lows + SLOTS + last]!;
    const common = Math.min(words[one + 2]!, words[other + 2]!);
    const { bytes } = this;
    const oneStart = words[one + 4]!;
    const otherStart = words[other + 4]!;
    let skip = words[node + SKIP]!;
    const before = skip;
    while (skip < common && bytes[oneStart + skip] === bytes[otherStart + skip]) skip++;
    if (skip === before) return;
    words[node + PREFIX] = oneStart;
    this.takeWords(node, columns, skip);
  }

  /** Takes the words of a node's keys from behind their first `skip` bytes. */
  protected takeWords(node: number, columns: number, skip: number): void {
    const { words, bytes } = this;
    words[node + SKIP] = skip;
    for (let i = 0; i < words[node]!; i++) {
      const entry = words[columns + 2 * SLOTS + i]!;
      const start = words[entry + 4]! + skip;
      const length = words[entry + 2]! - skip;
      words[columns + i] = prefixHigh(bytes, start, length);
      words[columns + SLOTS + i] = prefixLow(bytes, start, length);
    }
  }

  /**
   * Reads a little of each cache line of a node's entries, for who is going to copy all of them: they lie in the order in which they came,
   * so that each would be waited for by itself.
   */
  protected prefetchEntriesOf(node: number, columns: number): void {
    const { words } = this;
    const column = columns + 2 * SLOTS;
    const end = column + words[node]!;
    let sum = 0;
    for (let at = column; at < end; at++) sum += words[words[at]!]!;
    for (let at = column; at < end; at++) {
      const entry = words[at]!;
      const first = words[entry + 4]! >>> 2;
      const last = first + (Math.min(words[entry + 2]! + words[entry + 3]!, AHEAD_BYTES_MAX) >>> 2);
      for (let word = first; word < last; word += LINE_WORDS) sum += words[word]!;
    }
    sink[0] = sum;
  }
}

import { prefixHigh, prefixLow } from '../base/bytes.js';
import { Arena, END } from './arena.js';

/** Maximum entries per node. 32 and 128 perform within 10% of this. */
export const SLOTS = 64;
/** Words of a node's columns. */
export const COLUMNS_WORDS = 3 * SLOTS;

export const SKIP = 1;
const PREFIX = 2;

/** Words per CPU cache line. */
const LINE_WORDS = 16;
/** Receives the results of prefetch reads, which V8 would otherwise eliminate. */
const sink = new Int32Array(1);

/**
 * Prefetches a node's columns by reading one word per cache line. An insert needs most of the lines, and in a large
 * tree none is cached. This fetches them in parallel instead of one by one.
 */
export const prefetchLines = (words: Int32Array, columns: number): void => {
  let sum = 0;
  for (let at = columns + LINE_WORDS - 1; at < columns + COLUMNS_WORDS; at += LINE_WORDS) sum += words[at]!;
  sink[0] = sum;
};

/** Prefetch at most this much of an entry. The hardware prefetcher continues from there. */
const AHEAD_BYTES_MAX = 2048;

/**
 * Operations on B+ tree nodes, for both leaves and inner nodes. A node stores 8 bytes of each key next to the entry's
 * offset, so a search rarely reads the entry itself.
 *
 *   +0 count   +1 skip   +2 prefix   and at `columns`: high words, low words, entry offsets, SLOTS of each
 *
 * All keys of a node share their first `skip` bytes, which are at offset `prefix` in the arena. The high and low words
 * hold the next 8 bytes, big-endian with the sign bit flipped, so that signed order equals byte order.
 */
export class BTreeNodes extends Arena {
  /** After a mismatch in {@link comparePrefix}: the number of matching bytes. Otherwise -1. */
  protected common = -1;

  /** The first slot at or after (`key`, `seq`). The key must start with the node's prefix. */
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

  /** Compares the key with the node's prefix, starting at byte `from`. Sets {@link common} on a mismatch. */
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

  /** Inserts an entry into a node that has room. */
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

  /** Moves the slots of a full node, starting at `from`, to an empty node. */
  protected moveColumns(node: number, columns: number, from: number, right: number, rightColumns: number): void {
    const { words } = this;
    for (let column = 0; column < COLUMNS_WORDS; column += SLOTS) {
      words.copyWithin(rightColumns + column, columns + column + from, columns + column + SLOTS);
    }
    words[right] = SLOTS - from;
    words[node] = from;
  }

  /** @param like a node whose prefix the new one inherits; 0 for none */
  protected newNode(size: number, like: number): number {
    const { words } = this;
    const node = words[END]!;
    words[END] = node + size;
    words[node] = 0;
    words[node + SKIP] = like === 0 ? 0 : words[like + SKIP]!;
    words[node + PREFIX] = like === 0 ? 0 : words[like + PREFIX]!;
    return node;
  }

  /** Lengthens a node's prefix if too many of its keys have equal prefix words. */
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

  /** Sets a node's prefix length to `skip` and recomputes its prefix words. */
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

  /** Prefetches a node's entries before they are copied. They lie in insertion order, so each would be a cache miss. */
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

// Range tombstones (docs/formats/manifest.md). A tombstone with sequence number S hides the older entries in its range
// from readers at S and later. Tombstones are stored in the manifest, not in SSTables, so a range delete has constant
// cost, covered tables are never read, and one manifest edit can replace a key range.

import { compareKeys, compareRange, prefixHigh, prefixLow } from './bytes.js';
import { stripeOf } from './snapshot-stripes.js';
import type { TableMeta } from './table-meta.js';

export interface RangeTombstone {
  readonly seq: number;
  /** Inclusive. */
  readonly start: Uint8Array;
  /** Exclusive. Empty: no upper bound. */
  readonly end: Uint8Array;
}

/** Sequence numbers of the tombstones that cover an interval, descending. */
type Cover = readonly number[];

const NONE: Cover = [];

/**
 * An immutable set of range tombstones, fragmented into disjoint intervals at their bounds. Each interval lists the
 * newest tombstone that covers it, and at most one more per open snapshot. A lookup is a binary search on the four
 * bytes that follow the bounds' common prefix.
 */
export class FragmentedRangeTombstones {
  static readonly EMPTY = new FragmentedRangeTombstones([], [], [], 0);
  /** The unfragmented tombstones, in the order in which they were added. */
  readonly list: readonly RangeTombstone[];
  /** Sequence number of the newest tombstone, or 0. No entry at or above it is covered. */
  readonly newestSeq: number;
  /** Interval i runs from bound i to bound i + 1. The last one is unbounded. Nothing before bound 0 is covered. */
  readonly #bounds: readonly Uint8Array[];
  readonly #covers: readonly Cover[];
  /** The common prefix of all bounds. `#words` holds the next four bytes of each. Both are built lazily. */
  #common: Uint8Array = new Uint8Array(0);
  #words: Int32Array | undefined;
  /** The four bytes after `#words`. */
  #nextWords: Int32Array = new Int32Array(0);

  private constructor(
    list: readonly RangeTombstone[],
    bounds: readonly Uint8Array[],
    covers: readonly Cover[],
    newestSeq: number,
  ) {
    this.list = list;
    this.#bounds = bounds;
    this.#covers = covers;
    this.newestSeq = newestSeq;
  }

  /** Builds a set that serves readers at `snapshots` (ascending), and at or after the newest tombstone. */
  static of(list: readonly RangeTombstone[], snapshots: readonly number[]): FragmentedRangeTombstones {
    if (list.length === 0) return FragmentedRangeTombstones.EMPTY;
    const bounds = distinct(list.flatMap(({ start, end }) => (end.length === 0 ? [start] : [start, end])));
    const covers: number[][] = bounds.map(() => []);
    // Newest first. Most intervals are complete after their first tombstone and are skipped from then on.
    const open = new Successors(bounds.length);
    const sorted = [...list].sort((a, b) => b.seq - a.seq);
    for (const { seq, start, end } of sorted) {
      const to = end.length === 0 ? bounds.length : lowerBound(bounds, end);
      for (let i = open.from(lowerBound(bounds, start)); i < to; i = open.from(i + 1)) {
        const cover = covers[i]!;
        if (cover.length === 0 || hasSnapshotBetween(snapshots, seq, cover.at(-1)!)) cover.push(seq);
        if (stripeOf(snapshots, seq) === 0) open.remove(i);
      }
    }
    return new FragmentedRangeTombstones(list, bounds, covers, sorted[0]!.seq);
  }

  /** Returns a copy with a new newest tombstone, and without those that it supersedes. */
  with(added: RangeTombstone, snapshots: readonly number[]): FragmentedRangeTombstones {
    const bounds = this.#bounds.slice();
    const covers = this.#covers.slice();
    const split = (key: Uint8Array): number => {
      const at = lowerBound(bounds, key);
      if (at < bounds.length && compareKeys(bounds[at]!, key) === 0) return at;
      bounds.splice(at, 0, key);
      covers.splice(at, 0, covers[at - 1] ?? NONE);
      return at;
    };
    const from = split(added.start);
    const to = added.end.length === 0 ? bounds.length : split(added.end);
    const { seq } = added;
    const isAlone = snapshots.length === 0;
    const only: Cover = [seq];
    for (let i = from; i < to; i++) {
      const [newest] = covers[i]!;
      // Keep the previous newest tombstone only if a snapshot lies between the two.
      const isKept = newest !== undefined && !isAlone && hasSnapshotBetween(snapshots, newest, seq);
      covers[i] =
        newest === undefined || (!isKept && covers[i]!.length === 1)
          ? only
          : [seq, ...covers[i]!.slice(isKept ? 0 : 1)];
    }
    if (isAlone) removeInner(bounds, covers, from, to);
    const kept = notSupersededBy(added, this.list, snapshots);
    return new FragmentedRangeTombstones([...kept, added], bounds, covers, seq);
  }

  get isEmpty(): boolean {
    return this.list.length === 0;
  }

  /** The interval that contains a key; -1 if the key is before all of them. */
  intervalOf(bytes: Uint8Array, start: number, length: number): number {
    const words = this.#words ?? this.#index();
    const common = this.#common;
    const shared = common.length;
    for (let i = 0; i < shared; i++) {
      const difference = i < length ? bytes[start + i]! - common[i]! : -1;
      if (difference !== 0) return difference < 0 ? -1 : words.length - 1;
    }
    const word = prefixHigh(bytes, start + shared, length - shared);
    let low = firstAtOrAbove(words, word);
    if (words[low] !== word) return low - 1;
    // Break ties by the next four bytes, then by the whole keys.
    let high = low + 1;
    while (words[high] === word && high - low < FEW_TIES) high++;
    if (words[high] === word) high = word === WORD_MAX ? words.length : firstAtOrAbove(words, word + 1);
    const nextWords = this.#nextWords;
    const nextWord = prefixLow(bytes, start + shared, length - shared);
    while (low < high) {
      const middle = (low + high) >>> 1;
      const other = nextWords[middle]!;
      const isAfter = other === nextWord ? this.#isAfter(middle, bytes, start, length) : other > nextWord;
      if (isAfter) high = middle;
      else low = middle + 1;
    }
    return low - 1;
  }

  /** True if bound `at` is after the key, which must start with the common prefix. */
  #isAfter(at: number, bytes: Uint8Array, start: number, length: number): boolean {
    const bound = this.#bounds[at]!;
    return compareRange(bound, 0, bound.length, bytes, start, length, this.#common.length) > 0;
  }

  /** A cheap check that an interval contains the key. False is inconclusive. */
  certainlyContains(interval: number, bytes: Uint8Array, start: number, length: number): boolean {
    const words = this.#words!;
    const common = this.#common;
    const shared = common.length;
    if (interval < 0 || length < shared) return false;
    for (let i = 0; i < shared; i++) if (bytes[start + i] !== common[i]) return false;
    const word = prefixHigh(bytes, start + shared, length - shared);
    const from = words[interval]!;
    const to = interval + 1 === words.length ? Number.POSITIVE_INFINITY : words[interval + 1]!;
    if (word > from && word < to) return true;
    if (word < from || word > to) return false;
    const nextWords = this.#nextWords;
    const nextWord = prefixLow(bytes, start + shared, length - shared);
    return (word > from || nextWord > nextWords[interval]!) && (word < to || nextWord < nextWords[interval + 1]!);
  }

  /** The newest tombstone of an interval that a reader at `readSeq` sees; 0: none. */
  newestIn(interval: number, readSeq: number): number {
    if (interval < 0) return 0;
    const cover = this.#covers[interval]!;
    for (let i = 0; i < cover.length; i++) if (cover[i]! <= readSeq) return cover[i]!;
    return 0;
  }

  /** The oldest tombstone of an interval that is newer than `entrySeq`; 0: none. */
  oldestAbove(interval: number, entrySeq: number): number {
    if (interval < 0) return 0;
    let found = 0;
    for (const seq of this.#covers[interval]!) {
      if (seq <= entrySeq) break;
      found = seq;
    }
    return found;
  }

  /** True if an entry of `key` at `entrySeq` is covered for a reader at `readSeq`. */
  hides(key: Uint8Array, entrySeq: number, readSeq: number): boolean {
    if (entrySeq >= this.newestSeq) return false;
    return this.newestIn(this.intervalOf(key, 0, key.length), readSeq) > entrySeq;
  }

  /** True if a whole table is covered for a reader at `readSeq`. */
  hidesAllOf({ smallestKey, largestKey, largestSeq }: TableMeta, readSeq: number): boolean {
    if (largestSeq >= this.newestSeq) return false;
    const [first, last] = this.intervals(smallestKey, largestKey);
    for (let interval = first; interval <= last; interval++) {
      if (this.newestIn(interval, readSeq) <= largestSeq) return false;
    }
    return true;
  }

  /** First key of an interval. */
  startOf(interval: number): Uint8Array {
    return this.#bounds[interval]!;
  }

  /** Exclusive end of an interval; undefined if it is unbounded. */
  endOf(interval: number): Uint8Array | undefined {
    return this.#bounds[interval + 1];
  }

  /** Sequence numbers of the tombstones that are not superseded. */
  get needed(): Set<number> {
    return new Set(this.#covers.flat());
  }

  /** The tombstones that are {@link FragmentedRangeTombstones.needed}. */
  get prunedList(): RangeTombstone[] {
    const { needed } = this;
    return this.list.filter(({ seq }) => needed.has(seq));
  }

  /** The first and last interval of an inclusive key range. */
  intervals(smallest: Uint8Array, largest: Uint8Array): readonly [first: number, last: number] {
    return [this.intervalOf(smallest, 0, smallest.length), this.intervalOf(largest, 0, largest.length)];
  }

  #index(): Int32Array {
    const bounds = this.#bounds;
    const first = bounds[0] ?? new Uint8Array(0);
    const last = bounds.at(-1) ?? first;
    let common = 0;
    while (common < first.length && common < last.length && first[common] === last[common]) common++;
    this.#common = first.subarray(0, common);
    this.#words = Int32Array.from(bounds, (bound) => prefixHigh(bound, common, bound.length - common));
    this.#nextWords = Int32Array.from(bounds, (bound) => prefixLow(bound, common, bound.length - common));
    return this.#words;
  }
}

/** Looks up keys that arrive in order, in either direction. Caches the last interval, which usually matches again. */
export class RangeTombstoneCursor {
  readonly #set: FragmentedRangeTombstones;
  #interval = -2;
  /** The newest tombstone of the cached interval that is visible at `#readSeq`. */
  #newest = 0;
  #readSeq = -1;

  constructor(set: FragmentedRangeTombstones) {
    this.#set = set;
  }

  /** Finds the interval of a key. */
  moveTo(bytes: Uint8Array, start: number, length: number): number {
    if (this.#interval < 0 || !this.#set.certainlyContains(this.#interval, bytes, start, length)) {
      this.#interval = this.#set.intervalOf(bytes, start, length);
      this.#readSeq = -1;
    }
    return this.#interval;
  }

  /** As {@link FragmentedRangeTombstones.hides}. */
  hides(bytes: Uint8Array, start: number, length: number, entrySeq: number, readSeq: number): boolean {
    if (entrySeq >= this.#set.newestSeq) return false;
    const interval = this.moveTo(bytes, start, length);
    if (readSeq !== this.#readSeq) {
      this.#readSeq = readSeq;
      this.#newest = this.#set.newestIn(interval, readSeq);
    }
    return this.#newest > entrySeq;
  }
}

const WORD_MAX = 0x7fff_ffff;
const FEW_TIES = 8;

/**
 * Lower bound of `word` in sorted `words`. The search is branchless, because its branches would be unpredictable.
 * Halving both operands keeps their difference from overflowing, so its sign bit gives their order.
 */
const firstAtOrAbove = (words: Int32Array, word: number): number => {
  const half = word >> 1;
  let low = 0;
  for (let length = words.length; length > 1;) {
    const step = length >>> 1;
    low += step & (((words[low + step - 1]! >> 1) - half) >> 31);
    length -= step;
  }
  while (low < words.length && words[low]! < word) low++;
  return low;
};

/** True if the tombstone overlaps the inclusive key range. */
export const overlaps = ({ start, end }: RangeTombstone, smallest: Uint8Array, largest: Uint8Array): boolean =>
  compareKeys(start, largest) <= 0 && (end.length === 0 || compareKeys(smallest, end) < 0);

/** The integers below `count`, with removal and a fast search for the next remaining one. */
class Successors {
  readonly #next: Int32Array;

  constructor(count: number) {
    this.#next = Int32Array.from({ length: count + 1 }, (_, i) => i);
  }

  /** The first remaining integer at or after `at`; `count` if there is none. */
  from(at: number): number {
    const next = this.#next;
    let found = at;
    while (next[found] !== found) found = next[found]!;
    // Path compression.
    for (let i = at; next[i] !== found;) {
      const after = next[i]!;
      next[i] = found;
      i = after;
    }
    return found;
  }

  remove(at: number): void {
    this.#next[at] = at + 1;
  }
}

/** True if a snapshot sees sequence number `older` but not `newer`. */
const hasSnapshotBetween = (snapshots: readonly number[], older: number, newer: number): boolean =>
  stripeOf(snapshots, older) !== stripeOf(snapshots, newer);

/**
 * The tombstones of `list` that the newer `added` does not supersede.
 * @param snapshots ascending
 */
export const notSupersededBy = (
  added: RangeTombstone,
  list: readonly RangeTombstone[],
  snapshots: readonly number[],
): RangeTombstone[] =>
  list.filter((old) => !coversRange(added, old) || hasSnapshotBetween(snapshots, old.seq, added.seq));

/** True if the range of `outer` contains that of `inner`. */
const coversRange = (outer: RangeTombstone, inner: RangeTombstone): boolean =>
  compareKeys(outer.start, inner.start) <= 0 &&
  (outer.end.length === 0 || (inner.end.length > 0 && compareKeys(inner.end, outer.end) <= 0));

/** Merges the intervals in [`from`, `to`), which have the same cover. */
const removeInner = (bounds: Uint8Array[], covers: Cover[], from: number, to: number): void => {
  if (to - from < 2) return;
  bounds.splice(from + 1, to - from - 1);
  covers.splice(from + 1, to - from - 1);
};

const distinct = (keys: Uint8Array[]): Uint8Array[] => {
  keys.sort(compareKeys);
  return keys.filter((key, i) => i === 0 || compareKeys(keys[i - 1]!, key) !== 0);
};

/** Index of the first bound at or after `key`. */
const lowerBound = (bounds: readonly Uint8Array[], key: Uint8Array): number => {
  let low = 0;
  let high = bounds.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (compareKeys(bounds[middle]!, key) < 0) low = middle + 1;
    else high = middle;
  }
  return low;
};

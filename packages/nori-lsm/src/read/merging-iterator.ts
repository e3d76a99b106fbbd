import { compareRange, prefixHigh, prefixLow } from '../base/bytes.js';
import type { InternalIterator } from '../base/internal-iterator.js';

/** Compares the current entries of two valid iterators. */
const compareSources = (a: InternalIterator, b: InternalIterator): number => {
  const order = compareSourceKeys(a, b);
  // Sequence numbers are unique, so that two entries are never equal.
  return order !== 0 ? order : b.seq - a.seq;
};

const compareSourceKeys = (a: InternalIterator, b: InternalIterator): number => {
  if (a.high !== b.high) return a.high < b.high ? -1 : 1;
  if (a.low !== b.low) return a.low < b.low ? -1 : 1;
  if (a.keyLength <= 8 || b.keyLength <= 8) return a.keyLength - b.keyLength;
  return compareRange(a.keyBytes, a.keyStart, a.keyLength, b.keyBytes, b.keyStart, b.keyLength, 8);
};

/** Whether the current key of a valid iterator is below `key`, whose prefix words are `high` and `low`. */
const isBelow = (source: InternalIterator, key: Uint8Array, high: number, low: number): boolean => {
  if (source.high !== high) return source.high < high;
  if (source.low !== low) return source.low < low;
  if (source.keyLength <= 8 || key.length <= 8) return source.keyLength < key.length;
  return compareRange(source.keyBytes, source.keyStart, source.keyLength, key, 0, key.length, 8) < 0;
};

/**
 * Merges iterators with a binary heap, in either direction. The order is key ascending, then sequence number
 * descending. While the same source stays on top, a step costs one or two comparisons.
 */
export class MergingIterator {
  readonly #sources: readonly InternalIterator[];
  /** The valid sources as a heap, the current one first. */
  readonly #heap: InternalIterator[] = [];
  /** 1 forward, -1 backward. */
  #direction = 1;
  /** Number of seeks. Each one seeks every source. */
  lookups = 0;

  constructor(sources: readonly InternalIterator[]) {
    this.#sources = sources;
  }

  get valid(): boolean {
    return this.#heap.length > 0;
  }

  /** The source of the current entry, while {@link MergingIterator.valid}. */
  get top(): InternalIterator {
    return this.#heap[0]!;
  }

  first(): void {
    for (const source of this.#sources) source.first();
    this.#build(1);
  }

  last(): void {
    for (const source of this.#sources) source.last();
    this.#build(-1);
  }

  /**
   * Moves forward to the first entry at or after (`key`, `seq`). Sources that land at or after `end` are left out of
   * the heap, so entries from `end` on may be incomplete.
   */
  seek(key: Uint8Array, seq: number, end?: Uint8Array): void {
    this.lookups++;
    const sources = this.#sources;
    if (end === undefined) {
      for (const source of sources) source.seek(key, seq);
      this.#build(1);
      return;
    }
    this.#direction = 1;
    const heap = this.#heap;
    heap.length = 0;
    const high = prefixHigh(end, 0, end.length);
    const low = prefixLow(end, 0, end.length);
    for (const source of sources) {
      source.seek(key, seq);
      if (source.valid && isBelow(source, end, high, low)) heap.push(source);
    }
    this.#order();
  }

  /** Moves to the last entry whose key is below `key`, and sets the direction to backward. */
  seekBefore(key: Uint8Array): void {
    this.lookups++;
    for (const source of this.#sources) {
      source.seek(key, Number.MAX_SAFE_INTEGER);
      if (source.valid) source.previous();
      else source.last();
    }
    this.#build(-1);
  }

  /**
   * Skips the top source ahead to `key`. Forward, it lands on the first entry at or after `key`. Backward, it lands on
   * the last entry below `key`.
   */
  skipTop(key: Uint8Array): void {
    const top = this.#heap[0]!;
    top.seek(key, Number.MAX_SAFE_INTEGER);
    if (this.#direction < 0) {
      if (top.valid) top.previous();
      else top.last();
    }
    this.#settleTop(top);
  }

  /** Moves one entry: forward after `first` and `seek`, otherwise backward. */
  advance(): void {
    const top = this.#heap[0]!;
    if (this.#direction > 0) top.next();
    else top.previous();
    this.#settleTop(top);
  }

  #settleTop(top: InternalIterator): void {
    if (!top.valid) {
      const last = this.#heap.pop()!;
      if (this.#heap.length === 0) return;
      this.#heap[0] = last;
    }
    this.#sink(0);
  }

  #build(direction: number): void {
    this.#direction = direction;
    const heap = this.#heap;
    heap.length = 0;
    for (const source of this.#sources) if (source.valid) heap.push(source);
    this.#order();
  }

  #order(): void {
    const heap = this.#heap;
    for (let at = (heap.length >> 1) - 1; at >= 0; at--) this.#sink(at);
  }

  #sink(from: number): void {
    const heap = this.#heap;
    const size = heap.length;
    const direction = this.#direction;
    const moved = heap[from]!;
    let at = from;
    for (;;) {
      let child = 2 * at + 1;
      if (child >= size) break;
      if (child + 1 < size && compareSources(heap[child + 1]!, heap[child]!) * direction < 0) child++;
      if (compareSources(moved, heap[child]!) * direction <= 0) break;
      heap[at] = heap[child]!;
      at = child;
    }
    heap[at] = moved;
  }
}

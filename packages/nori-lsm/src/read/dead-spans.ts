import { compareKeys, compareRange, copyOf, keyAfter } from '../base/bytes.js';
import { stripeOf } from '../base/snapshot-stripes.js';
import type { SnapshotList } from './snapshots.js';

export const SPANS_BYTES_MAX = 4 * 1024 * 1024;
/** Estimated bytes of a span, excluding its keys. */
const SPAN_OVERHEAD = 256;
/** Adjacent spans stay apart up to this number, so that a reader that is slightly behind can use the older ones. */
const CHAIN_MAX = 8;

/** What a reader must have reached. */
export interface Moment {
  readonly seq: number;
  /** The time up to which the reader hides expired entries. */
  readonly timeMs: number;
  /** See `Version.generation`. An older version may still hold entries that compaction has dropped. */
  readonly generation: number;
}

/** Stored keys from `start` to before `end`. None has an entry above `seq`, and none is live from this moment on. */
export interface DeadSpan extends Moment {
  readonly start: Uint8Array;
  readonly end: Uint8Array;
}

interface KeptSpan extends DeadSpan {
  isUsed: boolean;
}

/**
 * The key ranges in which cursors have found only deleted and expired keys, as at the head of a queue. Later cursors
 * seek past them (`DeadRun`). The spans are a cache in memory: any of them may be forgotten.
 *
 * A write cuts its key out of the spans. A range tombstone need not, because it makes no key live.
 */
export class DeadSpans {
  /** Counts the entries inserted into memtables. */
  writes = 0;
  bytes = 0;
  readonly #snapshots: Pick<SnapshotList, 'sequences'>;
  /** Disjoint and ascending. */
  #spans: KeptSpan[] = [];

  constructor(snapshots: Pick<SnapshotList, 'sequences'>) {
    this.#snapshots = snapshots;
  }

  /** Call it for each entry that is inserted into a memtable, visibly or not. */
  written(bytes: Uint8Array, start: number, length: number): void {
    this.writes++;
    if (this.#spans.length === 0 || this.#indexOf(bytes, start, length) < 0) return;
    const key = copyOf(bytes.subarray(start, start + length));
    this.#cut(key, keyAfter(key));
    this.#limitMemory();
  }

  add(span: DeadSpan): void {
    const at = this.#cut(span.start, span.end);
    this.#splice(at, 0, [spanOf(span.start, span.end, span, false)]);
    this.#shortenChain(at);
    this.#limitMemory();
  }

  /** The far bound of the adjacent spans that start with the key's and hold for `reader`. Undefined: there is none. */
  boundFrom(
    bytes: Uint8Array,
    start: number,
    length: number,
    direction: number,
    reader: Moment,
  ): Uint8Array | undefined {
    let bound: Uint8Array | undefined;
    for (let at = this.#indexOf(bytes, start, length); at >= 0; at += direction) {
      const span = this.#spans[at]!;
      if (span.seq > reader.seq || span.timeMs > reader.timeMs || span.generation > reader.generation) break;
      span.isUsed = true;
      bound = direction > 0 ? span.end : span.start;
      if (!this.#touchesNext(direction > 0 ? at : at - 1)) break;
    }
    return bound;
  }

  /** Forgets the spans that no cursor has used since the last call, because each makes writes a little slower. */
  forgetUnused(): void {
    this.#spans = this.#spans.filter((span) => span.isUsed);
    for (const span of this.#spans) span.isUsed = false;
    this.bytes = bytesOf(this.#spans);
  }

  clear(): void {
    this.#spans = [];
    this.bytes = 0;
  }

  #limitMemory(): void {
    if (this.bytes <= SPANS_BYTES_MAX) return;
    this.forgetUnused();
    if (this.bytes > SPANS_BYTES_MAX) this.clear();
  }

  /** Removes a key range from the spans. Returns the index at which a span of that range belongs. */
  #cut(start: Uint8Array, end: Uint8Array): number {
    const spans = this.#spans;
    const from = this.#firstEndingAfter(start, 0, start.length);
    let to = from;
    while (to < spans.length && compareKeys(spans[to]!.start, end) < 0) to++;
    if (to === from) return from;
    const first = spans[from]!;
    const last = spans[to - 1]!;
    const before = compareKeys(first.start, start) < 0 ? [spanOf(first.start, start, first, false)] : [];
    const after = compareKeys(end, last.end) < 0 ? [spanOf(end, last.end, last, false)] : [];
    this.#splice(from, to - from, [...before, ...after]);
    return from + before.length;
  }

  /** Joins the oldest neighbours among the adjacent spans around `at`, but last those that a snapshot separates. */
  #shortenChain(at: number): void {
    const spans = this.#spans;
    let first = at;
    let last = at;
    while (this.#touchesNext(first - 1)) first--;
    while (this.#touchesNext(last)) last++;
    for (; last - first >= CHAIN_MAX; last--) {
      const snapshots = this.#snapshots.sequences();
      const costOf = (i: number): number => {
        const a = spans[i]!.seq;
        const b = spans[i + 1]!.seq;
        return stripeOf(snapshots, a) === stripeOf(snapshots, b) ? Math.max(a, b) : Number.MAX_VALUE;
      };
      let best = first;
      for (let i = first + 1; i < last; i++) if (costOf(i) < costOf(best)) best = i;
      const a = spans[best]!;
      const b = spans[best + 1]!;
      const later = {
        seq: Math.max(a.seq, b.seq),
        timeMs: Math.max(a.timeMs, b.timeMs),
        generation: Math.max(a.generation, b.generation),
      };
      this.#splice(best, 2, [spanOf(a.start, b.end, later, a.isUsed || b.isUsed)]);
    }
  }

  #touchesNext(at: number): boolean {
    if (at < 0 || at + 1 >= this.#spans.length) return false;
    const { end } = this.#spans[at]!;
    const { start } = this.#spans[at + 1]!;
    return end === start || compareKeys(end, start) === 0;
  }

  #splice(at: number, count: number, added: readonly KeptSpan[]): void {
    this.bytes += bytesOf(added) - bytesOf(this.#spans.splice(at, count, ...added));
  }

  /** The index of the span with the key; -1 if there is none. */
  #indexOf(bytes: Uint8Array, start: number, length: number): number {
    const at = this.#firstEndingAfter(bytes, start, length);
    if (at === this.#spans.length) return -1;
    const lower = this.#spans[at]!.start;
    return compareRange(bytes, start, length, lower, 0, lower.length, 0) < 0 ? -1 : at;
  }

  #firstEndingAfter(bytes: Uint8Array, start: number, length: number): number {
    let low = 0;
    for (let high = this.#spans.length; low < high;) {
      const middle = (low + high) >>> 1;
      const { end } = this.#spans[middle]!;
      if (compareRange(bytes, start, length, end, 0, end.length, 0) < 0) high = middle;
      else low = middle + 1;
    }
    return low;
  }
}

const spanOf = (
  start: Uint8Array,
  end: Uint8Array,
  { seq, timeMs, generation }: Moment,
  isUsed: boolean,
): KeptSpan => ({
  start,
  end,
  seq,
  timeMs,
  generation,
  isUsed,
});

const bytesOf = (spans: readonly DeadSpan[]): number =>
  spans.reduce((sum, { start, end }) => sum + SPAN_OVERHEAD + start.length + end.length, 0);

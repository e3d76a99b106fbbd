// Turns a node's cumulative counters into samples of rates and latencies, and keeps an hour of them.
import { SAMPLE_FIELDS, type Sample } from '../../ports/monitoring.js';

/** A latency histogram. The last count is for observations above the highest bound. */
export interface Durations {
  readonly bounds: readonly number[];
  readonly counts: readonly number[];
}

/** Totals since the node started. */
export interface Totals {
  readonly atMs: number;
  readonly cpuSeconds: number;
  readonly gets: Durations;
  readonly puts: Durations;
  readonly scans: Durations;
  /** Completed operations, by kind. */
  readonly completed: {
    readonly gets: number;
    readonly puts: number;
    readonly deletes: number;
    readonly scans: number;
  };
  readonly failures: number;
  readonly syncs: number;
  readonly syncSeconds: number;
  readonly stallSeconds: number;
  readonly writtenBytes: number;
  readonly mergedBytes: number;
  readonly tableReads: number;
  readonly cacheHits: number;
  readonly cacheMisses: number;
  /** Current gauge values. */
  readonly levels: {
    readonly memoryBytes: number;
    readonly memoryBudgetBytes: number;
    readonly lateMs: number;
    readonly diskBytes: number;
    readonly diskFreeBytes: number;
    readonly sealedMemtables: number;
    readonly pendingWrites: number;
    readonly unappliedBytes: number;
    readonly behindMs: number;
    readonly leads: number;
    readonly follows: number;
    readonly connections: number;
  };
}

/** The `q` quantile, in milliseconds, of the observations between two readings; 0 if there were none. */
export const quantileMs = (now: Durations, before: Durations, q: number): number => {
  const counts = now.counts.map((count, bucket) => count - (before.counts[bucket] ?? 0));
  const all = counts.reduce((sum, count) => sum + count, 0);
  if (all === 0) return 0;
  let below = 0;
  for (let bucket = 0; bucket < counts.length; bucket++) {
    const count = counts[bucket]!;
    if (count === 0 || below + count < q * all) {
      below += count;
      continue;
    }
    const from = bucket === 0 ? 0 : now.bounds[bucket - 1]!;
    const to = now.bounds[bucket] ?? from;
    return 1000 * (from + ((to - from) * (q * all - below)) / count);
  }
  return 0;
};

const KEPT_EVERY_MS = 15_000;
const KEPT_MS = 3_600_000;

/** Computes rates and latencies for the interval between two readings. */
export const sampleOf = (now: Totals, before: Totals): Sample => {
  const seconds = Math.max(0.001, (now.atMs - before.atMs) / 1000);
  const rate = (of: (counts: Totals) => number): number => Math.max(0, of(now) - of(before)) / seconds;
  const syncs = now.syncs - before.syncs;
  return {
    atMs: now.atMs,
    cpu: rate(({ cpuSeconds }) => cpuSeconds),
    gets: rate(({ completed }) => completed.gets),
    puts: rate(({ completed }) => completed.puts),
    deletes: rate(({ completed }) => completed.deletes),
    scans: rate(({ completed }) => completed.scans),
    failures: rate(({ failures }) => failures),
    getMs: quantileMs(now.gets, before.gets, 0.5),
    getP99Ms: quantileMs(now.gets, before.gets, 0.99),
    putMs: quantileMs(now.puts, before.puts, 0.5),
    putP99Ms: quantileMs(now.puts, before.puts, 0.99),
    scanMs: quantileMs(now.scans, before.scans, 0.5),
    scanP99Ms: quantileMs(now.scans, before.scans, 0.99),
    syncMs: syncs <= 0 ? 0 : ((now.syncSeconds - before.syncSeconds) / syncs) * 1000,
    // A stall is counted when it ends and may have begun before this interval.
    stalled: Math.min(
      1,
      rate(({ stallSeconds }) => stallSeconds),
    ),
    writtenBytes: rate(({ writtenBytes }) => writtenBytes),
    mergedBytes: rate(({ mergedBytes }) => mergedBytes),
    tableReads: rate(({ tableReads }) => tableReads),
    cacheHits: rate(({ cacheHits }) => cacheHits),
    cacheMisses: rate(({ cacheMisses }) => cacheMisses),
    ...now.levels,
  };
};

/** Rounds to four significant digits, which is enough for a chart. */
const short = (value: number): number => Number(value.toPrecision(4));

/** Keeps the latest sample, and one sample per fifteen seconds for the last hour. */
export class SampleHistory {
  #last: Totals | undefined;
  #kept: Totals | undefined;
  readonly #history: Sample[] = [];
  /** Covers the interval between the last two readings. */
  latest: Sample | undefined;

  sample(counts: Totals): void {
    // If the clock was set back, this reading becomes the new baseline.
    if (this.#last !== undefined && counts.atMs > this.#last.atMs) this.latest = sampleOf(counts, this.#last);
    this.#last = counts;
    if (this.#kept === undefined || counts.atMs < this.#kept.atMs) {
      this.#kept = counts;
      return;
    }
    if (counts.atMs - this.#kept.atMs < KEPT_EVERY_MS) return;
    this.#history.push(sampleOf(counts, this.#kept));
    this.#kept = counts;
    while (counts.atMs - this.#history[0]!.atMs > KEPT_MS) this.#history.shift();
  }

  /** Rows of {@link SAMPLE_FIELDS}. A reader that has missed readings also gets the interval that is still open. */
  history(sinceMs: number): number[][] {
    const hasMissed = this.#kept !== undefined && sinceMs < this.#kept.atMs && this.#kept.atMs < this.#last!.atMs;
    return [...this.#history, ...(hasMissed ? [sampleOf(this.#last!, this.#kept!)] : [])]
      .filter(({ atMs }) => atMs > sinceMs)
      .map((sample) => SAMPLE_FIELDS.map((field) => (field === 'atMs' ? sample.atMs : short(sample[field]))));
  }
}

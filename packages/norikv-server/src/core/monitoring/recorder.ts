import { SAMPLE_FIELDS, type Sample } from '../../ports/insight.js';
import { type Counts, quantileMs } from './counts.js';

const KEPT_EVERY_MS = 15_000;
const KEPT_MS = 3_600_000;

/** Computes rates and latencies for the interval between two readings. */
export const sampleOf = (now: Counts, before: Counts): Sample => {
  const seconds = Math.max(0.001, (now.atMs - before.atMs) / 1000);
  const rate = (of: (counts: Counts) => number): number => Math.max(0, of(now) - of(before)) / seconds;
  const syncs = now.syncs - before.syncs;
  return {
    atMs: now.atMs,
    cpu: rate(({ cpuSeconds }) => cpuSeconds),
    gets: rate(({ answered }) => answered.gets),
    puts: rate(({ answered }) => answered.puts),
    deletes: rate(({ answered }) => answered.deletes),
    scans: rate(({ answered }) => answered.scans),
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
    ...now.levels,
  };
};

/** Rounds to four significant digits, which is enough for a chart. */
const short = (value: number): number => Number(value.toPrecision(4));

/** Keeps the latest sample, and one sample per fifteen seconds for the last hour. */
export class Recorder {
  #last: Counts | undefined;
  #kept: Counts | undefined;
  readonly #history: Sample[] = [];
  /** Covers the interval between the last two readings. */
  latest: Sample | undefined;

  look(counts: Counts): void {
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

  /** Rows of {@link SAMPLE_FIELDS}. */
  history(sinceMs: number): number[][] {
    return this.#history
      .filter(({ atMs }) => atMs > sinceMs)
      .map((sample) => SAMPLE_FIELDS.map((field) => (field === 'atMs' ? sample.atMs : short(sample[field]))));
  }
}

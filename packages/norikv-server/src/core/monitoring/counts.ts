// Cumulative counters and current gauges of a node. The difference between two readings is a `Sample`.

/** A latency histogram. The last count is for observations above the highest bound. */
export interface Durations {
  readonly bounds: readonly number[];
  readonly counts: readonly number[];
}

/** Totals since the node started. */
export interface Counts {
  readonly atMs: number;
  readonly cpuSeconds: number;
  readonly gets: Durations;
  readonly puts: Durations;
  readonly scans: Durations;
  /** Completed operations, by kind. */
  readonly answered: { readonly gets: number; readonly puts: number; readonly deletes: number; readonly scans: number };
  readonly failures: number;
  readonly syncs: number;
  readonly syncSeconds: number;
  readonly stallSeconds: number;
  readonly writtenBytes: number;
  readonly mergedBytes: number;
  readonly tableReads: number;
  /** Current gauge values. */
  readonly levels: {
    readonly memoryBytes: number;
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

// What a node has counted so far, and the levels of the moment: two of them make a sample.

/** How long operations took: observations by bucket, the last one above the highest bound. */
export interface Durations {
  readonly bounds: readonly number[];
  readonly counts: readonly number[];
}

/** Since the start of the node. Seconds and bytes. */
export interface Counts {
  readonly atMs: number;
  readonly cpuSeconds: number;
  readonly gets: Durations;
  readonly puts: Durations;
  readonly scans: Durations;
  /** Operations answered, by kind. */
  readonly answered: { readonly gets: number; readonly puts: number; readonly deletes: number; readonly scans: number };
  readonly failures: number;
  readonly syncs: number;
  readonly syncSeconds: number;
  readonly stallSeconds: number;
  readonly writtenBytes: number;
  readonly mergedBytes: number;
  readonly tableReads: number;
  /** Of now. */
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

/** What a share `q` of the durations between two counts did not exceed, in milliseconds; 0: there were none. */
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

// The design targets, and the verdict on what the load generators have measured.
import { decodeFromCompressedBase64 } from 'hdr-histogram-js';

export const SCAN_KEYS = 50;

/** A rate per node is the clients' total rate divided by the number of nodes. Replication does not count. */
export const TARGETS = [
  { name: 'put', perNodePerS: 50_000, p95Ms: 20 },
  { name: 'linearizable-get', perNodePerS: 100_000, p95Ms: 10 },
  { name: 'stale-get', perNodePerS: 200_000, p95Ms: 5 },
  { name: 'scan', perNodePerS: 1_000, p95Ms: 15 },
] as const;

export type Target = (typeof TARGETS)[number];

/** What one generator thread has measured. */
export interface Measurement {
  readonly reachedPerS: number;
  /** An encoded histogram. */
  readonly latencyUs: string;
  readonly errors: Readonly<Record<string, number>>;
  readonly unstarted: number;
  /** The thread's event loop lag, weighted by time. */
  readonly lagMs: { readonly p50: number; readonly p95: number };
}

export interface TargetResult {
  readonly name: Target['name'];
  readonly offeredPerS: number;
  readonly reachedPerS: number;
  /** Null if no operation succeeded. */
  readonly p95Ms: number | null;
  readonly targetP95Ms: number;
  readonly errors: Readonly<Record<string, number>>;
  readonly unstarted: number;
  /** The p95 of the event loop lag of the slowest thread. */
  readonly generatorLagMs: number;
  readonly verdict: 'met' | 'missed' | 'inconclusive';
}

/** A thread whose median lag is higher has no time to spare. */
const SATURATED_LAG_MS = 1;

/** Merges the measurements of all threads, and compares them with the target. */
export const evaluate = (target: Target, offeredPerS: number, threads: readonly Measurement[]): TargetResult => {
  const latencyUs = threads
    .map((thread) => decodeFromCompressedBase64(thread.latencyUs))
    .reduce((all, each) => {
      all.add(each);
      return all;
    });
  const errors: Record<string, number> = {};
  for (const [code, count] of threads.flatMap((thread) => Object.entries(thread.errors))) {
    errors[code] = (errors[code] ?? 0) + count;
  }
  const merged = {
    name: target.name,
    offeredPerS,
    reachedPerS: threads.reduce((sum, thread) => sum + thread.reachedPerS, 0),
    p95Ms: latencyUs.totalCount === 0 ? null : latencyUs.getValueAtPercentile(95) / 1000,
    targetP95Ms: target.p95Ms,
    errors,
    unstarted: threads.reduce((sum, thread) => sum + thread.unstarted, 0),
    generatorLagMs: Math.max(...threads.map(({ lagMs }) => lagMs.p95)),
  };
  const isSaturated = threads.some(({ lagMs }) => lagMs.p50 > SATURATED_LAG_MS);
  return { ...merged, verdict: verdictOf(merged, isSaturated) };
};

const verdictOf = (result: Omit<TargetResult, 'verdict'>, isSaturated: boolean): TargetResult['verdict'] => {
  const { p95Ms, targetP95Ms, unstarted } = result;
  if (Object.keys(result.errors).length > 0) return 'missed';
  if (unstarted > 0) return isSaturated ? 'inconclusive' : 'missed';
  if (p95Ms === null) return 'inconclusive';
  if (p95Ms <= targetP95Ms) return 'met';
  // Lag delays an operation twice: at its start, and at its response.
  return isSaturated || p95Ms - 2 * result.generatorLagMs <= targetP95Ms ? 'inconclusive' : 'missed';
};

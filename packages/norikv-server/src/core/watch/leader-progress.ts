// How far a reader is behind a group's leader, which decides `synced` (docs/watch.md).
import type { GroupChanges } from '../../domain/peer-calls/read-changes.js';

/** A synced watch has every change that was acknowledged this long ago. An idle long poll proves half of that. */
const LAG_MS_MAX = 2_000;
export const NEVER = Number.NEGATIVE_INFINITY;

/**
 * - `none`: the reader has all changes that this node knows of.
 * - `backlog`: more changes are known to follow, but they are recent.
 * - `stale`: it may lack older changes, or expiries are late.
 */
export type Lag = 'none' | 'backlog' | 'stale';

/** What one response proves about the end of a group's log. */
export interface LeaderProgress {
  /** Covers every write that was acknowledged before `asOfMs`, a monotonic time of this node. */
  readonly index: number;
  readonly asOfMs: number;
  readonly areExpiriesLate: boolean;
}

/**
 * Only times before the request count, because the response may have been delayed for any time.
 * @param confirmedMs when the callee was last known to lead, for a callee that has no lease
 */
export const progressOf = (result: GroupChanges, sentMs: number, confirmedMs: number): LeaderProgress => ({
  index: result.appliedIndex,
  asOfMs: result.isCurrent ? sentMs : confirmedMs,
  areExpiriesLate: result.areExpiriesLate === true,
});

export const isRecent = ({ asOfMs }: LeaderProgress, nowMs: number): boolean => nowMs - asOfMs <= LAG_MS_MAX;

/** Whether a reader at this index is provably at most {@link LAG_MS_MAX} behind. */
export const isFresh = (progress: LeaderProgress | undefined, index: number, nowMs: number): boolean =>
  progress !== undefined && index >= progress.index && isRecent(progress, nowMs) && !progress.areExpiriesLate;

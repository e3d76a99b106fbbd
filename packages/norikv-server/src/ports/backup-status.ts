// What a node knows about the cluster's last backup.

export interface BackupStatus {
  /** The time of its cut. Undefined before the first backup. */
  readonly timeMs: number | undefined;
  /** Before the first backup, the age of the node's data directory. Undefined if `timeMs` is in the future. */
  readonly ageMs: number | undefined;
  /** The setting `max-backup-age-s`. 0: a backup is never overdue. */
  readonly maxAgeMs: number;
}

/** A backup's time comes from another node's clock, which may be this far ahead. */
const AHEAD_TOLERANCE_MS = 60_000;

/** Whether a backup's time can only be explained by a wrong clock. */
export const isInFuture = (timeMs: number, nowMs: number): boolean => timeMs > nowMs + AHEAD_TOLERANCE_MS;

export const isOverdue = ({ ageMs, maxAgeMs }: BackupStatus): boolean =>
  maxAgeMs > 0 && (ageMs === undefined || ageMs > maxAgeMs);

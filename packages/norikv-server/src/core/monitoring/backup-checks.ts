// The health check of backups. Its messages name no node, so a cluster-wide list shows each once.
import type { BackupStatus } from '../../ports/monitoring.js';
import type { Condition, ProblemCode } from './condition.js';

/** A backup's time comes from another node's clock, which may be this far ahead. */
const AHEAD_TOLERANCE_MS = 60_000;

/** Whether a backup's time can only be explained by a wrong clock. */
export const isInFuture = (timeMs: number, nowMs: number): boolean => timeMs > nowMs + AHEAD_TOLERANCE_MS;

export const isOverdue = ({ ageMs, maxAgeMs }: BackupStatus): boolean =>
  maxAgeMs > 0 && (ageMs === undefined || ageMs > maxAgeMs);

const limitText = (ms: number): string => {
  if (ms % 3_600_000 === 0) return `${ms / 3_600_000} h`;
  return ms % 60_000 === 0 ? `${ms / 60_000} min` : `${ms / 1000} s`;
};

const warning = (code: ProblemCode, message: string, advice: string): Condition[] => [
  { code, subject: '', isCritical: false, message, advice },
];

export const backupConditions = (backup: BackupStatus): Condition[] => {
  if (!isOverdue(backup)) return [];
  const { timeMs, ageMs, maxAgeMs } = backup;
  if (timeMs === undefined) {
    return warning(
      'BACKUP_MISSING',
      `The cluster is more than ${limitText(maxAgeMs)} old, and no backup has been recorded.`,
      'Schedule norikv backup. If this cluster needs no backups, set max-backup-age-s to 0.',
    );
  }
  if (ageMs === undefined) {
    return warning(
      'BACKUP_TIME_AHEAD',
      'The last backup is dated in the future, so its age is unknown.',
      'A clock was wrong during that backup, or is wrong now. Synchronize the clocks, then run norikv backup.',
    );
  }
  return warning(
    'BACKUP_OVERDUE',
    `The last backup is more than ${limitText(maxAgeMs)} old.`,
    'Check the log of the job that runs norikv backup. ' + 'If you back up less often, raise max-backup-age-s.',
  );
};

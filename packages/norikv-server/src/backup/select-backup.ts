// Finds a backup by ID or time.
import type { BackupSummary } from './repository/backup.js';

/** An ID, or a time, which means the last cut at or before it. */
export type BackupSelector = { readonly id: string } | { readonly timeMs: number };

/** `backups` are in order of their IDs. Without a selector, returns the latest. */
export const findBackup = (
  backups: readonly BackupSummary[],
  selector: BackupSelector | undefined,
): BackupSummary | undefined => {
  if (selector === undefined) return backups.at(-1);
  if ('id' in selector) return backups.find(({ id }) => id === selector.id);
  // A backup that a wrong clock has dated in the past must not stand in for all those before it.
  return backups
    .filter(({ timeMs }) => timeMs <= selector.timeMs)
    .sort((a, b) => a.timeMs - b.timeMs)
    .at(-1);
};

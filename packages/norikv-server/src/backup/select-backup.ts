// Finds a backup by ID or time.
import type { BackupSummary } from './repository/backup.js';

/** An ID, with the start of its cluster's ID if that is given, or a time, which means the last cut at or before it. */
export type BackupSelector = { readonly id: string; readonly cluster?: string } | { readonly timeMs: number };

/** A backup of any cluster in a destination. */
export type Selectable = BackupSummary & { readonly clusterId?: string };

export const hasId = (backup: Selectable, { id, cluster = '' }: Extract<BackupSelector, { id: string }>): boolean =>
  backup.id === id && (backup.clusterId ?? '').startsWith(cluster);

/** `backups` are in order of the succession, and then of their IDs. Without a selector, returns the latest. */
export const findBackup = <T extends Selectable>(
  backups: readonly T[],
  selector: BackupSelector | undefined,
): T | undefined => {
  if (selector === undefined) return backups.at(-1);
  if ('id' in selector) return backups.find((backup) => hasId(backup, selector));
  const earlier = backups.filter(({ timeMs }) => timeMs <= selector.timeMs);
  // A backup that a wrong clock has dated in the past must not stand in for all those before it. But no clock puts a
  // replaced cluster after its successor.
  return earlier
    .filter(({ clusterId }) => clusterId === earlier.at(-1)!.clusterId)
    .sort((a, b) => a.timeMs - b.timeMs)
    .at(-1);
};

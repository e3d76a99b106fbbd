// What a restore needs to know about a backup before it reads it.
import { FEATURE_LEVEL } from '../../domain/cluster/features.js';
import { type GroupId, groupIdAt } from '../../domain/cluster/groups.js';
import { BackupError } from '../backup-error.js';
import type { Backup } from '../repository/backup.js';

/** Each table costs a sync, however small it is, so that many small groups are best read concurrently. */
const BATCH_GROUPS_MAX = 128;

/** @throws BackupError if this version might misread the backup's entries or applied states */
export const checkFeatureLevel = ({ id, featureLevel }: Backup): void => {
  if (featureLevel <= FEATURE_LEVEL) return;
  throw new BackupError(
    'REPOSITORY_NEWER_FORMAT',
    `Backup ${id} has feature level ${featureLevel}, and this version reads up to ${FEATURE_LEVEL}. ` +
      'Nothing was written. Use the version that its cluster ran, or a newer one.',
  );
};

/** The IDs of a cluster's data groups, ascending. */
export const allGroups = (groupCount: number): GroupId[] =>
  Array.from({ length: groupCount }, (_, groupIndex) => groupIdAt(groupIndex));

/** The size of the snapshots and logs of these groups. */
export const archivedBytes = (backup: Backup, groups: Iterable<GroupId>): number => {
  let bytes = 0;
  for (const group of groups) {
    const archived = backup.groups.get(group);
    if (archived !== undefined) bytes += archived.snapshotBytes + archived.logBytes;
  }
  return bytes;
};

/** Splits groups, in order, into batches of at most `bytesMax`. A larger group is a batch of its own. */
export const inBatches = (backup: Backup, groups: readonly GroupId[], bytesMax: number): GroupId[][] => {
  const batches: GroupId[][] = [];
  let batchBytes = Number.POSITIVE_INFINITY;
  for (const group of groups) {
    const bytes = archivedBytes(backup, [group]);
    if (batchBytes + bytes > bytesMax || batches.at(-1)?.length === BATCH_GROUPS_MAX) {
      batches.push([]);
      batchBytes = 0;
    }
    batches.at(-1)!.push(group);
    batchBytes += bytes;
  }
  return batches;
};

// Deletes all backups of a replaced cluster. The cluster stays in the succession, so the destination keeps refusing it.
import { BackupError } from '../backup-error.js';
import type { PruneReport } from './backup.js';
import type { Destination } from './destination.js';
import { blockOf, listBackups, UNDO_RECORDS } from './layout.js';
import { Lease, type LeaseOptions } from './lease.js';
import { listNotes } from './notes.js';
import { listObjects } from './objects.js';
import { forEachConcurrently } from './read-ahead.js';
import { verifyRepository } from './verify.js';

/**
 * Like a prune, it first verifies a backup that stays, and leaves every listed backup whole if it is interrupted.
 * @throws BackupError `BACKUP_NOT_FOUND`, `BACKUP_CORRUPT`, `REPOSITORY_LOCKED`
 */
export const removeCluster = async (
  destination: Destination,
  clusterId: string,
  options: LeaseOptions & { readonly isDryRun: boolean },
): Promise<PruneReport> => {
  const { succession, store: top } = destination;
  const refusal = (code: BackupError['code'], why: string): BackupError =>
    new BackupError(code, `${why}. Nothing was deleted.`);
  if (!succession.slice(0, -1).includes(clusterId)) {
    const why = succession.includes(clusterId) ? 'is the current one in' : 'has never had backups in';
    throw refusal(
      'BACKUP_NOT_FOUND',
      `Only a replaced cluster can be removed, and ${clusterId} ${why} ${top.location}`,
    );
  }
  const kept = (await destination.list()).filter((backup) => backup.clusterId !== clusterId);
  const latest = kept.at(-1);
  if (latest === undefined || latest.clusterId !== succession.at(-1)) {
    throw refusal('BACKUP_NOT_FOUND', `The current cluster has no backup in ${top.location} yet`);
  }
  const store = destination.storeOf(clusterId);
  const lease = options.isDryRun ? undefined : await Lease.acquire(store, options);
  try {
    if (
      lease &&
      !(await verifyRepository(destination.storeOf(latest.clusterId), { id: latest.id })).backups[0]!.isWhole
    ) {
      throw refusal('BACKUP_CORRUPT', `The latest backup, ${latest.id}, is damaged. Take another first`);
    }
    const [pinned] = (await listNotes(store, options.clock.now())).pinnedIds;
    if (pinned !== undefined) throw refusal('REPOSITORY_LOCKED', `A restore or export is reading backup ${pinned}`);
    const manifests = await listBackups(store);
    const objects = await listObjects(store);
    if (lease !== undefined) {
      const erase = async (name: string): Promise<void> => {
        await lease.ensure();
        await store.delete(name);
      };
      // Each manifest goes before its parent, which is in the same block.
      await forEachConcurrently(new Set(manifests.map(({ sequence }) => blockOf(sequence))), async (block) => {
        for (const { name } of manifests.filter(({ sequence }) => blockOf(sequence) === block).reverse())
          await erase(name);
      });
      await forEachConcurrently(objects.keys(), erase);
      for await (const { name } of store.list(UNDO_RECORDS)) await erase(name);
      await store.removeLeftovers();
    }
    const freedBytes = [...manifests.map(({ bytes }) => bytes), ...objects.values()].reduce(
      (sum, each) => sum + each,
      0,
    );
    return { removedBackups: manifests.length, keptBackups: kept.length, freedBytes, warnings: [] };
  } finally {
    await lease?.release();
  }
};

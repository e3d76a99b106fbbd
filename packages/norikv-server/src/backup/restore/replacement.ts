// Works out which clusters a restore with `--replace` takes the place of, and which earlier restores it undoes.
import { isSuccessorClusterId } from 'norikv-protocol';
import { isSameLineage, newestCluster } from '../../domain/cluster/lineage.js';
import type { ClusterBackup, Destination } from '../repository/destination.js';
import { listRestores } from '../repository/notes.js';
import { planRefusal } from './plan.js';

/** A cluster that an earlier restore has created, and whose writes the backup lacks. */
export interface UndoneRestore {
  readonly clusterId: string;
  /** The number of its backups in the destination. */
  readonly backups: number;
  readonly latest: string | null;
}

export interface Replacement {
  /** The cluster that the operator has named, or else the latest that the destination knows. */
  readonly replacedClusterId: string;
  /** The new cluster's ID must succeed this one, so that it succeeds every cluster that may still run. */
  readonly newestClusterId: string;
  readonly behind: readonly UndoneRestore[];
  /** The backup from which the last restore was made, if no backup has been taken since. */
  readonly lastRestoredId: string | undefined;
}

/**
 * @param backups all of the destination
 * @param named the cluster that the operator means to replace
 * @throws BackupError `RESTORE_REFUSED` if that one is unrelated to the backup
 */
export const assessReplacement = async (
  destination: Destination,
  backups: readonly ClusterBackup[],
  { id, clusterId: own }: ClusterBackup,
  named: string | undefined,
): Promise<Replacement> => {
  if (named !== undefined && !isSameLineage(named, own)) {
    throw planRefusal(
      `Backup ${id} is of cluster ${own}, which is unrelated to cluster ${named}`,
      "Check the destination and the cluster. To restore another cluster's backup here, leave out --replace-cluster",
    );
  }
  const { succession } = destination;
  const restores = (await listRestores(destination.store)).filter(({ clusterId }) => isSameLineage(clusterId, own));
  const unsaved = await destination.unsavedRestores(backups);
  const unsavedIds = unsaved.map(({ clusterId }) => clusterId);
  const isNamedLater = named !== undefined && named !== own && !isSuccessorClusterId(own, named);
  const later = [...succession.slice(succession.indexOf(own) + 1), ...unsavedIds, ...(isNamedLater ? [named] : [])];
  const lastId = newestCluster(succession.at(-1)!, ...unsavedIds);
  return {
    replacedClusterId: named ?? lastId,
    newestClusterId: newestCluster(own, ...succession, ...restores.map(({ clusterId }) => clusterId), named ?? own),
    behind: [...new Set(later)].map((clusterId) => {
      const its = backups.filter((backup) => backup.clusterId === clusterId);
      return { clusterId, backups: its.length, latest: its.at(-1)?.id ?? null };
    }),
    lastRestoredId: unsaved.find(({ clusterId }) => clusterId === lastId)?.restoredId,
  };
};

/**
 * Refuses to undo an earlier restore by accident. Starting over from the same backup needs no confirmation.
 * @param options.isChosen whether the operator has selected the backup, instead of taking the latest
 * @throws BackupError `RESTORE_REFUSED`
 */
export const checkConfirmed = (
  { behind, lastRestoredId }: Replacement,
  { id, clusterId }: ClusterBackup,
  { isChosen }: { readonly isChosen: boolean },
  named: string | undefined,
): void => {
  if (!isChosen && lastRestoredId !== undefined && lastRestoredId !== id) {
    throw planRefusal(
      `The last restore went back to ${lastRestoredId}, and its cluster has no backup yet. The later backup ${id} ` +
        'has the changes that it undid',
      `Choose with --at ${lastRestoredId} or --at ${id}`,
    );
  }
  const saved = behind.findLast(({ backups }) => backups > 0);
  if (
    saved === undefined ||
    (named !== undefined && !isSuccessorClusterId(saved.clusterId, named) && named !== clusterId)
  )
    return;
  throw planRefusal(
    `Backup ${id} is of cluster ${clusterId}, which cluster ${saved.clusterId} has replaced. It lacks all writes to ` +
      `that one, whose latest backup is ${saved.latest}`,
    `To go back behind that restore, confirm with --replace-cluster ${saved.clusterId}`,
  );
};

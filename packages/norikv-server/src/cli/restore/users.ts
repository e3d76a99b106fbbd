// The backup whose users a restore takes. By default it is the destination's latest, whichever backup has the keys, so
// that no dropped token, removed user or revoked grant returns with older data.
import { BackupError } from '../../backup/backup-error.js';
import type { Backup } from '../../backup/repository/backup.js';
import type { ClusterBackup } from '../../backup/repository/destination.js';
import { Repository } from '../../backup/repository/repository.js';
import { NEW_PLAN_ADVICE, planRefusal, type RestorePlan } from '../../backup/restore/plan.js';
import { isSameLineage } from '../../domain/cluster/lineage.js';
import { refusePlaintext } from '../backup/keys.js';
import type { BackupOrigin } from '../backup/reader.js';
import { formatTime, selectBackup } from '../backup/time.js';
import { writeError } from '../output.js';

/** Reads only manifests. A key proves them as it does the restored backup, or a forged one could add an admin. */
const read = async (origin: BackupOrigin, restored: Backup, listed: ClusterBackup): Promise<Backup> => {
  const { destination, selected, keys } = origin;
  if (listed === selected) return restored;
  const { backup } = await (await Repository.open(destination.storeOf(listed.clusterId))).read(listed.id, keys.keys);
  refusePlaintext(keys, backup);
  if (isSameLineage(backup.clusterId, restored.clusterId)) return backup;
  throw new BackupError('REPOSITORY_FOREIGN', `It is of the unrelated cluster ${backup.clusterId}.`);
};

/** @param at the value of `--users-at` */
export const chooseUsers = async (origin: BackupOrigin, restored: Backup, at: string | undefined): Promise<Backup> => {
  const listed = await selectBackup({ list: async () => origin.backups }, at, () => {}, '--users-at');
  const backup = await read(origin, restored, listed).catch((error: unknown) => {
    if (!(error instanceof BackupError)) throw error;
    throw new BackupError(
      error.code,
      `The users come from backup ${listed.id}, which cannot be used: ${error.message} Nothing was restored. ` +
        '--users-at takes those of another backup, which revives the tokens that were dropped after it.',
      { cause: error },
    );
  });
  if (backup !== restored) writeError(`Using the users of backup ${backup.id} of ${formatTime(backup.timeMs)}.`);
  return backup;
};

/** The backup that a plan has chosen, even if there are later ones by now: all nodes must restore the same users. */
export const plannedUsers = async (
  origin: BackupOrigin,
  restored: Backup,
  { users, isCopy }: RestorePlan,
): Promise<Backup | undefined> => {
  if (users === undefined) {
    if (isCopy) return undefined;
    throw planRefusal('The plan is of an earlier release, and names no users', `To continue, ${NEW_PLAN_ADVICE}`);
  }
  const namesakes = [origin.selected, ...origin.backups].filter(({ id }) => id === users.id);
  const listed = namesakes.find(({ clusterId }) => clusterId === users.clusterId) ?? namesakes[0];
  if (listed !== undefined) return read(origin, restored, listed);
  throw planRefusal(
    `The plan takes the users of backup ${users.id} of cluster ${users.clusterId}, which this destination lacks`,
    `Give the destination that the plan was written from. If that backup was pruned, ${NEW_PLAN_ADVICE}`,
  );
};

// `norikv backup` without --follow.
import { abortable } from '../../core/time/waiting.js';
import { BackupError } from '../backup-error.js';
import type { PruneReport } from '../repository/backup.js';
import { freeSpaceAfter, retentionOf } from './pruning.js';
import { type TakenBackup, type TakeOptions, takeBackup } from './take-backup.js';

export interface SingleBackup extends TakenBackup {
  /** Undefined without `keepMs`. A failure does not affect the backup. */
  readonly pruned: PromiseSettledResult<PruneReport> | undefined;
}

/** Takes a backup, and prunes. If the prune finds that backup damaged, a full one takes its place. */
export const backUpOnce = async (options: TakeOptions, keepMs: number | undefined): Promise<SingleBackup> => {
  const { writer, signal } = options;
  for (let attempt = 1; attempt <= 2; attempt++) {
    const taken = await takeBackup(options).catch(async (error: unknown) => {
      await freeSpaceAfter(error, options, keepMs);
      throw error;
    });
    if (keepMs === undefined) return { ...taken, pruned: undefined };
    const [pruned] = await Promise.allSettled([abortable(writer.prune(retentionOf(options, keepMs)), signal)]);
    if (writer.latest !== undefined) return { ...taken, pruned };
  }
  throw new BackupError(
    'BACKUP_CORRUPT',
    'A full backup was damaged as soon as it was written. No backup was deleted. Check the destination, or use another.',
  );
};

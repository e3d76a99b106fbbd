// The pruning that `norikv backup` does by itself.
import { BackupError } from '../backup-error.js';
import type { BackupWriter, PruneReport } from '../repository/backup.js';

/** Counts from the latest backup, so that neither an outage nor this machine's clock can shorten the history. */
export const pruneOlder = (writer: BackupWriter, keepMs: number): Promise<PruneReport> =>
  writer.prune(Math.max(0, (writer.latest?.timeMs ?? 0) - keepMs));

/** If a backup has filled the destination, deletes what it stored, and the backups beyond `keepMs`. Never fails. */
export const freeSpaceAfter = async (
  error: unknown,
  writer: BackupWriter,
  keepMs: number = Number.POSITIVE_INFINITY,
): Promise<void> => {
  if (!(error instanceof BackupError && error.code === 'DESTINATION_FULL')) return;
  await pruneOlder(writer, keepMs).catch(() => undefined);
};

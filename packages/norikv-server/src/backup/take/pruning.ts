// The pruning that `norikv backup` does by itself.
import { BackupError } from '../backup-error.js';
import type { Retention } from '../repository/backup.js';
import { keepFor } from '../repository/retention.js';
import type { TakeOptions } from './take-backup.js';

type PruneContext = Pick<TakeOptions, 'writer' | 'clock'>;

/** Counts from the latest backup or from this machine's time, whichever is earlier. */
export const retentionOf = ({ writer, clock }: PruneContext, keepMs: number): Retention =>
  keepFor(keepMs, Math.min(clock.now(), writer.latest?.timeMs ?? 0));

/** If a backup has filled the destination, deletes what it stored, and the backups beyond `keepMs`. Never fails. */
export const freeSpaceAfter = async (
  error: unknown,
  context: PruneContext,
  keepMs: number = Number.POSITIVE_INFINITY,
): Promise<void> => {
  if (!(error instanceof BackupError && error.code === 'DESTINATION_FULL')) return;
  await context.writer.prune(retentionOf(context, keepMs)).catch(() => undefined);
};

// `norikv backup prune`.
import { Command } from 'commander';
import { BackupError } from '../../backup/backup-error.js';
import type { PruneReport, Retention } from '../../backup/repository/backup.js';
import { keepFor } from '../../backup/repository/retention.js';
import type { ObjectStore } from '../../backup/stores/object-store.js';
import { parseNumber } from '../arguments.js';
import { CommandFailure, usageFailure } from '../failure.js';
import { writeError, writeResult } from '../output.js';
import { outputFormatOf } from '../session.js';
import { StopSignal } from '../stop-signal.js';
import { formatBytes } from '../units.js';
import { openDestination } from './destination.js';
import { countOf } from './list.js';
import { formatTime } from './time.js';

const DAY_MS = 86_400_000;
const KEEP_DAYS_MAX = 36_500;

interface Flags {
  readonly keepDays?: string;
  readonly dryRun?: boolean;
}

export const pruneCommand = (): Command =>
  new Command('prune')
    .description('Delete old backups, and the objects that no other backup needs')
    .argument('<DEST>', 'directory or s3://BUCKET/PREFIX')
    .option('--keep-days <N>', 'keep the backups of the last N days, and always the latest (required)')
    .option('--dry-run', 'report what would be deleted, and change nothing')
    .action(async (destination: string, flags: Flags, command: Command) => {
      const format = outputFormatOf(command);
      if (flags.keepDays === undefined) throw usageFailure('--keep-days is missing; give the number of days to keep');
      const nowMs = Date.now();
      const keepMs = Math.round(parseNumber('--keep-days', flags.keepDays, 0, KEEP_DAYS_MAX) * DAY_MS);
      const isDryRun = flags.dryRun === true;
      const store = await openDestination(destination);
      const report = await (isDryRun ? plan : prune)(store, keepFor(keepMs, nowMs));
      for (const warning of report.warnings) writeError(`WARNING: ${warning}`);
      const [before, freed] = [formatTime(nowMs - keepMs), formatBytes(report.freedBytes)];
      const removed = `${countOf(report.removedBackups, 'backup')} from before ${before}`;
      await writeResult(format, {
        json: { ...report, before, dryRun: isDryRun, readBytes: store.readBytes },
        table: { REMOVED: String(report.removedBackups), KEPT: String(report.keptBackups), FREED: freed },
        plain: isDryRun
          ? `Would remove ${removed}, free ${freed} and keep ${report.keptBackups}. Nothing was changed.`
          : `Removed ${removed}, freed ${freed} and kept ${report.keptBackups}.`,
      });
    });

/** Takes no lock, so it also works beside a running backup. */
const plan = async (store: ObjectStore, retention: Retention): Promise<PruneReport> => {
  const { Repository } = await import('../../backup/repository/repository.js');
  const { previewPrune } = await import('../../backup/repository/prune.js');
  await Repository.open(store);
  return previewPrune(store, retention, Date.now());
};

const prune = async (store: ObjectStore, retention: Retention): Promise<PruneReport> => {
  const { openSystemWriter } = await import('./writer.js');
  const stop = new AbortController();
  const stopped = new StopSignal().received.then((signal) => {
    const message = `Stopped by ${signal}. The remaining backups are whole; run the command again to finish.`;
    stop.abort(new CommandFailure('CANCELLED', message));
  });
  const writer = await openSystemWriter(store, undefined, stop.signal).catch((error: unknown) => {
    if (!(error instanceof BackupError && error.code === 'REPOSITORY_LOCKED')) throw error;
    const advice = 'With --keep-days, `norikv backup --follow` also prunes.';
    throw new BackupError(error.code, `${error.message} ${advice}`);
  });
  try {
    stop.signal.throwIfAborted();
    return await Promise.race([writer.prune(retention), stopped.then(() => Promise.reject(stop.signal.reason))]);
  } finally {
    await writer.close();
  }
};

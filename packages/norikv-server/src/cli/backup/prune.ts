// `norikv backup prune`.
import { Command } from 'commander';
import { BackupError } from '../../backup/backup-error.js';
import type { PruneReport, Retention } from '../../backup/repository/backup.js';
import type { Destination } from '../../backup/repository/destination.js';
import { keepFor } from '../../backup/repository/retention.js';
import type { ObjectStore } from '../../backup/stores/object-store.js';
import { parseClusterId, parseNumber } from '../arguments.js';
import { CommandFailure, usageFailure } from '../failure.js';
import { writeError, writeResult } from '../output.js';
import { outputFormatOf } from '../session.js';
import { StopSignal } from '../stop-signal.js';
import { formatBytes } from '../units.js';
import { openDestination } from './destination.js';
import { countOf } from './list.js';
import { describeMissing, formatTime } from './time.js';

const DAY_MS = 86_400_000;
const KEEP_DAYS_MAX = 36_500;

interface Flags {
  readonly keepDays?: string;
  readonly dryRun?: boolean;
  readonly removeCluster?: string;
}

export const pruneCommand = (): Command =>
  new Command('prune')
    .description('Delete old backups, and the objects that no other backup needs')
    .argument('<DEST>', 'directory or s3://BUCKET/PREFIX')
    .option('--keep-days <N>', 'keep the backups of the last N days, and always the latest')
    .option('--remove-cluster <ID>', 'instead, delete all backups of this replaced cluster')
    .option('--dry-run', 'report what would be deleted, and change nothing')
    .action(async (destination: string, flags: Flags, command: Command) => {
      const format = outputFormatOf(command);
      if (flags.removeCluster !== undefined) {
        if (flags.keepDays !== undefined) throw usageFailure('--remove-cluster and --keep-days exclude each other');
        const clusterId = parseClusterId('--remove-cluster', flags.removeCluster);
        const { runRemoveCluster } = await import('./remove-cluster.js');
        return runRemoveCluster(format, destination, clusterId, flags.dryRun === true);
      }
      if (flags.keepDays === undefined) throw usageFailure('--keep-days is missing; give the number of days to keep');
      const nowMs = Date.now();
      const keepMs = Math.round(parseNumber('--keep-days', flags.keepDays, 0, KEEP_DAYS_MAX) * DAY_MS);
      const isDryRun = flags.dryRun === true;
      const { Destination } = await import('../../backup/repository/destination.js');
      const opened = await Destination.open(await openDestination(destination));
      const current = opened.succession.at(-1);
      if (current === undefined) throw new BackupError('BACKUP_NOT_FOUND', describeMissing([], undefined));
      const store = opened.storeOf(current);
      // The cluster may have been replaced by one that has not taken a backup yet.
      const [restore] = await opened.unsavedRestores(await opened.list());
      if (restore !== undefined) {
        writeError(
          `WARNING: All backups are kept until the next one is taken, because ${restore.restoredId} has just been restored.`,
        );
      }
      const report = await (isDryRun ? plan : prune)(store, restore ? () => 0 : keepFor(keepMs, nowMs));
      for (const warning of report.warnings) writeError(`WARNING: ${warning}`);
      for (const note of await describeReplaced(opened)) writeError(note);
      const before = formatTime(nowMs - keepMs);
      const freed = formatBytes(report.freedBytes);
      const removed = `${countOf(report.removedBackups, 'backup')} from before ${before}`;
      await writeResult(format, {
        json: { ...report, before, dryRun: isDryRun, readBytes: store.readBytes },
        table: { REMOVED: String(report.removedBackups), KEPT: String(report.keptBackups), FREED: freed },
        plain: isDryRun
          ? `Would remove ${removed}, free ${freed} and keep ${report.keptBackups}. Nothing was changed.`
          : `Removed ${removed}, freed ${freed} and kept ${report.keptBackups}.`,
      });
    });

/** No prune deletes the backups of a replaced cluster, so each reminds the operator of them. */
export const describeReplaced = async (destination: Destination): Promise<string[]> => {
  const replaced = destination.succession.slice(0, -1);
  const backups = replaced.length === 0 ? [] : await destination.list();
  return replaced.flatMap((id) => {
    const count = backups.filter(({ clusterId }) => clusterId === id).length;
    const remedy = `\`norikv backup prune DEST --remove-cluster ${id}\` deletes them.`;
    return count === 0 ? [] : `Kept the ${countOf(count, 'backup')} of a replaced cluster. ${remedy}`;
  });
};

/** Takes no lock, so it also works beside a running backup. */
const plan = async (store: ObjectStore, retention: Retention): Promise<PruneReport> => {
  const { previewPrune } = await import('../../backup/repository/prune.js');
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

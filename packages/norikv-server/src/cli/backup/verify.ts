// `norikv verify`.
import { Command } from 'commander';
import type { Destination } from '../../backup/repository/destination.js';
import { noteDamage } from '../../backup/repository/notes.js';
import type { VerifyReport } from '../../backup/repository/verify.js';
import { CommandFailure } from '../failure.js';
import { writeJson, writeOut } from '../output.js';
import { outputFormatOf } from '../session.js';
import { formatBytes } from '../units.js';
import { openDestination } from './destination.js';
import { addKeyOptions, type BackupKeyFlags, type BackupKeys, loadBackupKeys, refusePlaintext } from './keys.js';
import { backupJson, countOf, formatRange } from './list.js';
import { parseAt, selectBackup } from './time.js';

type Checked = VerifyReport['backups'][number] & { readonly clusterId: string };
type Report = Omit<VerifyReport, 'backups'> & { readonly backups: readonly Checked[] };
type Filter = (backup: Checked) => boolean;

export const verifyCommand = (): Command =>
  addKeyOptions(new Command('verify'), 'read')
    .description('Check that backups are whole, without a cluster')
    .argument('<DEST>', 'directory or s3://BUCKET/PREFIX')
    .option('--at <ID|TIME>', 'check only this backup, or the last one at or before this time (default: all)')
    .action(async (destination: string, flags: BackupKeyFlags & { readonly at?: string }, command: Command) => {
      const format = outputFormatOf(command);
      parseAt(flags.at);
      const store = await openDestination(destination);
      const given = await loadBackupKeys(flags, store);
      const { keyMissing, keyOf } = await import('../../backup/repository/encrypted-backup.js');
      const { Destination } = await import('../../backup/repository/destination.js');
      const opened = await Destination.open(store);
      const report = await verify(opened, flags.at, given);
      const { backups, damage, readBytes } = report;
      const last = backups.at(-1)!;
      const isNoted = !last.isWhole && (await noteDamage(opened.storeOf(last.clusterId), last.id)) !== undefined;
      const isUnproven = (backup: Checked): boolean => backup.isWhole && keyOf(backup, given.keys) === undefined;
      if (format === 'json') {
        await writeJson({
          backups: backups.map((backup) => ({
            ...backupJson(backup),
            whole: backup.isWhole,
            ...(backup.keyId !== undefined && { authenticated: backup.isWhole && !isUnproven(backup) }),
          })),
          damage: damage.map(({ file, problem, affects }) => ({ file, problem, affects: affects ?? null })),
          readBytes,
        });
      } else await writeOut(formatReport(report) + formatUnproven(backups, isUnproven, given));
      if (damage.length > 0) throw new CommandFailure('BACKUP_CORRUPT', describeDamage(report, isNoted));
      const locked = backups.findLast((backup) => backup.keyId !== undefined && isUnproven(backup));
      if (locked !== undefined && given.keys.length > 0) throw keyMissing(locked, given.keys);
      refusePlaintext(given, last);
    });

const verify = async (destination: Destination, at: string | undefined, { keys }: BackupKeys): Promise<Report> => {
  const { verifyRepository } = await import('../../backup/repository/verify.js');
  const { describeTransfer, ProgressLine } = await import('./progress.js');
  const selected = at === undefined ? undefined : await selectBackup(destination, at);
  const clusterIds = new Set((selected ? [selected] : await destination.list()).map(({ clusterId }) => clusterId));
  (await import('../../adapters/process/garbage-limit.js')).limitGarbage();
  const line = new ProgressLine();
  const startMs = performance.now();
  let report: Report = { backups: [], damage: [], readBytes: 0 };
  const onProgress = (bytes: number): void =>
    line.update(() => `Verified ${describeTransfer(report.readBytes + bytes, undefined, performance.now() - startMs)}`);
  try {
    for (const clusterId of clusterIds) {
      const part = await verifyRepository(destination.storeOf(clusterId), { id: selected?.id, keys, onProgress });
      const folder = destination.folderOf(clusterId);
      report = {
        backups: report.backups.concat(part.backups.map((backup) => ({ ...backup, clusterId }))),
        damage: report.damage.concat(part.damage.map((each) => ({ ...each, file: folder + each.file }))),
        readBytes: report.readBytes + part.readBytes,
      };
    }
  } finally {
    line.end();
  }
  if (report.backups.length > 0) return report;
  throw new CommandFailure(
    'BACKUP_NOT_FOUND',
    'The repository has no completed backup. Take one with `norikv backup`.',
  );
};

const formatReport = ({ backups, damage, readBytes }: Report): string => {
  const lines = damage.map(({ file, problem, affects }) => {
    const broken = affects === undefined ? 'no backup' : formatRange(affects.first, affects.last);
    return `${file} ${problem}. This breaks ${broken}.`;
  });
  lines.push(`Checked ${countOf(backups.length, 'backup')} and read ${formatBytes(readBytes)}.`);
  lines.push(`Whole: ${rangesOf(backups, ({ isWhole }) => isWhole) || 'none'}`);
  if (damage.length > 0) lines.push(`Broken: ${rangesOf(backups, ({ isWhole }) => !isWhole) || 'none'}`);
  return `${lines.join('\n')}\n`;
};

const formatUnproven = (backups: readonly Checked[], isUnproven: Filter, { keys }: BackupKeys): string => {
  const locked = rangesOf(backups, (backup) => backup.keyId !== undefined && isUnproven(backup));
  const plain = rangesOf(backups, (backup) => keys.length > 0 && backup.keyId === undefined && isUnproven(backup));
  return (
    (locked && `Checked only by their hashes, because their encryption key was not given: ${locked}\n`) +
    (plain && `Not encrypted, and therefore not authenticated: ${plain}\n`)
  );
};

const rangesOf = (backups: readonly Checked[], isIncluded: Filter): string => {
  const ranges: string[] = [];
  let first: string | undefined;
  for (const [at, backup] of backups.entries()) {
    if (!isIncluded(backup)) continue;
    first ??= backup.id;
    if (at + 1 < backups.length && isIncluded(backups[at + 1]!)) continue;
    ranges.push(formatRange(first, backup.id));
    first = undefined;
  }
  return ranges.join(', ');
};

const describeDamage = ({ backups, damage }: Report, isNoted: boolean): string => {
  const broken = backups.filter(({ isWhole }) => !isWhole).length;
  const remedy = isNoted
    ? 'Take a new backup now; it will not build on the damage.'
    : 'Take a new backup with `norikv backup --full`, because this command could not record the damage.';
  const advice = backups.at(-1)!.isWhole ? 'Replace the damaged files if you have a copy.' : remedy;
  const found = `Found ${countOf(damage.length, 'damaged file')}`;
  return `${found}; ${broken} of the ${countOf(backups.length, 'checked backup')} cannot be restored. ${advice}`;
};

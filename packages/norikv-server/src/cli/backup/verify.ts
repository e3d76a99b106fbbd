// `norikv verify`.
import { Command } from 'commander';
import { noteDamage } from '../../backup/repository/notes.js';
import type { VerifyReport } from '../../backup/repository/verify.js';
import type { ObjectStore } from '../../backup/stores/object-store.js';
import { CommandFailure } from '../failure.js';
import { writeJson, writeOut } from '../output.js';
import { outputFormatOf } from '../session.js';
import { formatBytes } from '../units.js';
import { openDestination } from './destination.js';
import { addKeyOptions, type BackupKeyFlags, type BackupKeys, loadBackupKeys, refusePlaintext } from './keys.js';
import { backupJson, countOf, formatRange } from './list.js';
import { parseAt, selectBackup } from './time.js';

type Checked = VerifyReport['backups'][number];
type Filter = (backup: Checked) => boolean;

export const verifyCommand = (): Command =>
  addKeyOptions(new Command('verify'), 'read')
    .description('Check that backups are whole, without a cluster')
    .argument('<DEST>', 'directory or s3://BUCKET/PREFIX')
    .option('--at <ID|TIME>', 'check only this backup, or the last one at or before this time (default: all)')
    .action(async (destination: string, flags: BackupKeyFlags & { readonly at?: string }, command: Command) => {
      const format = outputFormatOf(command);
      if (flags.at !== undefined) parseAt(flags.at);
      const store = await openDestination(destination);
      const given = await loadBackupKeys(flags, store);
      const { keyMissing, keyOf } = await import('../../backup/repository/encrypted-backup.js');
      const report = await verify(store, flags.at, given);
      const { backups, damage, readBytes } = report;
      const last = backups.at(-1)!;
      const isNoted = !last.isWhole && (await noteDamage(store, last.id)) !== undefined;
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

const verify = async (store: ObjectStore, at: string | undefined, { keys }: BackupKeys): Promise<VerifyReport> => {
  const { Repository } = await import('../../backup/repository/repository.js');
  const { verifyRepository } = await import('../../backup/repository/verify.js');
  const { describeTransfer, ProgressLine } = await import('./progress.js');
  const id = at === undefined ? undefined : (await selectBackup(await Repository.open(store), at)).id;
  (await import('../../adapters/process/garbage-limit.js')).limitGarbage();
  const line = new ProgressLine();
  const startMs = performance.now();
  const onProgress = (bytes: number): void =>
    line.update(() => `Verified ${describeTransfer(bytes, undefined, performance.now() - startMs)}`);
  const report = await verifyRepository(store, { id, keys, onProgress }).finally(() => line.end());
  if (report.backups.length > 0) return report;
  throw new CommandFailure(
    'BACKUP_NOT_FOUND',
    'The repository has no completed backup. Take one with `norikv backup`.',
  );
};

const formatReport = ({ backups, damage, readBytes }: VerifyReport): string => {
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

const describeDamage = ({ backups, damage }: VerifyReport, isNoted: boolean): string => {
  const broken = backups.filter(({ isWhole }) => !isWhole).length;
  const remedy = isNoted
    ? 'Take a new backup now; it will not build on the damage.'
    : 'Take a new backup with `norikv backup --full`, because this command could not record the damage.';
  const advice = backups.at(-1)!.isWhole ? 'Replace the damaged files if you have a copy.' : remedy;
  const found = `Found ${countOf(damage.length, 'damaged file')}`;
  return `${found}; ${broken} of the ${countOf(backups.length, 'checked backup')} cannot be restored. ${advice}`;
};

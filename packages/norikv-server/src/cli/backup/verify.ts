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
import { backupJson, countOf, formatRange } from './list.js';
import { parseAt, selectBackup } from './time.js';

export const verifyCommand = (): Command =>
  new Command('verify')
    .description('Check that backups are whole, without a cluster')
    .argument('<DEST>', 'directory or s3://BUCKET/PREFIX')
    .option('--at <ID|TIME>', 'check only this backup, or the last one at or before this time (default: all)')
    .action(async (destination: string, flags: { readonly at?: string }, command: Command) => {
      const format = outputFormatOf(command);
      if (flags.at !== undefined) parseAt(flags.at);
      const store = await openDestination(destination);
      const report = await verify(store, flags.at);
      const { backups, damage, readBytes } = report;
      const last = backups.at(-1)!;
      const isNoted = !last.isWhole && (await noteDamage(store, last.id)) !== undefined;
      if (format === 'json') {
        await writeJson({
          backups: backups.map((backup) => ({ ...backupJson(backup), whole: backup.isWhole })),
          damage: damage.map(({ file, problem, affects }) => ({ file, problem, affects: affects ?? null })),
          readBytes,
        });
      } else await writeOut(formatReport(report));
      if (damage.length > 0) throw new CommandFailure('BACKUP_CORRUPT', describeDamage(report, isNoted));
    });

const verify = async (store: ObjectStore, at: string | undefined): Promise<VerifyReport> => {
  const { Repository } = await import('../../backup/repository/repository.js');
  const { verifyRepository } = await import('../../backup/repository/verify.js');
  const { describeTransfer, ProgressLine } = await import('./progress.js');
  const id = at === undefined ? undefined : (await selectBackup(await Repository.open(store), at)).id;
  (await import('../../adapters/process/garbage-limit.js')).limitGarbage();
  const line = new ProgressLine();
  const startMs = performance.now();
  const onProgress = (bytes: number): void =>
    line.update(() => `Verified ${describeTransfer(bytes, undefined, performance.now() - startMs)}`);
  const report = await verifyRepository(store, { id, onProgress }).finally(() => line.end());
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
  lines.push(`Whole: ${rangesOf(backups, true)}`);
  if (damage.length > 0) lines.push(`Broken: ${rangesOf(backups, false)}`);
  return `${lines.join('\n')}\n`;
};

const rangesOf = (backups: VerifyReport['backups'], isWhole: boolean): string => {
  const ranges: string[] = [];
  let first: string | undefined;
  for (const [at, backup] of backups.entries()) {
    if (backup.isWhole !== isWhole) continue;
    first ??= backup.id;
    if (backups[at + 1]?.isWhole === isWhole) continue;
    ranges.push(formatRange(first, backup.id));
    first = undefined;
  }
  return ranges.join(', ') || 'none';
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

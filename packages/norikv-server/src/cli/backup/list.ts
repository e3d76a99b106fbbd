// `norikv backup list`.
import { Command } from 'commander';
import { type BackupSummary, CLOCK_TOLERANCE_MS } from '../../backup/repository/backup.js';
import type { Selectable } from '../../backup/select-backup.js';
import { formatTable, writeError, writeJson, writeOut } from '../output.js';
import { outputFormatOf } from '../session.js';
import { formatBytes, formatDuration } from '../units.js';
import { openDestination } from './destination.js';
import { formatTime } from './time.js';

/** A listing of at most this many backups is not condensed. */
const ROWS_MAX = 40;
/** A pause is a gap if it is this many times the usual interval, and at least `GAP_MIN_MS`. */
const GAP_FACTOR = 3;
/** `--follow` stores one backup a minute for an idle cluster. */
const GAP_MIN_MS = 120_000;
/** The usual interval is the median of this many before or after a pause. */
const NEIGHBOURS = 5;

export const listCommand = (): Command =>
  new Command('list')
    .description('List the backups in a repository, oldest first')
    .argument('<DEST>', 'directory or s3://BUCKET/PREFIX')
    .option('--all', 'print every backup, instead of one line for a run of incremental backups')
    .action(async (destination: string, flags: { readonly all?: boolean }, command: Command) => {
      const format = outputFormatOf(command);
      const { Destination } = await import('../../backup/repository/destination.js');
      const opened = await Destination.open(await openDestination(destination));
      const backups = await opened.listWithKeys();
      if (format === 'json') await writeJson({ clusterId: opened.succession.at(-1), backups: backups.map(backupJson) });
      else if (backups.length === 0) writeError('The repository has no completed backup.');
      else await writeOut(formatClusters(opened.succession, backups, flags.all === true));
      const future = backups.filter(({ timeMs }) => timeMs > Date.now() + CLOCK_TOLERANCE_MS);
      if (future.length === 0) return;
      writeError(
        `WARNING: The list has ${countOf(future.length, 'backup')} dated in the future, beginning with ` +
          `${future[0]!.id}. The cluster's clock was wrong, or this machine's is. Select such a backup by its ID.`,
      );
    });

export const backupJson = ({
  id,
  timeMs,
  kind,
  addedBytes,
  keyId,
  clusterId,
}: Selectable): Record<string, unknown> => ({
  id,
  time: formatTime(timeMs),
  timeMs,
  kind,
  addedBytes,
  ...(keyId !== undefined && { keyId }),
  clusterId,
});

/** `b1`, or `b1..b9`. */
export const formatRange = (first: string, last: string): string => (first === last ? first : `${first}..${last}`);

export const countOf = (count: number, noun: string): string => `${count} ${noun}${count === 1 ? '' : 's'}`;

const formatClusters = (succession: readonly string[], backups: readonly Selectable[], showsAll: boolean): string => {
  if (succession.length === 1) return formatListing(backups, showsAll);
  const sections = succession.flatMap((id, at) => {
    const own = backups.filter(({ clusterId }) => clusterId === id);
    const next = succession[at + 1];
    const heading = `Cluster ${id}, ${next === undefined ? 'the current one' : `replaced by ${next}`}:`;
    return own.length === 0 ? [] : `${heading}\n${formatListing(own, showsAll)}`;
  });
  return sections.join('\n');
};

export const formatListing = (backups: readonly BackupSummary[], showsAll: boolean): string => {
  const isCondensed = !showsAll && backups.length > ROWS_MAX;
  const runs: { readonly members: BackupSummary[]; readonly gapMs: number | undefined }[] = [];
  for (const [at, backup] of backups.entries()) {
    const gapMs = showsAll ? undefined : gapBefore(backups, at);
    const isInRun = backup.kind === 'incremental' && backups[at - 1]?.kind === 'incremental';
    if (isCondensed && isInRun && gapMs === undefined) runs.at(-1)!.members.push(backup);
    else runs.push({ members: [backup], gapMs });
  }
  const hasKeys = backups.some(({ keyId }) => keyId !== undefined);
  const rows = runs.flatMap(({ members, gapMs }) => [
    ...(gapMs === undefined ? [] : [['', `(no backup for ${formatDuration(gapMs)})`]]),
    [...rowOf(members), ...(hasKeys ? [members[0]!.keyId ?? 'plaintext'] : [])],
  ]);
  return formatTable([['ID', 'TIME', 'KIND', 'ADDED', ...(hasKeys ? ['KEY'] : [])], ...rows]);
};

const rowOf = (run: readonly BackupSummary[]): string[] => {
  const first = run[0]!;
  const last = run.at(-1)!;
  const added = formatBytes(run.reduce((sum, { addedBytes }) => sum + addedBytes, 0));
  if (first === last) return [first.id, formatTime(first.timeMs), first.kind, added];
  const times = `${formatTime(first.timeMs)} to ${formatTime(last.timeMs)}`;
  return [formatRange(first.id, last.id), times, `${run.length} ${first.kind}`, added];
};

/** The pause before a backup, if it is unusually long for the schedules both before and after it. */
const gapBefore = (backups: readonly BackupSummary[], at: number): number | undefined => {
  const intervals = (from: number, to: number): number[] =>
    backups
      .slice(Math.max(0, from), to + 1)
      .flatMap(({ timeMs }, i, part) => (i === 0 ? [] : [timeMs - part[i - 1]!.timeMs]));
  const [pauseMs = 0] = intervals(at - 1, at);
  if (pauseMs < GAP_MIN_MS) return undefined;
  const sides = [intervals(at - 1 - NEIGHBOURS, at - 1), intervals(at, at + NEIGHBOURS)];
  const usual = sides.filter((side) => side.length > 1).map((side) => side.sort((a, b) => a - b)[side.length >> 1]!);
  return usual.length > 0 && pauseMs > GAP_FACTOR * Math.max(...usual) ? pauseMs : undefined;
};

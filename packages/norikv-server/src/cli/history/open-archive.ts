// Opens the backups of a period for `norikv history` and `norikv undo`.
import { type Clock, nodeFileSystem, systemClock } from 'nori-io';
import { limitGarbage } from '../../adapters/process/garbage-limit.js';
import { BackupError } from '../../backup/backup-error.js';
import { type Archive, type Bound, type Period, timeOf } from '../../backup/history/archive.js';
import { History } from '../../backup/history/history.js';
import { ScratchSpace } from '../../backup/history/scratch-space.js';
import type { HistoryQuery } from '../../backup/history/write-recorder.js';
import type { Backup, BackupReader, BackupSummary } from '../../backup/repository/backup.js';
import { Destination } from '../../backup/repository/destination.js';
import { listRestores } from '../../backup/repository/notes.js';
import { Repository } from '../../backup/repository/repository.js';
import { type BackupSelector, findBackup } from '../../backup/select-backup.js';
import type { ObjectStore } from '../../backup/stores/object-store.js';
import { isSameLineage } from '../../domain/cluster/lineage.js';
import { openDestination } from '../backup/destination.js';
import { type BackupKeys, keyFlagsOf, loadBackupKeys, refusePlaintext } from '../backup/keys.js';
import { ProgressLine } from '../backup/progress.js';
import { withPin } from '../backup/reader.js';
import { describeMissing, formatTime } from '../backup/time.js';
import { CommandFailure, usageFailure } from '../failure.js';
import { quoted } from '../output.js';
import { StopSignal } from '../stop-signal.js';
import { parseTempDir, tempDirFailure, withTempDir } from '../transfer/temp-dir.js';
import { formatDuration } from '../units.js';
import { type ArchiveFlags, parseMoment } from './flags.js';

const DAY_MS = 86_400_000;
const STAGES = { replay: 'Replaying the backups', merge: 'Reading the changes by key' } as const;

export interface OpenArchive {
  readonly period: Period;
  readonly archive: Archive;
  readonly scratch: ScratchSpace;
  readonly progress: ProgressLine;
  /** Also prints the gaps. */
  readHistory(query: Omit<HistoryQuery, 'period'>, extended?: Archive): Promise<History>;
}

/** As `--since` and `--until` take it. */
export const formatBound = (bound: Bound): string => (typeof bound === 'number' ? formatTime(bound) : bound.id);

export const backupCommand = (flags: ArchiveFlags): string =>
  `\`${['norikv backup', quoted(flags.from), ...keyFlagsOf(flags)].join(' ')}\``;

export const backupAdvice = (flags: ArchiveFlags): string => `Run ${backupCommand(flags)}, and repeat this command.`;

/** What replaces an undo that the archive cannot support. */
export const importAdvice = (flags: ArchiveFlags, backupId: string): string => {
  const keys = flags.prefix ? ['--prefix', quoted(flags.prefix)] : [];
  const command = ['norikv export --from', quoted(flags.from), ...keyFlagsOf(flags), '--at', backupId, ...keys];
  return (
    `To give keys their values of ${backupId}, run \`${command.join(' ')} > keys.jsonl\`, remove the rows of those that ` +
    'must stay as they are, and run `norikv import keys.jsonl`. That removes no key.'
  );
};

export interface ArchiveSource {
  readonly tempDir: string;
  readonly keys: BackupKeys;
  readonly destination: Destination;
  /** Ages such as `--since 5m` count from its time, and keys expire by it. */
  readonly clock: Clock;
}

export const openSource = async (flags: ArchiveFlags, clock: Clock = systemClock): Promise<ArchiveSource> => {
  limitGarbage();
  const tempDir = parseTempDir(flags.tempDir);
  const top = await openDestination(flags.from);
  return { tempDir, keys: await loadBackupKeys(flags, top), destination: await Destination.open(top), clock };
};

/**
 * Pins the backups while `use` runs. A stop signal aborts the scratch space's signal.
 * @param liveClusterId for an undo, which needs that cluster's backups up to the latest
 */
export const withArchive = async <T>(
  { tempDir, keys, destination, clock }: ArchiveSource,
  flags: ArchiveFlags,
  liveClusterId: string | undefined,
  use: (archive: OpenArchive) => Promise<T>,
): Promise<T> => {
  const end = parseMoment('--until', flags.until ?? 'latest', clock.now());
  const all = (await destination.list()).filter(({ kind }) => kind !== 'recovery');
  if (all.length === 0) throw new BackupError('BACKUP_NOT_FOUND', describeMissing(all, undefined));
  const clusterId = liveClusterId ?? (findBackup(all, end) ?? all.at(-1)!).clusterId;
  const backups = all.filter((backup) => backup.clusterId === clusterId);
  if (backups.length === 0) throw await foreignCluster(flags, destination.store, all.at(-1)!.clusterId, clusterId);
  const progress = new ProgressLine();
  if (liveClusterId !== undefined && all[0]!.clusterId !== clusterId) {
    const start = parseMoment('--since', flags.since!, clock.now());
    const { id, timeMs } = backups[0]!;
    if (start !== undefined && ('timeMs' in start ? start.timeMs < timeMs : findBackup(backups, start) === undefined))
      progress.note(`This cluster was restored. An undo reaches only the writes after its own first backup, ${id}.`);
  }
  const store = destination.storeOf(clusterId);
  const repository = await Repository.open(store);
  const read = async (id: string): Promise<BackupReader> => {
    const reader = await repository.read(id, keys.keys);
    refusePlaintext(keys, reader.backup);
    return reader;
  };
  const boundOf = async (selector: BackupSelector | undefined): Promise<Bound> => {
    if (selector !== undefined && 'timeMs' in selector) return selector.timeMs;
    const found = findBackup(backups, selector);
    if (found !== undefined) return (await read(found.id)).backup;
    throw new BackupError(
      'BACKUP_NOT_FOUND',
      describeMissing(backups, selector && { cluster: clusterId, ...selector }),
    );
  };
  const { backup: latest } = await read(backups.at(-1)!.id);
  const until = await boundOf(end);
  const since =
    flags.since === undefined
      ? Math.min(timeOf(until), latest.timeMs) - DAY_MS
      : await boundOf(parseMoment('--since', flags.since, clock.now()));
  checkCoverage(flags, { since, until }, latest, progress, clock.now());
  // An undo must select no write that the history could not show.
  const period = { since, until: typeof until === 'number' && until >= latest.timeMs ? latest : until };
  const [first, last] = placesOf(backups, period);
  const archive = { backups: backups.slice(first, liveClusterId === undefined ? last + 1 : undefined), read };

  return withPin(store, backups[first]!.id, () =>
    withScratch({ tempDir, clock }, (scratch) => {
      const readHistory = async (
        query: Omit<HistoryQuery, 'period'>,
        extended: Archive = archive,
      ): Promise<History> => {
        const history = await History.read({
          ...query,
          period,
          archive: extended,
          scratch,
          onProgress: showOn(progress),
        });
        for (const line of describeGaps(history)) progress.note(line);
        return history;
      };
      return use({ period, archive, scratch, progress, readHistory }).finally(() => progress.end());
    }),
  );
};

/** A restored cluster has a new ID, so its own backups begin after the restore. */
const foreignCluster = async (
  flags: ArchiveFlags,
  store: ObjectStore,
  archivedId: string,
  clusterId: string,
): Promise<BackupError> => {
  const isSuccessor = isSameLineage(clusterId, archivedId);
  if (!isSuccessor && !(await listRestores(store)).some((restore) => restore.clusterId === clusterId)) {
    return new BackupError(
      'REPOSITORY_FOREIGN',
      `${store.location} has the backups of cluster ${archivedId}, but the endpoints belong to cluster ${clusterId}. ` +
        'If it was restored, it has no backup of its own yet, and an undo reaches only the writes after its first one. ' +
        'Otherwise check --from and --endpoints.',
    );
  }
  return new BackupError(
    'REPOSITORY_FOREIGN',
    `Cluster ${clusterId} was restored, and has no backup of its own in ${store.location}. An undo reaches only the ` +
      `writes after its first one, so ${isSuccessor ? `run ${backupCommand(flags)}` : 'back it up to another destination'} now. ` +
      'For earlier values, use `norikv history` and `norikv export --from`, or restore an earlier backup.',
  );
};

const checkCoverage = (
  flags: ArchiveFlags,
  { since, until }: Period,
  latest: Backup,
  progress: ProgressLine,
  nowMs: number,
): void => {
  const age = formatDuration(Math.max(0, nowMs - latest.timeMs));
  const ending = `The latest backup is ${latest.id} of ${formatTime(latest.timeMs)}, ${age} ago`;
  if (typeof since === 'number' && since > Math.max(nowMs, latest.timeMs)) {
    throw usageFailure(`--since: ${formatTime(since)} is in the future; check its time zone`);
  }
  const reachesEnd = timeOf(until) >= latest.timeMs;
  if (reachesEnd && (typeof since === 'number' ? since > latest.timeMs : since.id === latest.id)) {
    throw new BackupError('BACKUP_NOT_FOUND', `${ending}, and has no write of that period. ${backupAdvice(flags)}`);
  }
  if (timeOf(since) > timeOf(until))
    throw usageFailure(`--since ${formatBound(since)} is after --until ${formatBound(until)}`);
  if (reachesEnd && flags.until !== latest.id)
    progress.note(`${ending}. To include later writes, first run ${backupCommand(flags)}.`);
};

/** The positions of the last backup before the period and of the first after it, as far as there are any. */
const placesOf = (backups: readonly BackupSummary[], { since, until }: Period): [number, number] => {
  const placeOf = (bound: Backup): number => backups.findIndex(({ id }) => id === bound.id);
  // Searching from the outside errs towards more backups if a wrong clock has dated some.
  const first =
    typeof since === 'number' ? Math.max(0, backups.findIndex(({ timeMs }) => timeMs >= since) - 1) : placeOf(since);
  const last = typeof until === 'number' ? backups.findLastIndex(({ timeMs }) => timeMs <= until) + 1 : placeOf(until);
  return [first, Math.max(first, last)];
};

export const withScratch = <T>(
  { tempDir: parent, clock }: Pick<ArchiveSource, 'tempDir' | 'clock'>,
  use: (scratch: ScratchSpace) => Promise<T>,
): Promise<T> =>
  withTempDir(nodeFileSystem, parent, async (dir, fs) => {
    const stop = new AbortController();
    void new StopSignal().received.then((name) => stop.abort(new CommandFailure('CANCELLED', `Stopped by ${name}.`)));
    let scratch: ScratchSpace | undefined;
    try {
      scratch = await ScratchSpace.open({ fs, clock, signal: stop.signal }, dir);
      return await use(scratch);
    } catch (error) {
      throw /^(IO|LSM)_/.test(String((error as { code?: unknown }).code)) ? tempDirFailure(parent, error) : error;
    } finally {
      await scratch?.close();
    }
  });

const showOn = (progress: ProgressLine): ((stage: keyof typeof STAGES, share: number) => void) => {
  let shown = -1;
  return (stage, share) => {
    const percent = Math.floor(100 * share);
    if (percent !== shown) progress.update(`${progress.bar(share)}${STAGES[stage]}: ${percent}%`);
    shown = percent;
  };
};

/** One line for each pair of backups, however many groups have a gap there. */
const describeGaps = ({ gaps, beginsMs }: History): string[] => {
  const relevant = gaps.filter(({ phase }) => phase !== 'before');
  const lines = Array.from(new Set(relevant.map(({ afterId }) => afterId)), (id) => {
    const same = relevant.filter(({ afterId }) => afterId === id);
    const { beforeId, groupCount } = same[0]!;
    const from = formatTime(Math.min(...same.map(({ fromMs }) => fromMs)));
    const to = formatTime(Math.max(...same.map(({ toMs }) => toMs)));
    const groups = same.length < groupCount ? ` in ${same.length} of ${groupCount} Raft groups` : '';
    return `WARNING: The archive has a gap between ${id} and ${beforeId}, from ${from} to ${to}${groups}. It shows the net effect of those writes, but not their times, clients or transactions.`;
  });
  return beginsMs === undefined ? lines : [`The archive has only the writes after ${formatTime(beginsMs)}.`, ...lines];
};

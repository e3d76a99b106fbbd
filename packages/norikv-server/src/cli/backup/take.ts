// Runs `norikv backup DEST`, once or with --follow, and prints what happens.
import { randomBytes } from 'node:crypto';
import { readdirSync } from 'node:fs';
import { constants, getPriority, setPriority } from 'node:os';
import { systemClock as clock, type EncryptionKey } from 'nori-io';
import { BackupError } from '../../backup/backup-error.js';
import { type Backup, CLOCK_TOLERANCE_MS, type PruneReport } from '../../backup/repository/backup.js';
import { Destination } from '../../backup/repository/destination.js';
import { assertInitialized } from '../../backup/repository/initialized-store.js';
import { noteReplacing } from '../../backup/repository/notes.js';
import { Repository } from '../../backup/repository/repository.js';
import type { ObjectStore } from '../../backup/stores/object-store.js';
import { awaitWriter, upToDateBackup } from '../../backup/take/await-writer.js';
import { type FollowEvent, followCluster } from '../../backup/take/follow.js';
import { backUpOnce, type OnceOptions } from '../../backup/take/once.js';
import { explainSnapshots, type SnapshotReason } from '../../backup/take/snapshot-policy.js';
import type { BackupProgress, TakenBackup, TakeOptions } from '../../backup/take/take-backup.js';
import { abortable, sleep } from '../../core/time/waiting.js';
import type { BackupSource } from '../../ports/backup.js';
import { CommandFailure } from '../failure.js';
import { type OutputFormat, surviveBrokenPipe, writeResult } from '../output.js';
import type { SessionOptions } from '../session.js';
import { StopSignal } from '../stop-signal.js';
import { formatBytes, formatDuration } from '../units.js';
import { openDestinationToWrite } from './destination.js';
import { followSuccessors } from './follow-successors.js';
import { type BackupKeyFlags, checkKeysToWrite, loadBackupKeys } from './keys.js';
import { backupJson } from './list.js';
import { describeTransfer, ProgressLine } from './progress.js';
import { describeReplaced } from './prune.js';
import { withBackupSource } from './remote-source.js';
import { formatTime } from './time.js';
import { openSystemWriter } from './writer.js';

/** After a signal, the command waits this long for a destination that does not respond. */
const STOP_TIMEOUT_MS = 8000;
/** `--follow` prints each kind of routine message at most this often. */
const REPEAT_MS = 3_600_000;

export interface BackupRequest {
  readonly keyFlags: BackupKeyFlags;
  readonly isFull: boolean;
  readonly takesOver: boolean;
  /** Set with `--follow`. */
  readonly intervalMs: number | undefined;
  readonly keepMs: number | undefined;
  /** How long to wait while another command has the lock. */
  readonly waitMs: number;
  readonly verifyAgeMs: number;
  readonly bytesPerSecond: number;
  /** The default applies to each node, and yields to its clients. A rate that the operator has chosen is the total. */
  readonly isDefaultRate: boolean;
}

export const runBackup = async (session: SessionOptions, dest: string, request: BackupRequest): Promise<void> => {
  const { isFull, intervalMs, verifyAgeMs, bytesPerSecond, isDefaultRate } = request;
  if (isDefaultRate) lowerPriority();
  const store = await openDestinationToWrite(dest);
  const keys = await loadBackupKeys(request.keyFlags, store);
  const stop = new AbortController();
  const { signal } = stop;
  const timedOut = new StopSignal().received.then(async (name) => {
    stop.abort(new CommandFailure('CANCELLED', `Stopped by ${name}. Completed backups are unaffected.`));
    await sleep(clock, STOP_TIMEOUT_MS);
    throw signal.reason;
  });
  surviveBrokenPipe();
  const line = new ProgressLine();
  let hasFollowed = false;
  const backUp = async (source: BackupSource): Promise<void> => {
    const layout = await abortable(source.layout(), signal);
    const { clusterId, isReplaced } = layout;
    // Its successor may not have taken a backup yet. Until then, only the notes of its restore protect the destination.
    const keepMs = isReplaced ? undefined : request.keepMs;
    if (isReplaced)
      line.note(`WARNING: A restore has replaced cluster ${clusterId}, so none of its backups is pruned.`);
    const destination = await abortable(Destination.open(store), signal);
    const target = await abortable(
      destination.targetFor(clusterId, request.takesOver ? 'take-over' : 'continue'),
      signal,
    );
    const unsaved = isReplaced ? await destination.unsavedRestores(await destination.list()) : [];
    await abortable(checkKeysToWrite(keys, target.previous, source, layout, { mayReplaceKey: isFull }), signal);
    const open = () =>
      openSystemWriter(target.store, clusterId, signal, {
        ...target.writerOptions,
        key: keys.current,
        keys: keys.keys,
        verifyAgeMs,
        onNotice: (message) => line.note(intervalMs === undefined ? message : `${formatTime(clock.now())} ${message}`),
        onVerifying: (bytes) => {
          if (intervalMs === undefined) line.update(() => `Verified ${formatBytes(bytes)}`);
        },
      });
    const displaces = request.takesOver && destination.succession.at(-1) !== clusterId;
    const takesSubstitute = intervalMs === undefined && !isFull && !displaces;
    const opened = await awaitWriter({
      clock,
      signal,
      open,
      // A restore takes its cluster's first backup itself, which must not end --follow.
      waitMs: hasFollowed ? Number.POSITIVE_INFINITY : takesSubstitute ? request.waitMs : 0,
      substitute: takesSubstitute ? upToDateBackup(source, () => readLatest(target.store, keys.keys)) : undefined,
      onWaiting: () => line.note(`Another command is writing to ${store.location}. Waiting for its backup or its end.`),
    });
    if ('backup' in opened) {
      checkSubstituteKey(opened.backup, keys.current?.id);
      if (keepMs !== undefined) line.note('Nothing was pruned. Give that command its own --keep-days.');
      return writeBackup(session.output, { backup: opened.backup, snapshots: new Map() }, store.readBytes);
    }
    const { writer } = opened;
    hasFollowed = intervalMs !== undefined;
    const refusesEncryptedSource = keys.current === undefined && !keys.allowsPlaintext;
    const options = {
      source,
      writer,
      clusterId,
      clock,
      randomBytes,
      isFull,
      refusesEncryptedSource,
      bytesPerSecond,
      isLimitPerNode: isDefaultRate,
      yieldsToClients: isDefaultRate,
      signal,
    };
    try {
      for (const note of keepMs === undefined ? [] : await describeReplaced(destination)) line.note(note);
      if (intervalMs === undefined) await runOnce(options, store, keepMs, session.output, line);
      else {
        const output = followOutput(store, session.output, line);
        await followCluster({ ...options, intervalMs, keepMs, ...output, beforeCut: () => assertInitialized(store) });
      }
    } finally {
      const latestId = writer.latest?.id;
      for (const each of latestId === undefined ? [] : unsaved) await noteReplacing(store, { ...each, latestId });
      await writer.close();
    }
  };
  const onChange = (text: string): void => line.note(`${formatTime(clock.now())} ${text}`);
  const work =
    intervalMs === undefined
      ? withBackupSource(session, backUp, { skipsReplaced: true })
      : followSuccessors(session, backUp, signal, onChange);
  try {
    await Promise.race([work, timedOut]);
  } catch (error) {
    if (intervalMs === undefined || error !== signal.reason) throw error;
  } finally {
    line.end();
  }
};

const readLatest = async (store: ObjectStore, keys: readonly EncryptionKey[]): Promise<Backup | undefined> => {
  const repository = await Repository.open(store);
  const latest = (await repository.list()).at(-1);
  return latest && (await repository.read(latest.id, keys)).backup;
};

/** After a rotation, a success would suggest that the former key can be dropped. */
const checkSubstituteKey = ({ id, keyId }: Backup, wantedId: string | undefined): void => {
  if (keyId === wantedId) return;
  const describe = (each: string | undefined): string => (each === undefined ? 'no key' : `key ${each}`);
  throw new BackupError(
    'REPOSITORY_LOCKED',
    `The command that has locked the destination wrote backup ${id} with ${describe(keyId)}, but this one would use ` +
      `${describe(wantedId)}. Restart that command with the current keys.`,
  );
};

/** Lets a node on the same machine run first. On Linux each thread has a priority, also those that collect garbage. */
const lowerPriority = (): void => {
  try {
    const priority = Math.max(getPriority(), constants.priority.PRIORITY_BELOW_NORMAL);
    const threads = process.platform === 'linux' ? readdirSync('/proc/self/task').map(Number) : [process.pid];
    for (const thread of threads) setPriority(thread, priority);
  } catch {
    // The command keeps its normal priority.
  }
};

const runOnce = async (
  options: TakeOptions,
  store: ObjectStore,
  keepMs: number | undefined,
  output: OutputFormat,
  line: ProgressLine,
): Promise<void> => {
  let startedMs = clock.monotonic();
  let lastCopiedBytes = 0;
  let lastCause = '';
  line.update('Starting the backup');
  const reporting: OnceOptions = {
    ...options,
    onProgress: (progress) => {
      if (progress.copiedBytes < lastCopiedBytes) startedMs = clock.monotonic();
      lastCopiedBytes = progress.copiedBytes;
      line.update(() => describeProgress(progress, startedMs));
    },
    onCatchUp: (result) => line.note(describeCatchUp(result)),
    onRetry: ({ message }) => {
      if (message !== lastCause) line.note(`Retrying: ${message}`);
      lastCause = message;
    },
  };
  const taken = await backUpOnce(reporting, keepMs);
  const { backup, snapshots, pruned } = taken;
  line.end();
  for (const text of [...explainSnapshots(snapshots, backup.groupCount), ...clockWarnings(taken)]) line.note(text);
  line.note(describeReads(backup, store.readBytes));
  await writeBackup(output, taken, store.readBytes);
  if (pruned === undefined) return;
  if (pruned.status === 'rejected') {
    const error: unknown = pruned.reason;
    if (!(error instanceof BackupError)) throw error;
    throw new BackupError(error.code, `Backup ${backup.id} was stored, but pruning failed: ${error.message}`);
  }
  for (const warning of pruned.value.warnings) line.note(`WARNING: ${warning}`);
  line.note(describePruning(pruned.value));
};

/** JSON has every backup. Other output has the first, and then one per hour as a sign of life. */
const followOutput = (store: ObjectStore, output: OutputFormat, line: ProgressLine) => {
  const printedMs = new Map<string, number>();
  const isDue = (topic: string): boolean => {
    if (clock.monotonic() < (printedMs.get(topic) ?? Number.NEGATIVE_INFINITY) + REPEAT_MS) return false;
    printedMs.set(topic, clock.monotonic());
    return true;
  };
  const note = (text: string): void => line.note(`${formatTime(clock.now())} ${text}`);
  let startedMs = clock.monotonic();
  let lastCopiedBytes = 0;
  let reportedReadBytes = 0;
  return {
    onProgress(progress: BackupProgress): void {
      if (progress.copiedBytes < lastCopiedBytes) startedMs = clock.monotonic();
      lastCopiedBytes = progress.copiedBytes;
      // A log gets the progress of the first backup only.
      if (process.stderr.isTTY || printedMs.size === 0) line.update(() => describeProgress(progress, startedMs));
    },
    onEvent(event: FollowEvent): void {
      line.end();
      lastCopiedBytes = Number.POSITIVE_INFINITY;
      if (event.kind === 'failing') note(`Backups are failing, and will be retried: ${event.error.message}`);
      else if (event.kind === 'recovered') note(`Backups succeed again, after ${formatDuration(event.outageMs)}.`);
      else if (event.kind === 'prune-failed')
        note(`WARNING: Backups go on, but pruning failed: ${event.error.message}`);
      else if (event.kind === 'pruned') {
        for (const warning of event.report.warnings) note(`WARNING: ${warning}`);
        if (event.report.removedBackups > 0) note(describePruning(event.report));
      } else {
        const { backup, snapshots } = event.taken;
        const due = new Set([...new Set(snapshots.values())].filter(isDue));
        const unexplained = new Map([...snapshots].filter(([, reason]) => due.has(reason)));
        for (const explanation of explainSnapshots(unexplained, backup.groupCount)) note(explanation);
        for (const warning of clockWarnings(event.taken)) if (isDue('clock')) note(warning);
        if (isDue('backup') || output === 'json') {
          const readBytes = store.readBytes - reportedReadBytes;
          reportedReadBytes = store.readBytes;
          if (output !== 'json') note(describeReads(backup, readBytes));
          // Backups go on even if their output cannot be written.
          writeBackup(output, event.taken, readBytes).catch(() => undefined);
        }
        if (process.stderr.isTTY) line.update(`Following; the latest backup is ${describeBackup(backup)}`);
      }
    },
  };
};

const describeProgress = ({ copiedBytes, totalBytes }: BackupProgress, startedMs: number): string =>
  `Copied ${describeTransfer(copiedBytes, totalBytes, clock.monotonic() - startedMs)}`;

const describeBackup = ({ id, kind, timeMs, addedBytes, keyId }: Backup): string =>
  `${id} ${formatTime(timeMs)} ${kind}, ${formatBytes(addedBytes)} added${keyId ? `, encrypted with key ${keyId}` : ''}`;

const describeCatchUp = (result: PromiseSettledResult<Backup>): string =>
  result.status === 'fulfilled'
    ? `Stored the writes during the copy as a further backup: ${describeBackup(result.value)}.`
    : 'WARNING: The next backup may be a full one, because the log that was written during this one was not stored. ' +
      (result.reason as Error).message;

const describePruning = ({ removedBackups, keptBackups, freedBytes }: PruneReport): string =>
  `Pruned ${removedBackups} of ${removedBackups + keptBackups} backups, and freed ${formatBytes(freedBytes)}.`;

const describeReads = ({ id, verified }: Backup, readBytes: number): string =>
  `Read ${formatBytes(readBytes)} from the destination. ` +
  `All data of ${id} was written or verified since ${formatTime(verified!.writerMs)}.`;

const clockWarnings = ({ backup, clockOffsetMs }: TakenBackup): string[] => {
  if (Math.abs(clockOffsetMs) <= CLOCK_TOLERANCE_MS) return [];
  const offset = `${formatDuration(Math.abs(clockOffsetMs))} ${clockOffsetMs > 0 ? 'ahead of' : 'behind'}`;
  return [
    `WARNING: The cluster's clock, which dates ${backup.id}, is ${offset} this machine's. Correct the wrong one.`,
  ];
};

const writeBackup = (
  output: OutputFormat,
  { backup, snapshots: reasons }: Pick<TakenBackup, 'backup' | 'snapshots'>,
  readBytes: number,
): Promise<void> => {
  const { id, kind, timeMs, addedBytes, verified } = backup;
  const snapshots: Partial<Record<SnapshotReason, number>> = {};
  for (const reason of reasons.values()) snapshots[reason] = (snapshots[reason] ?? 0) + 1;
  return writeResult(output, {
    json: { ...backupJson(backup), snapshots, readBytes, verifiedSince: verified && formatTime(verified.writerMs) },
    table: { ID: id, TIME: formatTime(timeMs), KIND: kind, ADDED: formatBytes(addedBytes) },
    plain: `OK ${describeBackup(backup)}`,
  });
};

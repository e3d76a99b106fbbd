// Runs `norikv recover`: prints the plan, carries it out, or cancels it.
import { randomBytes } from 'node:crypto';
import { systemClock as clock } from 'nori-io';
import { BackupError } from '../../backup/backup-error.js';
import { groupsFrom, type RecoveryPlan } from '../../backup/recover/plan.js';
import { cancelRecovery, previewRecovery, type Recovery, recover } from '../../backup/recover/recover.js';
import type { Backup } from '../../backup/repository/backup.js';
import { Destination, type WriteTarget } from '../../backup/repository/destination.js';
import { Repository } from '../../backup/repository/repository.js';
import { newestWholeId } from '../../backup/repository/verify.js';
import type { ObjectStore } from '../../backup/stores/object-store.js';
import { sleep } from '../../core/time/waiting.js';
import type { BackupSource } from '../../ports/backup.js';
import { openDestinationToWrite } from '../backup/destination.js';
import { type BackupKeyFlags, type BackupKeys, checkKeysToWrite, keyFlagsOf, loadBackupKeys } from '../backup/keys.js';
import { describeTransfer, ProgressLine } from '../backup/progress.js';
import { withBackupSource } from '../backup/remote-source.js';
import { formatTime } from '../backup/time.js';
import { openSystemWriter } from '../backup/writer.js';
import { CommandFailure } from '../failure.js';
import { quoted, writeJson, writeOut } from '../output.js';
import type { SessionOptions } from '../session.js';
import { StopSignal } from '../stop-signal.js';
import { formatBytes } from '../units.js';
import {
  describeCancellation,
  describePlan,
  describeRecovery,
  nodeNames,
  planCommandOf,
  planJson,
  restoreCommandOf,
} from './report.js';

/** After a signal, the command waits this long for a destination that does not respond. */
const STOP_TIMEOUT_MS = 8_000;

export interface RecoverRequest {
  readonly dest: string;
  readonly lost: readonly string[];
  /** False: only print the plan. */
  readonly isConfirmed: boolean;
  readonly allowEmpty: boolean;
  readonly keyFlags: BackupKeyFlags;
  /** Quoted for the shell. */
  readonly connectionFlags: readonly string[];
}

export const runRecover = async (session: SessionOptions, request: RecoverRequest): Promise<void> => {
  const store = await openDestinationToWrite(request.dest);
  const keys = await loadBackupKeys(request.keyFlags, store);
  const restoreSource = [quoted(store.location), ...keyFlagsOf(request.keyFlags)].join(' ');
  const isJson = session.output === 'json';
  await withBackupSource(session, async (source) => {
    const layout = await source.layout();
    const { clusterId } = layout;
    const target = await (await Destination.open(store)).targetFor(clusterId, 'recover');
    // Any other key than the latest backup's is refused below.
    await checkKeysToWrite(keys, target.previous, source, layout, { mayReplaceKey: true });
    const latest = await readLatest(target.store, clusterId, keys);
    if (latest !== undefined && latest.keyId !== keys.current?.id) throw otherKey(latest);
    // Opening a writer creates the repository, so every refusal comes first. A plan shows missing groups instead.
    const allowEmpty = request.allowEmpty || !request.isConfirmed;
    const preview = await previewRecovery({ source, lost: request.lost, allowEmpty, latest, clock, randomBytes });
    if (!request.isConfirmed) {
      const nextCommand = confirmingCommandOf(preview, store, request);
      if (isJson) return writeJson({ ...planJson(preview), backup: null, nextCommand });
      return writeOut(describePlan(preview, nextCommand));
    }
    const { plan, backup } = await carryOut(source, target, clusterId, request, keys);
    if (!isJson) return writeOut(describeRecovery(plan, backup, restoreSource));
    const { id, timeMs, addedBytes } = backup;
    return writeJson({
      ...planJson(plan),
      backup: { id, time: formatTime(timeMs), timeMs, addedBytes },
      nextCommand: restoreCommandOf(plan, backup, restoreSource),
      planCommand: planCommandOf(plan, backup, restoreSource),
    });
  });
};

const otherKey = ({ id, keyId }: Backup): BackupError =>
  new BackupError(
    'RECOVERY_REFUSED',
    `A recovery builds on backup ${id}, so it cannot change the encryption. Nothing was changed. ` +
      (keyId === undefined
        ? 'Give --unencrypted and no key if you know that it was taken without one'
        : `Put key ${keyId} first in the encryption key file`) +
      ', or use a new destination if the survivors have all Raft groups.',
  );

/** The newest whole backup. Writes nothing to the destination. */
const readLatest = async (store: ObjectStore, clusterId: string, { keys }: BackupKeys): Promise<Backup | undefined> => {
  const line = new ProgressLine();
  try {
    const repository = await Repository.open(store);
    const last = (await repository.list()).at(-1);
    const onProgress = (bytes: number): void => line.update(() => `Verified ${formatBytes(bytes)}`);
    const id = await newestWholeId(store, { keys, onProgress }).finally(() => line.end());
    if (id !== last?.id) line.note(`WARNING: The latest backup is damaged. The newest whole one is: ${id ?? 'none'}.`);
    if (id === undefined) return undefined;
    const { backup } = await repository.read(id, keys);
    if (backup.clusterId === clusterId) return backup;
    line.note(`WARNING: Backup ${id} cannot be used, because it is of another cluster: ${backup.clusterId}.`);
  } catch (error) {
    if (!(error instanceof BackupError)) throw error;
    if (error.code === 'BACKUP_CORRUPT') line.note(`The latest backup cannot be used. ${error.message}`);
    else if (error.code !== 'REPOSITORY_NOT_FOUND') throw error;
  }
  line.note(`${store.location} has no backup to fall back on, so all data must come from the survivors.`);
  return undefined;
};

const confirmingCommandOf = (
  plan: RecoveryPlan,
  store: ObjectStore,
  { connectionFlags, keyFlags }: RecoverRequest,
): string =>
  [
    'norikv recover',
    quoted(store.location),
    '--lost',
    quoted(nodeNames(plan).lost.join()),
    ...connectionFlags,
    ...(groupsFrom(plan, 'missing').length > 0 ? ['--allow-empty'] : []),
    ...keyFlagsOf(keyFlags),
    ...(keyFlags.encryptionKeyOnce ? ['--encryption-key-once'] : []),
    ...(keyFlags.unencrypted ? ['--unencrypted'] : []),
    '--yes',
  ].join(' ');

const carryOut = async (
  source: BackupSource,
  { store, writerOptions }: WriteTarget,
  clusterId: string,
  { lost, allowEmpty }: RecoverRequest,
  { current: key, keys }: BackupKeys,
): Promise<Recovery> => {
  const stop = new AbortController();
  const { signal } = stop;
  const timedOut = new StopSignal().received.then(async (name) => {
    const advice = 'The survivors may be fenced. Repeat the command, or run norikv recover --cancel.';
    stop.abort(new CommandFailure('CANCELLED', `The recovery was stopped by ${name}. ${advice}`));
    await sleep(clock, STOP_TIMEOUT_MS);
    throw signal.reason;
  });
  const line = new ProgressLine();
  const startedMs = clock.monotonic();
  const onProgress = (doneBytes: number, totalBytes: number | undefined): void =>
    line.update(() => `Copied ${describeTransfer(doneBytes, totalBytes, clock.monotonic() - startedMs)}`);
  const work = async (): Promise<Recovery> => {
    // Taking the lock proves that the destination is writable, before any node is fenced.
    const writer = await openSystemWriter(store, clusterId, signal, { key, keys, ...writerOptions });
    try {
      line.update('Fencing the survivors');
      return await recover({ source, writer, lost, allowEmpty, clock, randomBytes, onProgress, signal });
    } finally {
      // A lock that cannot be deleted expires.
      await writer.close().catch(() => undefined);
    }
  };
  return Promise.race([work(), timedOut]).finally(() => line.end());
};

export const runCancel = async (session: SessionOptions): Promise<void> => {
  const cancellation = await withBackupSource(session, cancelRecovery);
  await (session.output === 'json' ? writeJson(cancellation) : writeOut(describeCancellation(cancellation)));
};

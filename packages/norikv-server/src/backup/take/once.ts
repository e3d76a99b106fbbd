// `norikv backup` without --follow.
import { abortable } from '../../core/time/waiting.js';
import { BackupError } from '../backup-error.js';
import type { Backup, PruneReport, Retention } from '../repository/backup.js';
import { freeSpaceAfter, retentionOf } from './pruning.js';
import { usefulLogBytes } from './snapshot-policy.js';
import { type BackupProgress, BackupRun, type TakenBackup, type TakeOptions } from './take-backup.js';

/** A shorter copy, or less log, is well within any history that allows incremental backups. */
const CATCH_UP_AFTER_MS = 1000;
const CATCH_UP_BYTES_MIN = 4 * 1024 * 1024;
/** Catching up goes on while each step has at most this share of the previous one's log. */
const SHRINKAGE = 3 / 4;

export interface OnceOptions extends TakeOptions {
  /** Called with each backup that catches up with the writes during the requested one, or with why there is none. */
  readonly onCatchUp?: ((result: PromiseSettledResult<Backup>) => void) | undefined;
}

export interface SingleBackup extends TakenBackup {
  /** Undefined without `keepMs`. A failure does not affect the backup. */
  readonly pruned: PromiseSettledResult<PruneReport> | undefined;
}

/** Takes a backup, and prunes. If that backup turns out to be damaged, a full one takes its place. */
export const backUpOnce = async (options: OnceOptions, keepMs: number | undefined): Promise<SingleBackup> => {
  const { writer, signal } = options;
  for (let attempt = 1; attempt <= 2; attempt++) {
    const previous = writer.latest;
    const taken = await takeAndCatchUp(options).catch(async (error: unknown) => {
      const isFailure = error instanceof BackupError && error.code === 'BACKUP_FAILED';
      // A merge has found the previous backup damaged.
      if (isFailure && attempt === 1 && previous !== undefined && writer.latest === undefined) return undefined;
      await freeSpaceAfter(error, options, keepMs);
      throw error;
    });
    if (taken === undefined || writer.latest === undefined) continue;
    if (keepMs === undefined) return { ...taken, pruned: undefined };
    const retention = sparing(taken.backup, retentionOf(options, keepMs));
    const [pruned] = await Promise.allSettled([abortable(writer.prune(retention), signal)]);
    if (writer.latest !== undefined) return { ...taken, pruned };
  }
  throw new BackupError(
    'BACKUP_CORRUPT',
    'A full backup was damaged as soon as it was written. No backup was deleted. Check the destination, or use another.',
  );
};

/** The command reports that backup, although it is not the latest if others have caught up. */
const sparing =
  ({ id }: Backup, retention: Retention): Retention =>
  (backups) =>
    Math.min(
      retention(backups),
      backups.findIndex((each) => each.id === id),
    );

const takeAndCatchUp = async (options: OnceOptions): Promise<TakenBackup> => {
  const startedMs = options.clock.monotonic();
  const run = new BackupRun(options);
  try {
    const taken = await run.commit(await run.copy());
    await catchUp(options, run, startedMs).catch((reason: unknown) =>
      options.onCatchUp?.({ status: 'rejected', reason }),
    );
    return taken;
  } finally {
    await run.close();
  }
};

/**
 * A backup has the instant at which its copy began. The nodes retain the log since then only while its session is
 * open, so after a long copy the next command would have to start over. This stores that log as further backups. They
 * are separate ones, so that a failure cannot cost the first.
 */
const catchUp = async (options: OnceOptions, first: BackupRun, firstStartedMs: number): Promise<void> => {
  const { clock, writer, onCatchUp } = options;
  let holding = first;
  let startedMs = firstStartedMs;
  let previousBytes = Number.POSITIVE_INFINITY;
  try {
    while (clock.monotonic() - startedMs >= CATCH_UP_AFTER_MS) {
      startedMs = clock.monotonic();
      const bytesMax = Math.max(CATCH_UP_BYTES_MIN, usefulLogBytes(writer.latest!));
      const onProgress = (progress: BackupProgress): void => {
        if (progress.copiedBytes > bytesMax) throw new BackupError('BACKUP_FAILED', 'It is larger than a full copy.');
        options.onProgress?.(progress);
      };
      const run = new BackupRun({ ...options, isFull: false, isLogOnly: true, onProgress });
      let obsolete = run;
      try {
        const cut = await run.copy();
        if (run.copiedBytes < CATCH_UP_BYTES_MIN) return;
        const { backup } = await run.commit(cut);
        obsolete = holding;
        holding = run;
        onCatchUp?.({ status: 'fulfilled', value: backup });
      } finally {
        await obsolete.close();
      }
      if (run.copiedBytes > SHRINKAGE * previousBytes) return;
      previousBytes = run.copiedBytes;
    }
  } finally {
    await holding.close();
  }
};

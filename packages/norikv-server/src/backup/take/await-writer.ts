// What `norikv backup` does while another command, such as a continuous backup, has the destination's lock.
import type { Clock } from 'nori-io';
import { abortable, sleep } from '../../core/time/waiting.js';
import type { BackupSource, Cut } from '../../ports/backup.js';
import { BackupError } from '../backup-error.js';
import type { Backup } from '../repository/backup.js';
import { isRedundant } from './follow.js';
import { isTransient } from './read-session.js';

const POLL_MS = 1_000;
/** A long history takes time to list, so the pause is at least this multiple of a poll's duration. */
const PAUSE_FACTOR = 3;

export interface AwaitOptions<Writer> {
  readonly clock: Clock;
  readonly signal: AbortSignal;
  readonly waitMs: number;
  /** @throws BackupError `REPOSITORY_LOCKED` */
  readonly open: () => Promise<Writer>;
  /** The other command's backup, once one can stand in for this command's own. Undefined: none ever can. */
  readonly substitute: (() => Promise<Backup | undefined>) | undefined;
  readonly onWaiting: () => void;
}

/** Waits for the lock or for a substitute, whichever comes first. @throws BackupError `REPOSITORY_LOCKED` */
export const awaitWriter = async <Writer>(
  options: AwaitOptions<Writer>,
): Promise<{ readonly writer: Writer } | { readonly backup: Backup }> => {
  const { clock, signal, waitMs, open, substitute, onWaiting } = options;
  const untilMs = clock.monotonic() + waitMs;
  for (let isFirst = true; ; isFirst = false) {
    const startMs = clock.monotonic();
    try {
      return { writer: await open() };
    } catch (error) {
      const isLocked = error instanceof BackupError && error.code === 'REPOSITORY_LOCKED';
      if (!isLocked || startMs >= untilMs) throw error;
    }
    if (isFirst) onWaiting();
    const backup = substitute && (await abortable(substitute(), signal));
    if (backup !== undefined) return { backup };
    const nowMs = clock.monotonic();
    await sleep(clock, Math.max(POLL_MS, Math.min(untilMs - nowMs, PAUSE_FACTOR * (nowMs - startMs))), signal);
  }
};

/**
 * Whether a backup has everything up to a cut. That it was stored later proves nothing, because its copy may have begun
 * long before. And an idle cluster gets no later one for a while, because `--follow` does not store a state twice.
 */
const reaches = (backup: Backup, cut: Cut): boolean => {
  if (backup.kind === 'recovery') return false;
  // Only a split adds groups.
  if (backup.groupCount !== cut.positions.size) return backup.groupCount > cut.positions.size;
  if (isRedundant(cut, backup)) return true;
  const hasAllWrites = [...cut.positions].every(
    ([group, { index }]) => backup.groups.get(group)!.position.index >= index,
  );
  return hasAllWrites && backup.timeMs > cut.timeMs;
};

/** A {@link AwaitOptions.substitute} that accepts a backup with all writes that preceded its first call. */
export const upToDateBackup = (
  source: Pick<BackupSource, 'startGroups' | 'cut'>,
  readLatest: () => Promise<Backup | undefined>,
): (() => Promise<Backup | undefined>) => {
  let cut: Cut | undefined;
  return async () => {
    cut ??= await source
      .startGroups()
      .then(() => source.cut())
      .catch((error: unknown) => (isTransient(error) ? undefined : Promise.reject(error)));
    if (cut === undefined) return undefined;
    const latest = await readLatest();
    return latest && reaches(latest, cut) ? latest : undefined;
  };
};

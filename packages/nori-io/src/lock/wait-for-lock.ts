import type { Clock } from '../clock.js';
import type { DirectoryLock, FileSystem } from '../file-system.js';
import { IoError } from '../io-error.js';
import { systemClock } from '../system-clock.js';

const FIRST_DELAY_MS = 4;
const DELAY_MAX_MS = 100;

/**
 * Like `fs.lock(path)`, but polls for up to `waitMs` while the lock is held, and keeps the process alive meanwhile.
 * Waiters are not served in order.
 * @throws IoError `IO_LOCKED` after `waitMs`, or at once for a damaged lock file that cannot be taken over
 */
export async function waitForLock(
  fs: FileSystem,
  path: string,
  waitMs: number,
  clock: Clock = systemClock,
): Promise<DirectoryLock> {
  const deadlineMs = clock.monotonic() + waitMs;
  for (let delayMs = FIRST_DELAY_MS; ; delayMs = Math.min(2 * delayMs, DELAY_MAX_MS)) {
    try {
      return await fs.lock(path);
    } catch (error) {
      const leftMs = deadlineMs - clock.monotonic();
      const isHeld = error instanceof IoError && error.code === 'IO_LOCKED' && !error.isDamaged;
      if (!(isHeld && leftMs > 0)) throw error;
      await new Promise<void>((resolve) => clock.setTimer(Math.min(delayMs, Math.ceil(leftMs)), resolve));
    }
  }
}

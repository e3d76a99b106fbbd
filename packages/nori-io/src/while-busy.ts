// On Windows, a call on a path fails while another program has the file open: a virus scanner, an indexer, a backup
// tool or a reader. libuv reports a sharing violation as EBUSY. Replacing an open file, or using a name whose deletion
// is pending, gives EPERM or EACCES, just as missing rights do. Such a call has changed nothing, so it can be retried.
//
// Never pass a sync to these functions. After a failed sync the data may be lost although the next one succeeds.
import { setTimeout } from './time.js';

const BUSY: ReadonlySet<string | undefined> = new Set(['EPERM', 'EACCES', 'EBUSY']);

/** The pauses between attempts, about 3 s in all. */
const DELAYS_MS: readonly number[] = [2, 5, 10, 20, 40, 80, 150, ...new Array<number>(11).fill(250)];

/** Recognizes a failure that waiting cannot cure, although it has the code of a busy file. */
type IsPermanent = (error: NodeJS.ErrnoException) => boolean;

/** True if a `node:fs` error may mean that another program has the file open. Always false outside Windows. */
export const mayBeBusy = (error: unknown): boolean =>
  process.platform === 'win32' && BUSY.has((error as NodeJS.ErrnoException | undefined)?.code);

const exhausted = new WeakSet<object>();

/** True if `error` outlasted the retries. So it is never true for a write or a sync, whatever its code. */
export const stayedBusy = (error: unknown): boolean => exhausted.has(error as object);

/** Runs `work`. On Windows, retries it for a few seconds while the file is busy. */
export function whileBusy<T>(work: () => Promise<T>, isPermanent?: IsPermanent): Promise<T> {
  return process.platform === 'win32' ? retry(work, isPermanent) : work();
}

async function retry<T>(work: () => Promise<T>, isPermanent: IsPermanent | undefined): Promise<T> {
  for (let attempt = 0; ; attempt++) {
    try {
      return await work();
    } catch (error) {
      const delayMs = delayAfter(error, attempt, isPermanent);
      await new Promise<void>((resolve) => setTimeout(resolve, delayMs));
    }
  }
}

/** Like {@link whileBusy}, but blocks the calling thread. */
export function whileBusySync<T>(work: () => T, isPermanent?: IsPermanent): T {
  for (let attempt = 0; ; attempt++) {
    try {
      return work();
    } catch (error) {
      const delayMs = delayAfter(error, attempt, isPermanent);
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, delayMs);
    }
  }
}

/** Returns the pause before the next attempt, or throws `error` if there is none. */
function delayAfter(error: unknown, attempt: number, isPermanent: IsPermanent | undefined): number {
  const delayMs = DELAYS_MS[attempt];
  if (!mayBeBusy(error) || isPermanent?.(error as NodeJS.ErrnoException)) throw error;
  if (delayMs !== undefined) return delayMs;
  exhausted.add(error as object);
  throw error;
}

/** Like {@link whileBusy} for a hard link. Some shares deny every link, so a denial gets only a few quick retries. */
export function linkWhileBusy(work: () => Promise<void>): Promise<void> {
  let denials = 0;
  return whileBusy(work, ({ code }) => code !== 'EBUSY' && ++denials > 4);
}

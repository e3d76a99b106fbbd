import type { Clock } from 'nori-io';

/** Resolves with the result of `work`, or with undefined after `timeoutMs`. */
export const waitAtMost = <T>(timeoutMs: number, clock: Clock, work: Promise<T>): Promise<T | undefined> =>
  new Promise((resolve, reject) => {
    const timer = clock.setTimer(Math.max(0, timeoutMs), () => resolve(undefined), { unref: true });
    work.then(
      (result) => {
        timer.cancel();
        resolve(result);
      },
      (error: unknown) => {
        timer.cancel();
        reject(error);
      },
    );
  });

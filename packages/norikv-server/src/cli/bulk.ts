// Retries and bounded concurrency for commands that write many keys.
import type { Clock } from 'nori-io';
import { sleep } from '../core/time/waiting.js';

const ATTEMPTS_MAX = 100;
const PAUSE_MS = 100;
const TRANSIENT: ReadonlySet<unknown> = new Set(['RESOURCE_EXHAUSTED', 'QUORUM_UNAVAILABLE', 'NOT_LEADER']);

export const isTransient = (error: unknown): boolean => TRANSIENT.has((error as { code?: unknown }).code);

/** Retries transient errors, as from a busy node or a cluster that has just started. @throws the last error */
export const withRetries = async <T>(work: () => Promise<T>, clock: Clock, mayRetry = isTransient): Promise<T> => {
  for (let attempt = 1; ; attempt++) {
    try {
      return await work();
    } catch (error) {
      if (attempt >= ATTEMPTS_MAX || !mayRetry(error)) throw error;
      await sleep(clock, PAUSE_MS);
    }
  }
};

/** Runs `work` for each item, at most `concurrency` at a time. */
export const forEachConcurrently = async <T>(
  items: AsyncIterator<T> | Iterator<T>,
  concurrency: number,
  work: (item: T) => Promise<void>,
): Promise<void> => {
  const take = async (): Promise<void> => {
    for (let next = await items.next(); !next.done; next = await items.next()) await work(next.value);
  };
  await Promise.all(Array.from({ length: concurrency }, take));
};

// Waits in real time. A test with a virtual clock advances that clock instead.
import { checkOptions } from './check-options.js';

/** Options of {@link eventually} and {@link until}. */
export interface WaitOptions {
  /** Default: 10 s. With `Infinity`, only the test's own timeout ends the wait. */
  readonly timeoutMs?: number;
  /** The pause between two attempts. Default: 5 ms. */
  readonly intervalMs?: number;
}

/** Options of {@link until}. */
export interface UntilOptions extends WaitOptions {
  /** Called after a timeout, for the error message. Default: the source text of the condition. */
  readonly describe?: () => string;
}

/** Resolves after `ms` milliseconds. */
export const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

/**
 * Polls until `condition` returns true. An error that it throws ends the wait. The last attempt starts after the
 * deadline, so a pause of this process does not fail the wait by itself.
 */
export const until = async (condition: () => boolean | Promise<boolean>, options: UntilOptions = {}): Promise<void> => {
  checkOptions('until', options, ['describe', 'timeoutMs', 'intervalMs']);
  const { timeoutMs = 10_000, intervalMs = 5, describe } = options;
  const deadlineMs = performance.now() + timeoutMs;
  for (;;) {
    const isLast = performance.now() >= deadlineMs;
    if (await condition()) return;
    if (isLast) throw new Error(`Timed out waiting until ${describe?.() ?? condition}`);
    await sleep(intervalMs);
  }
};

/** Repeats `check` until it does not throw, and returns its result. After the timeout it throws the last error. */
export const eventually = async <T>(check: () => T | Promise<T>, options: WaitOptions = {}): Promise<T> => {
  checkOptions('eventually', options, ['timeoutMs', 'intervalMs']);
  let result!: T;
  let lastError: unknown;
  const passes = async (): Promise<boolean> => {
    try {
      result = await check();
      return true;
    } catch (error) {
      lastError = error;
      return false;
    }
  };
  await until(passes, options).catch(() => Promise.reject(lastError));
  return result;
};

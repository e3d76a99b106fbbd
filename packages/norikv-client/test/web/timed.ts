import { vi } from 'vitest';
import type { NoriError } from '../../src/common/errors.js';

export interface Outcome {
  /** `OK`, or the error's code. */
  readonly code: string;
  readonly message: string;
  /** The faked time that the operation took. */
  readonly ms: number;
}

/** Runs faked timers until `operation` has settled. */
export const timed = async (operation: Promise<unknown>): Promise<Outcome> => {
  const startedMs = Date.now();
  let outcome: Outcome | undefined;
  const settle = (code: string, message = '') => (outcome = { code, message, ms: Date.now() - startedMs });
  operation.then(
    () => settle('OK'),
    ({ code, message }: NoriError) => settle(code, message),
  );
  await vi.advanceTimersByTimeAsync(0);
  while (outcome === undefined) await vi.advanceTimersToNextTimerAsync();
  return outcome;
};

/** Like {@link timed}, but settles as `operation` does. */
export const settled = async <T>(operation: Promise<T>): Promise<T> => {
  await timed(operation);
  return operation;
};

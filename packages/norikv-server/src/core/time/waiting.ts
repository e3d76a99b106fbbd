// Timers and cancellation on an injected clock. None of them leaves a timer or a listener behind.
import type { Clock, TimerHandle } from 'nori-io';

/** Rejects with the signal's reason once it is aborted. The work itself continues. */
export const abortable = <T>(work: Promise<T>, signal: AbortSignal | undefined): Promise<T> => {
  if (signal === undefined) return work;
  return new Promise((resolve, reject) => {
    const onAbort = (): void => reject(signal.reason);
    if (signal.aborted) onAbort();
    else signal.addEventListener('abort', onAbort);
    void work.then(resolve, reject).finally(() => signal.removeEventListener('abort', onAbort));
  });
};

/**
 * A controller that is also aborted when one of `signals` is, with its reason. It listens to them until it is aborted,
 * so the caller must abort it in the end, unless one of the signals is sure to.
 *
 * This replaces `AbortSignal.any`, which on Node.js 26.0 leaves an entry in each source signal for every call.
 */
export const linkedController = (...signals: readonly (AbortSignal | undefined)[]): AbortController => {
  const controller = new AbortController();
  for (const signal of signals) {
    if (signal?.aborted) controller.abort(signal.reason);
    if (signal === undefined || controller.signal.aborted) continue;
    const forward = (): void => controller.abort(signal.reason);
    signal.addEventListener('abort', forward);
    controller.signal.addEventListener('abort', () => signal.removeEventListener('abort', forward));
  }
  return controller;
};

/** The result of `work`, or undefined if it takes longer than `timeoutMs`. */
export const within = <T>(clock: Clock, timeoutMs: number, work: Promise<T>): Promise<T | undefined> =>
  new Promise((resolve, reject) => {
    const timer = clock.setTimer(Math.max(0, timeoutMs), () => resolve(undefined));
    void work.then(resolve, reject).finally(() => timer.cancel());
  });

export const sleep = (clock: Clock, durationMs: number, signal?: AbortSignal): Promise<void> => {
  if (signal === undefined) return new Promise((resolve) => clock.setTimer(durationMs, resolve));
  let timer: TimerHandle;
  const elapsed = new Promise<void>((resolve) => {
    timer = clock.setTimer(durationMs, resolve);
  });
  return abortable(elapsed, signal).finally(() => timer.cancel());
};

/** Like {@link sleep}, but does not keep the process alive. */
export const sleepUnref = (clock: Clock, durationMs: number): Promise<void> =>
  new Promise((resolve) => clock.setTimer(durationMs, resolve, { unref: true }));

/** How long to wait for an exchange that last took `lastMs`. It is `minMs` unless the link is long. */
export const patienceMs = (lastMs: number, minMs: number, maxMs: number): number =>
  Math.ceil(Math.min(Math.max(2 * lastMs, minMs), maxMs));

const SETTLED = Promise.resolve();

/** Like `queueMicrotask`, which the fake timers of a program with an embedded node may have replaced. */
export const inMicrotask = (fn: () => void): void => void SETTLED.then(fn);

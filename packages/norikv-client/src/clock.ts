// The only file of the Node.js client that reads real time or randomness. The others use the `clock` and `random`
// options.
import { clearTimeout, monotonic, now, setImmediate, setTimeout } from 'nori-observe/time';

export { nextTick } from 'nori-observe/time';

/** A pending timer. */
export interface ClientTimer {
  /** Does nothing if the timer has fired. */
  cancel(): void;
}

/** The time and timers of a client. The `Clock` of nori-io has the same methods. */
export interface ClientClock {
  /** Wall-clock time in milliseconds since 1970. */
  now(): number;
  /** Monotonic time in milliseconds, from any origin. */
  monotonic(): number;
  /** Calls `fn` once after `delayMs`. With `unref`, the timer does not keep the process alive. */
  setTimer(delayMs: number, fn: () => void, options?: { readonly unref?: boolean }): ClientTimer;
  /** Calls `fn` after the pending I/O callbacks, like `setImmediate`. Sending waits for it. */
  nextTurn(fn: () => void): void;
}

/** The options of a timer that does not keep the process alive. */
export const UNREF = { unref: true } as const;

/** Real time. Fake timers do not affect it. */
export const systemClock: ClientClock = {
  now,
  monotonic,
  setTimer: (delayMs, fn, options): ClientTimer => {
    const timer = setTimeout(fn, delayMs);
    if (options?.unref) timer.unref();
    return { cancel: () => clearTimeout(timer) };
  },
  nextTurn: (fn): void => void setImmediate(fn),
};

/** Ends the message of a timeout. Node's own sockets use `process.nextTick`, which sinon replaces by default. */
export const fakeTimerHint = (): string =>
  'clock' in process.nextTick
    ? ". Fake timers have replaced process.nextTick, which can block sockets; pass toNotFake: ['nextTick']"
    : '';

export const systemRandom = (): number => Math.random();

import type { Clock, TimerHandle } from './clock.js';
import { clearTimeout, monotonic, now, setImmediate, setTimeout } from './time.js';

/** Node fires a timer immediately if its delay exceeds this. */
const DELAY_MAX_MS = 2 ** 31 - 1;

class SystemTimer implements TimerHandle {
  readonly #timer: NodeJS.Timeout;

  constructor(timer: NodeJS.Timeout) {
    this.#timer = timer;
  }

  cancel(): void {
    clearTimeout(this.#timer);
  }
}

/** The real clock: `Date.now`, `performance.now`, `setTimeout` and `setImmediate`. Fake timers do not affect it. */
export const systemClock: Clock = Object.freeze({
  now,
  monotonic,
  setTimer(delayMs: number, fn: () => void, options?: { readonly unref?: boolean }): TimerHandle {
    const timer = setTimeout(fn, Math.min(delayMs, DELAY_MAX_MS));
    if (options?.unref) timer.unref();
    return new SystemTimer(timer);
  },
  nextTurn(fn: () => void): void {
    setImmediate(fn);
  },
});

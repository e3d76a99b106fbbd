// Replaces `nori-observe/time` in the simulation's bundle, so that the timers of norikv-client run in virtual time.
import process from 'node:process';
import type { VirtualClock } from 'nori-testkit';

let clock: VirtualClock;

/** Selects the clock of the current run. */
export const useClock = (by: VirtualClock): void => {
  clock = by;
};

class Timeout {
  readonly #fn: () => void;
  readonly #delayMs: number;
  #timer: { cancel(): void };

  constructor(fn: () => void, delayMs: number) {
    this.#fn = fn;
    // Node.js rounds delays in the same way.
    this.#delayMs = Math.max(1, Math.trunc(delayMs));
    this.#timer = clock.setTimer(this.#delayMs, fn);
  }

  cancel(): void {
    this.#timer.cancel();
  }

  refresh(): this {
    this.#timer.cancel();
    this.#timer = clock.setTimer(this.#delayMs, this.#fn);
    return this;
  }

  ref(): this {
    return this;
  }

  unref(): this {
    return this;
  }
}

export const setTimeout = (fn: () => void, delayMs: number): Timeout => new Timeout(fn, delayMs);
export const clearTimeout = (timer: Timeout | undefined): void => timer?.cancel();
export const setImmediate = (fn: () => void): void => clock.nextTurn(fn);
export const { nextTick } = process;
export const now = (): number => clock.now();
export const monotonic = (): number => clock.monotonic();

// In the place of `nori-observe/time`, by which norikv-client waits: the time of the world that runs at the moment.
import process from 'node:process';
import type { VirtualClock } from 'nori-testkit';

let clock: VirtualClock;

/** From now on it is this clock's time. */
export const live = (by: VirtualClock): void => {
  clock = by;
};

class Timeout {
  readonly #fn: () => void;
  readonly #delayMs: number;
  #timer: { cancel(): void };

  constructor(fn: () => void, delayMs: number) {
    this.#fn = fn;
    // As Node has it.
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

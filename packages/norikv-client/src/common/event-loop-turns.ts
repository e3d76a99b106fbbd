import type { Clock } from './client-scope.js';

const TURN_MS = 100;
/** Reading the clock costs as much as taking an entry, so a quick loop does that only once in so many steps. */
const QUICK_STEPS = 16;
const QUICK_MS = 1;
const UNREF = { unref: true };

/**
 * Lets the event loop turn during a loop that awaits only resolved promises. If the body of such a loop works
 * synchronously, no timer fires and no request is sent until the loop ends.
 *
 * A slow loop starts a timer. If that timer becomes overdue, the loop waits for it. A loop that yields by itself
 * therefore never waits.
 */
export class EventLoopTurns {
  readonly #clock: Clock;
  #stepsLeft = 0;
  #checkedMs = Number.NEGATIVE_INFINITY;
  #timerSinceMs: number | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** To be called once per step. Whether the loop must await {@link turn}. */
  isDue(): boolean {
    if (this.#stepsLeft-- > 0) return false;
    const nowMs = this.#clock.now();
    const elapsedMs = nowMs - this.#checkedMs;
    this.#checkedMs = nowMs;
    this.#stepsLeft = elapsedMs < QUICK_MS ? QUICK_STEPS : 0;
    if (this.#timerSinceMs !== undefined) return nowMs - this.#timerSinceMs > TURN_MS;
    if (elapsedMs < QUICK_MS || elapsedMs === Number.POSITIVE_INFINITY) return false;
    this.#timerSinceMs = nowMs;
    this.#clock.after(TURN_MS / 2, () => (this.#timerSinceMs = undefined), UNREF);
    return false;
  }

  turn(): Promise<void> {
    this.#timerSinceMs = undefined;
    return new Promise((resolve) => this.#clock.after(0, resolve));
  }
}

import type { Clock, TimerHandle } from 'nori-io';
import { isRetryable, LsmError, toLsmError } from '../base/errors.js';

const MIN_DELAY_MS = 20;
const MAX_DELAY_MS = 2_000;

/** Retries background work with exponential backoff. Its timers do not keep the process alive. */
export class Retrier {
  readonly #clock: Clock;
  #stopped = false;
  readonly #waiting = new Map<() => void, TimerHandle>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get stopped(): boolean {
    return this.#stopped;
  }

  /**
   * Runs `step` until it succeeds.
   * @param failed called before each retry; an exception from it ends the retries
   * @throws LsmError the first non-retryable error; `LSM_CANCELLED` once stopped
   */
  async run<T>(operation: string, step: () => Promise<T>, failed: (error: LsmError) => void): Promise<T> {
    for (let delayMs = MIN_DELAY_MS; ; delayMs = Math.min(delayMs * 2, MAX_DELAY_MS)) {
      if (this.#stopped) throw stoppedError(operation);
      try {
        return await step();
      } catch (thrown) {
        const error = toLsmError(thrown, operation);
        if (this.#stopped) throw stoppedError(operation);
        if (!isRetryable(error)) throw error;
        failed(error);
        await this.pause(delayMs);
      }
    }
  }

  /** Ends all current delays early. */
  wake(): void {
    for (const [wake, timer] of this.#waiting) {
      timer.cancel();
      wake();
    }
    this.#waiting.clear();
  }

  /** Ends all current and future delays. */
  stop(): void {
    this.#stopped = true;
    this.wake();
  }

  /** Waits for `delayMs`, or until {@link Retrier.wake} or {@link Retrier.stop} is called. */
  pause(delayMs: number): Promise<void> {
    if (this.#stopped) return Promise.resolve();
    return new Promise((resolve) => {
      const timer = this.#clock.setTimer(
        delayMs,
        () => {
          this.#waiting.delete(resolve);
          resolve();
        },
        { unref: true },
      );
      this.#waiting.set(resolve, timer);
    });
  }
}

const stoppedError = (operation: string): LsmError =>
  new LsmError('LSM_CANCELLED', `${operation}: the database is closing.`);

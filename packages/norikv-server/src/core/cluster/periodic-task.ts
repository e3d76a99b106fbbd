import type { Clock, TimerHandle } from 'nori-io';
import { asNodeError } from '../../domain/node-error.js';
import type { Logger } from '../../ports/logger.js';

/** The delay before a rerun that was requested during a run. Changes come in bursts, which the delay batches. */
const SOON_MS = 50;

export interface PeriodicTaskDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
}

/** A task that runs at an interval and on each {@link PeriodicTask.wake}. Runs never overlap. Failures are retried. */
export abstract class PeriodicTask {
  readonly #deps: PeriodicTaskDependencies;
  readonly #what: string;
  readonly #intervalMs: number;
  #timer: TimerHandle | undefined;
  #running = false;
  /** `wake` was called during the current run. */
  #again = false;
  #closed = false;
  #lastLogged = '';

  /** @param what names the task in the log */
  constructor(deps: PeriodicTaskDependencies, what: string, intervalMs: number) {
    this.#deps = deps;
    this.#what = what;
    this.#intervalMs = intervalMs;
  }

  protected abstract runOnce(): Promise<void>;

  protected get isClosed(): boolean {
    return this.#closed;
  }

  /** Runs the task now, or again after the current run, and then at the interval. */
  wake(): void {
    if (this.#closed) return;
    if (this.#running) {
      this.#again = true;
      return;
    }
    this.#timer?.cancel();
    this.#running = true;
    void this.runOnce()
      .catch((error: unknown) => this.#logFailure(error))
      .finally(() => {
        this.#running = false;
        if (this.#closed) return;
        const delayMs = this.#again ? SOON_MS : this.#intervalMs;
        this.#again = false;
        this.#timer = this.#deps.clock.setTimer(delayMs, () => this.wake(), { unref: true });
      });
  }

  #logFailure(cause: unknown): void {
    const err = asNodeError(cause);
    if (this.#closed || this.#lastLogged === err.message) return;
    this.#lastLogged = err.message;
    this.#deps.logger.debug({ err }, `${this.#what} failed and will be retried`);
  }

  close(): void {
    this.#closed = true;
    this.#timer?.cancel();
  }
}

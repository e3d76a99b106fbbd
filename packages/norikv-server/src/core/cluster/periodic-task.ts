import type { Clock, TimerHandle } from 'nori-io';
import { asNodeError } from '../../domain/node-error.js';
import type { Logger } from '../../ports/logger.js';

/** The delay before a rerun that was requested during a run. Changes come in bursts, which the delay batches. */
const RERUN_DELAY_MS = 50;

export interface PeriodicTaskDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
}

/** A task that runs at an interval and on each {@link PeriodicTask.wake}. Runs never overlap. Failures are retried. */
export abstract class PeriodicTask {
  readonly #deps: PeriodicTaskDependencies;
  readonly #name: string;
  readonly #intervalMs: number;
  #timer: TimerHandle | undefined;
  #running = false;
  /** `wake` was called during the current run. */
  #isRerunRequested = false;
  #closed = false;
  #lastLogged = '';

  /** @param name names the task in the log */
  constructor(deps: PeriodicTaskDependencies, name: string, intervalMs: number) {
    this.#deps = deps;
    this.#name = name;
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
      this.#isRerunRequested = true;
      return;
    }
    this.#timer?.cancel();
    this.#running = true;
    void this.runOnce()
      .catch((error: unknown) => this.#logFailure(error))
      .finally(() => {
        this.#running = false;
        if (this.#closed) return;
        const delayMs = this.#isRerunRequested ? RERUN_DELAY_MS : this.#intervalMs;
        this.#isRerunRequested = false;
        this.#timer = this.#deps.clock.setTimer(delayMs, () => this.wake(), { unref: true });
      });
  }

  #logFailure(cause: unknown): void {
    const err = asNodeError(cause);
    if (this.#closed || this.#lastLogged === err.message) return;
    this.#lastLogged = err.message;
    this.#deps.logger.debug({ err }, `${this.#name} failed and will be retried`);
  }

  close(): void {
    this.#closed = true;
    this.#timer?.cancel();
  }
}

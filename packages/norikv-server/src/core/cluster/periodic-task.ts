// Looks after something now, at intervals, and whenever something has changed; never twice at a time. What fails is tried again.
import type { Clock, TimerHandle } from 'nori-io';
import { asNodeError } from '../../domain/node-error.js';
import type { Logger } from '../../ports/logger.js';

/** After changes that came while it was looked. Not at once: they come in swarms. */
const SOON_MS = 50;

/** What every upkeep needs. */
export interface PeriodicTaskDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
}

export abstract class PeriodicTask {
  readonly #deps: PeriodicTaskDependencies;
  readonly #what: string;
  readonly #intervalMs: number;
  #timer: TimerHandle | undefined;
  #running = false;
  /** Something has changed while it was looked. */
  #again = false;
  #closed = false;
  #lastLogged = '';

  /** @param what for the log: `… could not be looked after` */
  constructor(deps: PeriodicTaskDependencies, what: string, intervalMs: number) {
    this.#deps = deps;
    this.#what = what;
    this.#intervalMs = intervalMs;
  }

  /** Sees what there is to do, and does it. */
  protected abstract runOnce(): Promise<void>;

  protected get isClosed(): boolean {
    return this.#closed;
  }

  /** Looks now, or once more when it is done; and from then on at intervals. */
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
    this.#deps.logger.debug({ err }, `${this.#what} could not be looked after; trying again`);
  }

  close(): void {
    this.#closed = true;
    this.#timer?.cancel();
  }
}

import type { DriverClock } from '../multi/ports.js';

const SILENT_INTERVALS_MAX = 4;

/**
 * Detects a dead connection, for which TCP alone may take a quarter of an hour. TCP keepalive does not help, because it
 * does not run while data is unacknowledged.
 *
 * It counts intervals rather than milliseconds. So a node whose own event loop was blocked does not blame its peers: it
 * reads their data between two intervals.
 */
export class Keepalive {
  /** Set this whenever bytes are read. */
  heard = true;
  readonly #clock: DriverClock;
  readonly #intervalMs: number;
  readonly #onInterval: () => void;
  readonly #onSilent: () => void;
  #silent = 0;
  #timer: { cancel(): void } | undefined;

  /** @param onInterval called when this side should send a keepalive */
  constructor(clock: DriverClock, intervalMs: number, onInterval: () => void, onSilent: () => void) {
    this.#clock = clock;
    this.#intervalMs = intervalMs;
    this.#onInterval = onInterval;
    this.#onSilent = onSilent;
    this.#arm();
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #arm(): void {
    this.#timer = this.#clock.setTimer(this.#intervalMs, () => this.#interval(), { unref: true });
  }

  #interval(): void {
    this.#silent = this.heard ? 0 : this.#silent + 1;
    this.heard = false;
    this.#arm();
    if (this.#silent >= SILENT_INTERVALS_MAX) {
      this.stop();
      this.#onSilent();
      return;
    }
    this.#onInterval();
  }
}

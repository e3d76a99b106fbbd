import type { LeaseClock } from './lease-clock.js';

/** Each process counts from a random origin above this, so that it never mistakes another's timestamps for its own. */
const ORIGIN_MIN = 2 ** 50;

/**
 * Bounds the age of a frame without comparing two clocks (docs/formats/raft-frame.md). Each frame carries its sender's
 * clock and echoes the last clock received from the other side. A node that sees its own timestamp echoed knows that
 * the frame was started after that time.
 */
export class EchoClock {
  readonly #clock: LeaseClock;
  readonly #origin: number;

  constructor(clock: LeaseClock, random: () => number) {
    this.#clock = clock;
    this.#origin = ORIGIN_MIN + Math.floor(random() * 2 * ORIGIN_MIN);
  }

  /** The timestamp to send. */
  now(): number {
    return this.#origin + Math.floor(this.#clock.leaseNowMs());
  }

  /** Converts an echo to the lease clock. Undefined if there is no echo or it belongs to another process. */
  timeOf(echo: number): number | undefined {
    const ms = echo - this.#origin;
    return ms >= 0 && ms <= this.#clock.leaseNowMs() ? ms : undefined;
  }
}

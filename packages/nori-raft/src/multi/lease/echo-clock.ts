// How old is what another node said? Frames carry the clock of their sender, and give back the last clock that came the other way: who sees
// its own time again knows that the frame was begun after it. No two clocks are ever compared (docs/formats/raft-frame.md).
import type { LeaseClock } from './lease-clock.js';

/** Times are counted from a number that each process draws from this one on, so that none is taken for that of another process. */
const ORIGIN_MIN = 2 ** 50;

export class EchoClock {
  readonly #clock: LeaseClock;
  readonly #origin: number;

  constructor(clock: LeaseClock, random: () => number) {
    this.#clock = clock;
    this.#origin = ORIGIN_MIN + Math.floor(random() * 2 * ORIGIN_MIN);
  }

  /** What is sent. */
  now(): number {
    return this.#origin + Math.floor(this.#clock.leaseNowMs());
  }

  /** The time on the clock of leases that has come back; undefined: none, or that of another process. */
  timeOf(echo: number): number | undefined {
    const ms = echo - this.#origin;
    return ms >= 0 && ms <= this.#clock.leaseNowMs() ? ms : undefined;
  }
}

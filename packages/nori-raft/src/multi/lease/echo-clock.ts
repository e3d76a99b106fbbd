import type { LeaseClock } from './lease-clock.js';
import { type LatestLeaseEnd, PROMISE_PARTS } from './lease-end.js';

/** Timestamps from here on state a promise. A lower one asks for the whole election timeout. */
export const STAMP_MIN = 2 ** 52;
/** The time in a timestamp wraps here. */
const TIME_END = STAMP_MIN / PROMISE_PARTS;

/** The promise that a frame with this timestamp asks for, as a fraction of the election timeout. */
export const promiseOf = (stamp: number): number =>
  stamp < STAMP_MIN ? 1 : ((stamp % PROMISE_PARTS) + 1) / PROMISE_PARTS;

/**
 * Bounds the age of a frame without comparing two clocks (docs/formats/raft-frame.md). Each frame carries its sender's
 * clock and echoes the last clock received from the other side. A node that sees its own timestamp echoed knows that
 * the frame was started after that time.
 *
 * The lowest bits of a timestamp hold the frame's promise.
 */
export class EchoClock {
  readonly #clock: LeaseClock;
  readonly #latestLeaseEnd: LatestLeaseEnd;
  /** Random, so that a process does not mistake another's timestamps for its own. */
  readonly #origin: number;

  constructor(clock: LeaseClock, latestLeaseEnd: LatestLeaseEnd, random: () => number) {
    this.#clock = clock;
    this.#latestLeaseEnd = latestLeaseEnd;
    this.#origin = Math.floor(random() * TIME_END);
  }

  /** The timestamp of a frame that is complete, so that its promise covers all rounds in it. */
  now(): number {
    const leaseNowMs = this.#clock.leaseNowMs();
    const time = (this.#origin + Math.floor(leaseNowMs)) % TIME_END;
    return STAMP_MIN + time * PROMISE_PARTS + (this.#latestLeaseEnd.promiseParts(leaseNowMs) - 1);
  }

  /** Converts an echo to the lease clock. Undefined if there is no echo or it belongs to another process. */
  timeOf(echo: number): number | undefined {
    if (echo < STAMP_MIN) return undefined;
    const ms = (Math.floor((echo - STAMP_MIN) / PROMISE_PARTS) - this.#origin + TIME_END) % TIME_END;
    return ms <= this.#clock.leaseNowMs() ? ms : undefined;
  }
}

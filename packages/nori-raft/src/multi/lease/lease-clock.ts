import type { DriverClock } from '../ports.js';

/** Wall time has millisecond resolution, so it can appear to gain and lose this much without drifting. */
export const WALL_STEP_MS = 2;

/**
 * The core's two clocks (MULTI-RAFT.md, "Leases").
 *
 * Promises not to vote use the monotonic clock. It may stop while the machine is suspended, which only keeps a promise
 * for longer. Leases use the lease clock, which advances between any two readings by the larger of the monotonic and
 * wall clock deltas, so a lease expires early rather than late.
 *
 * Whatever the wall clock gains on the monotonic clock is added permanently. Setting the wall clock back neither
 * subtracts anything nor offsets later gains.
 */
export class LeaseClock {
  readonly #clock: DriverClock;
  readonly #monotonicStartMs: number;
  readonly #wallStartMs: number;
  /** The largest lead of wall time over monotonic time since the wall clock was last set back. */
  #aheadMs = 0;
  #gainedMs = 0;

  constructor(clock: DriverClock) {
    this.#clock = clock;
    this.#monotonicStartMs = clock.monotonic();
    this.#wallStartMs = clock.now();
  }

  /** Monotonic milliseconds since creation. */
  nowMs(): number {
    return this.#clock.monotonic() - this.#monotonicStartMs;
  }

  /** Milliseconds since creation on the lease clock. Never decreases. */
  leaseNowMs(): number {
    const monotonicMs = this.nowMs();
    const aheadMs = this.#clock.now() - this.#wallStartMs - monotonicMs;
    if (aheadMs > this.#aheadMs) {
      this.#gainedMs += aheadMs - this.#aheadMs;
      this.#aheadMs = aheadMs;
    } else if (aheadMs < this.#aheadMs - WALL_STEP_MS) this.#aheadMs = aheadMs + WALL_STEP_MS;
    return monotonicMs + this.#gainedMs;
  }

  /** Upper bound of the lease clock. */
  leaseLatestMs(): number {
    return this.leaseNowMs() + WALL_STEP_MS;
  }

  /** Whether a lease certainly still holds. A sole voter's lease is infinite and needs no clock reading. */
  holds(expiresAtMs: number): boolean {
    return expiresAtMs === Number.POSITIVE_INFINITY || this.leaseLatestMs() < expiresAtMs;
  }
}

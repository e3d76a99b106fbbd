import type { ResolvedMultiOptions } from '../multi-options.js';

/** A node with more groups keeps the ordinary interval, because each round visits every group that it leads. */
const FAST_GROUPS_MAX = 128;
/** A node stays busy for this many election timeouts after a request. */
const BUSY_TIMEOUTS = 2;
/** The margin of a lease is at least this many times the longest recent delay. */
const DELAY_FACTOR = 3;

/**
 * Chooses how often a node sends heartbeats, and how long their leases last. After a crash, the groups have no leader
 * until the last lease has ended, so leases are as short as they can be without lapsing.
 *
 * A lease lasts until the next round, plus a margin in which that round is acknowledged. The margin grows with the
 * round trips to the followers and with this node's own stalls. A node whose leaders serve requests starts a round on
 * every tick; an idle one keeps `heartbeatMs`.
 *
 * No choice here affects safety; see `LeaseHorizon`. A lease that lapses costs a ReadIndex round, never an election.
 */
export class HeartbeatPace {
  /** Set when a leader on this node gets a request. */
  hasRequest = false;
  /** Whether all leaders start a round on this tick, whatever their own timers say. */
  isRoundDue = false;
  /** The length of the leases of this tick's rounds, before the limit of the election timeout. */
  leaseMs = Number.POSITIVE_INFINITY;
  readonly #options: ResolvedMultiOptions;
  /** Halves a delay's weight in one election timeout. */
  readonly #decay: number;
  #delayMs = 0;
  #busyTicks = 0;
  #isFast = false;

  constructor(options: ResolvedMultiOptions) {
    this.#options = options;
    this.#decay = 0.5 ** (1 / options.electionTicks);
  }

  /** Records the round trip of a heartbeat, or how late a tick was. */
  noteDelay(ms: number): void {
    if (ms > this.#delayMs) this.#delayMs = Math.min(ms, this.#options.electionTimeoutMs / DELAY_FACTOR);
  }

  tick(groupCount: number): void {
    const { tickMs, heartbeatMs, electionTicks, leaseMarginMs, leaseMsMax } = this.#options;
    this.#busyTicks = this.hasRequest ? BUSY_TIMEOUTS * electionTicks : Math.max(0, this.#busyTicks - 1);
    this.hasRequest = false;
    const marginMs = Math.max(leaseMarginMs, DELAY_FACTOR * this.#delayMs);
    this.#delayMs *= this.#decay;
    const isFast = this.#busyTicks > 0 && groupCount <= FAST_GROUPS_MAX && tickMs + marginMs < leaseMsMax;
    // The last of the frequent rounds has a lease that lasts until the first ordinary one.
    this.isRoundDue = isFast || this.#isFast;
    this.#isFast = isFast;
    this.leaseMs = (isFast ? tickMs : heartbeatMs) + marginMs;
  }
}

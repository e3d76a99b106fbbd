import type { ResolvedMultiOptions } from '../multi-options.js';

/** A node with more groups keeps the ordinary interval, because each round visits every group that it leads. */
const FAST_GROUPS_MAX = 128;
/** A node stays busy for this many election timeouts after a request. */
const BUSY_TIMEOUTS = 2;
/** The usual delay is the third longest of the last eight, so that a single stall does not slow a failover. */
const DELAYS = 8;
const DELAYS_IGNORED = 2;
/** The margin of a lease grows by this many times the usual delay. */
const DELAY_FACTOR = 2;

/**
 * Chooses how often a node sends heartbeats, and how long their leases last. After a crash, the groups have no leader
 * until the last lease has ended, so leases are as short as they can be without lapsing.
 *
 * A lease lasts until the next round, plus a margin in which that round is acknowledged. The margin grows with the
 * round trips to the followers and with this node's own stalls. A node whose leaders serve requests starts a round on
 * every tick; an idle one keeps `heartbeatMs`.
 *
 * No choice here affects safety; see `LatestLeaseEnd`. A lease that lapses costs a ReadIndex round, never an election.
 */
export class HeartbeatPace {
  /** Set when a leader on this node gets a request. */
  hasRequest = false;
  /** Whether all leaders start a round on this tick, whatever their own timers say. */
  isRoundDue = false;
  /** The length of the leases of this tick's rounds, before the limit of the election timeout. */
  leaseMs = Number.POSITIVE_INFINITY;
  readonly #options: ResolvedMultiOptions;
  /** A ring with the longest delay of each recent tick that saw a response. */
  readonly #delaysMs = new Float64Array(DELAYS);
  readonly #sortedMs = new Float64Array(DELAYS);
  #delayCount = 0;
  /** The longest delay that is not in the ring yet. */
  #delayMs = 0;
  #hasResponse = false;
  #busyTicks = 0;
  #isFast = false;

  constructor(options: ResolvedMultiOptions) {
    this.#options = options;
  }

  /** Records the round trip of a heartbeat. */
  noteResponse(ms: number): void {
    this.#delayMs = Math.max(this.#delayMs, ms);
    this.#hasResponse = true;
  }

  /** @param lateMs how long after its time the tick runs */
  tick(groupCount: number, lateMs: number): void {
    const { tickMs, heartbeatMs, electionTicks, leaseMarginMs, leaseMsMax } = this.#options;
    this.#busyTicks = this.hasRequest ? BUSY_TIMEOUTS * electionTicks : Math.max(0, this.#busyTicks - 1);
    this.hasRequest = false;
    const marginMs = leaseMarginMs + DELAY_FACTOR * this.#usualDelayMs(lateMs);
    const isFast = this.#busyTicks > 0 && groupCount <= FAST_GROUPS_MAX && tickMs + marginMs < leaseMsMax;
    // The last of the frequent rounds has a lease that lasts until the first ordinary one.
    this.isRoundDue = isFast || this.#isFast;
    this.#isFast = isFast;
    this.leaseMs = (isFast ? tickMs : heartbeatMs) + marginMs;
  }

  #usualDelayMs(lateMs: number): number {
    this.#delayMs = Math.max(this.#delayMs, lateMs);
    if (this.#hasResponse) {
      this.#delaysMs[this.#delayCount++ % DELAYS] = this.#delayMs;
      this.#delayMs = 0;
      this.#hasResponse = false;
      this.#sortedMs.set(this.#delaysMs);
      this.#sortedMs.sort();
    }
    return this.#sortedMs[DELAYS - 1 - DELAYS_IGNORED]!;
  }
}

/** A frame states its promise in this many parts of the election timeout. */
export const PROMISE_PARTS = 64;

/**
 * The time at which the last lease of this node ends, on its lease clock (docs/rules.md, 1).
 *
 * A follower's promise not to vote must outlast every lease that rests on it. Asking for the length of the current
 * lease would fail when leases get shorter: a round with a long lease may rest on a follower that lost its frame and
 * acknowledged a later one, which asked for little.
 *
 * So each heartbeat round of each group moves this time forward, never back, and its lease ends there. Each frame asks
 * its receiver not to vote until then. Whatever a follower has received after a round began, it therefore keeps that
 * round's lease safe, however the length of leases changes and whichever frames are lost.
 */
export class LatestLeaseEnd {
  readonly #maxMs: number;
  #leaseMs: number;
  #endMs = 0;

  /** @param maxMs the lease that a promise of one election timeout covers, at the largest clock drift */
  constructor(maxMs: number) {
    this.#maxMs = maxMs;
    this.#leaseMs = maxMs;
  }

  get leaseMs(): number {
    return this.#leaseMs;
  }

  /** Sets the length of the next rounds' leases. */
  setLease(leaseMs: number): void {
    this.#leaseMs = Math.min(leaseMs, this.#maxMs);
  }

  /** The end of the lease of a round that starts now. It never falls. */
  readonly extend = (startMs: number): number => {
    this.#endMs = Math.max(this.#endMs, startMs + this.#leaseMs);
    return this.#endMs;
  };

  /** The promise that a frame sent after `leaseNowMs` needs: 1 to {@link PROMISE_PARTS} parts. */
  promiseParts(leaseNowMs: number): number {
    const parts = Math.ceil(((this.#endMs - leaseNowMs) / this.#maxMs) * PROMISE_PARTS);
    return Math.min(Math.max(parts, 1), PROMISE_PARTS);
  }
}

const MEAN_GAIN = 1 / 8;
const DEVIATION_GAIN = 1 / 4;
const DEVIATIONS = 4;
/** Hedging during a GC pause or on an overloaded host would only add load, so shorter delays are ignored. */
const HEDGE_DELAY_MIN_MS = 50;
/** Used until the first sample. */
const HEDGE_DELAY_INITIAL_MS = 100;

/** Estimates a node's read latency from the smoothed mean and mean deviation, as TCP does (RFC 6298). */
export class RttEstimator {
  #meanMs = -1;
  #deviationMs = 0;

  /** Records the latency of one read. */
  observe(ms: number): void {
    if (this.#meanMs < 0) {
      this.#meanMs = ms;
      this.#deviationMs = ms / 2;
      return;
    }
    const error = ms - this.#meanMs;
    this.#deviationMs += DEVIATION_GAIN * (Math.abs(error) - this.#deviationMs);
    this.#meanMs += MEAN_GAIN * error;
  }

  /** A read that has been in flight for longer than this is unusually slow. */
  get hedgeDelayMs(): number {
    if (this.#meanMs < 0) return HEDGE_DELAY_INITIAL_MS;
    return Math.max(HEDGE_DELAY_MIN_MS, this.#meanMs + DEVIATIONS * this.#deviationMs);
  }
}

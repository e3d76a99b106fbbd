const MEAN_SHARE = 1 / 8;
const DEVIATION_SHARE = 1 / 4;
const DEVIATIONS = 4;
/** Hedging during a GC pause or on an overloaded host would only add load, so shorter delays are ignored. */
const PATIENCE_MIN_MS = 50;
/** Used until the first sample. */
const PATIENCE_FIRST_MS = 100;

/** Estimates a node's read latency from the smoothed mean and mean deviation, as TCP does (RFC 6298). */
export class AnswerTime {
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
    this.#deviationMs += DEVIATION_SHARE * (Math.abs(error) - this.#deviationMs);
    this.#meanMs += MEAN_SHARE * error;
  }

  /** A read that has been in flight for longer than this is unusually slow. */
  get patienceMs(): number {
    if (this.#meanMs < 0) return PATIENCE_FIRST_MS;
    return Math.max(PATIENCE_MIN_MS, this.#meanMs + DEVIATIONS * this.#deviationMs);
  }
}

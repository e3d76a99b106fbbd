const SCORE_MAX = 7;

/** Lifeguard's local health multiplier: a score from 0 (healthy) to 7 for how slow this node seems to be. */
export class LocalHealth {
  #score = 0;
  readonly #enabled: boolean;

  constructor(enabled: boolean) {
    this.#enabled = enabled;
  }

  get score(): number {
    return this.#score;
  }

  /** Multiplier for the probe interval and timeout. */
  get factor(): number {
    return this.#score + 1;
  }

  /** Adds `delta` to the score. Positive means less healthy. */
  change(delta: number): void {
    if (this.#enabled) this.#score = Math.min(SCORE_MAX, Math.max(0, this.#score + delta));
  }
}

export interface CooldownLimits {
  readonly minMs: number;
  readonly maxMs: number;
  /** A fault within this time after the end of the last cooldown doubles the next one. */
  readonly relapseMs: number;
}

/** The time that a node must be well after a fault. It doubles with each relapse, so that leaders do not flap. */
export class Cooldown {
  readonly #limits: CooldownLimits;
  #durationMs = 0;
  #endMs = Number.NEGATIVE_INFINITY;

  constructor(limits: CooldownLimits) {
    this.#limits = limits;
  }

  /** Whether the latest fault was a relapse. */
  get isDoubled(): boolean {
    return this.#durationMs > this.#limits.minMs;
  }

  isRunning(nowMs: number): boolean {
    return nowMs < this.#endMs;
  }

  /** A new fault has begun. */
  start(nowMs: number): void {
    const { minMs, maxMs, relapseMs } = this.#limits;
    this.#durationMs = nowMs - this.#endMs <= relapseMs ? Math.min(2 * this.#durationMs, maxMs) : minMs;
    this.extend(nowMs);
  }

  /** The fault still lasts. */
  extend(nowMs: number): void {
    this.#endMs = nowMs + this.#durationMs;
  }
}

import type { Clock, TimerHandle } from 'nori-io';

/** Delay is paid in pauses of at least this length, so that held writes proceed in batches. */
const PAUSE_MS_MIN = 4;
/** The longest pause. The rest of a very large batch's delay is forgiven. */
const PAUSE_MS_MAX = 250;
/** Time without writes that counts towards later ones. It also makes up for late timers. */
const CREDIT_MS = 20;
/** Limits the delay to 19 times the cost, so that writers never stop completely before the stall. */
const PRESSURE_MAX = 0.95;

/**
 * The delay per written byte at a pressure from 0 (no backlog) to 1 (a stall). It equals `costMsPerByte` at 0.5. The
 * curve covers a wide range of rates, so the backlog settles where writers match the background work even if the cost
 * is only a rough estimate.
 */
export const delayMsPerByte = (pressure: number, costMsPerByte: number): number => {
  const limited = Math.min(PRESSURE_MAX, Math.max(0, pressure));
  return (costMsPerByte * limited) / (1 - limited);
};

/** Limits the write rate with short pauses. Writes are charged after they are applied. */
export class WriteThrottle {
  readonly #clock: Clock;
  readonly #resumed: (pausedMs: number) => void;
  #msPerByte = 0;
  /** The time at which the bytes written so far are within the rate. */
  #paidUntilMs = 0;
  #pausedAtMs = 0;
  #timer: TimerHandle | undefined;

  /** @param resumed called at the end of each pause */
  constructor(clock: Clock, resumed: (pausedMs: number) => void) {
    this.#clock = clock;
    this.#resumed = resumed;
  }

  get isPaused(): boolean {
    return this.#timer !== undefined;
  }

  /** Sets the rate. 0 removes the limit and ends a pause. */
  setDelay(msPerByte: number): void {
    this.#msPerByte = msPerByte;
    if (msPerByte > 0) return;
    this.#paidUntilMs = Number.NEGATIVE_INFINITY;
    if (this.#timer !== undefined) this.#resume();
  }

  /** Charges applied bytes, and starts a pause if writers are ahead of the rate. */
  charge(bytes: number): void {
    if (this.#msPerByte === 0) return;
    const nowMs = this.#clock.monotonic();
    const dueMs = Math.max(this.#paidUntilMs, nowMs - CREDIT_MS) + bytes * this.#msPerByte;
    this.#paidUntilMs = Math.min(dueMs, nowMs + PAUSE_MS_MAX);
    const aheadMs = this.#paidUntilMs - nowMs;
    if (aheadMs < PAUSE_MS_MIN || this.#timer !== undefined) return;
    this.#pausedAtMs = nowMs;
    this.#timer = this.#clock.setTimer(Math.ceil(aheadMs), () => this.#resume());
  }

  #resume(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#resumed(this.#clock.monotonic() - this.#pausedAtMs);
  }
}

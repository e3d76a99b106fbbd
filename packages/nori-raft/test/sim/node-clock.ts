// The clocks of one machine. The monotonic clock has its own rate and stops while the machine is suspended. The wall
// clock keeps running then, and may jump forward.

/** The lowest rate that keeps any two clocks within `maxDrift`. The highest rate is as far above 1. */
export const slowestRate = (maxDrift: number): number => Math.sqrt(1 - maxDrift) * 1.0001;

export class NodeClock {
  #rate: number;
  #sinceMs = 0;
  #monotonicMs: number;
  /** Wall time minus monotonic time, at `#sinceMs`. */
  #wallAheadMs: number;
  #suspended = false;

  constructor(rate: number, startMs: number, wallAheadMs: number) {
    this.#rate = rate;
    this.#monotonicMs = startMs;
    this.#wallAheadMs = wallAheadMs;
  }

  monotonicMs(nowMs: number): number {
    return this.#suspended ? this.#monotonicMs : this.#monotonicMs + (nowMs - this.#sinceMs) * this.#rate;
  }

  /** How far wall time is ahead of monotonic time. It grows with suspends and wall clock jumps. */
  wallAheadMs(nowMs: number): number {
    return this.#suspended ? this.#wallAheadMs + (nowMs - this.#sinceMs) * this.#rate : this.#wallAheadMs;
  }

  /** The simulation time in which this clock advances by `ownMs`. */
  realMs(ownMs: number): number {
    return ownMs / this.#rate;
  }

  setRate(nowMs: number, rate: number): void {
    this.#settle(nowMs);
    this.#rate = rate;
  }

  setWallForward(byMs: number): void {
    this.#wallAheadMs += byMs;
  }

  suspend(nowMs: number): void {
    this.#settle(nowMs);
    this.#suspended = true;
  }

  resume(nowMs: number): void {
    this.#settle(nowMs);
    this.#suspended = false;
  }

  #settle(nowMs: number): void {
    const monotonicMs = this.monotonicMs(nowMs);
    this.#wallAheadMs = this.wallAheadMs(nowMs);
    this.#monotonicMs = monotonicMs;
    this.#sinceMs = nowMs;
  }
}

/**
 * The lease clock: monotonic time plus whatever the wall clock has gained through suspends and jumps. It errs on the
 * fast side, because a lease must not outlive the promises that it depends on.
 */
export class SimLeaseClock {
  readonly #clock: NodeClock;
  #ahead: number;
  #gainedMs = 0;

  constructor(clock: NodeClock, nowMs: number) {
    this.#clock = clock;
    this.#ahead = clock.wallAheadMs(nowMs);
  }

  /** What `nowMs` would return, without side effects. */
  peek(nowMs: number): number {
    const gainedMs = Math.max(0, this.#clock.wallAheadMs(nowMs) - this.#ahead);
    return this.#clock.monotonicMs(nowMs) + this.#gainedMs + gainedMs;
  }

  nowMs(nowMs: number): number {
    const ahead = this.#clock.wallAheadMs(nowMs);
    if (ahead > this.#ahead) this.#gainedMs += ahead - this.#ahead;
    this.#ahead = ahead;
    return this.#clock.monotonicMs(nowMs) + this.#gainedMs;
  }
}

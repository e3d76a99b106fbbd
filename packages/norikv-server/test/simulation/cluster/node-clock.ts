// The clock of one simulated process. It has its own wall time. Its timers wait while the process is paused and never
// fire after it has ended.
import type { Clock, TimerHandle } from 'nori-io';
import type { Rng, VirtualClock } from 'nori-testkit';

export class NodeClock implements Clock {
  readonly #base: VirtualClock;
  #wallOffsetMs: number;
  #isAlive = true;
  /** The callbacks that became due during a pause, by connection. Undefined while the process runs. */
  #waiting: Map<string, (() => void)[]> | undefined;
  /** The base's monotonic time at which both clocks stopped. Undefined while they run. */
  #stoppedAtMs: number | undefined;
  /** How long both clocks have been stopped in all. */
  #lostMs = 0;

  constructor(base: VirtualClock, wallOffsetMs: number) {
    this.#base = base;
    this.#wallOffsetMs = wallOffsetMs;
  }

  now(): number {
    return this.#base.now() + this.#wallOffsetMs - this.#behindMs;
  }

  monotonic(): number {
    return this.#base.monotonic() - this.#behindMs;
  }

  get #behindMs(): number {
    return this.#lostMs + (this.#stoppedAtMs === undefined ? 0 : this.#base.monotonic() - this.#stoppedAtMs);
  }

  setTimer(delayMs: number, fn: () => void, options?: { readonly unref?: boolean }): TimerHandle {
    let isCancelled = false;
    const dueMs = this.monotonic() + delayMs;
    const fire = (): void => {
      if (isCancelled) return;
      const leftMs = this.#lostMs > 0 ? dueMs - this.monotonic() : 0;
      if (leftMs < 1) fn();
      else timer = this.#base.setTimer(leftMs, () => this.run(fire), options);
    };
    let timer = this.#base.setTimer(delayMs, () => this.run(fire), options);
    return {
      cancel: () => {
        isCancelled = true;
        timer.cancel();
      },
    };
  }

  nextTurn(fn: () => void): void {
    this.#base.nextTurn(() => this.run(fn));
  }

  /**
   * Runs `fn` in the process: at once, after the pause if it is paused, or never if it has ended.
   * @param over the connection that triggers `fn`; omitted for a timer
   */
  run(fn: () => void, over = ''): void {
    if (!this.#isAlive) return;
    if (this.#waiting === undefined) {
      fn();
      return;
    }
    const before = this.#waiting.get(over);
    if (before === undefined) this.#waiting.set(over, [fn]);
    else before.push(fn);
  }

  jumpWallTime(deltaMs: number): void {
    this.#wallOffsetMs += deltaMs;
  }

  get isPaused(): boolean {
    return this.#waiting !== undefined;
  }

  /** @param stopsClocks as on a suspended virtual machine, neither clock counts the pause */
  stop(stopsClocks = false): void {
    this.#waiting ??= new Map();
    if (stopsClocks) this.#stoppedAtMs ??= this.#base.monotonic();
  }

  /** Both clocks make up for the time in which they were stopped. */
  catchUp(): void {
    this.#lostMs = 0;
  }

  /**
   * Resumes the process. As with a real event loop, the connections and the timers are served in any order, and the
   * callbacks of each run in their own order.
   */
  resume(rng: Rng): void {
    const waiting = this.#waiting ?? new Map<string, (() => void)[]>();
    this.#waiting = undefined;
    this.#lostMs = this.#behindMs;
    this.#stoppedAtMs = undefined;
    for (const [over, fns] of rng.shuffle([...waiting])) {
      // If the process is paused again meanwhile, these stay ahead of later arrivals on their connection.
      for (const fn of fns) this.#base.nextTurn(() => this.run(fn, over));
    }
  }

  get hasEnded(): boolean {
    return !this.#isAlive;
  }

  end(): void {
    this.#isAlive = false;
  }
}

/** The default of `max-clock-skew-ms`. */
const TOLERATED_SKEW_MS = 2000;

/** The range of clock offsets that nodes may legitimately have used. */
export class ClockSpread {
  #behindMs = 0;
  #aheadMs = 0;

  note(offsetMs: number): void {
    this.#behindMs = Math.max(this.#behindMs, -offsetMs);
    this.#aheadMs = Math.max(this.#aheadMs, offsetMs);
  }

  /** A minority's clock is far off. Nodes must not use it, but they tolerate a small skew. */
  noteWrongMinority(): void {
    this.note(TOLERATED_SKEW_MS / 2);
    this.note(-TOLERATED_SKEW_MS / 2);
  }

  /** The largest difference between any two clocks at any two times. */
  get ms(): number {
    return this.#behindMs + this.#aheadMs;
  }
}

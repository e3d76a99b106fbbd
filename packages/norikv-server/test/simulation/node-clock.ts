// The clock of one process in the world: its own wall time, and timers that end with the process and wait while it is stopped.
import type { Clock, TimerHandle } from 'nori-io';
import type { Rng, VirtualClock } from 'nori-testkit';

export class NodeClock implements Clock {
  readonly #world: VirtualClock;
  #wallOffsetMs: number;
  #isAlive = true;
  /** What was due while the process was stopped, by where it comes from; undefined: it runs. */
  #waiting: Map<string, (() => void)[]> | undefined;

  constructor(world: VirtualClock, wallOffsetMs: number) {
    this.#world = world;
    this.#wallOffsetMs = wallOffsetMs;
  }

  now(): number {
    return this.#world.now() + this.#wallOffsetMs;
  }

  monotonic(): number {
    return this.#world.monotonic();
  }

  setTimer(delayMs: number, fn: () => void, options?: { readonly unref?: boolean }): TimerHandle {
    let isCancelled = false;
    const timer = this.#world.setTimer(delayMs, () => this.run(() => isCancelled || fn()), options);
    return {
      cancel: () => {
        isCancelled = true;
        timer.cancel();
      },
    };
  }

  nextTurn(fn: () => void): void {
    this.#world.nextTurn(() => this.run(fn));
  }

  /**
   * Runs `fn` in the process: at once, when it goes on, or never if it has ended.
   * @param over the connection that it comes over; default: it is a timer of the process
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

  stop(): void {
    this.#waiting ??= new Map();
  }

  /**
   * The process goes on, with all that was due meanwhile in one turn after the other. Systems say which connections have something for it in any
   * order, and then all that one has is read. Timers may come before them or after.
   */
  goOn(rng: Rng): void {
    const waiting = this.#waiting ?? new Map<string, (() => void)[]>();
    this.#waiting = undefined;
    for (const [over, fns] of rng.shuffle([...waiting])) {
      // If the process is stopped again meanwhile, these stay ahead of what arrives later on their connection.
      for (const fn of fns) this.#world.nextTurn(() => this.run(fn, over));
    }
  }

  get hasEnded(): boolean {
    return !this.#isAlive;
  }

  /** The process has ended. */
  end(): void {
    this.#isAlive = false;
  }
}

/** The default of `max-clock-skew-ms`. */
const TOLERATED_SKEW_MS = 2000;

/** How far the time that nodes may use has been from the right time. */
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

  /** Between any two clocks, at any two times. */
  get ms(): number {
    return this.#behindMs + this.#aheadMs;
  }
}

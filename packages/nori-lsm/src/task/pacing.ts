// Pacing and rate limiting of background tasks.
import type { Clock } from 'nori-io';

/** Index of each task kind in {@link PaceController.shares}. */
export const PACED = { flush: 0, compact: 1 } as const;

/** Duty cycles without pressure. */
const FLUSH_PERCENT_MIN = 20;
const COMPACT_PERCENT_MIN = 25;
/** Flushes run at the minimum duty cycle until the active memtable is this full. */
const FILLED_MIN = 0.2;

/** How close writes are to a stall. */
export interface Pressure {
  /** Fill ratio of the active memtable, 0 to 1. */
  readonly filled: number;
  /** Sealed memtables, including the one being flushed. */
  readonly sealed: number;
  readonly l0Runs: number;
  readonly l0Trigger: number;
  readonly l0Slowdown: number;
  /** A caller is waiting for a flush, or writes are slowed for one. */
  readonly isAwaited: boolean;
}

/**
 * Sets the duty cycles of flushes and compactions for `paceBackground`. They are low without pressure and rise to 100%
 * before writes are slowed, which spreads disk and CPU use evenly instead of in bursts. The percentages are in shared
 * memory, so running tasks see each update. Unpaced, a task takes a core and the disk for a second, which nearly
 * doubles p95 write latency. Paced, a flush takes up to five times as long.
 */
export class PaceController {
  readonly shares = new Int32Array(new SharedArrayBuffer(8)).fill(100);

  set(pressure: Pressure): void {
    Atomics.store(this.shares, PACED.flush, flushPercent(pressure));
    Atomics.store(this.shares, PACED.compact, compactPercent(pressure));
  }
}

const flushPercent = ({ filled, sealed, isAwaited }: Pressure): number =>
  isAwaited || sealed > 1 ? 100 : between(FLUSH_PERCENT_MIN, (filled - FILLED_MIN) / (1 - FILLED_MIN));

const compactPercent = ({ l0Runs, l0Trigger, l0Slowdown }: Pressure): number =>
  l0Slowdown <= l0Trigger ? 100 : between(COMPACT_PERCENT_MIN, (l0Runs - l0Trigger) / (l0Slowdown - l0Trigger));

const between = (least: number, pressure: number): number =>
  Math.round(least + (100 - least) * Math.min(1, Math.max(0, pressure)));

/** Maximum unused time that the rate limiter carries over. */
const CREDIT_MS = 250;
/** Longest single wait, after which the limits are read again. */
const WAIT_MS_MAX = 50;

/** The clock of a task. `wait` returns undefined if the time has passed synchronously. */
export interface TaskClock {
  monotonic(): number;
  wait(ms: number): Promise<void> | undefined;
}

/**
 * Limits the average write rate of a compaction, with a small burst credit. While writes are slowed or stalled, the
 * limit is lifted and its debt is forgiven, because pausing would prolong that.
 */
export class RateLimiter {
  readonly #bytesPerMs: number;
  readonly #hurry: Int32Array | undefined;
  readonly #clock: TaskClock;
  /** The time at which the bytes written so far are within the rate. */
  #paidUntilMs: number;
  #bytes = 0;

  constructor(bytesPerSecond: number, hurry: Int32Array | undefined, clock: TaskClock) {
    this.#bytesPerMs = bytesPerSecond / 1000;
    this.#hurry = hurry;
    this.#clock = clock;
    this.#paidUntilMs = clock.monotonic();
  }

  /** How long to wait now, given the total `bytes` written; 0 for no wait. */
  dueMs(bytes: number): number {
    const nowMs = this.#clock.monotonic();
    const paid = this.#paidUntilMs + (bytes - this.#bytes) / this.#bytesPerMs;
    this.#bytes = bytes;
    const isUrgent = this.#hurry !== undefined && Atomics.load(this.#hurry, 0) !== 0;
    this.#paidUntilMs = isUrgent ? nowMs : Math.max(paid, nowMs - CREDIT_MS);
    return Math.min(WAIT_MS_MAX, Math.max(0, this.#paidUntilMs - nowMs));
  }
}

/** Minimum work between pauses, and the most that counts. A thread that waited for a CPU has already paused. */
const WORK_MS_MIN = 4;
const WORK_MS_MAX = 16;

/** Pauses a task so that it works for its share of the time. See {@link PaceController}. */
export class DutyCycle {
  readonly #shares: Int32Array;
  readonly #at: number;
  readonly #clock: TaskClock;
  #workingSinceMs: number;
  #pausedSinceMs: number | undefined;

  /** @param at the task's index in `shares` */
  constructor(shares: Int32Array, at: number, clock: TaskClock) {
    this.#shares = shares;
    this.#at = at;
    this.#clock = clock;
    this.#workingSinceMs = clock.monotonic();
  }

  /** How long to pause now; 0 for no pause. */
  dueMs(): number {
    const nowMs = this.#clock.monotonic();
    const pausedSinceMs = this.#pausedSinceMs ?? nowMs;
    const workedMs = Math.min(pausedSinceMs - this.#workingSinceMs, WORK_MS_MAX);
    if (workedMs < WORK_MS_MIN) return 0;
    const leftMs = workedMs * (100 / Atomics.load(this.#shares, this.#at) - 1) - (nowMs - pausedSinceMs);
    if (leftMs > 0) {
      this.#pausedSinceMs = pausedSinceMs;
      return Math.min(leftMs, WAIT_MS_MAX);
    }
    this.#pausedSinceMs = undefined;
    this.#workingSinceMs = nowMs;
    return 0;
  }
}

/** Waits on timers, so that other tasks on the thread can run. */
export const taskClock = (clock: Clock): TaskClock => ({
  monotonic: () => clock.monotonic(),
  wait: (ms) => new Promise((resolve) => clock.setTimer(ms, resolve)),
});

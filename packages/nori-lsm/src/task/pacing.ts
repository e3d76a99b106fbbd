// How much of the time flushes and compactions may work, for databases that pace them: little while nothing presses, and more the
// nearer writers are to having to wait. So they take the disk and the processor from whoever shares them thinly and all the time, not
// in bursts of all there is. Main thread and workers share the words; workers look again after every rest.
import type { Clock } from 'nori-io';

/** Where a kind of task finds its share. */
export const PACED = { flush: 0, compact: 1 } as const;

/** Of the time, while nothing presses. */
const FLUSH_PERCENT_MIN = 20;
const COMPACT_PERCENT_MIN = 25;
/** A flush need not hurry while the memtable that is written to is no fuller than that. */
const FILLED_MIN = 0.2;

/** What presses. */
export interface Pressure {
  /** How full the memtable is that is written to, 0 to 1. */
  readonly filled: number;
  /** Memtables that wait for their flush, the one being flushed among them. */
  readonly sealed: number;
  readonly l0Tables: number;
  readonly l0Trigger: number;
  readonly l0Stop: number;
  /** Somebody waits for a flush itself. */
  readonly isAwaited: boolean;
}

/** The shares, in percent, by {@link PACED}. */
export class PaceController {
  readonly shares = new Int32Array(new SharedArrayBuffer(8)).fill(100);

  set(pressure: Pressure): void {
    Atomics.store(this.shares, PACED.flush, flushPercent(pressure));
    Atomics.store(this.shares, PACED.compact, compactPercent(pressure));
  }
}

const flushPercent = ({ filled, sealed, isAwaited }: Pressure): number =>
  isAwaited || sealed > 1 ? 100 : between(FLUSH_PERCENT_MIN, (filled - FILLED_MIN) / (1 - FILLED_MIN));

const compactPercent = ({ l0Tables, l0Trigger, l0Stop }: Pressure): number =>
  l0Stop <= l0Trigger ? 100 : between(COMPACT_PERCENT_MIN, (l0Tables - l0Trigger) / (l0Stop - l0Trigger));

const between = (least: number, pressure: number): number =>
  Math.round(least + (100 - least) * Math.min(1, Math.max(0, pressure)));

/** Unused time that may be made up for. */
const CREDIT_MS = 250;
/** Longest single wait: then urgency is looked at again. */
const WAIT_MS_MAX = 50;

/** Time as a throttle needs it: how late it is, and how to let time pass (undefined: it has passed on the spot). */
export interface TaskClock {
  monotonic(): number;
  wait(ms: number): Promise<void> | undefined;
}

/** See the top of the file. */
export class RateLimiter {
  readonly #bytesPerMs: number;
  readonly #hurry: Int32Array | undefined;
  readonly #clock: TaskClock;
  /** The time at which what was written so far should have been written. */
  #paidUntilMs: number;
  #bytes = 0;

  constructor(bytesPerSecond: number, hurry: Int32Array | undefined, clock: TaskClock) {
    this.#bytesPerMs = bytesPerSecond / 1000;
    this.#hurry = hurry;
    this.#clock = clock;
    this.#paidUntilMs = clock.monotonic();
  }

  /** How long to wait now, 0 for not at all, when `bytes` have been written since the beginning. */
  dueMs(bytes: number): number {
    const nowMs = this.#clock.monotonic();
    const paid = this.#paidUntilMs + (bytes - this.#bytes) / this.#bytesPerMs;
    this.#bytes = bytes;
    const isUrgent = this.#hurry !== undefined && Atomics.load(this.#hurry, 0) !== 0;
    this.#paidUntilMs = isUrgent ? nowMs : Math.max(paid, nowMs - CREDIT_MS);
    return Math.min(WAIT_MS_MAX, Math.max(0, this.#paidUntilMs - nowMs));
  }
}

/** Work between two rests, and what counts of it: a thread that had to wait for the processor has rested already. */
const WORK_MS_MIN = 4;
const WORK_MS_MAX = 16;

/** Rests of a task that may work for a share of the time (see pace.ts). */
export class DutyCycle {
  readonly #shares: Int32Array;
  readonly #at: number;
  readonly #clock: TaskClock;
  #workingSinceMs: number;
  #pausedSinceMs: number | undefined;

  /** @param at which of `shares`, in percent, counts */
  constructor(shares: Int32Array, at: number, clock: TaskClock) {
    this.#shares = shares;
    this.#at = at;
    this.#clock = clock;
    this.#workingSinceMs = clock.monotonic();
  }

  /** How long to rest now, 0 for not at all. */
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

/** Waits by timers: others get their turn meanwhile. */
export const taskClock = (clock: Clock): TaskClock => ({
  monotonic: () => clock.monotonic(),
  wait: (ms) => new Promise((resolve) => clock.setTimer(ms, resolve)),
});

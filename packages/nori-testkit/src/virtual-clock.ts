import { checkOptions } from './check-options.js';
import { EventHeap } from './event-heap.js';

interface Timer {
  readonly fn: () => void;
  readonly unref: boolean;
  state: 'pending' | 'fired' | 'cancelled';
}

/** Options of {@link VirtualClock}. */
export interface VirtualClockOptions {
  /** Initial value of `now()`. Default: 2025-01-01T00:00:00Z. */
  readonly startMs?: number;
  /**
   * Between callbacks, promises get one real event loop iteration to settle. Return true to get another, as HTTP/2
   * needs between a request and its bytes. Default: never.
   */
  readonly needsTurn?: () => boolean;
}

/** Number of callbacks after which {@link VirtualClock.runUntilIdle} reports an endless loop. */
const CALLBACKS_MAX = 1_000_000;

/**
 * A manually advanced implementation of nori-io's `Clock`.
 *
 * `advance` and `runUntilIdle` run due callbacks synchronously, in time order. If the code under test awaits between
 * timers, use `advanceAsync` and `runUntilIdleAsync`, which let promises settle.
 */
export class VirtualClock {
  #elapsedMs = 0;
  #wallOffsetMs: number;
  /** Number of pending timers without `unref`. */
  #referenced = 0;
  readonly #timers = new EventHeap<Timer>();
  readonly #needsTurn: () => boolean;

  constructor(options: VirtualClockOptions = {}) {
    checkOptions('VirtualClock', options, ['startMs', 'needsTurn']);
    this.#wallOffsetMs = options.startMs ?? Date.UTC(2025, 0, 1);
    this.#needsTurn = options.needsTurn ?? (() => false);
  }

  /** Wall-clock time, milliseconds since the epoch (integer). */
  now(): number {
    return Math.floor(this.#wallOffsetMs + this.#elapsedMs);
  }

  /** Milliseconds since the clock was made. */
  monotonic(): number {
    return this.#elapsedMs;
  }

  /** Calls `fn` once, when time has moved on by `delayMs` (negative counts as 0). */
  setTimer(delayMs: number, fn: () => void, options?: { readonly unref?: boolean }): { cancel(): void } {
    return this.#schedule(Math.max(0, delayMs), fn, options?.unref === true);
  }

  /** Calls `fn` when the clock is next moved, if only by 0 ms. */
  nextTurn(fn: () => void): void {
    this.#schedule(0, fn, false);
  }

  /** Number of pending callbacks that {@link VirtualClock.runUntilIdle} would wait for. */
  get pending(): number {
    return this.#referenced;
  }

  /** Steps the wall clock only, as an administrator or NTP would. */
  jumpWallTime(deltaMs: number): void {
    this.#wallOffsetMs += deltaMs;
  }

  /**
   * Moves both clocks ahead at once, as if the machine had been paused. The timers that this makes due run late, in
   * their order, when the clock is next advanced.
   */
  skip(ms: number): void {
    this.#elapsedMs += ms;
  }

  /** Advances time by `ms`, running each due callback at its own time. */
  advance(ms: number): void {
    const until = this.#elapsedMs + ms;
    while (this.#runNext(until)) {}
    this.#elapsedMs = Math.max(this.#elapsedMs, until);
  }

  /** As {@link VirtualClock.advance}; promises settle before and after each callback. */
  async advanceAsync(ms: number): Promise<void> {
    const until = this.#elapsedMs + ms;
    do await this.#settle();
    while (this.#runNext(until));
    this.#elapsedMs = Math.max(this.#elapsedMs, until);
    await this.#settle();
  }

  /** Runs timers in order until only those with `unref` remain. */
  runUntilIdle(): void {
    for (let called = 0; this.#referenced > 0; called++) {
      assertNotEndless(called);
      this.#runNext(Infinity);
    }
  }

  /** As {@link VirtualClock.runUntilIdle}; promises settle before and after each callback. */
  async runUntilIdleAsync(): Promise<void> {
    await this.#settle();
    for (let called = 0; this.#referenced > 0; called++) {
      assertNotEndless(called);
      this.#runNext(Infinity);
      await this.#settle();
    }
  }

  #schedule(delayMs: number, fn: () => void, unref: boolean): { cancel(): void } {
    const timer: Timer = { fn, unref, state: 'pending' };
    this.#timers.push(this.#elapsedMs + delayMs, timer);
    if (!unref) this.#referenced++;
    return {
      cancel: () => {
        this.#end(timer, 'cancelled');
      },
    };
  }

  #end(timer: Timer, state: 'fired' | 'cancelled'): boolean {
    if (timer.state !== 'pending') return false;
    timer.state = state;
    if (!timer.unref) this.#referenced--;
    return true;
  }

  /** Lets every promise that can settle do so. */
  async #settle(): Promise<void> {
    do await new Promise((resolve) => setImmediate(resolve));
    while (this.#needsTurn());
  }

  /** Calls the earliest callback due at or before `until`. */
  #runNext(until: number): boolean {
    while ((this.#timers.nextAtMs ?? Infinity) <= until) {
      const due = this.#timers.pop();
      if (due === undefined) return false;
      if (!this.#end(due.item, 'fired')) continue;
      this.#elapsedMs = Math.max(this.#elapsedMs, due.atMs);
      due.item.fn();
      return true;
    }
    return false;
  }
}

function assertNotEndless(called: number): void {
  if (called >= CALLBACKS_MAX) {
    throw new Error(`Still not idle after ${CALLBACKS_MAX} callbacks: a timer keeps rearming itself.`);
  }
}

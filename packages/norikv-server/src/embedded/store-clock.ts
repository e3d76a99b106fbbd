import type { Clock, TimerHandle } from 'nori-io';

/** The period of the timer that shows that the event loop turns. */
const BEAT_MS = 50;
/** The most that one blocked stretch of the event loop counts for. */
export const BLOCK_MS_MAX = 100;
/** Node.js may fire a timer this much early. */
const EARLY_MS = 2;
const UNREF = { unref: true } as const;

/**
 * The time of an embedded node and its clients (docs/rules.md, 17).
 *
 * They share the program's event loop, so they are paused while it does synchronous work. For example, a program calls
 * `put` and then computes for 20 seconds. By the system's clock the put has timed out, and the program's lock has
 * expired, although nothing has failed and nobody else could have taken it. So:
 *
 * - The monotonic time, and with it every timer and deadline, advances by at most {@link BLOCK_MS_MAX} between two turns
 *   of the event loop.
 * - The wall clock, by which keys expire, is the system's. But it waits shortly before the expiry of a lock that the
 *   program holds, until that is renewed. Other operations wait meanwhile ({@link whenCurrent}), so none sees the lag.
 */
export class StoreClock implements Clock {
  readonly #system: Clock;
  #blockedMs = 0;
  /** Where the monotonic time stops until the next beat. */
  #limitMs = Number.POSITIVE_INFINITY;
  #beat: TimerHandle | undefined;
  readonly #holds = new Set<{ readonly atMs: number }>();
  /** No hold is earlier. Released holds count until the wall clock has reached this, which saves a search for each. */
  #heldAtMs = Number.POSITIVE_INFINITY;
  #waiting: (() => void)[] = [];

  constructor(system: Clock) {
    this.#system = system;
    this.#onBeat();
  }

  monotonic(): number {
    return Math.min(this.#system.monotonic() - this.#blockedMs, this.#limitMs);
  }

  now(): number {
    const nowMs = this.#system.now();
    if (nowMs <= this.#heldAtMs) return nowMs;
    this.#heldAtMs = Number.POSITIVE_INFINITY;
    for (const { atMs } of this.#holds) this.#heldAtMs = Math.min(this.#heldAtMs, atMs);
    return Math.min(nowMs, this.#heldAtMs);
  }

  setTimer(delayMs: number, fn: () => void, options?: { readonly unref?: boolean }): TimerHandle {
    const dueMs = this.monotonic() + delayMs;
    const fire = (): void => {
      const leftMs = dueMs - this.monotonic();
      if (leftMs < EARLY_MS) fn();
      else timer = this.#system.setTimer(leftMs, fire, options);
    };
    let timer = this.#system.setTimer(delayMs, fire, options);
    return { cancel: () => timer.cancel() };
  }

  nextTurn(fn: () => void): void {
    this.#system.nextTurn(fn);
  }

  /** Keeps the wall clock from passing `atMs`, until the returned function is called. */
  hold(atMs: number): () => void {
    const hold = { atMs: Math.max(atMs, this.now()) };
    this.#holds.add(hold);
    this.#heldAtMs = Math.min(this.#heldAtMs, hold.atMs);
    return () => {
      if (this.#holds.delete(hold)) this.#wake();
    };
  }

  /** How far the wall clock is behind the system's. */
  lagMs(): number {
    return this.#holds.size === 0 ? 0 : Math.max(0, this.#system.now() - this.now());
  }

  /** Calls `fn` in a later turn, once the wall clock has no lag. */
  whenCurrent(fn: () => void): void {
    this.#waiting.push(fn);
  }

  /** From now on the monotonic time is no longer limited. */
  close(): void {
    this.#beat?.cancel();
    this.#blockedMs = this.#system.monotonic() - this.monotonic();
    this.#limitMs = Number.POSITIVE_INFINITY;
  }

  #wake(): void {
    if (this.#waiting.length === 0 || this.lagMs() > 0) return;
    for (const fn of this.#waiting.splice(0)) this.nextTurn(fn);
  }

  readonly #onBeat = (): void => {
    const nowMs = this.#system.monotonic() - this.#blockedMs;
    this.#blockedMs += Math.max(0, nowMs - this.#limitMs);
    this.#limitMs = Math.min(nowMs, this.#limitMs) + BLOCK_MS_MAX;
    this.#beat = this.#system.setTimer(BEAT_MS, this.#onBeat, UNREF);
    // The system's clock may have been set back.
    this.#wake();
  };
}

/** The same time, with timers that never keep the process alive. A client's own timers do that while it has a call. */
export const withoutReferences = (clock: Clock): Clock => ({
  now: () => clock.now(),
  monotonic: () => clock.monotonic(),
  setTimer: (delayMs, fn) => clock.setTimer(delayMs, fn, UNREF),
  nextTurn: (fn) => clock.nextTurn(fn),
});

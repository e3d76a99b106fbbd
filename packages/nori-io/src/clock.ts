/** A pending timer. */
export interface TimerHandle {
  /** Does nothing if the timer has fired. */
  cancel(): void;
}

/**
 * Injected time. Components take a `Clock` instead of using `Date`, `performance` or timers, so that tests can run them
 * in virtual time. `systemClock` is the real implementation.
 */
export interface Clock {
  /** Wall-clock time, milliseconds since the epoch (integer). May jump. */
  now(): number;
  /** Monotonic time in milliseconds (fractional), from an arbitrary origin. */
  monotonic(): number;
  /** Calls `fn` once after `delayMs`, capped at about 24 days. With `unref`, it does not keep the process alive. */
  setTimer(delayMs: number, fn: () => void, options?: { readonly unref?: boolean }): TimerHandle;
  /** Calls `fn` after the pending I/O callbacks of this event loop iteration, like `setImmediate`. */
  nextTurn(fn: () => void): void;
}

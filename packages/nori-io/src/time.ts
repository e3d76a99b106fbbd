// Node's real timers and clocks, captured at load time for `systemClock` and the lock. Fake timers in a user's tests
// advance only on request, so waiting on them would hang.
import { performance } from 'node:perf_hooks';
import timers from 'node:timers';

/** Unwraps a fake installed earlier. @sinonjs/fake-timers (sinon, Jest, Vitest) keeps the original as `clock._name`. */
function original<T extends object>(found: T, name: string): T {
  const { clock } = found as { readonly clock?: Readonly<Record<string, T | undefined>> };
  return clock?.[`_${name}`] ?? found;
}

export const setTimeout = original(timers.setTimeout, 'setTimeout');
export const clearTimeout = original(timers.clearTimeout, 'clearTimeout');
export const setInterval = original(timers.setInterval, 'setInterval');
export const clearInterval = original(timers.clearInterval, 'clearInterval');
export const setImmediate = original(timers.setImmediate, 'setImmediate');

/** Wall-clock time, milliseconds since the epoch. */
export const { now } = original(Date, 'Date');

/** Monotonic time in milliseconds. The real `now` is on the prototype, so an own property is a fake. */
export const monotonic: () => number = Object.hasOwn(performance, 'now')
  ? () => process.uptime() * 1000
  : performance.now.bind(performance);

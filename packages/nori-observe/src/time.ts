// `nori-observe/time`: Node's real timers and clocks, captured at load time for networking components. Fake timers in a
// user's tests advance only on request, so a connection that waited on them would hang. Requires Node.
import { performance } from 'node:perf_hooks';
import process from 'node:process';
import timers from 'node:timers';

/** Unwraps a fake installed earlier. @sinonjs/fake-timers (sinon, Jest, Vitest) keeps the original as `clock._name`. */
const original = <T extends object>(found: T, name: string): T => {
  const { clock } = found as { readonly clock?: Readonly<Record<string, T | undefined>> };
  return clock?.[`_${name}`] ?? found;
};

export const setTimeout = original(timers.setTimeout, 'setTimeout');
export const clearTimeout = original(timers.clearTimeout, 'clearTimeout');
export const setImmediate = original(timers.setImmediate, 'setImmediate');
export const nextTick = original(process.nextTick, 'nextTick');

/** Wall-clock time in milliseconds since 1970. */
export const { now } = original(Date, 'Date');

/** Monotonic time in milliseconds. The real `now` is on the prototype, so an own property is a fake. */
export const monotonic: () => number = Object.hasOwn(performance, 'now')
  ? () => process.uptime() * 1000
  : performance.now.bind(performance);

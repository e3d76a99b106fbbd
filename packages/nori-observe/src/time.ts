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

/**
 * A mock of node:test hides the original, and must not be kept. So a timer that is mocked at load time is looked up again
 * until it is real.
 */
function realTimer<Name extends Exclude<keyof typeof timers, 'promises'>>(name: Name): (typeof timers)[Name] {
  let timer = original(timers[name], name);
  const isMock = (): boolean => timer.name.startsWith('bound #');
  if (!isMock()) return timer;
  return ((...args: unknown[]) => {
    if (isMock()) timer = original(timers[name], name);
    if (isMock()) throw new Error(`node:test has mocked ${name}. Import NoriKV before mock.timers.enable()`);
    return Reflect.apply(timer, undefined, args);
  }) as (typeof timers)[Name];
}

export const setTimeout = realTimer('setTimeout');
export const clearTimeout = realTimer('clearTimeout');
export const setImmediate = realTimer('setImmediate');
export const nextTick = original(process.nextTick, 'nextTick');

/** Wall-clock time in milliseconds since 1970. */
export const now: () => number =
  'isMock' in Date ? () => Math.floor(performance.timeOrigin + monotonic()) : original(Date, 'Date').now;

/** Monotonic time in milliseconds. The real `now` is on the prototype, so an own property is a fake. */
export const monotonic: () => number = Object.hasOwn(performance, 'now')
  ? () => process.uptime() * 1000
  : performance.now.bind(performance);

// An idle process releases memory once, and again only after the next load.
import { createHook } from 'node:async_hooks';
import { performance } from 'node:perf_hooks';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { retainTickObject } from '../../../src/adapters/process/heap-settings.js';
import { garbageCollector, releaseMemoryWhenIdle } from '../../../src/adapters/process/idle-collector.js';

const CHECK_MS = 5_000;

let busyShare = 0;
const checks = (count: number) => vi.advanceTimersByTime(count * CHECK_MS);

/** The event loop's active and idle time so far. */
let loop = { active: 0, idle: 0 };

beforeEach(() => {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval', 'setTimeout'] });
  busyShare = 0;
  loop = { active: 0, idle: 0 };
  setInterval(() => {
    loop.active += 100 * busyShare;
    loop.idle += 100 * (1 - busyShare);
  }, 100);
  vi.spyOn(performance, 'eventLoopUtilization').mockImplementation((start = { active: 0, idle: 0 }) => {
    const [active, idle] = [loop.active - start.active, loop.idle - start.idle];
    return { active, idle, utilization: active / (active + idle) };
  });
});

afterEach(() => {
  vi.restoreAllMocks();
  vi.useRealTimers();
});

test('releases and then collects after an idle period, and again after the next load', async () => {
  const done: string[] = [];
  const timer = releaseMemoryWhenIdle(
    async () => void done.push('release'),
    () => void done.push('collect'),
  );
  busyShare = 0.5;
  checks(10);
  busyShare = 0.01;
  checks(2);
  expect(done).toEqual([]);
  checks(1);
  expect(done).toEqual(['release']);
  await new Promise(setImmediate);
  expect(done).toEqual(['release', 'collect']);
  busyShare = 0.5;
  checks(1);
  busyShare = 0.01;
  checks(2);
  expect(done.length).toBe(2);
  checks(20);
  await new Promise(setImmediate);
  expect(done).toEqual(['release', 'collect', 'release', 'collect']);
  clearInterval(timer);
});

test.each([
  ['after the storage has released its memory', async () => {}],
  ['also when that failed', () => Promise.reject(new Error('no space'))],
])('calls gc without arguments, for a full collection, %s', async (_, release) => {
  const told: unknown[][] = [];
  const timer = releaseMemoryWhenIdle(release, (...given: unknown[]) => void told.push(given));
  checks(3);
  await new Promise(setImmediate);
  expect(told).toEqual([[]]);
  clearInterval(timer);
});

/** Advances to the first collection, and returns the growing list of the collections' flavors. */
const collections = async ({ heapMib = 40, pauseMs = 0 } = {}) => {
  const flavors = [];
  const collect = (options) => {
    flavors.push(options?.flavor ?? 'regular');
    loop.active += pauseMs;
  };
  releaseMemoryWhenIdle(
    async () => {},
    collect,
    () => heapMib * 2 ** 20,
  );
  await vi.advanceTimersByTimeAsync(3 * CHECK_MS);
  return flavors;
};

test.each([0, 700])(
  'returns the free pages once, in a separate pause, if a collection takes %i ms',
  async (pauseMs) => {
    const flavors = await collections({ pauseMs });
    expect(flavors).toEqual(['regular']);
    await vi.advanceTimersByTimeAsync(10 * CHECK_MS);
    expect(flavors).toEqual(['regular', 'last-resort']);
  },
);

test('omits the longer pause if the live heap is large', async () => {
  const flavors = await collections({ heapMib: 600 });
  await vi.advanceTimersByTimeAsync(2 * CHECK_MS);
  expect(flavors).toEqual(['regular']);
});

test.each([
  [1_000, ['regular', 'last-resort']],
  [10_000, ['regular', 'regular', 'last-resort']],
])('postpones the second collection during %i ms of new load', async (loadMs, expected) => {
  const flavors = await collections();
  busyShare = 0.3;
  await vi.advanceTimersByTimeAsync(loadMs);
  expect(flavors).toEqual(['regular']);
  busyShare = 0;
  await vi.advanceTimersByTimeAsync(5 * CHECK_MS);
  expect(flavors).toEqual(expected);
});

test('the retained entry of the nextTick queue survives a collection, unlike others', async () => {
  const entries = [];
  const hook = createHook({ init: (_id, _type, _trigger, entry) => entries.push(new WeakRef(entry)) }).enable();
  retainTickObject();
  process.nextTick(() => {});
  hook.disable();
  await new Promise(setImmediate);
  garbageCollector()();
  expect(entries.map((entry) => entry.deref() !== undefined)).toEqual([true, false]);
});

test("frees unreferenced objects with V8's real collector", async () => {
  // Held until then: V8 may collect by itself at any time.
  const held: object[] = [{}];
  const garbage = new WeakRef(held[0]!);
  const timer = releaseMemoryWhenIdle(async () => {});
  checks(2);
  held.length = 0;
  // A new WeakRef keeps its target alive until the current job ends.
  await new Promise(setImmediate);
  checks(1);
  await new Promise(setImmediate);
  expect(garbage.deref()).toBeUndefined();
  clearInterval(timer);
});

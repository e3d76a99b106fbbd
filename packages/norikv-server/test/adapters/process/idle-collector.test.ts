// An idle process releases memory once, and again only after the next load.
import { performance } from 'node:perf_hooks';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { releaseMemoryWhenIdle } from '../../../src/adapters/process/idle-collector.js';

const CHECK_MS = 5_000;

let busyShare = 0;
const checks = (count: number) => vi.advanceTimersByTime(count * CHECK_MS);

beforeEach(() => {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
  // The result of comparing two readings.
  vi.spyOn(performance, 'eventLoopUtilization').mockImplementation(() => ({
    idle: 1 - busyShare,
    active: busyShare,
    utilization: busyShare,
  }));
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

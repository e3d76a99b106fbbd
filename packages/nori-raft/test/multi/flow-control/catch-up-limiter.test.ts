import { expect, test } from 'vitest';
import { CatchUpLimiter } from '../../../src/multi/flow-control/catch-up-limiter.js';

const MIB = 1024 * 1024;

/** Reads a mebibyte whenever the limiter allows it, and returns the number of reads. */
const readAll = (old: CatchUpLimiter, nowMs: number): number => {
  let count = 0;
  for (; old.mayRead(nowMs); count++) old.read(MIB);
  return count;
};

test('catch-up reads come in small bursts at a high average rate', () => {
  const old = new CatchUpLimiter();
  expect(readAll(old, 1_000)).toBe(2);
  expect(readAll(old, 1_000)).toBe(0);
  let count = 0;
  for (let nowMs = 1_001; nowMs <= 2_000; nowMs++) {
    const now = readAll(old, nowMs);
    expect(now).toBeLessThanOrEqual(1);
    count += now;
  }
  expect(count).toBeGreaterThan(190);
  // A long pause earns no extra credit.
  expect(readAll(old, 60_000)).toBe(2);
});

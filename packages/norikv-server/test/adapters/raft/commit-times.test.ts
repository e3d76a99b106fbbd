import { VirtualClock } from 'nori-testkit';
import { expect, test } from 'vitest';
import { CommitTimes } from '../../../src/adapters/raft/commit-times.js';

const partAfter = (durationsMs, isApplied = true) => {
  const clock = new VirtualClock();
  const times = new CommitTimes(clock);
  for (const ms of durationsMs) {
    const entry = {};
    times.of(1);
    times.onProposed(1, entry);
    clock.advance(ms);
    times.onDone(1, entry, isApplied);
  }
  return times.poolPartOf(1);
};

test('a group has less in flight while its entries queue', () => {
  expect(partAfter([2, 500, 500, 500])).toBe(1 / 4);
  expect(partAfter([2, 500, 500, 500, 10, 10])).toBe(1);
  expect(partAfter([2, 500, 500, 500], false)).toBe(1);
});

test('a long link keeps the whole pool, also one that was short before', () => {
  expect(partAfter([200, 300, 400, 400])).toBe(1);
  expect(partAfter([2, ...new Array(100).fill(200)])).toBe(1);
});

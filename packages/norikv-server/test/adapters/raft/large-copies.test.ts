import { VirtualClock } from 'nori-testkit';
import { expect, test } from 'vitest';
import { RaftGroupControl } from '../../../src/adapters/raft/raft-group-control.js';
import { SnapshotRateController } from '../../../src/adapters/raft/snapshot-rate-controller.js';
import { RateShares } from '../../../src/core/cluster/rate-shares.js';

/** The log after a transfer of 1,000 s, with leaders that would write 100 bytes/s. @param older ignore limits */
const logAfterTransfer = (bytesMax, { overruns = 0, older = [] } = {}) => {
  const pace = new SnapshotRateController(0.25);
  let usedBytes = 0;
  for (let nowMs = 0; nowMs < 1e6; nowMs += 500) {
    for (const rate of [10, 30, 60])
      usedBytes += Math.max(rate / 4, Math.min(rate, older.includes(rate) ? rate : pace.limit)) / 2;
    const reservation = { usedBytes, bytesMax, endBytes: usedBytes };
    pace.update([{ node: 'n2', overruns, remainingMs: 1e6 - nowMs, reservation }], nowMs);
  }
  return Math.round(usedBytes / 1000);
};

test('writes are paced just enough for a transfer, also if an older leader ignores the limit', () => {
  expect(logAfterTransfer(200_000)).toBe(100);
  expect(logAfterTransfer(80_000)).toBe(60);
  expect(logAfterTransfer(80_000, { older: [30] })).toBe(60);
});

test('writes are not paced for a transfer that fails even at the floor', () => {
  expect(logAfterTransfer(5_000)).toBe(100);
  expect(logAfterTransfer(20_000)).toBeLessThan(90);
  expect(logAfterTransfer(20_000, { overruns: 2 })).toBe(100);
});

test.each([
  [60, 5, true],
  [1500, 5, false],
  [3000, 0.01, false],
])('a learner that lags by %s ms, at %s entries per ms, can be promoted: %s', (lagMs, rate, expected) => {
  const clock = new VirtualClock();
  const status = () => {
    const lastIndex = 10_000 + rate * clock.monotonic();
    return {
      lastIndex,
      progress: [{ id: 2, learner: true, state: 'replicate', recentActive: true, match: lastIndex - rate * lagMs }],
    };
  };
  const control = new RaftGroupControl({ status }, clock, () => false);
  const polls = Array.from({ length: 200 }, () => {
    clock.advance(20);
    return control.isCaughtUp(2);
  });
  expect(polls.includes(true)).toBe(expected);
});

test('a learner has not caught up before it has the few entries that were written during its snapshot', () => {
  const learner = { id: 2, learner: true, state: 'replicate', recentActive: true, match: 90 };
  const group = { status: () => ({ lastIndex: 100, progress: [learner] }) };
  const control = new RaftGroupControl(group, new VirtualClock(), () => false);
  expect(control.isCaughtUp(2)).toBe(false);
  learner.match = 100;
  expect(control.isCaughtUp(2)).toBe(true);
});

test('only the workers that are sending divide a rate', () => {
  const clock = new VirtualClock();
  let workers = [];
  const all = Array.from({ length: 8 }, (_, number) => new RateShares(clock, number, () => workers));
  const sharesOf = (...numbers) => {
    workers = all.map(({ sending }, number) => ({ number, report: { sending } }));
    clock.advance(1000);
    return numbers.map((number) => all[number].use('snapshot'));
  };
  all[0].use('repair');
  expect(sharesOf(3, 5)).toEqual([1 / 8, 1 / 8]);
  expect(sharesOf(3, 5)).toEqual([1 / 2, 1 / 2]);
  expect([sharesOf(3), sharesOf(3), sharesOf(3)].at(-1)).toEqual([1]);
});

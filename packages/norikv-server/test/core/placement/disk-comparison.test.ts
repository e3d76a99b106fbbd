import { expect, test } from 'vitest';
import { DiskComparison } from '../../../src/core/placement/disk-comparison.js';

/** The verdict after each phase. A round has one sync. */
const verdicts = (...phases) => {
  const disk = new DiskComparison();
  const totals = { count: 0, durationMs: 0, bytes: 0 };
  let nowMs = 0;
  return phases.map(({ syncMs = 0, rounds = 30, bytes = 0, lateMs = 0, peers = [2, 2] }) => {
    for (let round = 0; round < rounds; round++) {
      nowMs += 500;
      totals.count += Math.sign(syncMs);
      totals.durationMs += syncMs;
      totals.bytes += bytes;
      for (const [at, ms] of peers.entries()) disk.notePeer(`n${at}`, ms, nowMs);
      disk.sample({ ...totals }, lateMs, nowMs);
    }
    return disk.isSlow;
  });
};

test.each([
  ['far behind its peers', { syncMs: 40 }, true],
  ['far behind under full load', { syncMs: 500, bytes: 16e6, lateMs: 20 }, true],
  ['one of two slow disks', { syncMs: 500, peers: [2, 500] }, true],
  ['a network volume beside local SSDs', { syncMs: 8, peers: [0.1, 0.1] }, false],
  ['as slow as most peers', { syncMs: 100, peers: [2, 60, 80, 90] }, false],
  ['without figures of peers', { syncMs: 500, peers: [] }, false],
  ['behind a busy event loop', { syncMs: 100, lateMs: 25 }, false],
  ['busy with large writes', { syncMs: 150, bytes: 16e6 }, false],
  ['slow for five seconds', { syncMs: 500, rounds: 10 }, false],
])('judges a disk that is %s', (_, phase, isSlow) => {
  expect(verdicts({ syncMs: 2 }, phase)).toEqual([false, isSlow]);
});

test('a disk near the limit keeps its verdict', () => {
  expect(verdicts(...[25, 35, 25, 10].map((syncMs) => ({ syncMs })))).toEqual([false, true, true, false]);
});

test('the verdict outlasts a pause of the writes, but not an idle minute', () => {
  expect(verdicts({ syncMs: 500 }, { rounds: 60 }, { rounds: 60 })).toEqual([true, true, false]);
});

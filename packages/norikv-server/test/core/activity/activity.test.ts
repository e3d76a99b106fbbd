import { Rng, VirtualClock } from 'nori-testkit';
import { expect, test } from 'vitest';
import { ActivitySample } from '../../../src/core/activity/activity-sample.js';
import { ActivitySampler } from '../../../src/core/activity/activity-sampler.js';
import { mergeActivity } from '../../../src/core/activity/activity-survey.js';
import { ROWS_MAX, TopCounts } from '../../../src/core/activity/top-counts.js';

const [SHOP, BILLING] = ['shop', 'billing'].map((user) => ({ user, address: '192.0.2.1' }));
const key = Buffer.from('k');

test.each([1, 2, 3])('finds the busy keys among many that occur once, even one that starts late (seed %i)', (seed) => {
  const rng = new Rng(seed);
  const sample = new ActivitySample(() => rng.next());
  for (let i = 0; i < 50_000; i++) {
    sample.add('reads', Buffer.from(`once:${i}`), SHOP);
    sample.add('reads', key, i % 4 === 0 ? SHOP : BILLING);
    if (i >= 40_000) sample.add('writes', Buffer.from('late'), SHOP);
  }
  const [first, second, third] = sample.result().keys;
  expect([first, second]).toMatchObject([
    { key, ...BILLING },
    { key: Buffer.from('late'), ...SHOP },
  ]);
  expect(Math.abs(first.reads - 50_000)).toBeLessThan(5000);
  expect(Math.abs(second.writes - 10_000)).toBeLessThan(3000);
  expect(third?.reads ?? 1).toBe(1);
});

test('a table stays bounded', () => {
  const counts = new TopCounts(() => ({ total: 0 }));
  for (let i = 0; i < 3 * ROWS_MAX; i++) counts.add(String(i), 1);
  expect(counts.ranked().length).toBeLessThanOrEqual(ROWS_MAX);
});

test('samples are limited in number, and leave nothing behind after their time or a close', async () => {
  const clock = new VirtualClock();
  const sampler = new ActivitySampler(clock, () => 0);
  const samples = Promise.allSettled([100, ...new Array(8).fill(200)].map((ms) => sampler.sample(ms)));
  await clock.advanceAsync(100);
  expect(sampler.running).toHaveLength(7);
  sampler.close();
  const codes = (await samples).map(({ reason }) => reason?.code);
  expect(codes).toEqual([undefined, ...new Array(7).fill('UNAVAILABLE'), 'RESOURCE_EXHAUSTED']);
  expect(sampler.running).toBeUndefined();
});

test("a survey adds up the members, and takes a lock's holder only from a renewal of its present version", () => {
  const member = (requester, reads, index, locks = []) => {
    const load = { ...requester, reads, writes: 0, scans: 0 };
    return {
      keys: [{ key, ...load }],
      clients: [load],
      conflicts: [],
      locks,
      renewals: [{ key, index, ...requester }],
    };
  };
  const n1 = member(BILLING, 3, 6, [{ key, waiters: 2, index: 7, expiresAtMs: 1 }]);
  const samples = { n1, n2: member(SHOP, 4, 7), n3: member({ ...BILLING, address: '::1' }, 2, 5), n4: undefined };
  expect(mergeActivity(new Map(Object.entries(samples)), 1000)).toMatchObject({
    keys: [{ reads: 9 }],
    users: [
      { user: 'billing', reads: 5 },
      { user: 'shop', reads: 4 },
    ],
    clients: [{ reads: 4 }, { reads: 3 }, { reads: 2 }],
    locks: [{ waiters: 2, holder: SHOP }],
    missing: ['n4'],
  });
});

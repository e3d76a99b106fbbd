// Plan reduction, with made-up failure conditions instead of simulation runs.
import { expect, test } from 'vitest';
import { type Plan, planOf } from './plan.js';
import { shrink } from './shrink.js';

const plan = planOf({ features: 'scans,retries', seed: 1 }, 20_000);
/** The earliest start of each fault, by its seed. */
const startTimes = ({ sequences }: Plan): ReadonlyMap<number, number> => {
  const all = new Map<number, number>();
  for (const queue of sequences) {
    let ms = 0;
    for (const { afterMs, seed } of queue) {
      ms += afterMs;
      all.set(seed, ms);
    }
  }
  return all;
};

test('keeps only the two faults and the caller that the failure needs, at their original times', async () => {
  const needed = [plan.sequences[0]![3]!.seed, plan.sequences[1]![5]!.seed];
  const least = await shrink(plan, async (less) => {
    const seeds = startTimes(less);
    return needed.every((seed) => seeds.has(seed)) && less.callers.some(({ number }) => number === 4);
  });
  const before = startTimes(plan);
  expect(startTimes(least)).toEqual(new Map(needed.map((seed) => [seed, before.get(seed)])));
  expect(least.callers.map(({ number }) => number)).toEqual([4]);
  expect(least.forMs).toBeLessThan(plan.forMs);
});

test('returns the plan unchanged after a bounded number of tries if no smaller plan fails', async () => {
  let tries = 0;
  const least = await shrink(plan, async () => {
    tries++;
    return false;
  });
  expect(least).toBe(plan);
  expect(tries).toBeLessThanOrEqual(80);
});

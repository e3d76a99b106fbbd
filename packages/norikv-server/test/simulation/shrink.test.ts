// What is left of a plan that fails. (What fails here is made up: no world runs.)
import { expect, test } from 'vitest';
import { type Plan, planOf } from './plan.js';
import { shrink } from './shrink.js';

const plan = planOf(1, 20_000);
/** When each misfortune begins at the earliest, by its seed. */
const beginnings = ({ blows }: Plan): ReadonlyMap<number, number> => {
  const all = new Map<number, number>();
  for (const queue of blows) {
    let ms = 0;
    for (const { afterMs, seed } of queue) {
      ms += afterMs;
      all.set(seed, ms);
    }
  }
  return all;
};

test('two misfortunes and a caller are left when nothing else is needed, and happen when they did', async () => {
  const needed = [plan.blows[0]![3]!.seed, plan.blows[1]![5]!.seed];
  const least = await shrink(plan, async (less) => {
    const seeds = beginnings(less);
    return needed.every((seed) => seeds.has(seed)) && less.callers.some(({ number }) => number === 4);
  });
  const before = beginnings(plan);
  expect(beginnings(least)).toEqual(new Map(needed.map((seed) => [seed, before.get(seed)])));
  expect(least.callers.map(({ number }) => number)).toEqual([4]);
  expect(least.forMs).toBeLessThan(plan.forMs);
});

test('a plan that fails only as a whole stays as it is, after a number of tries', async () => {
  let tries = 0;
  const least = await shrink(plan, async () => {
    tries++;
    return false;
  });
  expect(least).toBe(plan);
  expect(tries).toBeLessThanOrEqual(80);
});

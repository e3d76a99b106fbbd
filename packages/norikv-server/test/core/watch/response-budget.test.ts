import { VirtualClock } from 'nori-testkit';
import { expect, test } from 'vitest';
import { ResponseBudget } from '../../../src/core/watch/response-budget.js';

const MIB = 2 ** 20;
/** The paced rate is then 2 KiB per millisecond. */
const PACED_BYTES = 16 * MIB;

/** Readers whose consumers never take anything. Returns a function that counts the bytes which they have read. */
const leak = (budget: ResponseBudget, holder: string, readers: number, readBytes: number): (() => number) => {
  let bytes = 0;
  for (let i = 0; i < readers; i++) {
    const reader = {
      holder,
      wake: (): void => {
        if (!budget.mayRead(reader)) return;
        budget.hold(holder, readBytes);
        budget.countRead(holder, readBytes);
        bytes += readBytes;
      },
    };
    reader.wake();
  }
  return () => bytes;
};

test("a user who holds little is neither paced nor gets small batches beside another's leak (rule 28)", () => {
  const budget = new ResponseBudget(new VirtualClock(), PACED_BYTES);
  const fullBatch = budget.bytesMax('shop');
  expect(leak(budget, 'leak', 700, MIB)()).toBeLessThan(PACED_BYTES + 2 * MIB);
  expect(budget.bytesMax('leak')).toBeLessThan(fullBatch);
  for (let page = 0; page < 100; page++) {
    expect([budget.mayRead({ holder: 'shop', wake() {} }), budget.bytesMax('shop')]).toEqual([true, fullBatch]);
    budget.reserve('shop', MIB)();
    budget.countRead('shop', MIB);
  }
});

test('paced users get equal shares of the rate, whatever the number and size of their reads (rule 28)', async () => {
  const clock = new VirtualClock();
  const budget = new ResponseBudget(clock, PACED_BYTES);
  const users = [leak(budget, 'large', 700, MIB), leak(budget, 'small', 400, MIB / 16)];
  const before = users.map((bytes) => bytes());
  await clock.advanceAsync(10_000);
  for (const [at, bytes] of users.entries()) expect(Math.abs((bytes() - before[at]) / MIB - 10)).toBeLessThan(1.5);
});

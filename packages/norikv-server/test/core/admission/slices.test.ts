import { VirtualClock } from 'nori-testkit';
import { expect, test } from 'vitest';
import { Slices } from '../../../src/core/admission/slices.js';

test('a light newcomer does not wait for hundreds of large reads, which all get their turn (rule 24)', async () => {
  const clock = new VirtualClock();
  const slices = new Slices(clock);
  const order: (number | string)[] = [];
  const read = (name: number) => () => {
    order.push(name);
    slices.spend(1, 1024 * 1024);
  };
  for (let i = 0; i < 400; i++) slices.wait(read(i), i % 2 === 0);
  slices.wait(() => order.push('newcomer'), true);
  await clock.advanceAsync(1000);
  expect(order).toHaveLength(401);
  expect(order.indexOf('newcomer')).toBeLessThan(4);
});

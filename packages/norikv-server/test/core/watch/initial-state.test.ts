import { VirtualClock } from 'nori-testkit';
import { expect, test } from 'vitest';
import { InitialState } from '../../../src/core/watch/initial-state.js';
import { ResponseBudget } from '../../../src/core/watch/response-budget.js';
import { KeyRanges } from '../../../src/domain/watch/key-ranges.js';
import { text, utf8 } from '../fixture.js';

const VERSION = { term: 1, index: 1 };
const ROW = { key: utf8('k'), value: utf8('v'), version: VERSION };

// A change or a progress timer can wake the watch in any microtask, also while a response is on its way to the rows.
test.each([
  ['key', new KeyRanges(['k'], [])],
  ['prefix', new KeyRanges([], ['k'])],
])('the initial state of a %s is at no moment complete without its last page', async (_, ranges) => {
  const clock = new VirtualClock();
  const reads = { get: async () => ROW, scan: async () => ({ entries: [ROW], nextToken: utf8('') }) };
  const context = { reads, budget: new ResponseBudget(clock, 128 * 2 ** 20), clock };
  const startOf = () => VERSION;
  const initial = new InitialState(context, ranges, startOf, () => {});
  const taken: string[] = [];
  for (let steps = 0; steps < 100 && !initial.isComplete; steps++) {
    taken.push(...initial.take().map(({ key }) => text(key)));
    await Promise.resolve();
  }
  expect([initial.isComplete, taken]).toEqual([true, ['k']]);
});

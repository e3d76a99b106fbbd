// The simulation of MultiRaft and its log, with many groups. See multi-sim/README.md.
import { expect, test } from 'vitest';
import { testMultiSeeds } from './multi-sim/batch.js';
import { makeMultiPlan } from './multi-sim/plan.js';
import { shrinkMulti } from './multi-sim/shrink.js';

test('shrinking a passing seed throws', async () => {
  await expect(shrinkMulti(13)).rejects.toThrow('does not fail');
  expect(makeMultiPlan(1)).toEqual(makeMultiPlan(1));
});

testMultiSeeds();

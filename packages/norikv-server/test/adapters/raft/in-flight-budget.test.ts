import { expect, test } from 'vitest';
import { InFlightBudget } from '../../../src/adapters/raft/in-flight-budget.js';
import { asGroupId } from '../../../src/domain/cluster/groups.js';
import { limitsOf } from '../../../src/domain/memory-limits.js';

test('each group has a bounded number of entries in flight, however small they are (rule 24)', () => {
  const budget = new InFlightBudget(limitsOf({}));
  const group = asGroupId(1);
  const fill = (): number[] => {
    const epochs: number[] = [];
    while (budget.allowance(group, 0) > 0) epochs.push(budget.acquire(group, 64));
    return epochs;
  };
  const epochs = fill();
  expect(epochs.length).toBeLessThan(10_000);
  expect(budget.allowance(asGroupId(2), 0)).toBeGreaterThan(0);
  budget.release(group, 64, epochs[0]!);
  expect(fill()).toHaveLength(1);
  // The results of a former leadership free nothing a second time.
  budget.releaseGroup(group);
  for (const epoch of epochs) budget.release(group, 64, epoch);
  expect(fill()).toHaveLength(epochs.length);
});

import { expect, test, vi } from 'vitest';
import { DirectWaiter } from '../../../src/multi/requests/proposal-queue.js';

test('a waiter settles once, and then lets go of its outcome', () => {
  const outcome = { applied: vi.fn(), failed: vi.fn(), timeline: {} };
  const waiter = new DirectWaiter(0, outcome);
  expect(waiter.timeline).toBe(outcome.timeline);
  waiter.resolve({ term: 1, index: 1, result: 'done' });
  waiter.reject(new Error('late'));
  expect([outcome.applied.mock.calls, outcome.failed.mock.calls, waiter.timeline]).toEqual([[['done']], [], undefined]);
});

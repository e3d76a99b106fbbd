import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { eventually, until } from '../src/index.js';

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'performance'] }));
afterEach(() => void vi.useRealTimers());

/** The result or the error of a wait. */
const outcomeOf = async (waiting: Promise<unknown>): Promise<unknown> => {
  const outcome = waiting.catch((error: unknown) => error);
  await vi.runAllTimersAsync();
  return outcome;
};

test('eventually returns the first result, even a falsy one', async () => {
  const check = vi.fn().mockRejectedValueOnce(new Error('not yet')).mockResolvedValue(0);
  expect(await outcomeOf(eventually(check))).toBe(0);
  expect(check).toHaveBeenCalledTimes(2);
});

test('eventually throws the error of the attempt at its deadline', async () => {
  let attempts = 0;
  const check = () => Promise.reject(new Error(`attempt ${++attempts}`));
  expect(await outcomeOf(eventually(check, { timeoutMs: 100, intervalMs: 25 }))).toEqual(new Error('attempt 5'));
});

test('until polls until the condition is true', async () => {
  const condition = vi.fn().mockReturnValueOnce(false).mockResolvedValueOnce(false).mockReturnValue(true);
  expect(await outcomeOf(until(condition))).toBeUndefined();
  expect(condition).toHaveBeenCalledTimes(3);
});

test('until ends at the first error of the condition', async () => {
  const condition = vi.fn().mockRejectedValueOnce(new Error('down')).mockReturnValue(true);
  expect(await outcomeOf(until(condition))).toEqual(new Error('down'));
});

test('until reports what it waited for', async () => {
  const outcome = await outcomeOf(until(() => false, { timeoutMs: 20, describe: () => 'n1 serves' }));
  expect(outcome).toEqual(new Error('Timed out waiting until n1 serves'));
});

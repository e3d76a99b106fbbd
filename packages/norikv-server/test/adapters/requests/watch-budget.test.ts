import { VirtualClock } from 'nori-testkit';
import { expect, test } from 'vitest';
import { WatchBudget } from '../../../src/adapters/requests/watch-budget.js';
import { silentLogger } from '../../../src/ports/logger.js';

const setUp = () => {
  const clock = new VirtualClock();
  const budget = new WatchBudget(100, clock, silentLogger);
  const events: string[] = [];
  const acquire = (name: string, bytes: number) => {
    const consumer = { reset: () => void events.push(`${name} reset`) };
    void budget.acquire(consumer, bytes).then(() => events.push(name));
    return () => budget.release(consumer);
  };
  /** The events since the last call. */
  const after = async (ms: number) => {
    await clock.advanceAsync(ms);
    return events.splice(0);
  };
  return { acquire, after };
};

test('watches beyond the limit wait in order, and none is reset if the clients read', async () => {
  const { acquire, after } = setUp();
  const [releaseA, releaseB] = [acquire('a', 60), acquire('b', 500), acquire('c', 10)];
  expect(await after(1000)).toEqual(['a']);
  releaseA();
  expect(await after(1000)).toEqual(['b']);
  releaseB();
  expect(await after(60_000)).toEqual(['c']);
});

test('the longest stalled watches are reset, only as long as others wait', async () => {
  const { acquire, after } = setUp();
  acquire('a', 50);
  acquire('b', 50);
  expect(await after(60_000)).toEqual(['a', 'b']);
  acquire('c', 50);
  expect(await after(60_000)).toEqual(['a reset', 'c']);
});

test('a watch that closes while it waits takes nothing', async () => {
  const { acquire, after } = setUp();
  acquire('a', 60);
  acquire('b', 60)();
  acquire('c', 40);
  expect(await after(60_000)).toEqual(['a', 'b', 'c']);
});

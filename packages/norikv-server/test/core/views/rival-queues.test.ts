import { VirtualClock } from 'nori-testkit';
import { expect, test } from 'vitest';
import { RivalQueues } from '../../../src/core/views/rival-queues.js';

const NAME = 7;

/** A queue whose window is one, and the tickets that `count` transactions have received so far. */
const contended = async (count, deadlineMs = Number.POSITIVE_INFINITY) => {
  const clock = new VirtualClock();
  const queues = new RivalQueues(clock);
  for (let i = 0; i < 50; i++) queues.finish(NAME, 0, true);
  const tickets = [];
  for (let i = 0; i < count; i++) {
    void Promise.resolve(queues.enter(NAME, clock.monotonic() + deadlineMs)).then((ticket) => {
      tickets[i] = ticket;
    });
  }
  await clock.advanceAsync(1);
  return { clock, queues, tickets };
};

test('admits rivals one by one in order of arrival, and others at once', async () => {
  const { clock, queues, tickets } = await contended(3);
  expect([tickets, queues.enter(NAME + 1, 0)]).toEqual([[1], 0]);
  queues.finish(NAME, 1, false);
  await clock.advanceAsync(1);
  expect(tickets).toEqual([1, 2]);
});

test('a stalled transaction loses its slot, and many of them end the queueing', async () => {
  const { clock, tickets } = await contended(500);
  await clock.advanceAsync(250);
  expect(tickets.length).toBeGreaterThan(1);
  await clock.advanceAsync(1_500);
  expect(tickets).toHaveLength(500);
});

test('a waiter is admitted before its deadline', async () => {
  const { clock, tickets } = await contended(10, 100);
  await clock.advanceAsync(80);
  expect(tickets).toHaveLength(10);
});

test('rare conflicts hold nobody back', () => {
  const queues = new RivalQueues(new VirtualClock());
  const tickets = [];
  for (let i = 0; i < 2_000; i++) {
    tickets.push(queues.enter(NAME, Number.POSITIVE_INFINITY));
    if (i >= 200) queues.finish(NAME, tickets[i - 200], i % 20 === 0);
  }
  expect(tickets.filter((ticket) => typeof ticket !== 'number')).toEqual([]);
});

test('forgets an idle queue', async () => {
  const { clock, queues } = await contended(0);
  await clock.advanceAsync(2_000);
  expect(queues.enter(NAME, 0)).toBe(0);
});

test('rivals that are slower than their slots do not widen the window', async () => {
  const { clock, queues, tickets } = await contended(100);
  await clock.advanceAsync(800);
  const slow = [...tickets];
  expect(slow.length).toBeGreaterThan(4);
  for (const ticket of slow) queues.finish(NAME, ticket, false);
  await clock.advanceAsync(1);
  expect(tickets.length - slow.length).toBeLessThanOrEqual(2);
});

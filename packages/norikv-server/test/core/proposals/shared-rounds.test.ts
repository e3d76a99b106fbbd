// The real proposal queue, over a log whose entries are applied only when the test says so.
import { noopMeter } from 'nori-observe';
import { expect, test } from 'vitest';
import { ProposalQueue } from '../../../src/core/proposals/proposal-queue.js';
import { GroupClocks } from '../../../src/core/state-machine/group-clocks.js';
import { HeldClock } from '../fixture.js';
import { localTime } from '../local-time.js';

const turn = () => new Promise(setImmediate);

const open = () => {
  const clock = new HeldClock();
  /** The number of proposals in each batch. */
  const batches = [];
  const log = {
    accepting: true,
    awaitLeader: () => undefined,
    leaderTerm: () => 1,
    allowance: () => Number.POSITIVE_INFINITY,
    propose: (batch) => batches.push(batch.flatMap(({ context }) => context).length),
  };
  const writes = new ProposalQueue({
    log,
    clock,
    storage: {},
    meter: noopMeter,
    clocks: new GroupClocks(clock, localTime(clock)),
    screen: { refusalOf: () => undefined },
    baseLevel: { isOpen: () => true },
  });
  let counter = 0;
  const queueSteps = (count) => {
    for (let i = 0; i < count; i++) {
      const step = { kind: 'resolve', attempt: { home: 9, term: 1, counter: ++counter }, index: 1, commits: false };
      writes.propose(1 + (i % 3), { kind: 'resolve', step, part: undefined }, () => {});
    }
  };
  const steps = (count) => {
    queueSteps(count);
    return turn();
  };
  return { clock, writes, batches, queueSteps, steps };
};

test('the steps of a few callers never wait', async () => {
  const { writes, batches, steps } = open();
  for (let round = 0; round < 10; round++) {
    await steps(2);
    await steps(2);
    writes.onApplied();
  }
  expect(batches).toEqual(new Array(20).fill(2));
});

test('behind a large round, steps share the next one with those that its results cause', async () => {
  const { writes, batches, queueSteps, steps } = open();
  await steps(8);
  await steps(1);
  await steps(2);
  expect(batches).toEqual([8]);
  writes.onApplied();
  writes.wake();
  await Promise.resolve();
  queueSteps(4);
  await turn();
  await turn();
  expect(batches).toEqual([8, 7]);
});

test('no other proposal waits, and it takes the steps along', async () => {
  const { writes, batches, steps } = open();
  await steps(8);
  await steps(2);
  writes.barrier(5, Number.POSITIVE_INFINITY, () => {});
  await turn();
  expect(batches).toEqual([8, 3]);
});

test('a round that never ends delays steps once, by 20 ms', async () => {
  const { clock, batches, steps } = open();
  await steps(8);
  await steps(1);
  clock.advance(19);
  await turn();
  expect(batches).toEqual([8]);
  clock.advance(1);
  await turn();
  await steps(1);
  expect(batches).toEqual([8, 1, 1]);
});

import { VirtualClock } from 'nori-testkit';
import { describe, expect, test } from 'vitest';
import { ContentionQueues } from '../../../src/core/transact/contention-queues.js';
import { contend } from './contention-model.js';

const NAME = 7;
const PATIENT = { deadlineMs: Number.POSITIVE_INFINITY };

/** By default the transaction has begun before all commits. */
const finish = (queues, permit, end, openedMs = 0) => queues.finish({ queue: NAME, permit, openedMs }, end);

/** A queue whose window is one, and the permits that `count` transactions have received so far. */
const contended = async (count, deadlineMs = Number.POSITIVE_INFINITY) => {
  const clock = new VirtualClock();
  const queues = new ContentionQueues(clock, () => {});
  for (let i = 0; i < 50; i++) finish(queues, 0, 'overtaken');
  const permits = [];
  for (let i = 0; i < count; i++) {
    void Promise.resolve(queues.enter(NAME, { deadlineMs: clock.monotonic() + deadlineMs })).then((permit) => {
      permits[i] = permit;
    });
  }
  await clock.advanceAsync(1);
  return { clock, queues, permits };
};

test('admits contending runs one by one in order of arrival, and others at once', async () => {
  const { clock, queues, permits } = await contended(3);
  expect([permits, queues.enter(NAME + 1, PATIENT)]).toEqual([[1], 0]);
  finish(queues, 1, 'write');
  await clock.advanceAsync(1);
  expect(permits).toEqual([1, 2]);
});

test('a stalled transaction loses its permit, and many of them end the queueing', async () => {
  const { clock, permits } = await contended(500);
  await clock.advanceAsync(250);
  expect(permits.length).toBeGreaterThan(1);
  await clock.advanceAsync(1_500);
  expect(permits).toHaveLength(500);
});

test('a waiter is admitted before its deadline', async () => {
  const { clock, permits } = await contended(10, 100);
  await clock.advanceAsync(80);
  expect(permits).toHaveLength(10);
});

test('a waiter without a deadline is admitted after 10 s', async () => {
  const { clock, queues, permits } = await contended(200);
  for (let i = 0; i < 100; i++) {
    expect(permits.length).toBeLessThan(200);
    finish(queues, permits.at(-1), 'overtaken');
    await clock.advanceAsync(100);
  }
  expect(permits).toHaveLength(200);
});

test('rare conflicts hold nobody back', () => {
  const queues = new ContentionQueues(new VirtualClock(), () => {});
  const permits = [];
  for (let i = 0; i < 2_000; i++) {
    permits.push(queues.enter(NAME, PATIENT));
    if (i >= 200) finish(queues, permits[i - 200], i % 20 === 0 ? 'conflict' : 'write');
  }
  expect(permits.filter((permit) => typeof permit !== 'number')).toEqual([]);
});

test('a rerun creates the queue that it names, which the report of its conflict may not have done', () => {
  const queues = new ContentionQueues(new VirtualClock(), () => {});
  expect([1, 2].map((run) => queues.enter(NAME, { ...PATIENT, run }))).toEqual([0, 1]);
});

test('forgets a busy queue once its conflicts have ended', async () => {
  const { queues } = await contended(0);
  for (let i = 0; i < 400; i++) finish(queues, 0, 'write');
  expect(queues.has(NAME)).toBe(false);
});

test('forgets an idle queue', async () => {
  const { clock, queues } = await contended(0);
  await clock.advanceAsync(2_000);
  expect(queues.enter(NAME, PATIENT)).toBe(0);
});

test('runs that are slower than their permits do not widen the window', async () => {
  const { clock, queues, permits } = await contended(100);
  await clock.advanceAsync(800);
  const slow = [...permits];
  expect(slow.length).toBeGreaterThan(4);
  for (const permit of slow) finish(queues, permit, 'write');
  await clock.advanceAsync(1);
  expect(permits.length - slow.length).toBeLessThanOrEqual(2);
});

test.each([
  { ageMs: 100, waitsMs: 100 },
  { ageMs: -5_000, waitsMs: 249 },
])('a commit gives way for as long as it has run, or to the end of a permit if clocks differ: %o', async (row) => {
  const { clock, queues } = await contended(1);
  const sinceMs = clock.monotonic();
  const waited = queues.giveWay([NAME], clock.now() - row.ageMs).then(() => clock.monotonic() - sinceMs);
  await clock.advanceAsync(1_000);
  expect(await waited).toBe(row.waitsMs);
});

test('announces a queue at its first conflict, when it begins to limit, and each second while it is used', async () => {
  const clock = new VirtualClock();
  const announced = [];
  const queues = new ContentionQueues(clock, ({ isLimiting }) => announced.push(isLimiting));
  for (let i = 0; i < 15; i++) {
    finish(queues, 0, 'overtaken');
    await clock.advanceAsync(100);
  }
  await clock.advanceAsync(5_000);
  expect(announced).toEqual([false, true, true]);
});

describe('whom a queue holds back', () => {
  /** A queue whose window is one, whose runs take so long, and whose permit is taken. */
  const busy = async (runMs, runs = 12) => {
    const { clock, queues } = await contended(0);
    const enter = (run?) => {
      const caller = { permit: 'held' };
      void Promise.resolve(queues.enter(NAME, { ...PATIENT, run })).then((permit) => Object.assign(caller, { permit }));
      return caller;
    };
    /** Keeps the window narrow. */
    const commit = (permit) => {
      finish(queues, permit, 'write');
      for (let i = 0; i < 3; i++) finish(queues, 0, 'conflict');
    };
    for (let i = 0; i < runs; i++) {
      const caller = enter(2);
      await clock.advanceAsync(runMs);
      commit(caller.permit);
    }
    const first = enter(2);
    await clock.advanceAsync(1);
    return { clock, queues, enter, commit, first };
  };

  test('a first run waits only for quick runs, and takes no permit from slow ones', async () => {
    const [quick, slow] = [await busy(5), await busy(300)];
    const callers = [quick.enter(1), slow.enter(1), slow.enter(2)];
    await slow.clock.advanceAsync(1);
    expect(callers).toEqual([{ permit: 'held' }, { permit: 0 }, { permit: 'held' }]);
  });

  test.each([
    { runMs: 0, permitMs: 20 },
    { runMs: 900, permitMs: 1_000 },
  ])('a permit outlasts a short pause, and a stalled run loses it within a second: %o', async ({ runMs, permitMs }) => {
    const { clock, enter } = await busy(runMs, 30);
    const caller = enter(2);
    await clock.advanceAsync(permitMs - 2);
    expect(caller.permit).toBe('held');
    await clock.advanceAsync(2);
    expect(caller.permit).toBeGreaterThan(0);
  });

  test('a waiter stops waiting when the runs before it become slow', async () => {
    const { clock, enter, commit, first } = await busy(300);
    const earlier = [first, ...Array.from({ length: 20 }, () => enter(5))];
    const caller = enter(2);
    for (let at = 0; at < 13; at++) {
      await clock.advanceAsync(at < 7 ? 300 : 700);
      commit(earlier[at].permit);
      await clock.advanceAsync(0);
    }
    await clock.advanceAsync(900);
    expect(caller.permit).toBe(0);
  });

  test('quick unrelated runs do not make a slow queue count as quick', async () => {
    const { queues, enter, clock } = await busy(300);
    finish(queues, 0, 'unrelated');
    for (let i = 0; i < 20; i++) {
      finish(queues, queues.enter(NAME, PATIENT), 'unrelated');
      finish(queues, 0, 'conflict');
    }
    const caller = enter();
    await clock.advanceAsync(1);
    expect(caller.permit).toBeGreaterThan(0);
  });

  test('a transaction that has conflicted twice gets the next permit', async () => {
    const { clock, enter, commit, first } = await busy(300);
    const [second, third] = [enter(2), enter(3)];
    commit(first.permit);
    await clock.advanceAsync(1);
    expect([second.permit, third.permit]).toEqual(['held', first.permit + 1]);
  });

  test.each([0, 2])('the waits for slow runs do not add up (run %i)', async (run) => {
    const { clock, enter, commit, first } = await busy(900);
    const earlier = [first, ...Array.from({ length: 8 }, () => enter(4))];
    const caller = enter(run);
    for (const each of earlier.slice(0, 3)) {
      expect(caller.permit).toBe('held');
      await clock.advanceAsync(900);
      commit(each.permit);
    }
    expect([caller.permit, earlier.at(-1).permit]).toEqual([0, 'held']);
  });

  test('a conflict narrows the window only if another transaction has committed during the run', async () => {
    const clock = new VirtualClock();
    const queues = new ContentionQueues(clock, () => {});
    finish(queues, 0, 'overtaken');
    await clock.advanceAsync(1);
    for (let i = 0; i < 50; i++) finish(queues, 0, 'conflict', clock.now());
    expect([1, 2, 3].map(() => queues.enter(NAME, PATIENT))).toEqual([1, 2, 3]);
  });

  test('a narrow window holds nobody back once no transaction commits', async () => {
    const { clock, queues } = await contended(0);
    for (let i = 0; i < 4; i++) {
      await clock.advanceAsync(500);
      finish(queues, 0, 'conflict', clock.now());
    }
    expect([1, 2, 3].map(() => queues.enter(NAME, PATIENT))).toEqual([1, 2, 3]);
  });

  test('slow runs hold nobody back in a queue with unrelated transactions', async () => {
    const { clock, queues, enter } = await busy(300);
    const callers = [enter(), enter()];
    finish(queues, 0, 'unrelated');
    await clock.advanceAsync(1);
    expect(callers.map(({ permit }) => typeof permit)).toEqual(['number', 'number']);
  });
});

describe('callers with few connections', () => {
  /** One caller has the permit and `count` wait, until its commit is overdue. */
  const congested = async (pool, count, holder = pool) => {
    const { clock, queues } = await contended(0);
    const enter = (kind = pool, leftMs = 10_000) => {
      const caller = { outcome: 'held' };
      const settle = (outcome) => Object.assign(caller, { outcome });
      const deadlineMs = clock.monotonic() + leftMs;
      Promise.resolve(queues.enter(NAME, { deadlineMs, pool: kind ?? undefined })).then(settle, settle);
      return caller;
    };
    enter(holder);
    const waiters = Array.from({ length: count }, () => enter());
    await clock.advanceAsync(249);
    expect(waiters.filter(({ outcome }) => outcome !== 'held')).toEqual([]);
    await clock.advanceAsync(2);
    return { clock, queues, enter, waiters, outcomes: waiters.map(({ outcome }) => outcome) };
  };

  test.each([
    { connections: 6, roundTripMs: 2 },
    { connections: 6, roundTripMs: 60 },
    { connections: 1, roundTripMs: 2 },
    { connections: 6, roundTripMs: 2, countsRuns: true },
    { connections: 6, roundTripMs: 60, countsRuns: true },
  ])('commit 40 contending calls in about two runs each, and let other requests pass: %o', async (link) => {
    const { committed, runs, otherWaitMs } = await contend({ ...link, calls: 40, pool: 'retrying' });
    expect([committed, runs < 100, otherWaitMs < 500]).toEqual([40, true, true]);
  });

  test('commit 40 contending calls without retries too, whereas holding them all would starve most', async () => {
    const load = { calls: 40, connections: 6, roundTripMs: 2 };
    expect((await contend({ ...load, pool: 'plain' })).committed).toBe(40);
    expect((await contend({ ...load, pool: undefined })).committed).toBeLessThan(10);
  });

  test('are told to retry one after another once they have blocked a commit', async () => {
    const { outcomes } = await congested('retrying', 60);
    expect(outcomes).toMatchObject(outcomes.map(() => ({ code: 'RESOURCE_EXHAUSTED' })));
    const delays = outcomes.map(({ retryAfterMs }) => retryAfterMs);
    expect([delays[0] < delays[1], delays[1] < delays[2], delays.at(-1)]).toEqual([true, true, 1_000]);
  });

  test('run without a permit if they would not retry, or have no time left', async () => {
    const plain = await congested('plain', 5);
    expect(plain.outcomes).toEqual([2, 'held', 'held', 'held', 'held']);
    await plain.clock.advanceAsync(500);
    expect(plain.waiters.map(({ outcome }) => outcome)).toEqual([2, 3, 4, 0, 0]);
    const { clock, enter } = await congested('retrying', 1);
    const callers = [enter(), enter('retrying', 300)];
    await clock.advanceAsync(1);
    expect(callers).toEqual([{ outcome: 2 }, { outcome: 0 }]);
  });

  test('are told to retry well before their deadline', async () => {
    const { clock, enter } = await congested('retrying', 60);
    const [, caller] = [enter(), enter('retrying', 600)];
    await clock.advanceAsync(1);
    expect(caller.outcome.retryAfterMs).toBe(150);
  });

  test("keep waiting if another kind of caller's permit expires", async () => {
    expect((await congested('retrying', 3, null)).outcomes).toEqual([2, 'held', 'held']);
  });

  test('are held only one at a time and never beside their own permit, but get every other permit', async () => {
    const { clock, queues, enter } = await congested('retrying', 1);
    const [, other, first, second] = [enter(null), enter(null), enter(), enter()];
    finish(queues, 2, 'conflict');
    const third = enter();
    await clock.advanceAsync(1);
    const refused = { outcome: { code: 'RESOURCE_EXHAUSTED' } };
    expect([other, first, second, third]).toMatchObject([{ outcome: 'held' }, { outcome: 3 }, refused, refused]);
    finish(queues, 3, 'conflict');
    await clock.advanceAsync(1);
    expect(other.outcome).toBe(4);
  });

  test('are held again after 10 s', async () => {
    const { clock, queues, enter } = await congested('retrying', 1);
    for (let second = 0; second < 10; second++) {
      await clock.advanceAsync(1_000);
      finish(queues, 0, 'overtaken');
    }
    const callers = [enter(), enter(), enter()];
    await clock.advanceAsync(1);
    expect(callers.map(({ outcome }) => outcome)).toEqual([2, 'held', 'held']);
  });
});

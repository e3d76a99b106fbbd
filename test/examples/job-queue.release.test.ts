// The guarantees of examples/job-queue, on a real node.
import { randomUUID } from 'node:crypto';
import { afterAll, afterEach, beforeAll, expect, test, vi } from 'vitest';
import { JobQueue } from '../../examples/job-queue/queue.js';
import { startTestCluster, type TestCluster } from '../../packages/norikv-server/src/testing.js';

const HOUR_MS = 3_600_000;
let cluster: TestCluster;
let db: TestCluster['client'];
beforeAll(async () => {
  cluster = await startTestCluster({ nodes: 1, replicationGroups: 4 });
  db = cluster.client;
}, 120_000);
afterAll(() => cluster?.close());
afterEach(() => vi.restoreAllMocks());

const newQueue = (options = {}, client = db) => new JobQueue(client, randomUUID(), { leaseMs: HOUR_MS, ...options });
const add = (queue, payload, delayMs = 0) => db.transact((tx) => queue.enqueue(tx, payload, { delayMs }));
const valuesUnder = async (prefix) => (await db.page({ prefix, as: 'json' })).entries.map(({ value }) => value);
/** Moves the wall clock of this thread, and not that of the node. */
const setClockAhead = (ms: number) =>
  vi.spyOn(Date, 'now').mockImplementation(() => Math.round(performance.timeOrigin + performance.now()) + ms);

test('a job exists only if its transaction commits, and is due only after its delay', async () => {
  const queue = newQueue();
  const aborted = db.transact((tx) => {
    queue.enqueue(tx, 'aborted');
    throw new Error('no');
  });
  await expect(aborted).rejects.toThrow('no');
  for (const delayMs of [Number.NaN, '5', Number.POSITIVE_INFINITY]) {
    await expect(add(queue, 'invalid', delayMs)).rejects.toThrow('Invalid delay');
  }
  const id = await add(queue, 'later', HOUR_MS + 0.5);
  expect(await queue.claim()).toBeUndefined();
  setClockAhead(2 * HOUR_MS);
  expect(await queue.claim()).toMatchObject({ id, payload: 'later', attempts: 1 });
  expect(await queue.claim()).toBeUndefined();
});

test('a consumer whose job was claimed again can neither complete nor fail it', async () => {
  const queue = newQueue();
  await add(queue, 'job');
  const stalled = await queue.claim();
  setClockAhead(2 * HOUR_MS);
  const current = await queue.claim();
  const count = (tx) => tx.increment(`results:${current.id}`);
  expect([await queue.complete(stalled, count), await queue.fail(stalled, 'late')]).toEqual([false, false]);
  expect([await queue.complete(current, count), await queue.complete(current, count)]).toEqual([true, false]);
  expect([await db.getString(`results:${current.id}`), await valuesUnder(queue.duePrefix)]).toEqual(['1', []]);
});

test('a job that fails or outlasts its lease at each attempt becomes a dead letter, and blocks no other', async () => {
  const queue = newQueue({ attempts: 2, retryMs: HOUR_MS });
  await add(queue, 'fails');
  await queue.fail(await queue.claim(), 'first');
  expect(await queue.claim()).toBeUndefined();
  setClockAhead(2 * HOUR_MS);
  await queue.fail(await queue.claim(), 'second');
  await add(queue, 'hangs');
  await add(queue, 'works', 3.5 * HOUR_MS);
  await queue.claim();
  setClockAhead(4 * HOUR_MS);
  await queue.claim();
  setClockAhead(6 * HOUR_MS);
  expect((await queue.claim()).payload).toBe('works');
  const dead = (await valuesUnder(queue.deadPrefix)).map(({ payload, error }) => `${payload}: ${error}`);
  expect(dead.sort()).toEqual(['fails: second', 'hangs: The lease expired']);
});

test('claims the jobs that arrive before those already claimed', async () => {
  const queue = newQueue();
  for (let i = 0; i < 3; i++) await add(queue, 'punctual');
  await queue.claim();
  for (const hours of [2, 1]) await add(queue, `${hours} h late`, -hours * HOUR_MS);
  for (const payload of ['2 h late', '1 h late', 'punctual']) expect((await queue.claim()).payload).toBe(payload);
});

test('32 consumers claim each job once, with few runs, while jobs are in progress', async () => {
  let runs = 0;
  const counted = (fn) => (tx) => {
    runs++;
    return fn(tx);
  };
  const queue = newQueue({}, { transact: (fn) => db.transact(counted(fn), { timeoutMs: 60_000 }) });
  const jobs = Array.from({ length: 600 }, (_, i) => i);
  await db.transact((tx) => jobs.map((job) => queue.enqueue(tx, job)));
  const claimed: number[] = [];
  let runsAtHalf = 0;
  const consume = async () => {
    for (let job = await queue.claim(); job; job = await queue.claim()) {
      if (claimed.push(job.payload) === jobs.length / 2) runsAtHalf = runs;
    }
  };
  await Promise.all(Array.from({ length: 32 }, consume));
  expect(claimed.sort((a, b) => a - b)).toEqual(jobs);
  expect(runs - runsAtHalf).toBeLessThanOrEqual(2 * (jobs.length / 2));
});

import { setTimeout as sleep } from 'node:timers/promises';
import { FaultProxy } from 'nori-testkit';
import { NoriClient as WebClient } from 'norikv-client/web';
import { expect, onTestFinished, test } from 'vitest';
import { NO_BALLAST, ServerCluster } from './server-cluster.js';

const KEY = 'lock';
const WAIT = { timeout: 60_000 };
const TEST_MS = 400_000;
/** A lock that a dead waiter got would outlast the test. */
const ttlMs = 3_600_000;

const start = async (binary?: string): Promise<ServerCluster> => {
  const cluster = await ServerCluster.start({ nodes: 3, binary, args: [...NO_BALLAST, '--replication-groups', '3'] });
  onTestFinished(() => cluster.close());
  return cluster;
};
const webClient = async (cluster: ServerCluster, numbers = cluster.numbers): Promise<WebClient> => {
  const db = await WebClient.connect({ endpoints: numbers.map((number) => cluster.rpc(number)) });
  onTestFinished(() => db.close());
  return db;
};
/** By node. One that is down has none. */
const waitersOf = (cluster: ServerCluster): Promise<number[]> =>
  Promise.all(cluster.numbers.map((number) => cluster.metric(number, 'norikv_lock_waiters').catch(() => 0)));
const untilWaiters = (cluster: ServerCluster, count: number): Promise<void> =>
  expect.poll(async () => Math.max(...(await waitersOf(cluster))), WAIT).toBe(count);

test(
  'the holder and the order of waiters survive a rolling restart and a kill of the leader',
  async () => {
    const cluster = await start();
    const holder = await (await cluster.client()).lock(KEY, { ttlMs: 20_000 });
    const order: number[] = [];
    const waiters = [];
    for (let i = 0; i < 8; i++) {
      const db = await (i % 2 === 0
        ? cluster.client()
        : webClient(cluster, [1 + (i % 3), ...cluster.others(1 + (i % 3))]));
      const turn = db.lock(KEY, { ttlMs }).then((lock) => {
        order.push(i);
        return lock.release();
      });
      waiters.push({ db, ended: turn.catch(({ code }) => code) });
      await untilWaiters(cluster, i + 1);
    }
    for (const number of cluster.numbers) await cluster.upgrade(number);
    await untilWaiters(cluster, 8);
    const counts = await waitersOf(cluster);
    await cluster.kill(1 + counts.indexOf(Math.max(...counts)));
    await untilWaiters(cluster, 8);
    expect([holder.signal.aborted, order]).toEqual([false, []]);
    await Promise.all([holder.release(), waiters[0]!.db.close(), waiters[1]!.db.close()]);
    const codes = await Promise.all(waiters.map(({ ended }) => ended));
    expect([codes.filter(Boolean), order]).toEqual([
      ['CLIENT_CLOSED', 'CLIENT_CLOSED'],
      [2, 3, 4, 5, 6, 7],
    ]);
  },
  TEST_MS,
);

test(
  "renewals pass the application's full queue and blocked connection",
  async () => {
    const cluster = await ServerCluster.start({ nodes: 1, args: NO_BALLAST });
    onTestFinished(() => cluster.close());
    let connections = 0;
    // The second and third connections are the lock's. Later ones replace the first, and are blocked too.
    const proxy = await FaultProxy.open({ senderOf: () => ([2, 3].includes(++connections) ? 'lock' : 'application') });
    onTestFinished(() => proxy.close());
    proxy.target = cluster.rpc(1);
    const db = await cluster.client({
      endpoints: proxy.address,
      pendingOperationsMax: 1,
      pingIntervalMs: TEST_MS,
      timeoutMs: TEST_MS,
    });
    const lock = await db.lock(KEY, { ttlMs: 6_000 });
    await expect.poll(() => connections, WAIT).toBe(3);
    proxy.link('application').delayMs = TEST_MS;
    db.put('blocked', new Uint8Array(1_000_000)).catch(() => {});
    await sleep(6_000);
    expect([lock.signal.aborted, db.stats().pending]).toEqual([false, 1]);
    await lock.release();
    expect(await (await cluster.client()).get(KEY)).toBeUndefined();
  },
  TEST_MS,
);

test(
  'waiters whose connections close leave the queue, and polls add no latency to the metrics',
  async () => {
    const cluster = await start();
    const holder = await (await cluster.client()).lock(KEY, { ttlMs });
    const proxies = await Promise.all(cluster.numbers.map(() => FaultProxy.open()));
    for (const [at, proxy] of proxies.entries()) {
      proxy.target = cluster.rpc(at + 1);
      const db = await WebClient.connect({ endpoints: proxy.address });
      onTestFinished(() => db.close().then(() => proxy.close()));
      db.lock(KEY, { ttlMs }).catch(() => {});
    }
    await untilWaiters(cluster, 3);
    const live = (await cluster.client()).lock(KEY, { ttlMs });
    await untilWaiters(cluster, 4);
    const seconds = () =>
      Promise.all(
        cluster.numbers.map((number) =>
          cluster.metric(number, 'norikv_request_duration_seconds_sum{operation="txn",status="OK"}'),
        ),
      );
    const before = await seconds();
    await sleep(2_000);
    expect(await seconds()).toEqual(before.map((sum) => expect.closeTo(sum, 0)));
    await Promise.all(proxies.map((proxy) => proxy.close()));
    await untilWaiters(cluster, 1);
    await holder.release();
    expect((await live).signal.aborted).toBe(false);
  },
  TEST_MS,
);

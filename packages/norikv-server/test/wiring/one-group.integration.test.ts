// A cluster with one Raft group, on real nodes in virtual time: the order of its watch, and its limits.
import { Rng, seedFromEnv } from 'nori-testkit';
import { LIMITS } from 'norikv-protocol';
import { afterEach, expect, test } from 'vitest';
import { text, utf8 } from '../core/fixture.js';
import { putOf, requestOf, txnOf } from '../core/txns.js';
import { isReady, VirtualCluster } from './virtual-cluster.js';
import { syncedWatcher, Watcher, write } from './watcher.js';

const IDS = ['n1', 'n2', 'n3'];
const UNCHANGED = [{ start: utf8('seat:'), end: utf8('seat;') }];

let cluster: VirtualCluster;
afterEach(() => cluster.close());

const start = async (size: number) => {
  cluster = new VirtualCluster(size, 1, { historyBytes: 64 << 20, memtableBytes: 8 << 20 });
  await cluster.bootstrap();
};
const pass = (ms: number) => cluster.clock.advanceAsync(ms);
const sleep = (ms: number) => new Promise<void>((resolve) => cluster.clock.setTimer(ms, resolve));
const leader = () => IDS.find((id) => cluster.nodes[id].isRunning && cluster.nodes[id].parts.opened.store.leads(1));
const send = (via: string, parts) => {
  const deadlineMs = cluster.clock.monotonic() + 3000;
  return cluster.nodes[via].forwarder.txn(requestOf({}, { txn: { ...parts, ...txnOf(parts) }, deadlineMs }));
};
/** It has two phases even within one group. */
const commitRange = async (via: string, writes) => {
  const { view } = await send(via, { openView: 'transaction' });
  return send(via, { view, unchanged: UNCHANGED, writes });
};

test('through failovers, every watch has the same whole transactions, and those without ranges in commit order', async () => {
  await start(3);
  const rng = new Rng(seedFromEnv());
  const { cursor } = (await syncedWatcher(cluster, 'n1', { prefixes: ['t:'] })).last;
  const live = new Watcher(cluster, 'n1', { prefixes: ['t:'], cursor });
  /** By ID. */
  const txns: { hasRange: boolean; sentMs: number; acknowledgedMs?: number }[] = [];
  let isDone = false;
  const call = async (hasRange: boolean) => {
    for (; !isDone; await sleep(rng.int(150))) {
      const txn = { hasRange, sentMs: cluster.clock.monotonic() };
      const id = txns.push(txn) - 1;
      const writes = [0, 1, 2].map((part) => putOf(`t:${id}:${part}`, String(id)));
      const sent = hasRange ? commitRange('n1', writes) : send('n1', { writes });
      if ((await sent.catch(() => undefined))?.ok) txn.acknowledgedMs = cluster.clock.monotonic();
    }
  };
  const callers = Promise.all([false, false, true, true].map(call));
  for (const id of ['n2', 'n3']) {
    await cluster.until(() => leader() !== undefined);
    await cluster.moveLeader(1, id);
    await pass(500);
    cluster.start(id, { disk: cluster.nodes[id].kill() });
    await cluster.until(() => isReady(cluster.nodes[id]) && leader() !== undefined);
    await pass(500);
  }
  isDone = true;
  await cluster.settle(callers);
  await pass(3000);

  const batches = live.batches.map(({ changes }) => changes.map(({ value }) => Number(text(value))));
  for (const ids of batches) expect(ids).toEqual([...new Set(ids)].flatMap((id) => [id, id, id]));
  const order = batches.flatMap((ids) => [...new Set(ids)]);
  expect(new Set(order).size).toBe(order.length);
  const acknowledged = [...txns.keys()].filter((id) => txns[id].acknowledgedMs !== undefined);
  expect(order).toEqual(expect.arrayContaining(acknowledged));
  expect(acknowledged.filter((id) => txns[id].hasRange).length).toBeGreaterThan(20);
  // Nothing overtakes a transaction without ranges that was acknowledged before it was sent.
  const isOvertaken = (id, at) => order.slice(0, at).some((each) => txns[each].sentMs > txns[id].acknowledgedMs);
  expect(order.filter((id, at) => !txns[id].hasRange && isOvertaken(id, at))).toEqual([]);
  for (const id of IDS) {
    expect((await syncedWatcher(cluster, id, { prefixes: ['t:'], cursor })).changes, id).toEqual(live.changes);
  }
});

test('the largest range commit fits, and those beyond the room for locked keys can be retried', async () => {
  await start(1);
  const count = LIMITS.txnOperationsMax - UNCHANGED.length;
  const value = 'x'.repeat(Math.floor(LIMITS.requestBytesMax / count) - 16);
  const largest = (name: string) => Array.from({ length: count }, (_, i) => putOf(`${name}${i}`, value));
  await write(cluster, 'n1', putOf('first', ''));
  const commit = (name: string) => commitRange('n1', largest(name)).catch((error) => error);
  const refusal = { code: 'RESOURCE_EXHAUSTED', retryAfterMs: expect.any(Number) };
  expect(await cluster.settle(Promise.all([commit('a'), commit('b')]))).toMatchObject([{ ok: true }, refusal]);
  await pass(200);
  expect(await cluster.settle(commit('b'))).toMatchObject({ ok: true });
});

test('keys that expire together get their events in a few rounds, although only one sweep runs at a time', async () => {
  const [KEYS, SYNC_MS] = [3000, 50];
  await start(1);
  const watcher = await syncedWatcher(cluster, 'n1', { prefixes: [''], expiries: true });
  for (let from = 0; from < KEYS; from += 1000) {
    await write(
      cluster,
      'n1',
      Array.from({ length: 1000 }, (_, i) => putOf(`k${from + i}`, '', 5000)),
    );
  }
  cluster.nodes.n1.syncMs = SYNC_MS;
  const count = () => watcher.batches.reduce((sum, { changes }) => sum + changes.length, 0);
  await cluster.until(() => count() > KEYS, 10);
  const firstMs = cluster.clock.monotonic();
  await cluster.until(() => count() === 2 * KEYS, 10);
  expect((cluster.clock.monotonic() - firstMs) / SYNC_MS).toBeLessThan(8);
});

// A client with `lazy: true`, before and at its first connection.
import { expect, test } from 'vitest';
import { NoriClient as WebClient } from '../src/web.js';
import { connect, failure, sleep, startNode } from './support/harness.js';

const lazy = true;
const stoppedNode = async () => {
  const node = await startNode();
  await node.stop();
  return node;
};

test('an unused client opens no connection, and invalid options are still refused', async () => {
  const node = await startNode();
  const db = await connect(node, { lazy });
  await sleep(100);
  expect([node.connections, db.stats().channels, db.connectionError]).toEqual([0, [], undefined]);
  await db.close();
  expect(await failure(db.get('a'))).toMatchObject({ code: 'CLIENT_CLOSED' });
  expect((await db.watchCluster().next()).done).toBe(true);
  expect(db.stats().channels).toEqual([]);
  for (const options of [{ lazy: 'yes' }, { lazy, timeout: 1 }]) {
    expect(await failure(connect(node, options))).toMatchObject({ code: 'INVALID_ARGUMENT' });
  }
  await (await WebClient.connect({ endpoints: node.address, lazy })).close();
});

test('operations fail while no node runs, are never sent later, and succeed once one does', async () => {
  const node = await stoppedNode();
  const db = await connect(node, { lazy, pendingOperationsMax: 3 });
  expect(await failure(db.put('late', '', { timeoutMs: 200 }))).toMatchObject({
    code: 'UNAVAILABLE',
    message: expect.stringContaining(node.address),
  });
  expect(await failure(db.watch({ key: 'a', signal: AbortSignal.abort() }).next())).toMatchObject({
    code: 'CANCELLED',
  });
  const controller = new AbortController();
  const cancelled = failure(db.put('cancelled', '', { signal: controller.signal }));
  controller.abort();
  expect(await cancelled).toMatchObject({ code: 'CANCELLED' });

  const waiting = Promise.all([db.put('a', '1'), db.get('b'), db.page({ prefix: '{t}' })]);
  expect(await failure(db.get('c'))).toMatchObject({ code: 'RESOURCE_EXHAUSTED' });
  await node.listen();
  await waiting;
  expect(node.keys).toEqual(['a']);
  expect(db.stats().pending).toBe(0);
});

test('the first operations go straight to their leaders', async () => {
  const [first, second] = [await startNode(), await startNode({ nodeId: 'n2' })];
  const stores = [first, second].map(({ nodeId, address }) => ({ nodeId, store: 0, address }));
  const nodes = stores.map(({ nodeId }) => ({ nodeId, state: 1 }));
  first.view = second.view = { ...first.view, nodes, stores, shardLeaders: new Array(16).fill(2) };
  const db = await connect(first, { lazy });
  await Promise.all([db.put('a', ''), db.page({ prefix: '{t}' }), db.batch([{ type: 'delete', key: 'b' }])]);
  expect([first.rows.length, second.rows.length]).toEqual([0, 3]);
});

test('close ends the operations that wait', async () => {
  const db = await connect(await stoppedNode(), { lazy });
  const waiting = [db.put('a', ''), db.lock('b'), db.liveMap({ key: 'c' })].map(failure);
  await sleep(20);
  await db.close();
  for (const error of await Promise.all(waiting)) expect(error.code).toBe('CLIENT_CLOSED');
});

test('a refused token fails operations only until it is replaced', async () => {
  let token = 'old';
  const db = await connect(await startNode({ tokens: new Set(['new']) }), { lazy, token: () => token });
  expect(await failure(db.put('a', ''))).toMatchObject({ code: 'UNAUTHENTICATED' });
  expect(await failure(db.watch({ key: 'a' }).next())).toMatchObject({ code: 'UNAUTHENTICATED' });
  token = 'new';
  await sleep(100);
  await db.put('a', '');
});

test('nothing is sent if the endpoints belong to two clusters, unless clusterId chooses one', async () => {
  const [own, foreign] = [await startNode(), await startNode()];
  foreign.view = { ...foreign.view, clusterId: new Uint8Array(16).fill(1) };
  const db = await connect([own, foreign], { lazy });
  for (const key of 'ab') expect(await failure(db.put(key, ''))).toMatchObject({ code: 'CLUSTER_MISMATCH' });
  expect([own.rows, foreign.rows]).toEqual([[], []]);

  await own.stop();
  const pinned = await connect([own, foreign], { lazy, clusterId: '09'.repeat(16) });
  expect(await failure(pinned.put('a', ''))).toMatchObject({ code: 'CLUSTER_MISMATCH' });
  await own.listen();
  await sleep(100);
  await pinned.put('a', '');
  expect([own.keys, foreign.rows]).toEqual([['a'], []]);
});

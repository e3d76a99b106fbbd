// How long the Keyv adapter holds up its caller while nodes are down, in virtual time.
import { expect, test } from 'vitest';
import { KeyvNori } from '../src/keyv.js';
import { errorDetail } from './support/fake-node.js';
import { afterwards, clock, connect, sleep, startNode, until } from './support/harness.js';

const open = (node, options = {}) => {
  const store = new KeyvNori({ endpoints: node.address, clock, random: () => 0.5, ...options });
  afterwards(() => store.disconnect());
  return store;
};

/** The result or error code of a call, and the virtual time that it took. */
const timed = async (call) => {
  const startedMs = clock.monotonic();
  return [await call.catch(({ code }) => code), clock.monotonic() - startedMs];
};
const between = (minMs, maxMs) => expect.toSatisfy((ms) => ms >= minMs && ms <= maxMs, `${minMs} to ${maxMs} ms`);

const expectAllFailAtOnce = async (store) => {
  const calls = [
    ...['get', 'has', 'delete'].map((method) => store[method]('key')),
    store.clear(),
    ...['getMany', 'hasMany', 'deleteMany'].map((method) => store[method](['key'])),
    store.set('key', 'lost'),
    store.setMany([{ key: 'key', value: 'lost' }]),
    store.iterator().next(),
  ];
  expect(await Promise.all(calls.map(timed))).toEqual(calls.map(() => ['UNAVAILABLE', 0]));
};

test('calls fail at once while the node is down, and none is sent when it returns', async () => {
  const node = await startNode();
  const store = open(node);
  await store.set('key', 'kept');
  await node.stop();
  await sleep(10);
  expect(await timed(store.set('key', 'queued'))).toEqual(['UNAVAILABLE', between(1, 500)]);
  await expectAllFailAtOnce(store);
  await expect(store.get('key')).rejects.toThrow(`No node is reachable (${node.address}: `);
  const ofGot = 'pages:GET:https://example.org/';
  expect([await store.set(ofGot, 'response'), await store.delete(ofGot)]).toEqual([false, false]);
  await node.listen();
  await sleep(1100);
  expect(await store.get('key')).toBe('kept');
});

test('so do those through a client that was passed in', async () => {
  const node = await startNode();
  const client = await connect(node);
  await node.stop();
  await until(() => client.connectionError !== undefined);
  await expectAllFailAtOnce(new KeyvNori(client));
  await client.close();
  await expect(new KeyvNori(client).get('key')).rejects.toMatchObject({ code: 'CLIENT_CLOSED' });
});

test.each([{}, { timeoutMs: 30_000 }])('an application with %o starts during an outage', async (options) => {
  const node = await startNode();
  await node.stop();
  const store = open(node, options);
  expect(await timed(store.get('key'))).toEqual(['UNAVAILABLE', between(1, 250)]);
  await expectAllFailAtOnce(store);
  await node.listen();
  await sleep(1000);
  expect(await store.set('key', 'value')).toBe(true);
});

test('connectRetryMs makes the first call wait for a node that is starting', async () => {
  const node = await startNode();
  await node.stop();
  const written = open(node, { connectRetryMs: 8000 }).set('key', 'value');
  await sleep(4000);
  await node.listen();
  expect(await written).toBe(true);
});

test('an endpoint that never responds holds up only the first calls', async () => {
  const node = await startNode();
  node.silent = true;
  const store = open(node);
  expect(await timed(store.set('key', 'value'))).toEqual(['UNAVAILABLE', 3000]);
  await expectAllFailAtOnce(store);
  await sleep(8000);
  expect(await timed(store.get('key'))).toEqual(['UNAVAILABLE', 250]);
  node.silent = false;
  await sleep(3500);
  expect(await store.set('key', 'value')).toBe(true);
});

test('a frozen node is down after connectTimeoutMs, and stays so while the client reconnects', async () => {
  const node = await startNode();
  const store = open(node);
  await store.set('key', 'value');
  node.freeze();
  expect(await timed(store.delete('key'))).toEqual(['OUTCOME_UNKNOWN', between(3000, 3200)]);
  await expectAllFailAtOnce(store);
  // The scripted node still responds to pings, whose timeout would end the connection.
  node.dropConnections();
  await sleep(1);
  for (let second = 0; second < 5; second++) {
    await expectAllFailAtOnce(store);
    await sleep(1000);
  }
});

test('writes and deletes outlast an election, and reads only if timeoutMs is set', async () => {
  const [leader, follower] = [await startNode(), await startNode({ nodeId: 'n2' })];
  const stores = [leader, follower].map(({ nodeId, address }) => ({ nodeId, store: 0, address }));
  const ledBy = (position) => ({
    epoch: BigInt(position + 1),
    nodes: stores.map(({ nodeId }) => ({ ...leader.view.nodes[0], nodeId })),
    stores,
    shardLeaders: new Array(leader.view.shardCount).fill(position),
  });
  for (const node of [leader, follower]) node.publish(ledBy(1));
  const [store, patient] = [open(leader), open(leader, { timeoutMs: 10_000 })];
  await Promise.all([store.get('key'), patient.get('key')]);
  follower.preset('keyv::outdated', 'value');
  follower.onRow = () => errorDetail('NOT_LEADER');
  await leader.stop();
  const calls = [store.set('new', ''), store.delete('outdated'), patient.has('key'), store.get('key')].map(timed);
  await sleep(4000);
  follower.onRow = undefined;
  follower.publish(ledBy(2));
  const waited = between(4000, 5000);
  expect(await Promise.all(calls)).toEqual([
    [true, waited],
    [true, waited],
    [false, waited],
    [expect.any(String), between(1, 1010)],
  ]);
});

test('a connection that is reset, even repeatedly while idle, is no outage', async () => {
  const node = await startNode();
  const store = open(node);
  await store.set('key', 'value');
  for (let reset = 0; reset < 4; reset++) {
    await sleep(1000);
    node.dropConnections();
  }
  await sleep(1);
  expect(await store.delete('key')).toBe(true);
});

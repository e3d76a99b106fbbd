// Every SDK's stale gets against real nodes, of which some are far from the client. The tests count bytes, not time.
import { loadKeyHasher } from 'norikv-protocol';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import {
  MANY_GROUPS,
  NO_BALLAST,
  ServerCluster,
  SPREAD,
} from '../../packages/norikv-server/test/cluster/server-cluster.js';
import { root } from '../support/workspace.js';
import { pipelinedSdks, TASK_TIMEOUT_MS, type TestedClient } from './clients.js';
import { Driver } from './driver.js';
import { eventually, expectCode, range } from './scenarios/scenario.js';

/** In each direction. */
const FAR_MS = 60;
const VALUE = 'x'.repeat(2000);
/** All in one shard. */
const HOT_KEYS = range(200).map((i) => `{hot}${i}`);
const SINGLE = [{ op: 'get', key: HOT_KEYS[0], consistency: 'stale' }];
const HEAVY = range(2).map(() => ({ op: 'getMany', keys: HOT_KEYS, consistency: 'stale' }));

vi.setConfig({ testTimeout: 300_000 });

const drivers = new Map<TestedClient, Driver>();

beforeAll(async () => {
  for (const client of pipelinedSdks()) {
    await client.toolchain?.build();
    drivers.set(client, new Driver(client.driver, root, []));
  }
}, TASK_TIMEOUT_MS);

afterAll(() => Promise.all([...drivers.values()].map((driver) => driver.end())));

test.for([
  { layout: 'one Raft group', nodes: 3, args: [], keys: 0 },
  { layout: '24 Raft groups, of which one is used', nodes: 3, args: MANY_GROUPS, keys: 0 },
  { layout: '24 Raft groups and spread leaders', nodes: 3, args: [...MANY_GROUPS, ...SPREAD], keys: 200 },
  { layout: 'more nodes than replicas', nodes: 4, args: [...MANY_GROUPS, ...SPREAD], keys: 200 },
])('stale gets follow the near replicas, with $layout', async ({ nodes, args, keys }) => {
  const cluster = await ServerCluster.start({ nodes, clientProxies: true, args: [...NO_BALLAST, ...args] });
  const writer = await cluster.client({ timeoutMs: 60_000 });
  await Promise.all(range(keys).map((i) => writer.put(`key ${i}`, '')));
  await Promise.all(HOT_KEYS.map((key) => writer.put(key, VALUE)));
  const clients = [];
  for (const [{ name }, driver] of drivers) {
    const db = await driver.connect({ endpoints: cluster.endpoints, timeoutMs: 60_000 });
    onTestFinished(async () => void (await db.close()));
    clients.push({ name, db });
  }
  const view = await cluster.view(1);
  const shard = (await loadKeyHasher()).shardOf(Buffer.from('hot'), view.shardLeaders.length);
  const leader = Number(view.stores[view.shardLeaders[shard] - 1].nodeId.slice(1));
  const replicas = await cluster.replicas(1);
  const followers = cluster.others(leader).filter((number) => replicas.has(`${shard}@n${number}`));

  /** Makes only these nodes near, and waits until each client's results come from all of them and from no other. */
  const expectNear = async (requests, ...near) => {
    for (const number of cluster.numbers) cluster.clientLink(number).delayMs = near.includes(number) ? 0 : FAR_MS;
    const send = (db) => Promise.all(requests.map(async (request) => expectCode(await db.send(request), 'OK')));
    for (const { name, db } of clients) {
      await eventually(async () => {
        // The other clients keep measuring, so that they need not wait for their turn.
        await Promise.all(clients.map((each) => each.db.send(SINGLE[0])));
        const before = cluster.numbers.map((number) => cluster.clientLink(number).bytes);
        for (const _ of range(requests === SINGLE ? 20 : 3)) await send(db);
        const bytes = cluster.numbers.map((number, at) => cluster.clientLink(number).bytes - before[at]);
        const total = bytes.reduce((sum, each) => sum + each);
        const serving = cluster.numbers.filter((_, at) => bytes[at] > 0.05 * total);
        expect(serving, `${name}: ${bytes}`).toEqual(near.toSorted());
      });
    }
  };

  await expectNear(HEAVY, leader);
  await expectNear(SINGLE, followers[0]);
  await expectNear(HEAVY, ...followers);
  await expectNear(HEAVY, leader, ...followers);
});

// A single node grows into a replicated cluster and is then decommissioned, so nothing depends on the first node. With
// NORI_LONG=1 the test also waits for full replication, and decommissions a dead node and one of two nodes.
import { join } from 'node:path';
import { IS_LONG } from 'nori-testkit';
import { NoriClient } from 'norikv-client';
import { beforeEach, expect, test } from 'vitest';
import { skipping } from '../../../../test/prerequisites.js';
import { type Finished, norikv } from '../cli/norikv.js';
import { NodeProcess } from '../node-process.js';
import { withRetries } from './requests.js';
import { MANY_GROUPS, NO_BALLAST, ServerCluster } from './server-cluster.js';

const KEYS = 300;
/** Allows for a slow machine. */
const TIMEOUT_MS = 150_000;
const keys = Array.from({ length: KEYS }, (_, i) => `key ${i}`);

let cluster: ServerCluster;

beforeEach(async () => {
  cluster = await ServerCluster.create({ nodes: 1, plain: true, newPorts: true, args: NO_BALLAST });
});

/** Starts a node that joins through another one. */
const joins = (number: number, through = 1): Promise<NodeProcess> => cluster.startNode(number, { join: [through] });

const withClient = async <T>(use: (db: NoriClient) => Promise<T>, endpoints = cluster.endpoints): Promise<T> => {
  await using db = await NoriClient.connect({ endpoints, timeoutMs: 60_000 });
  return await use(db);
};

const write = (value: string, endpoints?: string[]): Promise<unknown> =>
  withClient((db) => Promise.all(keys.map((key) => withRetries(() => db.put(key, `${value} of ${key}`)))), endpoints);

const expectAll = async (value: string): Promise<void> => {
  const found = await withClient((db) => withRetries(() => db.getMany(keys)));
  expect(found.map((each) => new TextDecoder().decode(each?.value))).toEqual(keys.map((key) => `${value} of ${key}`));
};

/** By default sends the command to the node itself, which exits before it can report that it has left. */
const decommission = (number: number, through = number): Promise<Finished> =>
  norikv(['--endpoints', cluster.rpc(through), 'decommission', `n${number}`]);

const statusOf = async (number: number): Promise<string> =>
  (await norikv(['--endpoints', cluster.rpc(number), 'status'])).text;

/** The node exits with `NODE_REMOVED`. */
const expectRemoved = async (node: NodeProcess): Promise<void> => {
  const { code, log } = await node.exited;
  expect(code).toBe(4);
  expect(log).toContain('NODE_REMOVED');
};

/** The number of Raft groups on a node, including the meta group. */
const replicasOn = async (number: number): Promise<number> => {
  const metrics = await (await cluster.fetch(number, '/metrics')).text();
  return [...metrics.matchAll(/^raft_groups\{.*\} (\d+)$/gm)].reduce((sum, [, count]) => sum + Number(count), 0);
};

const until = (what: string, holds: () => Promise<boolean>) => cluster.until(what, holds, TIMEOUT_MS);

test('a single node grows into a cluster and is decommissioned', { timeout: 4 * TIMEOUT_MS }, async () => {
  const alone = await NodeProcess.start(join(cluster.dir, 'n1'), ['--node-id', 'n1', ...NO_BALLAST], {
    env: MANY_GROUPS,
  });
  await write('first', [alone.rpc]);
  await alone.stop();
  await joins(1);
  const refused = await decommission(1);
  expect([refused.code, refused.stderr]).toEqual([
    1,
    expect.stringMatching(/^norikv: INVALID_ARGUMENT: Node n1 cannot be decommissioned: .* would fall to 0,/),
  ]);
  // They join concurrently, so none of them can learn about the cluster from another.
  await Promise.all([2, 3, ...(IS_LONG ? [] : [4])].map((number) => joins(number)));
  // Crash in the middle of re-replication, when only some groups have their new replicas.
  await cluster.kill(1);
  const first = await joins(1);
  await expectAll('first');
  if (IS_LONG) {
    await until('n2 has a replica of everything', async () => (await replicasOn(2)) === 25);
    await expectAll('first');
    await joins(4);
  }
  const leaving = decommission(1);
  await until('n1 reports that it is leaving', async () => (await statusOf(1)).includes('ready, leaving'));
  expect(await leaving).toMatchObject({ code: 0, text: 'OK n1 has left\n' });
  await expectRemoved(first);
  await expectAll('first');
  // A removed node is refused with its old directory.
  await expectRemoved(await joins(1, 2));
  // The remaining two nodes can serve only if their new replicas are complete.
  await cluster.kill(2);
  await write('second');
  await expectAll('second');
  if (!IS_LONG) return;
  await joins(5, 3);
  expect(await decommission(2, 3)).toMatchObject({ code: 0, text: 'OK n2 has left\n' });
  await cluster.kill(3);
  await expectAll('second');
});

test('decommission --cancel keeps the node and ends the command that waits for it', {
  timeout: TIMEOUT_MS,
}, async () => {
  await joins(1);
  await joins(2);
  // Without n2 no replica can move.
  await cluster.kill(2);
  const leaving = decommission(1);
  await until('n1 reports that it is leaving', async () => (await statusOf(1)).includes('ready, leaving'));
  const cancelled = await norikv(['--endpoints', cluster.rpc(1), 'decommission', 'n1', '--cancel']);
  expect(cancelled).toMatchObject({ code: 0, text: 'OK n1 stays\n' });
  expect(await leaving).toMatchObject({
    code: 1,
    text: '',
    stderr: expect.stringContaining('norikv: CANCELLED: The removal of n1 was cancelled'),
  });
  expect(await statusOf(1)).not.toContain('leaving');
});

test.skipIf(skipping(!IS_LONG, 'set NORI_LONG=1'))(
  'the first of two nodes is decommissioned while it holds the only replicas',
  {
    timeout: 2 * TIMEOUT_MS,
  },
  async () => {
    const first = await joins(1);
    await write('first');
    await joins(2);
    expect(await decommission(1)).toMatchObject({ code: 0, text: 'OK n1 has left\n' });
    await expectRemoved(first);
    await expectAll('first');
    await cluster.kill(2);
    await joins(2, 2);
    await expectAll('first');
  },
);

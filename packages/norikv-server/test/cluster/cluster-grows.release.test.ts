// A single node grows into a replicated cluster and is then decommissioned, so nothing depends on the first node. With
// NORI_LONG=1 the test also waits for full replication, and decommissions a dead node and one of two nodes.
import { join } from 'node:path';
import { IS_LONG } from 'nori-testkit';
import { NoriClient } from 'norikv-client';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { skipping } from '../../../../test/prerequisites.js';
import { type Finished, norikv } from '../cli/norikv.js';
import type { NodeProcess } from '../node-process.js';
import { launchNode, temporaryDir } from './launch.js';
import { freeGossipAddress, waiterFor, withRetries } from './launch-cluster.js';

const KEYS = 300;
/** Allows for a slow machine. */
const TIMEOUT_MS = 150_000;
const keys = Array.from({ length: KEYS }, (_, i) => `key ${i}`);

let dir: Awaited<ReturnType<typeof temporaryDir>>;
let gossip: readonly string[];
const nodes = new Map<string, NodeProcess>();

beforeEach(async () => {
  dir = await temporaryDir();
  gossip = await Promise.all(Array.from({ length: 5 }, () => freeGossipAddress()));
});
afterEach(async () => {
  await Promise.all([...nodes.values()].map((node) => node.kill()));
  nodes.clear();
  await dir.remove();
});

const launch = async (id: string, args: readonly string[] = [], data = id): Promise<void> => {
  nodes.set(id, await launchNode(join(dir.path, data), ['--node-id', id, ...args]));
};

const gossipOf = (id: string): string => gossip[Number(id.slice(1)) - 1]!;

/** Starts a node that joins through another one. */
const joins = (id: string, through = 'n1', data = id): Promise<void> => {
  const args = ['--join', gossipOf(through), '--gossip-addr', gossipOf(id), '--peer-addr', '127.0.0.1:0'];
  return launch(id, args, data);
};

const kill = async (id: string): Promise<void> => {
  await nodes.get(id)!.kill();
  nodes.delete(id);
};

const endpoints = (): string[] => [...nodes.values()].map(({ rpc }) => rpc);

const withClient = async <T>(use: (db: NoriClient) => Promise<T>): Promise<T> => {
  await using db = await NoriClient.connect({ endpoints: endpoints(), timeoutMs: 60_000 });
  return await use(db);
};

const write = (value: string): Promise<unknown> =>
  withClient((db) => Promise.all(keys.map((key) => withRetries(() => db.put(key, `${value} of ${key}`)))));

const expectAll = async (value: string): Promise<void> => {
  const found = await withClient((db) => withRetries(() => db.getMany(keys)));
  expect(found.map((each) => new TextDecoder().decode(each?.value))).toEqual(keys.map((key) => `${value} of ${key}`));
};

/** By default sends the command to the node itself, which exits before it can report that it has left. */
const decommission = (id: string, through = id): Promise<Finished> =>
  norikv(['--endpoints', nodes.get(through)!.rpc, 'decommission', id]);

const statusOf = async (id: string): Promise<string> =>
  (await norikv(['--endpoints', nodes.get(id)!.rpc, 'status'])).text;

/** The node exits with `NODE_REMOVED`. */
const expectRemoved = async (id: string): Promise<void> => {
  const { code, log } = await nodes.get(id)!.exited;
  expect(code).toBe(4);
  expect(log).toContain('NODE_REMOVED');
  nodes.delete(id);
};

/** The number of Raft groups on a node, including the meta group. */
const replicasOn = async (id: string): Promise<number> => {
  const metrics = await (await fetch(`${nodes.get(id)!.http}/metrics`)).text();
  return [...metrics.matchAll(/^raft_groups\{.*\} (\d+)$/gm)].reduce((sum, [, count]) => sum + Number(count), 0);
};

const until = waiterFor(() => nodes.values(), TIMEOUT_MS);

test('a single node grows into a cluster and is decommissioned', { timeout: 4 * TIMEOUT_MS }, async () => {
  await launch('n1');
  await write('first');
  await nodes.get('n1')!.stop();
  await joins('n1');
  const refused = await decommission('n1');
  expect([refused.code, refused.stderr]).toEqual([
    1,
    expect.stringMatching(/^norikv: INVALID_ARGUMENT: Node n1 cannot be decommissioned: .* would fall to 0,/),
  ]);
  // They join concurrently, so none of them can learn about the cluster from another.
  await Promise.all(['n2', 'n3', ...(IS_LONG ? [] : ['n4'])].map((id) => joins(id)));
  // Crash in the middle of re-replication, when only some groups have their new replicas.
  await kill('n1');
  await joins('n1');
  await expectAll('first');
  if (IS_LONG) {
    await until('n2 has a replica of everything', async () => (await replicasOn('n2')) === 25);
    await expectAll('first');
    await joins('n4');
  }
  const leaving = decommission('n1');
  await until('n1 reports that it is leaving', async () => (await statusOf('n1')).includes('ready, leaving'));
  expect(await leaving).toMatchObject({ code: 0, text: 'OK n1 has left\n' });
  await expectRemoved('n1');
  await expectAll('first');
  // A removed node is refused with its old directory.
  await joins('n1', 'n2');
  await expectRemoved('n1');
  // The remaining two nodes can serve only if their new replicas are complete.
  await kill('n2');
  await write('second');
  await expectAll('second');
  if (!IS_LONG) return;
  await joins('n5', 'n3');
  expect(await decommission('n2', 'n3')).toMatchObject({ code: 0, text: 'OK n2 has left\n' });
  await kill('n3');
  await expectAll('second');
});

test('decommission --cancel keeps the node and ends the command that waits for it', {
  timeout: TIMEOUT_MS,
}, async () => {
  await joins('n1');
  await joins('n2');
  // Without n2 no replica can move.
  await kill('n2');
  const leaving = decommission('n1');
  await until('n1 reports that it is leaving', async () => (await statusOf('n1')).includes('ready, leaving'));
  const cancelled = await norikv(['--endpoints', nodes.get('n1')!.rpc, 'decommission', 'n1', '--cancel']);
  expect(cancelled).toMatchObject({ code: 0, text: 'OK n1 stays\n' });
  expect(await leaving).toMatchObject({
    code: 1,
    text: '',
    stderr: expect.stringContaining('norikv: CANCELLED: The removal of n1 was cancelled'),
  });
  expect(await statusOf('n1')).not.toContain('leaving');
});

test.skipIf(skipping(!IS_LONG, 'set NORI_LONG=1'))(
  'the first of two nodes is decommissioned while it holds the only replicas',
  {
    timeout: 2 * TIMEOUT_MS,
  },
  async () => {
    await joins('n1');
    await write('first');
    await joins('n2');
    expect(await decommission('n1')).toMatchObject({ code: 0, text: 'OK n1 has left\n' });
    await expectRemoved('n1');
    await expectAll('first');
    await kill('n2');
    await joins('n2', 'n2');
    await expectAll('first');
  },
);

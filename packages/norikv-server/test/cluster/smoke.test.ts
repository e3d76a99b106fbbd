// The shortest check of the whole product: three processes with default settings, used through the command line.
import { eventually } from 'nori-testkit';
import { loadKeyHasher } from 'norikv-protocol';
import { expect, test } from 'vitest';
import { norikv } from '../cli/norikv.js';
import type { NodeProcess } from '../node-process.js';
import { ServerCluster, type View } from './server-cluster.js';

/** Runs a command that must succeed, and returns its output. */
const run = async (nodes: readonly NodeProcess[], ...args: string[]): Promise<string> => {
  const { code, text, stderr } = await norikv([...args, '--endpoints', nodes.map(({ rpc }) => rpc).join()]);
  expect(code, `norikv ${args.join(' ')}: ${stderr}`).toBe(0);
  return text;
};

/** The number of the node that leads the Raft group of `key`. */
const leaderOf = async ({ http }: NodeProcess, key: string): Promise<number> => {
  const { stores, shardLeaders } = (await (await fetch(`${http}/meta/cluster`)).json()) as View;
  const shard = (await loadKeyHasher()).shardOf(new TextEncoder().encode(key), shardLeaders.length);
  return Number(stores[shardLeaders[shard]! - 1]!.nodeId.slice(1));
};

test('a cluster serves while a node is killed, and the node catches up after its restart', async () => {
  const cluster = await ServerCluster.start({ nodes: 3, plain: true, newPorts: true });
  const nodes = cluster.running;

  // Both keys have one hash tag, so the node that is killed leads them.
  expect(await run([nodes[0]!], 'put', '{smoke}before', 'one')).toMatch(/^OK /);
  expect(await run([nodes[1]!], 'get', '{smoke}before')).toBe('one\n');

  const leader = await leaderOf(nodes[0]!, '{smoke}');
  expect(await nodes[leader - 1]!.kill()).toMatchObject({ signal: 'SIGKILL' });
  // Waits for the failover. After a split vote, the nodes can report that the group has no quorum.
  expect(await eventually(() => run(nodes, 'get', '{smoke}before'))).toBe('one\n');
  expect(await run(nodes, 'put', '{smoke}during', 'two')).toMatch(/^OK /);
  expect(await run(nodes, 'scan', '--prefix', '{smoke}')).toBe('{smoke}before\tone\n{smoke}during\ttwo\n');

  const restarted = await cluster.startNode(leader);
  expect(await run([restarted], 'get', '{smoke}during')).toBe('two\n');
  // A node serves a stale_ok read from its own replica.
  const readLocally = async (key: string): Promise<string> =>
    (await fetch(`${restarted.http}/kv/${encodeURIComponent(key)}?consistency=stale_ok`)).text();
  await eventually(async () => expect(await readLocally('{smoke}during')).toBe('two'));
  expect(await readLocally('{smoke}before')).toBe('one');
});

// Requests over several shards go to the node that needs the fewest calls to other nodes for them.
import { loadKeyHasher } from 'norikv-protocol';
import { expect, test } from 'vitest';
import { connect, startNode, until } from '../support/harness.js';

const cluster = async (nodeIds: string[], leaderOf: (shard: number) => number) => {
  const nodes = await Promise.all(nodeIds.map(() => startNode()));
  const stores = nodes.map(({ address }, i) => ({ nodeId: nodeIds[i]!, store: 0, address }));
  const shardLeaders = Array.from({ length: 16 }, (_, shard) => 1 + leaderOf(shard));
  for (const node of nodes) node.view = { ...node.view, stores, shardLeaders, shardTerms: new Array(16).fill(1n) };
  const client = await connect(nodes);
  await until(() => client.stats().channels.every(({ state }) => state === 'ready'));
  const scanned = async (options = {}) => {
    const before = nodes.map(({ scans }) => scans);
    for (let i = 0; i < 50; i++) await client.scan(options).next();
    return nodeIds.filter((_, i) => nodes[i]!.scans > before[i]!);
  };
  return { nodes, client, scanned };
};

test('scans go to the node that leads most shards, unless they may be stale or it is down', async () => {
  const { nodes, scanned } = await cluster(['a', 'b'], (shard) => (shard < 7 ? 0 : 1));
  expect(await scanned()).toEqual(['b']);
  expect(await scanned({ consistency: 'stale_ok' })).toEqual(['a', 'b']);
  await nodes[1]!.stop();
  expect(await scanned()).toEqual(['a']);
});

test('the workers of the leading node share the scans', async () => {
  const { scanned } = await cluster(['a', 'b', 'b~1'], (shard) => shard % 3);
  expect(await scanned()).toEqual(['b', 'b~1']);
});

test('a transaction or batch goes to the leader of its highest shard, wherever it names that key', async () => {
  const hasher = await loadKeyHasher();
  const shardOf = (key: string) => hasher.shardOf(Buffer.from(key), 16);
  const [low, high] = ['user:42', 'a'].sort((a, b) => shardOf(a) - shardOf(b)) as [string, string];
  const { nodes, client } = await cluster(['a', 'b'], (shard) => (shard === shardOf(high) ? 1 : 0));
  const checks = [{ key: low, absent: true }] as const;
  for (const txn of [
    { checks: [...checks, { key: high, absent: true }] },
    { checks, reads: [high] },
    { checks, writes: [{ type: 'delete', key: high }] },
  ]) {
    // These nodes refuse a transaction with writes.
    await client.txn(txn).catch(() => {});
  }
  await client.batch([low, high, low].map((key) => ({ type: 'delete', key })));
  expect(nodes.map(({ rows }) => rows.length)).toEqual([0, 3 + 3]);
});

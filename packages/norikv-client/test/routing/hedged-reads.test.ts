// Stale reads are hedged to another replica when a node does not respond, and spread over the replicas under load.

import { NodeRole } from 'norikv-protocol';
import { expect, onTestFinished, test, vi } from 'vitest';
import { Channel } from '../../src/transport/channel.js';
import { PipelineConnection } from '../../src/transport/pipeline-connection.js';
import { errorDetail, type FakeNode } from '../support/fake-node.js';
import { connect, failure, sleep, startNode, text, until } from '../support/harness.js';

const SHARDS = 16;
const STALE = { consistency: 'stale_ok' } as const;

/** Three nodes, of which the first leads every shard. On each node, the value of `k` is that node's number. */
const cluster = async (replicas: readonly number[] = [1, 2, 3]) => {
  const nodes = await Promise.all([1, 2, 3].map(() => startNode()));
  const all = {
    nodes: nodes.map((_, i) => ({ nodeId: `n${i + 1}`, state: 1 })),
    stores: nodes.map(({ address }, i) => ({ nodeId: `n${i + 1}`, store: 0, address })),
    shardLeaders: new Array(SHARDS).fill(1),
    shardReplicaCounts: new Array(SHARDS).fill(replicas.length),
    shardReplicas: new Array(SHARDS).fill(replicas).flat(),
  };
  for (const [i, node] of nodes.entries()) {
    node.view = { ...node.view, ...all };
    node.preset('k', String(i + 1));
  }
  const client = await connect(nodes);
  await until(() => client.stats().channels.filter(({ state }) => state === 'ready').length === 3);
  const read = async (options = {}) => text((await client.get('k', options))?.value);
  // Warm up the latency estimate.
  for (let i = 0; i < 50; i++) await read(STALE);
  return { nodes: nodes as [FakeNode, FakeNode, FakeNode], client, read };
};

test('stale reads go to another replica until an unresponsive leader responds again', async () => {
  const { nodes, client, read } = await cluster();
  const [leader] = nodes;
  const held: (() => void)[] = [];
  leader.onRows = (rows, call) => void held.push(() => call.respond(rows));
  expect(['2', '3']).toContain(await read(STALE));
  const { retries } = client.stats();
  expect(retries).toBeGreaterThan(0);
  const rows = leader.rows.length;
  for (let i = 0; i < 100; i++) expect(['2', '3']).toContain(await read(STALE));
  expect(leader.rows).toHaveLength(rows);
  const fresh = read();
  leader.onRows = undefined;
  for (const answer of held) answer();
  expect(await fresh).toBe('1');
  while ((await read(STALE)) !== '1');
});

test('other reads, and writes, wait for the leader', async () => {
  const { nodes, client } = await cluster();
  nodes[0].onRow = () => 'silence';
  await Promise.all([
    failure(client.get('k', { timeoutMs: 200 })),
    failure(client.get('k', { timeoutMs: 200, consistency: 'linearizable' })),
    failure(client.put('k', '4', { timeoutMs: 200 })),
  ]);
  for (const node of nodes.slice(1)) expect(node.rows).toEqual([]);
});

test('hedges go only to replicas, also when the leader is unreachable', async () => {
  const { nodes, read } = await cluster([1, 3]);
  nodes[0].onRow = () => 'silence';
  for (let i = 0; i < 10; i++) expect(await read(STALE)).toBe('3');
  await nodes[0].stop();
  for (let i = 0; i < 10; i++) expect(await read(STALE)).toBe('3');
  expect(nodes[1].rows).toEqual([]);
});

test('a read returns to the leader when the other replicas are too stale', async () => {
  const { nodes, read } = await cluster();
  const [leader, ...others] = nodes;
  const held: (() => void)[] = [];
  leader.onRows = (rows, call) => void held.push(() => call.respond(rows));
  for (const other of others) {
    other.onRow = () => errorDetail('NOT_LEADER', { leaderId: 'n1', leaderAddress: leader.address });
  }
  const answer = read({ ...STALE, maxStalenessMs: 1000 });
  await until(() => others.every(({ rows }) => rows.length === 1));
  await until(() => held.length === 2);
  for (const release of held) release();
  expect(await answer).toBe('1');
  expect(leader.frames.at(-1)!.maxStalenessesMs).toEqual([1000]);
  expect(others.map(({ rows }) => rows.length)).toEqual([1, 1]);
});

test('one unanswered write costs a client of stale reads one connection, and no more', async () => {
  const node = await startNode();
  const client = await connect(node);
  node.onRows = () => {};
  await failure(client.put('k', '1', { timeoutMs: 100 }));
  node.onRows = (rows, call) => void sleep(100).then(() => call.respond(rows));
  for (let i = 0; i < 60; i++) await client.get('k', STALE);
  expect(node.connections).toBe(2);
});

const { LEADER, FOLLOWER, PARTIAL_FOLLOWER, UNSPECIFIED } = NodeRole;

/** `burst` starts reads at once, and returns how many first attempts each node got. */
const withRoles = async (roles) => {
  const { nodes, read } = await cluster();
  const onFrame = vi.spyOn(PipelineConnection.prototype, 'onFrame');
  const enqueue = vi.spyOn(Channel.prototype, 'enqueue');
  onTestFinished(() => void vi.restoreAllMocks());
  for (const [at, role] of roles.entries()) nodes[at].notify({ role });
  await until(() => onFrame.mock.calls.filter(([, notice]) => notice).length === roles.length);
  const burst = async (count, options = STALE) => {
    enqueue.mockClear();
    const reads = Array.from({ length: count }, () => read(options));
    const shares = nodes.map((node) => enqueue.mock.contexts.filter(({ address }) => address === node.address).length);
    await Promise.all(reads);
    return shares;
  };
  return { nodes, burst };
};

test.each([
  ['a light caller', [LEADER, FOLLOWER, FOLLOWER], 64, STALE, [64, 0, 0]],
  ['a heavy caller', [LEADER, FOLLOWER, FOLLOWER], 384, STALE, [128, 128, 128]],
  ['a wide bound', [LEADER, FOLLOWER, FOLLOWER], 384, { ...STALE, maxStalenessMs: 1000 }, [128, 128, 128]],
  ['a tight bound', [LEADER, FOLLOWER, FOLLOWER], 384, { ...STALE, maxStalenessMs: 999 }, [384, 0, 0]],
  ['lease reads', [LEADER, FOLLOWER, FOLLOWER], 384, {}, [384, 0, 0]],
  ['a lagging replica', [LEADER, UNSPECIFIED, FOLLOWER], 384, STALE, [192, 0, 192]],
  ['several leaders', [FOLLOWER, FOLLOWER, PARTIAL_FOLLOWER], 384, STALE, [128, 128, 128]],
  ['nodes without a role', [], 384, STALE, [384, 0, 0]],
])('the shares of the replicas with %s', async (_name, roles, count, options, shares) => {
  const { burst } = await withRoles(roles);
  expect(await burst(count, options)).toEqual(shares);
});

test('spread reads return to the leader from followers that refuse them or are silent', async () => {
  const { nodes, burst } = await withRoles([LEADER, FOLLOWER, FOLLOWER]);
  nodes[1].onRow = () => errorDetail('NOT_LEADER', { leaderId: 'n1', leaderAddress: nodes[0].address });
  nodes[2].onRows = () => {};
  expect(await burst(192)).toEqual([64, 64, 64]);
  expect((await burst(192))[2]).toBe(0);
});

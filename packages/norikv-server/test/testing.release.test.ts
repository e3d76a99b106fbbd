// Faults injected into a test cluster have the effects that they have on processes. All tests share one cluster and use
// keys of one shard, so that one node leads them.

import { NoriClient } from 'norikv-client';
import { loadKeyHasher } from 'norikv-protocol';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { startTestCluster, type TestCluster } from '../src/testing.js';

const HOUR_MS = 3_600_000;
/** Longer than anything takes here. */
const LONG_TIMEOUT = { timeoutMs: 60_000 };
/** Long enough for a running node to respond, usually. A paused node never does. */
const SILENCE_MS = 300;
const POLL = { timeout: 60_000, interval: 50 };
const text = (value: Uint8Array | undefined) => value && new TextDecoder().decode(value);

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await startTestCluster({ zones: ['a', 'b', 'c'], replicationGroups: 24 });
});
afterAll(() => cluster?.close());

const write = (key: string, value: string) => cluster.client.put(`{t}${key}`, value, LONG_TIMEOUT);
const read = async (key: string) => text((await cluster.client.get(`{t}${key}`, LONG_TIMEOUT))?.value);

interface View {
  readonly stores: readonly { readonly nodeId: string }[];
  /** Positions in `stores` from 1. */
  readonly shardLeaders: readonly number[];
  /** Terms of leaders that are known. */
  readonly shardTerms: readonly number[];
}

/** The leader of the only shard in use. */
const leader = async (): Promise<string> => {
  for (;;) {
    const { stores, shardLeaders, shardTerms } = (await (
      await fetch(`${cluster.httpEndpoints[0]}/meta/cluster`)
    ).json()) as View;
    const shard = (await loadKeyHasher()).shardOf(new TextEncoder().encode('{t}'), shardTerms.length);
    if (shardTerms[shard]! > 0) return stores[shardLeaders[shard]! - 1]!.nodeId;
    await write('any', '');
  }
};
const positionOf = (id: string) => Number(id.slice(1)) - 1;

/** Reads a key through one node. */
const ask = (id: string, key: string, timeoutMs = LONG_TIMEOUT.timeoutMs) =>
  fetch(`${cluster.httpEndpoints[positionOf(id)]}/kv/${encodeURIComponent(`{t}${key}`)}`, {
    signal: AbortSignal.timeout(timeoutMs),
  });

test('any client can use the endpoints', async () => {
  await write('shared', 'by all');
  const own = await NoriClient.connect({ endpoints: cluster.endpoints });
  expect(text((await own.get('{t}shared', LONG_TIMEOUT))?.value)).toBe('by all');
  await own.close();
  for (const id of ['n1', 'n2', 'n3']) expect(await (await ask(id, 'shared')).text()).toBe('by all');
});

test('advanceTime expires keys on all nodes without causing an election', async () => {
  await cluster.client.put('{t}short', 'lived', { ttlMs: HOUR_MS, ...LONG_TIMEOUT });
  const { term } = (await write('lasting', '1')).version;
  cluster.advanceTime(HOUR_MS / 2);
  expect(await read('short')).toBe('lived');
  cluster.advanceTime(HOUR_MS / 2);
  for (const id of ['n1', 'n2', 'n3']) expect((await ask(id, 'short')).status).toBe(404);
  expect(await read('lasting')).toBe('1');
  cluster.advanceTime(24 * HOUR_MS);
  expect((await write('lasting', '2')).version.term).toBe(term);
});

test('a paused leader keeps its connections, does not respond, and is replaced', async () => {
  const paused = await leader();
  await cluster.pause(paused);
  await expect(ask(paused, 'shared', SILENCE_MS)).rejects.toThrow('timeout');
  await write('shared', 'without the paused node');
  const late = ask(paused, 'shared');
  await cluster.resume(paused);
  expect(await (await late).text()).toBe('without the paused node');
});

test('a killed node is unreachable, and recovers its data on restart', async () => {
  const killed = await leader();
  await cluster.kill(killed);
  await expect(ask(killed, 'shared')).rejects.toThrow('fetch failed');
  await write('shared', 'without the killed node');
  // After this, all data must come from disk.
  await Promise.all(['n1', 'n2', 'n3'].map((id) => cluster.kill(id)));
  await Promise.all(['n1', 'n2', 'n3'].map((id) => cluster.restart(id)));
  expect(await read('shared')).toBe('without the killed node');
  cluster.advanceTime(0);
});

test('a partitioned leader serves no fresh reads, and catches up after the partition heals', async () => {
  await write('shared', 'whole');
  const cut = await leader();
  await cluster.partition([cut]);
  await write('shared', 'without the one cut off');
  // The node is reachable by clients but has no quorum.
  expect((await ask(cut, 'shared')).status).toBe(503);
  await cluster.heal();
  await expect.poll(async () => (await ask(cut, 'shared')).text(), POLL).toBe('without the one cut off');
});

test('rejects invalid arguments with a clear message', async () => {
  await expect(cluster.kill('n4')).rejects.toThrow('There is no node n4: the cluster has n1, n2, n3.');
  expect(() => cluster.advanceTime(-1)).toThrow('ms must be a non-negative integer, but is -1.');
  await expect(startTestCluster({ nodes: 0 })).rejects.toThrow('nodes must be from 1 to 9, but is 0.');
  await expect(startTestCluster({ nodes: 2, zones: ['a'] })).rejects.toThrow('one name for each of the 2 nodes');
  await expect(startTestCluster({ zones: ['a b'] })).rejects.toThrow('zones must list');
  await expect(startTestCluster({ leaderPlacement: 'even' })).rejects.toThrow('one of spread, gather, auto');
  await cluster.kill('n3');
  await expect(cluster.pause('n3')).rejects.toThrow('n3 cannot be paused because it is not running.');
});

test.each([0, 1025, 2.5, Number.NaN, '24', null])('rejects replicationGroups: %o', async (given) => {
  await expect(startTestCluster({ replicationGroups: given as number })).rejects.toMatchObject({
    code: 'INVALID_ARGUMENT',
    message: expect.stringContaining('replicationGroups must be an integer from 1 to 1024, but is '),
  });
});

const healthOf = async ({ httpEndpoints }: TestCluster): Promise<unknown> =>
  (await fetch(`${httpEndpoints[0]}/health`)).json();

test('has the requested number of Raft groups, also after restarts', async () => {
  expect(await healthOf(cluster)).toMatchObject({ groupCount: 24 });
});

test('has one Raft group by default, and names its leader through each fault', async () => {
  await using own = await startTestCluster();
  await own.client.put('key', 'value', LONG_TIMEOUT);
  expect(await healthOf(own)).toMatchObject({ groupCount: 1 });
  for (const [begin, end] of [
    [(id) => own.kill(id), (id) => own.restart(id)],
    [(id) => own.pause(id), (id) => own.resume(id)],
    [(id) => own.partition([id]), () => own.heal()],
  ]) {
    const former = await own.leader();
    await begin(former);
    expect(await own.leader('key')).not.toBe(former);
    await end(former);
  }
});

test('each node has its zone', async () => {
  const { nodes } = (await (await fetch(`${cluster.httpEndpoints[0]}/meta/cluster`)).json()) as { nodes: unknown };
  expect(nodes).toMatchObject([{ zone: 'a' }, { zone: 'b' }, { zone: 'c' }]);
});

// Tests the check of the other files: histories expose nodes with an injected bug, and pass for correct ones.
import { FAILED } from 'nori-testkit';
import { expect, onTestFinished, test } from 'vitest';
import { runFaultRound } from './fault-round.js';
import { MapClient } from './map-client.js';
import { IDS, othersOf, ProcessCluster } from './process-cluster.js';
import type { NodeOptions } from './protocol.js';

const TIMEOUT = { timeout: 180_000 };

/** A cluster in which every node has `x = old`. */
async function start(bug: NodeOptions['bug']): Promise<{ cluster: ProcessCluster; client: MapClient; leader: string }> {
  const cluster = await ProcessCluster.start({ bug });
  onTestFinished(() => cluster.close());
  const client = new MapClient(cluster);
  await client.put('n1', 'x', 'old');
  for (const id of IDS) await cluster.untilStatus(id, ({ appliedIndex }) => appliedIndex > 0);
  return { cluster, client, leader: await cluster.leader() };
}

function expectVerdict(client: MapClient, bug: NodeOptions['bug']): void {
  if (bug === undefined) client.check();
  else expect(() => client.check()).toThrow('not-linearizable');
}

test.each([undefined, 'read-without-check'] as const)('a read at a partitioned node, bug: %s', TIMEOUT, async (bug) => {
  const { cluster, client, leader } = await start(bug);
  for (const link of cluster.linksOf(leader)) link.mode = 'cut';
  await client.put(othersOf(leader)[0]!, 'x', 'new');
  expect(await client.get(leader, 'x', 2000)).toBe(bug === undefined ? FAILED : 'old');
  expectVerdict(client, bug);
});

test.each([undefined, 'acknowledge-before-write'] as const)(
  'a write at a node that can neither store nor send, bug: %s',
  TIMEOUT,
  async (bug) => {
    const { cluster, client, leader } = await start(bug);
    for (const link of cluster.linksOf(leader)) link.mode = 'cut';
    await cluster.node(leader)!.request({ f: 'disk', mode: 'stalled' });
    await client.call(leader, { f: 'put', key: 'x', value: 'new' }, 300);
    await cluster.kill(leader);
    expect(await client.get(othersOf(leader)[0]!, 'x')).toBe('old');
    expectVerdict(client, bug);
  },
);

test.each(['apply-twice', 'unknown-as-timeout'] as const)('a fault round exposes the bug %s', TIMEOUT, async (bug) => {
  const { cluster } = await start(bug);
  await expect(runFaultRound(cluster, { seed: 1, faultMs: [200, 600] })).rejects.toThrow('not-linearizable');
});

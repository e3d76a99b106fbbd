// The ranked first election after a leader is lost, in virtual time.
import { afterEach, expect, test } from 'vitest';
import { bytes, MultiCluster, type TestNode } from '../cluster.js';

const GROUPS = 12;
const ALL = Array.from({ length: GROUPS }, (_, groupId) => groupId);
let cluster: MultiCluster;
afterEach(() => cluster.close());

/** Starts a cluster in which n1 leads all groups. */
async function ledByFirst(options: Parameters<typeof MultiCluster.start>[0] = {}, latencyMs = 0.1): Promise<void> {
  cluster = await MultiCluster.start({ groups: GROUPS, transfersPerSecond: 1000, ...options });
  for (const node of cluster.nodes) for (const groupId of ALL) node.group(groupId).prefer(1);
  await cluster.until(() => ALL.every((groupId) => cluster.leader(groupId) === cluster.node(1)));
  cluster.latencyMs = latencyMs;
  await cluster.run(3000);
}

const survivors = (): TestNode[] => cluster.nodes.slice(1);
const successorOf = (groupId: number) => survivors().find((node) => node.group(groupId).role === 'leader');
const successors = () => new Set(ALL.map((groupId) => successorOf(groupId)?.id));

/** Partitions n1, and returns the time until all groups have another leader. None may need a second term for that. */
async function silenceFirst(): Promise<number> {
  const terms = ALL.map((groupId) => cluster.node(1).group(groupId).term + 1);
  const startMs = cluster.clock.monotonic();
  for (const { id } of survivors()) cluster.network.disconnect('n1', id);
  await cluster.until(() => !successors().has(undefined));
  expect(ALL.map((groupId) => successorOf(groupId)!.group(groupId).term)).toEqual(terms);
  return cluster.clock.monotonic() - startMs;
}

test.each([
  [3, 0.1],
  [3, 100],
  [5, 0.1],
  [5, 100],
])('%i nodes, %f ms apart, replace a silent leader in one round after the election timeout', async (size, oneWayMs) => {
  await ledByFirst({ size }, oneWayMs);
  const gapMs = await silenceFirst();
  expect(gapMs).toBeGreaterThan(700);
  expect(gapMs).toBeLessThan(1060 + 5 * oneWayMs);
  expect(successors().size).toBeGreaterThan(1);
});

test('one rank per node gives all groups to one survivor', async () => {
  await ledByFirst({ size: 5, electionRank: (_groupId, replicaId) => (replicaId === 3 ? 1 : 0) });
  await silenceFirst();
  expect(successors()).toEqual(new Set(['n3']));
});

test('a node with a penalty ranks last, even if only it knows the penalty', async () => {
  await ledByFirst({ electionRank: (_groupId, replicaId) => replicaId });
  cluster.node(3).multi.setLeaderPenalties(new Map([['n3', 1]]));
  await silenceFirst();
  expect(successors()).toEqual(new Set(['n2']));
});

test('an ineligible node of the highest rank delays no election', async () => {
  await ledByFirst({ electionRank: (_groupId, replicaId) => replicaId });
  cluster.node(3).multi.setLeaderEligible(false);
  expect(await silenceFirst()).toBeLessThan(1060);
  expect(successors()).toEqual(new Set(['n2']));
});

test('a longer log outranks, and a follower that gave up earlier waits for it', async () => {
  await ledByFirst({ electionRank: (_groupId, replicaId) => replicaId });
  cluster.network.disconnect('n1', 'n3');
  await cluster.settled(cluster.node(1).group(0).propose(bytes('a')));
  await cluster.run(400);
  expect(await silenceFirst()).toBeLessThan(1060);
  expect(ALL.map((groupId) => successorOf(groupId)!.id)).toEqual(['n2', ...new Array(GROUPS - 1).fill('n3')]);
});

test('random timeouts take over if the best replica cannot reach a quorum', async () => {
  await ledByFirst({ size: 5, electionRank: (_groupId, replicaId) => replicaId });
  for (const id of ['n2', 'n3']) cluster.network.disconnect('n5', id);
  for (const { id } of survivors()) cluster.network.disconnect('n1', id);
  await cluster.until(() => !successors().has(undefined), 6000);
  expect(successors()).not.toContain('n5');
});

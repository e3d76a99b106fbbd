// The waits of a starting cluster, on real nodes in virtual time.
import { afterEach, expect, test, vi } from 'vitest';
import { FirstElections } from '../../src/adapters/raft/first-elections.js';
import { ELECTION_MS, ELECTION_TIMEOUT_MS } from '../../src/domain/timing.js';
import { isReady, VirtualCluster } from './virtual-cluster.js';

const IDS = ['n1', 'n2', 'n3'];
const KEYS = Array.from({ length: 24 }, (_, i) => `key${i}`);

let cluster: VirtualCluster;

afterEach(() => cluster.close());

const replicasOf = (id) => [...(cluster.nodes[id].parts.opened?.log.health.observedReplicas() ?? [])];
const hasLeader = ({ leaderNode }) => leaderNode !== undefined;

const timeUntil = async (holds) => {
  const startMs = cluster.clock.monotonic();
  await cluster.until(holds, 5);
  return cluster.clock.monotonic() - startMs;
};

const withData = async (size = 3) => {
  cluster = new VirtualCluster(size, 6, { leaderPlacement: 'spread' });
  await cluster.bootstrap();
  await cluster.put('n1', KEYS);
  await cluster.clock.advanceAsync(1_000);
};

const restart = (id) => cluster.start(id, { disk: cluster.nodes[id].kill() });

test.each([['n1'], ['n3']])('a new cluster waits for no election timeout if %s opens its log first', async (first) => {
  cluster = new VirtualCluster(3, 6);
  for (const id of IDS) cluster.start(id).syncMs = id === first ? 2 : 6;
  await cluster.requestInit(Object.values(cluster.nodes));
  await cluster.until(() => IDS.every((id) => replicasOf(id).length > 0), 5);
  expect(await timeUntil(() => IDS.every((id) => isReady(cluster.nodes[id])))).toBeLessThan(ELECTION_TIMEOUT_MS / 2);
});

test('a restarted cluster elects its leaders as soon as its promises have ended, and no earlier', async () => {
  await withData();
  const terms = replicasOf('n1').map(({ groupId, term }) => [groupId, term + 1]);
  cluster.close();
  for (const id of IDS) restart(id);
  await cluster.until(() => IDS.every((id) => replicasOf(id).length === 7), 5);
  expect(await timeUntil(() => replicasOf('n1').some(hasLeader))).toBeGreaterThan(ELECTION_MS - 50);
  expect(await timeUntil(() => replicasOf('n1').every(hasLeader))).toBeLessThan(100);
  expect(replicasOf('n1').map(({ groupId, term }) => [groupId, term])).toEqual(expect.arrayContaining(terms));
});

test('a preferred leader that restarts does not disturb its successors', async () => {
  await withData();
  const disk = cluster.nodes.n1.kill();
  await cluster.clock.advanceAsync(5_000);
  // It asks for votes, but hears from no leader.
  for (const id of ['n2', 'n3']) cluster.net.block(id, 'n1', 'refused');
  const terms = () => replicasOf('n2').map(({ term }) => term);
  const before = terms();
  cluster.start('n1', { disk });
  await cluster.clock.advanceAsync(6_000);
  expect(terms()).toEqual(before);
});

test('a preferred leader that must not lead is not elected after a restart', async () => {
  await withData();
  cluster.close();
  for (const id of IDS) restart(id);
  await cluster.until(() => IDS.every((id) => replicasOf(id).length === 7), 5);
  cluster.nodes.n1.parts.opened.log.setLeaderEligible(false, 'storage');
  await cluster.until(
    () => replicasOf('n1').some(({ role }) => role === 'leader') || replicasOf('n1').every(hasLeader),
    1,
  );
  expect(replicasOf('n1').map(({ role }) => role)).not.toContain('leader');
});

test('early campaigns end with a later term, with a leader, and after some seconds', async () => {
  cluster = new VirtualCluster(0, 1);
  const replicas = [0, 1, 2].map((groupId) => ({ groupId, leader: 0, term: 5, campaignIfPreferred: vi.fn() }));
  const elections = new FirstElections(cluster.clock, (group) => replicas[group]);
  const campaignsIn = async (ms) => {
    for (const { campaignIfPreferred } of replicas) campaignIfPreferred.mockClear();
    await cluster.clock.advanceAsync(ms);
    return replicas.map(({ campaignIfPreferred }) => campaignIfPreferred.mock.calls.length > 0);
  };
  elections.start(replicas);
  replicas[0].term++;
  elections.onLeader(1);
  expect(await campaignsIn(5_000)).toEqual([false, false, true]);
  expect(await campaignsIn(1_000)).toEqual([false, false, false]);
  elections.onPeerConnected();
  expect(await campaignsIn(1_000)).toEqual([false, false, true]);
});

// RaftNode in three real processes, over TCP and on the real disk. The tests share a cluster, and each leaves it whole.
import { join } from 'node:path';
import { FAILED, seedFromEnv } from 'nori-testkit';
import { afterAll, afterEach, beforeAll, beforeEach, expect, test } from 'vitest';
import { runFaultRound } from './fault-round.js';
import { MapClient } from './map-client.js';
import { IDS, othersOf, ProcessCluster } from './process-cluster.js';

const TIMEOUT = { timeout: 180_000 };
const ELECTION_TIMEOUT_MS = 200;

let cluster: ProcessCluster;
let client: MapClient;

beforeAll(async () => {
  cluster = await ProcessCluster.start({ electionTimeoutMs: ELECTION_TIMEOUT_MS });
}, TIMEOUT.timeout);
beforeEach(() => {
  client = new MapClient(cluster);
});
afterEach(() => client.check());
afterAll(() => cluster?.close());

test('a second process on the directory of a live one does not start', TIMEOUT, async () => {
  await expect(cluster.startNode('n1')).rejects.toThrow('RAFT_STORAGE_LOCKED');
});

test('a leader that was paused while another took over serves no stale read', TIMEOUT, async () => {
  const leader = await cluster.leader();
  await client.put(leader, 'paused', 'old');
  cluster.node(leader)!.signal('SIGSTOP');
  await client.put(othersOf(leader)[0]!, 'paused', 'new');
  // These requests wait in the IPC channel until the process resumes.
  const reads = Array.from({ length: 40 }, () => client.get(leader, 'paused'));
  cluster.node(leader)!.signal('SIGCONT');
  expect(new Set(await Promise.all(reads))).toEqual(new Set(['new']));
});

test('a wiped node forms no majority with one that missed a write, and can be replaced', TIMEOUT, async () => {
  const leader = await cluster.leader();
  const [behind, wiped] = othersOf(leader) as [string, string];
  for (const link of cluster.linksOf(behind)) link.mode = 'cut';
  await client.put(leader, 'wiped', 'acknowledged');
  // Long enough to try a peer's other addresses, so this also shows that no dial bypasses the proxies.
  expect(await client.get(behind, 'wiped', 2 * ELECTION_TIMEOUT_MS)).toBe(FAILED);
  await Promise.all([cluster.kill(leader), cluster.kill(wiped)]);
  for (const link of cluster.linksOf(behind)) link.heal();
  await cluster.wipe(wiped);

  const reads = [behind, wiped].map((id) => client.get(id, 'wiped', 4 * ELECTION_TIMEOUT_MS));
  await expect(cluster.startNode(wiped, join(cluster.dir, leader))).rejects.toThrow('RAFT_WRONG_NODE');
  expect(await Promise.all(reads)).toEqual([FAILED, FAILED]);

  await cluster.startNode(leader);
  await cluster.replace(wiped, behind);
  for (const id of IDS) expect(await client.get(id, 'wiped')).toBe('acknowledged');
});

test('calls at all nodes stay linearizable under faults of processes, disks and links', TIMEOUT, () =>
  runFaultRound(cluster, {
    seed: seedFromEnv(),
    faultMs: [ELECTION_TIMEOUT_MS, 3 * ELECTION_TIMEOUT_MS],
    // Starting processes takes most of the time, so the other restarts are left to the soak.
    nodeFaults: ['kill until a snapshot is needed', 'pause', 'stalled disk', 'full disk', 'kill of all nodes'],
  }),
);

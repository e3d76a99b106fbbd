// A node returns empty under its old name. Until the lost replica is removed, two replica IDs map to that node.
import { afterEach, beforeEach, expect, test } from 'vitest';
import { bytes, MultiCluster, outcomeOf, TestNode } from './cluster.js';

const LOST = 3;
const SUCCESSOR = 4;

let c: MultiCluster;
let successor: TestNode;

const leader = () => c.node(1).group(0);
const progressOf = (replicaId: number) =>
  leader()
    .status()
    .progress.find(({ id }) => id === replicaId)!;

beforeEach(async () => {
  c = await MultiCluster.start({ keepLogMs: 300_000 });
  await c.run(500);
  await c.settled(leader().propose(bytes('a')));
  await c.run(1000);
  await c.node(3).kill();
  successor = new TestNode(c, 3);
  c.nodes[2] = successor;
  c.peers.set(SUCCESSOR, 'n3');
  await c.settled(successor.open().then(() => successor.create(0, { replicaId: SUCCESSOR, bootstrap: false })));
  for (const node of c.nodes) node.group(0).setPeer(SUCCESSOR, 'n3');
});

afterEach(() => c.close());

const addSuccessor = async (): Promise<void> => {
  await c.settled(leader().changeConfig({ transition: 'auto', steps: [{ type: 'add-learner', id: SUCCESSOR }] }));
  await c.until(() => successor.group(0).appliedIndex === leader().appliedIndex);
};

test("the successor ignores the lost replica's heartbeats and vote requests in a quiesced group", async () => {
  await c.run(3000);
  await c.node(2).kill();
  await c.run(8000);
  expect(leader().role).not.toBe('leader');
  expect(successor.group(0).status()).toMatchObject({ term: 0, vote: 0, leader: 0, lastIndex: 0 });
  expect(successor.group(0).status().dropped['wrong-address']).toBeGreaterThan(0);
});

test("the successor's responses count for neither a commit nor a lease of the lost replica (rule 4)", async () => {
  const { match } = progressOf(LOST);
  await addSuccessor();
  await c.run(3000);
  expect([successor.machine(0).list, successor.machine(0).installs]).toEqual([['a'], 1]);
  await c.node(2).kill();
  const proposal = outcomeOf(leader().propose(bytes('b')));
  await c.run(1000);
  expect(progressOf(LOST)).toMatchObject({ match, recentActive: false });
  expect(progressOf(SUCCESSOR).match).toBe(leader().status().lastIndex);
  expect([proposal.settled, leader().leaseRead(() => 1)]).toEqual([false, undefined]);
});

test('the lost replica adds no lag to its node and retains no log, and the successor takes its place', async () => {
  await addSuccessor();
  await c.settled(leader().propose(bytes('b')));
  c.node(1).machine(0).flush();
  await c.run(20_000);
  expect(c.node(1).multi.peerLag().get('n3')).toBeUndefined();
  expect(leader().status().firstIndex).toBe(leader().appliedIndex + 1);
  const steps = [
    { type: 'add-voter', id: SUCCESSOR },
    { type: 'remove', id: LOST },
  ] as const;
  await c.settled(leader().changeConfig({ transition: 'auto', steps }));
  await c.run(500);
  await c.node(2).kill();
  await c.settled(leader().propose(bytes('c')));
  await c.until(() => successor.machine(0).list.length === 3);
});

// MultiRaft.setLeaderEligible: a node that must not lead.
import { afterEach, expect, test } from 'vitest';
import { bytes, MultiCluster, outcomeOf } from '../cluster.js';

let c: MultiCluster;

afterEach(() => c.close());

const ledBy = (number: number): number => [...c.node(number).multi.groups].filter((g) => g.role === 'leader').length;
const campaignsOf = (number: number): number =>
  c.node(number).events.filter((event) => event.type === 'raft.role_changed' && event.role !== 'follower').length;

test('an ineligible node transfers its leaderships away, and gets them back when it is eligible', async () => {
  c = await MultiCluster.start({ groups: 12 });
  await c.run(3000);
  c.node(1).multi.setLeaderEligible(false);
  await c.run(100);
  expect([1, 2, 3].map(ledBy)).toEqual([0, 6, 6]);
  const campaigns = campaignsOf(1);
  await c.run(20_000);
  expect(campaignsOf(1)).toBe(campaigns);
  c.node(1).multi.setLeaderEligible(true);
  await c.until(() => ledBy(1) === 4, 12_000);
});

test('balancing towards an ineligible preferred leader backs off and does not stall writes', async () => {
  c = await MultiCluster.start();
  await c.run(500);
  c.node(1).multi.setLeaderEligible(false);
  await c.run(100);
  const group = c.leader(0)!.group(0);
  let refused = 0;
  for (let ms = 0; ms < 30_000; ms += 25) {
    const proposal = outcomeOf(group.propose(bytes('x')));
    await c.run(25);
    if (proposal.value === undefined) refused++;
  }
  // At most the one proposal that coincides with each attempt.
  expect(refused).toBeLessThanOrEqual(8);
  expect(group.role).toBe('leader');
});

test('an ineligible node votes but does not campaign when the leader fails', async () => {
  c = await MultiCluster.start({ groups: 12 });
  c.node(1).multi.setLeaderEligible(false);
  await c.run(3000);
  const campaigns = campaignsOf(1);
  await c.node(2).kill();
  await c.until(() => ledBy(3) === 12, 2500);
  expect(campaignsOf(1)).toBe(campaigns);
});

test('an ineligible node starts a new group that prefers it, and transfers the leadership away', async () => {
  c = await MultiCluster.start({ groups: 0 });
  c.node(1).multi.setLeaderEligible(false);
  await c.settled(Promise.all(c.nodes.map((node) => node.create(0, { preferredLeader: 1 }))));
  await c.run(500);
  expect([ledBy(1), ledBy(2) + ledBy(3)]).toEqual([0, 1]);
});

test('an ineligible node with the only complete log leads until another voter has caught up', async () => {
  c = await MultiCluster.start();
  await c.run(500);
  c.node(2).multi.setLeaderEligible(false);
  c.network.disconnect('n1', 'n3');
  await c.settled(c.node(1).group(0).propose(bytes('only on n1 and n2')));
  await c.node(1).kill();
  await c.run(2500);
  expect(c.leader(0)).toBeUndefined();
  await c.until(() => c.leader(0) === c.node(3));
  await c.run(200);
  expect(c.node(3).machine(0).list).toEqual(['only on n1 and n2']);
});

test('an ineligible node skips a target that is ineligible too', async () => {
  c = await MultiCluster.start({ groups: 12 });
  await c.run(3000);
  for (const number of [1, 2]) c.node(number).multi.setLeaderEligible(false);
  await c.until(() => ledBy(3) === 12, 300);
});

test('groups keep their leaders and accept writes when no node is eligible', async () => {
  c = await MultiCluster.start({ groups: 3 });
  await c.run(500);
  for (const { multi } of c.nodes) multi.setLeaderEligible(false);
  await c.run(10_020);
  expect([1, 2, 3].map(ledBy)).toEqual([1, 1, 1]);
  expect((await c.settled(c.node(1).group(0).propose(bytes('x')))).result).toBe(1);
});

test('an ineligible sole voter leads at once', async () => {
  c = await MultiCluster.start({ size: 1, groups: 0 });
  c.node(1).multi.setLeaderEligible(false);
  await c.settled(c.node(1).create(0));
  await c.run(200);
  expect(ledBy(1)).toBe(1);
});

const penalize = (...penalties: number[]): void => {
  const byNode = new Map(c.nodes.map(({ multi }, at) => [multi.options.nodeId, penalties[at] ?? 0]));
  for (const { multi } of c.nodes) multi.setLeaderPenalties(byNode);
};

test.each([
  [
    [1, 0, 0],
    [0, 3, 3],
  ],
  [
    [2, 1, 2],
    [0, 6, 0],
  ],
  [
    [1, 1, 1],
    [2, 2, 2],
  ],
])('nodes with the penalties %j settle at %j leaderships', async (penalties, led) => {
  c = await MultiCluster.start({ groups: 6 });
  await c.run(3000);
  penalize(...penalties);
  await c.run(200);
  const campaigns = [1, 2, 3].map(campaignsOf);
  await c.run(5000);
  expect([[1, 2, 3].map(ledBy), [1, 2, 3].map(campaignsOf)]).toEqual([led, campaigns]);
  penalize();
  await c.until(() => ledBy(1) === 2, 5000);
});

test('a node with a penalty takes over from an ineligible one', async () => {
  c = await MultiCluster.start({ groups: 6 });
  await c.run(3000);
  penalize(0, 2, 1);
  await c.run(200);
  c.node(1).multi.setLeaderEligible(false);
  await c.run(2000);
  expect([1, 2, 3].map(ledBy)).toEqual([0, 0, 6]);
});

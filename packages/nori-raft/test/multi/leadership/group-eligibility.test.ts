// RaftGroup.setLeaderEligible: one replica that must not lead.
import { afterEach, expect, test } from 'vitest';
import { bytes, MultiCluster, outcomeOf } from '../cluster.js';

let c: MultiCluster;

afterEach(() => c.close());

const leaderOf = (groupId: number): number | undefined => c.leader(groupId)?.number;
const setEligible = (groupId: number, numbers: readonly number[], eligible: boolean): void => {
  for (const number of numbers) c.node(number).group(groupId).setLeaderEligible(eligible);
};

test('an ineligible preferred leader hands over at once, and leads again only when it is eligible', async () => {
  c = await MultiCluster.start({ groups: 4 });
  await c.run(500);
  setEligible(0, [1], false);
  await c.run(10);
  const { term } = c.leader(0)!.group(0);
  await c.run(20_000);
  expect(leaderOf(0)).not.toBe(1);
  expect([c.leader(0)!.group(0).term, leaderOf(3)]).toEqual([term, 1]);
  setEligible(0, [1], true);
  await c.until(() => leaderOf(0) === 1);
});

test('the only eligible replica ends up leading, although its log was behind when the leader restarted', async () => {
  c = await MultiCluster.start();
  await c.run(500);
  await c.node(3).kill();
  await c.settled(c.node(1).group(0).propose(bytes('not on n3')));
  await c.node(1).kill();
  for (const node of [c.node(1), c.node(3)]) await c.settled(node.open().then(() => node.create(0)));
  setEligible(0, [1], false);
  await c.node(2).group(0).pauseApply();
  await c.until(() => leaderOf(0) === 3);
  await c.run(200);
  expect(c.node(3).machine(0).list).toEqual(['not on n3']);
});

test('a group without an eligible replica keeps its leader and delays no other handover', async () => {
  c = await MultiCluster.start({ groups: 4 });
  await c.run(500);
  setEligible(0, [1, 2, 3], false);
  const group = c.node(1).group(0);
  const { term } = group;
  let refused = 0;
  for (let ms = 0; ms < 20_000; ms += 50) {
    const proposal = outcomeOf(group.propose(bytes('x')));
    await c.run(50);
    if (proposal.value === undefined) refused++;
  }
  // At most the one proposal that coincides with each offer.
  expect(refused).toBeLessThanOrEqual(12);
  expect([group.role, group.term]).toEqual(['leader', term]);
  setEligible(3, [1, 2], false);
  await c.until(() => leaderOf(3) === 3, 100);
});

test('an ineligible sole voter keeps leading', async () => {
  c = await MultiCluster.start({ size: 1 });
  setEligible(0, [1], false);
  await c.run(3000);
  expect((await c.settled(c.node(1).group(0).propose(bytes('x')))).result).toBe(1);
});

const termOf = (groupId: number): number => c.leader(groupId)!.group(groupId).term;

test.each([
  [[3, 2, 1], 3],
  [[3, 1, 2], 2],
  [[2, 2, 3], 1],
  [[undefined, undefined, 9], 3],
])('replicas with the severities %j settle on leader %i (rule 34)', async (severities, leader) => {
  c = await MultiCluster.start();
  await c.run(500);
  for (const [at, node] of c.nodes.entries()) node.group(0).setLeaderEligible(false, severities[at]);
  await c.run(1500);
  const term = termOf(0);
  await c.run(20_000);
  expect([leaderOf(0), termOf(0)]).toEqual([leader, term]);
});

test('an eligible replica takes over directly, before one that is only fitter (rule 34)', async () => {
  c = await MultiCluster.start({ groups: 4 });
  await c.run(500);
  const terms = [0, 3].map(termOf);
  c.node(2).multi.setLeaderEligible(false, 1);
  c.node(1).multi.setLeaderEligible(false, 2);
  await c.run(200);
  expect([0, 3].map((id) => [leaderOf(id), termOf(id) - 1])).toEqual(terms.map((term) => [3, term]));
});

test('a group that its target declines holds back no other group of an ineligible node (rule 34)', async () => {
  c = await MultiCluster.start({ groups: 4 });
  await c.run(500);
  for (const { multi } of c.nodes) multi.setLeaderEligible(false, 1);
  for (const number of [2, 3]) c.node(number).group(0).setLeaderEligible(false, 2);
  await c.run(3000);
  c.node(2).multi.setLeaderEligible(true);
  await c.run(9000);
  expect([leaderOf(0), leaderOf(3)]).toEqual([1, 2]);
});

test('a paused leader hands over to an ineligible replica, but not to a paused one (rule 34)', async () => {
  c = await MultiCluster.start();
  await c.run(500);
  c.node(3).multi.setLeaderEligible(false, 65_536);
  for (const number of [2, 1]) await c.node(number).group(0).pauseApply();
  const term = termOf(0);
  await c.run(10_000);
  expect([leaderOf(0), termOf(0)]).toEqual([3, term + 1]);
});

test('a replica that reaches no quorum declines, so that the leader stays (rule 34)', async () => {
  c = await MultiCluster.start({ size: 5 });
  await c.run(500);
  const term = termOf(0);
  for (const other of ['n3', 'n4', 'n5']) c.network.disconnect('n2', other);
  c.node(2).multi.options.transport.reachable = () => ['n1'];
  setEligible(0, [1, 3, 4, 5], false);
  await c.run(10_000);
  expect([leaderOf(0), termOf(0)]).toEqual([1, term]);
});

test.each([0, -1, Number.NaN, 65_537, '2'])('refuses the severity %s', async (severity) => {
  c = await MultiCluster.start({ size: 1 });
  for (const each of [c.node(1).multi, c.node(1).group(0)]) {
    expect(() => each.setLeaderEligible(false, severity)).toThrow(expect.objectContaining({ code: 'RAFT_MISUSE' }));
  }
});

// The remaining replicas restart after a voter was removed and deleted. Nothing is proposed after the change, so no
// later write carries its commit index to disk.
import type { ConfChangeStep } from 'nori-raft';
import { describe, expect, test } from 'vitest';
import { bytes, MultiCluster, outcomeOf, type TestNode } from './cluster.js';

const REMOVE: readonly ConfChangeStep[] = [{ type: 'remove', id: 2 }];
const DEMOTE: readonly ConfChangeStep[] = [{ type: 'add-learner', id: 2 }];
const replaceBy = (id: number): readonly ConfChangeStep[] => [{ type: 'add-voter', id }, ...REMOVE];

const change = (c: MultiCluster, steps: readonly ConfChangeStep[]): Promise<unknown> =>
  c.node(1).group(0).changeConfig({ transition: 'auto', steps });

/** A group with one entry, led by n1. The nodes after the first `voters` are learners. */
async function start(size: number, voters: number): Promise<MultiCluster> {
  const c = await MultiCluster.start({ size });
  await c.until(() => c.leader(0) === c.node(1));
  await c.settled(c.node(1).group(0).propose(bytes('before')));
  for (let id = voters + 1; id <= size; id++) await c.settled(change(c, [{ type: 'add-learner', id }]));
  await c.run(500);
  return c;
}

function isRemovedAt(node: TestNode): boolean {
  const { voters, votersOutgoing } = node.group(0).status().config;
  return ![...voters, ...votersOutgoing].includes(2);
}

/** Kills all nodes and restarts only `survivors`, which must then accept a write. */
async function expectRecovery(c: MultiCluster, survivors: readonly number[], power: boolean): Promise<void> {
  await c.settled(Promise.all(c.nodes.map((node) => node.kill({ power }))));
  const nodes = survivors.map((number) => c.node(number));
  for (const node of nodes) {
    await c.settled(node.open());
    await c.settled(node.create(0));
  }
  const leader = () => nodes.find((node) => node.group(0).role === 'leader');
  await c.until(() => leader() !== undefined);
  await c.settled(leader()!.group(0).propose(bytes('after')));
  expect(leader()!.machine(0).list).toEqual(['before', 'after']);
  await c.close();
}

describe.each([
  { crash: 'SIGKILL', power: false },
  { crash: 'power loss', power: true },
])('after $crash', ({ power }) => {
  test.each([
    { what: 'one of two voters is removed', size: 2, voters: 2, steps: REMOVE, survivors: [1] },
    { what: 'one of two voters is demoted', size: 2, voters: 2, steps: DEMOTE, survivors: [1] },
    { what: 'one of two voters is replaced', size: 3, voters: 2, steps: replaceBy(3), survivors: [1, 3] },
    { what: 'one of three voters is removed', size: 3, voters: 3, steps: REMOVE, survivors: [1, 3] },
  ])('the rest recover as soon as the leader reports that $what', async ({ size, voters, steps, survivors }) => {
    const c = await start(size, voters);
    await c.settled(change(c, steps));
    await c.until(() => isRemovedAt(c.node(1)));
    await expectRecovery(c, survivors, power);
  });

  test('two of three voters recover without the leader that replaced a voter', async () => {
    const c = await start(4, 3);
    await c.settled(change(c, replaceBy(4)));
    await c.until(() => isRemovedAt(c.node(3)) && isRemovedAt(c.node(4)));
    await c.run(5);
    await expectRecovery(c, [3, 4], power);
  });
});

test('a leader reports a change only when its commit index is durable', async () => {
  const c = await start(2, 2);
  const [leader, follower] = [c.node(1), c.node(2)];
  // The leader stores the entry first, so that its stalled disk holds back only the commit index.
  const resumeFollower = follower.stallDisk();
  const removal = outcomeOf(change(c, REMOVE));
  await c.run(20);
  const resumeLeader = leader.stallDisk();
  resumeFollower();
  await c.run(20);
  const { commit, lastIndex } = leader.group(0).status();
  expect([commit, removal.settled, isRemovedAt(leader)]).toEqual([lastIndex, false, false]);
  resumeLeader();
  await c.until(() => removal.settled);
  expect([removal.code, isRemovedAt(leader)]).toEqual([undefined, true]);
  await expectRecovery(c, [1], true);
});

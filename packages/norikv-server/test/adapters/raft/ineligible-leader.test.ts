// A group is created on first use by the node that should lead it, even if that node must not lead.
import { expect, test } from 'vitest';
import { asGroupId } from '../../../src/domain/cluster/groups.js';
import { StoreCluster } from '../../core/store-cluster.js';

test('a node with a wrong clock starts a new group at once, and then transfers the leadership', async () => {
  const nodeIds = ['n1', 'n2', 'n3'];
  const cluster = new StoreCluster(() => nodeIds);
  try {
    await cluster.start(...nodeIds);
    await cluster.pass(3_000);
    cluster.node('n1').log.setLeaderEligible(false);
    const write = cluster.put(asGroupId(1), new Uint8Array(8));
    await cluster.pass(500);
    expect(['written', 'NOT_LEADER', 'UNAVAILABLE']).toContain(write.outcome);
    expect(nodeIds.filter((nodeId) => cluster.node(nodeId).store.leads(asGroupId(1)))).toEqual([
      expect.stringMatching(/n[23]/),
    ]);
  } finally {
    await cluster.close();
  }
});

test.each([0, 1])('a leadership transfer moves on when candidate %i declines', async (declining) => {
  const nodeIds = ['n1', 'n2', 'n3'];
  const cluster = new StoreCluster(() => nodeIds);
  try {
    await cluster.start(...nodeIds);
    await cluster.pass(3_000);
    cluster.put(asGroupId(1), new Uint8Array(8));
    await cluster.pass(500);
    const control = cluster.node('n1').log.control(asGroupId(1))!;
    expect(control.leads).toBe(true);
    const followers = ['n2', 'n3'];
    cluster.node(followers[declining]!).log.setLeaderEligible(false);
    for (let step = 0; step < 200 && control.leads; step++) {
      control.transferLeadership([2, 3]);
      await cluster.pass(20);
    }
    await cluster.pass(50);
    expect(control.leaderNode).toBe(followers[1 - declining]);
  } finally {
    await cluster.close();
  }
});

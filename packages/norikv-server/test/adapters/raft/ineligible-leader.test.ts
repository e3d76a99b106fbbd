// A group is created on first use by the node that should lead it, even if that node must not lead.
import { expect, test } from 'vitest';
import { StoreCluster } from '../../core/store-cluster.js';

test('a node with a wrong clock starts a new group at once, and then transfers the leadership', async () => {
  const nodeIds = ['n1', 'n2', 'n3'];
  const cluster = new StoreCluster(() => nodeIds);
  try {
    await cluster.start(...nodeIds);
    await cluster.pass(3_000);
    cluster.node('n1').log.setLeaderEligible(false);
    const write = cluster.put(1, new Uint8Array(8));
    await cluster.pass(500);
    expect(['written', 'NOT_LEADER', 'UNAVAILABLE']).toContain(write.outcome);
    expect(nodeIds.filter((nodeId) => cluster.node(nodeId).store.leads(1))).toEqual([expect.stringMatching(/n[23]/)]);
  } finally {
    await cluster.close();
  }
});

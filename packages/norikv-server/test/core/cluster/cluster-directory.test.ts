import { noopMeter } from 'nori-observe';
import { expect, onTestFinished, test } from 'vitest';
import { SwimMembership } from '../../../src/adapters/membership/swim-membership.js';
import { parseAddress } from '../../../src/config/address.js';
import { ClusterDirectory } from '../../../src/core/cluster/cluster-directory.js';
import type { MetaState } from '../../../src/domain/cluster/meta-state.js';
import {
  encodeDescriptor,
  type NodeDescriptor,
  PROTOCOL_VERSION,
} from '../../../src/domain/cluster/node-descriptor.js';

const POLL = { timeout: 20_000, interval: 10 };
const [OWN_CLUSTER, OTHER_CLUSTER] = ['a'.repeat(32), 'b'.repeat(32)];
const STATE = {
  nodes: new Map(['n1', 'n2', 'n3'].map((id) => [id, { id, incarnation: 'x' }])),
} as unknown as MetaState;

const startNode = async (nodeId: string, clusterId: string, address = '127.0.0.1:0') => {
  const descriptor: NodeDescriptor = {
    protocolVersion: PROTOCOL_VERSION,
    shardCount: 1024,
    groups: 24,
    phase: clusterId === '' ? 'blank' : 'formed',
    clusterId,
    members: '',
    version: '',
    http: '',
    stores: [],
  };
  const bind = parseAddress(address)!;
  const membership = await SwimMembership.start({
    nodeId,
    bind,
    descriptor: encodeDescriptor(descriptor),
    meter: noopMeter,
  });
  onTestFinished(() => membership.close());
  return { membership, directory: new ClusterDirectory({ nodeId, descriptor, membership }) };
};

test('a member stays dead after a blank server on its address bootstraps another cluster', async () => {
  const [n1, n3] = [await startNode('n1', OWN_CLUSTER), await startNode('n3', OWN_CLUSTER)];
  const { address } = n3.membership;
  /** Repeats the gossip join, as a running node does while a member is down. */
  const rejoin = async () => {
    await n1.membership.join([address]);
    return n1.directory.seen.get('n3')?.descriptor?.clusterId;
  };
  n1.directory.useMetaState(() => STATE);
  await expect.poll(rejoin, POLL).toBe(OWN_CLUSTER);
  await n3.membership.close();

  // The blank server replaces the member's gossip record, and gossip drops that record once it names another cluster.
  const squatter = await startNode('n3', '', address);
  await expect.poll(rejoin, POLL).toBe('');
  squatter.directory.announce({ phase: 'formed', clusterId: OTHER_CLUSTER });
  await expect.poll(rejoin, POLL).toBeUndefined();
  expect(n1.directory.presence('n3')).toBe('dead');
  expect(n1.directory.presence('n2')).toBe('unknown');

  await squatter.membership.close();
  await startNode('n3', OWN_CLUSTER, address);
  await expect.poll(rejoin, POLL).toBe(OWN_CLUSTER);
  expect(n1.directory.presence('n3')).toBe('alive');
}, 60_000);

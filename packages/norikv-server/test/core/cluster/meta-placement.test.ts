// A node's own replicas, and the expected leader of a group whose leader is unknown.
import { expect, test } from 'vitest';
import { ClusterDirectory } from '../../../src/core/cluster/cluster-directory.js';
import { MetaPlacement } from '../../../src/core/cluster/meta-placement.js';
import { decodeCapabilities } from '../../../src/domain/cluster/capabilities.js';
import { groupIdAt } from '../../../src/domain/cluster/groups.js';
import type { MetaCommand, NodeDescription } from '../../../src/domain/cluster/meta-command.js';
import { MetaState } from '../../../src/domain/cluster/meta-state.js';
import type { NodeDescriptor } from '../../../src/domain/cluster/node-descriptor.js';

const describeNode = (id: string): NodeDescription => ({
  ...{ id, incarnation: `log of ${id}`, capabilities: decodeCapabilities('1'), gossip: '', http: '', stores: [] },
});

/** Three nodes host a group. Then n4 replaces n1 and becomes the preferred leader. */
const movedShard = (): MetaState => {
  const state = new MetaState();
  const commands: MetaCommand[] = [
    {
      type: 'form',
      settings: { shardCount: 1, groupCount: 1, replicationFactor: 3, protocolVersion: 1 },
      members: ['n1', 'n2', 'n3'],
    },
    { type: 'join', node: describeNode('n4') },
    { type: 'add-replica', groupIndex: 0, nodeId: 'n4' },
    { type: 'remove-replica', groupIndex: 0, replicaId: 1 },
    { type: 'prefer', groupIndex: 0, replicaId: 4 },
  ];
  for (const [index, command] of commands.entries()) expect(state.apply(command, index + 1)).toEqual({ ok: true });
  return state;
};

const placementOn = (nodeId: string, state: MetaState): MetaPlacement => {
  const card: NodeDescriptor = {
    protocolVersion: 1,
    shardCount: 1,
    phase: 'formed',
    clusterId: '',
    members: '',
    version: '',
    http: '',
    stores: [],
    groups: 1,
  };
  const directory = new ClusterDirectory({ nodeId, descriptor: card, membership: undefined });
  return new MetaPlacement(() => state, directory, undefined);
};

const expectedBy = (nodeId: string, state: MetaState) => placementOn(nodeId, state).expectedLeader(groupIdAt(0));

test('a node has only the replica that it is assigned, and only an initial one may start the group (rule 5)', () => {
  const replicas = ['n1', 'n2', 'n4'].map((nodeId) => placementOn(nodeId, movedShard()).replicaOf(groupIdAt(0)));
  expect(replicas.map((replica) => replica?.bootstrap)).toEqual([undefined, true, false]);
});

test('a node without a replica expects the preferred leader', () => {
  expect(expectedBy('n1', movedShard())).toBe('n4');
});

test('a node with a replica expects an initial replica, which can start the group', () => {
  for (const nodeId of ['n2', 'n3', 'n4']) expect(expectedBy(nodeId, movedShard())).toBe('n3');
});

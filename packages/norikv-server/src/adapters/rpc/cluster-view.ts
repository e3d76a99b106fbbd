import { create } from '@bufbuild/protobuf';
import { type ClusterView, ClusterViewSchema, KEY_HASH_NAME, NodeState, PROTOCOL_REVISION } from 'norikv-protocol';
import type { ClusterSnapshot } from '../../ports/kv.js';

const NODE_STATES = {
  alive: NodeState.ALIVE,
  suspect: NodeState.SUSPECT,
  dead: NodeState.DEAD,
  left: NodeState.LEFT,
} as const;

/** A snapshot of the cluster as the protocol's message. */
export const clusterView = (cluster: ClusterSnapshot): ClusterView =>
  create(ClusterViewSchema, {
    clusterId: cluster.clusterId,
    epoch: BigInt(cluster.epoch),
    shardCount: cluster.shardCount,
    replicationFactor: cluster.replicationFactor,
    keyHash: KEY_HASH_NAME,
    nodes: cluster.nodes.map((node) => ({ ...node, state: NODE_STATES[node.state] })),
    shardLeaders: [...cluster.shardLeaders],
    stores: cluster.stores.map((store) => ({ ...store })),
    shardTerms: cluster.shardTerms.map(BigInt),
    shardReplicaCounts: [...cluster.replicaCounts],
    shardReplicas: [...cluster.replicas],
    protocolRevision: PROTOCOL_REVISION,
  });

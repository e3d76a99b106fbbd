// How many Raft groups lack replicas, counting only replicas on nodes that are alive.
import type { ClusterGroup } from '../../ports/insight.js';
import type { ClusterSnapshot } from '../../ports/kv.js';
import { liveReplicas } from './cluster-groups.js';

export interface ReplicationHealth {
  /** The number of replicas that each group should have. */
  readonly wanted: number;
  /** Groups without a live majority. */
  readonly unavailable: readonly ClusterGroup[];
  /** Groups that have a live majority, but fewer live replicas than wanted. */
  readonly underReplicated: readonly ClusterGroup[];
}

export const replicationHealth = (
  { nodes, replicationFactor }: Pick<ClusterSnapshot, 'nodes' | 'replicationFactor'>,
  groups: readonly ClusterGroup[],
): ReplicationHealth => {
  const wanted = Math.min(replicationFactor, nodes.filter(({ leaving }) => !leaving).length);
  const unavailable = groups.filter(({ leader }) => leader < 0);
  const underReplicated = groups.filter(
    ({ leader, replicas }) => leader >= 0 && liveReplicas(nodes, replicas) < wanted,
  );
  return { wanted, unavailable, underReplicated };
};

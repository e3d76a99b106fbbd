// Derives each Raft group's leader and replicas from the per-shard cluster view, and finds the groups at risk.

import { countHosts } from '../../domain/cluster/hosts.js';
import type { ClusterSnapshot } from '../../ports/kv.js';
import type { ClusterGroup } from '../../ports/monitoring.js';
import { type ZoneRisk, zoneRisks } from './zone-checks.js';

/** @param replicas positions in `nodes` */
const liveReplicas = (nodes: readonly { readonly state: string }[], replicas: readonly number[]): number =>
  replicas.filter((position) => nodes[position]?.state === 'alive').length;

/** @param groupOfShard the group ID of each shard */
export const groupsOf = (
  { nodes, stores, shardLeaders, shardTerms, replicaCounts, replicas, replicationFactor }: ClusterSnapshot,
  groupOfShard: Readonly<Uint16Array>,
): ClusterGroup[] => {
  const positions = new Map(nodes.map(({ nodeId }, position) => [nodeId, position]));
  const nodeOf = (store: number): number => positions.get(stores[store - 1]?.nodeId ?? '') ?? -1;
  const groups = new Map<number, { shards: number } & ClusterGroup>();
  let at = 0;
  for (let shard = 0; shard < shardLeaders.length; shard++) {
    const count = replicaCounts[shard] ?? 0;
    const id = groupOfShard[shard] ?? shard;
    const group = groups.get(id);
    if (group !== undefined) group.shards++;
    else {
      const own = replicas.slice(at, at + count).map(nodeOf);
      const term = shardTerms[shard] ?? 0;
      const live = liveReplicas(nodes, own);
      // During a move the list includes a learner. Half of it can then be a quorum, which a known leader shows.
      const hasQuorum = 2 * live > count || (2 * live === count && count > replicationFactor && term > 0);
      // The view names an expected leader even for a group that cannot elect one.
      const leader = hasQuorum ? nodeOf(shardLeaders[shard]!) : -1;
      groups.set(id, { shards: 1, firstShard: shard, leader, term, replicas: own });
    }
    at += count;
  }
  return [...groups.values()];
};

export interface ReplicationHealth {
  /** The number of replicas that each group should have. */
  readonly wanted: number;
  /** Groups without a live majority. */
  readonly unavailable: readonly ClusterGroup[];
  /** Groups that have a live majority, but fewer live replicas than wanted. */
  readonly underReplicated: readonly ClusterGroup[];
  readonly zonesAtRisk: readonly ZoneRisk[];
}

export const replicationHealth = (
  { nodes, replicationFactor }: Pick<ClusterSnapshot, 'nodes' | 'replicationFactor'>,
  groups: readonly ClusterGroup[],
): ReplicationHealth => {
  const wanted = Math.min(
    replicationFactor,
    countHosts(nodes.flatMap(({ nodeId, leaving }) => (leaving ? [] : nodeId))),
  );
  const unavailable = groups.filter(({ leader }) => leader < 0);
  const underReplicated = groups.filter(
    ({ leader, replicas }) => leader >= 0 && liveReplicas(nodes, replicas) < wanted,
  );
  return { wanted, unavailable, underReplicated, zonesAtRisk: zoneRisks(nodes, groups, replicationFactor) };
};

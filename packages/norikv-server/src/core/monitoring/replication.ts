// Derives each Raft group's leader and replicas from the per-shard cluster map, and finds the groups at risk.

import { countHosts } from '../../domain/cluster/hosts.js';
import type { ClusterSnapshot } from '../../ports/kv.js';
import type { ClusterGroup } from '../../ports/monitoring.js';
import type { GroupContact } from './contact-map.js';
import { type ZoneRisk, zoneRisks } from './zone-checks.js';

/** @param replicas positions in `nodes` */
const liveReplicas = (nodes: readonly { readonly state: string }[], replicas: readonly number[]): number =>
  replicas.filter((position) => nodes[position]?.state === 'alive').length;

export interface ObservedGroup extends ClusterGroup {
  /** The replicas that are in contact, if they are fewer than those that gossip reports alive. */
  readonly copies?: number;
  /** The position in `nodes` of the replica that a move is filling. That replica is not yet a copy. */
  readonly filling?: number;
}

/** @param groupOfShard the group ID of each shard @param contacts by group ID; default: only gossip counts */
export const groupsOf = (
  { nodes, stores, shardLeaders, shardTerms, replicaCounts, replicas, newReplicas, replicationFactor }: ClusterSnapshot,
  groupOfShard: Readonly<Uint16Array>,
  contacts?: ReadonlyMap<number, GroupContact>,
): ObservedGroup[] => {
  const positions = new Map(nodes.map(({ nodeId }, position) => [nodeId, position]));
  const nodeOf = (store: number): number => positions.get(stores[store - 1]?.nodeId ?? '') ?? -1;
  const groups = new Map<number, { shards: number } & ObservedGroup>();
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
      const contact = contacts?.get(id);
      // The map names an expected leader even for a group that cannot elect one.
      const leader = hasQuorum && contact?.hasQuorum !== false ? nodeOf(shardLeaders[shard]!) : -1;
      // Where too many nodes are down, that explains why the other replicas have no leader.
      const missing = hasQuorum && contact !== undefined && contact.copies < live ? { copies: contact.copies } : {};
      const filling = newReplicas?.has(id) && { filling: nodeOf(newReplicas.get(id)!) };
      groups.set(id, { shards: 1, firstShard: shard, leader, term, replicas: own, ...missing, ...filling });
    }
    at += count;
  }
  return [...groups.values()];
};

export interface ReplicationHealth {
  readonly factor: number;
  /** The number of replicas that each group should have. */
  readonly wanted: number;
  /** Groups without a live majority. */
  readonly unavailable: readonly ClusterGroup[];
  /** Groups that have a live majority, but fewer live replicas than wanted. */
  readonly underReplicated: readonly ClusterGroup[];
  /** Whether replicas on running nodes are out of contact with their groups. */
  readonly lacksContact: boolean;
  readonly zonesAtRisk: readonly ZoneRisk[];
}

export const replicationHealth = (
  { nodes, replicationFactor }: Pick<ClusterSnapshot, 'nodes' | 'replicationFactor'>,
  groups: readonly ObservedGroup[],
): ReplicationHealth => {
  const wanted = Math.min(
    replicationFactor,
    countHosts(nodes.flatMap(({ nodeId, leaving }) => (leaving ? [] : nodeId))),
  );
  const unavailable = groups.filter(({ leader }) => leader < 0);
  const underReplicated = groups.filter(({ leader, replicas, copies = wanted, filling }) => {
    const filled = replicas.filter((position) => position !== filling);
    return leader >= 0 && Math.min(copies, liveReplicas(nodes, filled)) < wanted;
  });
  const lacksContact = groups.some(({ copies }) => copies !== undefined);
  return {
    factor: replicationFactor,
    wanted,
    unavailable,
    underReplicated,
    lacksContact,
    zonesAtRisk: zoneRisks(nodes, groups, replicationFactor),
  };
};

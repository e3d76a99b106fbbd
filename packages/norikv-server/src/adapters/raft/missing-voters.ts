// Finds the replicas that groups still wait for while a cluster grows to three nodes.
//
// The cluster view lists a replica from the moment it is assigned. Only the group knows that it does not vote yet, and
// that the group therefore cannot lose a node.
import type { RaftGroup } from 'nori-raft';
import { asGroupId, META_GROUP, REPLICATION_FACTOR } from '../../domain/cluster/groups.js';
import type { Placement } from '../../ports/placement.js';

export class MissingVoters {
  /** Groups that have had enough voters. They are not asked again, because `status` wakes a quiesced group. */
  readonly #complete = new WeakSet<RaftGroup>();

  /** For each node, how many of the groups that are led here wait for it. */
  byNode(groups: Iterable<RaftGroup>, placement: Placement): ReadonlyMap<string, number> {
    const counts = new Map<string, number>();
    for (const group of groups) {
      if (group.role !== 'leader' || group.groupId === META_GROUP || this.#complete.has(group)) continue;
      const peers = placement.replicaOf(asGroupId(group.groupId))?.peers;
      if (peers === undefined || peers.size < REPLICATION_FACTOR) continue;
      const { voters } = group.status().config;
      if (voters.length >= REPLICATION_FACTOR) this.#complete.add(group);
      else for (const [id, node] of peers) if (!voters.includes(id)) counts.set(node, (counts.get(node) ?? 0) + 1);
    }
    return counts;
  }
}

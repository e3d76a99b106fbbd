// Finds the replicas that groups still wait for while the replication factor rises, or a node is replaced.
//
// The cluster map lists a replica from the moment it is assigned. Only the group knows that it does not vote yet, and
// that the group therefore survives fewer failures.
import type { RaftGroup } from 'nori-raft';
import { asGroupId, META_GROUP, REPLICATION_FACTOR } from '../../domain/cluster/groups.js';
import type { Placement } from '../../ports/placement.js';

export class MissingVoters {
  /**
   * For each group that has had enough voters, its youngest replica and the factor then. It is not asked again until
   * either changes, because `status` wakes a quiesced group.
   */
  readonly #complete = new WeakMap<RaftGroup, string>();

  /** For each node, how many of the groups that are led here wait for it. */
  byNode(groups: Iterable<RaftGroup>, placement: Placement): ReadonlyMap<string, number> {
    const counts = new Map<string, number>();
    const wanted = Math.max(REPLICATION_FACTOR, placement.replicationFactor ?? 0);
    for (const group of groups) {
      if (group.role !== 'leader' || group.groupId === META_GROUP) continue;
      const peers = placement.replicaOf(asGroupId(group.groupId))?.peers;
      if (peers === undefined || peers.size < wanted) continue;
      const goal = `${Math.max(...peers.keys())} ${wanted}`;
      if (this.#complete.get(group) === goal) continue;
      // The replica of a replaced node stays a voter until the leader has removed it.
      const voters = group.status().config.voters.filter((id) => peers.has(id));
      if (voters.length >= wanted) this.#complete.set(group, goal);
      else for (const [id, node] of peers) if (!voters.includes(id)) counts.set(node, (counts.get(node) ?? 0) + 1);
    }
    return counts;
  }
}

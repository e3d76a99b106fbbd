// What a node reports about itself and its cluster.
import type { RaftGroup } from '../multi/raft-group.js';
import type { PeerNetwork } from './cluster/peer-network.js';

/** A member, as one node sees it. */
export interface MemberStatus {
  readonly id: string;
  readonly address: string;
  /** A `learner` is catching up and does not count for the quorum yet. */
  readonly role: 'voter' | 'learner' | 'leaving';
  /** It runs with its data, is connected to this node, and was heard within two election timeouts. */
  readonly isUp: boolean;
}

/** One node's view of itself and its cluster. It may be out of date. */
export interface RaftNodeStatus {
  readonly id: string;
  /** `joining`: its directory is empty, and it waits for a new cluster to form or for `addMember`. */
  readonly role: 'joining' | 'learner' | 'follower' | 'candidate' | 'leader' | 'failed' | 'closed';
  readonly leader: string | undefined;
  /** Increases with each election, so it can serve as a leader's fencing token. */
  readonly term: number;
  /** The index of the last command that this node has passed to `apply` or restored. */
  readonly appliedIndex: number;
  readonly members: readonly MemberStatus[];
  /** Why the node cannot serve calls, that its snapshots fail, or that its state differs from a member's. */
  readonly problem: string | undefined;
}

export function memberStatuses(group: RaftGroup | undefined, network: PeerNetwork, isRunning: boolean): MemberStatus[] {
  return network.table.members.map((member) => {
    const { id, address, replicaId, isLeaving } = member;
    const role = group?.config.voters.includes(replicaId) ? 'voter' : 'learner';
    return { id, address, role: isLeaving ? 'leaving' : role, isUp: isRunning && network.isUp(member) };
  });
}

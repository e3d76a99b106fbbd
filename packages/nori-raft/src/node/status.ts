// What a node reports about itself and its cluster.
import type { RaftGroup } from '../multi/raft-group.js';
import type { PeerNetwork } from './cluster/peer-network.js';
import { type MemberTable, memberById } from './members.js';
import type { NodeSettings } from './options.js';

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

/** Why a member has no leader that it can use; undefined if it has one. */
export function leaderProblem(group: RaftGroup, network: PeerNetwork): string | undefined {
  const down = network.table.members.filter((member) => !network.isUp(member));
  if (group.leader !== 0 && !down.some(({ replicaId }) => replicaId === group.leader)) {
    return group.appliedIndex === 0 ? 'This node is waiting for its first snapshot from the leader.' : undefined;
  }
  if (down.length === 0) return 'No leader is elected.';
  return (
    `This node has no leader, and misses ${down.map(({ id }) => network.describe(id)).join(', ')}. A majority of the ` +
    'members must run. If their data is lost, see RaftNode.recover.'
  );
}

/** How the option `peers` misleads; undefined if it does not. */
export function peerListProblem({ peers }: NodeSettings, table: MemberTable): string | undefined {
  const isKnown = (id: string): boolean => !!memberById(table, id) || table.removed.some((member) => member.id === id);
  const strangers = [...peers.keys()].filter((id) => !isKnown(id));
  if (strangers.length > 0) {
    return `peers lists nodes that are not members, and have no copy of the data: ${strangers.join(', ')}. Call addMember.`;
  }
  if (peers.size > 1 || table.members.length === 1) return undefined;
  return 'peers lists only this node. Add the other members, or it could start a new cluster if it lost its directory.';
}

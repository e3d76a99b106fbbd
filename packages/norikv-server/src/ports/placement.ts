// The port to placement: which groups have a replica on this node, and where their other replicas are.
import type { GroupId } from '../domain/cluster/groups.js';
import type { MemberId } from '../domain/cluster/hosts.js';

/** What a node needs to create its replica of a group. */
export interface ReplicaDescriptor {
  /** The id of this node's replica, which the group has never used before. */
  readonly replicaId: number;
  /** The group's initial voters. */
  readonly voters: readonly number[];
  /** The group's initial learners. */
  readonly learners: readonly number[];
  /** Node ids by replica id. */
  readonly peers: ReadonlyMap<number, string>;
  /** The replica id of the preferred leader. */
  readonly preferredLeader: number;
  /** Whether this is one of the group's initial replicas. */
  readonly bootstrap: boolean;
}

export interface Placement {
  /** Undefined while it is not known. */
  readonly replicationFactor?: number | undefined;
  /** This node's replica of a group. Undefined if the local meta state lists none. */
  replicaOf(group: GroupId): ReplicaDescriptor | undefined;
  /** The node that should lead a group while no leader is known. Undefined if there is none. */
  expectedLeader(group: GroupId): string | undefined;
  /** This node's rank as the successor of a group's lost leader, below 2^32. The highest wins. Default: any order. */
  readonly electionRank?: (group: GroupId) => number;
  /** A node's client address as host:port. Undefined if it is unknown or the node is down. */
  clientAddressOf(nodeId: MemberId): string | undefined;
}

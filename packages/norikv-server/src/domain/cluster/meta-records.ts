// What the meta state records of members and groups.
import type { MemberId } from './hosts.js';
import type { NodeDescription } from './meta-command.js';

/** A member of the cluster. */
export interface MetaNode extends NodeDescription {
  /** Its replica id in the meta group, which is never reused. */
  readonly number: number;
}

/** One replica of a group. */
export interface GroupReplica {
  /** Unique in the group for all time. */
  readonly replicaId: number;
  readonly nodeId: MemberId;
}

/** The placement of a group. The first replica is the preferred leader. */
export interface GroupDescriptor {
  readonly replicas: readonly GroupReplica[];
  /** The ids of the replicas that the group was created with. */
  readonly initialReplicas: readonly number[];
  readonly nextReplicaId: number;
}

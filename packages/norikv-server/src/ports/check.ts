// The interface to the consistency check, which compares the replicas of each Raft group.
import type { GroupId } from '../domain/cluster/groups.js';
import type { MemberId } from '../domain/cluster/hosts.js';
import type { ReplicaVerdict } from '../domain/peer-calls/check-step.js';

export interface CheckRequest {
  /** Empty: the meta group and all data groups. */
  readonly groups: readonly GroupId[];
  /** How fast each replica reads. 0: no limit. */
  readonly bytesPerSecond: number;
  /** Whether to rebuild the replicas that differ from a majority, and then to compare their groups again. */
  readonly repair: boolean;
}

export interface ReplicaCheck {
  readonly nodeId: MemberId;
  readonly verdict: ReplicaVerdict;
  /** SHA-256, as hex. Empty if the replica was not checked, or its group has never been started. */
  readonly hash: string;
  /** The live keys, and the size of those keys and their values. */
  readonly keys: number;
  readonly bytes: number;
  /** Why it was not checked, or not rebuilt, as a lower-case clause. Otherwise empty. */
  readonly reason: string;
  /** It was the minority and has been rebuilt. The other fields describe the comparison after that. */
  readonly rebuilt: boolean;
}

export interface GroupCheck {
  readonly group: GroupId;
  /** `incomplete`: no difference was found, but a replica was not checked. */
  readonly verdict: 'equal' | 'diverged' | 'incomplete';
  /** The log index at which the replicas were compared. 0: none. */
  readonly index: number;
  readonly replicas: readonly ReplicaCheck[];
}

export interface CheckProgress {
  readonly group: GroupId;
  /** What the slowest replica has hashed. */
  readonly bytes: number;
  /** The node whose replica is being rebuilt. Otherwise empty. */
  readonly rebuilding: string;
}

/** A check reports its plan, and then for each group any progress and one result. */
export type CheckEvent =
  | { readonly type: 'plan'; readonly groups: readonly GroupId[]; readonly groupCount: number }
  | ({ readonly type: 'progress' } & CheckProgress)
  | ({ readonly type: 'result' } & GroupCheck);

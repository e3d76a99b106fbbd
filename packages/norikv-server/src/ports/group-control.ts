import type { GroupConfig } from '../domain/cluster/group-config.js';
import type { MemberId } from '../domain/cluster/hosts.js';

/** The leadership and membership of one Raft group, as seen and changed through its local replica. */
export interface GroupControl {
  /** Whether this node is the leader. */
  readonly leads: boolean;
  /** Whether the local replica is damaged, halted or diverged. It then leads only if no other replica can. */
  readonly isDamaged: boolean;
  /** Undefined if no leader is known. */
  readonly leaderNode: MemberId | undefined;
  /** The configuration that the local replica has applied. */
  readonly config: GroupConfig;
  /** At the leader: whether a replica has all, or nearly all, committed entries. */
  isCaughtUp(replicaId: number): boolean;
  /** Adds or promotes replicas in one configuration change. Resolves when it is applied here. @throws NodeError */
  add(replicaIds: readonly number[], as: 'learner' | 'voter'): Promise<void>;
  /** Promotes `by` and removes `replicaId` in one configuration change. @throws NodeError */
  replace(replicaId: number, by: number): Promise<void>;
  /**
   * At the leader: starts a leadership transfer to one of `candidates`, unless one is in progress. A replica can
   * decline (its clock is skewed, or it is stopping), so call this repeatedly: each attempt uses the next candidate.
   * @returns false when every candidate has been tried; the next call starts over
   */
  transferLeadership(candidates: readonly number[]): boolean;
  /** Sets the preferred leader. */
  prefer(replicaId: number): void;
  /** Removes replicas in one configuration change. @throws NodeError */
  remove(...replicaIds: readonly number[]): Promise<void>;
  /**
   * At the leader: appends an entry, and waits a few seconds at most for the `awaited` voters to store it.
   * @returns all voters that have stored it
   * @throws NodeError
   */
  confirmVoters(awaited: readonly number[]): Promise<number[]>;
  /** Records which node hosts a replica. */
  setPeer(replicaId: number, nodeId: MemberId): void;
}

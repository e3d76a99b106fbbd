// The driven port to one group as such: who leads it, who takes part, and changes of that.
import type { GroupConfig } from '../domain/cluster/group-config.js';

/** One group on this node. */
export interface GroupControl {
  /** This node leads it. */
  readonly leads: boolean;
  /** Undefined: nobody, as far as this node knows. */
  readonly leaderNode: string | undefined;
  /** Who takes part, as applied here. */
  readonly config: GroupConfig;
  /** At the leader: replicas that have all that is committed, or nearly. */
  isCaughtUp(replicaId: number): boolean;
  /** Takes replicas in, to listen only, or lets them vote, all at once. Resolves when that is applied here. @throws NodeError */
  add(replicaIds: readonly number[], as: 'learner' | 'voter'): Promise<void>;
  /** Lets a replica vote in the place of another, which is taken out, both at once. @throws NodeError */
  replace(replicaId: number, by: number): Promise<void>;
  /**
   * At the leader: starts a leadership transfer to one of `candidates`, unless one is in progress. A replica can
   * decline (its clock is skewed, or it is stopping), so call this repeatedly: each attempt uses the next candidate.
   * @returns false when every candidate has been tried; the next call starts over
   */
  transferLeadership(candidates: readonly number[]): boolean;
  /** Says which replica shall lead when it can. */
  prefer(replicaId: number): void;
  /** Takes a replica out. @throws NodeError */
  remove(replicaId: number): Promise<void>;
  /** Says where a replica is. */
  setPeer(replicaId: number, nodeId: string): void;
}

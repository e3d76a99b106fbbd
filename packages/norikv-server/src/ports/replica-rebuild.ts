// The interface for replacing a replica's state while it keeps its ID, term, vote and log.
import type { GroupConfig } from '../domain/cluster/group-config.js';
import type { GroupId } from '../domain/cluster/groups.js';
import type { GroupPosition, StagedGroup } from './replicated-log.js';

/** A replica that applies no entries. It still votes, and stores and acknowledges entries. */
export interface PausedReplica {
  /** The index of the last entry that its state contains. */
  readonly appliedIndex: number;
  /**
   * Installs another replica's state, which is at `position`, and resumes applying after it. Entries that the log has
   * after that position are kept.
   * @returns false if the replica was removed meanwhile, or is past that position; `staged` is then discarded
   */
  replace(position: GroupPosition & { readonly config: GroupConfig }, staged: StagedGroup): Promise<boolean>;
  /** Halts it, and keeps it from leading until its state is replaced. False: it is not a follower, or has changed. */
  abandonState(): boolean;
  /** Resumes applying without a change. Does nothing after `replace`. */
  resume(): void;
}

/**
 * If applying an entry throws `CORRUPTION`, only that replica stops applying: it is *halted* until its state is
 * replaced, by {@link PausedReplica.replace} or by a snapshot from its leader.
 */
export interface ReplicaRebuild {
  /**
   * A damaged replica hands its leadership to an undamaged one, and declines transfers. It leads only while no other
   * replica can, for example to pass on entries that the others lack.
   */
  setDamaged(group: GroupId, isDamaged: boolean): void;
  isHalted(group: GroupId): boolean;
  /** Resolves once no apply is in progress. Undefined: this node has no replica of the group. */
  pause(group: GroupId): Promise<PausedReplica | undefined>;
}

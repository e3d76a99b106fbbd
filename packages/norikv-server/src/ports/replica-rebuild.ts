// The interface for replacing a replica's state while it keeps its ID, term, vote and log.
import type { GroupConfig } from '../domain/cluster/group-config.js';
import type { GroupId } from '../domain/cluster/groups.js';
import type { ReplicaIneligibility } from '../domain/cluster/unfitness.js';
import type { GroupPosition, StagedGroup } from './replicated-log.js';

export type ConfiguredPosition = GroupPosition & { readonly config: GroupConfig };

/** The disk space that the log holds, as far as it concerns one replica. */
export interface LogSpace {
  /** The replica's entries that are not in tables. */
  readonly unflushedBytes: number;
  /** What {@link ReplicaRebuild.freeLog} would free now. */
  readonly retainedBytes: number;
  /** The entries of all replicas that wait to be written. */
  readonly unstoredBytes: number;
  /** The size of a released ballast. */
  readonly ballastBytes: number;
}

/** A replica that applies no entries. It still votes, and stores and acknowledges the entries that fit. */
export interface PausedReplica {
  /** The index of the last entry that its state contains. */
  readonly appliedIndex: number;
  /**
   * Installs another replica's state, which is at `position`, and resumes applying after it. Entries that the log has
   * after that position are kept.
   * @returns false if the replica was removed meanwhile, or is past that position; `staged` is then discarded
   */
  replace(position: ConfiguredPosition, staged: StagedGroup): Promise<boolean>;
  /** Halts it, and keeps it from leading until its state is replaced. False: it is not a follower, or has changed. */
  abandonState(): boolean;
  /** It can be ahead of the disk, while that is full. */
  readonly commitIndex: number;
  /** The last entry up to `indexMax` that is committed and on its disk. Undefined while a snapshot is being installed. */
  lastCommitted(indexMax: number): ConfiguredPosition | undefined;
  /**
   * After `abandonState`: gives up the entries through a position of `lastCommitted`, and ends the pause.
   * @param store durably moves the group's applied state there
   */
  skipTo(position: ConfiguredPosition, store: () => Promise<void>): Promise<void>;
  /** Resumes applying without a change. Does nothing after `replace`. */
  resume(): void;
}

/**
 * If applying an entry throws `CORRUPTION`, only that replica stops applying: it is *halted* until its state is
 * replaced, by {@link PausedReplica.replace} or by a snapshot from its leader.
 */
export interface ReplicaRebuild {
  /**
   * A damaged replica hands its leadership to a fitter one. It leads only while none of those can, for example to
   * pass on entries that they lack.
   * @param reason default: `damaged`
   */
  setDamaged(group: GroupId, isDamaged: boolean, reason?: ReplicaIneligibility): void;
  isHalted(group: GroupId): boolean;
  /** Resolves once no apply is in progress. Undefined: this node has no replica of the group. */
  pause(group: GroupId): Promise<PausedReplica | undefined>;
  logSpace(group: GroupId): LogSpace;
  /** Deletes the log that no local replica needs, although it is kept for other nodes or as history. */
  freeLog(): Promise<void>;
  /** Gives up a part of what a released ballast still holds back for the log. */
  releaseReserve(): Promise<unknown>;
}

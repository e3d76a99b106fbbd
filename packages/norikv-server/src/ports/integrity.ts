// What repair, the scrub and the consistency check report to monitoring.
import type { GroupId } from '../domain/cluster/groups.js';

/** A local replica whose state must be rebuilt. */
export interface DamagedReplica {
  readonly group: GroupId;
  /** The corrupt table. Undefined if the replica is rebuilt because it has diverged. */
  readonly file: string | undefined;
  /**
   * - `repairing`: queued, or being copied from another node.
   * - `waiting`: a replica that may be intact is unreachable or behind, or the last attempt failed.
   * - `no_copy`: the group has no other replica, or all others are damaged too.
   */
  readonly state: 'repairing' | 'waiting' | 'no_copy';
  /** Why the repair is waiting; otherwise empty. */
  readonly reason: string;
  /** The replica has deleted its keys to make room for the copy. */
  readonly isEmptied?: boolean;
}

/** A snapshot that a local replica needs, and for which the disk has no room. */
export interface RefusedSnapshot {
  readonly group: GroupId;
  readonly neededBytes: number;
  /** Why the replica does not make room by deleting its keys, as sentences. */
  readonly reason: string;
}

export interface RepairStatus {
  readonly damaged: readonly DamagedReplica[];
  /** Replicas rebuilt since the node started. */
  readonly repaired: number;
  /** Wall clock time; undefined before the first repair. */
  readonly lastRepairedAtMs: number | undefined;
}

export interface ScrubStatus {
  readonly isEnabled: boolean;
  /** The share of the running pass that is done, from 0 to 1. Undefined between passes. */
  readonly progress: number | undefined;
  /** When the last complete pass ended, as wall clock time. */
  readonly lastCompletedAtMs: number | undefined;
}

/** The results of `norikv check` for this node's replicas. */
export interface CheckStatus {
  /** When a check last found all groups equal. Undefined if none has, or if a local replica has diverged since. */
  readonly passedAtMs: number | undefined;
  /** The groups whose local replica differed from the majority, or whose replicas had no majority. */
  readonly diverged: readonly GroupId[];
}

export interface IntegrityStatus {
  readonly repair: RepairStatus;
  readonly refusedSnapshots?: readonly RefusedSnapshot[];
  readonly scrub: ScrubStatus;
  readonly check: CheckStatus;
}

// The interface to manual compaction, which removes deleted, overwritten and expired values from the nodes' tables.
import type { MemberId } from '../domain/cluster/hosts.js';

export interface CompactRequest {
  /** A node stands for all its workers. Empty: all nodes. */
  readonly nodeIds: readonly string[];
  /** How fast each member reads its tables. 0: no limit. */
  readonly bytesPerSecond: number;
  /** A request with the ID of an interrupted run continues it. Empty: the run ends with its request. */
  readonly runId: string;
  /** Stops the run instead. */
  readonly cancel: boolean;
}

export interface CompactProgress {
  /** The size of the tables that have been rewritten. */
  readonly doneBytes: number;
  /** An estimate, which can change. */
  readonly totalBytes: number;
}

/** One member's compaction. */
export interface CompactState extends CompactProgress {
  /** `incomplete`: the tables were compacted, but may still hold old values. */
  readonly verdict: 'running' | 'done' | 'incomplete' | 'failed';
  /** The size of the tables and their scan indexes. */
  readonly bytesBefore: number;
  readonly bytesAfter: number;
  /** The error code of `failed`. Otherwise empty. */
  readonly code: string;
  /** The cause of `incomplete` or `failed` and its remedy, in sentences. Otherwise empty. */
  readonly reason: string;
}

/** A run reports its plan, and then for each member its state, twice a second until that has ended. */
export type CompactEvent =
  | { readonly type: 'plan'; readonly nodeIds: readonly MemberId[] }
  | ({ readonly type: 'state'; readonly nodeId: MemberId } & CompactState);

/** The calls of peer/v1/compaction.proto. All reject with a `NodeError`. */
export interface CompactionMember {
  reserve(runId: string): Promise<void>;
  poll(runId: string, bytesPerSecond: number): Promise<CompactState>;
  release(runId: string): Promise<void>;
  advanceTimes(groups: readonly number[]): Promise<void>;
}

export interface StorageCompaction {
  /** Awaited before each step. */
  readonly pace: (progress: CompactProgress) => Promise<void>;
  readonly signal: AbortSignal;
  /** How long to wait for the pins and cursors that keep old values. */
  readonly waitMs: number;
  /** See {@link StorageCompacted.hasExpired}. */
  readonly expiredByMs: number;
}

export interface StorageCompacted {
  /** A pin or a cursor may have kept deleted or overwritten values. */
  readonly isHeld: boolean;
  /** A table still has a value that expires at or before `expiredByMs`. */
  readonly hasExpired: boolean;
}

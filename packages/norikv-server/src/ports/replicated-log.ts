// The interface to consensus. The store proposes entries of all its groups in batches. Each entry is persisted,
// committed and then applied in log order to a `ReplicatedStateMachine` on every replica.

import type { GroupConfig } from '../domain/cluster/group-config.js';
import type { GroupId } from '../domain/cluster/groups.js';
import type { MemberId } from '../domain/cluster/hosts.js';
import type { NodeError } from '../domain/node-error.js';
import type { EntryTimeline } from './trace.js';

/** An entry to append to a group's log. */
export interface ProposedEntry {
  readonly group: GroupId;
  /** The log takes ownership of these bytes. */
  readonly data: Uint8Array;
  /** The stored bytes that its apply is expected to load, which count as in flight too. Default: 0. */
  readonly loadedBytes?: number;
  /** Passed back to `onApplied` or `onRefused`. */
  readonly context: unknown;
  /** Undefined unless a write of the entry is traced. */
  readonly timeline?: EntryTimeline | undefined;
}

/** A position in the log of one group. */
export interface EntryPosition {
  readonly group: GroupId;
  readonly term: number;
  readonly index: number;
}

/** A committed entry of a known group. */
export interface CommittedEntry {
  readonly term: number;
  readonly index: number;
  readonly data: Uint8Array;
}

/** A group's applied position, and its configuration there. */
export interface GroupPosition {
  readonly term: number;
  readonly index: number;
  /** Undefined: still the initial configuration. */
  readonly config: GroupConfig | undefined;
}

/** The state of a group at one position, for transfer to another node. */
export interface GroupSnapshot extends GroupPosition {
  readonly config: GroupConfig;
  /** Yields the bytes from `offset` on. Every call sees the same bytes. */
  read(offset: number): AsyncIterable<Uint8Array>;
  /** The bytes before `offset` will not be read again. */
  passed?(offset: number): void;
  release(): void;
}

/** A snapshot that has been received but not installed. */
export interface StagedGroup {
  /** Replaces the group's state and position, atomically and durably. */
  install(): Promise<void>;
  discard(): Promise<void>;
}

/** The state machine of one or more groups. */
export interface ReplicatedStateMachine {
  /** The group's applied position. Undefined: this node has no state of the group. */
  position(group: GroupId): GroupPosition | undefined;
  /** Applies a committed entry. On the proposing node, the result goes to {@link ReplicatedStateMachine.onApplied}. */
  apply(entry: EntryPosition, data: Uint8Array): unknown;
  /**
   * Applies consecutive entries in place of `apply`, and returns one result for each. It may wait for the disk before
   * and between them. The group must not be changed in any other way meanwhile.
   */
  applyAll?(group: GroupId, entries: readonly CommittedEntry[]): readonly unknown[] | Promise<readonly unknown[]>;
  /** Everything up to `position` is applied, including Raft's own entries. */
  advance(group: GroupId, position: GroupPosition & { readonly config: GroupConfig }): void;
  /** Captures the group as it is applied now. A group that has applied nothing is taken to be at `position`. */
  snapshot(group: GroupId, position: GroupPosition & { readonly config: GroupConfig }): GroupSnapshot;
  /** The approximate size of a snapshot. */
  snapshotBytes(group: GroupId): number;
  /** Receives a snapshot from another node without changing the group. */
  stage(group: GroupId, chunks: AsyncIterable<Uint8Array>): Promise<StagedGroup>;
  /** The last index that is durable outside the log. The log may be truncated up to it. */
  durableIndex(group: GroupId): number;
  /** An entry that this node proposed has been applied here. */
  onApplied(context: unknown, result: unknown): void;
  /** A proposal of this node has failed. The error's code states whether it may still be applied. */
  onRefused(context: unknown, error: NodeError): void;
}

/** The state machine of all data groups, which also receives the log's status changes. */
export interface StoreStateMachine extends ReplicatedStateMachine {
  /** The groups that have state on this node, ascending. */
  activeGroups(): Iterable<GroupId>;
  /** Whether the group has a position but no keys, so that it needs a snapshot before it applies or leads. */
  isEmptied(group: GroupId): boolean;
  /** Whether the log of a paused or halted replica may grow by this much, beside the snapshot that it needs. */
  admitsAppend(group: GroupId, bytes: number): boolean;
  /** Durably deletes all state of the group. */
  drop(group: GroupId): Promise<void>;
  /** {@link ReplicatedLog.refusal} or {@link ReplicatedLog.isBlocked} may have changed. */
  onRefusalChanged(): void;
  /** The log may accept writes that it had held back, or this node's last proposal in flight has completed. */
  onCapacity(): void;
  /** The log has failed and accepts no more proposals. */
  onLogFailed(error: NodeError): void;
  /** Backpressure on applying: resolves when more entries may be applied. Undefined: they may be applied now. */
  writable(): Promise<void> | undefined;
}

export interface KnownLeader {
  readonly nodeId: MemberId;
  readonly term: number;
}

/** Sizes for status and metrics. */
export interface LogStats {
  readonly segments: number;
  readonly bytes: number;
  /** The bytes that a flush would release. The rest is kept for other nodes, backups and replicas under repair. */
  readonly neededBytes: number;
}

/** How far a peer node is behind, over the groups that this node leads. */
export interface PeerLag {
  readonly nodeId: MemberId;
  /** Committed bytes that the peer lacks, snapshots included. */
  readonly bytes: number;
  /** This node slows writes so that the peer can catch up. */
  readonly isPaced: boolean;
  /** Its backlog grew even at the pacing floor. */
  readonly isAbandoned: boolean;
  /** It is far behind and acknowledges nothing: it is down, frozen or unable to store. */
  readonly isStalled: boolean;
  /** At its present rate, it needs over three seconds to catch up. Default: false. */
  readonly isLate?: boolean;
  /** This node has no connection to it. Default: it has one. */
  readonly isDisconnected?: boolean;
}

/** A replica whose snapshot takes so long that the sender's disk is short of space for the log. */
export interface TroubledCopy {
  readonly nodeId: MemberId;
  readonly group: GroupId;
  /** The snapshots that were wasted so far. 0: writes are paced to avoid that. */
  readonly overruns: number;
}

/** What the log recovered at startup. */
export interface ReplayReport {
  /** Groups that have a replica here. */
  readonly groups: number;
  readonly entriesReplayed: number;
  /** A torn tail that was truncated. None of it had been acknowledged. */
  readonly cut: { readonly file: string; readonly offset: number; readonly bytes: number } | undefined;
}

/** The Raft logs of all groups of a node. */
export interface ReplicatedLog {
  /** Opens the stored groups, which begin to replay their entries. Must be called once, before any other method. */
  start(machine: StoreStateMachine): Promise<ReplayReport>;
  /**
   * Resolves when each group whose only voter is on this node has a leader and has applied all committed entries, or
   * has halted on corruption. It has no deadline.
   */
  awaitReplay(): Promise<void>;
  /** False while the limit of bytes in flight is reached, and once the log has failed or is closed. */
  readonly accepting: boolean;
  /**
   * Bytes that a group may add to a batch that already has `packedBytes`; the last request may exceed them. At 0 its
   * writes wait until {@link StoreStateMachine.onCapacity} is called. Time entries are exempt.
   */
  allowance(group: GroupId, packedBytes: number): number;
  /** Bytes per second to which pacing limits the group, together with other groups; Infinity: it is not paced. */
  pacedRate(group: GroupId): number;
  /** How long the group's recent entries took from their proposal to their result. */
  commitMs(group: GroupId): number;
  /** True while a proposal of this node is in flight. */
  readonly busy: boolean;
  /** Proposes a batch. Never throws: a failure is reported through `onRefused` for each entry. */
  propose(batch: readonly ProposedEntry[]): void;
  /**
   * Resolves when the group's leader is known, or after a timeout. Returns undefined if there is nothing to wait for.
   * Creates this node's replica if it is the group's expected leader.
   */
  awaitLeader(group: GroupId): Promise<void> | undefined;
  /**
   * Call once for each request of a client, after `awaitLeader` has returned a promise. False: too many wait for groups
   * that have had no leader for long, so this one must fail at once with {@link ReplicatedLog.notLeader}.
   */
  admitsLeaderWait(group: GroupId, operations: number, bytes: number): boolean;
  /** The group's leader, as known to the local replica. */
  leaderOf(group: GroupId): KnownLeader | undefined;
  /** The term in which this node leads the group; undefined if it does not. */
  leaderTerm(group: GroupId): number | undefined;
  /** Whether this node leads the group as its only voter, so that no other node can become leader. */
  isSoleVoter(group: GroupId): boolean;
  /** A cached form of `leaderTerm`, for callers that filter all groups and then confirm the few that remain. */
  mayLead(group: GroupId): boolean;
  /** Whether this node has never had a replica of the group and is not creating one. It has then cast no vote. */
  isBlank(group: GroupId): boolean;
  /** The error for a group that this node does not lead: a redirect to the leader, or that there is none. */
  notLeader(group: GroupId): NodeError;
  /**
   * Calls `read` and returns its result if the leader lease makes it linearizable. Otherwise returns undefined, whether
   * or not `read` was called, and the caller must use {@link ReplicatedLog.readBarrier}.
   */
  leaseRead<T>(group: GroupId, read: () => T): { readonly value: T } | undefined;
  /**
   * For reads of many groups. The returned function tests whether a group's lease guarantees that the applied state
   * contains every write acknowledged before this call. If it does not, use {@link ReplicatedLog.readBarrier}.
   */
  leases(): (group: GroupId) => boolean;
  /** The applied state contains every write acknowledged this many milliseconds ago. Infinity: unknown. */
  stalenessMs(group: GroupId): number;
  /**
   * Resolves when the applied state contains every write acknowledged before the call.
   * @param reads how many reads share it, for the metric. Default 1
   * @throws NodeError
   */
  readBarrier(group: GroupId, reads?: number): Promise<void>;
  /** The replicas stored on this node, running or not. */
  localReplicas(): Iterable<{ readonly group: GroupId; readonly replicaId: number }>;
  /**
   * Permanently deletes this node's replica and its state, after its removal from the group.
   * @throws NodeError
   */
  retire(group: GroupId): Promise<void>;
  /** Set while the disk is full. The log still takes proposals, which use up its reserve. */
  readonly refusal: NodeError | undefined;
  /** The disk is full and there is no reserve, so the entries in flight wait for space. */
  readonly isBlocked: boolean;
  /** Frees the ballast file, because another file on the same disk has run out of space. */
  releaseBallast(): void;
  /** Resolves with an error after which it is unsafe to continue, such as a failed fsync. Never rejects. */
  readonly failed: Promise<Error>;
  stats(): LogStats;
  /**
   * Transfers this node's leaderships to other nodes, before {@link ReplicatedLog.close}. Resolves with the number of
   * groups that were transferred, and the number that no other node took.
   */
  transferLeaderships(): Promise<{ readonly handedOver: number; readonly kept: number }>;
  close(): Promise<void>;
}

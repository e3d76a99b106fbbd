// The public interface of one group.
import type { RaftError } from '../errors.js';
import type { ConfChange, ConfState, Entry, EntryId, RaftStatus, Role } from '../types.js';
import type { Mark, NodeId, StagedSnapshot, StateMachine } from './ports.js';
import type { ProposalTimeline } from './requests/timelines.js';
import type { CallOptions } from './requests/waiter.js';

/** Options for creating or reopening a replica. */
export interface GroupOptions<Result> {
  readonly groupId: number;
  /** Must never have been used before in this group, by any node. */
  readonly replicaId: number;
  readonly stateMachine: StateMachine<Result>;
  /** The node of each replica. More are learned from their messages and from {@link RaftGroup.setPeer}. */
  readonly peers: ReadonlyMap<number, NodeId>;
  /** True for the initial replicas of a new group, false for one that joins later. Default false. */
  readonly bootstrap?: boolean;
  /**
   * The replica that should lead when it can. It campaigns at once in a new group. Otherwise leadership is transferred
   * to it once it has been replicating for the longest election timeout. Default: none.
   */
  readonly preferredLeader?: number;
  /**
   * Whether an error of the state machine means that this replica's copy of the state is corrupt. Such an error from
   * `apply` halts the replica, and one from `snapshot` fails that transfer. Default: every error fails the group.
   */
  readonly isCorruption?: (error: unknown) => boolean;
  /** Called when the replica halts, with the cause. Must not throw. */
  readonly onHalt?: (error: unknown) => void;
  /** If given, the replica starts paused, before it replays any entry, and this receives the pause. Must not throw. */
  readonly pauseAtStart?: (pause: ApplyPause) => void;
}

/**
 * Whether a replica applies entries. One that is `paused` or `halted` still votes, and stores and acknowledges entries.
 * It rejects requests, and is not eligible to lead. A halt lasts until a snapshot replaces the state, or a restart.
 */
export type ApplyState = 'running' | 'paused' | 'halted';

/** One pause of a replica. `replace` or `resume` ends it. Applying resumes once all pauses have ended. */
export interface ApplyPause {
  /**
   * Installs the state that another replica had at `mark`, and ends a halt. The replica keeps its vote and the entries
   * after `mark`, unless its log conflicts there. If `staged.install` rejects, the replica halts.
   * @returns false if the replica has stopped or has applied entries after `mark`; `staged` is then discarded
   * @throws RaftError RAFT_MISUSE if the pause has ended or `mark` contradicts a committed entry
   */
  replace(mark: Mark, staged: StagedSnapshot): Promise<boolean>;
  /**
   * Halts the replica so that the caller can delete its state, for example to make room for a snapshot. Until one is
   * installed it never campaigns, not even as a last resort. Call it again after a restart, from `pauseAtStart`.
   * @returns false, without a change, if the replica is not a follower, is installing a snapshot or has stopped
   */
  abandonState(): boolean;
  /**
   * The last entry that is committed and on this replica's disk. Undefined while a snapshot replaces the log.
   * @param indexMax a limit, which has no effect below the applied index
   */
  lastCommitted(indexMax?: number): Mark | undefined;
  /**
   * After `abandonState`: treats the entries up to a mark of `lastCommitted` as applied, so that the log can drop them.
   * The replica stays halted, and then needs a snapshot at or after that mark. Ends the pause.
   * @param store must durably move the state machine's mark there
   * @returns false, without calling `store`, if the replica has stopped or has a state again
   * @throws RaftError RAFT_MISUSE if the pause has ended
   */
  skipTo(mark: Mark, store: () => Promise<void>): Promise<boolean>;
  /** Ends the pause, but not a halt. Does nothing if the pause has ended. */
  resume(): void;
}

/** The entry and result of an applied proposal. */
export interface Applied<Result> extends EntryId {
  readonly result: Result;
}

/** Callbacks of a proposal. Exactly one is called, possibly synchronously. They must not throw. */
export interface ProposalOutcome<Result> {
  /** The proposal was applied on this node. */
  applied(result: Result): void;
  /** Receives the error with which {@link RaftGroup.propose} would reject. */
  failed(error: Error): void;
  /** Set this to trace the proposal. It is updated until a few seconds after the proposal was made. */
  readonly timeline?: ProposalTimeline | undefined;
}

/** Keeps entries from being compacted. The storage's limits on retained log, and a full disk, override it. */
export interface LogPin {
  /** False once it is released, the replica has stopped, or a snapshot replaces the replica's log or state. */
  readonly isActive: boolean;
  /** Retains only the entries from `index` on. A lower index than before changes nothing. */
  advance(index: number): void;
  release(): void;
}

/**
 * Read access to the entries that a replica's log retains. It needs no leader. Entries after the commit index may still
 * be replaced.
 */
export interface GroupHistory {
  /** The last entry, durable or not. For an empty log: the entry before its start. */
  readonly last: EntryId;
  /** The term of an entry. Also known for the entry before the first retained one; undefined for any other index. */
  termAt(index: number): number | undefined;
  /**
   * Consecutive entries from `from` to `to`, both included, that fit in `bytesMax` by `entryBytes`, but at least one.
   * At most 32 entries or 256 KiB are read per event loop iteration. The result ends early if the log ends or changes
   * meanwhile. Do not modify their data.
   * @returns undefined if the log does not have the entry at `from`
   * @throws RaftError RAFT_CORRUPT_STATE, RAFT_STORAGE_FAILED, RAFT_NO_SPACE if no file can be opened
   */
  read(from: number, to: number, bytesMax: number): Promise<readonly Entry[] | undefined>;
  /**
   * Retains the entries from `index` on, including future ones. Pins do not survive a restart.
   * @param options `isReserved` exempts them from the log's ordinary size limits (`keptBytesMax`), up to a quarter of
   *   the disk space and 4 million entries
   */
  pin(index: number, options?: { readonly isReserved?: boolean }): LogPin;
}

/** The local replica of a group. */
export interface RaftGroup<Result = unknown> {
  readonly groupId: number;
  readonly replicaId: number;
  /**
   * Resolves with the reason if this replica or its node's log fails, but not if it is closed or removed. A failure is
   * printed as a warning if the program has neither read this property nor passed `onEvent`.
   */
  readonly failed: Promise<RaftError>;
  /** A replica that has failed, or was closed or removed, is a follower without a leader. */
  readonly role: Role;
  readonly term: number;
  /** The leader's replica ID; 0 if unknown. */
  readonly leader: number;
  readonly leaderNode: NodeId | undefined;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  /** The same as `status().config`, without waking a quiesced group. */
  readonly config: ConfState;
  readonly applyState: ApplyState;
  readonly history: GroupHistory;
  /**
   * Proposes a non-empty entry, and resolves when it is applied on this node.
   * @throws RaftError if it was not applied: RAFT_NOT_LEADER, RAFT_BUSY, RAFT_PROPOSAL_DROPPED, RAFT_PROPOSAL_LOST,
   * RAFT_TIMEOUT, RAFT_TRANSFER_IN_PROGRESS, RAFT_ENTRY_TOO_LARGE, RAFT_APPLY_SUSPENDED, RAFT_MISUSE, RAFT_CLOSED
   * @throws RaftError RAFT_OUTCOME_UNKNOWN if it may have been applied, or may be applied later
   */
  propose(data: Uint8Array, options?: CallOptions): Promise<Applied<Result>>;
  /**
   * Like {@link RaftGroup.propose}, with callbacks instead of a promise, for high proposal rates. `data` is not copied
   * and must never be modified afterwards, whatever the outcome.
   */
  proposeDirect(data: Uint8Array, outcome: ProposalOutcome<Result>): void;
  /**
   * A ReadIndex read. Resolves with the read index once the local state machine has all writes acknowledged before the
   * call, so that reading it is linearizable. Works on followers too.
   * @throws RaftError RAFT_NOT_LEADER if no leader is known, RAFT_TIMEOUT, RAFT_APPLY_SUSPENDED, RAFT_CLOSED
   */
  read(options?: CallOptions): Promise<number>;
  /**
   * A linearizable read without messages. Returns the result of `read` if this replica leads, has applied all committed
   * entries, and holds its lease before and after the call. Otherwise returns undefined, and `read` may or may not have
   * been called: fall back to {@link RaftGroup.read}. `read` must be synchronous.
   */
  leaseRead<T>(read: () => T): { readonly value: T } | undefined;
  /**
   * Upper bound of the local state's age, in milliseconds of this node's clock: it has all writes that any node
   * acknowledged before then. It is 0 on a leader with a lease and about two heartbeats on a follower, and grows while
   * no such leader is heard. It is Infinity if none was ever heard, or if this replica is paused or halted, has failed
   * or was removed.
   */
  readonly stalenessMs: number;
  /**
   * Changes the membership, and resolves when the change is applied on this node. Delete a removed replica only after
   * a leader that remains a voter has applied a configuration without it: until then, the others may need its vote.
   * @throws RaftError as {@link RaftGroup.propose}
   */
  changeConfig(change: ConfChange, options?: CallOptions): Promise<ConfState>;
  /**
   * Starts a leadership transfer to a voter.
   * @throws RaftError RAFT_NOT_LEADER
   */
  transferLeader(to: number): void;
  /**
   * Asks for pre-votes now, if this replica is the preferred leader, knows no leader and does not avoid elections. It
   * does nothing while a promise keeps the replica from voting. Call it when its peers have just connected.
   */
  campaignIfPreferred(): void;
  /** Sets the node of a replica. */
  setPeer(replicaId: number, node: NodeId): void;
  /** Changes `preferredLeader`. 0 means no preference. */
  prefer(replicaId: number): void;
  /**
   * Like `MultiRaft.setLeaderEligible`, for this replica only. It is eligible if both it and its node are, and the two
   * severities add up.
   */
  setLeaderEligible(eligible: boolean, severity?: number): void;
  /**
   * Stops applying entries, and resolves once no apply is in progress. Pending reads fail, and pending proposals have
   * an unknown outcome. A snapshot from the leader is still installed.
   * @throws RaftError RAFT_CLOSED, RAFT_GROUP_FAILED
   */
  pauseApply(): Promise<ApplyPause>;
  /**
   * Keeps this replica from committing entries as the leader, until the returned function is called. It still appends,
   * replicates, applies and serves reads. Holds may overlap, and do not wake a quiesced group.
   * @param onDelay called at most once, when the hold keeps back an entry that a quorum has. It must not call the group
   */
  holdCommits(onDelay?: () => void): () => void;
  status(): RaftStatus;
}

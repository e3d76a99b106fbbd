// The input and output types of the core: entries, messages, snapshots, configurations and Ready.
//
// All are plain immutable values. Terms, indexes and replica IDs are integers from 1 to 2^53 - 1, and 0 means none.
// Byte arrays are never copied, and must not be modified once passed in.

/** Identifies a log entry. */
export interface EntryId {
  readonly term: number;
  readonly index: number;
}

/** `normal` carries the application's bytes, `conf-change` an encoded {@link ConfChange}. */
export type EntryType = 'normal' | 'conf-change';

/** An entry of the replicated log. A leader starts its term with an empty normal entry. */
export interface Entry extends EntryId {
  readonly type: EntryType;
  readonly data: Uint8Array;
}

/** A group's membership. Each array is in ascending order. */
export interface ConfState {
  readonly voters: readonly number[];
  /** The previous voters in a joint configuration, which needs a majority of both sets. Otherwise empty. */
  readonly votersOutgoing: readonly number[];
  readonly learners: readonly number[];
  /** Outgoing voters that become learners when the joint configuration is left. */
  readonly learnersNext: readonly number[];
  /** Whether the leader leaves the joint configuration automatically once it is applied. */
  readonly autoLeave: boolean;
}

/** `update` does not change the membership. It lets an application replicate, for example, a new address. */
export type ConfChangeType = 'add-voter' | 'add-learner' | 'remove' | 'update';

/** One step of a {@link ConfChange}. */
export interface ConfChangeStep {
  readonly type: ConfChangeType;
  readonly id: number;
}

/**
 * `auto`: joint only if the change has several steps, and left automatically. `joint-implicit`: joint, and left
 * automatically. `joint-explicit`: joint until an empty change is proposed.
 */
export type ConfChangeTransition = 'auto' | 'joint-implicit' | 'joint-explicit';

/** A membership change. An `auto` change without steps leaves a joint configuration. */
export interface ConfChange {
  readonly transition: ConfChangeTransition;
  readonly steps: readonly ConfChangeStep[];
  /** Opaque application data. */
  readonly context?: Uint8Array;
}

/** The state machine's state at an index. It replaces all entries up to that index. */
export interface Snapshot extends EntryId {
  readonly config: ConfState;
  /** The state itself, or what the receiver needs to fetch it. */
  readonly data: Uint8Array;
}

/** The state that must be durable in addition to the entries. */
export interface HardState {
  readonly term: number;
  /** The replica that this one voted for in `term`; 0: none. */
  readonly vote: number;
  readonly commit: number;
}

export type Role = 'follower' | 'pre-candidate' | 'candidate' | 'leader';

/** Volatile state, which need not be stored. */
export interface SoftState {
  /** 0: unknown. */
  readonly leader: number;
  readonly role: Role;
}

export type MessageType =
  | 'append'
  | 'append-response'
  | 'heartbeat'
  | 'heartbeat-response'
  | 'vote'
  | 'vote-response'
  | 'pre-vote'
  | 'pre-vote-response'
  | 'snapshot'
  | 'timeout-now'
  | 'transfer-leader'
  | 'propose'
  | 'read-index'
  | 'read-index-response';

/**
 * A message between replicas. All types have the same fields, for speed; unused ones are 0, false, empty or undefined.
 */
export interface Message {
  readonly type: MessageType;
  readonly from: number;
  readonly to: number;
  /** The sender's term or, for votes and pre-votes, the requested term. 0 for `propose` and `read-index`. */
  readonly term: number;
  /**
   * - `append`: the index before the entries.
   * - `append-response`: the last matching index, or the rejected one.
   * - `vote`, `pre-vote`: the candidate's last index. A rejected vote: the voter's commit index.
   * - `read-index-response`: the read index.
   */
  readonly index: number;
  /** The term of the entry at `index`. In a rejected `append-response`, the term at `rejectHint`. */
  readonly logTerm: number;
  /** The index up to which the receiver may commit. */
  readonly commit: number;
  readonly entries: readonly Entry[];
  readonly reject: boolean;
  /** In a rejected `append-response`, the index that the leader should probe next. */
  readonly rejectHint: number;
  readonly snapshot: Snapshot | undefined;
  /**
   * The round number of a heartbeat or its response, the token of a read index request or its response, the rank of a
   * pre-vote's sender, or the unfitness that the sender of a `timeout-now` states.
   */
  readonly context: number;
  /**
   * Protects leases from delayed leadership transfers. In messages that a leader replicates with, the number of
   * transfers aborted in this term. In `timeout-now` and the resulting votes, that number plus one.
   */
  readonly transfer: number;
}

/** A read that may be served once `index` is applied. */
export interface ReadState {
  /** The token that {@link RaftCore.readIndex} returned. */
  readonly token: number;
  readonly index: number;
}

/**
 * The work that a driver must do:
 *
 * 1. Send `messages` at once.
 * 2. Store `snapshot`, `entries` and `hardState` atomically: a crash must not keep the entries and lose their hard
 *    state. Entries replace stored ones from their first index on, and a snapshot replaces the whole log. If `mustSync`
 *    is false, the sync may wait for a later write.
 * 3. Then send `afterAppend` and call `appendDone(token)`, in the order of the Readys. Install a snapshot in the state
 *    machine before that.
 * 4. Apply `committed` in order, calling `applyConfChange` for each `conf-change` entry. Then call `applyDone(index)`.
 *    These entries are already locally durable.
 *
 * `ready()` may be called again before the previous writes have finished.
 */
export interface Ready {
  readonly softState: SoftState | undefined;
  readonly hardState: HardState | undefined;
  readonly snapshot: Snapshot | undefined;
  readonly entries: readonly Entry[];
  readonly messages: readonly Message[];
  readonly afterAppend: readonly Message[];
  readonly committed: readonly Entry[];
  readonly readStates: readonly ReadState[];
  /** Tokens of reads that failed because the leader changed. Retry them. */
  readonly readsFailed: readonly number[];
  readonly mustSync: boolean;
  readonly token: AppendToken;
}

/** Identifies the writes of a {@link Ready}. Treat it as opaque and pass it to {@link RaftCore.appendDone}. */
export interface AppendToken {
  /** The replica's term when the token was created. */
  readonly term: number;
  /** The log's last index at that time if any entry was unstable; otherwise 0. */
  readonly index: number;
  readonly logTerm: number;
  /** Index of the snapshot to be stored, or 0. */
  readonly snapshotIndex: number;
  /** The replica's own vote and acknowledgements, which count once the writes are durable. */
  readonly acks: readonly Message[];
}

/**
 * The core's view of the durable log.
 *
 * On all initial replicas of a new group, the log starts after a snapshot at (term 1, index 1) with the initial
 * configuration, and the hard state is (term 1, vote 0, commit 1). A replica that joins later starts empty and receives
 * a snapshot.
 *
 * Calls are synchronous and must be cheap, so keep the tail of the log in memory. The log must reflect a Ready by the
 * time `appendDone` is called with its token.
 */
export interface LogReader {
  /** The last stored hard state, and the configuration as of the applied index. */
  initialState(): { readonly hardState: HardState; readonly config: ConfState };
  /** The index of the first retained entry; `lastIndex() + 1` if there is none. */
  firstIndex(): number;
  /** The index of the last entry or, if the log is empty, of the preceding snapshot. Initially 0. */
  lastIndex(): number;
  /** The term at `index`, for indexes from `firstIndex() - 1` to `lastIndex()`; otherwise undefined. */
  term(index: number): number | undefined;
  /**
   * The entries in [from, to) that fit in `bytesMax` by {@link entryBytes}, at least one. Undefined if any are
   * compacted.
   * @throws RaftError `RAFT_NO_SPACE` if applied entries cannot be read for lack of file descriptors; the core retries
   */
  entries(from: number, to: number, bytesMax: number): readonly Entry[] | undefined;
  /**
   * The index of the last configuration change among the retained entries in [from, to); 0 if there is none. Without
   * this method or its result, the core reads those entries before an election.
   */
  lastConfChange?(from: number, to: number): number | undefined;
  /** The latest snapshot, for the lagging follower `to`; undefined if none is available now. */
  snapshot(to?: number): Snapshot | undefined;
}

/** How a leader sends to a replica: one append at a time, pipelined, or not until a snapshot has arrived. */
export type ProgressState = 'probe' | 'replicate' | 'snapshot';

/** A copy of the leader's progress for one replica. */
export interface ProgressStatus {
  readonly id: number;
  readonly match: number;
  readonly next: number;
  readonly state: ProgressState;
  readonly learner: boolean;
  readonly recentActive: boolean;
  readonly paused: boolean;
  readonly pendingSnapshot: number;
  readonly inflight: number;
  readonly inflightFull: boolean;
  /** The latest heartbeat round of this term that it has acknowledged; 0: none. */
  readonly ackedRound: number;
}

/** Why a message was dropped. */
export type DropReason =
  /** Addressed to another replica, or claims to be from this one. */
  | 'wrong-address'
  /** From a replica that is not in the configuration. */
  | 'unknown-replica'
  /** A field is missing, has the wrong type, or contradicts another. */
  | 'malformed'
  /** The term or index is implausibly far ahead. */
  | 'far-future'
  /** The log lacks entries that this replica has acknowledged to the leader. The replica must stop. */
  | 'entries-lost'
  /** An entry exceeds `entryBytesMax`. */
  | 'too-large'
  /** From an earlier term. */
  | 'stale-term'
  /** A vote request while a leader is known to be alive. */
  | 'leader-alive'
  /** A proposal or read at a replica that neither leads nor forwards. */
  | 'not-leader'
  /** A forwarded proposal that the leader rejected. */
  | 'refused';

/** What happened while a leader was quiesced. */
export interface LeaderRest {
  /** Elapsed ticks. */
  readonly ticks: number;
  /** Ticks since the driver last ran the quorum check for it; undefined if it has run none. */
  readonly ticksSinceCheck: number | undefined;
  /** Ticks since the last round started. */
  readonly ticksSinceRound: number;
  /** Number of rounds started. */
  readonly rounds: number;
  /** Start times of the latest of these rounds on the lease clock, oldest first. */
  readonly startsMs: readonly number[];
  /** With `LeaseOptions.leaseEndMs`, its results for the latest rounds. They take the place of `startsMs`. */
  readonly leaseEndsMs?: readonly number[];
  readonly followers: readonly FollowerRest[];
}

/** The responses of one follower while its leader was quiesced. */
export interface FollowerRest extends Activity {
  readonly id: number;
  /** The last round that it acknowledged in that time; 0: none. */
  readonly answered: number;
}

/** Whether a leader has heard from a replica. */
export interface Activity {
  /** Since the last quorum check. */
  readonly recentActive: boolean;
  /** Between the last two checks. */
  readonly wasActive: boolean;
}

/** The state of a replica, for monitoring. */
export interface RaftStatus extends HardState, SoftState {
  readonly id: number;
  readonly applied: number;
  readonly firstIndex: number;
  readonly lastIndex: number;
  /** Entries up to here are locally durable, or will be with the snapshot that is being installed. */
  readonly durableIndex: number;
  readonly config: ConfState;
  /** The target of the leadership transfer in progress; 0: none. */
  readonly transferee: number;
  readonly uncommittedBytes: number;
  /** Heartbeat rounds started in this term, including those for reads. */
  readonly heartbeatRounds: number;
  /** Ascending by ID. Empty unless this replica is the leader. */
  readonly progress: readonly ProgressStatus[];
  /** Messages dropped since the start, by reason. */
  readonly dropped: Readonly<Record<DropReason, number>>;
}

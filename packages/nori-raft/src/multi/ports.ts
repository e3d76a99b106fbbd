// The interfaces between MultiRaft and its application: clock, log, transport and state machine. This package provides
// `WalStorage`, `TcpTransport` and `MemoryNodeNetwork`; the application provides state machines.
import type { RaftEvent as TimedEvent } from 'nori-observe';
import type { RaftError } from '../errors.js';
import type { ConfState, Entry, EntryId, HardState, LogReader } from '../types.js';

/** Identifies a machine in the cluster. A replica ID identifies one member of one group. */
export type NodeId = string;

/** The part of nori-io's `Clock` that MultiRaft uses. */
export interface DriverClock {
  /** Wall-clock time, milliseconds since the epoch. May jump. */
  now(): number;
  /** Monotonic time in milliseconds, from an arbitrary origin. May stop while the machine is suspended. */
  monotonic(): number;
  setTimer(delayMs: number, fn: () => void, options?: { readonly unref?: boolean }): { cancel(): void };
  /** Calls `fn` at the end of the current event loop iteration. */
  nextTurn(fn: () => void): void;
}

// Storage.

/** What one group must make durable in a Ready cycle. */
export interface GroupWrite {
  readonly groupId: number;
  readonly hardState: HardState | undefined;
  /** Resets the log to start after this entry. The state machine has already installed the snapshot. */
  readonly snapshot: EntryId | undefined;
  /** These entries replace any stored entries from the first new index on. */
  readonly entries: readonly Entry[];
}

/** A replica to create in the log. */
export interface NewGroup {
  readonly groupId: number;
  readonly replicaId: number;
  /**
   * `true` for the initial replicas of a new group: the log starts after (term 1, index 1), with hard state (term 1,
   * vote 0, commit 1). `false` for replicas that join later: the log is empty.
   */
  readonly bootstrap: boolean;
}

/** A group recorded in the log. */
export interface StoredGroup {
  readonly groupId: number;
  readonly replicaId: number;
  /** The replica was removed, and its ID must not be reused. */
  readonly removed: boolean;
}

/** The log of one group. The state machine provides the rest of `LogReader`: the configuration and snapshots. */
export type GroupLog = Omit<LogReader, 'initialState' | 'snapshot'> & {
  readonly hardState: HardState;
  /**
   * Entries up to `index` are committed, and are applied or will not be soon. A disk-backed log may evict them from
   * memory.
   */
  release?(index: number): void;
  /**
   * Bytes of data of the entries in [from, to) that the log holds. Called often, so it must not read them.
   * Without it, lag is estimated from the number of entries.
   */
  dataBytes?(from: number, to: number): number;
};

/**
 * The durable logs of all groups of a node. MultiRaft has one write in flight at a time, and batches later writes into
 * the next.
 */
export interface RaftStorage {
  /** The groups found when the log was opened, including removed ones. */
  readonly storedGroups: readonly StoredGroup[];
  /** The log of an existing group. It reflects a {@link RaftStorage.write} immediately, before it is durable. */
  log(groupId: number): GroupLog;
  /**
   * Stores the writes of several groups atomically: after a crash, all are present or none. Each group appears at most
   * once. Resolves when they are durable, in call order.
   *
   * A rejection is final: nothing more is written, and the state of the disk is unknown until the log is reopened. The
   * exception is RAFT_NO_SPACE, which stores nothing and allows a retry.
   */
  write(writes: readonly GroupWrite[]): Promise<void>;
  createGroup(group: NewGroup): Promise<void>;
  /** Drops a group's log and writes a tombstone with its replica ID. */
  removeGroup(groupId: number): Promise<void>;
  /**
   * Allows the log to drop entries up to `index`, which are durable in the state machine. This is cheap: disk space is
   * reclaimed once no group needs it. The entries are committed, so a delayed write with a lower commit index is stored
   * with this one.
   * @param wantedFrom pins, or replicas that lag or are down, need entries from here on. The log should retain them as
   * far as its size limits allow, or those replicas need snapshots. Default: none are needed
   * @param storedTo the state machine's durable index, at least `index`. Entries up to it are kept for other replicas
   * only
   */
  compact(groupId: number, index: number, wantedFrom?: number, storedTo?: number): void;
  /**
   * Exempts a group's retained entries from `index` on from the ordinary size limits, as far as the disk allows. A
   * replica needs them after its snapshot. Infinity ends the reservation.
   */
  reserve?(groupId: number, index: number): void;
  /** The same for reserved pins. Their limits apply separately, so that a reader costs no replica its entries. */
  reserveForPins?(groupId: number, index: number): void;
  /** Undefined: the group has no entry that is reserved for a replica. */
  reservation?(groupId: number): LogReservation | undefined;
  /** Age in milliseconds of the oldest write in flight; 0 if there is none. */
  stalledMs(): number;
  /**
   * Set when no new writes should start although those in flight can finish, for example because reserved space is in
   * use. The node then behaves as on a full disk: it rejects proposals and transfers its leaderships.
   */
  readonly refusal?: RaftError | undefined;
  close(): Promise<void>;
}

/** How much of a shared log the reserved entries of one group pin. */
export interface LogReservation {
  /** What all groups have written since the first reserved entry. */
  readonly usedBytes: number;
  /** The entries are dropped when `usedBytes` exceeds this. */
  readonly bytesMax: number;
  /** The position of the log's end, from which its rate of growth follows. */
  readonly endBytes: number;
}

// Transport.

/** `control` carries votes, heartbeats and acknowledgements; `bulk` entries and snapshots. Neither blocks the other. */
export type Lane = 'control' | 'bulk';

/** Callbacks from a transport to its node. */
export interface PeerReceiver {
  /**
   * Delivers a frame. The receiver keeps views of it, so the transport must not reuse the buffer.
   * @param isResponse it has arrived on the connection on which this node sends
   */
  onFrame(from: NodeId, lane: Lane, frame: Uint8Array, isResponse?: boolean): void;
  /** A connection to the peer broke or could not be established. */
  onUnreachable(peer: NodeId): void;
  /**
   * The peer's process seems to have ended, or seems to run after all. This hint shortens a failover from the election
   * timeout to the rest of the peer's leases. A false one is safe, and a frame on the control lane withdraws it.
   */
  onSuspect?(peer: NodeId, isSuspected: boolean): void;
  /** This node's election timeout, which the transport should pass to the `onPeerTimeout` of each peer. */
  readonly electionTimeoutMs?: number | undefined;
  /**
   * Reports a peer's election timeout, before the first frame of its process. Undefined: it has not stated one. With a
   * transport that never calls this, leases are safe only if all nodes have the same timeout.
   */
  onPeerTimeout?(peer: NodeId, electionTimeoutMs: number | undefined): void;
  /** Which kinds of frames this node reads. The transport should pass it to the `onPeerRevision` of each peer. */
  readonly frameRevision?: number | undefined;
  /**
   * Reports the `frameRevision` of the process that a peer's control lane now leads to: 0 if it states none, undefined
   * once the connection has ended. With a transport that never calls this, each read takes a heartbeat round.
   */
  onPeerRevision?(peer: NodeId, frameRevision: number | undefined): void;
}

/** Carries frames between nodes, in order per peer and lane. Delivery is not guaranteed. */
export interface PeerTransport {
  readonly nodeId: NodeId;
  start(receiver: PeerReceiver): Promise<void>;
  /**
   * Sends a frame without waiting for the end of the event loop iteration.
   * @param isResponse the frame is small, and responds to the one being delivered. It may return on that one's
   * connection, and overtake other frames
   * @returns false if it was dropped because the peer is unknown or unreachable, or its queue is full
   */
  send(to: NodeId, lane: Lane, frame: Uint8Array, isResponse?: boolean): boolean;
  /** Bytes accepted for a peer and not yet passed to the operating system. */
  queuedBytes(to: NodeId, lane: Lane): number;
  /** The connected peers. Without this, followers cannot detect absent nodes and retain no log for them. */
  reachable?(): Iterable<NodeId>;
  close(): Promise<void>;
}

// State machines.

/**
 * A state machine's applied state: its last applied entry and the configuration at that entry. Once a mark is durable,
 * the entries up to it are never applied again.
 */
export interface Mark extends EntryId {
  readonly config: ConfState;
  /**
   * State of a wrapper such as `exactlyOnce`. Store these bytes atomically with the mark, and return them from
   * {@link StateMachine.mark} after a restart. Call this when storing the mark, before the next mark arrives. Marks
   * that come directly from MultiRaft have none.
   */
  readonly attachment?: (() => Uint8Array) | undefined;
}

/** The mark that a state machine reaches with the entries of one `apply`. */
export interface ApplyMark extends EntryId {
  readonly config: ConfState;
  /** As {@link Mark.attachment}. It depends on the results, so pass those that `apply` is about to return. */
  readonly attachment?: ((results: readonly unknown[]) => Uint8Array) | undefined;
}

/** A snapshot that can be read while the state machine continues to apply entries. */
export interface SnapshotSource extends Mark {
  /** The serialized state from `offset` on, in chunks of any size. Each call must yield the same bytes. */
  read(offset: number): AsyncIterable<Uint8Array>;
  /** The receiver has all bytes before `offset`, so they will not be read again. */
  passed?(offset: number): void;
  /** Releases the snapshot's resources. It may be called during a read, whose result is then ignored. */
  release(): void;
}

/** A snapshot that has been received but not installed. */
export interface StagedSnapshot {
  /** Replaces the state, durably and atomically: a crash leaves the old state, or the new one with its mark. */
  install(): Promise<void>;
  /** Deletes the snapshot without installing it. */
  discard(): Promise<void>;
}

/** The application state that a group replicates. */
export interface StateMachine<Result = unknown> {
  /** The applied state when the replica starts. For a new group: (term 1, index 1) and the initial configuration. */
  readonly mark: Mark;
  /** Validates a proposal at the leader. Return an error for data on which every replica would fail. */
  refuses?(data: Uint8Array): RaftError | undefined;
  /**
   * While the replica is paused or halted: whether its log may take an append of this size. If not, the append is
   * dropped without an acknowledgement, and the leader sends it again. Refuse size 0 too from then on, until there is
   * room: the leader then only probes.
   */
  admitsAppend?(bytes: number): boolean;
  /**
   * Called before each `apply`. While it returns a promise, applying waits for it. Unlike a wait inside `apply`, this
   * one does not delay a pause or a snapshot.
   */
  backpressure?(): Promise<void> | undefined;
  /**
   * Applies committed entries of type `normal`, in order. Empty entries, such as a new leader's first, are omitted.
   * It must be deterministic. An exception stops the replica, so return the rejection of a command as its result.
   * @param mark the applied state after these entries, to be stored in one transaction with their changes. MultiRaft
   * always passes it, and a wrapper should pass it on
   * @returns one result per entry. Promises among them are not awaited
   */
  apply(entries: readonly Entry[], mark?: ApplyMark): readonly Result[] | Promise<readonly Result[]>;
  /**
   * All entries up to `mark` are applied. Called after each `apply`, and for the entries that it omits. Store the mark
   * atomically with the state, unless `apply` has.
   */
  applied(mark: Mark): void;
  /** The index up to which the state is durable. The log may be compacted up to it. */
  durableIndex(): number;
  /** Opens a snapshot of the state as of the last mark. */
  snapshot(): SnapshotSource;
  /**
   * About how large a snapshot would be; 0: unknown. Large ones are sent one after another, and a follower that lacks
   * much more log than this gets a snapshot instead. Default: unknown.
   */
  snapshotBytes?(): number;
  /**
   * Receives a snapshot without changing the live state. The chunks are the bytes of the leader's
   * {@link SnapshotSource}. If the transfer is aborted, the iteration throws and nothing must stay staged. The next
   * call may come before an aborted one has cleaned up.
   */
  stage(mark: Mark, chunks: AsyncIterable<Uint8Array>): Promise<StagedSnapshot>;
}

type Untimed<Event> = Event extends unknown ? Omit<Event, 'atMs'> : never;

/** Something worth telling, told apart by `type`; as it happens, so without a time. */
export type RaftEvent = Untimed<TimedEvent>;

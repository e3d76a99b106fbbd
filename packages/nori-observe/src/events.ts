// Typed component events for dashboards, logs and tests. Numeric fields carry their unit in the name.

/** Fields every event has. */
interface EventBase {
  /** Wall-clock time in milliseconds since the epoch, from the component's injected clock. */
  readonly atMs: number;
}

/** Events of nori-wal. */
export type WalEvent = EventBase &
  (
    | { readonly type: 'wal.recovered'; readonly segments: number; readonly records: number; readonly bytesCut: number }
    | { readonly type: 'wal.segment_rotated'; readonly segment: number }
    | { readonly type: 'wal.segments_removed'; readonly count: number }
    | { readonly type: 'wal.cut'; readonly position: number; readonly bytes: number }
    | { readonly type: 'wal.slow_sync'; readonly durationMs: number }
    | { readonly type: 'wal.poisoned'; readonly message: string }
  );

/** Events of nori-lsm. */
export type LsmEvent = EventBase &
  (
    | { readonly type: 'lsm.flushed'; readonly table: number; readonly bytes: number; readonly durationMs: number }
    | {
        readonly type: 'lsm.compacted';
        readonly fromLevel: number;
        readonly toLevel: number;
        readonly bytesIn: number;
        readonly bytesOut: number;
        readonly durationMs: number;
      }
    | { readonly type: 'lsm.stalled'; readonly reason: 'memtables' | 'l0' | 'ingest' }
    | { readonly type: 'lsm.stall_ended'; readonly durationMs: number }
    | { readonly type: 'lsm.background_error'; readonly message: string }
    | {
        /** A snapshot or cursor was garbage-collected without being closed. Its resources have been released. */
        readonly type: 'lsm.snapshot_leaked';
        readonly held: 'snapshot' | 'cursor';
        /** The sequence number at which it read. */
        readonly sequence: number;
        readonly openMs: number;
      }
    | {
        /** The database was closed with snapshots still open. */
        readonly type: 'lsm.closed_with_snapshots';
        readonly snapshots: number;
      }
  );

/** Events of the server. */
export type NodeEvent = EventBase &
  (
    | { readonly type: 'node.ready'; readonly nodeId: string }
    | { readonly type: 'node.draining'; readonly nodeId: string }
    | { readonly type: 'node.writes_refused'; readonly reason: string }
    | { readonly type: 'node.writes_resumed' }
    /** A local replica has corrupt data or has diverged, and must be rebuilt. */
    | { readonly type: 'node.replica_damaged'; readonly groupId: number; readonly reason: string }
    | { readonly type: 'node.replica_repaired'; readonly groupId: number; readonly durationMs: number }
    /** The cluster's membership or replica placement changed. */
    | { readonly type: 'node.epoch_changed'; readonly epoch: number }
    | {
        /** An operation exceeded the slow threshold. Emitted at most once per second. */
        readonly type: 'node.slow_operation';
        readonly operation: string;
        /** `OK`, `NOT_FOUND`, or an error code. */
        readonly status: string;
        readonly durationMs: number;
        /** The shard of the operation's key, if it has one. */
        readonly shard?: number;
        /** Traced writes only: time queued before the write was proposed to the log. */
        readonly waitMs?: number;
        /** Traced writes only: time from the proposal until it was durable on the leader. */
        readonly logMs?: number;
        /** Traced writes only: time from the proposal until a quorum had it. Overlaps `logMs`. */
        readonly commitMs?: number;
        /** Traced writes only: time from the commit to the response. */
        readonly applyMs?: number;
        /** Number of other slow operations since the previous event. */
        readonly others?: number;
        readonly traceId?: string;
      }
  );

/** Events of nori-swim: one node's view of the other members. */
export type SwimEvent = EventBase &
  (
    | {
        readonly type: 'swim.alive';
        readonly memberId: string;
        readonly incarnation: number;
        readonly reason: 'joined' | 'restarted' | 'returned' | 'refuted';
      }
    | {
        /** `helpers` is the number of indirect probers. `nacks` of them reported that they got no ack either. */
        readonly type: 'swim.suspect';
        readonly memberId: string;
        readonly incarnation: number;
        readonly by: string;
        readonly helpers: number;
        readonly nacks: number;
      }
    | {
        /** The member was declared dead. */
        readonly type: 'swim.confirm';
        readonly memberId: string;
        readonly incarnation: number;
        readonly by: string;
        readonly suspectedBy: readonly string[];
      }
    | { readonly type: 'swim.leave'; readonly memberId: string; readonly incarnation: number }
  );

/** Events of nori-raft, for the replicas on one node. */
export type RaftEvent = EventBase &
  (
    | {
        readonly type: 'raft.role_changed';
        readonly groupId: number;
        readonly role: 'follower' | 'pre-candidate' | 'candidate' | 'leader';
        readonly term: number;
        /** Replica id of the leader; 0: unknown. */
        readonly leader: number;
      }
    | { readonly type: 'raft.group_created'; readonly groupId: number; readonly replicaId: number }
    | { readonly type: 'raft.group_removed'; readonly groupId: number; readonly replicaId: number }
    | { readonly type: 'raft.message_dropped'; readonly groupId: number; readonly reason: string }
    | { readonly type: 'raft.bad_frame'; readonly from: string; readonly message: string }
    /** A peer's election timeout is shorter than this node's, which costs their common groups their leases. */
    | { readonly type: 'raft.timeout_mismatch'; readonly peer: string; readonly message: string }
    /** A replica here and one on `peer` do not work together: one has lost its log, or began with other members. */
    | {
        readonly type: 'raft.replica_refused';
        readonly groupId: number;
        readonly peer: string;
        readonly message: string;
      }
    | { readonly type: 'raft.snapshot_sent'; readonly groupId: number; readonly to: string; readonly bytes: number }
    | {
        readonly type: 'raft.snapshot_failed';
        readonly groupId: number;
        readonly to: string;
        readonly message: string;
        /** The receiver was not ready for the snapshot, which is usual for a new replica. */
        readonly isRefused?: boolean;
      }
    | { readonly type: 'raft.snapshot_installed'; readonly groupId: number; readonly index: number }
    /** A log write failed. All replicas on this node have stopped. */
    | { readonly type: 'raft.storage_failed'; readonly message: string }
    /** A replica stopped because its state machine failed or its log conflicts with the other replicas. */
    | {
        readonly type: 'raft.group_failed';
        readonly groupId: number;
        /** The `RAFT_…` code of the cause, or `RAFT_GROUP_FAILED` if it has none. */
        readonly code: string;
        readonly message: string;
        /** `message` with the entries that could not be applied, if any, and what to do. */
        readonly detail?: string;
      }
  );

/** Every event that a NoriKV component can emit, discriminated by `type`. */
export type VizEvent = WalEvent | LsmEvent | NodeEvent | SwimEvent | RaftEvent;

// What a health check returns.

export type ProblemCode =
  | 'NODE_AWAY'
  | 'NODE_FLAPS'
  | 'PEER_UNREACHABLE'
  | 'LEADER_UNREACHABLE'
  | 'UDP_BLOCKED'
  | 'JOIN_STUCK'
  | 'NO_CLUSTER'
  | 'NO_LEADER'
  | 'NOT_LEADING'
  | 'KEYS_LOCKED'
  | 'KEY_CONTENDED'
  | 'SNAPSHOT_OLD'
  | 'SNAPSHOT_LIMIT'
  | 'FEW_COPIES'
  | 'ZONE_AT_RISK'
  | 'LEADER_ZONE_UNMET'
  | 'REPLICA_BEHIND'
  | 'REPLICA_DAMAGED'
  | 'REPLICA_EMPTIED'
  | 'SNAPSHOT_NO_ROOM'
  | 'REPLICA_REPAIRED'
  | 'REPLICA_DIVERGED'
  | 'NO_INTACT_REPLICA'
  | 'BACKUP_OVERDUE'
  | 'BACKUP_MISSING'
  | 'BACKUP_TIME_AHEAD'
  | 'WRITES_REFUSED'
  | 'CLUSTER_REPLACED'
  | 'PREDECESSOR_RUNNING'
  | 'OVERLOADED'
  | 'MEMORY_LOW'
  | 'DEDUP_MEMORY_LOW'
  | 'LIMIT_NEAR'
  | 'DISK_FILLS'
  | 'DISK_SLOW'
  | 'DISK_STALLED'
  | 'WRITES_STALL'
  | 'PROCESS_BUSY'
  | 'CONNECTIONS_REFUSED'
  | 'CORES_IDLE'
  | 'WORKER_AWAY'
  | 'WORKER_EXITED'
  | 'WORKERS_WAITING'
  | 'WORKERS_IDLE'
  | 'CLUSTER_TOO_LARGE'
  | 'SPLIT_ADVISED'
  | 'SPLIT_DEFERRED'
  | 'SPLIT_PLANNED'
  | 'SPLIT_RUNNING'
  | 'SPLIT_FAILED'
  | 'CLOCKS_APART'
  | 'SHARD_HOT'
  | 'REQUESTS_FAIL'
  | 'CERTIFICATE_EXPIRES'
  | 'CERTIFICATE_LACKS_HOST'
  | 'RELOAD_FAILED'
  | 'RESTART_BLOCKED'
  | 'PLAINTEXT_REMAINS'
  | 'OLD_KEY_IN_USE'
  | 'ENCRYPTION_DIFFERS'
  | 'SECURITY_MODES_DIFFER';

/** A condition that a check detects in one sample. It is reported as a `Problem` once it persists. */
export interface Condition {
  readonly code: ProblemCode;
  /** The node, shard or status concerned. Empty if the code alone identifies the condition. */
  readonly subject: string;
  /** True: something is unavailable. False: a warning. */
  readonly isCritical: boolean;
  /** The condition becomes critical after lasting this long. */
  readonly criticalAfterMs?: number;
  /** For this long, the condition is the expected effect of planned work, and gets no advice. */
  readonly plannedMs?: number;
  /**
   * The nodes whose absence the condition reports or blames. The condition has ended once all these nodes run, even
   * before the next sample.
   */
  readonly awayNodes?: readonly string[];
  readonly message: string;
  /** Replaces `message` in the history, if `message` has a count that keeps changing. */
  readonly summary?: string;
  /** What the operator should do. Empty for planned work. */
  readonly advice: string;
}

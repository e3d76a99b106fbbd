// The input of the health checks.

import type { LimitUse } from '../../domain/holders.js';
import type { BackupStatus } from '../../ports/backup-status.js';
import type { Contention } from '../../ports/contention.js';
import type { OwnFinding, RefusalCause } from '../../ports/health.js';
import type { IntegrityStatus } from '../../ports/integrity.js';
import type { ClusterSnapshot } from '../../ports/kv.js';
import type { FitnessStatus } from '../../ports/leader-fitness.js';
import type { SplitStatus } from '../../ports/monitoring.js';
import type { PeerLag, TroubledCopy } from '../../ports/replicated-log.js';
import type { ConnectionHealth, DedupHealth, DiskUse, SnapshotHealth } from '../../ports/resource-health.js';
import type { RestartReport } from '../../ports/restart-check.js';
import type { LockInDoubt } from '../../ports/txn-calls.js';
import type { WorkerInfo } from '../../ports/workers.js';
import type { RunningPredecessor } from '../cluster/succession-monitor.js';
import type { ClockStatus } from '../time/cluster-clock.js';

const GOOD: ReadonlySet<string> = new Set(['OK', 'NOT_FOUND', 'NOT_LEADER']);

/** Whether a response status counts as a failed request. */
export const isFailure = (status: string): boolean => !GOOD.has(status);

/** Totals since the node started, and current gauge values. */
export interface HealthCounters extends DiskUse {
  /** The number of WAL fsyncs and their total duration. */
  readonly syncs: number;
  readonly syncSeconds: number;
  /** The number of write stalls. */
  readonly stalls: number;
  /** The requests that admission has refused. */
  readonly overloadRefusals?: number;
  /** How far the time of the most advanced group is ahead of the cluster's time. */
  readonly aheadSeconds: number;
  /** Completed operations, by status. */
  readonly responses: ReadonlyMap<string, number>;
  /** Writes to each shard. */
  readonly writes: Readonly<Float64Array>;
  /** Event loop lag: how late the sampling timer fired. */
  readonly lateMs: number;
}

/** The state of a node with TLS. */
export interface SecurityHealth {
  /** The time until the node's certificate expires; negative once it has. */
  readonly certificateLeftMs: number;
  /** The same for the first CA above it to expire, if any is known. */
  readonly caLeftMs: number | undefined;
  /** The whole validity periods of the same two certificates. */
  readonly certificateLifetimeMs: number;
  readonly caLifetimeMs: number | undefined;
  /** Why files in `certs-dir` are not in use. */
  readonly reloadFailures: readonly string[];
  /** The hosts that the node advertises to clients, and that its certificate lacks. */
  readonly uncoveredHosts: readonly string[];
}

/** CPU times since an arbitrary start. */
export interface CpuTimes {
  readonly loopBusyMs: number;
  /** Of all threads of this process. */
  readonly processMs: number;
  /** Of all cores of the machine together. */
  readonly machineIdleMs: number;
  /** The cores that the node may use, and the number of workers for them. */
  readonly cores: number;
  readonly workersFitting: number;
}

/** The state of a node in a cluster with one Raft group. */
export interface SplitHealth {
  readonly status: SplitStatus;
  /** Why the automatic split would slow the cluster down. Empty if it would not. */
  readonly deferral: string;
  /** The operator has chosen one group. */
  readonly needsForce: boolean;
  /** The size of this node's replica, and the free space that its copy would need. 0 without a replica. */
  readonly replicaBytes: number;
  readonly roomBytes: number;
  readonly leads: boolean;
  /** The number of gets since the node started. */
  readonly gets: number;
}

export interface MemoryHealth {
  readonly residentBytes: number;
  /** The worker's share of the container or machine. */
  readonly usableBytes: number;
  /** The use and the limit of V8's old generation. */
  readonly heapUsedBytes: number;
  readonly heapBytes: number;
}

export interface Refusal {
  readonly cause: RefusalCause;
  readonly reason: string;
}

/** One sample of everything that the health checks read. */
export interface HealthInput {
  /** Milliseconds since the epoch. It can jump; durations are measured with `monotonicMs`. */
  readonly atMs: number;
  readonly monotonicMs: number;
  readonly nodes: ClusterSnapshot['nodes'];
  readonly factor: number;
  /** Of the peers in the groups that this node leads. */
  readonly lags: readonly PeerLag[];
  readonly troubledCopies?: readonly TroubledCopy[] | undefined;
  readonly clock: ClockStatus;
  readonly fitness?: FitnessStatus | undefined;
  /** Why the node is not ready, unless it is only starting or catching up. */
  readonly refusal?: Refusal | undefined;
  /** Writes are being rejected for lack of disk space. */
  readonly isDiskFull: boolean;
  /** How long a write to the log has been in flight. 0 unless the disk is stalled. */
  readonly diskStalledMs?: number;
  /** The members whose missing links keep this node from being ready. */
  readonly cutOffFrom?: readonly string[];
  /** The members with which gossip works only over TCP. */
  readonly udpBlocked?: readonly string[];
  /** The IDs of the successors that stop this node. */
  readonly replacedBy?: readonly string[] | undefined;
  readonly predecessors?: readonly RunningPredecessor[] | undefined;
  readonly measures: HealthCounters;
  /** Undefined with `tls=off`. */
  readonly security?: SecurityHealth | undefined;
  /** Undefined while the node starts. */
  readonly integrity?: IntegrityStatus | undefined;
  /** Undefined while the node starts. */
  readonly backup?: BackupStatus | undefined;
  /** What `EncryptionMonitor` has found. */
  readonly encryption?: readonly OwnFinding[] | undefined;
  /** Why the node could not start again. Undefined unless `norikv start` runs it. */
  readonly restart?: RestartReport['obstacles'] | undefined;
  /** The number of data groups. */
  readonly groupCount?: number | undefined;
  /** Undefined unless the node has a supervisor. */
  readonly workers?: readonly WorkerInfo[] | undefined;
  readonly connections?: ConnectionHealth | undefined;
  readonly snapshots?: SnapshotHealth | undefined;
  readonly memory?: MemoryHealth | undefined;
  readonly dedup?: DedupHealth | undefined;
  readonly limits?: readonly LimitUse[] | undefined;
  readonly split?: SplitHealth | undefined;
  readonly cpu?: CpuTimes | undefined;
  /** Of the transactions in the groups that this node leads. */
  readonly lockInDoubt?: LockInDoubt | undefined;
  readonly contention?: readonly Contention[] | undefined;
}

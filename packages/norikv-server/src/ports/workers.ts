// What the workers of one node know about each other (domain/cluster/hosts.ts).
import type { MemberFacts } from './health.js';
import type { NodeReport, ReplicationSummary } from './monitoring.js';

/** Which workers the cluster has or would admit, according to the main worker. */
export interface WorkerAdmission {
  /** The workers with a lower number should be members. */
  readonly wanted: number;
  /** The numbers of the workers that are members, including those that are leaving. */
  readonly members: readonly number[];
  /** How many more workers may join. */
  readonly room: number;
  /** Why the others may not. Empty if there is room for all. */
  readonly obstacle: string;
}

/** The part of a `NodeStatus` that differs between workers. */
export interface WorkerStatus
  extends Pick<NodeReport, 'uptimeMs' | 'ready' | 'reasons' | 'problems' | 'storage' | 'log'> {
  readonly facts: MemberFacts;
  readonly encryption?: NodeReport['encryption'];
  readonly replication?: ReplicationSummary | undefined;
  readonly activeShards: number;
  readonly activeGroups: number;
  readonly lastBackupMs?: number | undefined;
}

/** A kind of transfer with one rate limit for the whole node. */
export type Transfer = 'snapshot' | 'repair';

/** What a worker tells its supervisor, at each change of its readiness and about once a second. */
export interface WorkerReport {
  readonly status: WorkerStatus;
  /** Its own client port, as advertised. */
  readonly rpcAddress: string;
  /** Empty until it belongs to a cluster. */
  readonly gossipAddress: string;
  /** The number of data groups that it leads. */
  readonly leads: number;
  /** Its progress, while it reads or replays its log. */
  readonly replay?: string | undefined;
  /** The rate limits that it is using. */
  readonly sending?: readonly Transfer[];
  /** Only from the main worker, once the meta group has registered its start. */
  readonly admission: WorkerAdmission | undefined;
}

/**
 * - `pending`: has no data, and is about to start.
 * - `waiting`: has no data, and the cluster does not admit it. The node serves without it.
 * - `restarting`: has exited, and starts again after a delay.
 * - `failed`: has exited for a reason that a restart would not remove.
 */
export type WorkerState = 'pending' | 'waiting' | 'starting' | 'running' | 'unresponsive' | 'restarting' | 'failed';

/** One worker, as the supervisor sees it. */
export interface WorkerInfo {
  readonly number: number;
  readonly state: WorkerState;
  /** The node has fewer workers now, so this one hands over its replicas. */
  readonly isSurplus: boolean;
  /** Whether the node is ready only if this worker is. */
  readonly isNeeded: boolean;
  /** Why it is waiting, or why it last exited. */
  readonly detail: string;
  /** 0 without a process. */
  readonly pid: number;
  readonly restarts: number;
  /** Absent unless it is starting or running. */
  readonly report?: WorkerReport | undefined;
}

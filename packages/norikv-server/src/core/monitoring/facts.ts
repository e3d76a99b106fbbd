// What a node knows of itself and its cluster at one moment, as far as it shows whether something is wrong.
import type { ClusterSnapshot } from '../../ports/kv.js';
import type { PeerLag } from '../../ports/replicated-log.js';
import type { ClockStatus } from '../time/cluster-clock.js';
import type { ReplicationHealth } from './replication.js';

/** Outcomes that are no failures. */
const GOOD: ReadonlySet<string> = new Set(['OK', 'NOT_FOUND', 'NOT_LEADER']);

/** Whether somebody has not got what was asked for. @param status as in `Measures.answers` */
export const isFailure = (status: string): boolean => !GOOD.has(status);

/** Counts since the start of the node, and levels of now. */
export interface Measures {
  /** Syncs of the log, and what they took in all. */
  readonly syncs: number;
  readonly syncSeconds: number;
  /** Times writes had to wait for tables to be merged. */
  readonly stalls: number;
  /** How far the time of the most advanced group is ahead of the cluster's time. */
  readonly aheadSeconds: number;
  /** Used and free space together, as `df` counts them for its percentage. */
  readonly diskBytes: number;
  readonly diskFreeBytes: number;
  /** Operations answered, by outcome. */
  readonly answers: ReadonlyMap<string, number>;
  /** Writes to each shard. */
  readonly writes: Readonly<Float64Array>;
  /** By how much the timer that looks at all this was late, in milliseconds. */
  readonly lateMs: number;
}

/** One sample of everything that the health checks read. */
export interface Facts {
  /** Milliseconds since the epoch. It can jump; durations are measured with `monotonicMs`. */
  readonly atMs: number;
  readonly monotonicMs: number;
  readonly nodes: ClusterSnapshot['nodes'];
  /** How long a node may be down before its replicas are replaced. */
  readonly replaceAfterMs: number;
  readonly replication: ReplicationHealth;
  /** Of the peers in the groups that this node leads. */
  readonly lags: readonly PeerLag[];
  readonly clock: ClockStatus;
  /** Why the node refuses writes. */
  readonly refusals: readonly string[];
  readonly measures: Measures;
}

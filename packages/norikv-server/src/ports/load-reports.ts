import type { MemberId } from '../domain/cluster/hosts.js';

/** What a node tells the meta group's leader. `peer/v1/placement.proto` describes the fields. */
export interface LoadReport {
  readonly nodeId: MemberId;
  readonly load: number;
  readonly isOverloaded: boolean;
  readonly isImpaired: boolean;
  readonly exceedsCache: boolean;
  readonly lagging: string[];
}

/** Totals since the node started. */
export interface LoadCounters {
  /** The time in which the event loop was not waiting for events. */
  readonly busyMs: number;
  readonly reads: number;
  /** The write requests that this node has proposed as a leader, and their size. */
  readonly writes: number;
  readonly writtenBytes: number;
  /** The entries that it has committed as a leader, and the sum of their latencies. */
  readonly commits: number;
  readonly commitMs: number;
}

/** Totals of the Raft log's syncs since the node started. */
export interface SyncCounters {
  readonly count: number;
  readonly durationMs: number;
  readonly bytes: number;
}

/** The state of this node that its reports are made from. */
export interface LoadSource {
  counters(): LoadCounters;
  syncs(): SyncCounters;
  condition(): Pick<LoadReport, 'isImpaired' | 'exceedsCache'>;
}

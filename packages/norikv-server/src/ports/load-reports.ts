import type { MemberId } from '../domain/cluster/hosts.js';

/** What a node tells the meta group's leader. `peer/v1/placement.proto` describes the fields. */
export interface LoadReport {
  readonly nodeId: MemberId;
  readonly load: number;
  readonly isOverloaded: boolean;
  readonly isImpaired: boolean;
  readonly exceedsCache: boolean;
  readonly lacksCpu: boolean;
  readonly lagging: string[];
}

/** Totals since the node started. */
export interface LoadCounters {
  /** The time in which the event loop was not waiting for events. */
  readonly busyMs: number;
  /** The idle time of all cores of the machine. Undefined if the system does not report it. */
  readonly machineIdleMs: number | undefined;
  /** The clients' requests, whether this node has served or forwarded them. */
  readonly gets: number;
  readonly scans: number;
  /** The reads that Raft has confirmed by a lease or a read index. Stale reads are not among them. */
  readonly confirmedReads: number;
  /** The write requests that this node has proposed as a leader, and their size. */
  readonly writes: number;
  readonly writtenBytes: number;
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

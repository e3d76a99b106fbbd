// What `Access` protects, and what it gives to the transports for one request or stream.

import type { VizEvent } from 'nori-observe';
import type { Holder } from '../../domain/holders.js';
import type { NodeError } from '../../domain/node-error.js';
import type { ActivitySurvey } from '../../ports/activity.js';
import type { BackupSource } from '../../ports/backup.js';
import type { ContentionSurvey } from '../../ports/contention.js';
import type { KvNode, KvOperations } from '../../ports/kv.js';
import type { ClusterWatch } from '../../ports/monitoring.js';
import type { UserAdmin } from '../../ports/users.js';

/** The events since a position, and the number that had already been overwritten. */
export interface EventSlice {
  /** Position after the last event. */
  readonly next: number;
  readonly dropped: number;
  readonly events: readonly VizEvent[];
}

/** The node's recent events. Positions count all events ever published, from 0. */
export interface EventFeed {
  /** Position of the next event. */
  readonly next: number;
  /** Returns the retained events from `position` on. */
  since(position: number): EventSlice;
}

/** Renders the metrics in the format that an `Accept` header prefers. */
export type MetricsPage = (
  accept: string | undefined,
) => Promise<{ readonly contentType: string; readonly text: string }>;

/** Everything that the client port and the HTTP port serve. */
export interface Services {
  /** Serves callers that route requests to leaders themselves. */
  readonly node: KvNode;
  /** Serves all other callers, by forwarding. */
  readonly forwarder: KvOperations;
  readonly watch: ClusterWatch;
  readonly events: EventFeed;
  readonly metricsPage: MetricsPage;
  readonly users: UserAdmin;
  readonly backup: BackupSource;
  readonly contention: ContentionSurvey;
  readonly activity: ActivitySurvey;
}

/** The services, limited to what the sender of a request may do. */
export interface Caller extends Services {
  readonly holder: Holder;
  /** The prefixes that the caller may read. Undefined: all keys. */
  readonly readable?: readonly Uint8Array[] | undefined;
  /** Tells the tokens of one connection apart. It must never reach a client or a log. */
  readonly tokenHash: string | undefined;
  /** Runs and logs an optional part of a request if the caller is an admin. Otherwise it resolves with undefined. */
  ifAdmin<T>(operation: string, call: () => Promise<T>): Promise<T | undefined>;
  /**
   * Calls `listener` once if the caller's token is dropped. A stream must then end with the error.
   * @returns the function that unsubscribes
   */
  onRevoked(listener: (error: NodeError) => void): () => void;
}

/** The connection that a request arrived on. All its requests share one object. */
export interface Origin {
  /** The remote IP address. */
  readonly address: string;
  readonly isTls: boolean;
}

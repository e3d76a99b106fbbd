// The driving port: what transports (frames, unary calls, REST) ask of the node. Operations are handed in synchronously
// and answered through a sink by tag, so that a frame of hundreds costs no promise and no closure per operation.

import type { WriteIdentity, WriteOperation } from '../domain/kv/operation.js';
import type { Version } from '../domain/kv/version.js';
import type { NodeError } from '../domain/node-error.js';
import type { Problem } from './health.js';
import type { StorageStats } from './storage.js';
import type { Trace } from './trace.js';

export type { WriteIdentity, WriteOperation } from '../domain/kv/operation.js';

/** How fresh a read must be: see `Consistency` in the protocol. */
export type ReadConsistency = 'lease' | 'linearizable' | 'stale_ok';

/** How fresh, if it need not be of the latest state. */
export interface ReadFreshness {
  readonly consistency: ReadConsistency;
  /** With `stale_ok`: all that was acknowledged so many milliseconds ago is to be seen. 0: no bound. */
  readonly maxStalenessMs: number;
}

/** Receives the results of operations, in any order, synchronously or later. Every tag is answered exactly once. */
export interface ResultSink {
  /** A get found a value. `value` stays valid; it must not be changed. */
  value(tag: number, value: Uint8Array, term: number, index: number): void;
  /** A get found none. */
  absent(tag: number): void;
  /** A put or delete was committed and applied; `existed`: a delete found its key. Always true for puts. */
  written(tag: number, term: number, index: number, existed: boolean): void;
  /** The operation failed. */
  failed(tag: number, error: NodeError): void;
}

/** A write: one operation, or several of one shard that happen together or not at all. */
export interface WriteRequest {
  readonly operations: readonly WriteOperation[];
  readonly identity: WriteIdentity | undefined;
  /** On the node's monotonic clock; past it the write is not started any more. Infinity: none. */
  readonly deadlineMs: number;
  readonly sink: ResultSink;
  /** Set by the transport when the caller has gone or cancelled: a write not yet started is answered `CANCELLED`. */
  cancelled: boolean;
  /** Undefined, as for most: nobody follows it. */
  readonly trace?: Trace | undefined;
}

/** One page of a scan. Keys are user keys; bounds as in the protocol's `ScanRequest`. */
export interface ScanQuery extends ReadFreshness {
  readonly prefix: Uint8Array;
  readonly start: Uint8Array | undefined;
  readonly startExclusive: boolean;
  readonly end: Uint8Array | undefined;
  readonly endInclusive: boolean;
  readonly reverse: boolean;
  /** 1 to 10,000; 0: 1,000. */
  readonly limit: number;
  readonly token: Uint8Array;
  readonly deadlineMs: number;
  readonly signal: AbortSignal | undefined;
}

/** What a scan found. */
export interface ScanPage {
  readonly entries: readonly { readonly key: Uint8Array; readonly value: Uint8Array; readonly version: Version }[];
  /** Empty when the range is exhausted. */
  readonly nextToken: Uint8Array;
}

/** The cluster as clients must know it; fields as in the protocol's `ClusterView`. */
export interface ClusterSnapshot {
  readonly clusterId: Uint8Array;
  /** Of what the cluster has agreed on; the same on all nodes. */
  readonly epoch: number;
  /** Counts this node's views: grows with every change of any kind. */
  readonly revision: number;
  readonly shardCount: number;
  readonly replicationFactor: number;
  readonly nodes: readonly {
    readonly nodeId: string;
    readonly state: 'alive' | 'suspect' | 'dead' | 'left';
    readonly version: string;
    readonly httpAddress: string;
    /** It is giving its replicas away, to be removed then. */
    readonly leaving: boolean;
  }[];
  readonly stores: readonly { readonly nodeId: string; readonly store: number; readonly address: string }[];
  /** One a shard: position in `stores` plus one; 0: unknown. */
  readonly shardLeaders: readonly number[];
  /** One a shard: the Raft term in which that store leads; 0: nobody said so, it is the one that is to lead. */
  readonly shardTerms: readonly number[];
  /** One a shard: how many replicas it has. */
  readonly replicaCounts: readonly number[];
  /** Of all shards, one after the other: positions in `stores` plus one, the one that is to lead first. */
  readonly replicas: readonly number[];
}

/** What `Admin.Status`, `/health` and the CLI show. */
export interface NodeStatus {
  readonly nodeId: string;
  readonly version: string;
  readonly uptimeMs: number;
  readonly ready: boolean;
  /** Why the node is not ready, or refuses writes; empty when all is well. */
  readonly reasons: readonly string[];
  /** What is wrong with the node or its cluster, the worst first. */
  readonly problems: readonly Problem[];
  readonly clusterId: Uint8Array;
  readonly shardCount: number;
  /** Shards in the groups that `activeGroups` counts. A counted shard may itself hold no key. */
  readonly activeShards: number;
  /** Data groups in the cluster; the meta group is not counted. Absent means 0. */
  readonly groupCount?: number;
  /** Data groups that have applied state on this node. Absent means 0. */
  readonly activeGroups?: number;
  readonly storage: StorageStats;
  readonly log: { readonly segments: number; readonly bytes: number };
}

/** How far a node is with leaving the cluster. */
export interface Departure {
  /** Those that it still has. */
  readonly replicas: number;
  /** It does not belong to the cluster any more. */
  readonly removed: boolean;
}

/** The node as transports see it. Arguments are checked by the node: transports only decode. */
export interface KvNode {
  /**
   * Answers `value`, `absent` or `failed` on `sink`; at once wherever possible.
   * @param maxStalenessMs see {@link ReadFreshness}; default 0
   * @param trace of those that are followed
   */
  get(
    key: Uint8Array,
    consistency: ReadConsistency,
    deadlineMs: number,
    sink: ResultSink,
    tag: number,
    maxStalenessMs?: number,
    trace?: Trace,
  ): void;
  /** Answers each operation of the request on its sink after the write is durable and applied. */
  write(request: WriteRequest): void;
  /** @throws NodeError */
  scan(query: ScanQuery): Promise<ScanPage>;
  status(): NodeStatus;
  cluster(): ClusterSnapshot;
  /** Calls `listener` after each change of the cluster; returns the way to stop. */
  onClusterChange(listener: () => void): () => void;
  /** Writes all memtables to tables. */
  flush(): Promise<void>;
  /** Has a node of the cluster leave it for good, or stay after all; tells how far that is. @throws NodeError */
  decommission(nodeId: string, isLeaving: boolean): Promise<Departure>;
}

// The interface between the transports (pipeline, unary RPC, REST) and the node. Operations are submitted synchronously
// and results arrive on a sink by tag, so a frame of hundreds needs no promise or closure per operation.

import type { GroupId } from '../domain/cluster/groups.js';
import type { MemberId } from '../domain/cluster/hosts.js';
import type { Holder } from '../domain/holders.js';
import type { WriteIdentity, WriteOperation } from '../domain/kv/operation.js';
import type { ReadConsistency, ScanPage, ScanSelection } from '../domain/kv/read.js';
import type { Txn, TxnResult } from '../domain/kv/txn.js';
import type { TxnMessage } from '../domain/kv/txn-message.js';
import type { NodeError } from '../domain/node-error.js';
import type { Requester } from './activity.js';
import type { ChangeFeed, WatchQuery } from './change-feed.js';
import type { CheckEvent, CheckRequest } from './check.js';
import type { CompactEvent, CompactRequest } from './compaction.js';
import type { EncryptionStatus } from './encryption.js';
import type { FeatureLevelStatus } from './feature-gate.js';
import type { MemberFacts } from './health.js';
import type { ClusterMember, Problem, ReplicationSummary, SplitStatus } from './monitoring.js';
import type { StorageStats } from './storage.js';
import type { TopologyChange, TopologyStatus } from './topology.js';
import type { Trace } from './trace.js';
import type { WorkerInfo } from './workers.js';

export type { WriteIdentity, WriteOperation } from '../domain/kv/operation.js';
export type { ReadConsistency, ReadFreshness, ScanPage } from '../domain/kv/read.js';

/** Receives the results of operations in any order, synchronously or later. Each tag gets exactly one result. */
export interface ResultSink {
  /** The user whose operations these are. It is on the sink, so that a get or a put need not carry it. */
  readonly holder?: Holder;
  /** A get found a value. `value` stays valid and must not be modified. `expiresAtMs` 0: it does not expire. */
  value(tag: number, value: Uint8Array, term: number, index: number, expiresAtMs: number): void;
  /** A get found no value. */
  absent(tag: number): void;
  /** A put or delete was committed and applied. `existed` is false only for a delete of a missing key. */
  written(tag: number, term: number, index: number, existed: boolean): void;
  /** The operation failed. */
  failed(tag: number, error: NodeError): void;
  /**
   * Asked before a get that has waited looks its value up. After true the get ends without a result, and the caller
   * repeats it when it has room (docs/rules.md, 24).
   * @param isLarge the value is known to need much room
   */
  postpone?(tag: number, isLarge: boolean): boolean;
}

/** One operation, or an atomic batch of operations on one shard. */
export interface WriteRequest {
  readonly operations: readonly WriteOperation[];
  /** Must not be shared with another request: access control rewrites its client ID in place. */
  readonly identity: WriteIdentity | undefined;
  /** On the node's monotonic clock. The write is not proposed after it. Infinity: no deadline. */
  readonly deadlineMs: number;
  readonly sink: ResultSink;
  /** Set by the transport when the caller cancels or disconnects. A write not yet proposed fails with `CANCELLED`. */
  cancelled: boolean;
  /** Undefined unless the write is traced. */
  readonly trace?: Trace | undefined;
}

/** A transaction, or on its way to `KvService` a {@link TxnMessage}. The identity of a read-only one is ignored. */
export interface TxnRequest<Body extends Txn = Txn>
  extends Pick<WriteRequest, 'identity' | 'deadlineMs' | 'cancelled' | 'trace'> {
  readonly txn: Body;
  /** The node may set this. The transport calls it after it has set `cancelled`. */
  onCancel?: (() => void) | undefined;
  /** The node calls this when the first read of a callback transaction begins to wait for its turn. */
  onQueued?: (() => void) | undefined;
  /** Set by forwarding, which acts on `NOT_LEADER` for any of the transaction's groups. */
  followsRedirects?: boolean;
  /** Set by forwarding: the home that it has chosen for a transaction over several groups. Default: the highest. */
  home?: GroupId | undefined;
  /**
   * Set by access control if the transaction may use a view. Undefined for root, a peer, or a caller without a token, who
   * may use anyone's view.
   */
  user?: string | undefined;
  /** Set by admission. */
  holder?: Holder;
}

/** The part of an `AbortSignal` that a scan uses, so that a transport can pass a cheaper substitute. */
export interface ScanSignal {
  readonly aborted: boolean;
  addEventListener(type: 'abort', listener: () => void, options?: { readonly once: boolean }): void;
  removeEventListener(type: 'abort', listener: () => void): void;
}

/** A request for one page of a scan. */
export interface ScanQuery extends ScanSelection {
  readonly deadlineMs: number;
  readonly signal: ScanSignal | undefined;
  /** Whether the caller needs a write grant for the range. Only the receiving node checks it. Default: false. */
  readonly forDelete?: boolean | undefined;
  /** The caller has passed the read barriers. The scan clears `isLocal` if another member serves one of the groups. */
  readonly confirmed?: { isLocal: boolean } | undefined;
  /** The encoded view to read in. */
  readonly view?: Uint8Array | undefined;
  /** Reads a first page at one instant. If a further page is needed, it opens a snapshot of `prefix` for that. */
  readonly openSnapshot?: boolean | undefined;
  /** With `openSnapshot`: no page follows one that reaches the limit. */
  readonly limitIsTotal?: boolean | undefined;
  /** Selects a page of a listing. The transport turns such a query into one without (core/scan/listing.ts). */
  readonly cursor?: Uint8Array | undefined;
  /** In a transaction view: the keys that the transaction has written, and those that it has deleted. */
  readonly addedKeys?: readonly Uint8Array[] | undefined;
  readonly removedKeys?: readonly Uint8Array[] | undefined;
  /** The caller neither renews nor closes the scan's snapshot, and may never ask for another page. */
  readonly mayBeAbandoned?: boolean | undefined;
  /** See {@link TxnRequest.user}. Set only with `view` or `openSnapshot`. */
  readonly user?: string | undefined;
  /** Set by admission. */
  readonly holder?: Holder;
}

/** The routing table for clients. Its fields match the protocol's `ClusterView`. */
export interface ClusterSnapshot {
  readonly clusterId: Uint8Array;
  /** The version of the meta state. An epoch means the same on all nodes. */
  readonly epoch: number;
  /** A local counter that grows with every change of the map. */
  readonly revision: number;
  readonly shardCount: number;
  readonly replicationFactor: number;
  readonly nodes: readonly ClusterMember[];
  readonly stores: readonly { readonly nodeId: MemberId; readonly store: number; readonly address: string }[];
  /** Per shard: the leader's position in `stores`, plus one. 0: unknown. */
  readonly shardLeaders: readonly number[];
  /** Per shard: the leader's Raft term. 0: the entry is only the expected leader. */
  readonly shardTerms: readonly number[];
  /** Per shard: the number of replicas. */
  readonly replicaCounts: readonly number[];
  /** The replicas of all shards, concatenated, as positions in `stores` plus one. The preferred leader is first. */
  readonly replicas: readonly number[];
  /** By group ID: the position in `stores`, plus one, of the replica that a move is filling. */
  readonly newReplicas?: ReadonlyMap<number, number>;
}

/** What `Admin.Status`, `/health` and the CLI show. */
export interface NodeStatus {
  readonly nodeId: MemberId;
  readonly version: string;
  readonly uptimeMs: number;
  readonly ready: boolean;
  /** Why the node is not ready or refuses writes. Empty if it is ready. */
  readonly reasons: readonly string[];
  /** The problems of the node and its cluster, most severe first. */
  readonly problems: readonly Problem[];
  readonly facts: MemberFacts;
  readonly clusterId: Uint8Array;
  readonly shardCount: number;
  /** Shards in the groups that `activeGroups` counts. A counted shard may itself hold no key. */
  readonly activeShards: number;
  /** Data groups in the cluster; the meta group is not counted. */
  readonly groupCount: number;
  /** Data groups that have applied state on this node. */
  readonly activeGroups: number;
  readonly storage: StorageStats;
  readonly log: { readonly segments: number; readonly bytes: number };
  /** The time of the last backup that was reported to this node. */
  readonly lastBackupMs?: number | undefined;
  readonly encryption?: EncryptionStatus | undefined;
  /** Undefined if the cluster has always had several Raft groups. */
  readonly split?: SplitStatus | undefined;
  /** Up to a few seconds old. Undefined while the node starts. */
  readonly replication?: ReplicationSummary | undefined;
  /** Undefined until the node has a meta state. */
  readonly featureLevel?: FeatureLevelStatus | undefined;
  /** The number of the worker that this status is from. Undefined unless the node has a supervisor. */
  readonly worker?: number | undefined;
  /** All workers of such a node. */
  readonly workers?: readonly WorkerInfo[] | undefined;
}

/** The progress of a decommission. */
export interface Departure {
  /** The number of shards that still have a replica on the node. */
  readonly replicas: number;
  /** The node is no longer a member of the cluster. */
  readonly removed: boolean;
}

/** See `SplitRequest` in admin.proto. */
export interface SplitRequest {
  readonly groups: number;
  readonly force: boolean;
  readonly cancel: boolean;
}

/** See `GetSplitResponse` in admin.proto. */
export interface SplitProgress {
  readonly split: SplitStatus | undefined;
  readonly downMembers: readonly MemberId[];
}

/** Reads and writes. Transports only decode; the node validates the arguments. */
export interface KvOperations {
  /** The client that these operations serve, if they serve only one. */
  readonly requester?: Requester;
  /**
   * Calls `value`, `absent` or `failed` on `sink`, synchronously where possible.
   * @param maxStalenessMs see {@link ReadFreshness}; default 0
   * @param trace set if the read is traced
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
  /** Reports each operation on the request's sink. Success is reported once the write is committed and applied. */
  write(request: WriteRequest): void;
  /** @throws NodeError */
  scan(query: ScanQuery): Promise<ScanPage>;
  /**
   * Resolves once the transaction is applied, or rejected by one of its conditions.
   * @throws NodeError
   */
  txn(request: TxnRequest<TxnMessage>): Promise<TxnResult>;
}

/** The node as the transports see it. */
export interface KvNode extends KvOperations {
  /**
   * Opens a watch, whichever nodes lead its Raft groups. The caller must close it.
   * @throws NodeError `INVALID_ARGUMENT` or `PERMISSION_DENIED`. Other errors come from the feed
   */
  watch(query: WatchQuery): ChangeFeed;
  status(): NodeStatus;
  cluster(): ClusterSnapshot;
  /** The cluster time, or 0 while it is unconfirmed. */
  timeMs(): number;
  /** The cluster's feature level, or 0 until the node has joined. */
  featureLevel(): number;
  /** Set while the node has found no cluster, or its cluster is replaced. A change counts as one of the map. */
  readonly refusal?: NodeError | undefined;
  /** Calls `listener` after each change of the cluster map. Returns the function that unsubscribes. */
  onClusterChange(listener: () => void): () => void;
  /**
   * Creates the cluster together with the other initial members, and resolves with its ID. The request ends with the
   * call: after `waitMs`, or with the signal.
   * @throws NodeError `ALREADY_EXISTS`, `DEADLINE_EXCEEDED`
   */
  init(waitMs: number, signal: AbortSignal): Promise<string>;
  /** Writes all memtables to tables. */
  flush(): Promise<void>;
  /**
   * Starts or cancels the permanent removal of a node, and returns its progress.
   * @throws NodeError
   */
  decommission(nodeId: MemberId, isLeaving: boolean): Promise<Departure>;
  /**
   * Compares the replicas of Raft groups across the cluster. The check runs as its events are consumed.
   * @throws NodeError, also while iterating
   */
  check(request: CheckRequest, signal: AbortSignal): Promise<AsyncIterable<CheckEvent>>;
  /**
   * Compacts the tables of nodes across the cluster. The run proceeds as its events are consumed.
   * @throws NodeError, also while iterating
   */
  compact(request: CompactRequest): Promise<AsyncIterable<CompactEvent>>;
  /**
   * Begins or cancels the split of the cluster's only Raft group, which then proceeds by itself.
   * @throws NodeError
   */
  split(request: SplitRequest): Promise<SplitStatus>;
  /** Asks all members. @throws NodeError */
  splitProgress(): Promise<SplitProgress>;
  /**
   * Records a replication factor or leader zones, which the cluster then follows by itself.
   * @returns the revision that has the change
   * @throws NodeError
   */
  changeTopology(change: TopologyChange): Promise<number>;
  /** Asks all members. @throws NodeError */
  topology(): Promise<TopologyStatus>;
}

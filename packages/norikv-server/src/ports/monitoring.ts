// The reports that a node sends to the dashboard, `norikv top` and other nodes. They are serialized unchanged, as
// JSON or MessagePack, so the property names are part of the wire format. No property may be null.

import type { RequestMix } from '../domain/cluster/request-mix.js';
import type { BackupStatus } from './backup-status.js';
import type { EncryptionStatus } from './encryption.js';
import type { MemberFacts } from './health.js';
import type { IntegrityStatus } from './integrity.js';
import type { StorageStats } from './storage.js';

/** `planned` is work that ends by itself, and `notice` is advice to a cluster without a fault. */
export type Severity = 'notice' | 'planned' | 'warning' | 'critical';

/** A health problem of a node or its cluster. */
export interface Problem {
  /** Equal on all nodes, for as long as the problem lasts. */
  readonly id: string;
  /** Stable across versions, unlike the message. */
  readonly code: string;
  readonly severity: Severity;
  /** Something is unavailable. */
  readonly isCritical: boolean;
  /** When the problem began, in milliseconds since the epoch. */
  readonly sinceMs: number;
  readonly message: string;
  /** What the operator should do. Empty if nothing, or if the cause says it. */
  readonly advice: string;
  /** The nodes that have found it. Empty if it follows from the facts of several. */
  readonly nodeIds: readonly string[];
  /** The ID of the problem that explains this one. */
  readonly cause?: string | undefined;
}

/** The columns of a history row. Rates are per second, and times are in milliseconds. */
export const SAMPLE_FIELDS = [
  'atMs',
  'cpu',
  'memoryBytes',
  'lateMs',
  'gets',
  'puts',
  'deletes',
  'scans',
  'failures',
  'getMs',
  'getP99Ms',
  'putMs',
  'putP99Ms',
  'scanMs',
  'scanP99Ms',
  'syncMs',
  'stalled',
  'writtenBytes',
  'mergedBytes',
  'tableReads',
  'diskBytes',
  'diskFreeBytes',
  'sealedMemtables',
  'pendingWrites',
  'unappliedBytes',
  'behindMs',
  'leads',
  'follows',
  'connections',
  'cacheHits',
  'cacheMisses',
  'memoryBudgetBytes',
] as const;

/**
 * A node's metrics over an interval.
 *
 * - `cpu`: cores used.
 * - `lateMs`: event loop lag.
 * - `getMs`, `putMs`, `scanMs`: median latency.
 * - `stalled`: the fraction of time in write stalls.
 * - `mergedBytes`: bytes written by compactions.
 * - `behindMs`: the staleness of the replica that lags most.
 * - `diskBytes`: used plus free space, without the blocks that the file system reserves.
 */
export type Sample = Readonly<Record<(typeof SAMPLE_FIELDS)[number], number>>;

/** An entry of a node's event history. */
export interface HistoryEntry {
  /** Unique per node. An entry that is extended is sent again with the same ID. */
  readonly id: number;
  /** The event type or the problem code. */
  readonly code?: string;
  readonly problemId?: string;
  readonly atMs: number;
  readonly lastMs: number;
  /** Set once a problem is no longer reported. */
  readonly hasEnded?: boolean;
  readonly isBad: boolean;
  readonly message: string;
}

/** When a node's certificates expire, in milliseconds since the epoch. */
export interface CertificateExpiry {
  readonly nodeMs: number;
  /** The first CA above the node's certificate to expire, if any is known. */
  readonly caMs: number | undefined;
}

/** The cluster's feature level, as a node knows it. */
export interface ReportedLevel {
  readonly current: number;
  /** The highest level that the builds of all members have. */
  readonly supported: number;
  /** The level above which the cluster may not rise. 0: it is not held. */
  readonly heldAt: number;
}

/** The split of the cluster's only Raft group, as one node sees it. See `SplitStatus` in admin.proto. */
export interface SplitStatus {
  readonly phase: 'none' | 'planned' | 'copying' | 'restarting' | 'done' | 'cancelled' | 'failed';
  readonly groups: number;
  readonly revision: number;
  /** The cluster has its one group by default, and no split has been cancelled. */
  readonly automatic: boolean;
  readonly reason: string;
  readonly copiedBytes: number;
  readonly totalBytes: number;
  readonly failedAttempts: number;
  readonly startsInMs?: number | undefined;
}

/** A member's recent requests. Older ones count less (core/split/observed-requests.ts). */
export interface ReportedRequests extends Readonly<RequestMix> {
  /** The process has started with a replica, so it lacks earlier requests. */
  readonly hadData: boolean;
}

/** What the cluster survives, as one node sees it. */
export interface ReplicationSummary {
  readonly factor: number;
  /** How many further nodes may fail before a Raft group loses its quorum. -1 if one has lost it. */
  readonly failureTolerance: number;
}

/** With what `norikv replicas` needs to know of a member. */
export interface ReplicationReport extends ReplicationSummary {
  /** Of the member's meta state. */
  readonly epoch: number;
  /** The groups with a replica on the member whose voters are not the planned replicas. */
  readonly pendingGroups: readonly number[];
  /** The groups whose replica on the member is damaged, halted or diverged. */
  readonly damagedGroups: readonly number[];
  /** Best first. */
  readonly leaderZones: readonly string[];
  /** Absent if it is not known. */
  readonly diskFreeBytes?: number;
}

/** A node's report on itself. */
export interface NodeReport extends MemberFacts {
  /** The current time on the node's clock. */
  readonly atMs: number;
  readonly reasons: readonly string[];
  readonly problems: readonly Problem[];
  readonly storage: StorageStats;
  readonly log: { readonly segments: number; readonly bytes: number };
  /** The gossip state of each other member, by node ID. */
  readonly sees: Readonly<Record<string, string>>;
  /** The most written shards. */
  readonly hotShards: readonly (readonly [shard: number, perSecond: number])[];
  readonly latest: Sample | undefined;
  /** Rows of {@link SAMPLE_FIELDS} from the requested part of the last hour. */
  readonly history: readonly (readonly number[])[];
  readonly incidents: readonly HistoryEntry[];
  readonly integrity?: IntegrityStatus;
  readonly backup?: BackupStatus | undefined;
  /** Absent with `tls=off`. */
  readonly certificateExpiry?: CertificateExpiry | undefined;
  readonly featureLevel?: ReportedLevel | undefined;
  readonly encryption?: EncryptionStatus | undefined;
  /** Absent if the cluster has always had several Raft groups. */
  readonly split?: SplitStatus | undefined;
  /** Absent with several Raft groups, and from a node of 0.8.0. */
  readonly requests?: ReportedRequests;
  /** Whether the replica has stopped for the switch of a split. */
  readonly isSealed?: boolean;
  readonly replication?: ReplicationReport | undefined;
}

/** A member of the cluster. */
export interface ClusterMember {
  readonly nodeId: string;
  readonly state: 'alive' | 'suspect' | 'dead' | 'left';
  readonly version: string;
  readonly httpAddress: string;
  /** The node is being decommissioned: its replicas move away, and then it is removed. */
  readonly leaving: boolean;
  /** The zone that the node has recorded. Empty or absent if it has none. */
  readonly zone?: string;
  /** Whether the node votes in the meta group. */
  readonly metaVoter?: boolean;
}

/** A member with its own report. */
export interface ClusterNode extends ClusterMember {
  /** Undefined if the node does not respond, or runs a version without reports. */
  readonly report: NodeReport | undefined;
  /** Why the node is not safe to stop, as sentences. Empty: it is safe. Undefined: current reports are missing. */
  readonly stopObstacles?: readonly string[] | undefined;
  /** Absent if the node has only one worker. Otherwise `report` combines theirs. */
  readonly workers?: readonly ClusterWorker[];
}

/** One of several workers of a node. */
export interface ClusterWorker extends Pick<ClusterMember, 'state' | 'leaving'> {
  readonly number: number;
  /** How many of `ClusterReport.groups` it leads. */
  readonly leads: number;
  /** Undefined if it does not respond. */
  readonly report: Pick<NodeReport, 'ready' | 'latest'> | undefined;
}

/** A Raft group. */
export interface ClusterGroup {
  readonly shards: number;
  readonly firstShard: number;
  /** An index into `ClusterReport.nodes`, like `replicas`; -1 if the group has no leader. */
  readonly leader: number;
  readonly term: number;
  readonly replicas: readonly number[];
  readonly isUnderReplicated: boolean;
}

/** The whole cluster as one node sees it. */
export interface ClusterReport {
  readonly atMs: number;
  /** The reporting node. */
  readonly nodeId: string;
  readonly clusterId: string;
  readonly epoch: number;
  readonly replicationFactor: number;
  /** See {@link ReplicationSummary}. Absent from a node of 0.8.0. */
  readonly failureTolerance?: number;
  /** The reporting node has just started, and may take running nodes for unreachable. */
  readonly isStarting: boolean;
  readonly nodes: readonly ClusterNode[];
  readonly groups: readonly ClusterGroup[];
  readonly problems: readonly Problem[];
}

/** A frame of `/ws/events?scope=cluster`. */
export interface ClusterFrame {
  readonly type: 'cluster';
  /** True: the report covers the last hour. False: only what is new since the previous frame. */
  readonly isWhole: boolean;
  readonly report: ClusterReport;
  /** In a whole frame: who has signed in, and the prefixes that it may read, unless it may read all keys. */
  readonly user?: { readonly name: string; readonly prefixes?: readonly string[] };
}

export interface ClusterWatch {
  /** Asks the peers for their reports. A call shortly before {@link since} makes its result more current. */
  poll(): void;
  /** @param from `next` of an earlier call, to get only newer samples and events; 0 for the whole last hour */
  since(from: number): { readonly next: number; readonly report: ClusterReport };
}

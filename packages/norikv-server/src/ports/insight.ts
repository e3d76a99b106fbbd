// What a node tells of itself and its cluster to those who watch: the dashboard, `norikv top`, other nodes. Everything here is JSON as it stands.
import type { Problem } from './health.js';
import type { StorageStats } from './storage.js';

/** What is measured of a node. Rates are a second; times are milliseconds. */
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
] as const;

/**
 * A node over some seconds. `cpu` is in cores; `stalled` is the share of time in which writes waited for the storage; `getMs` is a median,
 * `getP99Ms` what one in a hundred exceeds; `behindMs` is of the replica that is furthest behind.
 * `diskBytes` is the used and the free space together, without blocks that the file system reserves.
 */
export type Sample = Readonly<Record<(typeof SAMPLE_FIELDS)[number], number>>;

/** Something that happened, or went on for a while. */
export interface Incident {
  /** Tells it from the others of its node: it may be told again when it has gone on. */
  readonly id: number;
  readonly atMs: number;
  readonly lastMs: number;
  readonly isBad: boolean;
  /** As a sentence. */
  readonly message: string;
}

/** A node as it sees itself. */
export interface NodeReport {
  /** Now, on its own clock. */
  readonly atMs: number;
  readonly uptimeMs: number;
  readonly ready: boolean;
  readonly reasons: readonly string[];
  readonly problems: readonly Problem[];
  readonly storage: StorageStats;
  readonly log: { readonly segments: number; readonly bytes: number };
  /** How it holds the others, by name. */
  readonly sees: Readonly<Record<string, string>>;
  /** The shards that are written to most, and how often a second. */
  readonly hotShards: readonly (readonly [shard: number, perSecond: number])[];
  readonly latest: Sample | undefined;
  /** Of the last hour, as far as they were asked for: rows of {@link SAMPLE_FIELDS}. */
  readonly history: readonly (readonly number[])[];
  readonly incidents: readonly Incident[];
}

/** A node as the cluster sees it, and itself if it answers. */
export interface ClusterNode {
  readonly nodeId: string;
  readonly state: 'alive' | 'suspect' | 'dead' | 'left';
  readonly version: string;
  readonly httpAddress: string;
  readonly leaving: boolean;
  /** Undefined: it does not answer, or is of a version that does not tell. */
  readonly report: NodeReport | undefined;
}

/** Shards that are replicated together. */
export interface ClusterGroup {
  readonly shards: number;
  readonly firstShard: number;
  /** Positions among the nodes; -1: there is none. */
  readonly leader: number;
  readonly term: number;
  readonly replicas: readonly number[];
}

/** The whole cluster, as one of its nodes knows it. */
export interface ClusterReport {
  readonly atMs: number;
  /** Who tells. */
  readonly nodeId: string;
  readonly clusterId: string;
  readonly epoch: number;
  readonly replicationFactor: number;
  readonly nodes: readonly ClusterNode[];
  readonly groups: readonly ClusterGroup[];
  readonly problems: readonly Problem[];
}

/** Tells of the cluster. */
export interface ClusterWatch {
  /** @param from what was told before this position is left out of histories and incidents; 0: the last hour */
  since(from: number): { readonly next: number; readonly report: ClusterReport };
}

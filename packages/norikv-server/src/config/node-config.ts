import type { Address } from './address.js';

/** The minimum severity that is logged. `silent` disables the log. */
export type LogLevel = 'trace' | 'debug' | 'info' | 'warn' | 'error' | 'silent';

/** `json`: one JSON object per line. `text`: human-readable. `auto`: `text` on a terminal, otherwise `json`. */
export type LogFormat = 'auto' | 'json' | 'text';

/** `batch` and `always` both acknowledge after an fsync that concurrent writes share. `os` does not wait. */
export type FsyncPolicy = 'batch' | 'always' | 'os';

/**
 * `off`: plaintext only. `allow`: accepts plaintext and TLS, and dials peers in plaintext. `prefer`: accepts both, and
 * dials with TLS. `require`: TLS only.
 */
export type TlsMode = 'off' | 'allow' | 'prefer' | 'require';

/** `off`: tokens are ignored. `permissive`: requests that `require` would deny are counted and served. */
export type AuthMode = 'off' | 'permissive' | 'require';

/** Ports from `low` to `high`, both included. */
export interface PortRange {
  readonly low: number;
  readonly high: number;
}

/** The validated configuration of one node. `loadConfig` builds and freezes it. */
export interface NodeConfig {
  /** The node ID. It must be unique in the cluster and cannot change for a data directory. */
  readonly nodeId: string;
  /** The node's failure domain; empty or absent for none. It can change at a restart. */
  readonly zone?: string;
  /** The data directory. A relative path is resolved against the working directory. */
  readonly dataDir: string;
  /** The client port: Connect, gRPC and gRPC-web over HTTP/1.1 and HTTP/2. Port 0 selects a free port. */
  readonly rpcAddr: Address;
  /** The peer port, for Raft and forwarded requests. */
  readonly peerAddr: Address;
  /** The gossip port, UDP and TCP. */
  readonly gossipAddr: Address;
  /** The HTTP port: dashboard, REST, health and metrics. Port 0 selects a free port. */
  readonly httpAddr: Address;
  /** The number of worker processes. Only `norikv start` can run more than one. Default: 1. */
  readonly workers?: number;
  /** The workers' own ports. Default: those after the gossip port. */
  readonly workerPorts?: PortRange | undefined;
  /** Whether `workers` was derived from the machine. The node then runs fewer if the cluster has no room. */
  readonly hasAutoWorkers?: boolean;
  /** The `host:port` advertised to clients instead of `rpcAddr`; empty for none. */
  readonly rpcAdvertise: string;
  /** The `host:port` advertised to other nodes instead of `peerAddr`; empty for none. */
  readonly peerAdvertise: string;
  /** The `host:port` advertised to other nodes instead of `gossipAddr`. Default: may follow `peerAdvertise`. */
  readonly gossipAdvertise?: string;
  /** The ports advertised instead of `workerPorts`. Default: the same numbers. */
  readonly workerPortsAdvertise?: PortRange | undefined;
  /** Set by the supervisor: for each advertised port of this node's workers, the port that the worker listens on. */
  readonly localPorts?: Readonly<Record<'peer' | 'gossip', ReadonlyMap<number, number>>>;
  /** The `host:port` advertised instead of `httpAddr`; empty for none. */
  readonly httpAdvertise: string;
  /**
   * Gossip addresses (`host:port`) of all initial members, or of some members of the cluster to join. A name may
   * resolve to several nodes. Empty for a single node.
   */
  readonly join: readonly string[];
  /** The number of initial members. */
  readonly expect: number;
  /** The ids of the only nodes that may bootstrap; they replace `expect`. Default, or empty: those of `join`. */
  readonly initialMembers?: readonly string[];
  /** The directory with the node's certificates and keys. Default, or empty: none. */
  readonly certsDir?: string;
  /** Default: `require` with `certsDir`, otherwise `off`. */
  readonly tls?: TlsMode;
  /** Default: `require` if `tls` is `require`, otherwise `off`. */
  readonly auth?: AuthMode;
  /** The file with the keys that encrypt the data directory. Default, or empty: none. */
  readonly encryptionKeyFile?: string;
  /** A command that prints the text of such a file instead. Default, or empty: none. */
  readonly encryptionKeyCommand?: string;
  /** The key source works only once for each start, so the node does not read it again. Default: false. */
  readonly encryptionKeyOnce?: boolean;
  /** Allows listening on non-loopback addresses without requiring TLS and authentication. It disables neither. */
  readonly insecure: boolean;
  /** Operations that take at least this long are logged. Default: 0, which disables the slow log. */
  readonly slowOperationMs?: number;
  readonly logLevel: LogLevel;
  readonly logFormat: LogFormat;
  /** How long a stopping node waits for requests in flight. */
  readonly drainTimeoutMs: number;
  /** How long a node may be down before its replicas move to other nodes. */
  readonly replaceAfterMs: number;
  /** Whether the leaders of the Raft groups share few nodes or use all. Default: `auto`. */
  readonly leaderPlacement?: 'spread' | 'gather' | 'auto';
  /** The cluster's feature level does not rise above this. Default: 0, which holds nothing. */
  readonly holdFeatureLevel?: number;
  /** Percentage of the earlier write rate that pacing always admits; 100 disables pacing. Default: 25. */
  readonly pacingFloorPercent?: number;
  /** Snapshots that one user may have open. Default: 4,096. */
  readonly maxSnapshotsPerUser?: number;
  /** Disk space that clients' snapshots may keep from being reclaimed. Default: 4 GiB. */
  readonly maxPinnedBytes?: number;
  /** Read rate of the background scrub; 0 disables it. Default: 4 MiB. */
  readonly scrubBytesPerSecond?: number;
  /** From the start of one scrub pass to the start of the next. Default: a day. */
  readonly scrubIntervalMs?: number;
  /** Age of the last backup beyond which it is a health problem; 0 disables the check. Default: 26 hours. */
  readonly maxBackupAgeMs?: number;
  /** Largest tolerated clock difference from the majority, milliseconds; 0 disables the check. Default: 2,000. */
  readonly maxClockSkewMs?: number;
  /** The number of Raft groups, used only when the cluster is bootstrapped. Default: one per shard. */
  readonly replicationGroups?: number;
  /** Whether `replicationGroups` is the default, and yields to the higher default of another initial member. */
  readonly hasDefaultGroups?: boolean;
  /**
   * The target for the process's resident memory. `loadConfig` derives the four sizes below from it. Default: none,
   * and the node does not check whether they fit.
   */
  readonly memoryBudgetBytes?: number;
  readonly memtableBytes: number;
  readonly blockCacheBytes: number;
  /** Once the indexes and filters of tables take more than this, the block cache shrinks. Default: it never does. */
  readonly pinnedAllowanceBytes?: number;
  /** The size up to which tables can stay in the page cache. Default: 512 MiB, and the node does not warm it. */
  readonly pageCacheBytes?: number;
  /** Of the tables that the node writes. Default: `auto`, which is `lz4`, or `none` if the node encrypts. */
  readonly compression?: 'auto' | 'lz4' | 'none';
  readonly logSegmentBytes: number;
  /** How much of the newest log stays readable after it is flushed, for incremental backups. Default: 0. */
  readonly historyBytes?: number;
  /** Rate limit for all Raft snapshots that the node sends to other nodes. Default: 32 MiB. */
  readonly snapshotBytesPerSecond?: number;
  /** Disk space that is reserved, and released when the disk is full. 0 disables the ballast. */
  readonly ballastBytes: number;
  readonly fsync: FsyncPolicy;
  /** Host names accepted in `Host` and `Origin` besides the listen addresses. Lower case, without a port. */
  readonly allowedHosts: readonly string[];
  /** Origins allowed by CORS, such as `https://app.example`. Default: only the node's own. */
  readonly allowedOrigins?: readonly string[];
  /** Default: `auto`. */
  readonly pipelineUpgrade?: PipelineUpgrade;
}

/** Which pipelines the node invites to leave HTTP/2: the busy ones, all, or none. */
export type PipelineUpgrade = 'auto' | 'always' | 'off';

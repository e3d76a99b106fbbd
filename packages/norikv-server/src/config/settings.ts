// The table of settings. Flags, environment variables, YAML keys, help, `norikv config print` and validation are all
// generated from it. A test compares it with docs/configuration.md.
import { BASE_LEVEL, BASE_RELEASE, FEATURE_LEVEL } from '../domain/cluster/features.js';
import { MEMBERS_MAX } from '../domain/cluster/hosts.js';
import { MEMORY_SIZE_ALLOWED } from './memory-size.js';
import type { NodeConfig } from './node-config.js';

/** The type of a setting's value. */
export type SettingKind =
  /** `isPath` rejects unexpanded `~` and variables. */
  | { readonly type: 'text'; readonly pattern: RegExp; readonly allowed: string; readonly isPath?: true }
  /** Where encryption keys come from. No message quotes the value. */
  | { readonly type: 'key-source'; readonly isCommand: boolean }
  | { readonly type: 'address' }
  | { readonly type: 'addresses' }
  /** An optional address to advertise. */
  | { readonly type: 'advertised' }
  | { readonly type: 'hosts' }
  | { readonly type: 'node-ids' }
  | { readonly type: 'origins' }
  /** A size with a unit, or a share of memory. */
  | { readonly type: 'memory' }
  | { readonly type: 'port-range' }
  | {
      readonly type: 'integer';
      readonly min: number;
      readonly max: number;
      /** The configuration holds the value times this, for example bytes for MiB. */
      readonly scale?: number;
      /** Accepts 0 as well, although it is below `min`. */
      readonly zeroDisables?: true;
      /** Accepts {@link AUTO} as well, although that is not the default. */
      readonly allowsAuto?: true;
    }
  | {
      readonly type: 'choice';
      readonly choices: readonly string[];
      /** The choices that false and true stand for. YAML 1.1 tools, such as Helm, rewrite `off` as `false`. */
      readonly switched?: readonly [off: string, on: string];
    }
  | { readonly type: 'switch' };

/** A setting. Its flag is `--key`, its variable `NORIKV_KEY` with underscores, and its YAML key `key`. */
export interface Setting {
  readonly key: string;
  readonly field: keyof NodeConfig;
  readonly kind: SettingKind;
  /** In YAML form. A setting whose default is {@link AUTO} also accepts that word. */
  readonly default: string | number | boolean | readonly string[];
  /** An empty value is an error, because the default would mean plaintext, another directory or another cluster. */
  readonly refusesEmpty?: true;
  /** Explains a refused value better than the list of allowed ones. */
  readonly problemOf?: (value: unknown) => string | undefined;
  readonly unit?: string;
  /** The value's name in help output. Switches have none. */
  readonly placeholder?: string;
  readonly description: string;
}

const MIB = 1024 * 1024;

export const NODE_ID: RegExp = /^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/;

/** The value of a setting that follows the machine's memory or another setting. */
export const AUTO = 'auto';

/** A valid name of a zone, or empty. */
export const ZONE_PATTERN = /^([A-Za-z0-9][A-Za-z0-9._-]{0,62})?$/;

/** All settings, in the order in which they are shown. */
export const SETTINGS: readonly Setting[] = [
  {
    key: 'node-id',
    field: 'nodeId',
    kind: {
      type: 'text',
      pattern: NODE_ID,
      allowed: '1 to 63 letters, digits, ".", "_" or "-", beginning with a letter or digit',
    },
    default: 'n1',
    placeholder: 'NAME',
    description: 'Node ID; unique in the cluster and fixed for a data directory',
  },
  {
    key: 'data-dir',
    field: 'dataDir',
    refusesEmpty: true,
    kind: { type: 'text', pattern: /./, allowed: 'the path of a directory', isPath: true },
    default: './norikv-data',
    placeholder: 'DIR',
    description: 'Data directory, created if missing; relative to the working directory',
  },
  {
    key: 'rpc-addr',
    field: 'rpcAddr',
    kind: { type: 'address' },
    default: '127.0.0.1:7447',
    placeholder: 'HOST:PORT',
    description: 'Listen address for clients (Connect, gRPC and gRPC-web)',
  },
  {
    key: 'peer-addr',
    field: 'peerAddr',
    kind: { type: 'address' },
    default: '127.0.0.1:7448',
    placeholder: 'HOST:PORT',
    description: 'Listen address for Raft and forwarded requests; not opened without --join, peers or workers',
  },
  {
    key: 'gossip-addr',
    field: 'gossipAddr',
    kind: { type: 'address' },
    default: '127.0.0.1:7449',
    placeholder: 'HOST:PORT',
    description: 'Listen address for gossip (UDP and TCP); not opened without --join, peers or workers',
  },
  {
    key: 'http-addr',
    field: 'httpAddr',
    kind: { type: 'address' },
    default: '127.0.0.1:8080',
    placeholder: 'HOST:PORT',
    description: 'Listen address for the dashboard, REST API, health checks and metrics',
  },
  {
    key: 'workers',
    field: 'workers',
    kind: { type: 'integer', min: 1, max: MEMBERS_MAX, allowsAuto: true },
    default: 1,
    placeholder: 'N',
    description:
      'Number of processes that share the work of this node; auto follows the cores and memory-budget. Several need a budget of 128 MiB plus 320 MiB each',
  },
  {
    key: 'worker-ports',
    field: 'workerPorts',
    kind: { type: 'port-range' },
    default: AUTO,
    placeholder: 'LOW-HIGH',
    description: 'Ports of the workers if there are several, three for each; auto is those after the gossip port',
  },
  {
    key: 'rpc-advertise',
    field: 'rpcAdvertise',
    kind: { type: 'advertised' },
    default: '',
    placeholder: 'HOST:PORT',
    description: 'Address advertised to clients instead of rpc-addr, for NAT or containers',
  },
  {
    key: 'peer-advertise',
    field: 'peerAdvertise',
    kind: { type: 'advertised' },
    default: '',
    placeholder: 'HOST:PORT',
    description: 'Address advertised to other nodes instead of peer-addr',
  },
  {
    key: 'gossip-advertise',
    field: 'gossipAdvertise',
    kind: { type: 'advertised' },
    default: '',
    placeholder: 'HOST:PORT',
    description:
      'Address advertised to other nodes instead of gossip-addr; without it, a new node also tries the host of peer-advertise',
  },
  {
    key: 'http-advertise',
    field: 'httpAdvertise',
    kind: { type: 'advertised' },
    default: '',
    placeholder: 'HOST:PORT',
    description: 'Address advertised for the dashboard and metrics instead of http-addr',
  },
  {
    key: 'worker-ports-advertise',
    field: 'workerPortsAdvertise',
    kind: { type: 'port-range' },
    default: AUTO,
    placeholder: 'LOW-HIGH',
    description: 'Ports advertised instead of worker-ports, if NAT changes their numbers; auto is the same numbers',
  },
  {
    key: 'join',
    field: 'join',
    refusesEmpty: true,
    kind: { type: 'addresses' },
    default: [],
    placeholder: 'HOST:PORT,...',
    description:
      'Gossip addresses of all initial members, or of members of a cluster to join; a name may resolve to several',
  },
  {
    key: 'expect',
    field: 'expect',
    kind: { type: 'integer', min: 1, max: 1024 },
    default: 1,
    unit: 'nodes',
    placeholder: 'N',
    description: 'Number of initial members; must equal the number of nodes that --join resolves to',
  },
  {
    key: 'initial-members',
    field: 'initialMembers',
    kind: { type: 'node-ids' },
    default: [],
    placeholder: 'ID,...',
    description: 'IDs of the nodes from which norikv init creates the cluster; replaces --expect',
  },
  {
    key: 'zone',
    field: 'zone',
    kind: {
      type: 'text',
      pattern: ZONE_PATTERN,
      allowed: '1 to 63 letters, digits, ".", "_" or "-", beginning with a letter or digit',
    },
    default: '',
    placeholder: 'NAME',
    description: 'Failure domain of this node, such as an availability zone or a rack; replicas spread across zones',
  },
  {
    key: 'certs-dir',
    field: 'certsDir',
    refusesEmpty: true,
    kind: { type: 'text', pattern: /^/, allowed: 'the path of a directory', isPath: true },
    default: '',
    placeholder: 'DIR',
    description: "Directory with this node's certificates and keys, from norikv cert node; changes need no restart",
  },
  {
    key: 'tls',
    field: 'tls',
    refusesEmpty: true,
    kind: { type: 'choice', choices: ['off', 'allow', 'prefer', 'require'], switched: ['off', 'require'] },
    default: AUTO,
    placeholder: 'MODE',
    description:
      'Encryption on all ports; allow and prefer also accept plaintext, for a migration. ' +
      'auto is require with certs-dir, otherwise off',
  },
  {
    key: 'auth',
    field: 'auth',
    refusesEmpty: true,
    kind: { type: 'choice', choices: ['off', 'permissive', 'require'], switched: ['off', 'require'] },
    default: AUTO,
    placeholder: 'MODE',
    description:
      'Token authentication and authorization; permissive only counts what require would deny. ' +
      'auto is require with tls=require, otherwise off',
  },
  {
    key: 'insecure',
    field: 'insecure',
    kind: { type: 'switch' },
    default: false,
    description: 'Allow non-loopback addresses without tls=require and auth=require; it disables neither',
  },
  {
    key: 'encryption-key-file',
    field: 'encryptionKeyFile',
    refusesEmpty: true,
    kind: { type: 'key-source', isCommand: false },
    default: '',
    placeholder: 'FILE',
    description: 'Encrypt the data directory with the first key in this file, from norikv key new; the others decrypt',
  },
  {
    key: 'encryption-key-command',
    field: 'encryptionKeyCommand',
    refusesEmpty: true,
    kind: { type: 'key-source', isCommand: true },
    default: '',
    placeholder: 'COMMAND',
    description: 'Command that prints the text of an encryption key file, as from a KMS; runs without a shell',
  },
  {
    key: 'encryption-key-once',
    field: 'encryptionKeyOnce',
    kind: { type: 'switch' },
    default: false,
    description:
      'Read the key source only once, as a pipe or a one-time token requires; a lost key then goes unnoticed',
  },
  {
    key: 'allowed-hosts',
    field: 'allowedHosts',
    kind: { type: 'hosts' },
    default: [],
    placeholder: 'HOST,...',
    description: 'Host names accepted in the Host header, besides localhost and the listen addresses',
  },
  {
    key: 'allowed-origins',
    field: 'allowedOrigins',
    kind: { type: 'origins' },
    default: [],
    placeholder: 'ORIGIN,...',
    description: 'Web origins that may call this node from a browser (CORS), besides its own',
  },
  {
    key: 'pipeline-upgrade',
    field: 'pipelineUpgrade',
    kind: { type: 'choice', choices: ['auto', 'always', 'off'] },
    default: 'auto',
    placeholder: 'WHEN',
    description: 'Which SDK clients move their requests to a second, faster connection: auto for the busy ones',
  },
  {
    key: 'fsync',
    field: 'fsync',
    kind: { type: 'choice', choices: ['batch', 'always', 'os'] },
    default: 'batch',
    placeholder: 'POLICY',
    description:
      'Durability of writes: batch acknowledges after an fsync that concurrent writes share, and os before it; ' +
      'always is the same as batch',
  },
  {
    key: 'memory-budget',
    field: 'memoryBudgetBytes',
    kind: { type: 'memory' },
    default: AUTO,
    placeholder: 'SIZE',
    description: "Target for the node's resident memory; auto is 25% of the machine, or 50% of a container's limit",
  },
  {
    key: 'memtable-mb',
    field: 'memtableBytes',
    kind: { type: 'integer', min: 4, max: 1024, scale: MIB },
    default: AUTO,
    unit: 'MiB',
    placeholder: 'N',
    description:
      'Memtable size that triggers a flush; auto follows memory-budget. Reduced by up to 25% to stagger nodes',
  },
  {
    key: 'block-cache-mb',
    field: 'blockCacheBytes',
    kind: { type: 'integer', min: 1, max: 65_536, scale: MIB },
    default: AUTO,
    unit: 'MiB',
    placeholder: 'N',
    description: 'Size of the SSTable block cache; auto follows memory-budget',
  },
  {
    key: 'compression',
    field: 'compression',
    kind: { type: 'choice', choices: ['auto', 'lz4', 'none'], switched: ['none', 'lz4'] },
    default: 'auto',
    placeholder: 'CODEC',
    description: 'Compression of new SSTables; auto is lz4, or none with encryption at rest. May change at any restart',
  },
  {
    key: 'log-segment-mb',
    field: 'logSegmentBytes',
    kind: { type: 'integer', min: 4, max: 1024, scale: MIB },
    default: 128,
    unit: 'MiB',
    placeholder: 'N',
    description: 'Size of a write-ahead log segment',
  },
  {
    key: 'history-mb',
    field: 'historyBytes',
    kind: { type: 'integer', min: 0, max: 4096, scale: MIB },
    default: 256,
    unit: 'MiB',
    placeholder: 'N',
    description:
      'Newest part of the write-ahead log that is kept for incremental backups and for resuming watches, at most ' +
      '1/4 of the free space; 0 disables it',
  },
  {
    key: 'ballast-mb',
    field: 'ballastBytes',
    kind: { type: 'integer', min: 0, max: 65_536, scale: MIB },
    default: 64,
    unit: 'MiB',
    placeholder: 'N',
    description: 'Disk space reserved for recovery from a full disk, at most 1/16 of the free space; 0 disables it',
  },
  {
    key: 'drain-timeout-ms',
    field: 'drainTimeoutMs',
    kind: { type: 'integer', min: 0, max: 600_000 },
    default: 5_000,
    unit: 'ms',
    placeholder: 'N',
    description: 'How long a stopping node waits for requests in flight',
  },
  {
    key: 'replace-after-s',
    field: 'replaceAfterMs',
    kind: { type: 'integer', min: 1, max: 31_536_000, scale: 1000 },
    default: 300,
    unit: 's',
    placeholder: 'N',
    description: 'How long a node may be down before its replicas move; must be the same on all nodes',
  },
  {
    key: 'leader-placement',
    field: 'leaderPlacement',
    kind: { type: 'choice', choices: ['spread', 'gather', 'auto'] },
    default: 'auto',
    placeholder: 'MODE',
    description:
      'Whether Raft leaders are spread over all nodes or gathered on few; auto follows the load. ' +
      'Must be the same on all nodes',
  },
  {
    key: 'hold-feature-level',
    field: 'holdFeatureLevel',
    kind: { type: 'integer', min: BASE_LEVEL, max: FEATURE_LEVEL, zeroDisables: true },
    // Raising such a hold to the base would silently end the way back that it was set for.
    problemOf: (value) =>
      Number(value) < BASE_LEVEL
        ? `this release needs feature level ${BASE_LEVEL}, which ends the rollback to releases before ${BASE_RELEASE}. ` +
          'Remove the setting on all nodes, or start the previous release again'
        : undefined,
    default: 0,
    placeholder: 'N',
    description:
      'Highest feature level that the cluster may reach, so that an upgrade can be rolled back; 0 for no hold',
  },
  {
    key: 'max-snapshots-per-user',
    field: 'maxSnapshotsPerUser',
    kind: { type: 'integer', min: 1, max: 65_536 },
    default: 4096,
    placeholder: 'N',
    description:
      'Snapshots and long scans that one user may have open. Without authentication, all clients count as one user',
  },
  {
    key: 'max-pinned-mb',
    field: 'maxPinnedBytes',
    kind: { type: 'integer', min: 1, max: 16_777_216, scale: MIB },
    default: 4096,
    unit: 'MiB',
    placeholder: 'N',
    description:
      "Disk space per worker that clients' snapshots may keep from being reclaimed; beyond it the oldest ends",
  },
  {
    key: 'pacing-floor-percent',
    field: 'pacingFloorPercent',
    kind: { type: 'integer', min: 1, max: 100 },
    default: 25,
    unit: '%',
    placeholder: 'N',
    description:
      'Percentage of the earlier write rate that is still admitted while a lagging node catches up; ' +
      '100 disables write pacing',
  },
  {
    key: 'snapshot-mb-per-s',
    field: 'snapshotBytesPerSecond',
    kind: { type: 'integer', min: 1, max: 4096, scale: MIB },
    default: 32,
    unit: 'MiB/s',
    placeholder: 'N',
    description:
      'Rate limit for all snapshots that this node sends to new or lagging replicas, and separately for repairs',
  },
  {
    key: 'scrub-mb-per-s',
    field: 'scrubBytesPerSecond',
    kind: { type: 'integer', min: 0, max: 4096, scale: MIB },
    default: 4,
    unit: 'MiB/s',
    placeholder: 'N',
    description: 'Rate at which the background scrub verifies table checksums; 0 disables the scrub',
  },
  {
    key: 'scrub-interval-s',
    field: 'scrubIntervalMs',
    // A timer cannot wait for more than 24 days.
    kind: { type: 'integer', min: 1, max: 2_073_600, scale: 1000 },
    default: 86_400,
    unit: 's',
    placeholder: 'N',
    description: 'Time from the start of one scrub pass to the start of the next',
  },
  {
    key: 'max-backup-age-s',
    field: 'maxBackupAgeMs',
    kind: { type: 'integer', min: 0, max: 315_360_000, scale: 1000 },
    default: 93_600,
    unit: 's',
    placeholder: 'N',
    description: 'Time without a backup after which the node reports a health problem; 0 disables the check',
  },
  {
    key: 'max-clock-skew-ms',
    field: 'maxClockSkewMs',
    kind: { type: 'integer', min: 100, max: 86_400_000, zeroDisables: true },
    default: 2_000,
    unit: 'ms',
    placeholder: 'N',
    description:
      'Largest tolerated clock skew from the majority, beyond which the node gives up leadership; ' +
      '0 disables the check',
  },
  {
    key: 'replication-groups',
    field: 'replicationGroups',
    kind: { type: 'integer', min: 1, max: 1024 },
    default: AUTO,
    placeholder: 'N',
    description:
      'Number of Raft groups of a new cluster; must be the same on all initial members. auto is one group, which ' +
      'splits as the cluster grows, if they have up to three workers in all; otherwise three for each, from 24 to 72',
  },
  {
    key: 'slow-operation-ms',
    field: 'slowOperationMs',
    kind: { type: 'integer', min: 0, max: 600_000 },
    default: 500,
    unit: 'ms',
    placeholder: 'N',
    description: 'Log operations that take at least this long; 0 disables the slow log',
  },
  {
    key: 'log-level',
    field: 'logLevel',
    kind: { type: 'choice', choices: ['trace', 'debug', 'info', 'warn', 'error', 'silent'] },
    default: 'info',
    placeholder: 'LEVEL',
    description: 'Minimum severity that is logged',
  },
  {
    key: 'log-format',
    field: 'logFormat',
    kind: { type: 'choice', choices: ['auto', 'json', 'text'] },
    default: 'auto',
    placeholder: 'FORMAT',
    description: 'Format of the log on stderr; auto is text on a terminal and json otherwise',
  },
];

/** The command line flag of a setting. */
export const flagOf = (setting: Setting): string => `--${setting.key}`;

/** The environment variable of a setting. */
export const environmentOf = (setting: Setting): string => `NORIKV_${setting.key.toUpperCase().replaceAll('-', '_')}`;

export const acceptsAuto = ({ default: initial, kind }: Setting): boolean =>
  initial === AUTO || (kind.type === 'integer' && kind.allowsAuto === true);

/** Describes the allowed values of a setting, for help and error messages. */
export const allowedOf = (setting: Setting): string => {
  const { kind } = setting;
  switch (kind.type) {
    case 'text':
      return kind.allowed;
    case 'key-source':
      return kind.isCommand ? 'a program and its arguments' : 'the path of a file';
    case 'address':
      return 'HOST:PORT with a port from 0 to 65535, an IPv6 host in brackets';
    case 'addresses':
      return 'a list of HOST:PORT with ports from 1 to 65535';
    case 'advertised':
      return 'HOST:PORT with a port from 1 to 65535, an IPv6 host in brackets';
    case 'hosts':
      return 'a list of host names or addresses without port';
    case 'node-ids':
      return 'a list of node IDs';
    case 'origins':
      return 'a list of origins, such as https://app.example or http://localhost:3000';
    case 'memory':
      return `auto, ${MEMORY_SIZE_ALLOWED}`;
    case 'port-range':
      return 'auto, or two ports from 1 to 65535 with the lower one first, such as 7450-7497';
    case 'integer': {
      const special = kind.zeroDisables ? '0, or ' : acceptsAuto(setting) ? 'auto, or ' : '';
      const unit = setting.unit === undefined ? '' : ` (${setting.unit})`;
      return `${special}${kind.min === kind.max ? kind.min : `a whole number from ${kind.min} to ${kind.max}`}${unit}`;
    }
    case 'choice':
      return [...new Set([...(setting.default === AUTO ? [AUTO] : []), ...kind.choices])].join(', ');
    case 'switch':
      return 'true, false';
  }
};

// What a node has before it opens anything, and what its subsystems are started with.

import { randomBytes as systemRandomBytes } from 'node:crypto';
import { uptime } from 'node:os';
import { type Clock, type EncryptionKeys, type FileSystem, systemClock } from 'nori-io';
import type { LsmOptions, TaskExecutor } from 'nori-lsm';
import { type Meter, MetricRegistry } from 'nori-observe';
import { version } from '../../package.json';
import { EventHub } from '../adapters/http/event-hub.js';
import type { DataDir } from '../adapters/storage/data-dir.js';
import type { Telemetry, TelemetryOptions } from '../adapters/telemetry/telemetry.js';
import { shareOfWorker, sizeForLimits } from '../config/memory-budget.js';
import type { NodeConfig } from '../config/node-config.js';
import { ActivitySampler } from '../core/activity/activity-sampler.js';
import { Admission } from '../core/admission/admission.js';
import { BackupService } from '../core/backup/backup-service.js';
import { InitRequests } from '../core/cluster/init-requests.js';
import { QuorumSignal } from '../core/cluster/quorum-signal.js';
import { RateShares } from '../core/cluster/rate-shares.js';
import { RequestForwarder } from '../core/forwarding/request-forwarder.js';
import { NodeMonitor } from '../core/health/node-monitor.js';
import { SlowOperations } from '../core/monitoring/slow-operations.js';
import type { Router } from '../core/requests/router.js';
import { KvService } from '../core/service/kv-service.js';
import { clockReporter } from '../core/time/clock-reporter.js';
import { ClusterClock } from '../core/time/cluster-clock.js';
import { UserService } from '../core/users/user-service.js';
import { workerNumberOf } from '../domain/cluster/hosts.js';
import { Holders } from '../domain/holders.js';
import { type MemoryLimits, memoryLimitsFor } from '../domain/memory-limits.js';
import type { Logger } from '../ports/logger.js';
import type { ClusterRuntime } from './cluster.js';
import { NodeHealth, type NodeHealthDependencies } from './node-health.js';
import type { NodeHost } from './node-host.js';
import type { OpenedStore } from './store.js';
import { Subsystems } from './subsystems.js';

/** The default of `maxClockSkewMs`. */
const MAX_CLOCK_SKEW_MS = 2_000;

/** The injected dependencies of a node. All except the logger are optional and default to the real ones. */
export interface NodeDependencies {
  readonly logger: Logger;
  readonly fs?: FileSystem;
  /** The keys of the data directory. Default: those of `encryptionKeyFile` or `encryptionKeyCommand`. */
  readonly encryptionKeys?: EncryptionKeys | undefined;
  readonly clock?: Clock;
  /** Elapsed time that includes suspensions. Default: the system's uptime, or the monotonic time of a given `clock`. */
  readonly uptimeMs?: () => number;
  readonly randomBytes?: (length: number) => Uint8Array;
  /** Source of randomness in [0, 1). */
  readonly random?: () => number;
  readonly executor?: TaskExecutor;
  /** How block cache misses are read. Default: nori-lsm decides by the disk's latency. */
  readonly tableReads?: Pick<LsmOptions, 'diskReads' | 'concurrentReadsMax'>;
  /** Where the node exports telemetry, in addition to serving `/metrics`. Default: nowhere. */
  readonly telemetry?: TelemetryOptions;
  /** Aborts the start, including a replay of the log and any wait for other nodes. */
  readonly signal?: AbortSignal;
  /** Receives a line about the progress of a long replay every few seconds, and one after its end. */
  readonly onProgress?: (message: string) => void;
}

export interface NodeContext extends NodeHealthDependencies {
  readonly host: NodeHost;
  readonly memoryLimits: MemoryLimits;
  readonly holders: Holders;
  /** Source of randomness in [0, 1). */
  readonly random: () => number;
  readonly randomBytes: (length: number) => Uint8Array;
  readonly events: EventHub;
  readonly telemetry: Telemetry | undefined;
  readonly slow: SlowOperations;
  readonly sampler: ActivitySampler;
  /** Serves callers that do not route requests to leaders themselves. */
  readonly forwarder: RequestForwarder;
  readonly admission: Admission;
  readonly users: UserService;
  readonly backup: BackupService;
  readonly rateShares: RateShares;
  readonly quorum: QuorumSignal;
  readonly health: NodeHealth;
}

/** A node that has its data directory. */
export interface NodeWithFiles extends NodeContext {
  /** Encrypts, if the node has keys. */
  readonly fs: FileSystem;
  readonly dir: string;
  readonly dataDir: DataDir;
}

/** A node that has opened its store, and knows the meta state. */
export interface JoinedNode extends NodeWithFiles {
  readonly cluster: ClusterRuntime;
  readonly opened: OpenedStore;
  readonly router: Router;
}

/** Opens nothing. The services refuse requests until the start opens them. */
export const createContext = (host: NodeHost, config: NodeConfig, dependencies: NodeDependencies): NodeContext => {
  const { logger, clock = systemClock, random = Math.random, randomBytes = systemRandomBytes } = dependencies;
  const { nodeId } = config;
  const parts: NodeContext['parts'] = {};
  const nowMs = (): number => time.now() || clock.now();
  const monitor = new NodeMonitor();
  const registry = new MetricRegistry({
    onEvent: (event) => monitor.record(time.status.state === 'agreed' ? event : { ...event, atMs: nowMs() }),
  });
  const events = new EventHub();
  const meter: Meter = events.tap(registry);
  const help = 'Always 1. The labels hold the NoriKV and Node.js versions.';
  meter.gauge('norikv_build_info', { version, nodejs: process.version }, { help }).set(1);
  const reportClock = clockReporter(meter, logger);
  const time: ClusterClock = new ClusterClock({
    nodeId,
    clock,
    uptimeMs: dependencies.uptimeMs ?? (clock === systemClock ? () => 1000 * uptime() : undefined),
    maxSkewMs: config.maxClockSkewMs ?? MAX_CLOCK_SKEW_MS,
    members: () => parts.cluster?.members ?? [],
    calls: () => parts.cluster?.calls,
    onStatus: (status) => {
      reportClock(status);
      parts.opened?.log.setLeaderEligible(status.state !== 'skewed');
    },
  });
  const telemetry = host.telemetry?.(dependencies.telemetry ?? {}, { nodeId, version, registry, clock, logger });
  const shardOf = (key: Uint8Array): number | undefined => parts.router?.shardOf(key);
  const slow = new SlowOperations({ slowMs: config.slowOperationMs ?? 0, clock, meter, logger, shardOf });
  const init = new InitRequests(clock);
  const service = new KvService({
    clock,
    init,
    status: () => health.status(),
    cluster: () => health.clusterMap(),
    timeMs: () => (time.isConfirmed() ? time.now() : 0),
    featureLevel: () => parts.cluster?.meta.state.level ?? 0,
  });
  const workers: NodeContext['workers'] = () => host.link?.workers();
  const memory = host.memory && shareOfWorker(host.memory(), config.workers);
  const sizeBytes = memory ? sizeForLimits(memory, config.memoryBudgetBytes) : Number.POSITIVE_INFINITY;
  const memoryLimits = { ...memoryLimitsFor(sizeBytes), ...host.limits };
  const users = new UserService(clock, nowMs);
  const holders = new Holders(() => users.table.users);
  const basics = { host, config, version, clock, random, randomBytes, time, nowMs, workers };
  const node = {
    ...basics,
    memory,
    memoryLimits,
    holders,
    logger,
    meter,
    registry,
    events,
    monitor,
    telemetry,
    slow,
    sampler: new ActivitySampler(clock, random),
    service,
    init,
    parts,
    subsystems: new Subsystems(),
    forwarder: new RequestForwarder(service, clock, meter, memoryLimits),
    admission: new Admission(memoryLimits, clock, meter, logger, holders),
    users,
    backup: new BackupService(nodeId),
    rateShares: new RateShares(clock, workerNumberOf(nodeId), workers),
    quorum: new QuorumSignal(),
    restartCheck: host.link?.restartCheck ?? host.restartWatcher,
  };
  const health: NodeHealth = new NodeHealth(node);
  return { ...node, health };
};

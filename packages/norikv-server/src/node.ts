// The composition root: starts and stops a node. wiring/store.ts assembles its store, and wiring/cluster.ts its gossip,
// meta group and peer transport.

import { randomBytes as systemRandomBytes } from 'node:crypto';
import {
  type Clock,
  type EncryptionKeys,
  encryptedFileSystem,
  type FileSystem,
  nodeFileSystem,
  systemClock,
} from 'nori-io';
import type { LsmOptions, TaskExecutor } from 'nori-lsm';
import { type Meter, MetricRegistry, type VizEvent } from 'nori-observe';
import { loadKeyHasher } from 'norikv-protocol';
import { version as VERSION } from '../package.json';
import { EventHub } from './adapters/http/event-hub.js';
import type { WorkerLink } from './adapters/process/worker-link.js';
import type { RestartWatcher } from './adapters/restart/restart-watcher.js';
import { AtomicFile } from './adapters/storage/atomic-file.js';
import { type DataDir, findDataDir, openDataDir } from './adapters/storage/data-dir.js';
import { KeySurvey } from './adapters/storage/key-survey.js';
import { loadNodeKeys } from './adapters/storage/node-keys.js';
import { Telemetry, type TelemetryOptions } from './adapters/telemetry/telemetry.js';
import { ConfigError } from './config/config-error.js';
import type { NodeConfig } from './config/node-config.js';
import { shown } from './config/text.js';
import { BackupService } from './core/backup/backup-service.js';
import { RateShares } from './core/cluster/rate-shares.js';
import { ForwardedRequestHandler } from './core/forwarding/forwarded-request-handler.js';
import { RequestForwarder } from './core/forwarding/request-forwarder.js';
import { LockService } from './core/locks/lock-service.js';
import { encodeReport } from './core/monitoring/cluster-watcher.js';
import { EncryptionMonitor } from './core/monitoring/encryption-monitor.js';
import { NodeMonitor } from './core/monitoring/node-monitor.js';
import { SlowOperations } from './core/monitoring/slow-operations.js';
import { Router } from './core/requests/router.js';
import { serveReadIndexes } from './core/scan/read-index-server.js';
import { ScanPartServer } from './core/scan/scan-part.js';
import { KvService } from './core/service/kv-service.js';
import { clockReporter } from './core/time/clock-reporter.js';
import { ClusterClock } from './core/time/cluster-clock.js';
import { UserService } from './core/users/user-service.js';
import { workerNumberOf } from './domain/cluster/hosts.js';
import { toHex } from './domain/codec/hex.js';
import { encodeClockReading } from './domain/peer-calls/clock-reading.js';
import { asStartupError, type StartupError } from './domain/startup-error.js';
import type { Logger } from './ports/logger.js';
import { PEER_METHOD } from './ports/peer-calls.js';
import type { RestartCheck } from './ports/restart-check.js';
import { serveBackups } from './wiring/backup.js';
import { ClusterRuntime } from './wiring/cluster.js';
import { withinFileLimit } from './wiring/file-limit.js';
import { reportFullDisks } from './wiring/full-disks.js';
import { serveIntegrity } from './wiring/integrity.js';
import { loadSource } from './wiring/leader-placement.js';
import { NodeHealth, type StartedParts } from './wiring/node-health.js';
import type { NodeHost } from './wiring/node-host.js';
import { servePacing } from './wiring/pacing.js';
import { NodeSecurity } from './wiring/security.js';
import { serveSnapshots } from './wiring/snapshots.js';
import { type OpenedStore, openStore } from './wiring/store.js';
import { systemHost } from './wiring/system-host.js';
import { serveTransactions, serveTxnViews } from './wiring/transactions.js';
import { serveWatches } from './wiring/watch.js';

/** Each node shrinks its memtables by a random share up to this, so that nodes do not flush and compact in step. */
const MEMTABLE_SPREAD = 0.25;

/**
 * The time from the start of a shutdown to the end of its flush. Containers are killed after 10 s, and closing files
 * and exiting take a second or two on a busy machine.
 */
const STOP_MS = 7_000;
/** The least time that is left for the flush after the drain. */
const FLUSH_MS = 2_000;
/** The timeout of the last export to a telemetry collector. */
const LAST_TELEMETRY_MS = 500;
/** The default of `maxClockSkewMs`. */
const MAX_CLOCK_SKEW_MS = 2_000;
/** A build output. The relative path holds from both `src` and `dist`. A CommonJS bundle has no `import.meta.url`. */
const DASHBOARD_FILE = import.meta.url === undefined ? undefined : new URL('../dist/dashboard.html', import.meta.url);

/** The injected dependencies of a node. All except the logger are optional and default to the real ones. */
export interface NodeDependencies {
  readonly logger: Logger;
  readonly fs?: FileSystem;
  /** The keys of the data directory. Default: those of `encryptionKeyFile` or `encryptionKeyCommand`. */
  readonly encryptionKeys?: EncryptionKeys | undefined;
  readonly clock?: Clock;
  readonly randomBytes?: (length: number) => Uint8Array;
  /** Source of randomness in [0, 1). */
  readonly random?: () => number;
  readonly executor?: TaskExecutor;
  /** How block cache misses are read. Default: nori-lsm decides by the disk's latency. */
  readonly tableReads?: Pick<LsmOptions, 'diskReads' | 'concurrentReadsMax'>;
  /** Where the node exports telemetry, in addition to serving `/metrics`. Default: nowhere. */
  readonly telemetry?: TelemetryOptions;
  /** Aborts the start, including any wait for other nodes. */
  readonly signal?: AbortSignal;
}

/** A node that has started and serves requests. */
export interface RunningNode {
  readonly nodeId: string;
  /** The RPC port's address, as host:port. */
  readonly rpcAddress: string;
  /** The HTTP port's address, as host:port. */
  readonly httpAddress: string;
  /** Resolves with a fatal error, if one occurs. The caller must then end the process. */
  readonly failed: Promise<Error>;
  /** For an idle node: flushes the memtables and frees memory that only a new load would need. */
  releaseMemory(): Promise<void>;
  /**
   * Transfers leaderships, drains the requests in flight, flushes the memtables and closes the node. Idempotent.
   * @throws StartupError `DATA_DIR_LOST` if the data directory was deleted or moved while the node ran
   */
  stop(reason: string): Promise<void>;
}

/**
 * Starts a node and resolves when it serves. A node that bootstraps a cluster waits for the other initial members.
 * @throws StartupError, ListenError, CredentialsError or ConfigError, with one line for the operator. Everything that
 *   was opened is closed again.
 */
export const startNode = async (config: NodeConfig, dependencies: NodeDependencies): Promise<RunningNode> => {
  if ((config.workers ?? 1) === 1) return startNodeOn(withinFileLimit(systemHost), config, dependencies);
  throw new ConfigError('INVALID_CONFIG', ['workers: only the command `norikv start` can run several; set it to 1']);
};

/** {@link startNode} for `norikv start`, which knows how the node would start again. */
export const startWatchedNode = (
  config: NodeConfig,
  dependencies: NodeDependencies,
  restartWatcher: RestartWatcher,
): Promise<RunningNode> => startNodeOn({ ...withinFileLimit(systemHost), restartWatcher }, config, dependencies);

/** {@link startNode} for one worker of a node, in a process that a supervisor has started. */
export const startWorker = (
  config: NodeConfig,
  dependencies: NodeDependencies,
  link: WorkerLink,
): Promise<RunningNode> => startNodeOn({ ...withinFileLimit(systemHost), link }, config, dependencies);

export interface InspectingHost extends NodeHost {
  /** Lets the simulation's oracles read a node's parts, which appear in `parts` as the start proceeds. */
  inspect?(parts: Readonly<StartedParts>): void;
}

/** {@link startNode} with injected sockets, for the cluster simulation. */
export const startNodeOn = async (
  host: InspectingHost,
  config: NodeConfig,
  dependencies: NodeDependencies,
): Promise<RunningNode> => {
  const node = new NodeLifecycle(host, config, dependencies);
  try {
    return await node.start();
  } catch (error) {
    await node.abandon();
    throw error;
  }
};

type NodeListeners = ReturnType<NodeHost['ports']>;

/** Returns a promise only if the next step must wait for it. */
type TeardownStep = (() => Promise<unknown> | undefined) | (() => void);

/**
 * One node, from start to stop. The start has these steps:
 *
 * 1. Load the credentials, if the node uses TLS, and its encryption keys. Check and lock the data directory.
 * 2. Open the listeners. They serve liveness probes from now on, but no data until step 7.
 * 3. Start gossip, and bootstrap, find or rejoin the cluster (`ClusterRuntime.open`).
 * 4. Open the store and replay its log.
 * 5. Join the meta group if the node is new, and wait for the meta state (`ClusterRuntime.start`).
 * 6. Compare the clock with those of the other members.
 * 7. Open the service and enable forwarding.
 *
 * A graceful stop and a failed start run the same list, `#teardownSteps`. A new subsystem adds its `close` there.
 */
class NodeLifecycle {
  readonly #host: NodeHost;
  readonly #config: NodeConfig;
  readonly #logger: Logger;
  /** Encrypts from step 1 on, if the node has keys. */
  #fs: FileSystem;
  readonly #clock: Clock;
  readonly #random: () => number;
  readonly #randomBytes: (length: number) => Uint8Array;
  readonly #executor: TaskExecutor | undefined;
  readonly #tableReads: NodeDependencies['tableReads'];
  readonly #signal: AbortSignal;
  readonly #monitor = new NodeMonitor();
  readonly #registry = new MetricRegistry({ onEvent: (event) => this.#monitor.record(this.#restamp(event)) });
  readonly #events = new EventHub();
  readonly #meter: Meter;
  readonly #telemetry: Telemetry;
  readonly #slow: SlowOperations;
  readonly #time: ClusterClock;
  readonly #service: KvService;
  /** Serves callers that do not route requests to leaders themselves. */
  readonly #forwarder: RequestForwarder;
  readonly #users: UserService;
  readonly #backup: BackupService;
  #locks: LockService | undefined;
  #dataDir: DataDir | undefined;
  #keySurvey: KeySurvey | undefined;
  #listeners: NodeListeners | undefined;
  #stopProcessMetrics: (() => void) | undefined;
  readonly #parts: StartedParts = {};
  readonly #health: NodeHealth;
  readonly #rateShares: RateShares;
  #stopping: Promise<void> | undefined;
  #fail!: (error: Error) => void;
  readonly #failed = new Promise<Error>((resolve) => {
    this.#fail = resolve;
  });

  constructor(host: InspectingHost, config: NodeConfig, dependencies: NodeDependencies) {
    this.#host = host;
    host.inspect?.(this.#parts);
    this.#config = config;
    this.#logger = dependencies.logger;
    this.#fs = encryptedFileSystem(dependencies.fs ?? nodeFileSystem, dependencies.encryptionKeys);
    this.#clock = dependencies.clock ?? systemClock;
    this.#random = dependencies.random ?? Math.random;
    this.#randomBytes = dependencies.randomBytes ?? systemRandomBytes;
    this.#executor = dependencies.executor;
    this.#tableReads = dependencies.tableReads;
    this.#signal = dependencies.signal ?? new AbortController().signal;
    this.#meter = this.#events.tap(this.#registry);
    const build = { version: VERSION, nodejs: process.version };
    this.#meter
      .gauge('norikv_build_info', build, { help: 'Always 1. The labels hold the NoriKV and Node.js versions.' })
      .set(1);
    const { nodeId } = config;
    const reportClock = clockReporter(this.#meter, this.#logger);
    this.#time = new ClusterClock({
      nodeId,
      clock: this.#clock,
      maxSkewMs: config.maxClockSkewMs ?? MAX_CLOCK_SKEW_MS,
      members: () => this.#parts.cluster?.members ?? [],
      calls: () => this.#parts.cluster?.calls,
      onStatus: (status) => {
        reportClock(status);
        this.#parts.opened?.log.setLeaderEligible(status.state !== 'skewed');
      },
    });
    const parts = { nodeId, version: VERSION, registry: this.#registry, clock: this.#clock, logger: this.#logger };
    this.#telemetry = new Telemetry(dependencies.telemetry ?? {}, parts);
    this.#slow = new SlowOperations({
      slowMs: config.slowOperationMs ?? 0,
      clock: this.#clock,
      meter: this.#meter,
      logger: this.#logger,
      shardOf: (key) => this.#parts.router?.shardOf(key),
    });
    this.#service = new KvService({
      clock: this.#clock,
      status: () => this.#health.status(),
      cluster: () => this.#health.clusterMap(),
    });
    this.#forwarder = new RequestForwarder(this.#service, this.#clock, this.#meter);
    this.#users = new UserService(this.#clock, () => this.#nowMs());
    this.#backup = new BackupService(nodeId);
    this.#rateShares = new RateShares(this.#clock, workerNumberOf(nodeId), () => host.link?.workers());
    this.#health = new NodeHealth({
      config,
      version: VERSION,
      clock: this.#clock,
      time: this.#time,
      nowMs: () => this.#nowMs(),
      meter: this.#meter,
      registry: this.#registry,
      logger: this.#logger,
      monitor: this.#monitor,
      service: this.#service,
      readiness: () => this.#listeners?.readiness.verdict(),
      parts: this.#parts,
      restartCheck: this.#restartCheck,
      workers: () => host.link?.workers(),
    });
  }

  async start(): Promise<RunningNode> {
    const { nodeId, dataDir: configuredDir } = this.#config;
    const clock = this.#clock;
    this.#parts.security = await NodeSecurity.open({
      config: this.#config,
      clock,
      meter: this.#meter,
      logger: this.#logger,
    });
    const dir = await findDataDir(this.#fs, configuredDir);
    if (dir !== configuredDir) {
      this.#logger.warn(
        {},
        `The data is in ${shown(dir)}. Stop the node and rename that directory to ${configuredDir}`,
      );
    }
    if (this.#fs.encryption === undefined) {
      const options = { signal: this.#signal, warn: (message: string) => this.#logger.warn({}, message) };
      this.#fs = encryptedFileSystem(this.#fs, await loadNodeKeys(this.#config, this.#fs, dir, options));
    }
    const dataDir = await openDataDir({ fs: this.#fs, dir, nodeId, nowMs: clock.now() });
    this.#dataDir = dataDir;
    this.#monitorKeys(dataDir, dir);
    const listeners = await this.#listen();
    void dataDir.lost.then((error) => this.#onDataDirLost(error, listeners));
    // A fatal error must also end any wait for other nodes.
    const abortOnFailure = new AbortController();
    void this.#failed.then((error) => abortOnFailure.abort(error));
    const signal = AbortSignal.any([this.#signal, abortOnFailure.signal]);
    const cluster = await this.#health.join.during(this.#openCluster(dataDir, listeners, signal));
    this.#parts.cluster = cluster;
    this.#host.restartWatcher?.start(cluster.gossipAddress !== '');
    this.#telemetry.setClusterId(cluster.clusterId);
    const time = this.#time;
    cluster.serve(PEER_METHOD.readClock, async () => encodeClockReading(time.reading()));
    cluster.serveUsers(this.#users);
    const opened = await this.#openStore(dataDir, cluster);
    cluster.fence.attach({
      refuseWrites: (error) => opened.store.refuseWrites(error),
      whenAppended: () => opened.history.whenAppended(Array.from(opened.log.localReplicas(), ({ group }) => group)),
    });
    void opened.log.failed.then((error) => this.#fail(error));
    void cluster.failed.then((error) => this.#fail(error));
    const onViewChange = (): void => {
      time.onMembersChanged();
      this.#service.clusterChanged();
    };
    const load = loadSource(this.#host, this.#registry, opened);
    await this.#health.join.during(cluster.start(opened.log, load, onViewChange, signal));
    reportFullDisks(opened, cluster, clock);
    await time.synchronize();
    servePacing(nodeId, opened.log, cluster);
    if (this.#keySurvey !== undefined) await this.#keySurvey.start();
    await this.#serveIntegrity(dataDir, opened, cluster);
    await this.#serveBackups(dataDir, opened, cluster);
    await this.#serve(opened, cluster);
    this.#stopProcessMetrics = this.#host.watchProcess(this.#registry, dir, (process) => this.#health.sample(process));
    this.#meter.event({ type: 'node.ready', atMs: clock.now(), nodeId });
    return {
      nodeId,
      rpcAddress: listeners.rpcAddress,
      httpAddress: listeners.httpAddress,
      failed: this.#failed,
      releaseMemory: () => opened.store.storage.releaseMemory(),
      stop: () => {
        this.#stopping ??= this.#stop();
        return this.#stopping;
      },
    };
  }

  get #restartCheck(): RestartCheck | undefined {
    return this.#host.link?.restartCheck ?? this.#host.restartWatcher;
  }

  #monitorKeys(dataDir: DataDir, dir: string): void {
    const [fs, clock, logger] = [this.#fs, this.#clock, this.#logger];
    const help = '1 if the node encrypts the files that it writes, otherwise 0.';
    this.#meter.gauge('norikv_encryption_enabled', {}, { help }).set(Number(fs.encryption?.keys.current !== undefined));
    if (fs.encryption === undefined) return;
    const { currentId: currentKeyId, keys } = fs.encryption.keys;
    logger.info({ currentKeyId, keyIds: keys.map(({ id }) => id) }, 'Loaded the encryption keys');
    const survey = new KeySurvey({ fs, dir, dataDir, clock, logger });
    this.#keySurvey = survey;
    this.#parts.encryption = new EncryptionMonitor({
      nodeId: this.#config.nodeId,
      clock,
      meter: this.#meter,
      currentKeyId,
      usage: () => survey.usage(),
      members: () => this.#health.clusterMap().nodes,
      calls: () => this.#parts.cluster?.calls,
    });
  }

  /** Writes to a lost directory cannot be recovered, so stop accepting and acknowledging requests at once. */
  #onDataDirLost(error: StartupError, listeners: NodeListeners): void {
    this.#fail(error);
    void listeners.drain(0);
  }

  /** Closes what a failed start had opened. It ignores errors, because the caller reports that of the start. */
  async abandon(): Promise<void> {
    for (const step of this.#teardownSteps(false)) {
      try {
        await step();
      } catch {}
    }
  }

  async #stop(): Promise<void> {
    this.#meter.event({ type: 'node.draining', atMs: this.#clock.now(), nodeId: this.#config.nodeId });
    for (const step of this.#teardownSteps(true)) {
      const closing = step();
      if (closing !== undefined) await closing;
    }
  }

  /**
   * Everything that a node closes, in order. A step skips a part that the start has not reached.
   * @param isGraceful false after a failed start, which does not transfer leaderships, drain, leave gossip or flush
   */
  #teardownSteps(isGraceful: boolean): readonly TeardownStep[] {
    const { security, cluster, opened, integrity, backups, watches } = this.#parts;
    const { drainTimeoutMs } = this.#config;
    const untilMs = this.#clock.monotonic() + Math.max(STOP_MS, drainTimeoutMs + FLUSH_MS);
    const ifGraceful = (step: TeardownStep): TeardownStep[] => (isGraceful ? [step] : []);
    let backgroundClosed: Promise<unknown> | undefined;
    return [
      () => this.#stopProcessMetrics?.(),
      () => this.#host.restartWatcher?.close(),
      () => security?.credentials.close(),
      () => {
        // These may wait for the disk, which must not delay the leadership transfers.
        backgroundClosed = Promise.all([integrity?.close(), backups?.close()]);
        return isGraceful ? undefined : backgroundClosed;
      },
      () => watches?.service.close(),
      // Before the drain, so that the listeners can still redirect clients to the new leaders.
      ...ifGraceful(() => opened && this.#transferLeaderships(opened)),
      () => this.#locks?.close(),
      () => this.#parts.txns?.close(),
      () => this.#forwarder.polls.close(),
      () => (isGraceful ? this.#listeners?.drain(drainTimeoutMs) : this.#listeners?.close()),
      ...ifGraceful(() => this.#host.link?.drained()),
      () => watches?.server.close(),
      () => this.#parts.txnViews?.close(),
      () => this.#parts.snapshots?.stop(),
      ...ifGraceful(() => cluster?.leave()),
      ...ifGraceful(() => backgroundClosed),
      () => opened && (isGraceful ? this.#flushAndClose(opened, untilMs) : opened.store.close({ flush: false })),
      () => this.#keySurvey?.close(),
      () => this.#time.close(),
      () => cluster?.close(),
      () => this.#telemetry.stop(LAST_TELEMETRY_MS),
      async () => {
        try {
          if (isGraceful) await this.#dataDir?.assertNotLost();
        } finally {
          await this.#dataDir?.lock.release();
        }
      },
    ];
  }

  async #transferLeaderships({ log }: OpenedStore): Promise<void> {
    const transfers = await log.transferLeaderships();
    if (transfers.handedOver > 0) this.#logger.info({ ...transfers }, 'Transferred leadership to other nodes');
  }

  async #flushAndClose({ store }: OpenedStore, untilMs: number): Promise<void> {
    const unflushed = await store.close({ flush: true, timeoutMs: Math.max(0, untilMs - this.#clock.monotonic()) });
    if (unflushed !== undefined) {
      this.#logger.warn({ err: unflushed }, 'Memtables were not flushed. The next start replays the log');
    }
  }

  /** The listeners open before the cluster, because they serve liveness probes and gossip needs their addresses. */
  async #listen(): Promise<NodeListeners> {
    const { link } = this.#host;
    const listeners = this.#host.ports({
      link,
      restartCheck: this.#restartCheck,
      config: this.#config,
      node: this.#service,
      forwarder: this.#forwarder,
      users: this.#users,
      backup: this.#backup,
      clock: this.#clock,
      meter: this.#meter,
      registry: this.#registry,
      events: this.#events,
      watch: this.#health.watcher,
      contention: async () => this.#parts.txns?.contention.survey() ?? { keys: [], missing: [this.#config.nodeId] },
      dashboardFile: DASHBOARD_FILE,
      logger: this.#logger,
      tracing: this.#telemetry.tracing,
      slow: this.#slow,
      tls: this.#parts.security?.frontEnd,
      credentials: this.#parts.security?.credentials,
    });
    this.#listeners = listeners;
    await listeners.listen();
    link?.attach({
      report: () => ({ ...this.#health.workerReport(), sending: this.#rateShares.sending }),
      metrics: () => this.#registry.snapshot(),
      flush: () => this.#service.flush(),
      room: (port) => this.#host.connectionRoom?.(port) ?? Number.POSITIVE_INFINITY,
      adopt: (port, socket) => listeners.adopt(port, socket),
    });
    return listeners;
  }

  #openCluster(dataDir: DataDir, listeners: NodeListeners, signal: AbortSignal): Promise<ClusterRuntime> {
    return ClusterRuntime.open({
      host: this.#host,
      config: this.#config,
      fs: this.#fs,
      clock: this.#clock,
      random: this.#random,
      meter: this.#meter,
      logger: this.#logger,
      dataDir,
      credentials: this.#parts.security?.credentials,
      rpcAddress: listeners.rpcAddress,
      httpAddress: listeners.httpAddress,
      version: VERSION,
      newClusterId: () => toHex(this.#randomBytes(16)),
      newStartId: () => toHex(this.#randomBytes(4)),
      signal,
      onPeerConnected: () => this.#time.onPeerConnected(),
    });
  }

  /** Opens the store and logs what the replay found. */
  async #openStore(dataDir: DataDir, cluster: ClusterRuntime): Promise<OpenedStore> {
    const { nodeId, memtableBytes, blockCacheBytes, logSegmentBytes, ballastBytes, fsync } = this.#config;
    const { pinnedAllowanceBytes } = this.#config;
    this.#health.watchMemoryBudget();
    const dirs = await dataDir.store();
    const settings = {
      nodeId,
      clusterId: cluster.clusterId,
      raftDir: dirs.raft,
      tablesDir: dirs.tables,
      snapshotsDir: dirs.snapshots,
      memtableBytes: this.#ownMemtableBytes(memtableBytes),
      blockCacheBytes,
      tableMemoryBytes: pinnedAllowanceBytes === undefined ? undefined : blockCacheBytes + pinnedAllowanceBytes,
      pageCacheBytes: this.#config.pageCacheBytes,
      logSegmentBytes,
      historyBytes: this.#config.historyBytes,
      snapshotBytesPerSecond: this.#config.snapshotBytesPerSecond,
      snapshotRateShare: () => this.#rateShares.use('snapshot'),
      anchorsPath: dirs.timeAnchors,
      ballastPath: dirs.ballast,
      ballastBytes,
      fsync,
      pacingFloorPercent: this.#config.pacingFloorPercent,
      hasGroupPerShard: dataDir.identity?.groups === undefined,
    };
    const environment = {
      fs: this.#fs,
      clock: this.#clock,
      time: this.#time,
      meter: this.#meter,
      logger: this.#logger,
      random: this.#random,
      executor: this.#executor,
      tableReads: { ...this.#host.tableLimits, ...this.#tableReads },
    };
    let opened: OpenedStore;
    try {
      opened = await openStore(settings, environment, cluster.storeDependencies());
    } catch (error) {
      throw asStartupError(this.#config.dataDir, error);
    }
    this.#parts.opened = opened;
    const { groups, entriesReplayed, cut } = opened.report;
    if (cut !== undefined) {
      this.#logger.warn(
        { ...cut },
        'The log ended in a torn record, as after a power loss. ' +
          `Truncated ${cut.bytes} bytes from ${cut.file} at offset ${cut.offset}. No acknowledged write was lost`,
      );
    }
    this.#logger.info({ groups, entriesReplayed, shards: this.#health.activeShards() }, 'Opened the store');
    return opened;
  }

  #ownMemtableBytes(bytes: number): number {
    return Math.floor((bytes * (1 - MEMTABLE_SPREAD * this.#random())) / 4096) * 4096;
  }

  async #serveIntegrity(dataDir: DataDir, opened: OpenedStore, cluster: ClusterRuntime): Promise<void> {
    this.#parts.integrity = await serveIntegrity({
      config: this.#config,
      opened,
      cluster,
      rateShare: () => this.#rateShares.use('repair'),
      checkFile: new AtomicFile(this.#fs, (await dataDir.store()).lastCheck),
      clock: this.#clock,
      nowMs: () => this.#nowMs(),
      random: this.#random,
      meter: this.#meter,
      logger: this.#logger,
    });
  }

  async #serveBackups(dataDir: DataDir, opened: OpenedStore, cluster: ClusterRuntime): Promise<void> {
    this.#parts.backups = await serveBackups(this.#backup, {
      opened,
      cluster,
      users: this.#users,
      fs: this.#fs,
      clientP99Ms: () => this.#monitor.clientP99Ms,
      lastBackupPath: (await dataDir.store()).lastBackup,
      createdAtMs: dataDir.identity?.createdAtMs ?? this.#nowMs(),
      clock: this.#clock,
      time: this.#time,
      nowMs: () => this.#nowMs(),
      meter: this.#meter,
      logger: this.#logger,
    });
  }

  async #serve(opened: OpenedStore, cluster: ClusterRuntime): Promise<void> {
    const { store } = opened;
    const router = new Router(await loadKeyHasher(), cluster.groupOfShard);
    this.#parts.router = router;
    const { peers } = cluster;
    const parts = new ScanPartServer({ router, store, peers, clock: this.#clock });
    cluster.serve(PEER_METHOD.scanPart, (body) => parts.handle(body));
    cluster.serve(PEER_METHOD.readIndexes, (body) => serveReadIndexes(body, { store, clock: this.#clock }));
    const forwarded = new ForwardedRequestHandler(this.#service, this.#clock, this.#telemetry.tracing, this.#slow);
    cluster.serve(PEER_METHOD.forward, (body) => forwarded.handle(body));
    cluster.serve(PEER_METHOD.report, async (body) => {
      const { sinceMs } = JSON.parse(new TextDecoder().decode(body)) as { readonly sinceMs: number };
      return encodeReport(this.#health.report(sinceMs));
    });
    const forwarder = this.#forwarder;
    const watches = serveWatches({ opened, cluster, router, forwarder, clock: this.#clock, meter: this.#meter });
    this.#parts.watches = watches;
    const { level } = cluster.storeDependencies();
    this.#locks = new LockService({ store, clock: this.#clock, meter: this.#meter, features: cluster.features, level });
    this.#parts.txns = serveTransactions({
      opened,
      cluster,
      node: this.#service,
      clock: this.#clock,
      meter: this.#meter,
    });
    this.#parts.txnViews = serveTxnViews({
      opened,
      cluster,
      router,
      forwarder,
      node: this.#service,
      txns: this.#parts.txns,
      clock: this.#clock,
      meter: this.#meter,
      randomBytes: this.#randomBytes,
    });
    this.#parts.snapshots = serveSnapshots({
      config: this.#config,
      opened,
      cluster,
      router,
      cuts: this.#parts.backups!.cuts,
      clock: this.#clock,
      nowMs: () => this.#nowMs(),
      newId: () => toHex(this.#randomBytes(12)),
      meter: this.#meter,
      logger: this.#logger,
    });
    this.#service.open({
      router,
      store,
      peers,
      features: cluster.features,
      snapshots: this.#parts.snapshots,
      locks: this.#locks,
      transactionViews: this.#parts.txnViews,
      crossGroup: this.#parts.txns,
      forwardTxn: (request) => forwarder.txn(request),
      watch: (query) => watches.service.open(query),
      decommission: (nodeId, isLeaving) => cluster.decommission(nodeId, isLeaving),
      check: this.#parts.integrity!.check,
    });
    this.#forwarder.connect(peers, { groupOf: (key) => router.groupOf(key), randomBytes: this.#randomBytes });
  }

  /** The time of reports and history: the cluster's, so that a skewed clock does not scramble them. */
  #nowMs(): number {
    return this.#time.now() || this.#clock.now();
  }

  #restamp(event: VizEvent): VizEvent {
    return this.#time.status.state === 'agreed' ? event : { ...event, atMs: this.#nowMs() };
  }
}

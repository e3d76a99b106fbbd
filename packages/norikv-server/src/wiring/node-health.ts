import type { Clock } from 'nori-io';
import type { Meter, MetricRegistry } from 'nori-observe';
import { cacheMetrics, watchBudget } from '../adapters/telemetry/memory-monitor.js';
import {
  type ProcessSample,
  readFeatureLevel,
  readHealthCounters,
  readTotals,
} from '../adapters/telemetry/monitoring-input.js';
import { machineMemory } from '../config/machine-memory.js';
import type { ProcessMemory } from '../config/memory-budget.js';
import type { NodeConfig } from '../config/node-config.js';
import { INIT_ADVICE, type InitRequests, MOUNT_ADVICE, NO_CLUSTER } from '../core/cluster/init-requests.js';
import { SelfChecks } from '../core/health/checks/self-checks.js';
import { ClusterHealth } from '../core/health/cluster-health.js';
import { NOT_ENCRYPTED } from '../core/health/encryption-monitor.js';
import { healthGauges } from '../core/health/health-gauges.js';
import type { Refusal } from '../core/health/health-input.js';
import { JoinMonitor } from '../core/health/join-monitor.js';
import { memoryGauges } from '../core/health/memory-gauges.js';
import type { NodeMonitor } from '../core/health/node-monitor.js';
import { encodeJson, PeerFacts, type ReportRequest } from '../core/health/peer-facts.js';
import { ClusterWatcher } from '../core/health/reports/cluster-watcher.js';
import { withoutConsequences } from '../core/health/reports/combined-problems.js';
import { problemsOf } from '../core/health/reports/problem-lists.js';
import { namesOf } from '../core/health/reports/problem-texts.js';
import { ReplayMonitor } from '../core/monitoring/replay-monitor.js';
import type { Router } from '../core/requests/router.js';
import type { KvService } from '../core/service/kv-service.js';
import type { ClusterClock } from '../core/time/cluster-clock.js';
import { type GroupId, META_GROUP, SHARD_COUNT } from '../domain/cluster/groups.js';
import { hostOf, type MemberId, workerNumberOf } from '../domain/cluster/hosts.js';
import { shardBounds } from '../domain/cluster/shard-bounds.js';
import { hexToBytes } from '../domain/codec/hex.js';
import type { MemberFacts } from '../ports/health.js';
import type { ClusterSnapshot, NodeStatus } from '../ports/kv.js';
import type { Logger } from '../ports/logger.js';
import type { NodeReport } from '../ports/monitoring.js';
import type { RestartCheck } from '../ports/restart-check.js';
import type { WorkerInfo, WorkerReport } from '../ports/workers.js';
import type { ClusterRuntime } from './cluster.js';
import type { NodeListeners } from './node-host.js';
import { isDiskFull, type OpenedStore } from './store.js';
import type { Subsystems } from './subsystems.js';

/** Problems whose cause no other component logs. */
const LOGGED_PROBLEMS: readonly string[] = [
  'DISK_STALLED',
  'MEMORY_LOW',
  'DEDUP_MEMORY_LOW',
  'LIMIT_NEAR',
  'OVERLOADED',
  'LEADER_UNREACHABLE',
  'UDP_BLOCKED',
  'KEYS_LOCKED',
  'KEY_CONTENDED',
  'RESTART_BLOCKED',
  'PREDECESSOR_RUNNING',
  'CERTIFICATE_LACKS_HOST',
];

/** A smaller backlog is ordinary replication delay under load. */
const BEHIND_BYTES = 16 * 2 ** 20;

/** The parts that most subsystems build on. They appear during the start. */
export interface CoreParts {
  listeners?: NodeListeners;
  cluster?: ClusterRuntime;
  opened?: OpenedStore;
  router?: Router;
}

export interface NodeHealthDependencies {
  readonly config: NodeConfig;
  readonly version: string;
  /** What this worker may use. Undefined: any amount. */
  readonly memory: ProcessMemory | undefined;
  readonly clock: Clock;
  readonly time: ClusterClock;
  /** The time of reports and history: the cluster's, or the node's own while that is unknown. */
  readonly nowMs: () => number;
  readonly meter: Meter;
  readonly registry: MetricRegistry;
  readonly logger: Logger;
  readonly monitor: NodeMonitor;
  readonly service: KvService;
  readonly init: InitRequests;
  readonly parts: CoreParts;
  readonly subsystems: Subsystems;
  readonly restartCheck: RestartCheck | undefined;
  /** Undefined unless the node has a supervisor. */
  readonly workers: () => readonly WorkerInfo[] | undefined;
}

/** Gathers a node's status, readiness, health samples and reports from its parts, at any stage of its start. */
export class NodeHealth {
  readonly peers: PeerFacts;
  readonly cluster: ClusterHealth;
  readonly watcher: ClusterWatcher;
  readonly join: JoinMonitor;
  readonly replay: ReplayMonitor;
  readonly #deps: NodeHealthDependencies;
  readonly #startedMs: number;
  readonly #exportHealth: ReturnType<typeof healthGauges>;
  readonly #exportMemory: ReturnType<typeof memoryGauges>;
  readonly #exportCache: ReturnType<typeof cacheMetrics>;
  readonly #checks = new SelfChecks();
  #hasBeenReady = false;
  /** By ID and start time. It keeps some that have ended, because they may return. */
  #loggedProblems: readonly string[] = [];
  #checkBudget: ReturnType<typeof watchBudget> | undefined;

  constructor(deps: NodeHealthDependencies) {
    const { clock, config, meter, nowMs, parts } = deps;
    this.#deps = deps;
    this.#startedMs = clock.monotonic();
    this.#exportHealth = healthGauges(meter);
    this.#exportMemory = memoryGauges(meter);
    this.#exportCache = cacheMetrics(meter);
    const { nodeId, peerAddr, gossipAddr, peerAdvertise } = config;
    this.join = new JoinMonitor({
      ...deps,
      nodeId,
      peerAdvertise,
      peerPort: peerAddr.port,
      gossipPort: gossipAddr.port,
    });
    this.replay = new ReplayMonitor(deps);
    const common = {
      nodeId,
      clock: { now: nowMs, monotonic: () => clock.monotonic() },
      clusterMap: () => this.clusterMap(),
    };
    const calls = (): ClusterRuntime['calls'] => parts.cluster?.calls;
    this.peers = new PeerFacts({ clock, calls, links: () => parts.cluster?.links?.linked ?? new Map() });
    this.cluster = new ClusterHealth({
      ...common,
      replaceAfterMs: config.replaceAfterMs,
      groupOfShard: () => parts.cluster?.groupOfShard ?? NO_GROUPS,
      leaderZones: () => parts.cluster?.meta.state.topology.leaderZones ?? [],
      own: () => this.#facts(),
      peers: this.peers,
    });
    this.watcher = new ClusterWatcher({
      ...common,
      report: (sinceMs) => this.report(sinceMs),
      state: () => this.cluster.state,
      peers: this.peers,
      reachable: () => calls()?.reachable() ?? [],
    });
  }

  /** Compares the memory settings with the budget, now and in every later sample. */
  watchMemoryBudget(): void {
    const { config, meter, logger } = this.#deps;
    const { memoryBudgetBytes } = config;
    if (memoryBudgetBytes === undefined) return;
    this.#checkBudget = watchBudget({ ...config, memoryBudgetBytes }, machineMemory(), meter, logger);
  }

  /** Runs the health checks, and updates the gauges and the history. Returns whether anything may soon change. */
  sample(process: ProcessSample): boolean {
    const { clock, config, memory, monitor, registry, restartCheck, service, time } = this.#deps;
    const { cluster, opened, router } = this.#deps.parts;
    const atMs = this.#deps.nowMs();
    const measures = readHealthCounters(registry, service.writes, process.lateMs);
    cluster?.sample();
    const storage = opened?.store.storage;
    if (storage !== undefined) {
      const cache = storage.cacheStats();
      this.#exportCache(cache);
      this.#checkBudget?.(cache.pinnedBytes);
    }
    const clusterMap = this.clusterMap();
    const input = {
      atMs,
      monotonicMs: clock.monotonic(),
      nodes: clusterMap.nodes,
      factor: clusterMap.replicationFactor,
      lags: opened?.log.health.peerLag() ?? [],
      troubledCopies: opened?.log.health.troubledCopies(),
      clock: time.status,
      fitness: cluster?.fitness,
      refusal: this.#refusal(),
      isDiskFull: opened !== undefined && isDiskFull(opened),
      diskStalledMs: opened?.log.health.diskStalledMs ?? 0,
      cutOffFrom: cluster?.contact?.cutOffFrom ?? [],
      udpBlocked: cluster?.udpBlocked ?? [],
      replacedBy: cluster?.replacement.replacedBy,
      predecessors: cluster?.succession?.predecessors,
      measures,
      restart: restartCheck?.report.obstacles.filter(({ isTentative }) => !isTentative),
      groupCount: router?.groupCount,
      workers: this.#deps.workers(),
      connections: process.connections,
      cpu: process.cpu,
      memory: memory && { ...memory, residentBytes: process.memoryBytes, heapUsedBytes: process.heapUsedBytes ?? 0 },
      ...this.#deps.subsystems.gather('sample'),
    };
    this.#checks.sample(input);
    const state = this.cluster.refresh();
    this.peers.exchange(state.facts.reports.get(config.nodeId)!);
    this.#exportHealth(input, state);
    this.#exportMemory(input);
    const host = hostOf(config.nodeId);
    const problems = problemsOf(state, host);
    monitor.sample(input, readTotals(registry, measures, process, atMs), state.facts, withoutConsequences(problems));
    this.#log(problems.filter(({ code, nodeIds }) => LOGGED_PROBLEMS.includes(code) && nodeIds.includes(host)));
    return problems.length > 0 || state.starts.size > 0;
  }

  #facts(): MemberFacts {
    const { cluster, opened, listeners } = this.#deps.parts;
    const { ready } = listeners?.readiness.verdict() ?? this.readiness();
    const isStopping = listeners?.readiness.draining ?? false;
    const cause = this.#refusal()?.cause;
    this.#hasBeenReady ||= ready;
    // A node that has just started needs a moment to find the leader of the meta group.
    const isPassing = cause === undefined || cause === 'logCheck' || (cause === 'majority' && !this.#hasBeenReady);
    const isCatchingUp = !isStopping && this.#whyNotReady() !== undefined && isPassing && !this.#diskOrLinkFault();
    const findings = [...this.join.findings, ...this.#checks.findings];
    const own = {
      uptimeMs: this.#deps.clock.monotonic() - this.#startedMs,
      ready,
      isCatchingUp,
      isStopping,
      findings,
      encryption: NOT_ENCRYPTED,
      ...this.#deps.subsystems.gather('facts'),
    };
    if (cluster === undefined || opened === undefined) return own;
    const { log } = opened;
    const leaderless = new Set(cluster.contact?.leaderless);
    return {
      ...own,
      votingShards: shardBounds(cluster.groupOfShard, (group) => log.health.votesIn(group)),
      damagedShards: shardBounds(cluster.groupOfShard, (group) => log.control(group)?.isDamaged === true),
      leaderlessShards: shardBounds(cluster.groupOfShard, (group) => leaderless.has(group)),
      unlinkedMembers: cluster.links?.unlinked,
      absences: this.cluster.absences,
      behind: log.health
        .peerLag()
        .filter(({ bytes, isLate, isPaced, isAbandoned }) => bytes >= BEHIND_BYTES || isLate || isPaced || isAbandoned)
        .map(({ nodeId, bytes, isPaced }) => ({ peer: nodeId, bytes, isPaced })),
      snapshots: log.health.snapshotBacklogs(),
    };
  }

  /** Serves the `report` peer call. */
  serveReport(body: Uint8Array, from: MemberId): Uint8Array {
    const request = JSON.parse(new TextDecoder().decode(body)) as ReportRequest;
    const facts = this.#facts();
    this.peers.onCall(from, request, facts);
    return encodeJson(request.facts === undefined ? this.report(request.sinceMs) : facts);
  }

  #log(problems: NodeStatus['problems']): void {
    const { logger } = this.#deps;
    for (const { id, code, sinceMs, message, advice } of problems) {
      if (!this.#loggedProblems.includes(`${id} ${sinceMs}`)) logger.warn({ code }, `${message} ${advice}`);
    }
    const ids = problems.map(({ id, sinceMs }) => `${id} ${sinceMs}`);
    this.#loggedProblems = [...new Set([...ids, ...this.#loggedProblems])].slice(
      0,
      ids.length + LOGGED_PROBLEMS.length,
    );
  }

  recordSplit(groupCount: number): void {
    this.#deps.monitor.recordSplit(groupCount, this.#deps.nowMs());
  }

  /** @param sinceMs older samples and events are omitted */
  report(sinceMs: number): NodeReport {
    const { monitor, nowMs, parts, registry, subsystems } = this.#deps;
    const status = this.status();
    const report = monitor.report(status, this.clusterMap(), nowMs(), sinceMs);
    return {
      ...report,
      // Readiness as clients see it also covers a drain and access control.
      ...parts.listeners?.readiness.verdict(),
      ...subsystems.gather('report'),
      featureLevel: readFeatureLevel(registry),
    };
  }

  /** What this worker tells its supervisor. */
  workerReport(): WorkerReport {
    const { config, parts } = this.#deps;
    const { cluster, opened } = parts;
    const { workers: _, ...status } = this.status();
    const isLed = ({ group }: { readonly group: GroupId }): boolean =>
      group !== META_GROUP && opened!.log.leaderOf(group)?.nodeId === config.nodeId;
    return {
      status: { ...status, ...parts.listeners?.readiness.verdict() },
      rpcAddress: this.clusterMap().stores.find(({ nodeId }) => nodeId === config.nodeId)?.address ?? '',
      gossipAddress: cluster?.gossipAddress ?? '',
      leads: [...(opened?.log.localReplicas() ?? [])].filter(isLed).length,
      admission: cluster?.workerAdmission,
      replay: this.replay.progress,
    };
  }

  status(): NodeStatus {
    const { clock, config, version } = this.#deps;
    const { cluster, opened, router } = this.#deps.parts;
    return {
      nodeId: config.nodeId,
      version,
      uptimeMs: Math.floor(clock.monotonic() - this.#startedMs),
      ...this.readiness(),
      problems: problemsOf(this.cluster.state, hostOf(config.nodeId)),
      facts: this.#facts(),
      clusterId: hexToBytes(cluster?.clusterId ?? ''),
      featureLevel: cluster?.featureLevel,
      shardCount: SHARD_COUNT,
      activeShards: this.activeShards(),
      groupCount: router?.groupCount ?? 0,
      activeGroups: [...(opened?.store.activeGroups() ?? [])].length,
      storage: opened?.store.storage.stats() ?? NO_STORAGE,
      log: opened?.log.stats() ?? { segments: 0, bytes: 0 },
      encryption: NOT_ENCRYPTED,
      ...this.#deps.subsystems.gather('status'),
    };
  }

  readiness(): Pick<NodeStatus, 'ready' | 'reasons' | 'worker' | 'workers'> {
    const reason = this.#whyNotReady();
    const workers = this.#deps.workers();
    return {
      ready: reason === undefined,
      reasons: reason === undefined ? [] : [reason],
      ...(workers !== undefined && { worker: workerNumberOf(this.#deps.config.nodeId), workers }),
    };
  }

  /** The number of shards whose groups have state on this node. */
  activeShards(): number {
    const { cluster, opened } = this.#deps.parts;
    const bounds = shardBounds(cluster?.groupOfShard ?? NO_GROUPS, (group) => opened?.store.isActive(group) === true);
    return bounds.reduce((sum, bound, at) => (at % 2 === 0 ? sum - bound : sum + bound), 0);
  }

  clusterMap(): ClusterSnapshot {
    return this.#deps.parts.cluster?.clusterMap() ?? EMPTY_MAP;
  }

  #refusal(): Refusal | undefined {
    const { cluster, opened } = this.#deps.parts;
    const reason = cluster?.fence.refusal ?? opened?.store.refusal;
    const own: Refusal | undefined =
      reason === undefined ? undefined : { cause: cluster?.fence.isActive ? 'fence' : 'store', reason };
    // Either fault can also cost the node its meta leader, and is the better explanation.
    return own ?? (this.#diskOrLinkFault() === undefined ? cluster?.lastingRefusal : undefined);
  }

  #diskOrLinkFault(): string | undefined {
    const { cluster, opened } = this.#deps.parts;
    if (opened?.log.health.diskStalledMs) return "The node's disk is stalled: a write to the log does not complete";
    const members = cluster?.contact?.cutOffFrom ?? [];
    return members.length === 0
      ? undefined
      : `The node cannot reach the leaders of some Raft groups: it has no working peer link with ${namesOf(members)}`;
  }

  #whyNotReady(): string | undefined {
    const { cluster, opened } = this.#deps.parts;
    const { progress } = this.replay;
    if (progress !== undefined) return progress;
    if (this.#deps.init.wait !== undefined) return `${NO_CLUSTER}. ${INIT_ADVICE}`;
    if (opened === undefined || cluster === undefined) {
      const advice = this.#deps.init.hasStartedEmpty ? `. ${MOUNT_ADVICE}` : '';
      return `The node is starting and does not belong to a cluster yet${advice}`;
    }
    const refusal = this.#refusal()?.reason ?? this.#diskOrLinkFault();
    if (refusal !== undefined) return refusal;
    if (!this.#deps.service.isOpen) return 'The node is starting';
    if (cluster.isReplacing) return 'The node is copying the data of the node that it replaces, and does not vote yet';
    if (opened.store.storage.snapshots.emptied.size > 0) return 'The node is replacing its data with a snapshot';
    if (opened.log.health.catchingUp > 0) return 'The node is catching up with the leaders of its Raft groups';
    return cluster.contact?.isConnecting ? 'The node is connecting to the other nodes' : undefined;
  }
}

const NO_GROUPS = new Uint16Array(0);

const NO_STORAGE: NodeStatus['storage'] = {
  memtableBytes: 0,
  memtables: 0,
  tableBytes: 0,
  levelTables: [],
  levelBytes: [],
  blockCacheBytes: 0,
};

const EMPTY_MAP: ClusterSnapshot = {
  clusterId: new Uint8Array(0),
  epoch: 0,
  revision: 0,
  shardCount: SHARD_COUNT,
  replicationFactor: 0,
  nodes: [],
  stores: [],
  shardLeaders: [],
  shardTerms: [],
  replicaCounts: [],
  replicas: [],
};

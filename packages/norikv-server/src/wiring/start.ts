// The composition root: starts and stops a node on any host. Each subsystem is assembled in a file of this folder.

import { loadKeyHasher } from 'norikv-protocol';
import { readWorkDone } from '../adapters/telemetry/monitoring-input.js';
import { type Address, parseAddress } from '../config/address.js';
import type { NodeConfig } from '../config/node-config.js';
import { Router } from '../core/requests/router.js';
import { linkedController } from '../core/time/waiting.js';
import { toHex } from '../domain/codec/hex.js';
import { NodeError } from '../domain/node-error.js';
import { encodeClockReading } from '../domain/peer-calls/clock-reading.js';
import { PEER_METHOD } from '../ports/peer-calls.js';
import { reportFullDisks } from './full-disks.js';
import { loadSource } from './leader-placement.js';
import { createContext, type NodeContext, type NodeDependencies, type NodeWithFiles } from './node-context.js';
import { monitorKeys, openFiles } from './node-files.js';
import type { NodeHost, NodeListeners } from './node-host.js';
import { openNodeStore } from './node-store.js';
import { openCluster } from './open-cluster.js';
import { servePacing } from './pacing.js';
import type { NodeSecurity } from './security.js';
import { type StartedParts, startServices } from './services.js';
import { completeSplit, whenSplit } from './split.js';
import type { Served, Stop } from './subsystems.js';
import { followUsersChange } from './users-change.js';

/** The timeout of the last export to a telemetry collector. */
const LAST_TELEMETRY_MS = 500;
/** All requests are refused by then, so their responses only have to be sent. */
const RESTART_DRAIN_MS = 50;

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
  /** A number that grows whenever the node serves a request or applies a write. */
  workDone(): number;
  /**
   * Transfers leaderships, drains the requests in flight, flushes the memtables and closes the node. Idempotent.
   * @throws StartupError `DATA_DIR_LOST` if the data directory was deleted or moved while the node ran
   */
  stop(reason: string): Promise<void>;
}

export interface InspectingHost extends NodeHost {
  /** Loads the credentials. Only a node without TLS may lack it. @throws ConfigError or CredentialsError */
  security?(node: NodeContext): Promise<Served<NodeSecurity | undefined>>;
  /** Lets the simulation's oracles read a node's parts, which appear in `parts` as the start proceeds. */
  inspect?(parts: Readonly<StartedParts>): void;
}

/** Starts a node with the sockets of `host`, and resolves when it serves. */
export const startNodeOn = async (
  host: InspectingHost,
  config: NodeConfig,
  dependencies: NodeDependencies,
): Promise<RunningNode> => {
  let current = await startLayout(host, { config, dependencies, isRestart: false });
  const stopped = linkedController(dependencies.signal);
  let restarting: Promise<boolean> | undefined;
  // A split happens once, so the node starts again at most once.
  const restart = async (): Promise<Error> => {
    const close = await current.split;
    if (stopped.signal.aborted) return current.failed;
    const started = close().then(async (next) => {
      current = await startLayout(host, { ...next, dependencies: { ...next.dependencies, signal: stopped.signal } });
      return true;
    });
    restarting = started.catch(() => false);
    await started;
    return current.failed;
  };
  const failedRestart = restart().catch((error: Error) => (stopped.signal.aborted ? current.failed : error));
  let stopping: Promise<void> | undefined;
  const stop = async (): Promise<void> => {
    stopped.abort();
    // A start that has failed has closed everything.
    if (restarting === undefined || (await restarting)) await current.stop();
  };
  return {
    nodeId: config.nodeId,
    rpcAddress: current.rpcAddress,
    httpAddress: current.httpAddress,
    failed: Promise.race([current.failed, failedRestart]),
    releaseMemory: () => current.releaseMemory(),
    workDone: () => current.workDone(),
    stop: () => (stopping ??= stop()),
  };
};

interface StartOptions {
  readonly config: NodeConfig;
  readonly dependencies: NodeDependencies;
  /** The node has closed for a split, and starts again in the same process. */
  readonly isRestart: boolean;
}

/** Closes a node for its restart after a split, and resolves with the options of that. */
type CloseForRestart = () => Promise<StartOptions>;

/** A node with one layout of Raft groups. No subsystem ever sees a second one (docs/rules.md, 23). */
interface StartedLayout extends Omit<RunningNode, 'nodeId' | 'stop'> {
  /** Resolves once a split has made this layout obsolete. */
  readonly split: Promise<CloseForRestart>;
  stop(): Promise<void>;
}

const startLayout = async (host: InspectingHost, options: StartOptions): Promise<StartedLayout> => {
  const node = createContext(host, options.config, options.dependencies);
  host.inspect?.(node.parts);
  const started = await start(host, node, options).catch(async (error: unknown) => {
    await node.subsystems.close({ isGraceful: false, sinceMs: node.clock.monotonic() });
    throw error;
  });
  return typeof started === 'function' ? startLayout(host, await started()) : started;
};

/** A port that the system has chosen must stay the same, because others know it. */
const withBoundPort = (given: Address, bound: string): Address =>
  given.port === 0 ? { ...given, port: parseAddress(bound)?.port ?? 0 } : given;

/**
 * The steps of a start:
 *
 * 1. Load the credentials, if the node uses TLS, and its encryption keys. Check and lock the data directory, and
 *    complete a split that has been committed.
 * 2. Open the listeners. They serve liveness probes from now on, but no data until step 7.
 * 3. Start gossip, and bootstrap, find or rejoin the cluster (`openCluster`).
 * 4. Open the store and replay its log, however long that takes. Groups with other voters replay in the background.
 * 5. Join the meta group if the node is new, and wait for the meta state (`ClusterRuntime.start`).
 * 6. Compare the clock with those of the other members.
 * 7. Start the other subsystems, and open the service (`startServices`).
 *
 * Whatever is opened is added to `Subsystems`, whose stages are the order of the teardown.
 * @returns a function instead, if the node has learned of a split before step 7
 */
const start = async (
  host: InspectingHost,
  context: NodeContext,
  options: StartOptions,
): Promise<StartedLayout | CloseForRestart> => {
  const { dependencies, isRestart } = options;
  const { config, clock, time, meter, registry, telemetry, health, subsystems, parts } = context;
  const { nodeId } = config;
  subsystems.add({
    close: { monitors: () => host.restartWatcher?.close(), telemetry: () => telemetry?.stop(LAST_TELEMETRY_MS) },
  });
  const security = host.security && subsystems.add(await host.security(context));
  const node = subsystems.add(await openFiles(context, dependencies));
  await completeSplit(node);
  const keySurvey = subsystems.add(monitorKeys(node));
  const listeners = await listen(node, security);
  const { rpcAddress, httpAddress } = listeners;

  const { promise: failed, resolve: fail } = Promise.withResolvers<Error>();
  void node.dataDir.lost.then((error) => {
    // Writes to a lost directory cannot be recovered, so stop accepting and acknowledging requests at once.
    fail(error);
    void listeners.drain(0);
  });
  // A fatal error must also end the replay, and any wait for other nodes.
  const waits = linkedController(dependencies.signal);
  void failed.then((error) => waits.abort(error));
  const { signal } = waits;

  subsystems.add({ close: { tasks: () => time.close(), directory: () => waits.abort() } });
  const cluster = await health.join.during(
    openCluster({
      ...node,
      credentials: security?.credentials,
      rpcAddress,
      httpAddress,
      newClusterId: () => toHex(node.randomBytes(16)),
      newStartId: () => toHex(node.randomBytes(4)),
      signal,
      isRestart,
      onPeerConnected: () => time.onPeerConnected(),
    }),
  );
  parts.cluster = cluster;
  subsystems.add({
    close: { gossip: ({ isGraceful }) => (isGraceful ? cluster.leave() : undefined), cluster: () => cluster.close() },
  });
  host.restartWatcher?.start(cluster.gossipAddress !== '');
  telemetry?.setClusterId(cluster.clusterId);
  cluster.serve(PEER_METHOD.readClock, async () => encodeClockReading(time.reading()));
  cluster.serveUsers(node.users);

  const opened = subsystems.add(await openNodeStore(node, cluster, { ...dependencies, signal }));
  void opened.log.failed.then(fail);
  void cluster.failed.then(fail);
  const onViewChange = (): void => {
    time.onMembersChanged();
    node.service.clusterChanged();
  };
  // Entries are written only in the formats of the base level.
  const resumeWrites = opened.store.writes.pause();
  await health.join.during(cluster.start(opened.log, loadSource(host, registry, opened), onViewChange, signal));
  resumeWrites();
  reportFullDisks(opened, cluster, clock);
  await time.synchronize();
  subsystems.add(followUsersChange(node, cluster, opened.store));
  servePacing(nodeId, opened.log, cluster);
  await keySurvey?.start();

  const hasher = await loadKeyHasher();
  const closeForRestart: CloseForRestart = async () => {
    const bound = {
      rpcAddr: withBoundPort(config.rpcAddr, rpcAddress),
      httpAddr: withBoundPort(config.httpAddr, httpAddress),
      peerAddr: withBoundPort(config.peerAddr, cluster.peerAddress),
      gossipAddr: withBoundPort(config.gossipAddr, cluster.gossipAddress),
    };
    await subsystems.close({ isGraceful: false, isRestart: true, sinceMs: clock.monotonic() });
    // The file system has the keys, so a key command need not run again.
    const again = { ...dependencies, fs: node.fs, encryptionKeys: undefined };
    return { config: { ...config, ...bound }, dependencies: again, isRestart: true };
  };
  const untilSplit = (): Promise<CloseForRestart> =>
    whenSplit({ ...node, cluster, opened }, signal).then(() => closeForRestart);
  if (cluster.isLayoutOutdated) return untilSplit();

  const router = new Router(hasher, cluster.groupOfShard);
  parts.router = router;
  if (isRestart) health.recordSplit(router.groupCount);
  Object.assign(parts, await startServices({ ...node, cluster, opened, router }, hasher));
  subsystems.add({ close: { sampling: host.watchProcess(registry, node.dir, (process) => health.sample(process)) } });
  await cluster.awaitLevelVerdict(signal);
  meter.event({ type: 'node.ready', atMs: clock.now(), nodeId });

  const stop = (): Promise<void> => {
    meter.event({ type: 'node.draining', atMs: clock.now(), nodeId });
    return subsystems.close({ isGraceful: true, sinceMs: clock.monotonic() });
  };
  return {
    split: untilSplit(),
    rpcAddress,
    httpAddress,
    failed,
    releaseMemory: () => opened.store.storage.releaseMemory(),
    workDone: () => readWorkDone(registry),
    stop,
  };
};

/** The listeners open before the cluster, because they serve liveness probes and gossip needs their addresses. */
const listen = async (node: NodeWithFiles, security: NodeSecurity | undefined): Promise<NodeListeners> => {
  const { host, config, health, service } = node;
  const { link } = host;
  const parts: StartedParts = node.parts;
  const listeners = host.ports({
    ...node,
    link,
    node: service,
    readiness: () => health.readiness(),
    watch: health.watcher,
    contention: async () => parts.txns?.contention.survey() ?? { keys: [], missing: [config.nodeId] },
    activity: (durationMs) =>
      parts.activity?.(durationMs) ?? Promise.reject(new NodeError('UNAVAILABLE', 'The node is starting.')),
    dashboardFile: host.dashboardFile,
    tracing: node.telemetry?.tracing,
    tls: security?.frontEnd,
    credentials: security?.credentials,
  });
  parts.listeners = listeners;
  const drain = async (): Promise<void> => {
    await listeners.drain(config.drainTimeoutMs);
    await link?.drained();
  };
  const close = ({ isGraceful, isRestart }: Stop): Promise<void> => {
    if (isRestart) return listeners.drain(RESTART_DRAIN_MS);
    return isGraceful ? drain() : listeners.close();
  };
  node.subsystems.add({ close: { listeners: close } });
  await listeners.listen();
  link?.attach({
    report: () => ({ ...health.workerReport(), sending: node.rateShares.sending }),
    metrics: () => node.registry.snapshot(),
    flush: () => service.flush(),
    room: (port) => host.connectionRoom?.(port) ?? Number.POSITIVE_INFINITY,
    adopt: (port, socket) => listeners.adopt(port, socket),
  });
  return listeners;
};

import { baseFileSystem } from 'nori-io';
import type { PeerEvent } from 'nori-raft/tcp-transport';
import { checkReachable } from '../adapters/membership/own-addresses.js';
import type { NodeTransport } from '../adapters/peer/peer-transport.js';
import { StartQuarantine } from '../adapters/peer/start-quarantine.js';
import { noPeers } from '../adapters/raft/no-peers.js';
import type { RaftLog } from '../adapters/raft/raft-log.js';
import { AtomicFile } from '../adapters/storage/atomic-file.js';
import { type DataDir, SUCCESSORS_FILE } from '../adapters/storage/data-dir.js';
import { WriteFence } from '../core/backup/write-fence.js';
import { type BootstrapResult, ClusterBootstrap } from '../core/cluster/cluster-bootstrap.js';
import { ClusterDirectory } from '../core/cluster/cluster-directory.js';
import { ClusterMapBuilder } from '../core/cluster/cluster-map.js';
import { decommission } from '../core/cluster/decommission.js';
import { GossipRejoin } from '../core/cluster/gossip-rejoin.js';
import { ClusterGroupPeers } from '../core/cluster/group-peers.js';
import { IdentityGuard } from '../core/cluster/identity-guard.js';
import { joinCluster, refusedStart } from '../core/cluster/join-cluster.js';
import type { LinkMonitor } from '../core/cluster/link-monitor.js';
import { MetaPlacement } from '../core/cluster/meta-placement.js';
import { MetaReconciler } from '../core/cluster/meta-reconciler.js';
import { PeerCallHandlers } from '../core/cluster/peer-call-handlers.js';
import { PeerRefusals } from '../core/cluster/peer-refusals.js';
import { logPresence } from '../core/cluster/presence-log.js';
import { QuorumMonitor } from '../core/cluster/quorum-monitor.js';
import { releaseIgnoredAddresses, relocate } from '../core/cluster/relocation.js';
import { Replacement } from '../core/cluster/replacement.js';
import { ReplacementGate } from '../core/cluster/replacement-gate.js';
import { SuccessionMonitor } from '../core/cluster/succession-monitor.js';
import { votesWhereNeeded } from '../core/cluster/successor-progress.js';
import { WorkerReconciler } from '../core/cluster/worker-reconciler.js';
import { LeaderLocator } from '../core/leaders/leader-locator.js';
import { decodeLeaderships } from '../core/leaders/leader-messages.js';
import { LevelRaiser } from '../core/meta/level-raiser.js';
import { LevelReporter } from '../core/meta/level-reporter.js';
import { MetaClient } from '../core/meta/meta-client.js';
import { MetaGroup } from '../core/meta/meta-group.js';
import { ContactMonitor } from '../core/monitoring/contact-monitor.js';
import type { LeaderFitness } from '../core/placement/leader-fitness.js';
import { PlacementReconciler } from '../core/placement/placement-reconciler.js';
import { abortable } from '../core/time/waiting.js';
import type { UserService } from '../core/users/user-service.js';
import type { PeerRoutes } from '../core/watch/peer-routes.js';
import { META_GROUP, SHARD_COUNT } from '../domain/cluster/groups.js';
import { isMainWorker } from '../domain/cluster/hosts.js';
import { incarnationOf, nextStart, successorNumber, withSuccessorNumber } from '../domain/cluster/incarnation.js';
import { DEFAULT_LEADER_PLACEMENT } from '../domain/cluster/leader-plan.js';
import type { NodeVersion } from '../domain/cluster/level-gate.js';
import { StartupError } from '../domain/startup-error.js';
import type { FeatureLevelStatus } from '../ports/feature-gate.js';
import type { GroupPeers } from '../ports/group-peers.js';
import type { ClusterSnapshot, Departure } from '../ports/kv.js';
import type { FitnessStatus } from '../ports/leader-fitness.js';
import type { LoadSource } from '../ports/load-reports.js';
import type { Membership } from '../ports/membership.js';
import { type CallHandler, PEER_METHOD, type PeerCalls, type PeerMethod } from '../ports/peer-calls.js';
import type { WorkerAdmission } from '../ports/workers.js';
import type { ClusterOptions } from './cluster-options.js';
import { leaderPlacement } from './leader-placement.js';
import { contactHandler, monitorLinks } from './links.js';
import {
  advertisedAddresses,
  checkDescriptorSize,
  initialDescriptor,
  resolveWildcard,
  wantedGroups,
} from './local-descriptor.js';
import { makeTransport, openGossip, validAddresses } from './peer-links.js';
import { requestJoin } from './request-join.js';
import type { StoreCluster } from './store.js';

/**
 * Wires together everything that connects a node to its cluster: gossip, the meta group, the peer transport and the
 * reconcilers. It starts in three steps, because the Raft log and the cluster depend on each other:
 *
 * 1. {@link ClusterRuntime.open} starts gossip, runs {@link ClusterBootstrap}, loads the meta state and records this
 *    start. A node without data first obtains its id, which may be that of a lost member (`requestJoin`).
 * 2. {@link ClusterRuntime.storeDependencies} gives the store its placement and its transport, which needs the id of
 *    the opened log.
 * 3. {@link ClusterRuntime.start} proposes `join` if the node is new, starts the reconcilers, and waits for the meta
 *    state.
 *
 * A peer call whose handler is not installed yet fails with `UNAVAILABLE`.
 */
export class ClusterRuntime {
  readonly failed: Promise<Error>;
  readonly fence: WriteFence;
  readonly replacement: Replacement;
  /** Undefined if the node runs alone. */
  readonly succession: SuccessionMonitor | undefined;
  readonly features: LevelRaiser;
  /** Both are undefined if the node runs alone, and until it has joined. */
  links: LinkMonitor | undefined;
  routes: PeerRoutes | undefined;
  readonly leaders: LeaderLocator;
  readonly #options: ClusterOptions;
  readonly #meta: MetaGroup;
  readonly #membership: Membership | undefined;
  readonly #directory: ClusterDirectory;
  readonly #bootstrap: BootstrapResult;
  readonly #guard: IdentityGuard;
  /** Undefined if this node has no peers, or has never acknowledged anything to them. */
  readonly #quarantine: StartQuarantine | undefined;
  readonly #placement: MetaPlacement;
  readonly #client: MetaClient;
  readonly #map: ClusterMapBuilder;
  readonly #refusals: PeerRefusals;
  readonly #handlers = new PeerCallHandlers();
  #onViewChange: () => void = () => {};
  #incarnation = '';
  #learnedLevel = 0;
  #hasVotedEverywhere = false;
  #whenIgnoredSaved: (() => Promise<void>) | undefined;
  #transport: NodeTransport | undefined;
  #log: RaftLog | undefined;
  #metaReconciler: MetaReconciler | undefined;
  #levels: LevelReporter | undefined;
  #gossip: GossipRejoin | undefined;
  #contact: ContactMonitor | undefined;
  #quorumMonitor: QuorumMonitor | undefined;
  #placementReconciler: PlacementReconciler | undefined;
  #fitness: LeaderFitness | undefined;
  #workerReconciler: WorkerReconciler | undefined;
  #fail!: (error: Error) => void;

  private constructor(
    options: ClusterOptions,
    meta: MetaGroup,
    directory: ClusterDirectory,
    membership: Membership | undefined,
    result: BootstrapResult,
    guard: IdentityGuard,
    fence: WriteFence,
    replacement: Replacement,
  ) {
    this.fence = fence;
    this.replacement = replacement;
    this.#guard = guard;
    this.#refusals = new PeerRefusals(guard, options.logger);
    this.#options = options;
    this.#meta = meta;
    this.#directory = directory;
    this.#membership = membership;
    this.#bootstrap = result;
    const { clock } = options;
    const state = () => meta.state;
    this.failed = new Promise((resolve) => {
      this.#fail = resolve;
    });
    void membership?.failed.then((error) => this.#fail(error));
    guard.attach({
      connected: () => this.#transport?.reachable() ?? [],
      metaLeader: () => this.#log?.control(META_GROUP)?.leaderNode,
      gossipAddressOf: (nodeId) => directory.seen.get(nodeId)?.address ?? directory.storedGossipOf(nodeId),
      fail: (error) => this.#fail(error),
    });
    // A restored directory may be the second of a member that has voted.
    const mayHaveVoted =
      meta.state.nodes.get(directory.nodeId)?.incarnation || meta.state.awaitsFirstStart(directory.nodeId);
    if (meta.state.nodes.size > 1 && mayHaveVoted && !options.isRestart) {
      this.#quarantine = new StartQuarantine({
        clock,
        expected: () =>
          [...state().nodes.keys()].filter((id) => id !== directory.nodeId && directory.presence(id) === 'alive'),
        onEnd: () => this.#metaReconciler?.wake(),
      });
    }
    const { logger } = options;
    this.succession =
      membership &&
      new SuccessionMonitor({ clock, logger, clusterId: result.clusterId, directory, membership, replacement, state });
    this.#placement = new MetaPlacement(state, directory, result.initialMembers, () => this.isLayoutOutdated);
    const gate = new ReplacementGate({
      clock,
      state,
      peers: this.peers,
      calls: () => this.#transport,
      log: () => this.#log,
    });
    this.serve(PEER_METHOD.surveyAbsence, (body) => gate.handle(body));
    const { peers } = this;
    this.leaders = new LeaderLocator({
      nodeId: directory.nodeId,
      clock,
      log: () => this.#log,
      calls: () => this.#transport,
      membersOf: (group) => peers.membersOf(group),
    });
    this.serve(PEER_METHOD.announceLeader, async (body, from) => {
      this.leaders.noteLeaderships(from, decodeLeaderships(body));
      return new Uint8Array(0);
    });
    const runtime = this;
    const self = () => directory.self(meta.state);
    this.#client = new MetaClient({
      clock,
      meta,
      leaders: this.leaders,
      control: () => this.#log?.control(META_GROUP),
      log: () => this.#log,
      self,
      fenceError: () => fence.error,
      replacementObstacle: (nodeId) => gate.obstacle(nodeId),
      get calls() {
        return runtime.#transport;
      },
    });
    this.serve(PEER_METHOD.fetchMeta, () => this.#client.handleFetch());
    this.serve(PEER_METHOD.proposeMeta, (body) => this.#client.handleProposal(body));
    this.features = new LevelRaiser({ clock, meta, client: this.#client, self });
    this.#map = new ClusterMapBuilder({
      clock,
      clusterId: result.clusterId,
      state,
      directory,
      placement: this.#placement,
      leaderOf: (group) => this.#log?.leaderOf(group),
      metaVoters: () => meta.position()?.config?.voters ?? [],
      onChange: () => this.#onViewChange(),
    });
  }

  /** Determines the node's cluster. For a bootstrap it waits for the other initial members. @throws StartupError */
  static async open(options: ClusterOptions): Promise<ClusterRuntime> {
    const { clock, config, dataDir, logger } = options;
    // A blank directory gets its store only once the node has a cluster.
    const isBlank = dataDir.identity === undefined || dataDir.identity.phase === 'accepted';
    const memberNumber = () => dataDir.identity?.memberNumber;
    let meta: MetaGroup | undefined;
    const guard = new IdentityGuard({ nodeId: config.nodeId, clock, state: () => meta?.state, memberNumber });
    if (!isBlank) meta = await openMeta(options, guard);
    const others = [...(meta?.state.nodes.values() ?? [])].filter(({ id }) => id !== config.nodeId);
    const hasPeers = config.join.length > 0 || others.length > 0 || hasUnknownPeers(dataDir, meta);
    const isAlone = !hasPeers && options.host.link === undefined;
    const descriptor = { ...initialDescriptor(options), awaitsQuorum: meta?.state.awaitsQuorum ?? false };
    if (!isAlone) checkDescriptorSize(descriptor, config);
    const gossip = isAlone ? undefined : await openGossip(options, descriptor, guard, others);
    const { membership, isAtPeerHost = false } = gossip ?? {};
    if (membership !== undefined) guard.listensAt(membership.address);
    const directory = new ClusterDirectory({
      nodeId: config.nodeId,
      descriptor,
      membership,
      featureLevel: options.host.featureLevel,
      holdFeatureLevel: config.holdFeatureLevel,
      keyUse: options.fs.encryption && (options.fs.encryption.keys.current ? 'encrypted' : 'plaintext'),
    });
    if (membership !== undefined) directory.announce({ ...advertisedAddresses(options, membership.address) });
    try {
      const { isMoved, ignored, storedAddresses } = await relocate({
        settings: config,
        state: meta?.state,
        membership,
        ignored: dataDir.identity?.ignoredAddresses ?? [],
        logger,
      });
      directory.ignoreStored(ignored);
      const join = config.join.length > 0 ? config.join : storedAddresses;
      const { groups, takesDefaultGroup } = wantedGroups(options);
      const bootstrap = new ClusterBootstrap({
        clock: options.clock,
        logger: options.logger,
        dataDir: config.dataDir,
        identityStore: dataDir,
        directory,
        join,
        storedAddresses,
        isSettledMember: others.length > 0 && !isMoved,
        expect: config.expect,
        initialMembers: config.initialMembers ?? [],
        mayBootstrap: config.bootstrap !== 'never',
        groups: groups === SHARD_COUNT ? undefined : groups,
        takesDefaultGroup,
        isGroupsDefault: config.hasDefaultGroups ?? false,
        newClusterId: options.newClusterId,
        checkReachable: async (named) => {
          if (membership !== undefined) await checkReachable(config, membership, named);
        },
        signal: options.signal,
      });
      const result = await bootstrap.run();
      if (result.isJoining && meta?.position() === undefined) await requestJoin(options, directory, result.clusterId);
      meta ??= await openMeta(options, guard);
      const known = meta.state.nodes.get(config.nodeId)?.incarnation;
      await dataDir.recordStart(nextStart(dataDir.identity!.start, known, options.newStartId), isAtPeerHost);
      if (ignored.join() !== (dataDir.identity!.ignoredAddresses ?? []).join()) await dataDir.ignoreAddresses(ignored);
      const fence = await WriteFence.open(new AtomicFile(options.fs, (await dataDir.store()).fence), logger);
      const file = new AtomicFile(baseFileSystem(options.fs), `${config.dataDir}/${SUCCESSORS_FILE}`);
      const replacement = await Replacement.open({ clusterId: result.clusterId, file, fence, logger });
      return new ClusterRuntime(options, meta, directory, membership, result, guard, fence, replacement);
    } catch (error) {
      directory.close();
      await membership?.leave();
      throw error;
    }
  }

  get clusterId(): string {
    return this.#bootstrap.clusterId;
  }

  /** Empty if the node runs alone. */
  get gossipAddress(): string {
    return this.#membership?.address ?? '';
  }

  /** Undefined until the node has started, and if it runs alone. */
  get fitness(): FitnessStatus | undefined {
    return this.#fitness?.status;
  }

  get workerAdmission(): WorkerAdmission | undefined {
    return this.#workerReconciler?.admission;
  }

  /** Why the node is not ready to take part in the cluster. Undefined if it is. */
  get refusal(): string | undefined {
    const control = this.#log?.control(META_GROUP);
    if (control?.leaderNode === undefined) return 'The node cannot reach a majority of the cluster';
    return this.#isQuarantined() ? 'The node is checking its log against the leaders after a restart' : undefined;
  }

  /** Like {@link refusal}, but without the moments in which the meta group changes its leader. */
  get lastingRefusal(): string | undefined {
    return this.#contact?.mayBeElecting && !this.#isQuarantined() ? undefined : this.refusal;
  }

  /** Undefined if the node runs alone, and until it has joined. */
  get contact(): ContactMonitor | undefined {
    return this.#contact;
  }

  /** The running members with which gossip works only over TCP. */
  get udpBlocked(): readonly string[] {
    const blocked = this.#membership?.peers().filter(({ isUdpBlocked }) => isUdpBlocked) ?? [];
    return blocked.flatMap(({ nodeId }) => (this.#directory.isGone(nodeId) ? [] : nodeId));
  }

  /** Whether this node has replaced a member and does not vote in its place yet. */
  get isReplacing(): boolean {
    if (this.#options.dataDir.identity?.memberNumber === undefined) return false;
    const { nodeId } = this.#directory;
    this.#hasVotedEverywhere ||= votesWhereNeeded(nodeId, this.#meta.state, (group) => this.#log?.control(group));
    return !this.#hasVotedEverywhere;
  }

  /** A node that leads the meta group without sending anything is its only voter, so no leader can check its log. */
  #isQuarantined(): boolean {
    return this.#quarantine?.isActive === true && this.#log?.control(META_GROUP)?.leads !== true;
  }

  /** Undefined until the node has started and has a meta state. */
  get featureLevel(): FeatureLevelStatus | undefined {
    return this.#meta.state.settings === undefined ? undefined : this.#levels?.status();
  }

  /** Updates the gauges of the feature level, which also depend on whether the meta group has a leader. */
  sample(): void {
    this.#levels?.sample();
  }

  get peers(): GroupPeers {
    const state = () => this.#meta.state;
    return new ClusterGroupPeers({ directory: this.#directory, state, calls: () => this.#transport });
  }

  /** Starts or cancels the decommission of a node. @throws NodeError `INVALID_ARGUMENT`, `UNAVAILABLE` */
  decommission(nodeId: string, isLeaving: boolean): Promise<Departure> {
    return decommission(this.#client, this.#meta.state, nodeId, isLeaving);
  }

  /** Gives `users` the meta group, which holds them. */
  serveUsers(users: UserService): void {
    const replica = users.open({
      nodeId: this.#directory.nodeId,
      meta: this.#meta,
      client: this.#client,
      log: () => this.#log,
      calls: () => this.#transport,
    });
    this.serve(PEER_METHOD.awaitUsers, (body) => replica.handle(body));
  }

  /** Lets the store use a committed feature level that has not reached this node's replica of the meta group. */
  learnLevel(level: number): void {
    this.#learnedLevel = level;
  }

  /** Installs the handler of a peer call. */
  serve(method: PeerMethod, handler: CallHandler): void {
    this.#handlers.install(method, handler);
  }

  /** The ids of all members, this node included. Empty while the node does not know them yet. */
  get members(): readonly string[] {
    const { settings, nodes } = this.#meta.state;
    return settings === undefined ? [] : [...nodes.keys()];
  }

  /** See {@link ClusterDirectory.allHaveRevision}. */
  allHaveRevision(revision: number): boolean {
    return this.#directory.allHaveRevision(revision);
  }

  /** The meta group's local replica. */
  get meta(): Pick<MetaGroup, 'state' | 'users' | 'onChange' | 'whenSaved'> {
    return this.#meta;
  }

  /** This node's version as it registers it. */
  get self(): NodeVersion {
    return this.#directory.self(this.#meta.state);
  }

  get metaClient(): Pick<MetaClient, 'propose' | 'fetch'> {
    return this.#client;
  }

  /** Whether the cluster has been split, while this process still has the files of the one group. */
  get isLayoutOutdated(): boolean {
    return this.#meta.state.split.phase === 'done' && this.#options.dataDir.identity?.groups === 1;
  }

  /** The address on which the node listens for its peers. Empty if it runs alone. */
  get peerAddress(): string {
    return this.#transport?.address ?? '';
  }

  /** Undefined until the store is opened, and if there are no other nodes. It never changes afterwards. */
  get calls(): PeerCalls | undefined {
    return this.#transport;
  }

  /** The group id of each shard. Empty until the meta state is known. */
  get groupOfShard(): Readonly<Uint16Array> {
    return this.#meta.state.groupOfShard;
  }

  clusterMap(): ClusterSnapshot {
    return this.#map.get();
  }

  /** The cluster's side of `openStore`. */
  storeDependencies(): StoreCluster {
    return {
      transport: (log) => {
        const registered = this.#meta.state.nodes.get(this.#directory.nodeId)?.incarnation;
        const { start, memberNumber } = this.#options.dataDir.identity!;
        const incarnation = withSuccessorNumber(incarnationOf(log, start, registered), memberNumber);
        this.#incarnation = incarnation;
        this.#directory.useMetaState(() => this.#meta.state);
        if (this.#membership === undefined) return noPeers(this.#directory.nodeId);
        this.#transport = makeTransport(this.#options, this.clusterId, incarnation, {
          accepts: (peer, shown, known) => this.#guard.accepts(peer, shown, known),
          deferral: (peer, shown, connected) => this.#guard.deferral(peer, shown, connected),
          excludes: (peer) => this.fence.excludes(peer) || this.succession!.excludes(peer),
          isSplit: () => this.#meta.state.split.phase === 'done' && !this.isLayoutOutdated,
          handler: (from, method, body) => this.#handlers.handle(method, body, from),
          onEvent: (event) => this.#onPeerEvent(event),
        });
        this.#transport.setPeers(validAddresses(this.#directory, this.#options.config));
        return this.#quarantine?.wrap(this.#transport) ?? this.#transport;
      },
      placement: this.#placement,
      meta: this.#meta,
      level: () => Math.max(this.#meta.state.level, this.#learnedLevel),
      // After this time a node's groups are re-replicated, so it no longer needs the log.
      keepLogMs: this.#options.config.replaceAfterMs,
      onLeadersChanged: (group) => {
        this.leaders.replicaChanged(group);
        this.#map.changed();
        this.#metaReconciler?.wake();
        this.#placementReconciler?.wake();
      },
    };
  }

  /** Call it once the Raft log runs. Resolves when this node knows the meta state. @throws StartupError */
  async start(log: RaftLog, load: LoadSource, onViewChange: () => void, signal: AbortSignal): Promise<void> {
    this.#log = log;
    for (const { group } of log.localReplicas()) this.leaders.replicaChanged(group);
    this.#onViewChange = onViewChange;
    if (this.#transport !== undefined) this.#announcePeerAddress(this.#transport.address);
    const { clock, config, logger, meter } = this.#options;
    const epochGauge = meter.gauge(
      'cluster_epoch',
      {},
      { help: 'Meta group log index of the last change to members or replica placement.' },
    );
    this.#levels = new LevelReporter({
      meter,
      logger,
      config,
      state: () => this.#meta.state,
      self: () => this.#directory.describe(this.#incarnation),
      hasMetaLeader: () => log.control(META_GROUP)?.leaderNode !== undefined,
    });
    let epoch = 0;
    const update = () => {
      this.sample();
      if (this.#meta.state.epoch !== epoch) {
        epoch = this.#meta.state.epoch;
        epochGauge.set(epoch);
        meter.event({ type: 'node.epoch_changed', atMs: clock.now(), epoch });
      }
      this.#transport?.setPeers(validAddresses(this.#directory, config));
      for (const { id, incarnation } of this.#meta.state.nodes.values()) {
        this.#transport?.setSuccessor(id, successorNumber(incarnation));
      }
      this.#map.changed();
      this.#metaReconciler?.wake();
      this.#placementReconciler?.wake();
      this.#workerReconciler?.wake();
    };
    this.#directory.onChange(update);
    logPresence(this.#directory, this.#options.logger);
    this.#meta.onChange(update);
    this.#meta.onChange(() => this.succession?.onMetaChange());
    this.succession?.onMetaChange();
    this.#meta.onUsersChange(() => this.sample());
    update();
    this.#startGossipRejoin();
    const isKnown = this.#meta.state.nodes.has(this.#directory.nodeId);
    if (this.#bootstrap.initialMembers === undefined && !isKnown) await this.#join(signal);
    this.#startReconcilers(load);
    await abortable(this.#whenFormed(), signal);
  }

  async #whenFormed(): Promise<void> {
    // A node that has joined after a split can replay states from before it, by which it would route keys wrongly.
    const hasManyGroups = this.#options.dataDir.identity!.groups !== 1;
    while (this.#meta.state.settings === undefined || (hasManyGroups && this.#meta.state.groups.length === 1)) {
      let unsubscribe!: () => void;
      await new Promise<void>((resolve) => {
        unsubscribe = this.#meta.onChange(resolve);
      });
      unsubscribe();
    }
  }

  #startReconcilers(load: LoadSource): void {
    const { clock, logger, config } = this.#options;
    const common = {
      clock,
      logger,
      directory: this.#directory,
      connected: () => this.#transport?.reachable() ?? [],
      client: this.#client,
      state: () => this.#meta.state,
      replaceAfterMs: config.replaceAfterMs,
      isFenced: () => this.fence.isActive,
    };
    this.#metaReconciler = new MetaReconciler({
      ...common,
      control: () => this.#log?.control(META_GROUP),
      initialMembers: this.#bootstrap.initialMembers,
      groupCount: this.#options.dataDir.identity?.groups ?? SHARD_COUNT,
      hasDefaultGroup: this.#options.dataDir.identity?.hasDefaultGroup ?? false,
      startsGathered: (config.leaderPlacement ?? DEFAULT_LEADER_PLACEMENT) === 'auto',
      incarnation: this.#incarnation,
      mayRegister: () => !this.#isQuarantined(),
      onRegistered: () => {
        this.#guard.confirm();
        this.#workerReconciler?.wake();
      },
      onRefused: (refusal) => this.#fail(refusedStart(refusal)),
    });
    this.#metaReconciler.wake();
    if (this.#membership === undefined) return;
    const { links, routes } = monitorLinks(common, this.#transport!);
    this.links = links;
    this.routes = routes;
    const leaders = leaderPlacement(this.#options, load, this.#transport!, { ...common, links, log: this.#log! });
    this.#fitness = leaders.fitness;
    this.#monitorContact(links, this.#log!);
    links.start();
    this.serve(PEER_METHOD.placement, leaders.handler);
    const reconciler = new PlacementReconciler({
      ...common,
      isFenced: () => this.fence.isActive || this.isLayoutOutdated,
      leaders,
      placement: this.#placement,
      log: this.#log!,
      calls: this.#transport,
    });
    this.#placementReconciler = reconciler;
    this.serve(PEER_METHOD.reportSlowNode, (body) => reconciler.handleSlowNodeReport(body));
    reconciler.wake();
    if (config.workers === undefined || !isMainWorker(config.nodeId)) return;
    this.#workerReconciler = new WorkerReconciler({
      ...common,
      nodeId: config.nodeId,
      workers: config.workers,
      isAuto: config.hasAutoWorkers ?? false,
      raiseLevel: () => this.features.requireWorkers(),
      isConfirmed: () => this.#guard.isConfirmed,
    });
    this.#workerReconciler.wake();
  }

  #monitorContact(links: LinkMonitor, log: RaftLog): void {
    this.#contact = new ContactMonitor({
      nodeId: this.#directory.nodeId,
      links,
      state: () => this.#meta.state,
      expectedLeader: (group) => this.#placement.expectedLeader(group),
      replicas: () => log.observedReplicas(),
      isDiskStalled: () => log.diskStalledMs > 0,
    });
    links.subscribe(this.#contact);
    this.#quorumMonitor = new QuorumMonitor({ clock: this.#options.clock, links, log, signal: this.#options.quorum });
    this.#quorumMonitor.start();
    this.serve(PEER_METHOD.contact, contactHandler(this.#contact));
    this.#directory.addUnresponsiveTest((nodeId) => links.isUnresponsive(nodeId));
  }

  /** Starts before the join, which needs gossip to find the members. */
  #startGossipRejoin(): void {
    if (this.#membership === undefined) return;
    const { clock, logger, config, dataDir } = this.#options;
    const state = () => this.#meta.state;
    this.#gossip = new GossipRejoin({
      clock,
      logger,
      directory: this.#directory,
      guard: this.#guard,
      state,
      seeds: config.join,
      fail: (error) => this.#fail(error),
    });
    this.#gossip.wake();
    const ignored = dataDir.identity?.ignoredAddresses;
    if (ignored === undefined) return;
    this.#whenIgnoredSaved = releaseIgnoredAddresses(ignored, {
      directory: this.#directory,
      save: (addresses) => dataDir.ignoreAddresses(addresses),
      logger,
    });
  }

  #join(signal: AbortSignal): Promise<void> {
    const deps = {
      clusterId: this.clusterId,
      incarnation: this.#incarnation,
      directory: this.#directory,
      client: this.#client,
      meta: this.#meta,
      identityStore: this.#options.dataDir,
      logger: this.#options.logger,
    };
    return joinCluster(deps, signal);
  }

  #announcePeerAddress(bound: string): void {
    const { client } = this.#directory.descriptor.stores[0]!;
    const peer = this.#options.config.peerAdvertise || resolveWildcard(bound, this.#directory.membership!.address);
    this.#directory.announce({ stores: [{ client, peer }] });
  }

  #onPeerEvent(event: PeerEvent): void {
    if (event.type === 'connected' && this.#transport?.isApplicant(event.peer)) return;
    if (event.type === 'connected' && event.lane === 'control') {
      this.#options.onPeerConnected();
      this.#log?.firstElections.onPeerConnected();
    }
    this.#quarantine?.onPeerEvent(event);
    if (event.type === 'refused' && event.reason === 'cluster' && event.direction === 'out' && event.peer) {
      this.succession?.onForeignPeer(event.peer);
    }
    if (event.type === 'refused' && event.tlsProblem === undefined) this.#refusals.handle(event);
  }

  /** Announces that this node is leaving, so that the others stop routing clients to it at once. */
  async leave(): Promise<void> {
    this.links?.close();
    this.#quorumMonitor?.close();
    this.#metaReconciler?.close();
    this.#placementReconciler?.close();
    this.#workerReconciler?.close();
    this.#gossip?.close();
    this.succession?.close();
    await this.#membership?.leave();
  }

  async close(): Promise<void> {
    this.leaders.close();
    this.links?.close();
    this.#quorumMonitor?.close();
    this.#metaReconciler?.close();
    this.#placementReconciler?.close();
    this.#workerReconciler?.close();
    this.#gossip?.close();
    this.succession?.close();
    this.#quarantine?.close();
    this.#map.close();
    this.#directory.close();
    await this.#whenIgnoredSaved?.();
    await this.#membership?.close();
    await this.replacement.save().catch(() => {});
    await this.#meta.close();
  }
}

const openMeta = async ({ dataDir, fs, clock }: ClusterOptions, guard: IdentityGuard): Promise<MetaGroup> => {
  const { meta } = await dataDir.store();
  try {
    const group = await MetaGroup.open(new AtomicFile(fs, meta), clock);
    group.useOnlyIf((state) => guard.mayUse(state));
    return group;
  } catch (cause) {
    if (!(cause instanceof RangeError)) throw cause;
    const why = `${meta} cannot be decoded: ${cause.message}. Another version wrote it, or this is a bug.`;
    throw new StartupError('DATA_CORRUPT', why, { cause });
  }
};

/** Whether the node has peers, but was stopped before its meta state listed them. */
const hasUnknownPeers = ({ identity }: DataDir, meta: MetaGroup | undefined): boolean =>
  identity?.phase === 'joining' ||
  (identity?.phase === 'formed' && identity.members?.length !== 1 && meta?.state.settings === undefined);

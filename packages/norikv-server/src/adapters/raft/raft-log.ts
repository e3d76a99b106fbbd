import type { TimerHandle } from 'nori-io';
import type { Counter } from 'nori-observe';
import {
  type ApplyPause,
  MultiRaft,
  type PeerTransport,
  type ProposalOutcome,
  type RaftEvent,
  type RaftGroup,
} from 'nori-raft';
import { Refusals } from '../../core/admission/refusals.js';
import { UNFITNESS_LEVEL } from '../../domain/cluster/features.js';
import { votersOnly } from '../../domain/cluster/group-config.js';
import {
  asGroupId,
  GROUP_COUNT_MAX,
  type GroupId,
  META_GROUP,
  ONLY_GROUP_SHARES,
} from '../../domain/cluster/groups.js';
import { type NodeIneligibility, severityOf } from '../../domain/cluster/unfitness.js';
import { limitsOf } from '../../domain/memory-limits.js';
import { asNodeError, NodeError } from '../../domain/node-error.js';
import { dataOutdated } from '../../domain/startup-error.js';
import { ELECTION_TIMEOUT_MS, HEARTBEAT_MS, QUORUM_TIMEOUT_MS } from '../../domain/timing.js';
import type { Standing } from '../../ports/leader-fitness.js';
import type { LogHistory } from '../../ports/log-history.js';
import type { Placement } from '../../ports/placement.js';
import type {
  KnownLeader,
  LogStats,
  ProposedEntry,
  ReplayReport,
  ReplicatedLog,
  ReplicatedStateMachine,
  StoreStateMachine,
} from '../../ports/replicated-log.js';
import type { EntryTimeline } from '../../ports/trace.js';
import type { BallastedStorage } from './ballasted-storage.js';
import { FirstElections } from './first-elections.js';
import { LeaderWaiters } from './leader-waiters.js';
import { LogHealth } from './log-health.js';
import { leaderChanging, noSpace, readError, replicaError, writeError } from './raft-errors.js';
import { RaftGroupControl } from './raft-group-control.js';
import { RaftHistory } from './raft-history.js';
import { RaftMachineAdapter } from './raft-machine-adapter.js';
import { RaftRebuild } from './raft-rebuild.js';
import { type Flight, WriteFlowControl, type WriteFlowControlDependencies } from './write-flow-control.js';

/** Concurrent snapshots. The time for a small group is mostly overhead, and snapshot bytes have their own limit. */
const SNAPSHOTS_MAX = 8;
/** The largest entry: a request of the maximum size, after the other requests that share the entry. */
const ENTRY_BYTES_MAX = 6 * 1024 * 1024;
/** How often the lag of peers and of this node's own replicas is sampled. */
const SAMPLE_INTERVAL_MS = 500;

export interface RaftLogDependencies extends WriteFlowControlDependencies {
  readonly storage: BallastedStorage;
  readonly transport: PeerTransport;
  readonly placement: Placement;
  /** Source of randomness in [0, 1). */
  readonly random: () => number;
  /** Rate limit for all outgoing snapshots together. Default: nori-raft's. */
  readonly snapshotBytesPerSecond?: number | undefined;
  /** This worker's current part of that rate. Default: all of it. */
  readonly snapshotRateShare?: (() => number) | undefined;
  /** How long the log is retained for unreachable nodes. Default: not at all. */
  readonly keepLogMs?: number | undefined;
  /** The state machine of the meta group. Default: the node has none. */
  readonly meta?: ReplicatedStateMachine | undefined;
  /** The cluster's feature level. Default: that of this build. */
  readonly featureLevel?: (() => number) | undefined;
  /** Whether the cluster has only one data group. */
  readonly hasOneGroup?: boolean | undefined;
  /** A group whose replica must apply nothing until {@link RaftLog.pauseAtStart} is resumed. */
  readonly sealedGroup?: GroupId | undefined;
  /** Called when this node learns that the leader of a group has changed. */
  readonly onLeadersChanged: (group: GroupId) => void;
}

/**
 * {@link ReplicatedLog} on nori-raft's `MultiRaft`.
 *
 * The life of a proposal:
 *
 *  1. The store asks for an `allowance`, which {@link WriteFlowControl} decides.
 *  2. `propose` charges it and passes the entry to the group's local replica.
 *  3. nori-raft persists, replicates and commits the entry. Every replica then applies it through a
 *     {@link RaftMachineAdapter}.
 *  4. {@link InFlightProposal} reports the result or failure to the state machine, and releases the budget.
 *
 * A replica is created on first use, from the descriptor in {@link Placement}: on the expected leader by a request, and
 * on other nodes by the first message for the group.
 *
 * Invariants:
 *
 *  - Every proposal ends in exactly one call of `onApplied` or `onRefused`.
 *  - A node has at most one replica of a group. A new one is created only after the old one's state is deleted.
 *  - Corruption in a data group's state halts only that replica ({@link RaftRebuild}). Any other failure of the disk or
 *    of a group stops the whole log and resolves `failed`.
 */
export class RaftLog implements ReplicatedLog {
  readonly failed: Promise<Error>;
  readonly rebuild = new RaftRebuild({
    replicaOf: (group) => this.#multi?.group(group),
    stateIndex: (group) => this.machineOf(group).position(group)?.index ?? 0,
    durableIndex: (group) => this.machineOf(group).durableIndex(group),
    storage: () => this.#deps.storage,
    unstoredBytes: () => this.#multi.stats().unstoredBytes,
  });
  readonly flow: WriteFlowControl;
  readonly health: LogHealth;
  readonly firstElections: FirstElections;
  readonly refusals: Refusals;
  /** The pause in which the replica of `sealedGroup` opens. */
  readonly pauseAtStart = {
    resume: (): void => {
      this.#sealedGroup = undefined;
      this.#sealedPause?.resume();
    },
  };
  #sealedGroup: GroupId | undefined;
  #sealedPause: ApplyPause | undefined;
  readonly #deps: RaftLogDependencies;
  readonly #leaderWaiters: LeaderWaiters;
  readonly #creating = new Map<GroupId, Promise<void>>();
  /** Replicas that are being deleted. */
  readonly #retiring = new Map<GroupId, Promise<void>>();
  /** By group: 1 if this node leads it. A cache, because scans test every group and there can be 1,024. */
  readonly #led = new Uint8Array(GROUP_COUNT_MAX);
  /** Groups of which this node has or had a replica. */
  readonly #touched = new Set<GroupId>();
  readonly #controls = new Map<GroupId, RaftGroupControl>();
  readonly #leaseReads: Counter;
  readonly #quorumReads: Counter;
  readonly #dataSnapshots: Counter;
  readonly #metaSnapshots: Counter;
  #sampleTimer: TimerHandle | undefined;
  #store!: StoreStateMachine;
  #multi!: MultiRaft;
  #open = false;
  readonly #ineligibility = new Set<NodeIneligibility>();
  #hasPenalty = false;
  #refusal: NodeError | undefined;
  #closing: Promise<void> | undefined;
  #fail!: (error: Error) => void;

  constructor(deps: RaftLogDependencies) {
    this.#deps = deps;
    this.#sealedGroup = deps.sealedGroup;
    this.firstElections = new FirstElections(deps.clock, (group) => this.#multi.group(group));
    this.refusals = new Refusals(deps.clock, deps.meter);
    this.#leaderWaiters = new LeaderWaiters(deps.clock, limitsOf(deps));
    this.flow = new WriteFlowControl(deps, () => this.#store.onCapacity());
    this.health = new LogHealth(deps, this.flow, () => (this.#open ? this.#multi : undefined));
    const reads = (by: 'lease' | 'quorum') =>
      deps.meter.counter(
        'raft_reads_total',
        { by },
        { help: 'Linearizable reads, by method: leader lease or quorum (ReadIndex).' },
      );
    this.#leaseReads = reads('lease');
    this.#quorumReads = reads('quorum');
    const help = 'Raft snapshots received from other nodes and installed.';
    const snapshots = (of: 'meta' | 'shard') => deps.meter.counter('raft_snapshots_installed_total', { of }, { help });
    this.#dataSnapshots = snapshots('shard');
    this.#metaSnapshots = snapshots('meta');
    this.failed = new Promise((resolve) => {
      this.#fail = resolve;
    });
  }

  async start(store: StoreStateMachine): Promise<ReplayReport> {
    this.#store = store;
    this.#deps.storage.onRefusal = () => this.#refusalChanged();
    this.#refusalChanged();
    const { nodeId, clock, storage, transport, random, keepLogMs = 0, snapshotBytesPerSecond } = this.#deps;
    // Finish deletions that a crash interrupted. Peers can request a new replica as soon as the transport starts.
    const active = new Set(store.activeGroups());
    for (const { group, removed } of branded(storage.storedGroups)) {
      if (removed && active.has(group)) await store.drop(group);
    }
    const { electionRank } = this.#deps.placement;
    this.#multi = await MultiRaft.open({
      nodeId,
      clock,
      storage,
      transport,
      random,
      heartbeatMs: HEARTBEAT_MS,
      electionTimeoutMs: ELECTION_TIMEOUT_MS,
      timeoutMs: QUORUM_TIMEOUT_MS,
      ...(electionRank && { electionRank: (group: number) => electionRank(asGroupId(group)) }),
      statesUnfitness: () => (this.#deps.featureLevel?.() ?? UNFITNESS_LEVEL) >= UNFITNESS_LEVEL,
      snapshotsMax: SNAPSHOTS_MAX,
      ...(snapshotBytesPerSecond === undefined ? {} : { snapshotBytesPerSecond }),
      ...(this.#deps.snapshotRateShare && { snapshotRateShare: this.#deps.snapshotRateShare }),
      entryBytesMax: ENTRY_BYTES_MAX,
      unappliedBytesMax: limitsOf(this.#deps).unappliedBytes,
      pendingReadsMax: limitsOf(this.#deps).pendingBarriers * (this.#deps.hasOneGroup ? ONLY_GROUP_SHARES : 1),
      keepLogMs,
      meter: this.#deps.meter,
      onEvent: (event) => this.#onEvent(event),
      onUnknownGroup: (group) => void this.#openReplica(asGroupId(group))?.catch(() => {}),
    });
    void this.#multi.failed.then((error) => this.#stop(error));
    this.#open = true;
    this.health.onOpened((group) => store.isEmptied(asGroupId(group)));
    this.#applyIneligibility();
    const groups = new Set([...(this.#deps.meta === undefined ? [] : [META_GROUP]), ...store.activeGroups()]);
    for (const group of groups) this.#touched.add(group);
    let entriesReplayed = 0;
    for (const { group, removed } of branded(storage.storedGroups)) {
      this.#touched.add(group);
      if (removed) continue;
      groups.add(group);
      const applied = this.machineOf(group).position(group)?.index ?? 0;
      // Drops nothing. Until the log knows what is flushed, it would count its whole history as needed.
      storage.compact(group, 0, 1, this.machineOf(group).durableIndex(group));
      entriesReplayed += Math.max(0, storage.log(group).lastIndex() - applied);
    }
    await Promise.all([...groups].map((group) => this.#openReplica(group)));
    if (this.#open) this.firstElections.start(this.#multi.groups);
    this.#scheduleSample();
    this.health.onReplayBegun();
    return { groups: groups.size, entriesReplayed, cut: storage.cut };
  }

  async awaitReplay(): Promise<void> {
    // Do not wait for groups with other voters: they may have no leader for a long time.
    const groups = Array.from(this.#multi.groups, ({ groupId }) => asGroupId(groupId));
    await Promise.all(groups.filter((group) => this.#isOnlyVoter(group)).map((group) => this.#awaitReplay(group)));
  }

  /** Waits until a group whose only voter is on this node has applied its committed entries, or has halted. */
  async #awaitReplay(group: GroupId): Promise<void> {
    for (;;) {
      await this.awaitLeader(group);
      try {
        return await this.readBarrier(group);
      } catch (error) {
        // The replayed entries may have added voters.
        if (!this.#isOnlyVoter(group) || this.rebuild.isHalted(group) || group === this.#sealedGroup) return;
        if (!this.#open || !(error instanceof NodeError)) throw error;
        // The only voter has a quorum and will become leader. But a replay can outlast the barrier's timeout, and
        // after a configuration change the replica withholds its vote at first.
        if (error.code !== 'QUORUM_UNAVAILABLE' && error.retryAfterMs === undefined) throw error;
      }
    }
  }

  /** Whether the local replica is the only voter in the group's applied configuration. */
  #isOnlyVoter(group: GroupId): boolean {
    const replica = this.#multi.group(group);
    if (replica === undefined) return false;
    const { voters, votersOutgoing } = replica.config;
    return voters.length === 1 && votersOutgoing.length === 0 && voters[0] === replica.replicaId;
  }

  /** Creates or opens this node's replica of a group. Undefined: it is open already, or cannot be opened now. */
  #openReplica(group: GroupId): Promise<void> | undefined {
    const creating = this.#creating.get(group);
    if (creating !== undefined) return creating;
    // A new replica must not start from the state of an old one that is still being deleted.
    const retiring = this.#retiring.get(group);
    if (retiring !== undefined) return retiring.then(() => this.#openReplica(group));
    if (!this.#open || this.#multi.group(group) !== undefined) return undefined;
    const replica = this.#deps.placement.replicaOf(group);
    if (replica === undefined) return undefined;
    // An older replica of the group is still stored here, and must be retired first.
    const stored = this.#multi.storedGroup(group);
    if (stored !== undefined && !stored.removed && stored.replicaId !== replica.replicaId) return undefined;
    this.#touched.add(group);
    const { replicaId, peers, preferredLeader, bootstrap, voters, learners } = replica;
    const config = bootstrap ? { ...votersOnly(voters), learners } : votersOnly([]);
    const stateMachine = new RaftMachineAdapter(group, this.machineOf(group), this.#store, config);
    const created = this.#multi
      .createGroup({
        groupId: group,
        replicaId,
        peers,
        bootstrap,
        preferredLeader,
        stateMachine,
        ...((group === this.#sealedGroup || this.#store.isEmptied(group)) && {
          pauseAtStart: (pause) => this.#startPaused(group, pause),
        }),
        isCorruption: (error) => group !== META_GROUP && error instanceof NodeError && error.code === 'CORRUPTION',
        onHalt: (error) => {
          const message = `The replica of Raft group ${group} applies no entries until it is repaired`;
          this.#deps.logger.error({ group }, `${message}: ${asNodeError(error).message}`);
        },
      })
      .then(
        () => this.rebuild.opened(group),
        (error: unknown) => {
          throw replicaError(error);
        },
      )
      .finally(() => this.#creating.delete(group));
    this.#creating.set(group, created);
    return created;
  }

  #startPaused(group: GroupId, pause: ApplyPause): void {
    if (this.#store.isEmptied(group)) pause.abandonState();
    if (group === this.#sealedGroup) this.#sealedPause = pause;
    else pause.resume();
  }

  /** Read access to the replicas' logs. The log must have been started. */
  history(): LogHistory {
    return new RaftHistory(this.#multi);
  }

  get accepting(): boolean {
    return this.#open && !this.flow.isExhausted;
  }

  allowance(group: GroupId, packedBytes: number): number {
    // These writes are about to be refused, and their callers can go to the new leader at once.
    if (this.#led[group] === 0 && this.leaderTerm(group) === undefined) return Number.POSITIVE_INFINITY;
    return this.flow.allowance(group, packedBytes);
  }

  commitMs(group: GroupId): number {
    return this.flow.commitMs(group);
  }

  pacedRate(group: GroupId): number {
    return this.flow.pacedRate(group);
  }

  get busy(): boolean {
    return this.flow.isBusy;
  }

  propose(batch: readonly ProposedEntry[]): void {
    this.flow.beforeBatch(batch.length);
    for (let i = 0; i < batch.length; i++) {
      const { group, data, context, timeline, loadedBytes = 0 } = batch[i]!;
      const outcome = new InFlightProposal(this, group, context, data.length + loadedBytes, timeline);
      outcome.epoch = this.flow.onProposed(outcome, this.#led[group] === 1 ? data.length : 0);
      const replica = this.#multi.group(group);
      if (replica !== undefined) replica.proposeDirect(data, outcome);
      else outcome.refused(this.notLeader(group));
    }
    this.flow.afterBatch();
  }

  /** The state machine that applies a group's entries. */
  machineOf(group: GroupId): ReplicatedStateMachine {
    return group === META_GROUP ? (this.#deps.meta ?? this.#store) : this.#store;
  }

  awaitLeader(group: GroupId): Promise<void> | undefined {
    const replica = this.#multi.group(group);
    if (replica !== undefined && isOutsider(replica) && this.#isLedElsewhere(group)) return undefined;
    if (replica !== undefined) return replica.leader !== 0 ? undefined : this.#leaderWaiters.wait(group);
    // A new group is created on its expected leader, where it has a leader at once.
    if (this.#isLedElsewhere(group)) return undefined;
    return this.#openReplica(group)?.then(() => this.awaitLeader(group));
  }

  admitsLeaderWait(group: GroupId, operations: number, bytes: number): boolean {
    return this.#deps.hasOneGroup === true || this.#leaderWaiters.admits(group, operations, bytes);
  }

  /** Whether no replica is being created here and another node is the expected leader. */
  #isLedElsewhere(group: GroupId): boolean {
    if (this.#creating.has(group)) return false;
    const expected = this.#deps.placement.expectedLeader(group);
    return expected !== undefined && expected !== this.#deps.nodeId;
  }

  leaderOf(group: GroupId): KnownLeader | undefined {
    const replica = this.#multi.group(group);
    const nodeId = replica?.leaderNode;
    return replica === undefined || nodeId === undefined ? undefined : { nodeId, term: replica.term };
  }

  /** Controls the group's membership and leadership. Undefined: there is no local replica. */
  control(group: GroupId): RaftGroupControl | undefined {
    const replica = this.#multi?.group(group);
    if (replica === undefined) return undefined;
    let control = this.#controls.get(group);
    if (control?.group !== replica) {
      control = new RaftGroupControl(replica, this.#deps.clock, () => this.rebuild.isDamaged(group));
      this.#controls.set(group, control);
    }
    return control;
  }

  leaderTerm(group: GroupId): number | undefined {
    const replica = this.#multi.group(group);
    return replica?.role === 'leader' ? replica.term : undefined;
  }

  isSoleVoter(group: GroupId): boolean {
    return this.#multi.group(group)?.role === 'leader' && this.#isOnlyVoter(group);
  }

  mayLead(group: GroupId): boolean {
    return this.#led[group] === 1;
  }

  isBlank(group: GroupId): boolean {
    return this.#open && !this.#touched.has(group);
  }

  notLeader(group: GroupId): NodeError {
    const local = this.#multi.group(group);
    const replica = local === undefined || isOutsider(local) ? undefined : local;
    const nodeId = replica === undefined ? this.#deps.placement.expectedLeader(group) : replica.leaderNode;
    if (nodeId !== undefined && nodeId !== this.#deps.nodeId) {
      const address = this.#deps.placement.clientAddressOf(nodeId) ?? '';
      return new NodeError('NOT_LEADER', `Node ${nodeId} leads Raft group ${group}.`, {
        leader: { id: nodeId, address, ...(replica === undefined ? {} : { term: replica.term }) },
      });
    }
    if (replica === undefined) return new NodeError('NOT_LEADER', `This node has no replica of Raft group ${group}.`);
    const message = `Raft group ${group} has no quorum. The request was not applied. Retry when more nodes are up.`;
    return new NodeError('QUORUM_UNAVAILABLE', message);
  }

  /** The error for a request that began while this node led the group. */
  deposed(group: GroupId): NodeError {
    return this.#multi.group(group)?.leader === 0 ? leaderChanging(group) : this.notLeader(group);
  }

  leaseRead<T>(group: GroupId, read: () => T): { readonly value: T } | undefined {
    const found = this.#multi.group(group)?.leaseRead(read);
    if (found !== undefined) this.#leaseReads.inc();
    return found;
  }

  leases(): (group: GroupId) => boolean {
    const hadLease = this.#multi.leases();
    return (group) => {
      if (!hadLease(group)) return false;
      this.#leaseReads.inc();
      return true;
    };
  }

  stalenessMs(group: GroupId): number {
    return this.#multi.group(group)?.stalenessMs ?? Number.POSITIVE_INFINITY;
  }

  async readBarrier(group: GroupId, reads: number = 1): Promise<void> {
    const replica = this.#multi.group(group);
    if (replica === undefined) throw this.notLeader(group);
    try {
      await replica.read();
      this.#quorumReads.inc(reads);
    } catch (error) {
      throw readError(group, error, this);
    }
  }

  *localReplicas(): Iterable<{ readonly group: GroupId; readonly replicaId: number }> {
    if (!this.#open) return;
    for (const { group, replicaId, removed } of branded(this.#multi.storedGroups)) {
      if (!removed) yield { group, replicaId };
    }
  }

  async retire(group: GroupId): Promise<void> {
    const retiring = this.#retire(group);
    const settled = retiring.catch(() => {});
    this.#retiring.set(group, settled);
    void settled.then(() => this.#retiring.delete(group));
    await retiring;
  }

  /** Removes a replica from the log alone, with all that is kept for readers. The node must close next. */
  async discard(group: GroupId): Promise<void> {
    if (this.#multi.storedGroup(group)?.removed !== false) return;
    await this.#multi.removeGroup(group);
    await this.#deps.storage.shrink();
  }

  async #retire(group: GroupId): Promise<void> {
    try {
      await this.#multi.removeGroup(group);
    } catch (error) {
      throw replicaError(error);
    }
    this.#led[group] = 0;
    this.#controls.delete(group);
    await this.#store.drop(group);
    this.#deps.onLeadersChanged(group);
  }

  get refusal(): NodeError | undefined {
    return this.#refusal;
  }

  get isBlocked(): boolean {
    return this.#deps.storage.isBlocked;
  }

  /** The nodes of a group's voters, apart from this one. */
  otherVoters(group: GroupId): string[] {
    const replica = this.#multi.group(group);
    const peers = this.#deps.placement.replicaOf(group)?.peers;
    return replica?.config.voters.flatMap((id) => (id !== replica.replicaId && peers?.get(id)) || []) ?? [];
  }

  #refusalChanged(): void {
    const { shortage } = this.#deps.storage;
    this.#refusal = shortage === undefined ? undefined : noSpace(shortage);
    this.setLeaderEligible(shortage === undefined, 'space');
    this.#store.onRefusalChanged();
  }

  releaseBallast(): void {
    void this.#deps.storage.releaseBallast();
  }

  #onEvent(event: RaftEvent): void {
    if (event.type === 'raft.role_changed') {
      const group = asGroupId(event.groupId);
      this.#led[group] = event.role === 'leader' ? 1 : 0;
      // Replicas give up their roles as the log closes, which must start no work.
      if (!this.#open) return;
      if (event.role !== 'leader') this.flow.onSteppedDown(group);
      if (event.leader !== 0) {
        this.#leaderWaiters.settle(group);
        this.firstElections.onLeader(group);
      }
      this.#deps.onLeadersChanged(group);
    } else if (event.type === 'raft.snapshot_installed') {
      (event.groupId === META_GROUP ? this.#metaSnapshots : this.#dataSnapshots).inc();
    } else if (event.type === 'raft.group_failed') {
      // The state in memory no longer matches the log.
      this.#stop(
        event.code === 'RAFT_ENTRIES_LOST'
          ? dataOutdated('This node has lost Raft log entries that it had acknowledged')
          : new Error(event.message),
      );
    }
  }

  #stop(cause: Error): void {
    if (!this.#open) return;
    this.#end();
    const message = 'The Raft log has failed and the node is stopping. The write was not applied.';
    this.#store.onLogFailed(new NodeError('UNAVAILABLE', message, { cause }));
    this.#fail(cause);
  }

  #end(): void {
    this.#open = false;
    this.#sampleTimer?.cancel();
    this.firstElections.close();
    this.flow.close();
    this.#leaderWaiters.settleAll();
  }

  #scheduleSample(): void {
    if (!this.#open) return;
    const { clock, storage } = this.#deps;
    const sample = (): void => {
      this.health.sample();
      this.health.samplePeers();
      for (const { groupId, applyState } of this.#multi.groups) storage.carryEarly(groupId, applyState !== 'running');
      const groups = Array.from(this.#multi.groups, ({ groupId }) => groupId);
      this.flow.sample(
        this.#multi,
        groups.filter((group) => this.#led[group] === 1),
      );
      this.#scheduleSample();
    };
    this.#sampleTimer = clock.setTimer(SAMPLE_INTERVAL_MS, sample, { unref: true });
  }

  /**
   * Sets or clears one reason. While any is set, the node transfers its leaderships to fitter replicas. May be called
   * before the log has started.
   */
  setLeaderEligible(eligible: boolean, reason: NodeIneligibility = 'clock'): void {
    if (eligible) this.#ineligibility.delete(reason);
    else this.#ineligibility.add(reason);
    if (this.#open) this.#applyIneligibility();
  }

  #applyIneligibility(): void {
    this.#multi.setLeaderEligible(this.#ineligibility.size === 0, severityOf(this.#ineligibility));
  }

  /** Applies the standings of all impaired nodes, which may include this one. */
  setStandings(standings: readonly Standing[], declinesTransfers: boolean): void {
    if (!this.#open) return;
    const { nodeId } = this.#deps;
    this.#hasPenalty = standings.some((standing) => standing.nodeId === nodeId);
    const penalties = new Map(standings.map((standing) => [standing.nodeId, standing.penalty]));
    this.#multi.setLeaderPenalties(penalties, { declinesTransfers });
    this.flow.exempt(standings.flatMap((standing) => (standing.waivesPacing ? [standing.nodeId] : [])));
  }

  /** Whether this node leads any group. */
  get isLeading(): boolean {
    return this.#open && this.#multi.stats().leading > 0;
  }

  /** See `MultiRaft.stalledPeers`. */
  stalledPeers(): ReadonlySet<string> {
    return this.#open ? this.#multi.stalledPeers() : new Set();
  }

  /** See `MultiRaft.giveWay`. */
  giveWay(blocked: ReadonlySet<string>, isUp: (nodeId: string) => boolean): void {
    if (this.#open) this.#multi.giveWay(blocked, isUp);
  }

  /** Whether this node is ineligible, impaired, far behind, or has a damaged replica. */
  get avoidsLeading(): boolean {
    return this.#ineligibility.size > 0 || this.#hasPenalty || this.health.isBehind || this.rebuild.hasDamage;
  }

  stats(): LogStats {
    // The store would otherwise flush over and over for entries that are not applied.
    const isSuspended = (group: number): boolean => (this.#multi?.group(group)?.applyState ?? 'running') !== 'running';
    const { segments, bytes, neededBytes } = this.#deps.storage.stats(isSuspended);
    return { segments, bytes, neededBytes };
  }

  async transferLeaderships(): Promise<{ readonly handedOver: number; readonly kept: number }> {
    if (!this.#open) return { handedOver: 0, kept: 0 };
    const before = this.#multi.stats().leading;
    const kept = await this.#multi.handOver();
    // This node may have received leaderships meanwhile from other nodes that are stopping.
    return { handedOver: Math.max(0, before - this.#multi.stats().leading), kept };
  }

  close(): Promise<void> {
    this.#end();
    this.#closing ??= this.#multi === undefined ? this.#deps.storage.close() : this.#multi.close();
    return this.#closing;
  }
}

/**
 * Whether a replica still waits to be added to its group, so that its lack of a leader says nothing about the group. A
 * message to the node's predecessor can create it long before that.
 */
const isOutsider = (replica: RaftGroup): boolean => replica.leader === 0 && replica.config.voters.length === 0;

function* branded<T extends { readonly groupId: number }>(
  stored: Iterable<T>,
): Iterable<T & { readonly group: GroupId }> {
  for (const each of stored) yield { ...each, group: asGroupId(each.groupId) };
}

/** Receives the outcome of one proposal. */
class InFlightProposal implements ProposalOutcome<unknown>, Flight {
  readonly group: GroupId;
  readonly bytes: number;
  readonly timeline: EntryTimeline | undefined;
  epoch = 0;
  readonly #log: RaftLog;
  readonly #context: unknown;

  constructor(log: RaftLog, group: GroupId, context: unknown, bytes: number, timeline: EntryTimeline | undefined) {
    this.#log = log;
    this.group = group;
    this.#context = context;
    this.bytes = bytes;
    this.timeline = timeline;
  }

  applied(result: unknown): void {
    this.#log.machineOf(this.group).onApplied(this.#context, result);
    this.#log.flow.onDone(this, this.epoch, true);
  }

  failed(error: Error): void {
    this.refused(writeError(this.group, error, this.#log));
  }

  refused(error: NodeError): void {
    this.#log.machineOf(this.group).onRefused(this.#context, error);
    this.#log.flow.onDone(this, this.epoch, false);
  }
}

import { blankMessage } from '../core/message.js';
import { RaftCore } from '../core/raft-core.js';
import { entriesBytes, payloadBytes } from '../entry-size.js';
import { RaftError } from '../errors.js';
import type { ConfChange, ConfState, DropReason, Entry, EntryId, Message, RaftStatus, Role } from '../types.js';
import { warn } from '../warn.js';
import { FailureNotice } from './failure-notice.js';
import { Followers } from './flow-control/followers.js';
import type { GroupHost } from './group-host.js';
import { GroupCandidacy, severityOf, UNABLE } from './leadership/group-candidacy.js';
import { Freshness } from './lease/freshness.js';
import { GroupLogReader } from './log/group-log-reader.js';
import { GroupWrites } from './log/group-writes.js';
import { LogRetention, RetentionWindow } from './log/log-retention.js';
import { ReplicaHistory } from './log/replica-history.js';
import { coreOptions } from './multi-options.js';
import type { GroupLog, Mark, NodeId, StagedSnapshot, StateMachine } from './ports.js';
import { QuiescibleCore, type QuiescibleGroup } from './quiescence/quiescible-core.js';
import type { Applied, ApplyPause, ApplyState, GroupOptions, ProposalOutcome, RaftGroup } from './raft-group.js';
import { Applier, type ApplyListener } from './ready/applier.js';
import { ApplyControl } from './ready/apply-control.js';
import type { ReadyCycle, ScheduledGroup } from './ready/ready-cycle.js';
import type { ConfirmedGroup } from './requests/confirmations.js';
import { type Leadership, leadershipOf } from './requests/leadership.js';
import { PendingRequests } from './requests/pending-requests.js';
import {
  applySuspended,
  busy,
  checkCallOptions,
  checkProposalData,
  groupFailed,
  notLeader,
  outcomeUnknown,
} from './requests/request-errors.js';
import type { CallOptions } from './requests/waiter.js';
import { GroupSnapshots } from './snapshot/group-snapshots.js';

/**
 * Drives one replica of one group: connects its `RaftCore` to the log, the transport, the state machine and the pending
 * requests. `MultiRaft` describes the whole write path. The entry points are:
 *
 *     propose, read   admit a request and schedule the group, or its read confirmation
 *     receive, tick   step the core
 *     collect         proposal batch → core → messages (outbox), writes (cycle), committed entries (applier)
 *     stored          a write is durable → send acknowledgements, notify the core
 *     appliedTo       entries are applied → complete requests
 *
 * An error in the core or the state machine fails this group only, or halts it (`ApplyControl`). After `end`, the
 * group does nothing more.
 */
export class GroupDriver implements RaftGroup, ScheduledGroup, ApplyListener, QuiescibleGroup, ConfirmedGroup {
  readonly groupId: number;
  readonly replicaId: number;
  readonly machine: StateMachine;
  preferredLeader: number;
  readonly #host: GroupHost<GroupDriver>;
  readonly #log: GroupLog;
  readonly #reader: GroupLogReader;
  /** May be quiesced; see {@link GroupDriver.core}. */
  readonly #core: RaftCore;
  readonly quiescence: QuiescibleCore;
  readonly #freshness: Freshness;
  readonly #peers: Map<number, NodeId>;
  readonly requests: PendingRequests;
  readonly writes: GroupWrites;
  readonly applier: Applier;
  readonly applyControl: ApplyControl;
  readonly followers: Followers;
  readonly #snapshots: GroupSnapshots;
  /**
   * The next tick at which a timer of the core may expire. Heartbeats postpone an election without updating this, so
   * most quiesced groups are ticked about once per second.
   */
  dueTick = 0;
  /** Since when the preferred leader has been replicating without interruption; undefined if it is not. */
  preferredSinceMs: number | undefined;
  slotTick = 0;
  isQueued = false;
  hasRequests = false;
  isInNextBatch = false;
  /** The last result of {@link GroupDriver.leadership}. */
  #leadership: Leadership | undefined;
  readonly #retentionWindow: RetentionWindow | undefined;
  readonly #retention: LogRetention;
  /** Created on first use. */
  #history: ReplicaHistory | undefined;
  readonly isCorruption: (error: unknown) => boolean;
  readonly #onHalt: ((error: unknown) => void) | undefined;
  readonly candidacy: GroupCandidacy;
  #areLeasesSuspended = false;
  failure: RaftError | undefined;
  /** Created on first use. */
  #notice: FailureNotice | undefined;
  /** The last `raft.role_changed` named a leader, or another role than follower. */
  #hasReportedRole = false;

  constructor(
    host: GroupHost<GroupDriver>,
    log: GroupLog,
    options: GroupOptions<unknown>,
    mark: Mark,
    isFirstStart: boolean,
  ) {
    this.#host = host;
    this.#log = log;
    this.groupId = options.groupId;
    this.replicaId = options.replicaId;
    this.machine = options.stateMachine;
    this.preferredLeader = options.preferredLeader ?? 0;
    this.#peers = new Map(options.peers);
    this.isCorruption = options.isCorruption ?? never;
    this.#onHalt = options.onHalt;
    const { clock, options: o } = host;
    if (o.keepLogMs > 0) this.#retentionWindow = new RetentionWindow(log.firstIndex(), clock.nowMs());
    this.#retention = new LogRetention(host, this);
    this.requests = new PendingRequests(host);
    this.#snapshots = new GroupSnapshots(host, this);
    this.applyControl = new ApplyControl(host, this, this.#snapshots, log);
    this.#reader = new GroupLogReader(log, mark, this.#snapshots, host.catchUpLimiter, o.clock);
    this.followers = new Followers(host, this, log);
    this.candidacy = new GroupCandidacy(host, this);
    this.#core = new RaftCore({
      ...coreOptions(o, clock.nowMs(), host.latestLeaseEnd.extend, isFirstStart),
      id: options.replicaId,
      storage: this.#reader,
      appliedIndex: mark.index,
      candidacy: this.candidacy,
      flow: this.followers,
      // Heartbeats go straight to the outbox, so an idle group needs no Ready cycle.
      sendHeartbeat: (message) => this.send(message),
    });
    this.quiescence = new QuiescibleCore(host, this, this.#core);
    this.#freshness = new Freshness(this.quiescence, clock, FRESHNESS_HEARTBEATS * o.heartbeatMs);
    this.applier = new Applier(host, this.#core, this.machine, this);
    this.writes = new GroupWrites(host, this, log.hardState.commit);
  }

  // The RaftGroup interface.

  get failed(): Promise<RaftError> {
    return this.notice.promise;
  }

  get role(): Role {
    return this.failure === undefined ? this.#core.role : 'follower';
  }

  get term(): number {
    return this.#core.term;
  }

  /** A sole voter can become leader without waiting for a timeout. */
  get isSoleVoter(): boolean {
    return this.#core.isSoleVoter;
  }

  get leader(): number {
    return this.failure === undefined ? this.#core.leader : 0;
  }

  get leaderNode(): NodeId | undefined {
    return this.#peers.get(this.leader);
  }

  get commitIndex(): number {
    return this.#core.commitIndex;
  }

  get appliedIndex(): number {
    return this.#core.appliedIndex;
  }

  get config(): ConfState {
    return this.#core.config;
  }

  get applyState(): ApplyState {
    return this.applyControl.state;
  }

  /** The error for proposals while the node's disk is full or stalled. */
  get diskRefusal(): RaftError | undefined {
    return this.#host.disk.refusal;
  }

  /** The error for requests while applying is suspended. */
  get #suspension(): RaftError | undefined {
    return this.applyControl.isSuspended ? applySuspended(this.groupId, this.applyState) : undefined;
  }

  get history(): ReplicaHistory {
    this.#history ??= new ReplicaHistory(this, this.#core, this.#log, this.#host.options.clock);
    return this.#history;
  }

  propose(data: Uint8Array, options: CallOptions = {}): Promise<Applied<unknown>> {
    const refusal = this.failure ?? this.#host.disk.refusal ?? checkCallOptions(options) ?? this.#admit(data);
    if (refusal !== undefined) return Promise.reject(refusal);
    this.#host.scheduler.addRequest(this);
    return this.requests.propose(data, options);
  }

  proposeDirect(data: Uint8Array, outcome: ProposalOutcome<unknown>): void {
    const refusal = this.#admit(data);
    if (refusal !== undefined) {
      outcome.failed(refusal);
      return;
    }
    this.requests.proposeDirect(data, outcome);
    this.#host.scheduler.addRequest(this);
  }

  /** Reserves backlog space for a proposal, or returns the reason to reject it. */
  #admit(data: Uint8Array): Error | undefined {
    const refusal = this.failure ?? this.#host.disk.refusal;
    if (refusal !== undefined) return refusal;
    // Reject now rather than in the next cycle, so that the caller can go to the leader at once.
    if (this.#core.role !== 'leader') return this.#notLeader();
    this.#host.pace.hasRequest = true;
    const refused = this.#suspension ?? checkProposalData(data, this.#host.options) ?? this.machine.refuses?.(data);
    if (refused !== undefined) return refused;
    return this.#host.backlog.takeProposal(data.length) ? undefined : busy();
  }

  read(options: CallOptions = {}): Promise<number> {
    const refusal = this.failure ?? this.#suspension ?? checkCallOptions(options);
    if (refusal !== undefined) return Promise.reject(refusal);
    if (this.#core.leader === 0) return Promise.reject(this.#notLeader());
    if ((this.requests.reads?.size ?? 0) >= this.#host.options.pendingReadsMax) return Promise.reject(busy());
    this.#noteRead();
    const { confirmations, scheduler } = this.#host;
    scheduler.checkDeadlines(this);
    if (this.leadership === undefined) scheduler.wake(this);
    else confirmations.add(this);
    return this.requests.read(options);
  }

  #notLeader(): RaftError {
    return notLeader(this, this.leader === 0 ? this.#host.explain(this.groupId) : undefined);
  }

  #noteRead(): void {
    const { pace } = this.#host;
    if (!pace.hasRequest && this.#core.role === 'leader') pace.hasRequest = true;
  }

  /** False after the group has ended, while a snapshot is being installed, and while applying is suspended. */
  get #isReadable(): boolean {
    return this.failure === undefined && !this.#snapshots.isInstalling && !this.applyControl.isSuspended;
  }

  leaseRead<T>(read: () => T): { readonly value: T } | undefined {
    this.#noteRead();
    return this.#isReadable ? this.#freshness.leaseRead(read) : undefined;
  }

  /** See {@link Freshness.hadLeaseAt}. */
  hadLeaseAt(latestMs: number): boolean {
    this.#noteRead();
    return this.#isReadable && this.#freshness.hadLeaseAt(latestMs);
  }

  get stalenessMs(): number {
    if (this.applyControl.isSuspended) return Number.POSITIVE_INFINITY;
    // After a failure, another group may have taken this one's slot in the quiescence table.
    return this.failure === undefined ? this.#freshness.stalenessMs : Number.POSITIVE_INFINITY;
  }

  /** See {@link Freshness.behindMs}. */
  behindMs(nowMs: number): number {
    return this.failure === undefined ? this.#freshness.behindMs(nowMs) : 0;
  }

  changeConfig(change: ConfChange, options: CallOptions = {}): Promise<ConfState> {
    const refusal = this.failure ?? this.#host.disk.refusal ?? this.#suspension ?? checkCallOptions(options);
    if (refusal !== undefined) return Promise.reject(refusal);
    if (this.leader === 0 && this.#host.explain(this.groupId) !== undefined) return Promise.reject(this.#notLeader());
    let id: EntryId;
    try {
      id = this.#append((core) => core.proposeConfChange(change));
    } catch (error) {
      return Promise.reject(error as Error);
    }
    this.#host.scheduler.addRequest(this);
    return this.requests.changeConfig(id, options);
  }

  transferLeader(to: number): void {
    this.offerLeadership(to, 0);
  }

  /** Starts a transfer that states this unfitness. With 0, only an eligible replica accepts. */
  offerLeadership(to: number, unfitness: number): void {
    const { core } = this;
    const isLeader = core.role === 'leader';
    try {
      core.transferLeader(to, this.#stated(unfitness));
    } catch (error) {
      if (!isLeader) throw error;
      // Reading the entries that the target lacks failed. Do not throw: the node also starts transfers on its own.
      this.fail(error);
    }
    this.#host.scheduler.wake(this);
  }

  #stated(unfitness: number): number {
    return this.#host.options.statesUnfitness() ? unfitness : 0;
  }

  campaignIfPreferred(): void {
    if (this.preferredLeader !== this.replicaId || this.leader !== 0 || this.role === 'candidate') return;
    if (this.failure === undefined && !this.candidacy.avoidsLeading) this.campaign();
  }

  prefer(replicaId: number): void {
    if (this.preferredLeader === replicaId) return;
    this.preferredLeader = replicaId;
    this.preferredSinceMs = undefined;
    this.#host.roleChanged(this);
  }

  setLeaderEligible(eligible: boolean, severity = Number.POSITIVE_INFINITY): void {
    this.candidacy.severity = severityOf(eligible, severity);
    this.candidacyChanged();
  }

  pauseApply(): Promise<ApplyPause> {
    return this.applyControl.pause();
  }

  holdCommits(onDelay?: () => void): () => void {
    let isHeld = true;
    this.#core.holdCommits(() => isHeld && onDelay?.());
    return () => {
      if (!isHeld || this.failure !== undefined) return;
      isHeld = false;
      try {
        // A quiesced leader has nothing to commit.
        this.#core.releaseCommits();
        if (this.#core.hasReady()) this.#host.scheduler.wake(this);
      } catch (error) {
        this.fail(error);
      }
    };
  }

  setPeer(replicaId: number, node: NodeId): void {
    if (this.#peers.get(replicaId) === node) return;
    // A quiesced group would keep sending to the old node.
    this.quiescence.wake(this.#host.tick);
    this.#peers.set(replicaId, node);
    this.#leadership = undefined;
    this.checkPeerTimeouts();
  }

  status(): RaftStatus {
    const status = this.core.status();
    return this.failure === undefined
      ? status
      : { ...status, role: 'follower', leader: 0, transferee: 0, progress: [] };
  }

  // Called by MultiRaft and the scheduler.

  get notice(): FailureNotice {
    this.#notice ??= new FailureNotice();
    return this.#notice;
  }

  /** Whether the replica has no entry of any leader. */
  get isBlank(): boolean {
    return this.#core.lastIndex <= 1;
  }

  get peers(): ReadonlyMap<number, NodeId> {
    return this.#peers;
  }

  /** See `MonitoredGroup.addLagging`. */
  addLagging(lagging: Set<NodeId>, silent: Set<NodeId>): void {
    if (this.failure !== undefined || this.quiescence.isQuiesced) return;
    this.#core.forLagging((id, isSilent) => {
      const node = this.#peers.get(id);
      if (node === undefined || (isSilent && this.isSuperseded(id))) return;
      lagging.add(node);
      if (isSilent) silent.add(node);
    });
  }

  nodeOf(replicaId: number): NodeId | undefined {
    return this.#peers.get(replicaId);
  }

  /** Whether a newer replica is placed on this one's node. If it is silent, it was lost and will never respond. */
  isSuperseded(replicaId: number): boolean {
    const node = this.#peers.get(replicaId);
    for (const [id, at] of this.#peers) if (id > replicaId && at === node) return true;
    return false;
  }

  campaign(): void {
    this.core.campaign(this.#host.clock.nowMs());
    this.#host.scheduler.wake(this);
  }

  /** Ticks the core. Called only when `dueTick` has come. */
  tick(tick: number, nowMs: number, leaseNowMs: number): void {
    if (this.failure !== undefined) return;
    try {
      this.dueTick = this.quiescence.tick(tick, nowMs, leaseNowMs);
      if (this.quiescence.isQuiesced) return;
      const core = this.#core;
      if (core.hasReady()) this.#host.scheduler.wake(this);
      else if (core.role === 'leader' && this.#canQuiesce)
        this.dueTick = this.quiescence.quiesceAsLeader(tick) ?? this.dueTick;
    } catch (error) {
      this.fail(error);
    }
  }

  /** Starts a round ahead of an awake leader's timer. Called before the groups that are due get this tick. */
  heartbeat(tick: number, nowMs: number, leaseNowMs: number): void {
    if (this.quiescence.isQuiesced || this.#core.role !== 'leader' || this.failure !== undefined) return;
    try {
      const core = this.quiescence.wakeAndAdvance(tick - 1);
      core.heartbeat(nowMs, leaseNowMs);
      if (core.hasReady()) this.#host.scheduler.wake(this);
    } catch (error) {
      this.fail(error);
    }
  }

  /** The core, woken if it was quiesced. Use `#core` for state that quiescence does not affect. */
  get core(): RaftCore {
    return this.quiescence.isQuiesced ? this.quiescence.woken : this.#core;
  }

  get #canQuiesce(): boolean {
    return !this.isQueued && this.writes.isEmpty && !this.#snapshots.isInstalling && this.requests.isEmpty;
  }

  /** Rejects requests that are past their deadline. */
  expire(nowMs: number): void {
    this.requests.expire(nowMs);
    if (this.#hasReadsForCore) this.#host.scheduler.wake(this);
  }

  get #hasReadsForCore(): boolean {
    return this.requests.reads?.hasUnsent === true && !this.isInNextBatch;
  }

  /**
   * Steps a message from another replica.
   * @param asOfMs for a current heartbeat, a time on the lease clock before it was sent
   * @param promiseMs the promise that its frame asks for. Default: the longest
   */
  receive(
    from: NodeId,
    message: Message,
    tick: number,
    nowMs: number,
    leaseNowMs: number,
    asOfMs: number | undefined,
    promiseMs?: number,
  ): DropReason | undefined {
    if (this.failure !== undefined) return undefined;
    // Backpressure: a leader pauses when its appends are not acknowledged.
    if (message.type === 'append' && message.entries.length > 0 && this.#host.backlog.isFull) return undefined;
    if (this.applyControl.isSuspended && this.#lacksRoomFor(message)) return undefined;
    const core = this.quiescence.wakeAndAdvance(tick);
    let reason: DropReason | undefined;
    try {
      reason = core.step(message, nowMs, leaseNowMs, promiseMs);
    } catch (error) {
      this.fail(error);
      return undefined;
    }
    if (message.type === 'append-response' && !message.reject) {
      this.requests.proposals.timelines?.acknowledged(from, message.index, this.#host.options.clock.monotonic());
    }
    if (reason === 'entries-lost') {
      this.fail(entriesLost());
      return reason;
    }
    if (asOfMs !== undefined && reason === undefined) this.#freshness.note(message.commit, asOfMs);
    else if (message.type === 'heartbeat' && reason === undefined && this.#freshness.missed(leaseNowMs)) {
      this.#requestReadIndex(leaseNowMs);
    }
    // Learn a replica's node only from messages that the core accepted.
    if (reason === undefined && this.#peers.get(message.from) !== from) this.setPeer(message.from, from);
    if (message.type === 'heartbeat' && message.commit + 1 < this.#log.firstIndex()) {
      // Only the leader that has written an entry is sure to have it.
      if (this.#log.term(this.#log.firstIndex() - 1) === message.term) this.acknowledgeLogStart(message);
    }
    if (core.hasReady()) this.#host.scheduler.wake(this);
    else if (message.type === 'heartbeat' && reason === undefined && this.#canQuiesce) {
      this.quiescence.quiesceAsFollower(from, message, tick);
    }
    return reason;
  }

  /**
   * Tells a leader where the log starts. After `ApplyPause.replace`, that can be far beyond what the leader knows. It
   * would send a needless snapshot instead of a probe, and no entries until then.
   * @param leader one whose log has that entry, or has compacted it
   */
  acknowledgeLogStart(leader: Pick<Message, 'from' | 'term'>): void {
    if (this.failure !== undefined || this.#snapshots.isInstalling || leader.term !== this.#core.term) return;
    const response = blankMessage('append-response', this.replicaId, leader.from, leader.term);
    response.index = this.#log.firstIndex() - 1;
    this.send(response);
  }

  /** An append that does not continue the log stores nothing, and its rejection ends the leader's stream of entries. */
  #lacksRoomFor({ type, index, logTerm, entries }: Message): boolean {
    if (type !== 'append' || this.#core.termAt(index) !== logTerm) return false;
    return this.machine.admitsAppend?.(payloadBytes(entries) === 0 ? 0 : entriesBytes(entries)) === false;
  }

  /** Once the read index is applied, the replica has all writes acknowledged before now. */
  #requestReadIndex(leaseNowMs: number): void {
    // Use the default timeout, so that a replica that is steadily seconds behind still learns by how much.
    this.read().then(
      (index) => {
        if (this.failure === undefined) this.#freshness.note(index, leaseNowMs);
      },
      () => {},
    );
  }

  /** Gives up the leader if it is on this node. */
  suspect(node: NodeId): void {
    if (this.failure !== undefined || this.#core.role !== 'follower' || this.leaderNode !== node) return;
    const { clock, scheduler, tick } = this.#host;
    try {
      this.quiescence.wakeAndAdvance(tick).suspectLeader(clock.nowMs());
      scheduler.wake(this);
    } catch (error) {
      this.fail(error);
    }
  }

  /** See `RaftCore.abdicate`. With `avoidsElections`, it stays out of elections until another leader is known. */
  abdicate(to: number, { avoidsElections }: { readonly avoidsElections: boolean }): void {
    this.candidacy.hasGivenWay = avoidsElections;
    this.quiescence.wakeAndAdvance(this.#host.tick).abdicate(to, this.#stated(UNABLE));
    this.#host.scheduler.wake(this);
  }

  /** Suspends the leases while a replica's promises are shorter than this node asks for (docs/rules.md, 1). */
  checkPeerTimeouts(): void {
    const { shortTimeoutPeers } = this.#host;
    if (shortTimeoutPeers.size === 0 && !this.#areLeasesSuspended) return;
    const isShort = this.#core.progress.some(({ id }) => shortTimeoutPeers.has(this.#peers.get(id)!));
    if (isShort === this.#areLeasesSuspended || this.failure !== undefined) return;
    this.#areLeasesSuspended = isShort;
    this.core.suspendLeases(isShort);
  }

  unreachable(node: NodeId): void {
    if (this.#core.role !== 'leader') return;
    if (this.#peers.get(this.preferredLeader) === node) this.preferredSinceMs = undefined;
    for (const [replicaId, at] of this.#peers) if (at === node) this.core.reportUnreachable(replicaId);
  }

  /** Appends the queued proposals and processes the core's Readys. */
  collect(cycle: ReadyCycle): void {
    if (this.failure !== undefined || this.#snapshots.isInstalling) return;
    try {
      this.#collect(cycle);
    } catch (error) {
      this.fail(error);
    }
  }

  #collect(cycle: ReadyCycle): void {
    const { core } = this;
    const { proposals } = this.requests;
    if (proposals.hasQueued) {
      this.#host.backlog.releaseProposals(proposals.append((data) => this.#propose(data, cycle)));
      if (this.failure !== undefined) return;
    }
    const { reads } = this.requests;
    if (this.#hasReadsForCore) reads?.send(() => core.readIndex(), this.#host.clock.nowMs());
    while (core.hasReady()) {
      const ready = core.ready();
      if (ready.softState !== undefined) this.#reportRole();
      for (let i = 0; i < ready.messages.length; i++) this.send(ready.messages[i]!);
      if (ready.readsFailed.length > 0) {
        reads?.failed(ready.readsFailed);
        this.#host.scheduler.wake(this);
      }
      if (ready.readStates.length > 0) {
        reads?.confirmed(ready.readStates);
        reads?.applied(core.appliedIndex);
      }
      if (ready.committed.length > 0) {
        this.#updateTimelines();
        this.applier.push(ready.committed);
        cycle.applies.push(this);
      }
      if (ready.snapshot !== undefined) {
        this.#history?.releasePins();
        this.#snapshots.install(ready, ready.snapshot);
        return;
      }
      this.writes.store(ready, cycle);
    }
    this.applyControl.evictWaiting();
    // The role may have changed, and with it the next timer.
    this.dueAt(this.quiescence.dueTick);
  }

  #propose(data: readonly Uint8Array[], cycle: ReadyCycle): EntryId {
    return this.writes.proposeAlone(data, cycle) ?? this.#append((core) => core.proposeMany(data));
  }

  /**
   * Appends through the core. An error after the append, from reading older entries for followers, fails the group and
   * leaves the proposal's outcome unknown.
   */
  #append(propose: (core: RaftCore) => EntryId): EntryId {
    const { core } = this;
    const { lastIndex } = core;
    try {
      return propose(core);
    } catch (error) {
      if (core.lastIndex === lastIndex) throw error;
      this.fail(error);
      throw outcomeUnknown(error);
    }
  }

  dueAt(tick: number): void {
    if (tick < this.dueTick) this.#host.scheduler.dueEarlier(this, tick);
  }

  /** This group's oldest write in flight is durable. */
  stored(): void {
    if (this.failure !== undefined) return;
    try {
      this.writes.stored();
      this.applyControl.evictWaiting();
    } catch (error) {
      this.fail(error);
      return;
    }
    this.#updateTimelines();
    this.#snapshots.progressed();
    if (this.#core.hasReady()) this.#host.scheduler.wake(this);
  }

  /** Records the durable and commit indexes in the timelines of traced proposals. */
  #updateTimelines(): void {
    const { timelines } = this.requests.proposals;
    if (timelines === undefined) return;
    const nowMs = this.#host.options.clock.monotonic();
    timelines.moved(this.#core.heldBy(this.replicaId), this.#core.commitIndex, nowMs);
  }

  // Called by Confirmations.

  get leadership(): Leadership | undefined {
    if (this.role !== 'leader' || !this.#host.disk.isAlive) return undefined;
    const { term, config } = this.#core;
    if (this.#leadership?.term !== term || this.#leadership.config !== config) {
      this.#leadership = leadershipOf(this.groupId, this.#core, this.#peers);
    }
    return this.#leadership;
  }

  beginReads(token: number): void {
    this.requests.reads?.send(() => token, this.#host.clock.nowMs());
  }

  confirmReads(token: number, index: number): void {
    const { reads } = this.requests;
    reads?.confirmed([{ token, index }]);
    reads?.applied(this.#core.appliedIndex);
  }

  passReadsToCore(token: number): void {
    this.requests.reads?.resend(token, () => this.core.readIndex(), this.#host.clock.nowMs());
    this.#host.scheduler.wake(this);
  }

  // Called by the group's components.

  send(message: Message): void {
    const node = this.#peers.get(message.to);
    if (message.type === 'snapshot') {
      this.#snapshots.send(message);
      return;
    }
    if (node === undefined) return;
    // A node whose disk is stalled or full must not appear alive, or it would lead without being able to write.
    if (LIVENESS_MESSAGES.has(message.type) && !this.#host.disk.isAlive) return;
    const isCurrent = message.type === 'heartbeat' && this.#freshness.isCurrent(message.commit);
    this.#host.outbox.add(node, this.groupId, message, isCurrent);
  }

  candidacyChanged(): void {
    this.#host.candidacyChanged(this);
  }

  applyFailed(error: unknown, entries?: readonly Entry[]): void {
    if (this.isCorruption(error)) this.halt(error);
    else this.fail(error, entries);
  }

  halt(cause: unknown): void {
    if (this.failure !== undefined) return;
    this.applyControl.halt();
    this.#onHalt?.(cause);
  }

  releasePins(): void {
    this.#history?.releasePins();
  }

  beforeConfChange(index: number): Promise<void> | undefined {
    return this.writes.storeCommit(index);
  }

  appliedTo(term: number, index: number, config: ConfState | undefined): void {
    this.requests.appliedTo(term, index, config);
    this.#reader.appliedIndex = index;
    this.#log.release?.(index);
    this.applyControl.appliedTo(index);
    this.#snapshots.retryDeferred();
    // Otherwise `appliedAll` schedules the group if necessary.
    if (config === undefined) return;
    this.checkPeerTimeouts();
    this.#host.scheduler.wake(this);
  }

  onResult({ term, index }: Entry, result: unknown): void {
    this.requests.proposals.applied(term, index, result);
  }

  appliedAll(): void {
    this.requests.proposals.passed(this.#core.appliedIndex);
    if (this.#core.hasReady()) this.#host.scheduler.wake(this);
  }

  /** Whether the log has any entries. */
  get mayCompact(): boolean {
    return this.#log.firstIndex() <= this.#log.lastIndex();
  }

  /** Lets the log drop what the state machine has made durable, and asks it to retain what followers or pins need. */
  compact(): void {
    if (this.failure !== undefined) return;
    try {
      const stored = Math.min(this.machine.durableIndex(), this.#core.appliedIndex);
      const first = this.#log.firstIndex();
      this.followers.copies.update(this.#core, first);
      const { absentNodes, clock, options } = this.#host;
      if (this.#history) options.storage.reserveForPins?.(this.groupId, this.#history.reservedFrom(first));
      if (stored < first) return;
      const keptFrom =
        this.#retentionWindow?.wantedFrom(this.#core, this.#peers, absentNodes, clock.nowMs()) ?? stored + 1;
      const pinnedFrom = this.#history?.pinnedFrom ?? keptFrom;
      const wantedFrom = Math.min(keptFrom, pinnedFrom, this.#retention.wantedFrom(this.#core.progress, first, stored));
      options.storage.compact(this.groupId, stored, wantedFrom, stored);
    } catch (error) {
      this.fail(error);
    }
  }

  resumeAppends(replicaId: number): void {
    // A quiesced leader has nothing to send.
    if (this.failure !== undefined || this.quiescence.isQuiesced) return;
    try {
      this.#core.resumeAppends(replicaId);
    } catch (error) {
      this.fail(error);
      return;
    }
    if (this.#core.hasReady()) this.#host.scheduler.wake(this);
  }

  /** See `RaftCore.sendCommit`. For a follower that waits to apply an entry which it has forwarded. */
  sendCommit(replicaId: number): void {
    if (this.failure !== undefined) return;
    try {
      this.core.sendCommit(replicaId);
      this.#host.scheduler.wake(this);
    } catch (error) {
      this.fail(error);
    }
  }

  snapshotSent(to: number, ok: boolean, isRefused: boolean): void {
    this.followers.snapshotEnded(to, isRefused);
    if (ok) this.#retention.snapshotArrived(to, this.core.heldBy(to));
    this.core.reportSnapshot(to, ok);
    this.#host.scheduler.wake(this);
  }

  /** Offers a fully staged snapshot to the core. */
  receiveSnapshot(from: NodeId, message: Message, staged: StagedSnapshot): Promise<void> {
    const { clock, tick } = this.#host;
    return this.#snapshots.receive(message.snapshot!, staged, () => {
      this.receive(from, message, tick, clock.nowMs(), clock.leaseNowMs(), undefined);
    });
  }

  // Shutdown.

  /**
   * Stops this replica after an unrecoverable error.
   * @param entries those on which `apply` threw, if that is the cause
   */
  fail(cause: unknown, entries?: readonly Entry[]): void {
    if (this.failure !== undefined) return;
    const error = groupFailed(this.groupId, cause, entries);
    this.end(error);
    if (!this.notice.resolve(error) && !this.#host.hasListener) warn(error.message);
    const code = cause instanceof RaftError ? cause.code : 'RAFT_GROUP_FAILED';
    const message = cause instanceof Error ? cause.message : String(cause);
    const { groupId } = this;
    this.#host.options.onEvent({ type: 'raft.group_failed', groupId, code, message, detail: error.message });
  }

  /** Stops the group and rejects all pending requests. */
  end(error: RaftError): void {
    if (this.failure !== undefined) return;
    this.failure = error;
    this.quiescence.end();
    this.requests.fail(error);
    this.applier.end();
    this.applyControl.endReplay();
    this.#snapshots.end();
    this.#history?.releasePins();
    // Make the tick wheel drop the group at the next tick. Its next timer could be months away.
    this.dueAt(0);
    if (this.#hasReportedRole) this.#emitRole();
  }

  /** After `end`: resolves once nothing modifies the state machine any more. */
  async settled(): Promise<void> {
    await this.applier.settled();
    await this.#snapshots.replacing;
    await this.#snapshots.installed;
  }

  #reportRole(): void {
    this.preferredSinceMs = undefined;
    if (this.leader !== 0) this.candidacy.hasGivenWay = false;
    this.checkPeerTimeouts();
    this.#host.roleChanged(this);
    this.#emitRole();
  }

  #emitRole(): void {
    const { role, term, leader } = this;
    this.#hasReportedRole = role !== 'follower' || leader !== 0;
    this.#host.options.onEvent({ type: 'raft.role_changed', groupId: this.groupId, role, term, leader });
  }
}

/** Heartbeat intervals that a follower waits for a current heartbeat before it requests a read index. */
const FRESHNESS_HEARTBEATS = 3;

const never = (): boolean => false;

const entriesLost = (): RaftError =>
  new RaftError(
    'RAFT_ENTRIES_LOST',
    'The log lacks entries that this replica has acknowledged: it is an older copy, or the disk has lost writes. ' +
      'Do not restart this replica. Replace it with a new one.',
  );

/** Not sent while the disk is stalled or full, because they would elect a leader or keep one in office. */
const LIVENESS_MESSAGES: ReadonlySet<string> = new Set([
  'append',
  'heartbeat',
  'heartbeat-response',
  'vote',
  'vote-response',
  'pre-vote',
  'pre-vote-response',
]);

// One replica of one group: its core, its state machine, and the calls that wait for it. Driven by MultiRaft, turn by turn:
//
//   collect   proposals → core → messages (outbox), writes (turn), committed entries (own queue)
//   stored    the turn's write is durable → acknowledgements go out, the core goes on
//   apply     committed entries → state machine → proposals and reads are answered
//
// A snapshot that has arrived is installed between turns: nothing of the group moves meanwhile.
//
// Its parts have their own state: calls.ts (who waits for answers), group-writes.ts (what waits for the disk), applier.ts, group-snapshots.ts,
// freshness.ts (what may be read here), resting-core.ts.

import { RaftCore } from '../core/raft-core.js';
import { RaftError } from '../errors.js';
import type { ConfChange, ConfState, DropReason, Entry, EntryId, Message, RaftStatus, Role } from '../types.js';
import { Followers } from './flow-control/followers.js';
import type { GroupHost } from './group-host.js';
import { Freshness } from './lease/freshness.js';
import { GroupLogReader } from './log/group-log-reader.js';
import { GroupWrites } from './log/group-writes.js';
import { LogRetention, RetentionWindow } from './log/log-retention.js';
import { coreOptions } from './multi-options.js';
import type { GroupLog, NodeId, StagedSnapshot, StateMachine } from './ports.js';
import { QuiescibleCore, type QuiescibleGroup } from './quiescence/quiescible-core.js';
import type { Applied, GroupOptions, ProposalOutcome, RaftGroup } from './raft-group.js';
import { Applier, type ApplyListener } from './ready/applier.js';
import type { ReadyCycle, ScheduledGroup } from './ready/ready-cycle.js';
import { PendingRequests } from './requests/pending-requests.js';
import {
  busy,
  checkCallOptions,
  checkProposalData,
  notLeader,
  outcomeUnknown,
  READS_MAX,
} from './requests/request-errors.js';
import type { CallOptions } from './requests/waiter.js';
import { GroupSnapshots } from './snapshot/group-snapshots.js';

export class GroupDriver implements RaftGroup, ScheduledGroup, ApplyListener, QuiescibleGroup {
  readonly groupId: number;
  readonly replicaId: number;
  readonly machine: StateMachine;
  preferredLeader: number;
  readonly #host: GroupHost<GroupDriver>;
  readonly #log: GroupLog;
  readonly #reader: GroupLogReader;
  /** As it is at rest, too; see {@link GroupDriver.core}. */
  readonly #core: RaftCore;
  readonly quiescence: QuiescibleCore;
  readonly #freshness: Freshness;
  readonly #peers: Map<number, NodeId>;
  readonly requests: PendingRequests;
  readonly writes: GroupWrites;
  readonly applier: Applier;
  readonly followers: Followers;
  readonly #snapshots: GroupSnapshots;
  /**
   * The tick at which the core may have something to do by itself. Heard heartbeats put an election off without changing it, so most
   * groups at rest are asked once a second.
   */
  dueTick = 0;
  /** Since when the replica that should lead has followed this leader without a break; undefined: it does not. */
  preferredSinceMs: number | undefined;
  slotTick = 0;
  isQueued = false;
  hasRequests = false;
  readonly #retentionWindow: RetentionWindow | undefined;
  readonly #retention: LogRetention;
  failure: RaftError | undefined;

  constructor(host: GroupHost<GroupDriver>, log: GroupLog, options: GroupOptions<unknown>) {
    this.#host = host;
    this.#log = log;
    this.groupId = options.groupId;
    this.replicaId = options.replicaId;
    this.machine = options.stateMachine;
    this.preferredLeader = options.preferredLeader ?? 0;
    this.#peers = new Map(options.peers);
    const { mark } = this.machine;
    const { clock, options: o } = host;
    if (o.keepLogMs > 0) this.#retentionWindow = new RetentionWindow(log.firstIndex(), clock.nowMs());
    this.#retention = new LogRetention(host, this);
    this.requests = new PendingRequests(host);
    this.#snapshots = new GroupSnapshots(host, this);
    this.#reader = new GroupLogReader(log, mark, this.#snapshots, host.catchUpLimiter, o.clock);
    this.followers = new Followers(host, this, log);
    this.#core = new RaftCore({
      ...coreOptions(o, clock.nowMs()),
      id: options.replicaId,
      storage: this.#reader,
      appliedIndex: mark.index,
      candidacy: host.candidacy,
      flow: this.followers,
      // Most groups have nothing else to say most of the time: they need no turn.
      sendHeartbeat: (message) => this.send(message),
    });
    this.quiescence = new QuiescibleCore(host, this, this.#core);
    this.#freshness = new Freshness(this.quiescence, clock, FRESHNESS_HEARTBEATS * o.heartbeatMs);
    this.applier = new Applier(host, this.#core, this.machine, this);
    this.writes = new GroupWrites(host, this);
  }

  // What users call.

  get role(): Role {
    return this.#core.role;
  }

  get term(): number {
    return this.#core.term;
  }

  /** Nobody else has a say: it need not wait before it leads. */
  get isSoleVoter(): boolean {
    return this.#core.isSoleVoter;
  }

  get leader(): number {
    return this.#core.leader;
  }

  get leaderNode(): NodeId | undefined {
    return this.#peers.get(this.#core.leader);
  }

  get appliedIndex(): number {
    return this.#core.appliedIndex;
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

  /** Why a proposal is not taken; else room is taken for it. */
  #admit(data: Uint8Array): Error | undefined {
    const refusal = this.failure ?? this.#host.disk.refusal;
    if (refusal !== undefined) return refusal;
    // Said now rather than in the next turn: the caller can go to the leader at once.
    if (this.#core.role !== 'leader') return notLeader(this);
    const refused = checkProposalData(data, this.#host.options) ?? this.machine.refuses?.(data);
    if (refused !== undefined) return refused;
    return this.#host.backlog.takeProposal(data.length) ? undefined : busy();
  }

  read(options: CallOptions = {}): Promise<number> {
    const refusal = this.failure ?? checkCallOptions(options);
    if (refusal !== undefined) return Promise.reject(refusal);
    if (this.#core.leader === 0) return Promise.reject(notLeader(this));
    if ((this.requests.reads?.size ?? 0) >= READS_MAX) return Promise.reject(busy());
    this.#host.scheduler.addRequest(this);
    return this.requests.read(options);
  }

  /** Whether the state machine stands for what is committed: not once this has ended, nor while a snapshot takes its place. */
  get #isReadable(): boolean {
    return this.failure === undefined && !this.#snapshots.isInstalling;
  }

  leaseRead<T>(read: () => T): { readonly value: T } | undefined {
    return this.#isReadable ? this.#freshness.leaseRead(read) : undefined;
  }

  /** See {@link Freshness.hadLeaseAt}. */
  hadLeaseAt(latestMs: number): boolean {
    return this.#isReadable && this.#freshness.hadLeaseAt(latestMs);
  }

  get stalenessMs(): number {
    // Its place in the table of those at rest may be that of another group by now.
    return this.failure === undefined ? this.#freshness.stalenessMs : Number.POSITIVE_INFINITY;
  }

  /** See {@link Freshness.behindMs}. */
  behindMs(nowMs: number): number {
    return this.failure === undefined ? this.#freshness.behindMs(nowMs) : 0;
  }

  changeConfig(change: ConfChange, options: CallOptions = {}): Promise<ConfState> {
    const refusal = this.failure ?? this.#host.disk.refusal ?? checkCallOptions(options);
    if (refusal !== undefined) return Promise.reject(refusal);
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
    const { core } = this;
    const isLeader = core.role === 'leader';
    try {
      core.transferLeader(to);
    } catch (error) {
      if (!isLeader) throw error;
      // It cannot read what the other one lacks. Nobody may be there to be told: the node hands over by itself, too.
      this.fail(error);
    }
    this.#host.scheduler.wake(this);
  }

  prefer(replicaId: number): void {
    if (this.preferredLeader === replicaId) return;
    this.preferredLeader = replicaId;
    this.preferredSinceMs = undefined;
    this.#host.roleChanged(this);
  }

  setPeer(replicaId: number, node: NodeId): void {
    if (this.#peers.get(replicaId) === node) return;
    // At rest it would go on to send to where it was.
    this.quiescence.wake(this.#host.tick);
    this.#peers.set(replicaId, node);
  }

  status(): RaftStatus {
    return this.core.status();
  }

  // What MultiRaft calls.

  get peers(): ReadonlyMap<number, NodeId> {
    return this.#peers;
  }

  /** See `GroupOfNodes.addLagging`. */
  addLagging(lagging: Set<NodeId>, silent: Set<NodeId>): void {
    if (this.failure !== undefined || this.quiescence.isQuiesced) return;
    this.#core.forLagging((id, isSilent) => {
      const node = this.#peers.get(id);
      if (node === undefined) return;
      lagging.add(node);
      if (isSilent) silent.add(node);
    });
  }

  nodeOf(replicaId: number): NodeId | undefined {
    return this.#peers.get(replicaId);
  }

  campaign(): void {
    this.core.campaign(this.#host.clock.nowMs());
    this.#host.scheduler.wake(this);
  }

  /** Tick number `tick` has come, and the core may have something to do by itself. */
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

  /** The core. Whoever asks for it this way wakes it; `#core` is for what is the same at rest. */
  get core(): RaftCore {
    return this.quiescence.isQuiesced ? this.quiescence.woken : this.#core;
  }

  get #canQuiesce(): boolean {
    return !this.isQueued && this.writes.isEmpty && !this.#snapshots.isInstalling && this.requests.isEmpty;
  }

  /** Ends calls that are past their deadline. */
  expire(nowMs: number): void {
    this.requests.expire(nowMs);
    if (this.requests.reads?.hasUnsent === true) this.#host.scheduler.wake(this);
  }

  /**
   * A message has come from another replica.
   * @param asOfMs it is a current heartbeat that was sent after this time on the clock of leases; else undefined
   */
  receive(
    from: NodeId,
    message: Message,
    tick: number,
    nowMs: number,
    leaseNowMs: number,
    asOfMs: number | undefined,
  ): DropReason | undefined {
    if (this.failure !== undefined) return undefined;
    // What is not acknowledged makes leaders wait.
    if (message.type === 'append' && message.entries.length > 0 && this.#host.backlog.isFull) return undefined;
    const core = this.quiescence.wakeAndAdvance(tick);
    let reason: DropReason | undefined;
    try {
      reason = core.step(message, nowMs, leaseNowMs);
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
    // Only what the core took shows who is where.
    if (reason === undefined && this.#peers.get(message.from) !== from) this.#peers.set(message.from, from);
    if (core.hasReady()) this.#host.scheduler.wake(this);
    else if (message.type === 'heartbeat' && reason === undefined && this.#canQuiesce) {
      this.quiescence.quiesceAsFollower(from, message, tick);
    }
    return reason;
  }

  /** Once a read of now may be answered here, the replica has all that was acknowledged before. */
  #requestReadIndex(leaseNowMs: number): void {
    // With the default timeout, so that a replica that is steadily some seconds behind still learns by how much.
    this.read().then(
      (index) => {
        if (this.failure === undefined) this.#freshness.note(index, leaseNowMs);
      },
      () => {},
    );
  }

  unreachable(node: NodeId): void {
    if (this.#core.role !== 'leader') return;
    if (this.#peers.get(this.preferredLeader) === node) this.preferredSinceMs = undefined;
    for (const [replicaId, at] of this.#peers) if (at === node) this.core.reportUnreachable(replicaId);
  }

  /** Takes out of the core what there is to do. */
  collect(cycle: ReadyCycle): void {
    if (!this.#isReadable) return;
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
    if (reads?.hasUnsent === true) reads.send(() => core.readIndex(), this.#host.clock.nowMs());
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
        this.#snapshots.install(ready, ready.snapshot);
        return;
      }
      this.writes.store(ready, cycle);
    }
    // What has happened may have changed the role.
    this.dueAt(this.quiescence.dueTick);
  }

  #propose(data: readonly Uint8Array[], cycle: ReadyCycle): EntryId {
    return this.writes.proposeAlone(data, cycle) ?? this.#append((core) => core.proposeMany(data));
  }

  /** Has the core append something. Whatever goes wrong afterwards, as it reads older entries for others, is not for the caller. */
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

  /** The oldest write of this group that was under way is durable. */
  stored(): void {
    if (this.failure !== undefined) return;
    try {
      this.writes.stored();
    } catch (error) {
      this.fail(error);
      return;
    }
    this.#updateTimelines();
    if (this.#core.hasReady()) this.#host.scheduler.wake(this);
  }

  /** Tells those who follow their proposals closely how far the log is. */
  #updateTimelines(): void {
    const { timelines } = this.requests.proposals;
    if (timelines === undefined) return;
    const nowMs = this.#host.options.clock.monotonic();
    timelines.moved(this.#core.heldBy(this.replicaId), this.#core.commitIndex, nowMs);
  }

  // What the parts of it call.

  send(message: Message): void {
    const node = this.#peers.get(message.to);
    if (message.type === 'snapshot') {
      this.#snapshots.send(message);
      return;
    }
    if (node === undefined) return;
    // A node whose disk stands still must not look alive, or it would lead without being able to.
    if (LIVENESS_MESSAGES.has(message.type) && !this.#host.disk.isAlive) return;
    const isCurrent = message.type === 'heartbeat' && this.#freshness.isCurrent(message.commit);
    this.#host.outbox.add(node, this.groupId, message, isCurrent);
  }

  appliedTo(term: number, index: number, config: ConfState | undefined): void {
    this.requests.appliedTo(term, index, config);
    this.#reader.appliedIndex = index;
    this.#log.release?.(index);
    this.#snapshots.retryDeferred();
    // Else `appliedAll` sees to what there is to do.
    if (config !== undefined) this.#host.scheduler.wake(this);
  }

  onResult({ term, index }: Entry, result: unknown): void {
    this.requests.proposals.applied(term, index, result);
  }

  appliedAll(): void {
    this.requests.proposals.passed(this.#core.appliedIndex);
    if (this.#core.hasReady()) this.#host.scheduler.wake(this);
  }

  /** The log may have entries that could be dropped. */
  get mayCompact(): boolean {
    return this.#log.firstIndex() <= this.#log.lastIndex();
  }

  /** Lets the log drop what the state machine has made durable, and asks it to retain what followers lack. */
  compact(): void {
    if (this.failure !== undefined) return;
    try {
      const stored = Math.min(this.machine.durableIndex(), this.#core.appliedIndex);
      const first = this.#log.firstIndex();
      if (stored < first) return;
      const { absentNodes, clock, options } = this.#host;
      const keptFrom =
        this.#retentionWindow?.wantedFrom(this.#core, this.#peers, absentNodes, clock.nowMs()) ?? stored + 1;
      const wantedFrom = Math.min(keptFrom, this.#retention.wantedFrom(this.#core.progress, first, stored));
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

  snapshotSent(to: number, ok: boolean, isRefused: boolean): void {
    this.followers.snapshotEnded(to, isRefused);
    if (ok) this.#retention.snapshotArrived(to, this.core.heldBy(to));
    this.core.reportSnapshot(to, ok);
    this.#host.scheduler.wake(this);
  }

  /** A snapshot has arrived whole: the core decides whether it is needed. */
  receiveSnapshot(from: NodeId, message: Message, staged: StagedSnapshot): Promise<void> {
    const { clock, tick } = this.#host;
    return this.#snapshots.receive(message.snapshot!, staged, () => {
      this.receive(from, message, tick, clock.nowMs(), clock.leaseNowMs(), undefined);
    });
  }

  // The end.

  /** Something went wrong that this replica must not go on after. */
  fail(cause: unknown): void {
    if (this.failure !== undefined) return;
    const message = cause instanceof Error ? cause.message : String(cause);
    this.end(
      new RaftError(
        'RAFT_GROUP_FAILED',
        `Group ${this.groupId} failed on this node: ${message} Its other replicas go on; restart the node, or replace ` +
          'this replica.',
        0,
        cause,
      ),
    );
    const code = cause instanceof RaftError ? cause.code : 'RAFT_GROUP_FAILED';
    this.#host.options.onEvent({ type: 'raft.group_failed', groupId: this.groupId, code, message });
  }

  /** Answers everybody who waits; nothing moves afterwards. */
  end(error: RaftError): void {
    if (this.failure !== undefined) return;
    this.failure = error;
    this.quiescence.end();
    this.requests.fail(error);
    this.applier.end();
    this.#snapshots.end();
    // The wheel of ticks lets go of it at the next one: it may have had nothing to do for months.
    this.dueAt(0);
  }

  /** After the end: resolves when nothing changes the state machine any more. */
  async settled(): Promise<void> {
    await this.applier.settled();
    await this.#snapshots.installed;
  }

  #reportRole(): void {
    const { role, term, leader } = this.#core;
    this.preferredSinceMs = undefined;
    this.#host.roleChanged(this);
    this.#host.options.onEvent({ type: 'raft.role_changed', groupId: this.groupId, role, term, leader });
  }
}

/** So many heartbeat intervals a follower waits for a current one before it asks. */
const FRESHNESS_HEARTBEATS = 3;

const entriesLost = (): RaftError =>
  new RaftError(
    'RAFT_ENTRIES_LOST',
    'It has acknowledged entries that its log does not have: the log is an older copy, or the disk has lost writes. Do not start this ' +
      'replica again; replace it by a new one.',
  );

/** Messages that a node whose disk stands still does not send: they would keep a leader in office, or make one. */
const LIVENESS_MESSAGES: ReadonlySet<string> = new Set([
  'append',
  'heartbeat',
  'heartbeat-response',
  'vote',
  'vote-response',
  'pre-vote',
  'pre-vote-response',
]);

import { checkOptions } from '../check-options.js';
import { RaftError } from '../errors.js';
import { warn } from '../warn.js';
import { FailureNotice } from './failure-notice.js';
import { Backlog } from './flow-control/backlog.js';
import { CatchUpLimiter } from './flow-control/catch-up-limiter.js';
import { DeferredAcks } from './flow-control/deferred-acks.js';
import { type PeerLag, PeerLags } from './flow-control/peer-lag.js';
import { SendWindows } from './flow-control/send-windows.js';
import { GroupDriver } from './group-driver.js';
import type { GroupHost } from './group-host.js';
import { IdentityGuard } from './identity/identity-guard.js';
import { Abdications } from './leadership/abdications.js';
import { type NodeFitness, severityOf } from './leadership/group-candidacy.js';
import { LeaderBalance } from './leadership/leader-balance.js';
import { handOver, LeaderTransfers, transferLeaderships } from './leadership/leader-transfers.js';
import { ReplicaEvacuation } from './leadership/replica-evacuation.js';
import { SuspectedLeaders } from './leadership/suspected-leaders.js';
import { EchoClock } from './lease/echo-clock.js';
import { HeartbeatPace } from './lease/heartbeat-pace.js';
import { LeaseClock } from './lease/lease-clock.js';
import { LatestLeaseEnd } from './lease/lease-end.js';
import { AbsentNodes } from './log/absent-nodes.js';
import { DiskState } from './log/disk-state.js';
import { LogQueue } from './log/log-queue.js';
import { RaftMetrics } from './metrics.js';
import { type MultiRaftOptions, type ResolvedMultiOptions, resolveMultiOptions } from './multi-options.js';
import type { NodeId, RaftEvent, StoredGroup } from './ports.js';
import { QuiescenceTable } from './quiescence/quiescence-table.js';
import type { GroupOptions, RaftGroup } from './raft-group.js';
import { ReadyScheduler } from './ready/ready-cycle.js';
import { ReplayQueue } from './ready/replay-queue.js';
import { Confirmations } from './requests/confirmations.js';
import type { ReplicaCopy } from './snapshot/replica-copies.js';
import { SnapshotReceiver } from './snapshot/snapshot-receiver.js';
import { SnapshotSender } from './snapshot/snapshot-sender.js';
import { SnapshotSlots } from './snapshot/snapshot-slots.js';
import { CONFIRMATIONS_REVISION } from './wire/frame-format.js';
import { Inbox } from './wire/inbox.js';
import { Outbox } from './wire/outbox.js';

const GROUP_NAMES =
  'groupId replicaId stateMachine peers bootstrap preferredLeader isCorruption onHalt pauseAtStart'.split(' ');

/** Ticks between log compactions and metric updates. */
const HOUSEKEEPING_TICKS = 10;

/** Counters and gauges of a node. */
export interface MultiRaftStats {
  readonly groups: number;
  readonly leading: number;
  readonly proposalBytes: number;
  readonly unappliedBytes: number;
  /** Entry data that waits for the log, or is being written. */
  readonly unstoredBytes: number;
  readonly turns: number;
  readonly writes: number;
  readonly framesSent: number;
  readonly framesDropped: number;
  readonly framesRefused: number;
  /** Messages for groups that do not exist on this node. */
  readonly unknownGroupMessages: number;
  /** Messages that a group's core dropped. */
  readonly messagesDropped: number;
}

/**
 * Runs many Raft groups on one node, sharing one timer, one log and one transport.
 *
 * Independent groups would each sync their own log and send their own heartbeats, so the cost of a node would grow with
 * its groups, even idle ones. Here they take each step together. For example, 20 groups each get a proposal in one
 * event loop iteration. The node syncs its log once, and the appends for a peer share a frame.
 *
 * A proposal takes these steps:
 * 1. `GroupDriver.propose` admits it, queues it and schedules the group.
 * 2. At the end of the event loop iteration, `ReadyScheduler` runs a Ready cycle over all scheduled groups. Each leader
 *    appends its queued proposals as one batch.
 * 3. `Outbox` sends the appends, batched into frames per peer and lane, without waiting for the local disk.
 * 4. `LogQueue` writes the new entries of all groups with one sync. A follower receives the frame in `Inbox`, runs the
 *    same cycle, and acknowledges after its sync.
 * 5. The core commits the entry once a quorum has it durably. The leader counts itself only after its own sync.
 * 6. `Applier` passes the entry to the state machine, and the proposal resolves with the result.
 *
 * Invariants:
 * - A vote or append acknowledgement is sent only after the state that it vouches for is durable.
 * - An entry is applied only when it is both committed and locally durable.
 * - The log is compacted no further than `StateMachine.durableIndex`.
 * - A failure in one group stops that group only. A failed log write stops the node, except for lack of space.
 * - Queued bytes are limited per node (`Backlog`) and per peer (`SendWindows`), and each request has a deadline.
 *
 * Everything runs on one thread. Nothing blocks on a write: later cycles run while one is in flight.
 */
export class MultiRaft {
  readonly options: ResolvedMultiOptions;
  readonly #notice = new FailureNotice();
  readonly #hasListener: boolean;
  readonly #groups = new Map<number, GroupDriver>();
  /** The groups in the log, including those created or removed since it was opened. */
  readonly #stored = new Map<number, StoredGroup>();
  /** Groups whose removal is not durable yet. */
  readonly #removing = new Map<number, Promise<void>>();
  readonly #host: GroupHost<GroupDriver>;
  readonly #guard: IdentityGuard | undefined;
  readonly #inbox: Inbox;
  readonly #sender: SnapshotSender;
  readonly #receiver: SnapshotReceiver;
  readonly #metrics: RaftMetrics;
  readonly #balance: LeaderBalance;
  readonly #lags = new PeerLags(this.#groups);
  readonly #transfers: LeaderTransfers;
  readonly #evacuation: ReplicaEvacuation;
  readonly #abdications: Abdications;
  readonly #suspected: SuspectedLeaders;
  readonly #shortTimeoutPeers = new Set<NodeId>();
  readonly #fitness: NodeFitness = { penalty: 0, declinesForPenalty: false, severity: 0, isHandingOver: false };
  #timer: { cancel(): void } | undefined;
  #nextTickMs = 0;
  #ticks = 0;
  #closed = false;
  #closing: Promise<void> | undefined;
  #failure: RaftError | undefined;

  private constructor(given: ResolvedMultiOptions, hasListener: boolean) {
    this.#metrics = new RaftMetrics(given.meter, () => given.clock.now());
    const options = {
      ...given,
      onEvent: (event: RaftEvent) => {
        this.#metrics.event(event);
        given.onEvent(event);
      },
    };
    this.options = options;
    this.#hasListener = hasListener;
    for (const group of options.storage.storedGroups) this.#stored.set(group.groupId, group);
    this.#transfers = new LeaderTransfers(options.clock, this.#lags);
    this.#balance = new LeaderBalance(options, this.#transfers);
    this.#evacuation = new ReplicaEvacuation(options.clock, this.#fitness, this.#transfers);
    const clock = new LeaseClock(options.clock);
    const latestLeaseEnd = new LatestLeaseEnd(options.leaseMsMax);
    const echoClock = new EchoClock(clock, latestLeaseEnd, options.random);
    this.#host = this.#makeHost(clock, latestLeaseEnd, new Outbox(options.transport, echoClock));
    this.#abdications = new Abdications(options, this.#groups, this.#host.outbox, this.#transfers);
    this.#sender = new SnapshotSender(options);
    this.#receiver = new SnapshotReceiver(options, (groupId) => this.#groups.get(groupId));
    this.#suspected = new SuspectedLeaders(options.clock, clock, (node) => {
      for (const group of this.#groups.values()) group.suspect(node);
    });
    this.#guard = IdentityGuard.of(this.#host, (cause) => this.#fail(cause));
    this.#inbox = new Inbox(this.#host, {
      guard: this.#guard,
      groups: this.#groups,
      echoClock,
      suspected: this.#suspected,
      sender: this.#sender,
      receiver: this.#receiver,
    });
  }

  #makeHost(clock: LeaseClock, latestLeaseEnd: LatestLeaseEnd, outbox: Outbox): GroupHost<GroupDriver> {
    const multi = this;
    const { options } = this;
    const log: LogQueue = new LogQueue({
      storage: options.storage,
      // Send acknowledgements and apply newly committed entries at once, not at the end of the event loop iteration.
      written: () => {
        disk.written();
        outbox.flush();
        scheduler.runNow();
      },
      waitForSpace: (error) => disk.waitForSpace(error),
      failed: (cause) => this.#fail(cause),
    });
    const disk = new DiskState(
      options,
      () => log.isWriting,
      () => transferLeaderships(this.#groups.values(), this.#transfers),
    );
    const scheduler = new ReadyScheduler(options.clock, outbox, log);
    const backlog = new Backlog(options, log);
    const catchUpLimiter = new CatchUpLimiter();
    return {
      options,
      hasListener: this.#hasListener,
      clock,
      latestLeaseEnd,
      pace: new HeartbeatPace(options),
      shortTimeoutPeers: this.#shortTimeoutPeers,
      get tick() {
        return multi.#ticks;
      },
      scheduler,
      confirmations: new Confirmations({
        options,
        outbox,
        disk,
        groups: this.#groups,
        admits: (node, groupId, replicaId) => this.#guard?.admits(node, groupId, replicaId, false) !== false,
      }),
      replays: new ReplayQueue(),
      disk,
      log,
      backlog,
      deferredAcks: new DeferredAcks(backlog),
      outbox,
      quiescenceTable: new QuiescenceTable(outbox, options.heartbeatTicks, options.electionTicks),
      absentNodes: new AbsentNodes(options.transport, options.keepLogMs),
      lags: this.#lags,
      fitness: this.#fitness,
      catchUpLimiter,
      windows: new SendWindows(options, catchUpLimiter, this.#groups),
      snapshotSlots: new SnapshotSlots(options),
      sendSnapshot: (group, message, opened) => this.#sender.send(group, message, opened),
      explain: (groupId) => this.#guard?.explain(groupId),
      roleChanged: (group) => {
        this.#balance.note(group);
        this.#guard?.update(group.groupId);
      },
      candidacyChanged: (group) => this.#evacuation.note(group),
      proposalApplied: (sinceMs) => this.#metrics.commitDuration.observe((clock.nowMs() - sinceMs) / 1000),
    };
  }

  /** Starts the transport and the timer. Add groups with {@link MultiRaft.createGroup}. */
  static async open(options: MultiRaftOptions): Promise<MultiRaft> {
    const multi = new MultiRaft(resolveMultiOptions(options), options.onEvent !== undefined);
    if (multi.#guard !== undefined) {
      await multi.#guard.records.load(({ groupId, replicaId }) => {
        const stored = multi.#stored.get(groupId);
        return stored?.replicaId === replicaId && !stored.removed;
      });
      multi.#checkOpen();
    }
    await multi.options.transport.start({
      onFrame: (from, lane, frame) => {
        if (!multi.#hasEnded) multi.#inbox.receive(from, lane, frame);
      },
      onUnreachable: (peer) => {
        for (const group of multi.#groups.values()) group.unreachable(peer);
      },
      onSuspect: (peer, isSuspected) => {
        if (multi.#hasEnded) return;
        if (isSuspected) multi.#suspected.suspect(peer);
        else multi.#suspected.clearSuspicion(peer);
      },
      electionTimeoutMs: multi.options.electionTimeoutMs,
      onPeerTimeout: (peer, timeoutMs) => multi.#notePeerTimeout(peer, timeoutMs),
      frameRevision: CONFIRMATIONS_REVISION,
      onPeerRevision: (peer, revision) => multi.#host.confirmations.setRevision(peer, revision),
    });
    multi.#nextTickMs = multi.#host.clock.nowMs();
    multi.#scheduleTick();
    return multi;
  }

  /**
   * Resolves with the reason if the log can no longer be written. The process should then exit. The reason is printed
   * as a warning if the program uses neither this, nor a replica's `failed`, nor `onEvent`.
   */
  get failed(): Promise<RaftError> {
    return this.#notice.promise;
  }

  #notePeerTimeout(peer: NodeId, timeoutMs: number | undefined): void {
    const { electionTimeoutMs, onEvent } = this.options;
    const isShort = timeoutMs !== undefined && timeoutMs < electionTimeoutMs;
    if (isShort === this.#shortTimeoutPeers.has(peer)) return;
    if (isShort) this.#shortTimeoutPeers.add(peer);
    else this.#shortTimeoutPeers.delete(peer);
    for (const group of this.#groups.values()) group.checkPeerTimeouts();
    if (!isShort) return;
    const message =
      `Node ${peer} has an electionTimeoutMs of ${timeoutMs}, and this node of ${electionTimeoutMs}. Groups with a ` +
      'replica there have no lease while this node leads them, so their reads need a quorum. Use one value on all nodes.';
    onEvent({ type: 'raft.timeout_mismatch', peer, message });
  }

  /**
   * Creates a replica, or reopens one that is in the log. To reopen, pass the state machine as recovered from its own
   * storage. The replica then replays its committed entries in the background, in small batches.
   * @throws RaftError RAFT_GROUP_EXISTS, RAFT_CORRUPT_STATE, RAFT_REPLICA_REFUSED, RAFT_CLOSED
   */
  createGroup<Result>(options: GroupOptions<Result>): Promise<RaftGroup<Result>> {
    return this.createDriver(options) as Promise<RaftGroup> as Promise<RaftGroup<Result>>;
  }

  /** @internal */
  async createDriver<Result>(options: GroupOptions<Result>): Promise<GroupDriver> {
    checkOptions('createGroup', options, GROUP_NAMES);
    const { groupId } = options;
    this.#checkOpen();
    if (this.#inbox.isParking(groupId)) throw groupExists(groupId, 'it is being created');
    if (this.#removing.has(groupId)) throw groupExists(groupId, 'its removal is in progress');
    this.#inbox.park(groupId);
    try {
      return await this.#create(options);
    } finally {
      this.#inbox.unpark(groupId);
    }
  }

  async #create<Result>(options: GroupOptions<Result>): Promise<GroupDriver> {
    const { groupId, replicaId, bootstrap = false } = options;
    const { storage } = this.options;
    const stored = this.#stored.get(groupId);
    if (this.#groups.has(groupId)) throw groupExists(groupId, 'it is running');
    const { mark } = options.stateMachine;
    if (stored === undefined || (stored.removed && stored.replicaId < replicaId)) {
      // Reject before writing to the log, where the invalid group would persist.
      if (bootstrap && mark.index === 0) throw invalidBootstrapState(groupId);
      await this.#changed(storage.createGroup({ groupId, replicaId, bootstrap }));
      this.#stored.set(groupId, { groupId, replicaId, removed: false });
    } else if (stored.removed) {
      throw groupExists(groupId, `replica ${stored.replicaId} was removed from this node, and IDs cannot be reused`);
    } else if (stored.replicaId !== replicaId) {
      throw groupExists(groupId, `its replica here is ${stored.replicaId}, not ${replicaId}; remove that one first`);
    }
    const log = storage.log(groupId);
    // Term 1 has no leader. The next step may raise the term of a replica that starts from a prepared state.
    const isFirstStart = log.hardState.term <= 1 && log.hardState.vote === 0;
    if (mark.index > log.lastIndex() || (mark.index >= log.firstIndex() - 1 && log.term(mark.index) !== mark.term)) {
      // The state machine is ahead of the log: the node stopped between installing a snapshot and resetting the log.
      const { term, vote } = log.hardState;
      await this.#host.log.store(undefined, {
        groupId,
        hardState: { term: Math.max(term, mark.term), vote: term < mark.term ? 0 : vote, commit: mark.index },
        entries: [],
        snapshot: { term: mark.term, index: mark.index },
      });
    }
    const start = this.#guard?.checkStart(groupId, replicaId, mark, log);
    // A sole voter commits without any message, so the guard cannot hold it back until its record is durable.
    if (start?.mark.config.voters.length === 1) await this.#guard?.records.written;
    this.#checkOpen();
    const group = new GroupDriver(this.#host, log, options, start?.mark ?? options.stateMachine.mark, isFirstStart);
    this.#groups.set(groupId, group);
    this.#host.scheduler.dueEarlier(group, 0);
    if (options.pauseAtStart === undefined) group.applyControl.startReplay();
    else options.pauseAtStart(group.applyControl.pauseAtStart());
    this.options.onEvent({ type: 'raft.group_created', groupId, replicaId });
    const fresh = stored === undefined || stored.removed;
    if (group.isSoleVoter || (fresh && bootstrap && options.preferredLeader === replicaId)) group.campaign();
    this.#host.scheduler.wake(group);
    this.#guard?.add(group, start?.warning);
    return group;
  }

  /**
   * Stops a replica and writes a tombstone. When this resolves, the state machine is idle and the caller may delete it.
   * A group in the log can be removed without being reopened. On a full disk, this waits for space.
   * @throws RaftError RAFT_UNKNOWN_GROUP, RAFT_BUSY while it is being created, RAFT_STORAGE_FAILED, RAFT_CLOSED
   */
  async removeGroup(groupId: number): Promise<void> {
    this.#checkOpen();
    if (this.#inbox.isParking(groupId)) {
      throw new RaftError('RAFT_BUSY', `Group ${groupId} is being created. Remove it when that is done.`);
    }
    const stored = this.#stored.get(groupId);
    if (stored === undefined || stored.removed) {
      throw new RaftError('RAFT_UNKNOWN_GROUP', `There is no group ${groupId} on this node. Create it first.`);
    }
    let removing = this.#removing.get(groupId);
    if (removing === undefined) {
      removing = this.#remove(stored).finally(() => this.#removing.delete(groupId));
      this.#removing.set(groupId, removing);
    }
    await removing;
  }

  async #remove({ groupId, replicaId }: StoredGroup): Promise<void> {
    const group = this.#groups.get(groupId);
    if (group !== undefined) {
      this.#groups.delete(groupId);
      group.end(new RaftError('RAFT_CLOSED', `The replica of group ${groupId} on this node was removed.`));
      this.#host.deferredAcks.drop(group);
      this.#sender.drop(groupId);
      this.#receiver.drop(groupId);
    }
    await this.#writeTombstone(groupId);
    this.#guard?.remove(groupId);
    await group?.settled();
    this.#stored.set(groupId, { groupId, replicaId, removed: true });
    this.options.onEvent({ type: 'raft.group_removed', groupId, replicaId });
  }

  /** Writes a tombstone, retrying while the disk is full. */
  async #writeTombstone(groupId: number): Promise<void> {
    for (;;) {
      try {
        return await this.#changed(this.options.storage.removeGroup(groupId));
      } catch (error) {
        if (!(error instanceof RaftError && error.code === 'RAFT_NO_SPACE')) throw error;
        await this.#host.disk.pause();
        this.#checkOpen();
      }
    }
  }

  group(groupId: number): RaftGroup | undefined {
    return this.#groups.get(groupId);
  }

  /**
   * Checks the leases of many groups with one clock reading. The returned function reports, at any later time, whether
   * a group's state machine has all writes acknowledged before this call: the node leads the group, has applied all
   * committed entries, and held a lease. If it returns false, use {@link RaftGroup.read}.
   */
  leases(): (groupId: number) => boolean {
    const latestMs = this.#host.clock.leaseLatestMs();
    return (groupId) => this.#groups.get(groupId)?.hadLeaseAt(latestMs) === true;
  }

  /**
   * Resolves when every proposal made before the call is in its group's log, and so covered by `history.last`, or will
   * never be appended. That takes at most one event loop iteration, and does not wait for the disk.
   */
  whenAppended(): Promise<void> {
    // A group that is installing a snapshot skips cycles. It does not lead, so its next cycle rejects its proposals.
    return this.#host.backlog.proposalBytes === 0 ? Promise.resolve() : this.#host.scheduler.whenCollected();
  }

  get groups(): IterableIterator<RaftGroup> {
    return this.#groups.values();
  }

  /** The log's record of a group, if it has one. */
  storedGroup(groupId: number): StoredGroup | undefined {
    return this.#stored.get(groupId);
  }

  /** All groups in the log, including those that were removed or have not been reopened. */
  get storedGroups(): IterableIterator<StoredGroup> {
    return this.#stored.values();
  }

  stats(): MultiRaftStats {
    const { backlog, log, outbox, scheduler } = this.#host;
    const { framesRefused, messagesDropped, unknownGroupMessages } = this.#inbox;
    return {
      groups: this.#groups.size,
      leading: this.#metrics.leading,
      proposalBytes: backlog.proposalBytes,
      unappliedBytes: backlog.unappliedBytes,
      unstoredBytes: log.bytes,
      turns: scheduler.count,
      writes: log.writes,
      framesSent: outbox.framesSent,
      framesDropped: outbox.framesDropped,
      framesRefused,
      unknownGroupMessages,
      messagesDropped,
    };
  }

  /**
   * The replication lag of each node that has a voter in a group led here. Takes one pass over the groups without
   * waking them or reading entries, so it can be polled many times a second.
   */
  peerLag(): ReadonlyMap<NodeId, PeerLag> {
    return this.#lags.measure();
  }

  /** The replicas that receive a snapshot from this node or catch up after one. As cheap as {@link peerLag}. */
  replicaCopies(): readonly ReplicaCopy[] {
    const copies: ReplicaCopy[] = [];
    for (const { followers } of this.#groups.values()) followers.addCopies(copies);
    return copies;
  }

  /**
   * While `eligible` is false, this node does not campaign, declines leadership transfers, and transfers away what it
   * leads as soon as another voter has caught up. It still votes and replicates. It leads groups in which it is the
   * only voter. It campaigns in a new group that prefers it, and as a last resort in a group that has had no leader for
   * three election timeouts.
   * @param severity ranks the ineligible, up to 65,536: this node does take over from a leader with a higher one.
   *   Default: Infinity, so from none
   * @throws RaftError RAFT_MISUSE
   */
  setLeaderEligible(eligible: boolean, severity = Number.POSITIVE_INFINITY): void {
    this.#fitness.severity = severityOf(eligible, severity);
  }

  /**
   * Ranks nodes that can lead, but not well. A node that is not in the map has the penalty 0. Give all nodes the same
   * map, as far as possible.
   *
   * A node with a penalty transfers each leadership to a replica with a lower one, and keeps it if there is none. It
   * gets none back as the preferred leader. In an election, penalties only order replicas with equal logs, so they
   * never leave a group without a leader.
   * @param options `declinesTransfers`: also decline transfers to this node, because some peers do not know its penalty
   */
  setLeaderPenalties(
    penalties: ReadonlyMap<NodeId, number>,
    options: { readonly declinesTransfers?: boolean } = {},
  ): void {
    checkOptions('setLeaderPenalties', options, ['declinesTransfers']);
    this.#transfers.penalties = new Map(penalties);
    this.#fitness.penalty = this.#transfers.penaltyOf(this.options.nodeId);
    this.#fitness.declinesForPenalty = options.declinesTransfers ?? false;
  }

  /** Whether a write to the log has been in flight for an election timeout. A blocked event loop does not count. */
  get isDiskStalled(): boolean {
    return this.#host.disk.isStalled;
  }

  /**
   * The nodes that hold up a group which this node leads: they respond, but since the previous call no quorum has
   * acknowledged a further entry. Their disks or links may only be slow, so test whether bytes still arrive there.
   * Takes one pass over the groups without waking them.
   */
  stalledPeers(): ReadonlySet<NodeId> {
    return this.#abdications.stalledPeers();
  }

  /**
   * Abdicates in each group that has no quorum without the `blocked` nodes, which this node's appends do not reach. The
   * successor is a voter with a lower penalty, so give this node one first. A leader stays if no such voter can win
   * without it, or if it was elected again after an earlier call and nothing has changed. Repeat the call while the
   * fault lasts.
   * @param isUp whether a node is running, even if this one cannot reach it. Default: all are
   */
  giveWay(blocked: ReadonlySet<NodeId>, isUp: (node: NodeId) => boolean = () => true): void {
    this.#abdications.giveWay(blocked, isUp, this.#ticks);
  }

  /**
   * Transfers this node's leaderships to other replicas. Call it before {@link MultiRaft.close}, so that no group waits
   * for an election. Afterwards the node declines transfers to it.
   * @param timeoutMs how long to wait. Default: the election timeout
   * @returns the number of leaderships that no other replica could take, or took in time
   */
  handOver(timeoutMs = this.options.electionTimeoutMs): Promise<number> {
    this.#fitness.isHandingOver = true;
    return handOver(() => this.#groups.values(), this.#transfers, this.options.clock, timeoutMs);
  }

  /** Stops all groups, rejects pending requests, and closes the transport and the log. Idempotent. */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #close(): Promise<void> {
    this.#closed = true;
    this.#endAll(nodeClosed());
    try {
      await this.options.transport.close();
    } finally {
      if (this.#guard !== undefined) await this.#guard.records.close();
      await this.options.storage.close();
    }
  }

  /** Awaits the creation or removal of a group in the log. A storage failure there stops the whole node. */
  async #changed(done: Promise<void>): Promise<void> {
    try {
      await done;
    } catch (error) {
      if (error instanceof RaftError && error.code === 'RAFT_STORAGE_FAILED') this.#fail(error);
      throw error;
    }
  }

  /** Stops the node after a failed write, which leaves the state of the disk unknown. */
  #fail(cause: unknown): void {
    if (this.#failure !== undefined) return;
    const message = cause instanceof Error ? cause.message : String(cause);
    const failure = new RaftError(
      'RAFT_STORAGE_FAILED',
      `Writing the Raft log failed: ${message} Stop the process, and check the disk before restarting it.`,
      0,
      cause,
    );
    this.#failure = failure;
    const running = [...this.#groups.values()].filter((group) => group.failure === undefined);
    this.#endAll(failure);
    this.options.onEvent({ type: 'raft.storage_failed', message });
    const heard = [this.#notice, ...running.map((group) => group.notice)].map((notice) => notice.resolve(failure));
    if (!this.#hasListener && !heard.includes(true)) warn(failure.message);
  }

  #endAll(error: RaftError): void {
    this.#timer?.cancel();
    this.#guard?.end();
    this.#suspected.end();
    this.#host.scheduler.end();
    this.#host.confirmations.end();
    for (const group of this.#groups.values()) group.end(error);
    this.#groups.clear();
    this.#metrics.end();
    this.#sender.close();
    this.#receiver.close();
    this.#host.log.end(error);
  }

  get #hasEnded(): boolean {
    return this.#closed || this.#failure !== undefined;
  }

  // Ticks.

  #scheduleTick(): void {
    // Ticks are due at fixed times. Those missed during a pause are skipped, which only lengthens this node's timeouts.
    const nowMs = this.#host.clock.nowMs();
    this.#nextTickMs = Math.max(this.#nextTickMs + this.options.tickMs, nowMs);
    this.#timer = this.options.clock.setTimer(this.#nextTickMs - nowMs, () => this.#tick());
  }

  #tick(): void {
    if (this.#hasEnded) return;
    const { clock, disk, deferredAcks, latestLeaseEnd, outbox, pace, quiescenceTable, scheduler } = this.#host;
    const nowMs = clock.nowMs();
    pace.tick(this.#groups.size, nowMs - this.#nextTickMs);
    this.#scheduleTick();
    const tick = ++this.#ticks;
    const leaseNowMs = clock.leaseNowMs();
    disk.poll();
    latestLeaseEnd.setLease(pace.leaseMs);
    if (pace.isRoundDue || quiescenceTable.roundTickFrom(tick) === tick) {
      quiescenceTable.startRounds(tick, leaseNowMs, latestLeaseEnd.extend(leaseNowMs), disk.isAlive);
    }
    if (pace.isRoundDue) for (const group of this.#groups.values()) group.heartbeat(tick, nowMs, leaseNowMs);
    scheduler.tick(tick, nowMs, leaseNowMs);
    this.#abdications.tick(tick);
    this.#guard?.tick();
    deferredAcks.tick();
    this.#host.windows.tick();
    if (tick % HOUSEKEEPING_TICKS === 0) this.#runHousekeeping(leaseNowMs);
    // Flush the heartbeats of groups that need no Ready cycle.
    if (!outbox.isEmpty) scheduler.schedule();
    if (!this.#fitness.isHandingOver) this.#moveLeaders(nowMs);
    this.#sender.tick(nowMs);
    this.#receiver.tick(nowMs);
  }

  #moveLeaders(nowMs: number): void {
    this.#transfers.tick();
    this.#evacuation.tick(this.#groups);
    const { penalty, severity } = this.#fitness;
    if (penalty === 0 && severity === 0) this.#balance.tick(nowMs, !this.#host.disk.isFull);
  }

  #runHousekeeping(leaseNowMs: number): void {
    const { absentNodes, clock, scheduler } = this.#host;
    if (this.options.keepLogMs > 0) absentNodes.poll(clock.nowMs(), this.#groups.values());
    scheduler.compact(this.#groups.values());
    let stalenessMs = 0;
    for (const group of this.#groups.values()) stalenessMs = Math.max(stalenessMs, group.behindMs(leaseNowMs));
    this.#metrics.update({ ...this.stats(), stalenessMs, leaseMs: this.#host.latestLeaseEnd.leaseMs });
  }

  #checkOpen(): void {
    if (this.#failure !== undefined) throw this.#failure;
    if (this.#closed) throw nodeClosed();
  }
}

function nodeClosed(): RaftError {
  return new RaftError('RAFT_CLOSED', 'The node was closed. Open it again.');
}

function invalidBootstrapState(groupId: number): RaftError {
  return new RaftError(
    'RAFT_MISUSE',
    `Group ${groupId} cannot be bootstrapped: its state machine is at index 0, not at (term 1, index 1) with the ` +
      'initial configuration. Only a replica that joins later starts at 0, without bootstrap.',
  );
}

function groupExists(groupId: number, why: string): RaftError {
  return new RaftError('RAFT_GROUP_EXISTS', `Group ${groupId} cannot be created on this node: ${why}.`);
}

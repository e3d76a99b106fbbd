// Many Raft groups on one node: one clock, one log on disk, one frame a peer. Here groups come and go, and time passes; what they do is done
// in turns, see turns.ts.
import { RaftError } from '../errors.js';
import { Backlog } from './flow-control/backlog.js';
import { CatchUpLimiter } from './flow-control/catch-up-limiter.js';
import { DeferredAcks } from './flow-control/deferred-acks.js';
import { type PeerLag, PeerLags } from './flow-control/peer-lag.js';
import { SendWindows } from './flow-control/send-windows.js';
import { GroupDriver } from './group-driver.js';
import type { GroupHost } from './group-host.js';
import { LeaderBalance } from './leadership/leader-balance.js';
import { handOver, LeaderTransfers, transferLeaderships } from './leadership/leader-transfers.js';
import { EchoClock } from './lease/echo-clock.js';
import { LeaseClock } from './lease/lease-clock.js';
import { AbsentNodes } from './log/absent-nodes.js';
import { DiskState } from './log/disk-state.js';
import { LogQueue } from './log/log-queue.js';
import { RaftMetrics } from './metrics.js';
import { type MultiRaftOptions, type ResolvedMultiOptions, resolveMultiOptions } from './multi-options.js';
import type { NodeId, RaftEvent, StoredGroup } from './ports.js';
import { QuiescenceTable } from './quiescence/quiescence-table.js';
import type { GroupOptions, RaftGroup } from './raft-group.js';
import { ReadyScheduler } from './ready/ready-cycle.js';
import { SnapshotReceiver } from './snapshot/snapshot-receiver.js';
import { SnapshotSender } from './snapshot/snapshot-sender.js';
import { SnapshotSlots } from './snapshot/snapshot-slots.js';
import { Inbox } from './wire/inbox.js';
import { Outbox } from './wire/outbox.js';

/** Ticks between looks at what may be compacted, and at how things stand. */
const HOUSEKEEPING_TICKS = 10;

/** How a node stands. */
export interface MultiRaftStats {
  readonly groups: number;
  readonly leading: number;
  readonly proposalBytes: number;
  readonly unappliedBytes: number;
  readonly turns: number;
  readonly writes: number;
  readonly framesSent: number;
  readonly framesDropped: number;
  readonly framesRefused: number;
  /** Messages for groups that are not here. */
  readonly unknownGroupMessages: number;
  /** Messages that cores dropped. */
  readonly messagesDropped: number;
}

export class MultiRaft {
  readonly options: ResolvedMultiOptions;
  /** Resolves, with the reason, if the log cannot be written any more. The process should end then. */
  readonly failed: Promise<RaftError>;
  readonly #groups = new Map<number, GroupDriver>();
  /** What the log holds: what it was found to hold, and what has been created and removed since. */
  readonly #stored = new Map<number, StoredGroup>();
  /** Groups whose removal is not durable yet. */
  readonly #removing = new Map<number, Promise<void>>();
  readonly #host: GroupHost<GroupDriver>;
  readonly #inbox: Inbox;
  readonly #sender: SnapshotSender;
  readonly #receiver: SnapshotReceiver;
  readonly #metrics: RaftMetrics;
  readonly #balance: LeaderBalance;
  readonly #lags = new PeerLags(this.#groups);
  readonly #transfers: LeaderTransfers;
  readonly #candidacy = { declinesTransfers: false, avoidsElections: false };
  #isHandingOver = false;
  #timer: { cancel(): void } | undefined;
  #nextTickMs = 0;
  #ticks = 0;
  #closed = false;
  #closing: Promise<void> | undefined;
  #failure: RaftError | undefined;
  #resolveFailed!: (error: RaftError) => void;

  private constructor(given: ResolvedMultiOptions) {
    this.#metrics = new RaftMetrics(given.meter, () => given.clock.now());
    const options = {
      ...given,
      onEvent: (event: RaftEvent) => {
        this.#metrics.event(event);
        given.onEvent(event);
      },
    };
    this.options = options;
    this.failed = new Promise((resolve) => {
      this.#resolveFailed = resolve;
    });
    for (const group of options.storage.storedGroups) this.#stored.set(group.groupId, group);
    this.#transfers = new LeaderTransfers(options.clock, this.#lags);
    this.#balance = new LeaderBalance(options, this.#transfers);
    const clock = new LeaseClock(options.clock);
    const echoClock = new EchoClock(clock, options.random);
    this.#host = this.#makeHost(clock, new Outbox(options.transport, echoClock));
    this.#sender = new SnapshotSender(options);
    this.#receiver = new SnapshotReceiver(options, (groupId) => this.#groups.get(groupId));
    this.#inbox = new Inbox(this.#host, {
      groups: this.#groups,
      echoClock,
      sender: this.#sender,
      receiver: this.#receiver,
    });
  }

  #makeHost(clock: LeaseClock, outbox: Outbox): GroupHost<GroupDriver> {
    const multi = this;
    const { options } = this;
    const log: LogQueue = new LogQueue({
      storage: options.storage,
      // What is durable is told at once, before anything else is done, and what it commits is applied, not in the next turn.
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
      clock,
      get tick() {
        return multi.#ticks;
      },
      scheduler,
      disk,
      log,
      backlog,
      deferredAcks: new DeferredAcks(backlog),
      outbox,
      quiescenceTable: new QuiescenceTable(outbox, options.heartbeatTicks, options.electionTicks),
      absentNodes: new AbsentNodes(options.transport, options.keepLogMs),
      lags: this.#lags,
      candidacy: this.#candidacy,
      catchUpLimiter,
      windows: new SendWindows(options, catchUpLimiter, this.#groups),
      snapshotSlots: new SnapshotSlots(options),
      sendSnapshot: (group, message, opened) => this.#sender.send(group, message, opened),
      roleChanged: (group) => this.#balance.note(group),
      proposalApplied: (sinceMs) => this.#metrics.commitDuration.observe((clock.nowMs() - sinceMs) / 1000),
    };
  }

  /** Starts the transport and the ticks. Groups are brought in by {@link MultiRaft.createGroup}. */
  static async open(options: MultiRaftOptions): Promise<MultiRaft> {
    const multi = new MultiRaft(resolveMultiOptions(options));
    await multi.options.transport.start({
      onFrame: (from, lane, frame) => {
        if (!multi.#hasEnded) multi.#inbox.receive(from, lane, frame);
      },
      onUnreachable: (peer) => {
        for (const group of multi.#groups.values()) group.unreachable(peer);
      },
    });
    multi.#nextTickMs = multi.#host.clock.nowMs();
    multi.#scheduleTick();
    return multi;
  }

  /**
   * Creates a replica, or takes up one that was here before: then its state machine stands where it stood.
   * @throws RaftError RAFT_GROUP_EXISTS, RAFT_CORRUPT_STATE, RAFT_CLOSED
   */
  async createGroup<Result>(options: GroupOptions<Result>): Promise<RaftGroup<Result>> {
    const { groupId } = options;
    this.#checkOpen();
    if (this.#inbox.isParking(groupId)) throw groupExists(groupId, 'it is being created');
    if (this.#removing.has(groupId)) throw groupExists(groupId, 'its removal is under way');
    this.#inbox.park(groupId);
    try {
      return await this.#create(options);
    } finally {
      this.#inbox.unpark(groupId);
    }
  }

  async #create<Result>(options: GroupOptions<Result>): Promise<RaftGroup<Result>> {
    const { groupId, replicaId, bootstrap = false } = options;
    const { storage } = this.options;
    const stored = this.#stored.get(groupId);
    if (this.#groups.has(groupId)) throw groupExists(groupId, 'it is running');
    const { mark } = options.stateMachine;
    if (stored === undefined || (stored.removed && stored.replicaId < replicaId)) {
      // Refused before it is in the log, where it would stay as it was made.
      if (bootstrap && mark.index === 0) throw invalidBootstrapState(groupId);
      await this.#changed(storage.createGroup({ groupId, replicaId, bootstrap }));
      this.#stored.set(groupId, { groupId, replicaId, removed: false });
    } else if (stored.removed) {
      throw groupExists(groupId, `replica ${stored.replicaId} was removed from here, and ids are not used again`);
    } else if (stored.replicaId !== replicaId) {
      throw groupExists(groupId, `its replica here is ${stored.replicaId}, not ${replicaId}; remove that one first`);
    }
    const log = storage.log(groupId);
    if (mark.index > log.lastIndex() || (mark.index >= log.firstIndex() - 1 && log.term(mark.index) !== mark.term)) {
      // The state machine is ahead: a snapshot was installed, and the log not restarted behind it before the end.
      const { term, vote } = log.hardState;
      await this.#host.log.store(undefined, {
        groupId,
        hardState: { term: Math.max(term, mark.term), vote: term < mark.term ? 0 : vote, commit: mark.index },
        entries: [],
        snapshot: { term: mark.term, index: mark.index },
      });
    }
    this.#checkOpen();
    const group = new GroupDriver(this.#host, log, options);
    this.#groups.set(groupId, group);
    this.#host.scheduler.dueEarlier(group, 0);
    this.options.onEvent({ type: 'raft.group_created', groupId, replicaId });
    const fresh = stored === undefined || stored.removed;
    if (group.isSoleVoter || (fresh && bootstrap && options.preferredLeader === replicaId)) group.campaign();
    this.#host.scheduler.wake(group);
    return group as RaftGroup as RaftGroup<Result>;
  }

  /**
   * Ends a replica here and leaves a tombstone; its state machine, which is done by then with what it was doing, is the caller's to drop.
   * One that was found in the log need not have been taken up before. On a full disk it waits for space.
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
    await group?.settled();
    this.#stored.set(groupId, { groupId, replicaId, removed: true });
    this.options.onEvent({ type: 'raft.group_removed', groupId, replicaId });
  }

  /** Stores a tombstone, as soon as there is space for it. */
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

  /** @deprecated Does nothing: prefetching group state had no measurable benefit. */
  prefetch(_groups: readonly RaftGroup[]): void {}

  /**
   * For reads of many groups, with one look at the clocks for all of them. What it returns tells whether the state machine of a group has
   * all that was acknowledged before this call, whenever it is asked: this node leads, has applied everything that is committed, and had a lease.
   * If not, or if nobody knows without asking others: {@link RaftGroup.read}.
   */
  leases(): (groupId: number) => boolean {
    const latestMs = this.#host.clock.leaseLatestMs();
    return (groupId) => this.#groups.get(groupId)?.hadLeaseAt(latestMs) === true;
  }

  get groups(): IterableIterator<RaftGroup> {
    return this.#groups.values();
  }

  /** What the log of this node knows of a group; undefined: nothing. */
  storedGroup(groupId: number): StoredGroup | undefined {
    return this.#stored.get(groupId);
  }

  /** Groups that the log of this node knows, those included that have not been taken up, or were removed. */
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
   * How far each node is behind that has a voter in a group led here. Takes one pass over the groups without waking
   * them or reading entries, so it can be polled many times a second.
   */
  peerLag(): ReadonlyMap<NodeId, PeerLag> {
    return this.#lags.measure();
  }

  /**
   * While `eligible` is false, this node does not campaign, declines leadership transfers, and transfers away what it
   * leads as soon as another voter has caught up. It still votes and replicates. It leads groups in which it is the
   * only voter. It campaigns in a new group that prefers it, and as a last resort in a group that has had no leader for
   * three election timeouts.
   */
  setLeaderEligible(eligible: boolean): void {
    this.#candidacy.avoidsElections = !eligible;
    this.#candidacy.declinesTransfers = !eligible || this.#isHandingOver;
  }

  /**
   * Gives the leaderships of this node to other replicas, to be called before {@link MultiRaft.close}: then nobody waits for elections.
   * From then on this node takes none that is offered to it.
   * @param timeoutMs how long to wait for it. Default: the election timeout
   * @returns how many it still has: nobody else could take them, or nobody has in time
   */
  handOver(timeoutMs = this.options.electionTimeoutMs): Promise<number> {
    this.#isHandingOver = true;
    this.#candidacy.declinesTransfers = true;
    return handOver(() => this.#groups.values(), this.#transfers, this.options.clock, timeoutMs);
  }

  /** Stops taking part, answers everybody who waits, ends the transport and the log. Idempotent: all calls end with the first. */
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
      await this.options.storage.close();
    }
  }

  /** A log that fails while groups come or go has failed for all of them. */
  async #changed(done: Promise<void>): Promise<void> {
    try {
      await done;
    } catch (error) {
      if (error instanceof RaftError && error.code === 'RAFT_STORAGE_FAILED') this.#fail(error);
      throw error;
    }
  }

  /** A write failed: nobody knows what is on disk. This node says nothing any more. */
  #fail(cause: unknown): void {
    if (this.#failure !== undefined) return;
    const message = cause instanceof Error ? cause.message : String(cause);
    const failure = new RaftError(
      'RAFT_STORAGE_FAILED',
      `The log of this node could not be written: ${message} End the process; see to the disk before it is started again.`,
      0,
      cause,
    );
    this.#failure = failure;
    this.#endAll(failure);
    this.options.onEvent({ type: 'raft.storage_failed', message });
    this.#resolveFailed(failure);
  }

  #endAll(error: RaftError): void {
    this.#timer?.cancel();
    this.#host.scheduler.end();
    for (const group of this.#groups.values()) group.end(error);
    this.#groups.clear();
    this.#sender.close();
    this.#receiver.close();
    this.#host.log.end(error);
  }

  get #hasEnded(): boolean {
    return this.#closed || this.#failure !== undefined;
  }

  // Time.

  #scheduleTick(): void {
    // Ticks are due at fixed times; those that a pause swallowed are not made up for, since too few only make this
    // node patient.
    const nowMs = this.#host.clock.nowMs();
    this.#nextTickMs = Math.max(this.#nextTickMs + this.options.tickMs, nowMs);
    this.#timer = this.options.clock.setTimer(this.#nextTickMs - nowMs, () => this.#tick());
  }

  #tick(): void {
    if (this.#hasEnded) return;
    this.#scheduleTick();
    const tick = ++this.#ticks;
    const { clock, disk, deferredAcks, outbox, quiescenceTable, scheduler } = this.#host;
    const nowMs = clock.nowMs();
    const leaseNowMs = clock.leaseNowMs();
    disk.poll();
    quiescenceTable.tick(tick, leaseNowMs, disk.isAlive);
    scheduler.tick(tick, nowMs, leaseNowMs);
    deferredAcks.tick();
    this.#host.windows.tick();
    if (tick % HOUSEKEEPING_TICKS === 0) this.#runHousekeeping(leaseNowMs);
    // Heartbeats of groups that need no turn.
    if (!outbox.isEmpty) scheduler.schedule();
    if (!this.#isHandingOver) this.#moveLeaders(nowMs);
    this.#sender.tick(nowMs);
    this.#receiver.tick(nowMs);
  }

  #moveLeaders(nowMs: number): void {
    this.#transfers.tick();
    if (this.#candidacy.avoidsElections) this.#transfers.evacuate(this.#groups.values());
    else this.#balance.tick(nowMs, !this.#host.disk.isFull);
  }

  #runHousekeeping(leaseNowMs: number): void {
    const { absentNodes, clock, scheduler } = this.#host;
    if (this.options.keepLogMs > 0) absentNodes.poll(clock.nowMs(), this.#groups.values());
    scheduler.compact(this.#groups.values());
    let stalenessMs = 0;
    for (const group of this.#groups.values()) stalenessMs = Math.max(stalenessMs, group.behindMs(leaseNowMs));
    this.#metrics.update({ ...this.stats(), stalenessMs });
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
    `Group ${groupId} is new (bootstrap), and its state machine stands at index 0: it must begin at (term 1, index 1), with the first ` +
      'configuration. A replica that joins later begins at 0, without bootstrap.',
  );
}

function groupExists(groupId: number, why: string): RaftError {
  return new RaftError('RAFT_GROUP_EXISTS', `Group ${groupId} cannot be created on this node: ${why}.`);
}

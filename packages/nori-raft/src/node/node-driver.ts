import { RaftError } from '../errors.js';
import { MultiRaft } from '../multi/multi-raft.js';
import type { RaftEvent } from '../multi/ports.js';
import { MemberComparison } from './checks/member-comparison.js';
import { StateChecks } from './checks/state-checks.js';
import { FirstStart } from './cluster/first-start.js';
import { type JoinStep, nextJoinStep } from './cluster/joining.js';
import { MemberReconciler } from './cluster/member-reconciler.js';
import { MemberVersions } from './cluster/member-versions.js';
import { checkOtherCluster, checkSameCluster, overwritesOf } from './cluster/peer-checks.js';
import { PeerNetwork, type PeerReport } from './cluster/peer-network.js';
import { RestorePins } from './cluster/restore-pins.js';
import { ForwardedBatches } from './commands/forwarded-batches.js';
import { MachineRunner } from './commands/machine-runner.js';
import { Proposer, type ProposerHost } from './commands/proposer.js';
import { Reader } from './commands/reader.js';
import { Health } from './health.js';
import { type CommandCodec, type Machine, messageOf } from './machine.js';
import { FIRST_REPLICA_ID, type MemberTable, memberById } from './members.js';
import { type MachineReport, NO_PROGRESS, type ReplicaProgress, type TransferRequest } from './messages.js';
import type { NodeGroup } from './node-group.js';
import type { NodeSettings } from './options.js';
import { REPLACE_MEMBER } from './storage/checked-file.js';
import { GROUP_ID, type NodeDirectory } from './storage/node-directory.js';
import { COMMAND_BYTES_MAX } from './values.js';
import { type Deadline, Waits } from './waits.js';

const TICKS_PER_TIMEOUT = 20;
/** Election timeouts between the retries of a failed snapshot. */
const SNAPSHOT_RETRY_TIMEOUTS = 60;
/** Members that return within this time catch up from the log, as far as its size limit allows. */
const KEEP_LOG_MS = 30_000;
const TIMER_MS_MAX = 2 ** 31 - 1;

export interface DriverListener {
  /** The leader, or whether this node leads, may have changed. */
  onLeader(): void;
  /** The node has stopped itself. `closed` resolves once it has released its files, port and machine. */
  onFailure(error: RaftError, closed: Promise<void>): void;
  warn(message: string): void;
}

/**
 * Connects the parts of a `RaftNode` to one `MultiRaft` group, and owns their timer.
 *
 *     empty ──nextJoinStep──▶ member ──close, or a failure──▶ stopped
 *
 * An empty node has no replica, so it cannot vote or acknowledge anything. It becomes a member by storing its identity,
 * with a replica ID that the cluster has assigned to this directory alone.
 */
export class NodeDriver implements ProposerHost {
  readonly settings: NodeSettings;
  readonly network: PeerNetwork;
  readonly runner: MachineRunner;
  readonly proposer: Proposer;
  readonly reader: Reader;
  readonly waits: Waits;
  readonly directory: NodeDirectory;
  readonly comparison: MemberComparison;
  readonly versions: MemberVersions;
  readonly warn: (message: string) => void;
  readonly health: Health = new Health(this);
  group: NodeGroup | undefined;
  /** Why the node has stopped. */
  stopped: RaftError | undefined;
  readonly #firstStart: FirstStart;
  readonly #stateChecks: StateChecks;
  /** Ends the proposed checks, for which `close` must not wait. */
  readonly #checksEnd = new AbortController();
  readonly #listener: DriverListener;
  readonly #forwarded = new ForwardedBatches();
  readonly #restorePins = new RestorePins();
  #raft: MultiRaft | undefined;
  #reconciler: MemberReconciler | undefined;
  #timer: { cancel(): void } | undefined;
  #ticks = 0;
  #isEligible = true;
  /** The step of the first start that is in progress. */
  #joining: Promise<void> | undefined;
  #isGraceful = false;
  #expire!: () => void;
  /** Resolves when a stopping node no longer waits for its machine. */
  readonly #expired = new Promise<void>((resolve) => (this.#expire = resolve));
  #closing: Promise<void> | undefined;

  constructor(
    settings: NodeSettings,
    machine: Machine,
    codec: CommandCodec<unknown>,
    directory: NodeDirectory,
    listener: DriverListener,
  ) {
    const { warn } = listener;
    this.settings = settings;
    this.directory = directory;
    this.warn = warn;
    directory.warn = warn;
    this.#listener = listener;
    this.waits = new Waits(settings);
    this.reader = new Reader(this, this.waits);
    this.proposer = new Proposer(settings, this);
    this.runner = new MachineRunner(settings, machine, codec, directory, {
      onBatch: (batch, results) => this.proposer.applied(batch, results),
      onInstalled: () => {
        this.comparison.onInstalled();
        this.proposer.installed();
      },
      checkServing: () => this.checkServing(),
      onChange: () => this.#onChange(),
      onApplied: () => this.comparison.compareLogs(),
      warn,
    });
    this.comparison = new MemberComparison(this, directory);
    this.#stateChecks = new StateChecks(settings, this, this.comparison, (check) =>
      this.proposer.propose(check, { signal: this.#checksEnd.signal }),
    );
    this.#firstStart = new FirstStart(settings, this.runner, directory, warn);
    this.versions = new MemberVersions(directory, this.runner.snapshots.applyVersion);
    this.network = new PeerNetwork(settings, directory.log.incarnation, {
      progress: () => this.#progress(),
      describe: () => ({
        machine: this.#machineReport(),
        initial: this.group ? undefined : this.#firstStart.initial,
      }),
      onReport: (report) => this.#onReport(report),
      onMessage: (from, message) => {
        if (this.group === undefined || this.stopped !== undefined) return;
        if (message.kind === 'outcomes') this.comparison.onOutcomes(from, message);
        else this.onTransferRequest(message);
      },
      onBatch: (batch, data) => this.group && this.#forwarded.append(this.group, this.runner.state, batch, data),
      onTable: (table) => this.#storeTable(table),
      onRemoved: (by) => this.fence(removed(settings, this.network.table, by)),
      // By now `MultiRaft.close` has ended the group. It closes the log next, whose lock must outlast all writes.
      onClose: () => this.runner.close(this.#isGraceful, this.#expired).then(() => directory.settled()),
      warn,
    });
  }

  async start(): Promise<void> {
    const { id, clock, random, meter, timeoutMs, electionTimeoutMs } = this.settings;
    const { identity, log } = this.directory;
    if (identity?.fence) throw new RaftError(identity.fence.code, identity.fence.message);
    await this.#firstStart.checkBackup();
    await this.runner.start();
    // Before it listens: a member must never announce that it is empty.
    if (identity !== undefined) this.#adoptIdentity();
    this.#raft = await MultiRaft.open({
      nodeId: id,
      clock,
      random,
      meter,
      timeoutMs,
      electionTimeoutMs,
      heartbeatMs: (3 * electionTimeoutMs) / TICKS_PER_TIMEOUT,
      entryBytesMax: COMMAND_BYTES_MAX + 1024,
      keepLogMs: KEEP_LOG_MS,
      storage: log,
      transport: this.network,
      onEvent: (event) => this.#onEvent(event),
    });
    void this.#raft.failed.then((error) => this.fail(error));
    if (identity !== undefined) await this.#openGroup();
    if (this.stopped !== undefined) throw this.stopped;
    this.#tick();
  }

  #adoptIdentity(): void {
    const { clusterId, table } = this.directory.identity!;
    this.network.clusterId = clusterId;
    this.network.learn(table);
    this.network.learn(this.runner.state.table);
  }

  async #openGroup(): Promise<void> {
    const { replicaId } = this.directory.identity!;
    const bootstrap = replicaId === FIRST_REPLICA_ID;
    const options = { groupId: GROUP_ID, replicaId, bootstrap, stateMachine: this.runner, peers: new Map() };
    const group: NodeGroup = await this.#raft!.createDriver(options);
    this.group = group;
    this.#reconciler = new MemberReconciler(group, this.network, this.settings.address, (change) =>
      this.proposer.propose(change, {}),
    );
    this.#onChange();
  }

  /** @param ageMs by ticks, because a blocked event loop accepts no connections */
  #tickEmpty(ageMs: number): void {
    const { initial } = this.#firstStart;
    // The machine is not called before `open` has resolved.
    if (this.#joining !== undefined || ageMs === 0) return;
    if (initial === undefined) {
      this.health.joinProblem = "Waiting for snapshot() to return the machine's state.";
      this.#joining = this.#attempt('form or join', () => this.#firstStart.describe());
      return;
    }
    const step = nextJoinStep(
      this.settings,
      this.network,
      { incarnation: this.directory.log.incarnation, initial },
      ageMs,
    );
    this.health.joinProblem = step.type === 'wait' ? step.reason : 'The node is joining its cluster.';
    if (step.type !== 'wait') this.#joining = this.#attempt(step.type, () => this.#join(step));
  }

  async #attempt(verb: string, step: () => Promise<void>): Promise<void> {
    try {
      await step();
      this.#joining = undefined;
      if (this.stopped === undefined) this.network.announce();
    } catch (error) {
      const message = `Cannot ${verb} the cluster: ${messageOf(error)}. Fix the cause, and restart the node.`;
      this.fail(new RaftError('RAFT_GROUP_FAILED', message, 0, error));
    }
  }

  async #join(step: Exclude<JoinStep, { type: 'wait' }>): Promise<void> {
    await this.#firstStart.join(step);
    this.#adoptIdentity();
    await this.#openGroup();
    if (step.type === 'bootstrap') this.warn(this.#firstStart.formed);
  }

  #tick(): void {
    const { settings, group, network } = this;
    const tickMs = settings.electionTimeoutMs / TICKS_PER_TIMEOUT;
    const nowMs = settings.clock.monotonic();
    this.#timer = settings.clock.setTimer(tickMs, () => this.#tick());
    if (group !== undefined) {
      // Only this replica can lead a new cluster, so it need not wait for a timeout.
      if (group.term === 1 && group.replicaId === FIRST_REPLICA_ID) group.campaign();
      this.#updateEligibility(group);
      this.#reconciler!.tick(this.runner.state.table, this.isLeader);
      this.#stateChecks.tick(1 / TICKS_PER_TIMEOUT);
      this.runner.flushOutcomes();
    } else this.#tickEmpty(this.#ticks * tickMs);
    network.tick(nowMs);
    this.proposer.tick(nowMs);
    this.waits.tick(nowMs);
    if (++this.#ticks % (SNAPSHOT_RETRY_TIMEOUTS * TICKS_PER_TIMEOUT) === 0) this.runner.retrySnapshot();
    if (this.#ticks % TICKS_PER_TIMEOUT !== 0) return;
    if (group !== undefined) this.#restorePins.update(group, network, this.runner.snapshotIndex);
    this.directory.ageHold();
    this.comparison.countVotes();
    const problems = this.health.sample();
    if (group !== undefined || this.#joining === undefined) for (const problem of problems) this.warn(problem);
  }

  /** A stalled leader would soon refuse the proposals of all members, and an outvoted one sends no snapshots. */
  #updateEligibility(group: NodeGroup): void {
    const isFit = !this.health.isMachineStalled && this.comparison.outvoting.verdict === undefined;
    const isEligible = isFit && !memberById(this.network.table, this.settings.id)?.isLeaving;
    if (isEligible !== this.#isEligible) group.setLeaderEligible(isEligible);
    this.#isEligible = isEligible;
  }

  /** So that the next start knows the removed members before it has replayed its log. */
  #storeTable(table: MemberTable): void {
    const stored = this.directory.identity?.table;
    if (this.stopped !== undefined || stored === undefined || stored.version >= table.version) return;
    this.directory.updateIdentity({ table }).catch(() => {});
  }

  /** Whether this node leads, and has applied the commands of all earlier leaders. */
  get isLeader(): boolean {
    return this.stopped === undefined && this.group?.role === 'leader' && this.runner.mark.term === this.group.term;
  }

  get leader(): string | undefined {
    return this.stopped === undefined ? this.group?.leaderNode : undefined;
  }

  refusal(): RaftError | undefined {
    return this.comparison.outvoting.refusal();
  }

  /** Call it before the machine's state leaves this node. @throws RaftError RAFT_OUTVOTED */
  checkServing(): void {
    const refusal = this.refusal();
    if (refusal !== undefined) throw refusal;
  }

  explain(): string {
    const problem = this.health.unavailability;
    return problem === undefined ? '' : ` ${problem}`;
  }

  #onChange(): void {
    const { table } = this.runner.state;
    this.network.learn(table);
    for (const { replicaId, id } of [...table.members, ...this.network.table.members])
      this.group?.setPeer(replicaId, id);
    this.#listener.onLeader();
  }

  #progress(): ReplicaProgress {
    const { group } = this;
    if (group === undefined || this.stopped !== undefined) return NO_PROGRESS;
    const { appliedIndex, commitIndex, history } = group;
    const commitTerm = history.termAt(commitIndex);
    return {
      hasLeader: group.leader !== 0,
      appliedIndex,
      commitIndex: commitTerm === undefined ? 0 : commitIndex,
      commitTerm: commitTerm ?? 0,
      lastIndex: history.last.index,
      lastTerm: history.last.term,
      restoringIndex: this.runner.restoringIndex,
    };
  }

  #machineReport(): MachineReport {
    const { group, network } = this;
    const report = this.comparison.report();
    if (group === undefined || this.stopped !== undefined) return report;
    return { ...report, ...overwritesOf(group, this.#progress(), network.reports) };
  }

  #onReport(report: PeerReport): void {
    const { group, network } = this;
    if (group === undefined) this.#firstStart.onAnnounced(report.id, report.initial);
    if (group === undefined || this.stopped !== undefined || report.clusterId === '') return;
    const isOwn = report.clusterId === network.clusterId;
    const finding = isOwn
      ? checkSameCluster(group, this.#progress(), report)
      : checkOtherCluster(this.settings, network, report);
    if (finding instanceof RaftError) this.fence(finding);
    else if (finding !== undefined) {
      this.health.findings.set(report.incarnation, finding);
      this.#listener.warn(finding);
    } else {
      this.health.findings.delete(report.incarnation);
      this.versions.onReport(report, network.table);
      this.comparison.onReport(report);
    }
  }

  /** The term keeps a late request from undoing a later change. */
  onTransferRequest({ term, replicaId }: TransferRequest): void {
    const group = this.group!;
    if (group.role === 'leader' && group.term === term && group.config.voters.includes(replicaId)) {
      group.transferLeader(replicaId);
    }
  }

  #onEvent(event: RaftEvent): void {
    if (event.type === 'raft.role_changed') {
      this.proposer.schedule();
      this.#listener.onLeader();
    } else if (event.type === 'raft.snapshot_failed' && this.stopped === undefined) {
      if (this.group?.role === 'leader') void this.runner.checkSnapshot();
      this.#listener.warn(`A snapshot transfer with ${event.to} failed, and will be retried: ${event.message}`);
    } else if (event.type === 'raft.group_failed') {
      const cause = this.group?.failure?.cause;
      const error = cause instanceof RaftError ? cause : new RaftError('RAFT_GROUP_FAILED', event.message, 0, cause);
      if (error.code !== 'RAFT_ENTRIES_LOST') this.fail(error);
      else {
        const diagnosis = `${this.settings.dir} lacks commands that it had: it is an older copy, or has lost writes.`;
        this.fence(new RaftError(error.code, { diagnosis, remedy: `Check the path first. ${REPLACE_MEMBER}` }));
      }
    }
  }

  /** Stops the node, and keeps it from starting again, when its peers may not be there to refuse it. */
  fence(error: RaftError): void {
    if (this.stopped !== undefined) return;
    const fence = { code: error.code, message: error.message };
    if (this.directory.identity !== undefined) this.directory.updateIdentity({ fence }).catch(() => {});
    this.fail(error);
  }

  fail(error: RaftError): void {
    if (this.stopped === undefined)
      this.#listener.onFailure(
        error,
        this.stop(error).catch(() => {}),
      );
  }

  /** Completes the calls in flight, catches up, transfers the leadership, takes a snapshot, and stops. */
  async close(error: RaftError, timeoutMs: number): Promise<void> {
    const { clock, electionTimeoutMs } = this.settings;
    const endMs = clock.monotonic() + timeoutMs;
    // The later steps keep some of the time.
    const reservedMs = Math.min(2 * electionTimeoutMs, timeoutMs / 4);
    const deadline = this.waits.deadline({ timeoutMs: timeoutMs - reservedMs });
    this.#checksEnd.abort();
    // The wait below counts among the waits.
    const isIdle = (): boolean => this.proposer.isIdle && this.waits.size <= 1;
    await this.waits.until(deadline, isIdle, () => '').catch(() => {});
    await this.#catchUp(deadline).catch(() => {});
    const leftMs = (): number => Math.max(0, endMs - clock.monotonic());
    if (this.stopped === undefined) await this.#raft!.handOver(Math.min(electionTimeoutMs, leftMs() / 2));
    await this.stop(error, leftMs(), true);
  }

  /** Applies the commands that others have acknowledged, which would otherwise be left to the next start's code. */
  async #catchUp(deadline: Deadline): Promise<void> {
    const { group, network } = this;
    if (group === undefined) return;
    let isRead = false;
    const hasQuorum = (): boolean => {
      const { voters } = group.config;
      const up = network.table.members.filter((member) => voters.includes(member.replicaId) && network.isUp(member));
      return group.leader !== 0 && 2 * up.length > voters.length;
    };
    if (!hasQuorum()) return;
    const { clock, electionTimeoutMs } = this.settings;
    const readDeadline = { ...deadline, atMs: Math.min(deadline.atMs, clock.monotonic() + electionTimeoutMs) };
    const read = this.reader.read(() => {}, readDeadline).finally(() => (isRead = true));
    await Promise.race([
      read,
      this.waits.until(
        deadline,
        () => isRead || !hasQuorum(),
        () => '',
      ),
    ]);
  }

  /** Rejects all calls with `error`, and releases everything. It waits `timeoutMs` for the machine. Idempotent. */
  stop(error: RaftError, timeoutMs = this.settings.timeoutMs, isGraceful = false): Promise<void> {
    this.stopped ??= error;
    // A later call may have less time than the first.
    const timer = timeoutMs <= TIMER_MS_MAX ? this.settings.clock.setTimer(timeoutMs, () => this.#expire()) : undefined;
    this.#closing ??= this.#stop(error, isGraceful);
    return this.#closing.finally(() => timer?.cancel());
  }

  async #stop(error: RaftError, isGraceful: boolean): Promise<void> {
    this.#isGraceful = isGraceful;
    this.#timer?.cancel();
    this.proposer.end(error);
    this.waits.end(error);
    this.#listener.onLeader();
    // Awaiting also leaves the callback of the group or the transport that has reported a failure.
    await Promise.race([this.#joining, this.#expired]);
    await (this.#raft ?? this.network).close();
  }
}

function removed({ id, dir }: NodeSettings, table: MemberTable, by: string): RaftError {
  const wasRequested = memberById(table, id)?.isLeaving ?? true;
  const caution =
    `If RaftNode.recover did that, ${dir} may hold acknowledged commands that the cluster lacks. To return to them, ` +
    'stop the cluster, and recover here with force: true. ';
  return new RaftError(
    'RAFT_REPLICA_REMOVED',
    `${by} reports that ${id} was removed from its cluster. ${wasRequested ? '' : caution}To add it again, move ` +
      `${dir} and the machine's own files away, start it with a member among its peers, and call addMember.`,
  );
}

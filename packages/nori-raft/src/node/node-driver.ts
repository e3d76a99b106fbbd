import { resolve } from 'node:path';
import { RaftError } from '../errors.js';
import type { GroupDriver } from '../multi/group-driver.js';
import { MultiRaft } from '../multi/multi-raft.js';
import type { RaftEvent } from '../multi/ports.js';
import { type JoinStep, nextJoinStep } from './cluster/joining.js';
import { MemberReconciler } from './cluster/member-reconciler.js';
import { checkOtherCluster, checkSameCluster } from './cluster/peer-checks.js';
import { PeerNetwork, type PeerReport } from './cluster/peer-network.js';
import { RestorePins } from './cluster/restore-pins.js';
import { ForwardedBatches } from './commands/forwarded-batches.js';
import { MachineRunner } from './commands/machine-runner.js';
import { Proposer, type ProposerHost } from './commands/proposer.js';
import { Reader } from './commands/reader.js';
import { Health } from './health.js';
import { type CommandCodec, type Machine, messageOf } from './machine.js';
import { FIRST_REPLICA_ID, type MemberTable, memberById } from './members.js';
import { NO_PROGRESS, type ReplicaProgress } from './messages.js';
import { type NodeSettings, randomId } from './options.js';
import { REPLACE_MEMBER } from './storage/checked-file.js';
import { GROUP_ID, type NodeDirectory } from './storage/node-directory.js';
import { COMMAND_BYTES_MAX } from './values.js';
import { Waits } from './waits.js';

const TICKS_PER_TIMEOUT = 20;
/** Election timeouts between the retries of a failed snapshot. */
const SNAPSHOT_RETRY_TIMEOUTS = 60;
/** Members that return within this time catch up from the log, as far as its size limit allows. */
const KEEP_LOG_MS = 30_000;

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
  readonly health: Health = new Health(this);
  group: GroupDriver | undefined;
  /** Why the node has stopped. */
  stopped: RaftError | undefined;
  readonly #directory: NodeDirectory;
  readonly #listener: DriverListener;
  readonly #forwarded = new ForwardedBatches();
  readonly #restorePins = new RestorePins();
  #raft: MultiRaft | undefined;
  #reconciler: MemberReconciler | undefined;
  #timer: { cancel(): void } | undefined;
  #ticks = 0;
  #isEligible = true;
  #joining: Promise<void> | undefined;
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
    this.#directory = directory;
    this.#listener = listener;
    this.waits = new Waits(settings);
    this.reader = new Reader(this, this.waits);
    this.proposer = new Proposer(settings, this);
    this.runner = new MachineRunner(settings, machine, codec, directory, {
      onBatch: (batch, results) => this.proposer.applied(batch, results),
      onInstalled: () => this.proposer.installed(),
      onChange: () => this.#onChange(),
      warn,
    });
    this.network = new PeerNetwork(settings, directory.log.incarnation, {
      progress: () => this.#progress(),
      onReport: (report) => this.#onReport(report),
      onBatch: (batch, data) => this.group && this.#forwarded.append(this.group, this.runner.state, batch, data),
      onTable: (table) => this.#storeTable(table),
      onRemoved: (by) => this.#fence(removed(settings, this.network.table, by)),
      // By now `MultiRaft.close` has ended the group. It closes the log next, whose lock must outlast all writes.
      onClose: () => this.runner.close().then(() => directory.settled()),
      warn,
    });
  }

  async start(): Promise<void> {
    const { id, clock, random, meter, timeoutMs, electionTimeoutMs } = this.settings;
    const { identity, log } = this.#directory;
    if (identity?.fence) throw new RaftError(identity.fence.code, identity.fence.message);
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
    const { clusterId, table } = this.#directory.identity!;
    this.network.clusterId = clusterId;
    this.network.learn(table);
    this.network.learn(this.runner.state.table);
  }

  async #openGroup(): Promise<void> {
    const { replicaId } = this.#directory.identity!;
    const bootstrap = replicaId === FIRST_REPLICA_ID;
    const options = { groupId: GROUP_ID, replicaId, bootstrap, stateMachine: this.runner, peers: new Map() };
    const group = (await this.#raft!.createGroup(options)) as GroupDriver;
    this.group = group;
    this.#reconciler = new MemberReconciler(group, this.network, this.settings.address, (change) =>
      this.proposer.propose(change, {}),
    );
    this.#onChange();
  }

  async #join(step: Exclude<JoinStep, { type: 'wait' }>): Promise<void> {
    const { settings } = this;
    const { table } = step;
    const clusterId = step.type === 'join' ? step.clusterId : randomId(settings).toString(16);
    this.health.joinProblem = 'The node is joining its cluster.';
    try {
      if (step.type === 'bootstrap') await this.runner.bootstrap(table);
      await this.#directory.createIdentity({ clusterId, table, replicaId: memberById(table, settings.id)!.replicaId });
      this.#adoptIdentity();
      await this.#openGroup();
      this.network.announce();
      // Nothing else reveals a wrong path on all nodes, such as a relative one from another working directory.
      if (step.type === 'bootstrap') this.#listener.warn(`Formed a new cluster, as ${resolve(settings.dir)} had none.`);
    } catch (error) {
      const message = `Cannot ${step.type} the cluster: ${messageOf(error)}. Fix the cause, and restart the node.`;
      this.fail(new RaftError('RAFT_GROUP_FAILED', message, 0, error));
    }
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
    } else if (this.#joining === undefined) {
      // By ticks: a blocked event loop accepts no connections.
      const step = nextJoinStep(settings, network, this.#directory.log.incarnation, this.#ticks * tickMs);
      if (step.type === 'wait') this.health.joinProblem = step.reason;
      else this.#joining = this.#join(step);
    }
    network.tick(nowMs);
    this.proposer.tick(nowMs);
    this.waits.tick(nowMs);
    if (++this.#ticks % (SNAPSHOT_RETRY_TIMEOUTS * TICKS_PER_TIMEOUT) === 0) this.runner.retrySnapshot();
    if (this.#ticks % TICKS_PER_TIMEOUT !== 0) return;
    if (group !== undefined) this.#restorePins.update(group, network, this.runner.durableIndex());
    const problem = this.health.sample();
    if (problem !== undefined && (group !== undefined || this.#joining === undefined)) this.#listener.warn(problem);
  }

  /** A leader whose machine has stalled would soon refuse the proposals of all members. */
  #updateEligibility(group: GroupDriver): void {
    const isEligible = !this.health.isMachineStalled && !memberById(this.network.table, this.settings.id)?.isLeaving;
    if (isEligible !== this.#isEligible) group.setLeaderEligible(isEligible);
    this.#isEligible = isEligible;
  }

  /** So that the next start knows the removed members before it has replayed its log. */
  #storeTable(table: MemberTable): void {
    const stored = this.#directory.identity?.table;
    if (this.stopped !== undefined || stored === undefined || stored.version >= table.version) return;
    this.#directory.updateIdentity({ table }).catch(() => {});
  }

  /** Whether this node leads, and has applied the commands of all earlier leaders. */
  get isLeader(): boolean {
    return this.stopped === undefined && this.group?.role === 'leader' && this.runner.mark.term === this.group.term;
  }

  get leader(): string | undefined {
    return this.stopped === undefined ? this.group?.leaderNode : undefined;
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
    const { latest } = this.#directory.snapshots;
    // Equal states may be streamed as different bytes.
    const compared = latest?.meta.isStream ? undefined : latest;
    const commitTerm = history.termAt(commitIndex);
    return {
      hasLeader: group.leader !== 0,
      appliedIndex,
      commitIndex: commitTerm === undefined ? 0 : commitIndex,
      commitTerm: commitTerm ?? 0,
      lastIndex: history.last.index,
      lastTerm: history.last.term,
      snapshotIndex: compared?.meta.mark.index ?? 0,
      restoringIndex: this.runner.restoringIndex,
      snapshotVersion: compared?.meta.machineVersion ?? 0,
      snapshotChecksum: compared?.contentChecksum ?? 0,
    };
  }

  #onReport(report: PeerReport): void {
    const { group, network } = this;
    if (group === undefined || this.stopped !== undefined || report.clusterId === '') return;
    const own = this.#progress();
    const finding =
      report.clusterId === network.clusterId
        ? checkSameCluster(group, own, report)
        : checkOtherCluster(this.settings, network, report);
    if (finding instanceof RaftError) this.#fence(finding);
    else if (finding !== undefined) {
      this.health.findings.set(report.incarnation, finding);
      this.#listener.warn(finding);
    } else if (report.progress.snapshotIndex === own.snapshotIndex) this.health.findings.delete(report.incarnation);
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
        this.#fence(new RaftError(error.code, { diagnosis, remedy: `Check the path first. ${REPLACE_MEMBER}` }));
      }
    }
  }

  /** Stops the node, and keeps it from starting again, when its peers may not be there to refuse it. */
  #fence(error: RaftError): void {
    if (this.stopped !== undefined) return;
    const fence = { code: error.code, message: error.message };
    if (this.#directory.identity !== undefined) this.#directory.updateIdentity({ fence }).catch(() => {});
    this.fail(error);
  }

  fail(error: RaftError): void {
    if (this.stopped === undefined)
      this.#listener.onFailure(
        error,
        this.stop(error).catch(() => {}),
      );
  }

  /** Gives calls in flight an election timeout to complete, and then transfers the leadership. */
  async drain(): Promise<void> {
    const deadline = this.waits.deadline({}, this.settings.electionTimeoutMs);
    // One of the waits is this one.
    const isIdle = (): boolean => this.proposer.isIdle && this.waits.size <= 1;
    await this.waits.until(deadline, isIdle, () => '').catch(() => {});
    if (this.stopped === undefined) await this.#raft!.handOver();
  }

  /** Rejects all calls with `error`, and releases everything. Idempotent. */
  stop(error: RaftError): Promise<void> {
    this.stopped ??= error;
    this.#closing ??= this.#stop(error);
    return this.#closing;
  }

  async #stop(error: RaftError): Promise<void> {
    this.#timer?.cancel();
    this.proposer.end(error);
    this.waits.end(error);
    this.#listener.onLeader();
    // This also leaves the callback of the group or the transport that has reported a failure.
    await this.#joining;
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

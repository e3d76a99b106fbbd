import { RaftError } from '../errors.js';
import type { GroupDriver } from '../multi/group-driver.js';
import { MultiRaft } from '../multi/multi-raft.js';
import type { RaftEvent } from '../multi/ports.js';
import type { Waiter } from '../multi/requests/waiter.js';
import { type JoinStep, nextJoinStep } from './cluster/joining.js';
import { MemberReconciler } from './cluster/member-reconciler.js';
import { checkOtherCluster, checkSameCluster } from './cluster/peer-checks.js';
import { PeerNetwork, type PeerReport } from './cluster/peer-network.js';
import { MachineRunner } from './commands/machine-runner.js';
import { Proposer, type ProposerHost } from './commands/proposer.js';
import { type CommandCodec, type Machine, messageOf } from './machine.js';
import { FIRST_REPLICA_ID, memberById } from './members.js';
import { type Batch, NO_PROGRESS, type ReplicaProgress } from './messages.js';
import { type NodeSettings, randomId } from './options.js';
import { leaderProblem, peerListProblem } from './status.js';
import { REPLACE_MEMBER } from './storage/checked-file.js';
import { GROUP_ID, type NodeDirectory } from './storage/node-directory.js';
import { COMMAND_BYTES_MAX } from './values.js';
import { type Deadline, Waits } from './waits.js';

const TICKS_PER_TIMEOUT = 20;
/** Election timeouts for which a problem lasts before it becomes a warning. An election after a start takes up to 4. */
const WARN_AFTER_TIMEOUTS = { joining: 2, member: 6 };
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
  readonly waits: Waits;
  group: GroupDriver | undefined;
  /** Why the node has stopped. */
  stopped: RaftError | undefined;
  readonly #directory: NodeDirectory;
  readonly #listener: DriverListener;
  /** What the latest announcement of each member has revealed. */
  readonly #findings = new Map<string, string>();
  #raft: MultiRaft | undefined;
  #reconciler: MemberReconciler | undefined;
  #timer: { cancel(): void } | undefined;
  #ticks = 0;
  #problemTimeouts = 0;
  #joinProblem = 'The node is starting.';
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
      onBatch: (batch, data) => this.#appendForwarded(batch, data),
      onRemoved: (by) => this.#fence(removed(settings, by)),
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
    this.#joinProblem = 'The node is joining its cluster.';
    try {
      if (step.type === 'bootstrap') await this.runner.bootstrap(table);
      await this.#directory.createIdentity({ clusterId, table, replicaId: memberById(table, settings.id)!.replicaId });
      this.#adoptIdentity();
      await this.#openGroup();
      this.network.announce();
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
      this.#reconciler!.tick(this.runner.state.table, this.isLeader);
    } else if (this.#joining === undefined) {
      // By ticks: a blocked event loop accepts no connections.
      const step = nextJoinStep(settings, network, this.#directory.log.incarnation, this.#ticks * tickMs);
      if (step.type === 'wait') this.#joinProblem = step.reason;
      else this.#joining = this.#join(step);
    }
    network.tick(nowMs);
    this.proposer.tick(nowMs);
    this.waits.tick(nowMs);
    if (++this.#ticks % TICKS_PER_TIMEOUT === 0) this.#warnOfLastingProblem();
  }

  #warnOfLastingProblem(): void {
    const problem = this.#unavailability ?? peerListProblem(this.settings, this.network.table);
    this.#problemTimeouts = problem === undefined ? 0 : this.#problemTimeouts + 1;
    if (this.#problemTimeouts >= WARN_AFTER_TIMEOUTS[this.group ? 'member' : 'joining']) this.#listener.warn(problem!);
  }

  /** Whether this node leads, and has applied the commands of all earlier leaders. */
  get isLeader(): boolean {
    return this.stopped === undefined && this.group?.role === 'leader' && this.runner.mark.term === this.group.term;
  }

  get leader(): string | undefined {
    return this.stopped === undefined ? this.group?.leaderNode : undefined;
  }

  /** Why the node serves no requests. */
  get #unavailability(): string | undefined {
    if (this.stopped !== undefined) return this.stopped.message;
    if (this.group === undefined) return this.#joinProblem;
    return this.group.diskRefusal?.message ?? leaderProblem(this.group, this.network);
  }

  get problem(): string | undefined {
    const finding = this.network.table.members.map(({ incarnation }) => this.#findings.get(incarnation)).find(Boolean);
    return this.#unavailability ?? finding ?? this.runner.snapshots.problem;
  }

  explain(): string {
    const problem = this.#unavailability;
    return problem === undefined ? '' : ` ${problem}`;
  }

  /** Calls `query` between two commands, once the state has all that were acknowledged before this call. */
  read<T>(query: () => T, deadline: Deadline): Promise<T> {
    let isAsking = false;
    const ask = (waiter: Waiter<T>): void => {
      if (isAsking || this.leader === undefined) return;
      isAsking = true;
      const run = (): void => {
        try {
          if (!waiter.settled) waiter.resolve(query());
        } catch (error) {
          waiter.reject(error);
        }
      };
      this.group!.read().then(
        () => this.runner.betweenCommands(run),
        () => (isAsking = false),
      );
    };
    return this.waits.poll(deadline, ask, () => `The call timed out, and changed nothing.${this.explain()}`);
  }

  forward(leader: string, frame: Uint8Array): boolean {
    return this.network.forward(leader, frame);
  }

  /** The sender notices a refusal by itself, and sends the batch again. */
  #appendForwarded({ replicaId }: Batch, data: Uint8Array): void {
    const { group } = this;
    if (group?.role === 'leader')
      group.proposeDirect(data, { applied: () => group.sendCommit(replicaId), failed() {} });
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
      this.#findings.set(report.incarnation, finding);
      this.#listener.warn(finding);
    } else if (report.progress.snapshotIndex === own.snapshotIndex) this.#findings.delete(report.incarnation);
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
        this.#fence(new RaftError(error.code, { diagnosis, remedy: REPLACE_MEMBER }));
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

function removed({ id, dir }: NodeSettings, by: string): RaftError {
  return new RaftError(
    'RAFT_REPLICA_REMOVED',
    `${by} reports that ${id} was removed from its cluster, by removeMember or RaftNode.recover. To add it again, ` +
      `delete ${dir} and the machine's own files, start it with a member among its peers, and call addMember.`,
  );
}

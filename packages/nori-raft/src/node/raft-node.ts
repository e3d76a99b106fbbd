import { checkOptions } from '../check-options.js';
import { RaftError } from '../errors.js';
import type { CallOptions } from '../multi/requests/waiter.js';
import { checkExposure } from '../tcp/exposure.js';
import type { PeerCertificates } from '../tcp/options.js';
import { warn } from '../warn.js';
import { transferLeadership } from './leadership-transfer.js';
import type { CommandCodec } from './machine.js';
import { addMember, removeMember } from './member-changes.js';
import { NodeDriver } from './node-driver.js';
import {
  type CloseOptions,
  checkAddress,
  checkCall,
  checkId,
  checkMachine,
  checkPath,
  type NodeSettings,
  type RaftNodeOptions,
  type RecoverOptions,
  type RewindOptions,
  resolveSettings,
} from './options.js';
import { recover } from './recovery.js';
import { rewind } from './rewind.js';
import { backup, type SnapshotInfo, takeSnapshot } from './snapshot-requests.js';
import { type KeptSnapshot, keptSnapshots, memberStatuses, type RaftNodeStatus } from './status.js';
import { NodeDirectory } from './storage/node-directory.js';
import { commandCodec } from './values.js';

/** The events of a {@link RaftNode}, each with the argument of its listeners. */
export interface RaftNodeEvents {
  /** This node has become the leader, or has ceased to be, also by failing or closing. */
  leadership: boolean;
  /** The ID of the new leader; undefined while none is known. */
  leader: string | undefined;
  /** A problem that does not stop the node. Without a listener, it is printed. */
  warning: string;
}

const NO_OPTIONS: CallOptions = {};
/** A warning is repeated after this long. */
const WARNING_INTERVAL_MS = 10 * 60_000;

/**
 * One member of a replicated service. It applies the same commands as the other members, in the same order, to a
 * {@link Machine} that the application provides.
 *
 * Raft alone leaves much to its user: finding the leader, retrying without duplicates, storing snapshots, and keeping a
 * node that has lost its disk from voting. This class does all of that. A command takes these steps:
 *
 * 1. `propose` encodes it, and sends it to the leader, again if the leader changes.
 * 2. A majority of the members write it to their disks.
 * 3. Each member passes it to `apply`. `propose` resolves with the result at this node.
 * 4. A later snapshot includes it, and the log drops it.
 */
export class RaftNode<Command = unknown, Result = unknown> {
  readonly id: string;
  readonly #driver: NodeDriver;
  readonly #codec: CommandCodec<unknown>;
  readonly #listeners = new Map<string, Set<(value: never) => void>>(
    ['leadership', 'leader', 'warning'].map((event) => [event, new Set()]),
  );
  readonly #emitted: Omit<RaftNodeEvents, 'warning'> = { leadership: false, leader: undefined };
  readonly #warnedMs = new Map<string, number>();
  readonly #failed: Promise<RaftError>;
  /** The warnings of `open`, which wait until its caller has had the chance to add a listener. */
  #earlyWarnings: string[] | undefined = [];
  #isFailureAwaited = false;
  #closing: Promise<void> | undefined;

  private constructor(options: RaftNodeOptions, settings: NodeSettings, directory: NodeDirectory) {
    const { promise: failed, resolve: resolveFailed } = Promise.withResolvers<RaftError>();
    this.id = settings.id;
    this.#codec = commandCodec(options.codec);
    this.#failed = failed;
    this.#driver = new NodeDriver(settings, options.machine, this.#codec, directory, {
      onLeader: () => this.#emitLeader(),
      warn: (message) => this.#warn(message),
      onFailure: (error, closed) => {
        if (!this.#isFailureAwaited) this.#warn(`The node has stopped. ${error.message}`);
        void closed.then(() => resolveFailed(error));
      },
    });
  }

  /**
   * Starts a node. It resolves once the node listens, without waiting for its peers or its log: calls wait for those.
   * @throws RaftError RAFT_INVALID_OPTION, RAFT_LISTEN_FAILED, RAFT_STORAGE_LOCKED, RAFT_WRONG_NODE,
   * RAFT_CORRUPT_STATE, RAFT_REPLICA_REMOVED, RAFT_GROUP_FAILED if `restore` throws
   */
  static async open<Command, Result, State>(
    options: RaftNodeOptions<Command, Result, State>,
  ): Promise<RaftNode<Command, Result>> {
    const settings = resolveSettings(options);
    checkMachine(options as RaftNodeOptions);
    const directory = await NodeDirectory.open(settings);
    let node: RaftNode<Command, Result> | undefined;
    try {
      node = new RaftNode(options as RaftNodeOptions, settings, directory);
      await node.#driver.start();
      settings.clock.nextTurn(() => node!.#releaseWarnings());
      return node;
    } catch (error) {
      if (node !== undefined) await node.#driver.stop(closed()).catch(() => {});
      await directory.log.close().catch(() => {});
      if (node !== undefined) node.#releaseWarnings();
      throw error;
    }
  }

  /**
   * Makes a stopped node the only member of its cluster, after a majority of the members has lost its data. Commands
   * that had not reached this node are lost. The former members stop when they reach it, and can be added again with
   * empty directories. Run it once, on one node, and then `open` that node.
   * @throws RaftError RAFT_CONF_CHANGE_INVALID if the members that respond are a majority, or if one has newer
   * commands or refuses the connection
   */
  static async recover(options: RecoverOptions): Promise<void> {
    const settings = resolveSettings(options, 'force', 'lost');
    await recover(settings, options);
  }

  /**
   * Takes a stopped node back to a kept snapshot, after wrong code has run. Its next start restores that snapshot and
   * applies all later commands again, so none is lost. The node remains a member. Repeating the call is safe.
   * @returns that snapshot
   * @throws RaftError RAFT_INVALID_OPTION if there is no such snapshot, or the log no longer continues from it
   */
  static async rewind(options: RewindOptions): Promise<KeptSnapshot> {
    const settings = resolveSettings(options, 'to');
    if (options.to !== undefined) checkPath('to', options.to);
    return rewind(settings, options.to);
  }

  /**
   * Applies a command once on every member, and resolves with the result of `apply` at this node. The commands of one
   * node are applied in the order of their calls.
   * @throws RaftError RAFT_OUTCOME_UNKNOWN if it may have been applied, or may be applied later. After any other error,
   * including `CommandRejected` and the signal's reason, it has had no effect and never will
   */
  propose(command: Command, options: CallOptions = NO_OPTIONS): Promise<Result> {
    try {
      this.#check(options);
      this.#driver.checkServing();
      return this.#driver.proposer.propose(this.#codec.encode(command), options) as Promise<Result>;
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /**
   * A linearizable read: waits until this node has applied all commands that completed anywhere before the call, and
   * then calls `query` between two commands. Commands do not wait for an asynchronous query.
   * @throws RaftError RAFT_TIMEOUT; RAFT_OUTVOTED while a majority of the members contradicts this one
   */
  read<T>(query: () => T | Promise<T>, options?: CallOptions): Promise<T>;
  /** The same without a query. Read the state after it. */
  read(options?: CallOptions): Promise<void>;
  async read(first?: (() => unknown) | CallOptions, second?: CallOptions): Promise<unknown> {
    const query = typeof first === 'function' ? first : (): void => {};
    const options = (typeof first === 'function' ? second : (first ?? second)) ?? NO_OPTIONS;
    this.#check(options);
    this.#driver.checkServing();
    const checked = (): unknown => {
      this.#driver.checkServing();
      return query();
    };
    return this.#driver.reader.read(checked, this.#driver.waits.deadline(options));
  }

  /**
   * Adds a node that runs with an empty directory, and resolves once it has caught up and votes. Until then it does not
   * count for the quorum. Without `timeoutMs`, catching up may take 10 minutes. Repeating the call is safe.
   * @throws RaftError RAFT_TIMEOUT or RAFT_CONF_CHANGE_INVALID if nothing has changed; RAFT_OUTCOME_UNKNOWN
   */
  async addMember(id: string, address: string, options: CallOptions = NO_OPTIONS): Promise<void> {
    this.#check(options);
    checkId(id);
    checkAddress(id, address);
    checkExposure(this.#driver.settings, address);
    await addMember(this.#driver, id, address, options);
  }

  /**
   * Removes a member, which may be down, the leader or this node. It then stops with RAFT_REPLICA_REMOVED. The call
   * waits while the other voters that are up would be no majority. Repeating it is safe.
   * @throws RaftError as {@link RaftNode.addMember}
   */
  async removeMember(id: string, options: CallOptions = NO_OPTIONS): Promise<void> {
    this.#check(options);
    checkId(id);
    await removeMember(this.#driver, id, options);
  }

  /**
   * Makes a voter the leader, by default any other than the present one, and resolves with its ID.
   * @throws RaftError RAFT_CONF_CHANGE_INVALID if there is no such voter; RAFT_TIMEOUT
   */
  async transferLeadership(id?: string, options: CallOptions = NO_OPTIONS): Promise<string> {
    this.#check(options);
    if (id !== undefined) checkId(id);
    return transferLeadership(this.#driver, id, options);
  }

  /**
   * Resolves once this node has stored a snapshot with all commands that completed before the call. Without
   * `timeoutMs`, writing it may take 10 minutes.
   * @throws RaftError as `read`; RAFT_STORAGE_FAILED if it cannot be written, which does not stop the node
   */
  async snapshot(options: CallOptions = NO_OPTIONS): Promise<SnapshotInfo> {
    this.#check(options);
    return takeSnapshot(this.#driver, options);
  }

  /**
   * Takes such a snapshot, and copies it to a file, which it replaces atomically. The option `restoreFrom` starts a new
   * cluster from that file.
   * @throws RaftError as {@link RaftNode.snapshot}
   */
  async backup(path: string, options: CallOptions = NO_OPTIONS): Promise<SnapshotInfo> {
    this.#check(options);
    return backup(this.#driver, path, options);
  }

  /** Whether this node leads. After a pause or a partition it can take two election timeouts to turn false. */
  get isLeader(): boolean {
    return this.#driver.isLeader;
  }

  /**
   * Resolves with the reason if the node stops by itself, once it has closed: `apply` threw, its disk failed, or it was
   * removed. It never rejects, and stays pending after `close`. Unless this is read, a failure becomes a warning.
   */
  get failed(): Promise<RaftError> {
    this.#isFailureAwaited = true;
    return this.#failed;
  }

  status(): RaftNodeStatus {
    const { group, health, leader, runner, stopped } = this.#driver;
    const members = memberStatuses(this.#driver);
    return {
      id: this.id,
      role: this.#role,
      leader,
      term: group?.term ?? 0,
      appliedIndex: runner.state.commands,
      members,
      clusterVersion: members.length === 0 ? 0 : Math.min(...members.map(({ applyVersion }) => applyVersion)),
      keptSnapshots: keptSnapshots(this.#driver),
      problem: stopped?.message ?? health.problem,
    };
  }

  get #role(): RaftNodeStatus['role'] {
    const { group, stopped, isLeader } = this.#driver;
    if (stopped !== undefined) return stopped.code === 'RAFT_CLOSED' ? 'closed' : 'failed';
    if (group === undefined) return 'joining';
    if (group.role !== 'follower') return isLeader ? 'leader' : 'candidate';
    return group.config.voters.includes(group.replicaId) ? 'follower' : 'learner';
  }

  /** Adds a listener for later events. */
  on<Event extends keyof RaftNodeEvents>(event: Event, listener: (value: RaftNodeEvents[Event]) => void): this {
    this.#listenersOf(event).add(listener);
    return this;
  }

  off<Event extends keyof RaftNodeEvents>(event: Event, listener: (value: RaftNodeEvents[Event]) => void): this {
    this.#listenersOf(event).delete(listener);
    return this;
  }

  /**
   * Replaces the TLS certificates without a restart.
   * @throws RaftError RAFT_INVALID_OPTION, in which case nothing changes; RAFT_MISUSE without the option `tls`
   */
  setCertificates(certificates: PeerCertificates): void {
    this.#driver.network.setCertificates(certificates);
  }

  /**
   * Refuses new calls, completes pending ones, transfers the leadership, takes a snapshot, and stops. When it resolves,
   * the node no longer uses its directory or its port, and makes no more calls of the machine. If one is still running
   * at the timeout, it warns and resolves. The node remains a member. Idempotent.
   */
  close(options?: CloseOptions): Promise<void> {
    // `close` may be used as a listener, whose argument is the name of a signal or an event.
    const timeoutMs = options?.timeoutMs ?? this.#driver.settings.timeoutMs;
    try {
      if (options?.constructor === Object) checkOptions('close', options, ['timeoutMs']);
      checkCall({ timeoutMs });
    } catch (error) {
      return Promise.reject(error);
    }
    this.#closing ??= this.#driver.close(closed(), timeoutMs);
    return this.#closing;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #check(options: CallOptions): void {
    if (this.#driver.stopped !== undefined) throw this.#driver.stopped;
    if (this.#closing !== undefined) throw closed();
    if (options !== NO_OPTIONS) checkCall(options);
  }

  #listenersOf(event: string): Set<(value: never) => void> {
    const listeners = this.#listeners.get(event);
    if (listeners !== undefined) return listeners;
    const events = [...this.#listeners.keys()].join(', ');
    const message = `There is no event ${JSON.stringify(event)}. The events are ${events}; node.failed is a promise.`;
    throw new RaftError('RAFT_MISUSE', message);
  }

  /** In microtasks, so that a listener cannot interrupt Raft by throwing or by calling the node. */
  #emit<Event extends keyof RaftNodeEvents>(event: Event, value: RaftNodeEvents[Event]): void {
    for (const listener of this.#listenersOf(event)) queueMicrotask(() => listener(value as never));
  }

  #emitLeader(): void {
    const { isLeader, leader } = this.#driver;
    const emitted = this.#emitted;
    if (leader !== emitted.leader) this.#emit('leader', (emitted.leader = leader));
    if (isLeader !== emitted.leadership) this.#emit('leadership', (emitted.leadership = isLeader));
  }

  #releaseWarnings(): void {
    const warnings = this.#earlyWarnings ?? [];
    this.#earlyWarnings = undefined;
    for (const message of warnings) this.#warn(message);
  }

  #warn(message: string): void {
    if (this.#earlyWarnings?.push(message)) return;
    const { clock } = this.#driver.settings;
    const nowMs = clock.monotonic();
    for (const [text, atMs] of this.#warnedMs) if (nowMs - atMs >= WARNING_INTERVAL_MS) this.#warnedMs.delete(text);
    if (this.#warnedMs.has(message)) return;
    this.#warnedMs.set(message, nowMs);
    if (this.#listenersOf('warning').size > 0) this.#emit('warning', message);
    else warn(`${this.id}: ${message}`);
  }
}

const closed = (): RaftError => new RaftError('RAFT_CLOSED', 'The node was closed.');

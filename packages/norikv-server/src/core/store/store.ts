import type { Clock, TimerHandle } from 'nori-io';
import type { Gauge, Meter } from 'nori-observe';
import { EXPIRY_LEVEL, SNAPSHOT_PARTS_LEVEL } from '../../domain/cluster/features.js';
import type { GroupConfig } from '../../domain/cluster/group-config.js';
import { GROUP_COUNT_MAX, type GroupId } from '../../domain/cluster/groups.js';
import { keyText } from '../../domain/codec/byte-text.js';
import type { DedupLimits } from '../../domain/dedup/dedup-limits.js';
import { type Command, STEP_FORMAT } from '../../domain/kv/command.js';
import { hasTouch, keysOf } from '../../domain/kv/txn.js';
import { NodeError } from '../../domain/node-error.js';
import { nameOf } from '../../domain/txn/step.js';
import type { PreparedPart, TxnTable } from '../../domain/txn/txn-table.js';
import type { ChangeHistory } from '../../ports/change-history.js';
import type { ClusterTime } from '../../ports/cluster-time.js';
import type { LogHistory } from '../../ports/log-history.js';
import type { Logger } from '../../ports/logger.js';
import type { MetaFile } from '../../ports/meta-file.js';
import type {
  CommittedEntry,
  EntryPosition,
  GroupPosition,
  GroupSnapshot,
  ReplayReport,
  ReplicatedLog,
  StagedGroup,
  StoreStateMachine,
} from '../../ports/replicated-log.js';
import type { ApplyStorage, Storage, StorageHooks } from '../../ports/storage.js';
import { LockedKeyQueue } from '../contention/locked-key-queue.js';
import { Expiries } from '../expiry/expiries.js';
import { ExpiryReclaimer } from '../expiry/expiry-reclaimer.js';
import { GroupTimelines } from '../history/group-timelines.js';
import { HistoryRetention } from '../history/history-retention.js';
import { ReplicaChanges } from '../history/replica-changes.js';
import type { FullDisks } from '../proposals/full-disks.js';
import { OvertakenWrites } from '../proposals/overtaken-writes.js';
import { type ClientProposal, isWithdrawn, type Proposal, proposalBytes } from '../proposals/proposal.js';
import { ProposalQueue, type Proposer } from '../proposals/proposal-queue.js';
import { failRequest, respond } from '../proposals/respond.js';
import { type DecodedEntry, decodeEntry } from '../state-machine/decoded-entry.js';
import { GroupClocks } from '../state-machine/group-clocks.js';
import { type ApplyResult, GroupStateMachine } from '../state-machine/group-state-machine.js';
import { sleepUnref, within } from '../time/waiting.js';
import { ApplyPrefetcher } from './apply-prefetcher.js';
import { DurabilityTracker } from './durability-tracker.js';
import { ReadPath } from './read-path.js';
import { ReplicaDamage } from './replica-damage.js';
import { receiveSnapshot, takeSnapshot } from './snapshot-format.js';
import { WriteScreen } from './write-screen.js';

/**
 * When this much of the log is not in tables yet, the store flushes however small the memtable is. A single group may
 * also keep this much from being truncated. Log that is retained for other nodes or backups does not count.
 */
export const LOG_BYTES_MAX = 1024 * 1024 * 1024;
const MAINTENANCE_INTERVAL_MS = 1_000;
/** Every so many maintenance rounds, the store checks for expired data. */
const RECLAIM_EVERY_ROUNDS = 5;
/** Clocks that are synchronized with a time server differ by much less. */
const AHEAD_WARNING_MS = 5_000;
/** How often a full disk is checked again. */
const RETRY_AFTER_MS = 100;
/** How long a shutdown waits for accepted writes, whose callers are gone by then. Without a quorum they take 10 s. */
const DRAIN_TIMEOUT_MS = 500;

const touches = ({ txn }: Command): boolean => txn !== undefined && hasTouch(txn);

/** The prepared parts that the resolves among these commands name. */
const partsNamedBy = (commands: readonly Command[], { parts }: TxnTable): PreparedPart[] =>
  commands.flatMap(({ step }) => (step?.kind === 'resolve' && parts.get(nameOf(step.attempt))) || []);

/** Follows the changes of the groups' states, for the consistency check. Its methods must not throw. */
export interface StoreObserver {
  /** An entry has been applied. The storage has its writes, and none of a later entry. */
  onEntryApplied(machine: GroupStateMachine): void;
  /** A snapshot has replaced the group's state, or the state has been deleted. */
  onStateReplaced(group: GroupId): void;
}

export interface StoreDependencies {
  readonly log: ReplicatedLog;
  /** Available once the log has started. */
  readonly logHistory: () => LogHistory;
  /** See {@link GroupTimelines}. */
  readonly anchorFile: MetaFile;
  /** Opens the storage with the store's hooks. */
  readonly openStorage: (hooks: StorageHooks) => Promise<Storage>;
  readonly clock: Clock;
  readonly time: ClusterTime;
  readonly meter: Meter;
  readonly logger: Logger;
  /** The feature level that all nodes of the cluster have (domain/cluster/features.ts). */
  readonly level: () => number;
  /** The deduplication limits of new groups. */
  readonly dedupLimits: DedupLimits;
}

/**
 * All data groups of a node, on one Raft log and one LSM tree. A node has one store.
 *
 * The write path:
 *
 *  1. {@link ProposalQueue} admits the write, or fails it without proposing it.
 *  2. `EntryPacker` packs the queued writes of all groups into a batch of log entries and stamps each with its group's
 *     time.
 *  3. The {@link ReplicatedLog} persists and replicates the entries. Each commits once a majority has stored it.
 *  4. Every replica calls {@link Store.applyAll}. On a slow disk, {@link ApplyPrefetcher} first reads the keys that the
 *     entries depend on. The {@link GroupStateMachine} deduplicates, evaluates conditions and writes to the memtable.
 *  5. On the node that proposed the entry, {@link Store.onApplied} responds to the callers.
 *  6. A later flush writes the memtable together with the groups' applied states. {@link DurabilityTracker} then lets
 *     the log be truncated.
 *
 * {@link ReadPath} serves reads. {@link ReplicaDamage} sends the requests for a damaged replica to other nodes.
 * {@link Expiries} proposes the keys that expire, so that watches learn of them. A read or write of a key that a
 * transaction over several groups has locked waits in {@link LockedKeyQueue}.
 *
 * Invariants:
 *
 *  - A write is acknowledged only after it is committed and applied.
 *  - The Raft log is the only write-ahead log. A restart loads each group's durable applied state and replays the log
 *    from there.
 *  - For each group, durable index <= applied index, and the log keeps every entry after the durable index.
 *  - Everything runs on one event loop, and no `await` separates a check from the action that depends on it.
 */
export class Store implements StoreStateMachine {
  readonly damage: ReplicaDamage;
  readonly timelines: GroupTimelines;
  readonly waits: LockedKeyQueue;
  readonly #log: ReplicatedLog;
  readonly #clock: Clock;
  readonly #meter: Meter;
  readonly #logger: Logger;
  readonly #level: () => number;
  readonly #dedupLimits: DedupLimits;
  readonly #groups: (GroupStateMachine | undefined)[] = new Array(GROUP_COUNT_MAX).fill(undefined);
  readonly #durability: DurabilityTracker;
  readonly #clocks: GroupClocks;
  readonly #aheadGauge: Gauge;
  /** The warning about a clock that is behind has been logged. */
  #isClockBehind = false;
  /** The reason for refusing writes that was last logged. */
  #loggedRefusal: string | undefined;
  #storage!: Storage;
  #writes!: ProposalQueue;
  #overtaken!: OvertakenWrites;
  #reads!: ReadPath;
  #prefetcher!: ApplyPrefetcher;
  #reclaimer!: ExpiryReclaimer;
  #expiries!: Expiries;
  #changes!: ReplicaChanges;
  #retention!: HistoryRetention;
  #maintenanceRounds = 0;
  /** Groups whose data is being deleted. What remains of them must not be read. */
  readonly #dropping = new Set<GroupId>();
  /** Groups whose keys may already be those of a snapshot, while their state machine is still the old one. */
  readonly #installing = new Set<GroupId>();
  /** The groups of the entries in which a request has met a lock, by the results of the entry. */
  readonly #lockedIn = new WeakMap<readonly ApplyResult[], GroupId>();
  #maintenance: TimerHandle | undefined;
  observer: StoreObserver | undefined;
  /** Called when an entry that this node proposed has been applied. It must not throw. */
  onProposalApplied: ((requests: readonly Proposal[], results: readonly ApplyResult[]) => void) | undefined;
  /** Called when a group may have got prepared parts or commit records. It must not throw. */
  onTxnState: ((group: GroupId) => void) | undefined;

  private constructor(deps: StoreDependencies) {
    this.damage = new ReplicaDamage(deps.log, deps.clock);
    this.timelines = new GroupTimelines({ ...deps, groups: this });
    this.waits = new LockedKeyQueue({ ...deps, tableOf: this.tableOf });
    this.#log = deps.log;
    this.#clock = deps.clock;
    this.#meter = deps.meter;
    this.#logger = deps.logger;
    this.#level = deps.level;
    this.#dedupLimits = deps.dedupLimits;
    this.#durability = new DurabilityTracker(this.#groups);
    this.#clocks = new GroupClocks(deps.clock, deps.time);
    this.#aheadGauge = deps.meter.gauge('kv_shard_time_ahead_seconds', undefined, {
      help: "How far the time of the most advanced Raft group is ahead of the cluster's time.",
    });
  }

  /**
   * Opens the storage, restores each group from its applied state and replays the log. Closes the storage on failure.
   * @throws NodeError `CORRUPTION`, and the errors of the log and the storage
   */
  static async open(deps: StoreDependencies): Promise<{ store: Store; report: ReplayReport }> {
    const store = new Store(deps);
    const storage = await deps.openStorage(store.#durability);
    const clocks = store.#clocks;
    const { damage } = store;
    const hasOtherReplicas = (group: GroupId): boolean => store.#groups[group]?.hasOtherReplicas === true;
    const hasExpiryEvents = (group: GroupId): boolean => store.#groups[group]?.expiriesSince !== undefined;
    const screen = new WriteScreen({ storage, damage, hasOtherReplicas, hasExpiryEvents });
    // An activated group proves the level, also to a node whose replica of the meta group is cut off.
    const level = (): number => Math.max(deps.level(), store.#expiries.isActive ? EXPIRY_LEVEL : 0);
    const writes = new ProposalQueue({ ...deps, storage, clocks, screen, level });
    store.#storage = storage;
    store.#writes = writes;
    store.#overtaken = new OvertakenWrites({ ...deps, writes, machineOf: (group) => store.settledMachine(group) });
    writes.observer = store.#overtaken;
    store.#reads = new ReadPath({
      ...deps,
      storage,
      writes,
      clocks,
      damage,
      waits: store.waits,
      tableOf: store.tableOf,
    });
    store.#prefetcher = new ApplyPrefetcher(storage);
    const expiries = new Expiries({
      ...deps,
      storage,
      clocks,
      index: storage.expiryIndex,
      maySweep: (group) => store.#maintenance !== undefined && store.leads(group),
      propose: (group, timeMs, sweep) =>
        new Promise((resolve, reject) => {
          const settled = (error: NodeError | undefined): void => (error === undefined ? resolve() : reject(error));
          writes.propose(group, { kind: 'sweep', timeMs, sweep }, settled);
        }),
    });
    store.#expiries = expiries;
    store.#changes = new ReplicaChanges({ ...deps, groups: store, effects: storage.effects, expiries });
    store.#retention = new HistoryRetention({ ...deps, groups: store, effects: storage.effects });
    store.#reclaimer = new ExpiryReclaimer(storage, {
      hasReached: (group, timeMs) => clocks.hasReached(group, timeMs),
      isActive: (group) => store.isActive(group),
      leads: (group) => store.leads(group),
      appliedTimeMs: (group) => store.#groups[group]?.horizonMs ?? 0,
      durableTimeMs: (group) => store.#durability.durableTimeMs(group),
      advanceTime: (group, timeMs, settled) =>
        writes.advanceTime(group, timeMs, Number.POSITIVE_INFINITY, () => {
          expiries.raiseHorizon(group);
          settled();
        }),
    });
    try {
      store.#restore();
      await store.timelines.load();
      const report = await deps.log.start(store);
      store.#scheduleMaintenance();
      return { store, report };
    } catch (error) {
      expiries.stop();
      await store.#storage.close().catch(() => {});
      throw error;
    }
  }

  #restore(): void {
    for (const [group, appliedState] of this.#storage.appliedStates()) {
      let machine: GroupStateMachine;
      try {
        machine = GroupStateMachine.fromAppliedState(group, appliedState);
      } catch (cause) {
        const message =
          `Cannot decode the applied state of Raft group ${group}: ${(cause as Error).message}. ` +
          'It is corrupt or was written by another version.';
        throw new NodeError('CORRUPTION', message, { cause });
      }
      this.#restoreGroup(machine);
      this.#onStateReplaced(group);
    }
  }

  /** The group's state was loaded, replaced or deleted, or an attempt to do so has failed. */
  #onStateReplaced(group: GroupId): void {
    const machine = this.settledMachine(group);
    if (machine !== undefined) this.#expiries.open(machine);
    this.#changes.onStateReplaced(group);
    this.waits.failGroup(group);
    if (machine?.txns.isEmpty === false) this.onTxnState?.(group);
  }

  get storage(): Storage {
    return this.#storage;
  }

  get log(): Pick<ReplicatedLog, 'leaderTerm' | 'mayLead' | 'notLeader'> {
    return this.#log;
  }

  get writes(): Proposer {
    return this.#writes;
  }

  get reads(): ReadPath {
    return this.#reads;
  }

  get history(): ChangeHistory {
    return this.#changes;
  }

  get proposed(): Readonly<ProposalQueue['proposed']> {
    return this.#writes.proposed;
  }

  /** Whether the store is draining or its log has failed, so that it proposes nothing further. */
  get isStopped(): boolean {
    return this.#writes.isStopped;
  }

  /** Why writes are refused now; undefined when they are not. */
  get refusal(): string | undefined {
    return (this.#writes.refusal ?? this.#log.refusal)?.message ?? this.#storage.refusal;
  }

  /**
   * Fails the queued writes and all later ones with `error`, which must state that the write was not applied. Entries
   * that were already proposed still complete, and so do those that reads wait for. Undefined accepts writes again.
   */
  refuseWrites(error: NodeError | undefined): void {
    this.#writes.refuse(error);
    this.onRefusalChanged();
  }

  /** Whether {@link Store.refuseWrites} is in force. */
  get isFenced(): boolean {
    return this.#writes.refusal !== undefined;
  }

  /** Reports this node's full disk through `disks`, and heeds those of the others, until the store closes. */
  useFullDisks(disks: FullDisks): void {
    this.#writes.fullDisks = disks;
    this.#writes.onSpaceChanged();
  }

  /** Whether this node has applied state of the group. */
  isActive(group: GroupId): boolean {
    return this.#groups[group] !== undefined && !this.#dropping.has(group);
  }

  /** The group's state machine, if it describes exactly the keys that the storage has now. */
  settledMachine(group: GroupId): GroupStateMachine | undefined {
    return this.isActive(group) && !this.#installing.has(group) ? this.#groups[group] : undefined;
  }

  /** The group's prepared parts and commit records. Undefined: this node has no state of the group. */
  readonly tableOf = (group: GroupId): TxnTable | undefined => this.#groups[group]?.txns;

  /** Whether this node has never had a replica of the group, so it has neither voted nor stored anything. */
  isBlank(group: GroupId): boolean {
    return this.#groups[group] === undefined && this.#log.isBlank(group);
  }

  /** Whether this node believes that it leads the group. */
  leads(group: GroupId): boolean {
    return this.#log.leaderTerm(group) !== undefined;
  }

  /** Waits briefly for the group to have a leader, and returns the term if that is this node. @throws NodeError */
  async awaitLeadership(group: GroupId): Promise<number> {
    await this.#log.awaitLeader(group);
    const term = this.#log.leaderTerm(group);
    if (term === undefined) throw this.#log.notLeader(group);
    return term;
  }

  /** Whether the group's time has reached `timeMs`. If so, no later entry has an earlier timestamp. */
  hasReached(group: GroupId, timeMs: number): boolean {
    return this.#clocks.hasReached(group, timeMs);
  }

  /** The group's applied time. */
  groupTimeMs(group: GroupId): number {
    return this.#groups[group]?.timeMs ?? 0;
  }

  /** The groups that have applied state on this node, ascending. */
  *activeGroups(): IterableIterator<GroupId> {
    for (const machine of this.#groups) if (machine !== undefined) yield machine.group;
  }

  // --- StoreStateMachine

  position(group: GroupId): GroupPosition | undefined {
    return this.#groups[group];
  }

  /** @param inParts whether the reader understands a snapshot in parts. Default: whether all nodes do */
  snapshot(
    group: GroupId,
    position: GroupPosition & { readonly config: GroupConfig },
    inParts: boolean = this.#level() >= SNAPSHOT_PARTS_LEVEL,
  ): GroupSnapshot {
    const { term, index, config } = position;
    const machine = this.#machineOf(group);
    // A group that has applied nothing yet has no position of its own.
    if (machine.index < index) machine.moveTo(term, index, config);
    const snapshot = takeSnapshot(machine, config, this.#storage, { inParts });
    // The snapshot is read later, when more of its keys may have expired.
    const unpin = this.#durability.pin(group);
    return {
      ...snapshot,
      release: () => {
        unpin();
        snapshot.release();
      },
    };
  }

  snapshotBytes(group: GroupId): number {
    return this.#storage.snapshots.bytesOf(group);
  }

  async stage(group: GroupId, chunks: AsyncIterable<Uint8Array>): Promise<StagedGroup> {
    const { appliedState, received } = await receiveSnapshot(group, chunks, this.#storage).catch((error: unknown) => {
      if (error instanceof NodeError && error.code === 'RESOURCE_EXHAUSTED')
        this.#logger.warn({ group }, error.message);
      throw error;
    });
    return {
      install: async () => {
        const machine = GroupStateMachine.fromAppliedState(group, appliedState);
        this.#installing.add(group);
        this.#expiries.remove(group);
        try {
          await received.install(appliedState);
          this.#restoreGroup(machine);
          this.timelines.onStateReplaced(machine);
        } finally {
          this.#installing.delete(group);
          this.#onStateReplaced(group);
        }
        this.observer?.onStateReplaced(group);
      },
      discard: () => received.discard(),
    };
  }

  #restoreGroup(machine: GroupStateMachine): void {
    this.#overtaken.attach(machine);
    this.#groups[machine.group] = machine;
    this.#clocks.advanceTo(machine.group, machine.timeMs);
    this.#durability.restored(machine);
  }

  async drop(group: GroupId): Promise<void> {
    if (this.#groups[group] === undefined) return;
    this.#dropping.add(group);
    this.#expiries.remove(group);
    this.#reads.groupDropped(group);
    try {
      // Keep the state machine until the keys are gone: a concurrent flush still stores its applied state.
      await this.#storage.snapshots.drop(group);
      this.#groups[group] = undefined;
      this.#durability.forget(group);
      this.observer?.onStateReplaced(group);
    } finally {
      this.#dropping.delete(group);
      this.#onStateReplaced(group);
    }
  }

  durableIndex(group: GroupId): number {
    return this.#durability.durableIndex(group);
  }

  writable(): Promise<void> | undefined {
    return this.#mustWait ? this.#untilWritable() : undefined;
  }

  /**
   * A stall behind a corrupt table ends only with a repair, which needs a started node and sources that are up to date.
   * Applying therefore ignores it, and the node proposes nothing meanwhile. A stall on a full disk is ignored up to a
   * limit, because reads wait for the committed entries.
   */
  get #mustWait(): boolean {
    return this.#storage.stalled && !this.#storage.isStalledByDamage && !this.#storage.mayOverfill;
  }

  /** Keeps waiting after an error, because neither a full disk nor a corrupt table must fail the replica. */
  async #untilWritable(): Promise<void> {
    while (this.#mustWait) {
      try {
        await this.#storage.whenWritable();
      } catch (error) {
        const mayPass = this.#storage.isFull || this.#storage.integrity.damage().length > 0;
        if (this.#writes.isStopped || (this.#mustWait && !mayPass)) throw error;
        await sleepUnref(this.#clock, RETRY_AFTER_MS);
      }
    }
  }

  apply(entry: EntryPosition, data: Uint8Array): readonly ApplyResult[] {
    return this.#apply(decodeEntry(entry, data), this.#storage);
  }

  applyAll(group: GroupId, entries: readonly CommittedEntry[]): readonly unknown[] | Promise<readonly unknown[]> {
    const decoded = entries.map(({ term, index, data }) => decodeEntry({ group, term, index }, data));
    const storage = this.#storage.hasSlowReads
      ? this.#prefetcher.prefetch(group, decoded, this.#expiries.filterOf(group))
      : this.#storage;
    const results: unknown[] = [];
    if (!(storage instanceof Promise) && this.#applyUntilStalled(decoded, storage, results)) return results;
    return this.#applyWhenWritable(decoded, storage, results);
  }

  /**
   * Applies the entries that have no result yet, and returns whether it has reached the end. A touch rewrites a value
   * that its entry does not contain, so a few small entries can fill many memtables.
   */
  #applyUntilStalled(entries: readonly DecodedEntry[], storage: ApplyStorage, results: unknown[]): boolean {
    while (results.length < entries.length) {
      const entry = entries[results.length]!;
      results.push(this.#apply(entry, storage));
      if (entry.format > 2 && entry.commands.some(touches) && this.#mustWait) break;
    }
    return results.length === entries.length;
  }

  async #applyWhenWritable(
    entries: readonly DecodedEntry[],
    prefetch: ApplyStorage | Promise<ApplyStorage>,
    results: unknown[],
  ): Promise<unknown[]> {
    const storage = await prefetch;
    do {
      // Other groups may have filled the memtables meanwhile.
      while (this.#mustWait) await this.#untilWritable();
    } while (!this.#applyUntilStalled(entries, storage, results));
    return results;
  }

  #apply(entry: DecodedEntry, storage: ApplyStorage): readonly ApplyResult[] {
    const { position, timeMs, format, commands } = entry;
    const machine = this.#machineOf(position.group);
    const beforeMs = machine.timeMs;
    const pending = this.#expiries.filterOf(position.group);
    const { hasLocks } = machine.txns;
    const resolving = format >= STEP_FORMAT ? partsNamedBy(commands, machine.txns) : undefined;
    const results = machine.apply(position, timeMs, format, commands, storage, this.#changes, pending);
    this.#clocks.advanceTo(position.group, machine.timeMs);
    if (pending === undefined) this.#expiries.open(machine);
    this.#overtaken.onEntryApplied(machine, commands, results);
    this.timelines.onEntryApplied(machine, beforeMs);
    this.#changes.onEntryApplied(machine, entry);
    this.observer?.onEntryApplied(machine);
    if (resolving !== undefined) {
      for (const part of resolving) this.waits.onUnlocked(position.group, part);
      this.onTxnState?.(position.group);
    }
    const explain = (each: ApplyResult): ApplyResult =>
      each instanceof NodeError ? this.damage.explain(position.group, each) : each;
    const explained = this.damage.of(position.group) === undefined ? results : results.map(explain);
    if (hasLocks && results.includes('locked')) this.#lockedIn.set(explained, position.group);
    return explained;
  }

  advance(group: GroupId, { term, index, config }: GroupPosition & { readonly config: GroupConfig }): void {
    const machine = this.#machineOf(group);
    const hasMoved = index > machine.index;
    machine.moveTo(term, index, config);
    this.#expiries.wake(group);
    if (hasMoved) this.#changes.onMoved(machine);
  }

  onApplied(context: unknown, result: unknown): void {
    const requests = context as readonly Proposal[];
    const results = result as readonly ApplyResult[];
    for (let i = 0; i < requests.length; i++) {
      const each = results[i]!;
      if (each === 'unknown') this.#overtaken.complete(requests[i]!, results);
      else if (each === 'locked') this.writeWhenUnlocked(this.#lockedIn.get(results)!, requests[i] as ClientProposal);
      else respond(requests[i]!, each);
    }
    this.onProposalApplied?.(requests, results);
  }

  /** Queues a write for the log once its keys are unlocked. */
  writeWhenUnlocked(group: GroupId, request: ClientProposal): void {
    if (request.kind === 'prepare') {
      request.onLocked();
      return;
    }
    const { txn } = request;
    this.waits.add({
      group,
      mode: 'write',
      keys: txn === undefined ? [...new Set(request.operations.map(({ key }) => keyText(key)))] : keysOf(txn),
      bytes: proposalBytes(request),
      deadlineMs: request.deadlineMs,
      isCancelled: () => isWithdrawn(request),
      run: () => this.#writes.write(group, request),
      fail: (error) => failRequest(request, error),
    });
  }

  onRefused(context: unknown, error: NodeError): void {
    for (const request of context as readonly Proposal[]) failRequest(request, error);
  }

  onCapacity(): void {
    this.#writes.wake();
  }

  onRefusalChanged(): void {
    const refusal = this.#writes.refusal ?? this.#log.refusal;
    this.#writes.onSpaceChanged();
    if (refusal?.message === this.#loggedRefusal) return;
    this.#loggedRefusal = refusal?.message;
    const atMs = this.#clock.now();
    if (refusal === undefined) {
      this.#meter.event({ type: 'node.writes_resumed', atMs });
      this.#logger.info({}, 'Writes are accepted again');
      return;
    }
    this.#meter.event({ type: 'node.writes_refused', atMs, reason: refusal.message });
    this.#logger.warn({}, `Writes are refused. ${refusal.message}`);
  }

  onLogFailed(error: NodeError): void {
    this.#writes.stop(error);
    this.waits.close();
    this.#expiries.stop();
  }

  #machineOf(group: GroupId): GroupStateMachine {
    let machine = this.#groups[group];
    if (machine === undefined) {
      machine = new GroupStateMachine(group, this.#dedupLimits);
      this.#overtaken.attach(machine);
      this.#groups[group] = machine;
    }
    return machine;
  }

  // --- Maintenance

  #scheduleMaintenance(): void {
    this.#maintenance = this.#clock.setTimer(MAINTENANCE_INTERVAL_MS, () => this.#maintain(), { unref: true });
  }

  #maintain(): void {
    if (this.#writes.isStopped) return;
    this.#clocks.advanceAll();
    this.#reportClockLag();
    if (this.#storage.isFull) this.#log.releaseBallast();
    if (++this.#maintenanceRounds % RECLAIM_EVERY_ROUNDS === 0) this.#reclaimer.run();
    this.#retention.run();
    this.#expiries.run();
    this.timelines.run();
    this.#overtaken.age(this.#groups, MAINTENANCE_INTERVAL_MS);
    const done = () => this.#scheduleMaintenance();
    // A running flush will shorten the log, and a second one behind it would stall writes.
    const isLogTooLong = this.#log.stats().neededBytes > LOG_BYTES_MAX && this.#storage.stats().memtables === 1;
    if (isLogTooLong) this.#storage.flush().then(done, done);
    else done();
  }

  /** A group is ahead if this node's clock was set back, or if another node's clock is or was ahead. */
  #reportClockLag(): void {
    const aheadMs = this.#clocks.aheadMs();
    this.#aheadGauge.set(aheadMs / 1000);
    const isClockBehind = aheadMs > AHEAD_WARNING_MS;
    if (isClockBehind && !this.#isClockBehind) {
      const seconds = Math.round(aheadMs / 1000);
      const message =
        `The time of a Raft group is ${seconds} s ahead of the clock: the clock was set back, or was ahead ` +
        'earlier. Keys with a TTL in that group can expire late. Check the clocks of all nodes';
      this.#logger.warn({ aheadMs: Math.round(aheadMs) }, message);
    }
    this.#isClockBehind = isClockBehind;
  }

  // --- Shutdown

  /** Refuses new writes, and resolves when all accepted writes have completed. */
  drain(): Promise<void> {
    this.#maintenance?.cancel();
    this.#reclaimer.stop();
    this.#expiries.stop();
    this.waits.close();
    return this.#writes.drain();
  }

  /**
   * Drains, optionally flushes, and closes the log and then the storage. A failed flush loses nothing, because the log
   * still has the writes. Its error is returned so that the caller can log it.
   * @param options `timeoutMs` limits the wait for the flush. Default: no limit
   */
  async close(options: { readonly flush: boolean; readonly timeoutMs?: number }): Promise<unknown> {
    await within(this.#clock, DRAIN_TIMEOUT_MS, this.drain());
    const unflushed = options.flush ? await this.#flushWithin(options.timeoutMs) : undefined;
    try {
      await this.#log.close();
    } finally {
      this.#writes.fullDisks?.close();
      this.#reads.close();
      await this.timelines.close();
      await this.#storage.close();
    }
    return unflushed;
  }

  /** Resolves with the error of a flush that has failed or timed out. */
  async #flushWithin(timeoutMs: number | undefined): Promise<unknown> {
    try {
      const flushed = this.#storage.flush().then(() => true);
      const isFlushed = await (timeoutMs === undefined ? flushed : within(this.#clock, timeoutMs, flushed));
      return isFlushed ? undefined : new Error(`Timed out after ${timeoutMs} ms`);
    } catch (error) {
      return error;
    }
  }
}

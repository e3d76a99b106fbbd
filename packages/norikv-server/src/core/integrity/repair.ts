import type { TimerHandle } from 'nori-io';
import { type GroupId, META_GROUP } from '../../domain/cluster/groups.js';
import type { ReplicaIneligibility } from '../../domain/cluster/unfitness.js';
import type { RepairStatus } from '../../ports/integrity.js';
import type { ReplicatedLog } from '../../ports/replicated-log.js';
import type { TableDamage } from '../../ports/storage-integrity.js';
import type { Damage } from '../store/replica-damage.js';
import { inMicrotask, within } from '../time/waiting.js';
import { RepairJob, type RepairJobDependencies } from './repair-job.js';
import { RepairReporter, type RepairReporterDependencies } from './repair-reporter.js';
import { RepairSlots } from './repair-slots.js';

const COPIES_MAX = 4;
/** Halts, stalls and moved replicas are found by polling. The storage reports corruption at once. */
const POLL_INTERVAL_MS = 500;
/** How long a shutdown waits for cancelled copies. An installation on a full disk would never end. */
const CLOSE_TIMEOUT_MS = 1_000;

const DIFFERS = 'It differs from the other replicas.';
const HALTED = 'It cannot apply an entry that needs unreadable data.';
const DIVERGED: Damage = { file: undefined, state: 'diverged', isApplying: () => true };

export interface ReplicaRepairDependencies
  extends Omit<RepairJobDependencies, 'reporter' | 'slots'>,
    RepairReporterDependencies {
  readonly log: ReplicatedLog & { setLeaderEligible(isEligible: boolean, cause: 'storage'): void };
  /** The cluster's time, or the node's own while that is unknown. */
  readonly nowMs: () => number;
}

/**
 * Rebuilds this node's damaged replicas from intact ones on other nodes.
 *
 * One bad block should not cost a node. Discarding the whole replica would also discard its vote and its log, which are
 * intact and count towards the quorum: with bad blocks on two nodes of three, the group would be lost. Skipping the
 * block would bring back overwritten values. So a repair replaces only the replica's keys, while it keeps voting and
 * storing entries.
 *
 * For example, a get on n1 fails a checksum in a table with keys of group 7, at applied index 500. n1 gives up the
 * leadership of that group and redirects its requests. It installs a snapshot from n2 at index 520, and goes on
 * applying its own log from 521.
 *
 *  1. A replica is damaged if the storage has found corruption in its key range, if its apply has halted, or if
 *     {@link ReplicaRepair.rebuild} was called for it.
 *  2. It gets a {@link RepairJob}. From then on the store sends its requests elsewhere (`ReplicaDamage`), and Raft
 *     moves its leadership to an intact replica.
 *  3. The job ends when it has installed a copy, when a Raft snapshot has made that unnecessary, or when the replica
 *     leaves this node. Corruption that is found later starts a new job.
 *
 * While a corrupt table or failing flushes stall the storage, the node proposes no writes, so all its replicas give up
 * leadership.
 *
 * Invariants:
 *
 *  - The store knows of a damaged replica before the read that found the corruption fails.
 *  - A job belongs to one replica ID, and at most one job per group runs at a time.
 *  - Nothing is stored. After a restart, reads, compactions and the scrub find the corruption again.
 */
export class ReplicaRepair {
  readonly #deps: ReplicaRepairDependencies & RepairJobDependencies;
  readonly #jobs = new Map<GroupId, RepairJob>();
  /** The latest run of each group, which may be that of a cancelled job. */
  readonly #runs = new Map<GroupId, Promise<void>>();
  readonly #diverged = new Set<GroupId>();
  /** The groups that Raft has been told to lead elsewhere. */
  #demoted: ReadonlyMap<GroupId, ReplicaIneligibility> = new Map();
  #takesWrites = true;
  #repaired = 0;
  #lastRepairedAtMs: number | undefined;
  #timer: TimerHandle | undefined;
  #isClosed = false;

  constructor(deps: ReplicaRepairDependencies) {
    this.#deps = { ...deps, reporter: new RepairReporter(deps), slots: new RepairSlots(COPIES_MAX) };
    deps.store.storage.integrity.onChange(() => this.#reconcile());
    this.#poll();
  }

  /** Whether the local replica has corrupt data, has halted, or is being rebuilt. */
  isDamaged(group: GroupId): boolean {
    return this.#jobs.has(group) || this.#deps.rebuild.isHalted(group);
  }

  /** Whether the local replica must not be copied: it is damaged, or has diverged. */
  isSuspect(group: GroupId): boolean {
    return this.isDamaged(group) || this.#diverged.has(group);
  }

  /** A diverged replica does not lead, and is not copied. Only {@link ReplicaRepair.rebuild} rebuilds it. */
  setDiverged(group: GroupId, isDiverged: boolean): void {
    if (isDiverged) this.#diverged.add(group);
    else this.#diverged.delete(group);
    this.#publish(group);
    this.#reconcile();
  }

  /**
   * Rebuilds the local replica although no table is corrupt. Does nothing if there is none.
   * @param sources the nodes that may be copied. Default: all that do not know themselves to be damaged or diverged
   */
  rebuild(group: GroupId, sources?: readonly string[]): void {
    const replicaId = this.#localReplicas().get(group);
    if (replicaId === undefined || this.#isClosed) return;
    const job = this.#jobs.get(group) ?? this.#begin(group, replicaId, undefined, DIFFERS);
    job.request = { sources };
    this.#publish(group);
    this.#reconcile();
  }

  status(): RepairStatus {
    const damaged = Array.from(this.#jobs.values(), (job) => job.status()).sort((a, b) => a.group - b.group);
    return { damaged, repaired: this.#repaired, lastRepairedAtMs: this.#lastRepairedAtMs };
  }

  /** Cancels all copies. The replicas stay marked, so that requests are still sent elsewhere. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#timer?.cancel();
    for (const job of this.#jobs.values()) job.cancel();
    await within(this.#deps.clock, CLOSE_TIMEOUT_MS, Promise.all(this.#runs.values()));
  }

  #poll(): void {
    this.#reconcile();
    this.#timer = this.#deps.clock.setTimer(POLL_INTERVAL_MS, () => this.#poll(), { unref: true });
  }

  #localReplicas(): ReadonlyMap<GroupId, number> {
    const replicas = new Map(Array.from(this.#deps.log.localReplicas(), ({ group, replicaId }) => [group, replicaId]));
    replicas.delete(META_GROUP);
    return replicas;
  }

  /** Starts and ends jobs, so that exactly the damaged replicas have one. */
  #reconcile(): void {
    if (this.#isClosed) return;
    const { store, rebuild } = this.#deps;
    const replicas = this.#localReplicas();
    const corrupt = new Map<GroupId, TableDamage>();
    for (const table of store.storage.integrity.damage()) for (const group of table.groups) corrupt.set(group, table);
    for (const [group, job] of this.#jobs) {
      job.file = corrupt.get(group)?.file ?? job.file;
      const isNeeded = corrupt.has(group) || rebuild.isHalted(group) || job.request !== undefined;
      if (replicas.get(group) !== job.replicaId) this.#end(job);
      else if (!isNeeded && !job.isInstalling) this.#complete(job, undefined);
    }
    for (const [group, replicaId] of replicas) {
      if (this.#jobs.has(group)) continue;
      const table = corrupt.get(group);
      if (table !== undefined) this.#begin(group, replicaId, table.file, table.reason);
      else if (rebuild.isHalted(group)) this.#begin(group, replicaId, undefined, HALTED);
    }
    this.#deps.reporter.sample(this.status().damaged);
    // The storage may be calling from within a read or an apply, and Raft must not be reentered.
    inMicrotask(() => this.#updateLeadership());
  }

  #begin(group: GroupId, replicaId: number, file: string | undefined, cause: string): RepairJob {
    const job = new RepairJob(this.#deps, group, replicaId);
    job.file = file;
    this.#jobs.set(group, job);
    this.#publish(group);
    if (!job.isRefill) this.#deps.reporter.damaged(job.status(), cause);
    const run = Promise.resolve(this.#runs.get(group)).then(async () => {
      const source = await job.run();
      if (source === undefined || this.#jobs.get(group) !== job) return;
      this.#complete(job, source);
      this.#reconcile();
    });
    this.#runs.set(group, run);
    return job;
  }

  #complete(job: RepairJob, source: string | undefined): void {
    const { clock, nowMs, reporter } = this.#deps;
    this.#end(job);
    if (job.isRefill) {
      reporter.refilled(job.group);
      return;
    }
    this.#repaired++;
    this.#lastRepairedAtMs = nowMs();
    reporter.repaired(job.group, source, Math.round(clock.monotonic() - job.startedMs));
  }

  #end(job: RepairJob): void {
    job.cancel();
    this.#jobs.delete(job.group);
    this.#publish(job.group);
  }

  #publish(group: GroupId): void {
    const { damage } = this.#deps.store;
    const job = this.#jobs.get(group);
    damage.set(group, job ?? (this.#diverged.has(group) ? DIVERGED : undefined));
    if (this.#diverged.has(group) || job?.request !== undefined) damage.diverged.add(group);
    else damage.diverged.delete(group);
  }

  #updateLeadership(): void {
    if (this.#isClosed) return;
    const { store, log, rebuild, clock, reporter } = this.#deps;
    const demoted = new Map<GroupId, ReplicaIneligibility>();
    // If all replicas are damaged, that ranks none of them lower, and should delay no election.
    for (const [group, { state, request }] of this.#jobs) {
      if (state !== 'no_copy') demoted.set(group, request === undefined ? 'damaged' : 'diverged');
    }
    for (const group of this.#diverged) demoted.set(group, 'diverged');
    for (const group of this.#demoted.keys()) if (!demoted.has(group)) rebuild.setDamaged(group, false);
    for (const [group, reason] of demoted)
      if (this.#demoted.get(group) !== reason) rebuild.setDamaged(group, true, reason);
    this.#demoted = demoted;
    const wasStalled = store.damage.stalledSinceMs !== undefined;
    // While a copy is being installed, the storage reports that as the cause of the stall.
    const isStalled = store.storage.isStalledByDamage || (wasStalled && store.storage.stalled);
    const takesWrites = !isStalled && store.storage.refusal === undefined;
    if (takesWrites !== this.#takesWrites) log.setLeaderEligible(takesWrites, 'storage');
    this.#takesWrites = takesWrites;
    if (isStalled === wasStalled) return;
    store.damage.stalledSinceMs = isStalled ? clock.monotonic() : undefined;
    if (isStalled) reporter.stalled();
  }
}

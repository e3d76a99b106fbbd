import type { Gauge, Meter } from 'nori-observe';
import type { GroupId } from '../../domain/cluster/groups.js';
import { limitsOf, type MemoryLimited } from '../../domain/memory-limits.js';
import { asNodeError } from '../../domain/node-error.js';
import type { Logger } from '../../ports/logger.js';
import type { PendingFilter } from '../state-machine/entry-expiries.js';
import type { GroupStateMachine } from '../state-machine/group-state-machine.js';
import { sleepUnref } from '../time/waiting.js';
import { DueKeys, type DueKeysContext } from './due-keys.js';
import { Sweeper, type SweeperContext } from './sweeper.js';

/** Watches are not synced while a group's sweeps are further behind. */
const LATE_MS = 1_000;
/** Per second. A few renewals do not slow a backlog. */
const BUSY_WRITES_MIN = 20;
const SWEPT_POLL_MS = 5;
const TRIM_INTERVAL_MS = 60_000;
/**
 * A build starts this long before the sweeps need it. A shrunken index keeps twice that time, so keys that are renewed
 * often cost no entries in between.
 */
const BUILD_MARGIN_MS = 600_000;
/** After this many writes with an expiry, an index is checked for its size without waiting for the next trim. */
const SHRINK_WRITES = 10_000;
const BUILD_RETRY_MS = 10_000;

export interface ExpiriesDependencies extends MemoryLimited, Omit<SweeperContext, 'backlog'> {
  readonly meter: Meter;
  readonly logger: Logger;
}

interface Replica {
  readonly machine: GroupStateMachine;
  readonly sweeper: Sweeper;
  readonly dueKeys: DueKeys;
  readonly closed: AbortController;
  /** On the monotonic clock. */
  nextBuildMs: number;
  nextTrimMs: number;
  /** The writes with an expiry since the index was last checked for its size. */
  writes: number;
}

/**
 * Gets the expiry events of a store's groups into their logs (docs/rules.md, 16).
 *
 * Reads need no help to hide an expired key: they compare its expiry with the time. But a watch reads the log, and the
 * passing of time writes nothing there. If each replica reported expiries by its own timer, they would report them at
 * different log positions, and a watch that moves to another replica would miss or repeat an event. So the leader logs
 * the keys that are due, in a command called a *sweep*.
 *
 * For example, `session/1` expires at 12:00:00. The leader finds it in its index, and proposes a sweep that names it.
 * Each replica looks the key up when it applies that entry. If a client has renewed it meanwhile, nothing happens.
 * Otherwise the replica removes it, and records an `expire` change.
 *
 * For each replica that reports expiries, this class has:
 *
 *  - an index by expiry time, which it builds before the sweeps reach a gap, one group at a time and leaders first;
 *  - a {@link Sweeper}, which proposes the due keys while the replica leads;
 *  - the {@link DueKeys}, the keys that expire soon, so that applying a plain put needs no lookup.
 *
 * None of them is replicated. They decide when an event is logged; the state machine decides whether.
 */
export class Expiries {
  readonly #context: ExpiriesDependencies & SweeperContext & DueKeysContext;
  readonly #replicas = new Map<GroupId, Replica>();
  readonly #lagGauge: Gauge;
  #isBuilding = false;
  #isStopped = false;

  constructor(deps: ExpiriesDependencies) {
    const backlog = { nextMs: 0, hasWrites: false, hasOneGroup: false };
    this.#context = { ...deps, backlog, memory: { freeBytes: limitsOf(deps).dueKeyBytes } };
    this.#lagGauge = deps.meter.gauge('kv_expiry_lag_seconds', undefined, {
      help: 'How far expiry events are behind, in the Raft groups that this node leads.',
    });
  }

  /** Takes on a replica if it reports expiries. Call it before the replica applies a further entry. */
  open(machine: GroupStateMachine): void {
    if (machine.expiriesSince === undefined || this.#isStopped || this.#replicas.has(machine.group)) return;
    const { index, clock } = this.#context;
    const sweeper = new Sweeper(machine, this.#context);
    const dueKeys = new DueKeys(machine.group, this.#context);
    const nextTrimMs = clock.monotonic() + TRIM_INTERVAL_MS;
    const replica = { machine, sweeper, dueKeys, closed: new AbortController(), nextBuildMs: 0, nextTrimMs, writes: 0 };
    this.#replicas.set(machine.group, replica);
    index.open(machine.group, (key, expiresAtMs) => {
      dueKeys.onIndexed(key, expiresAtMs);
      sweeper.onIndexed(expiresAtMs);
      replica.writes++;
    });
    this.#refresh(replica);
    void this.#buildAll();
  }

  /** Call it when this node may have become the group's leader. */
  wake(group: GroupId): void {
    this.#replicas.get(group)?.sweeper.schedule();
  }

  /** Call it before the group's keys are replaced or deleted. */
  remove(group: GroupId): void {
    const replica = this.#replicas.get(group);
    this.#replicas.delete(group);
    replica?.closed.abort();
    replica?.sweeper.close();
    replica?.dueKeys.close();
  }

  stop(): void {
    this.#isStopped = true;
    for (const group of this.#replicas.keys()) this.remove(group);
  }

  filterOf(group: GroupId): PendingFilter | undefined {
    return this.#replicas.get(group)?.dueKeys;
  }

  /** See {@link Sweeper.raiseHorizon}. */
  raiseHorizon(group: GroupId): void {
    this.#replicas.get(group)?.sweeper.raiseHorizon();
  }

  /** Only the leader can tell: a follower knows no more than the horizon. */
  isLate(group: GroupId): boolean {
    // Without a confirmed time, any key with an expiry may be overdue.
    return this.#lagMs(group) > (this.#context.clocks.cluster.isConfirmed() ? LATE_MS : Number.NEGATIVE_INFINITY);
  }

  /** On the leader: resolves once the keys that are due now have had their events, or the sweeps are late. */
  async untilSwept(group: GroupId): Promise<void> {
    const { clock, clocks, maySweep } = this.#context;
    const nowMs = clocks.nowMs(group);
    const isPending = (): boolean =>
      (this.#replicas.get(group)?.sweeper.pendingFromMs ?? Number.POSITIVE_INFINITY) <= nowMs;
    while (isPending() && maySweep(group) && !this.isLate(group)) await sleepUnref(clock, SWEPT_POLL_MS);
  }

  #lagMs(group: GroupId): number {
    const replica = this.#replicas.get(group);
    return replica === undefined ? 0 : this.#context.clocks.nowMs(group) - replica.sweeper.pendingFromMs;
  }

  /** To be called about once a second. */
  run(): void {
    const { clock, maySweep, backlog } = this.#context;
    let lagMs = 0;
    let writes = 0;
    for (const [group, replica] of this.#replicas) {
      writes += replica.dueKeys.asked;
      this.#refresh(replica);
      // The storage reports its own failures, and a later round retries.
      replica.sweeper.retryUnreadable().catch(() => {});
      if (clock.monotonic() >= replica.nextTrimMs) this.#trimIndex(replica).catch(() => {});
      else if (replica.writes >= SHRINK_WRITES) this.#shrinkIndex(replica);
      if (maySweep(group)) lagMs = Math.max(lagMs, this.#lagMs(group));
    }
    backlog.hasWrites = writes >= BUSY_WRITES_MIN;
    backlog.hasOneGroup = this.#replicas.size === 1;
    this.#lagGauge.set(lagMs / 1000);
    void this.#buildAll();
  }

  #refresh({ machine, sweeper, dueKeys }: Replica): void {
    dueKeys.refresh(machine.horizonMs, this.#context.clocks.nowMs(machine.group));
    sweeper.schedule();
  }

  async #trimIndex(replica: Replica): Promise<void> {
    const { index, clock } = this.#context;
    const { group, horizonMs } = replica.machine;
    replica.nextTrimMs = clock.monotonic() + TRIM_INTERVAL_MS;
    this.#shrinkIndex(replica);
    await index.trim(group, horizonMs);
  }

  #shrinkIndex(replica: Replica): void {
    const { index, clocks } = this.#context;
    const { group } = replica.machine;
    // A shrink would void the running build, or add to those that wait for it.
    if (this.#isBuilding) return;
    replica.writes = 0;
    index.shrink(group, Math.floor(clocks.nowMs(group)) + 2 * BUILD_MARGIN_MS);
  }

  #needsBuild({ machine, nextBuildMs }: Replica): boolean {
    const { index, clock, clocks } = this.#context;
    const isNeededSoon = index.completeToMs(machine.group) <= clocks.nowMs(machine.group) + BUILD_MARGIN_MS;
    return (isNeededSoon || index.isOutgrown(machine.group)) && clock.monotonic() >= nextBuildMs;
  }

  async #buildAll(): Promise<void> {
    if (this.#isBuilding) return;
    this.#isBuilding = true;
    const { clock, maySweep } = this.#context;
    for (;;) {
      const waiting = [...this.#replicas.values()].filter((replica) => this.#needsBuild(replica));
      const replica = waiting.find(({ machine }) => maySweep(machine.group)) ?? waiting[0];
      if (replica === undefined) break;
      await new Promise<void>((resolve) => clock.nextTurn(resolve));
      await this.#build(replica);
    }
    this.#isBuilding = false;
  }

  async #build(replica: Replica): Promise<void> {
    const { index, clock, logger } = this.#context;
    const { group, horizonMs } = replica.machine;
    const { signal } = replica.closed;
    try {
      signal.throwIfAborted();
      await index.build(group, horizonMs, signal);
      if (!signal.aborted) this.#refresh(replica);
    } catch (error) {
      const message = `Cannot build the expiry index of Raft group ${group}. Its expiry events may wait for a retry`;
      const isNews = !signal.aborted && replica.nextBuildMs === 0;
      if (isNews) logger.warn({ group, reason: asNodeError(error).message }, message);
      replica.nextBuildMs = clock.monotonic() + BUILD_RETRY_MS;
    }
  }
}

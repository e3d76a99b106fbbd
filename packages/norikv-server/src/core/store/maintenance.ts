import type { Clock, TimerHandle } from 'nori-io';
import type { Gauge, Meter } from 'nori-observe';
import type { LogHistory } from '../../ports/log-history.js';
import type { Logger } from '../../ports/logger.js';
import type { ReplicatedLog } from '../../ports/replicated-log.js';
import type { Storage } from '../../ports/storage.js';
import type { GroupTimelines } from '../changes/group-timelines.js';
import { HistoryRetention } from '../changes/history-retention.js';
import type { Expiries } from '../expiry/expiries.js';
import { ExpiryReclaimer } from '../expiry/expiry-reclaimer.js';
import type { ProposalQueue } from '../proposals/proposal-queue.js';
import type { GroupClocks } from '../state-machine/group-clocks.js';
import type { ReplicaTable } from './replica-table.js';

const MAINTENANCE_INTERVAL_MS = 1_000;
/** Every so many maintenance rounds, the store checks for expired data. */
const RECLAIM_EVERY_ROUNDS = 5;
/** Clocks that are synchronized with a time server differ by much less. */
const AHEAD_WARNING_MS = 5_000;

export interface MaintenanceDependencies {
  readonly log: Pick<ReplicatedLog, 'leaderTerm' | 'refusal' | 'releaseBallast'>;
  /** Called in each round while the disk is full. */
  readonly onDiskFull: () => void;
  readonly logHistory: () => LogHistory;
  readonly storage: Storage;
  readonly clock: Clock;
  readonly meter: Meter;
  readonly logger: Logger;
  readonly replicas: ReplicaTable;
  readonly clocks: GroupClocks;
  readonly writes: Pick<ProposalQueue, 'isStopped' | 'advanceTime'>;
  readonly expiries: Pick<Expiries, 'run' | 'raiseHorizon'>;
  readonly timelines: Pick<GroupTimelines, 'run'>;
}

/** A store's periodic work, which runs about once a second from the end of the log's replay. */
export class Maintenance {
  readonly #deps: MaintenanceDependencies;
  readonly #retention: HistoryRetention;
  readonly #reclaimer: ExpiryReclaimer;
  readonly #aheadGauge: Gauge;
  /** The warning about a clock that is behind has been logged. */
  #isClockBehind = false;
  #rounds = 0;
  #timer: TimerHandle | undefined;

  constructor(deps: MaintenanceDependencies) {
    const { log, storage, replicas, clocks, writes, expiries } = deps;
    this.#deps = deps;
    this.#retention = new HistoryRetention({ ...deps, groups: replicas, effects: storage.effects });
    this.#reclaimer = new ExpiryReclaimer(storage, {
      hasReached: (group, timeMs) => clocks.hasReached(group, timeMs),
      isActive: (group) => replicas.isActive(group),
      leads: (group) => log.leaderTerm(group) !== undefined,
      appliedTimeMs: (group) => replicas.get(group)?.horizonMs ?? 0,
      durableTimeMs: (group) => replicas.durability.durableTimeMs(group),
      advanceTime: (group, timeMs, settled) =>
        writes.advanceTime(group, timeMs, Number.POSITIVE_INFINITY, () => {
          expiries.raiseHorizon(group);
          settled();
        }),
    });
    this.#aheadGauge = deps.meter.gauge('kv_shard_time_ahead_seconds', undefined, {
      help: "How far the time of the most advanced Raft group is ahead of the cluster's time.",
    });
  }

  get hasStarted(): boolean {
    return this.#timer !== undefined;
  }

  /** Schedules the next round. */
  start(): void {
    this.#timer = this.#deps.clock.setTimer(MAINTENANCE_INTERVAL_MS, () => this.#run(), { unref: true });
  }

  stop(): void {
    this.#timer?.cancel();
    this.#reclaimer.stop();
  }

  #run(): void {
    const { log, storage, replicas, clocks, writes, expiries, timelines } = this.#deps;
    if (writes.isStopped) return;
    clocks.advanceAll();
    this.#reportClockLag();
    if (storage.isFull || log.refusal !== undefined) {
      // Releasing the ballast also drops the log that flushes have made unnecessary since the disk filled.
      log.releaseBallast();
      this.#deps.onDiskFull();
    }
    if (++this.#rounds % RECLAIM_EVERY_ROUNDS === 0) {
      this.#reclaimer.run();
      this.#ageInheritance();
    }
    this.#retention.run();
    expiries.run();
    timelines.run();
    replicas.ageEvictedOutcomes(MAINTENANCE_INTERVAL_MS);
    this.start();
  }

  /** Only entries end the retention of an inherited table, and one idle group would keep it for the whole node. */
  #ageInheritance(): void {
    const { log, replicas, clocks, writes, clock } = this.#deps;
    if (replicas.durability.inherited === undefined) return;
    for (const group of replicas.activeGroups()) {
      const dueMs = replicas.get(group)!.dedup.inheritanceDueMs;
      if (log.leaderTerm(group) === undefined || !clocks.hasReached(group, dueMs)) continue;
      writes.advanceTime(group, dueMs, clock.monotonic() + MAINTENANCE_INTERVAL_MS, () => {});
    }
  }

  /** A group is ahead if this node's clock was set back, or if another node's clock is or was ahead. */
  #reportClockLag(): void {
    const aheadMs = this.#deps.clocks.aheadMs();
    this.#aheadGauge.set(aheadMs / 1000);
    const isClockBehind = aheadMs > AHEAD_WARNING_MS;
    if (isClockBehind && !this.#isClockBehind) {
      const seconds = Math.round(aheadMs / 1000);
      const message =
        `The time of a Raft group is ${seconds} s ahead of the clock: the clock was set back, or was ahead ` +
        'earlier. Keys with a TTL in that group can expire late. Check the clocks of all nodes';
      this.#deps.logger.warn({ aheadMs: Math.round(aheadMs) }, message);
    }
    this.#isClockBehind = isClockBehind;
  }
}

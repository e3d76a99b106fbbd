import type { Clock } from 'nori-io';
import { GROUP_COUNT_MAX, type GroupId, META_GROUP } from '../../domain/cluster/groups.js';
import type { ClusterTime } from '../../ports/cluster-time.js';

/** A group that is less than this ahead of the clock runs at half speed, so the clock catches up quickly. */
const NEAR_MS = 10_000;
const SPEED_WHEN_NEAR = 0.5;
/** Further ahead, catching up would take too long to be worth stretching every TTL. */
const SPEED_WHEN_FAR = 0.99;

/**
 * The time of each group of a store, for its next entry and for reads.
 *
 * A group's time never decreases. It is the cluster's time, unless the group is ahead of that: a clock was set back, or
 * an earlier leader's was ahead. The group's time then advances with the monotonic clock, somewhat slower than real
 * time, so that keys still expire and the cluster's time eventually catches up.
 */
export class GroupClocks {
  readonly cluster: ClusterTime;
  readonly #clock: Clock;
  /** The earliest time that the next entry of a group may have, and the monotonic time at which that was set. */
  readonly #timesMs = new Float64Array(GROUP_COUNT_MAX);
  readonly #sinceMs = new Float64Array(GROUP_COUNT_MAX);

  constructor(clock: Clock, cluster: ClusterTime) {
    this.#clock = clock;
    this.cluster = cluster;
  }

  /** Sets a lower bound for the timestamps of the group's later entries. */
  advanceTo(group: GroupId, timeMs: number): void {
    const leastMs = this.#timesMs[group]!;
    if (timeMs <= leastMs) return;
    const nowMs = this.cluster.now();
    const monotonicMs = this.#clock.monotonic();
    // A group that is ahead may already have advanced beyond timeMs, and expired keys must not reappear.
    this.#timesMs[group] = leastMs <= nowMs ? timeMs : Math.max(timeMs, this.#at(group, nowMs, monotonicMs));
    this.#sinceMs[group] = monotonicMs;
  }

  /** The time for an entry of the group that is proposed at cluster time `nowMs`. */
  nextEntryTimeMs(group: GroupId, nowMs: number, monotonicMs: number): number {
    const timeMs = this.#at(group, nowMs, monotonicMs);
    this.#timesMs[group] = timeMs;
    this.#sinceMs[group] = monotonicMs;
    return Math.floor(timeMs);
  }

  /** Whether the group's time has reached `timeMs`. */
  hasReached(group: GroupId, timeMs: number): boolean {
    const nowMs = this.cluster.now();
    return timeMs <= nowMs || timeMs <= this.#advance(group, nowMs, this.#clock.monotonic());
  }

  /** The group's time now: the latest time for which `hasReached` holds. */
  nowMs(group: GroupId): number {
    return this.#advance(group, this.cluster.now(), this.#clock.monotonic());
  }

  /** To be called every second. Otherwise the clock would overtake an idle group's last entry and undo its progress. */
  advanceAll(): void {
    const nowMs = this.cluster.now();
    const monotonicMs = this.#clock.monotonic();
    for (let group = META_GROUP; group < GROUP_COUNT_MAX; group++) this.#advance(group, nowMs, monotonicMs);
  }

  /** Returns the group's time, and records it if the group is ahead. */
  #advance(group: GroupId, nowMs: number, monotonicMs: number): number {
    const timeMs = this.#at(group, nowMs, monotonicMs);
    if (timeMs > nowMs) {
      this.#timesMs[group] = timeMs;
      this.#sinceMs[group] = monotonicMs;
    }
    return timeMs;
  }

  #at(group: GroupId, nowMs: number, monotonicMs: number): number {
    const leastMs = this.#timesMs[group]!;
    return leastMs <= nowMs ? nowMs : leastMs + (monotonicMs - this.#sinceMs[group]!) * speed(leastMs - nowMs);
  }

  /** How far the most advanced group is ahead of the cluster's time; 0 while that is unknown. */
  aheadMs(): number {
    if (!this.cluster.isConfirmed()) return 0;
    let greatestMs = 0;
    for (const timeMs of this.#timesMs) if (timeMs > greatestMs) greatestMs = timeMs;
    return Math.max(0, greatestMs - this.cluster.now());
  }
}

const speed = (aheadMs: number): number => (aheadMs < NEAR_MS ? SPEED_WHEN_NEAR : SPEED_WHEN_FAR);

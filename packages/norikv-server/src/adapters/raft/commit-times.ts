import type { Clock } from 'nori-io';
import { GROUP_COUNT_MAX, type GroupId } from '../../domain/cluster/groups.js';

/** Without a backlog, one in so many entries is timed. */
const ENTRIES_PER_SAMPLE = 256;
/** How much longer than two unloaded commits one may take, before the group has less in flight. */
const QUEUEING_MS = 100;
const POOL_PART_MIN = 1 / 4;
/** The least time rises by this factor with each sample, so that it follows a link or disk that has become slower. */
const LEAST_DRIFT = 1.05;

/**
 * Measures how long a group's entries take to commit, one entry at a time.
 *
 * No write can overtake those in flight. A long link needs many of them, but on a slow machine they only queue. So a
 * group whose commits take much longer than its fastest ones may use only a part of the pool of `InFlightBudget`.
 */
export class CommitTimes {
  readonly #clock: Clock;
  readonly #lastMs = new Float64Array(GROUP_COUNT_MAX);
  readonly #leastMs = new Float64Array(GROUP_COUNT_MAX).fill(Number.POSITIVE_INFINITY);
  readonly #poolParts = new Float64Array(GROUP_COUNT_MAX).fill(1);
  readonly #entriesToSkip = new Uint16Array(GROUP_COUNT_MAX);
  readonly #timed = new Map<GroupId, { readonly entry: object; readonly sinceMs: number }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The latest time, or 0. Asking for it has the next entry timed. */
  of(group: GroupId): number {
    this.#entriesToSkip[group] = 0;
    return this.#lastMs[group]!;
  }

  poolPartOf(group: GroupId): number {
    return this.#poolParts[group]!;
  }

  onProposed(group: GroupId, entry: object): void {
    if (this.#entriesToSkip[group]! > 0) this.#entriesToSkip[group]!--;
    else if (!this.#timed.has(group)) {
      this.#entriesToSkip[group] = ENTRIES_PER_SAMPLE;
      this.#timed.set(group, { entry, sinceMs: this.#clock.monotonic() });
    }
  }

  /** @param isApplied false if the entry has failed, which says nothing about the time of a commit */
  onDone(group: GroupId, entry: object, isApplied: boolean): void {
    const timed = this.#timed.size === 0 ? undefined : this.#timed.get(group);
    if (timed?.entry !== entry) return;
    this.#timed.delete(group);
    if (!isApplied) return;
    const elapsedMs = Math.max(1, this.#clock.monotonic() - timed.sinceMs);
    this.#lastMs[group] = elapsedMs;
    this.#leastMs[group] = Math.min(elapsedMs, this.#leastMs[group]! * LEAST_DRIFT);
    const factor = Math.sqrt((2 * this.#leastMs[group]! + QUEUEING_MS) / elapsedMs);
    this.#poolParts[group] = Math.min(1, Math.max(POOL_PART_MIN, this.#poolParts[group]! * factor));
  }
}

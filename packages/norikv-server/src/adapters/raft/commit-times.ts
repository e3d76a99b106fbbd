import type { Clock } from 'nori-io';
import { GROUP_COUNT_MAX, type GroupId } from '../../domain/cluster/groups.js';

/** Measures how long a group's entries take to commit. It times one entry at a time, and only after being asked. */
export class CommitTimes {
  readonly #clock: Clock;
  readonly #lastMs = new Float64Array(GROUP_COUNT_MAX);
  readonly #isWanted = new Uint8Array(GROUP_COUNT_MAX);
  readonly #timed = new Map<GroupId, { readonly entry: object; readonly sinceMs: number }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** 0 until an entry has been timed. */
  of(group: GroupId): number {
    this.#isWanted[group] = 1;
    return this.#lastMs[group]!;
  }

  onProposed(group: GroupId, entry: object): void {
    if (this.#isWanted[group] === 0 || this.#timed.has(group)) return;
    this.#isWanted[group] = 0;
    this.#timed.set(group, { entry, sinceMs: this.#clock.monotonic() });
  }

  onDone(group: GroupId, entry: object): void {
    const timed = this.#timed.size === 0 ? undefined : this.#timed.get(group);
    if (timed?.entry !== entry) return;
    this.#timed.delete(group);
    this.#lastMs[group] = this.#clock.monotonic() - timed.sinceMs;
  }
}

import type { GroupId } from '../../domain/cluster/groups.js';

/** Skipping this many keys costs about as much as a time entry for each group, and a flush. */
const ENTRIES_MIN = 200_000;

/** Collects the expired keys that scans skip, and that compaction cannot drop yet. */
export class SkippedExpiries {
  #latestMs = new Map<GroupId, number>();
  #entries = 0;

  add(group: GroupId, expiresAtMs: number, entries: number): void {
    this.#entries += entries;
    this.#latestMs.set(group, Math.max(expiresAtMs, this.#latestMs.get(group) ?? 0));
  }

  /** See `Storage.takeSkippedExpiries`. */
  take(): Iterable<readonly [GroupId, number]> {
    if (this.#entries < ENTRIES_MIN) return [];
    const taken = this.#latestMs;
    this.#latestMs = new Map();
    this.#entries = 0;
    return taken;
  }
}

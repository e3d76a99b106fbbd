// The log of one replica in a transcript. As in etcd's harness, it has two snapshots: the one that the log starts from,
// and the state machine's latest state, which is sent to followers that are too far behind.
import { MemoryStorage } from '../../src/core/memory-storage.js';
import type { Entry, Snapshot } from '../../src/types.js';

export class HistoryStorage extends MemoryStorage {
  /** The state after each applied entry. The first is the initial state. */
  readonly history: Snapshot[];

  /** @param start index 0: nothing */
  constructor(start: Snapshot) {
    super();
    this.history = [start];
    if (start.index > 0) this.applySnapshot(start);
  }

  override snapshot(): Snapshot {
    return this.history.at(-1)!;
  }

  /** Replaces the whole log. Returns etcd's error text when the snapshot is older than the one the log began with. */
  install(snapshot: Snapshot): string | undefined {
    const base = super.snapshot();
    if (base !== undefined && base.index >= snapshot.index) {
      return 'requested index is older than the existing snapshot';
    }
    this.applySnapshot(snapshot);
    return undefined;
  }

  override append(entries: readonly Entry[]): void {
    super.append(entries.filter(({ index }) => index >= this.firstIndex()));
  }

  /** Compacts the log up to `index`. Returns etcd's error text if those entries are already compacted. */
  forget(index: number): string | undefined {
    if (index < this.firstIndex()) return 'requested index is unavailable due to compaction';
    this.compact(index);
    return undefined;
  }
}

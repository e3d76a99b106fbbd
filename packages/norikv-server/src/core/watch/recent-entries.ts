import type { GroupId } from '../../domain/cluster/groups.js';
import { positionOf, type TimedPosition } from '../../domain/kv/timed-position.js';
import type { ChangedEntry } from '../../domain/peer-calls/read-changes.js';

const BYTES_MAX = 8 * 1024 * 1024;
/** The heap that a decoded entry or change takes besides its bytes. */
const OBJECT_BYTES = 256;

const memoryOf = (entry: ChangedEntry): number => entry.bytes + OBJECT_BYTES * (1 + entry.changes.length);

/** The entries of one group after `start`, up to and including `end`. */
export interface EntryWindow {
  start: TimedPosition;
  end: TimedPosition;
  readonly entries: ChangedEntry[];
  bytes: number;
  /** The index of `end` at the last {@link RecentEntries.age}. */
  agedIndex: number;
}

/** The offset of the first entry after `index`. */
export const offsetAfter = (entries: readonly ChangedEntry[], index: number): number => {
  let low = 0;
  let high = entries.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (entries[middle]!.index > index) high = middle;
    else low = middle + 1;
  }
  return low;
};

/** The latest decoded entries of some groups, within one memory limit. Dropping entries moves a window's start. */
export class RecentEntries {
  readonly #windows = new Map<GroupId, EntryWindow>();
  #bytes = 0;

  get windows(): ReadonlyMap<GroupId, Readonly<EntryWindow>> {
    return this.#windows;
  }

  open(group: GroupId, position: TimedPosition): void {
    this.#windows.set(group, { start: position, end: position, entries: [], bytes: 0, agedIndex: position.index });
  }

  /** Extends an open window to `end`. */
  append(group: GroupId, entries: readonly ChangedEntry[], end: TimedPosition): void {
    const window = this.#windows.get(group)!;
    for (const entry of entries) {
      window.entries.push(entry);
      this.#count(window, memoryOf(entry));
    }
    window.end = positionOf(end);
    while (this.#bytes > BYTES_MAX) {
      const largest = this.#windows.values().reduce((a, b) => (b.bytes > a.bytes ? b : a));
      this.#drop(largest, Math.ceil(largest.entries.length / 2));
    }
  }

  /** Drops the entries that were already there at the previous call. */
  age(): void {
    for (const window of this.#windows.values()) {
      this.#drop(window, offsetAfter(window.entries, window.agedIndex));
      window.agedIndex = window.end.index;
    }
  }

  close(group: GroupId): void {
    const window = this.#windows.get(group);
    if (window !== undefined) this.#drop(window, window.entries.length);
    this.#windows.delete(group);
  }

  #drop(window: EntryWindow, count: number): void {
    if (count === 0) return;
    window.start = positionOf(window.entries[count - 1]!);
    for (const entry of window.entries.splice(0, count)) this.#count(window, -memoryOf(entry));
  }

  #count(window: EntryWindow, bytes: number): void {
    window.bytes += bytes;
    this.#bytes += bytes;
  }
}

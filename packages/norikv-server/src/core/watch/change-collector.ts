import { positionOf, type TimedPosition } from '../../domain/kv/timed-position.js';
import { type ChangedEntry, type ChangeFilter, sizeOfChanges } from '../../domain/peer-calls/read-changes.js';
import type { Change } from '../../domain/watch/change.js';
import type { PartMerge } from './part-merge.js';
import { offsetAfter } from './recent-entries.js';

export interface CollectorOptions {
  /** Decides which entries wait, and where a part is delivered. Without it, all parts are selected. */
  readonly merge?: PartMerge | undefined;
  /** A group gets no further entry once it has this many bytes. */
  readonly groupBytesMax?: number | undefined;
}

const hasPart = ({ part }: Change): boolean => part !== undefined;

/** Selects the changes of one response from the entries of any number of groups. It never splits an entry. */
export class ChangeCollector {
  readonly #filter: ChangeFilter;
  readonly #bytesMax: number;
  readonly #merge: PartMerge | undefined;
  readonly groupBytesMax: number;
  /** By the list of a group's selected entries. Undefined if groups have no limit. */
  readonly #groupBytes: Map<readonly ChangedEntry[], number> | undefined;
  /** The size of the selected changes. */
  bytes = 0;
  /** An entry did not fit. */
  isFull = false;

  /** @param bytesMax the first entry is selected whatever its size */
  constructor(filter: ChangeFilter, bytesMax: number, { merge, groupBytesMax }: CollectorOptions = {}) {
    this.#filter = filter;
    this.#bytesMax = bytesMax;
    this.#merge = merge;
    this.groupBytesMax = groupBytesMax ?? Number.POSITIVE_INFINITY;
    this.#groupBytes = groupBytesMax === undefined ? undefined : new Map();
  }

  /** Whether the group with these selected entries may get more. */
  hasRoom(selected: readonly ChangedEntry[]): boolean {
    return !this.isFull && (this.#groupBytes?.get(selected) ?? 0) < this.groupBytesMax;
  }

  /**
   * Adds the entries after a position to `selected`, each with only its matching changes.
   * @param entries all entries with matching changes between `after` and `end`, and any others up to `end`
   * @returns the position up to which `selected` is complete
   */
  collect(
    entries: readonly ChangedEntry[],
    after: TimedPosition,
    end: TimedPosition,
    selected: ChangedEntry[],
  ): TimedPosition {
    if (end.index < after.index) return after;
    const { ranges, parts } = this.#filter;
    const merge = this.#merge;
    const first = offsetAfter(entries, after.index);
    const before = (at: number): TimedPosition => (at === first ? after : positionOf(entries[at - 1]!));
    for (let at = first; at < entries.length; at++) {
      const entry = entries[at]!;
      let changes = entry.changes.filter(({ key, part }) => (parts || !part?.isCopy) && ranges.has(key));
      const previous = parts && changes.some(hasPart) ? (entry.previous ?? before(at)) : undefined;
      if (merge !== undefined && previous !== undefined) {
        // Another group may wait for a prepare that precedes this entry, and that has no changes of its own.
        if (merge.mustWait(changes)) return previous.index > after.index ? previous : after;
        changes = changes.filter((change) => merge.delivers(change));
      }
      if (changes.length === 0) continue;
      const bytes = sizeOfChanges(changes);
      if (this.bytes > 0 && this.bytes + bytes > this.#bytesMax) {
        this.isFull = true;
        return before(at);
      }
      this.bytes += bytes;
      const isUnchanged = changes.length === entry.changes.length && previous === entry.previous;
      selected.push(isUnchanged ? entry : { ...entry, changes, previous });
      this.#groupBytes?.set(selected, (this.#groupBytes.get(selected) ?? 0) + bytes);
      if (!this.hasRoom(selected)) return positionOf(entry);
    }
    return end;
  }
}

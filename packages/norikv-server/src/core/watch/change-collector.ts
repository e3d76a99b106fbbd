import { positionOf, type TimedPosition } from '../../domain/kv/timed-position.js';
import { type ChangedEntry, type ChangeFilter, sizeOfChanges } from '../../domain/peer-calls/read-changes.js';
import type { Change } from '../../domain/watch/change.js';
import type { PartMerge } from './part-merge.js';
import { offsetAfter } from './recent-entries.js';

const hasPart = ({ part }: Change): boolean => part !== undefined;

/** Selects the changes of one response from the entries of any number of groups. It never splits an entry. */
export class ChangeCollector {
  readonly #filter: ChangeFilter;
  readonly #bytesMax: number;
  readonly #merge: PartMerge | undefined;
  /** The value of `bytes` from which the current group gets no further entry. */
  #groupEnd = Number.POSITIVE_INFINITY;
  /** The size of the selected changes. */
  bytes = 0;
  /** An entry did not fit. */
  isFull = false;

  /**
   * @param bytesMax the first entry is selected whatever its size
   * @param merge decides which entries wait, and where a part is delivered. Without it, all parts are selected
   */
  constructor(filter: ChangeFilter, bytesMax: number, merge?: PartMerge) {
    this.#filter = filter;
    this.#bytesMax = bytesMax;
    this.#merge = merge;
  }

  /** Whether the current group may get more. */
  get hasRoom(): boolean {
    return !this.isFull && this.bytes < this.#groupEnd;
  }

  /** Infinite unless the group is limited. */
  get groupRoom(): number {
    return this.#groupEnd - this.bytes;
  }

  /** Limits the next group to a fraction of the room that is left, but to at least one entry. */
  limitGroup(fraction: number): void {
    this.#groupEnd = this.bytes + Math.max(1, Math.ceil(fraction * (this.#bytesMax - this.bytes)));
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
      if (!this.hasRoom) return positionOf(entry);
    }
    return end;
  }
}

import { positionOf, type TimedPosition } from '../../domain/kv/timed-position.js';
import { type ChangedEntry, type ChangeFilter, sizeOfChanges } from '../../domain/peer-calls/read-changes.js';
import { offsetAfter } from './recent-entries.js';

/** Selects the changes of one response from the entries of any number of groups. It never splits an entry. */
export class ChangeCollector {
  readonly #filter: ChangeFilter;
  readonly #bytesMax: number;
  /** The size of the selected changes. */
  bytes = 0;
  /** An entry did not fit. */
  isFull = false;

  /** @param bytesMax the first entry is selected whatever its size */
  constructor(filter: ChangeFilter, bytesMax: number) {
    this.#filter = filter;
    this.#bytesMax = bytesMax;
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
    const { ranges, expiries } = this.#filter;
    const first = offsetAfter(entries, after.index);
    for (let at = first; at < entries.length; at++) {
      const entry = entries[at]!;
      const changes = entry.changes.filter(({ kind, key }) => (expiries || kind !== 'expire') && ranges.has(key));
      if (changes.length === 0) continue;
      const bytes = sizeOfChanges(changes);
      if (this.bytes > 0 && this.bytes + bytes > this.#bytesMax) {
        this.isFull = true;
        return at === first ? after : positionOf(entries[at - 1]!);
      }
      this.bytes += bytes;
      selected.push(changes.length === entry.changes.length ? entry : { ...entry, changes });
    }
    return end;
  }
}

// Finds in a log entry, without applying it, the keys and ranges in which applications may have deleted absent keys.
// A watch lacks those deletes.
import { decodeEntry } from '../../core/state-machine/decoded-entry.js';
import type { GroupId } from '../../domain/cluster/groups.js';
import { keyText } from '../../domain/codec/byte-text.js';
import type { KeyRange } from '../../domain/kv/scan-range.js';
import { absoluteExpiryOf } from '../../domain/kv/txn.js';
import type { EntryRun } from '../repository/backup.js';
import { partitionPoint } from './logged-ranges.js';
import { isUndo, markOf } from './undo-mark.js';

export function* deletesIn(
  group: GroupId,
  { term, index, data }: EntryRun['entries'][number],
  prefix: Uint8Array,
): Generator<Uint8Array | KeyRange, void> {
  if (data.length === 0) return;
  for (const command of decodeEntry({ group, term, index }, data).commands) {
    if (command.range !== undefined) yield command.range;
    if (isUndo(markOf(command))) continue;
    for (const write of command.txn?.writes ?? command.operations.filter(({ ifVersion }) => !ifVersion)) {
      const { key } = write;
      // A put whose absolute expiry has passed is a delete.
      const mayDelete = write.kind === 'delete' || absoluteExpiryOf(write) !== undefined;
      if (mayDelete && Buffer.compare(key.subarray(0, prefix.length), prefix) === 0) yield key;
    }
  }
}

/** Sorts after every key, whose text has only bytes. */
const AFTER_ALL = '\u0100';

/** The union of some ranges. */
export class RangeUnion {
  /** The starts and ends of disjoint ranges, ascending. */
  readonly #bounds: string[] = [];

  add({ start, end }: KeyRange): void {
    const bounds = [keyText(start), end.length > 0 ? keyText(end) : AFTER_ALL];
    const places = bounds.map((bound) => this.#countUpTo(bound));
    // A bound within a known range is replaced by that range's.
    this.#bounds.splice(places[0]!, places[1]! - places[0]!, ...bounds.filter((_, at) => places[at]! % 2 === 0));
  }

  has(key: Uint8Array): boolean {
    return this.#countUpTo(keyText(key)) % 2 === 1;
  }

  #countUpTo(text: string): number {
    return partitionPoint(this.#bounds, (bound) => bound <= text);
  }
}

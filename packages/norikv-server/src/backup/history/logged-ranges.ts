import type { GroupId } from '../../domain/cluster/groups.js';
import { keyText } from '../../domain/codec/byte-text.js';
import type { KeyRange } from '../../domain/kv/scan-range.js';
import type { ExternalSort } from './external-sort.js';
import type { EventContext } from './key-event.js';

/** Stands for the only group of a cluster, which has every key. */
export const ONLY_GROUP = 0;

/** A range record. Its `ranges` is its own number, from 0. */
export interface LoggedRange extends EventContext {
  readonly group: GroupId | typeof ONLY_GROUP;
}

/** Finds the last record that covers the current key, among those with a number below `end`. */
export type RangeFinder = (end: number) => LoggedRange | undefined;

/**
 * The range records of a replay (docs/rules.md, 33). Each counts as a delete of the absent keys in its range.
 *
 * An event for each record and key would take too long. So the bounds of the records are sorted on disk like the keys,
 * and a sweep over both keeps only the records that cover the current key.
 */
export class LoggedRanges {
  count = 0;
  readonly #bounds: ExternalSort;

  constructor(bounds: ExternalSort) {
    this.#bounds = bounds;
  }

  add({ start, end }: KeyRange, record: LoggedRange): void {
    const data = Buffer.from(JSON.stringify(record));
    this.#bounds.add(start, data);
    if (end.length > 0) this.#bounds.add(end, data);
    this.count++;
  }

  /**
   * @param counts selects the records
   * @returns a function to call with ascending keys. Each call ends the use of the previous one's result.
   */
  sweep(
    counts: (record: LoggedRange) => boolean,
    groupOf: (key: Uint8Array) => GroupId,
  ): (key: Uint8Array) => RangeFinder | undefined {
    const bounds = this.#bounds.sorted();
    let next = bounds.next().value;
    /** By group, in the order of their numbers. */
    const covering = new Map<number, LoggedRange[]>();
    return (key) => {
      for (const text = keyText(key); next !== undefined && next.text <= text; next = bounds.next().value) {
        const record = JSON.parse(Buffer.from(next.data).toString()) as LoggedRange;
        if (!counts(record)) continue;
        const records = covering.getOrInsert(record.group, []);
        const at = countBelow(records, record.ranges);
        // A record's second bound is its end.
        if (records[at]?.ranges === record.ranges) records.splice(at, 1);
        else records.splice(at, 0, record);
        if (records.length === 0) covering.delete(record.group);
      }
      if (covering.size === 0) return undefined;
      const [own, beforeSplit] = [groupOf(key), ONLY_GROUP].map((group) => covering.get(group) ?? []);
      return (end) => own![countBelow(own!, end) - 1] ?? beforeSplit![countBelow(beforeSplit!, end) - 1];
    };
  }
}

const countBelow = (records: readonly LoggedRange[], end: number): number =>
  partitionPoint(records, ({ ranges }) => ranges < end);

/** The number of items that pass a test, all of which precede the others. */
export const partitionPoint = <T>(items: readonly T[], isBefore: (item: T) => boolean): number => {
  let low = 0;
  for (let high = items.length; low < high;) {
    const middle = (low + high) >> 1;
    if (isBefore(items[middle]!)) low = middle + 1;
    else high = middle;
  }
  return low;
};

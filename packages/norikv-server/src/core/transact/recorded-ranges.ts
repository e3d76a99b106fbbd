import type { GroupId } from '../../domain/cluster/groups.js';
import type { KeyRange } from '../../domain/kv/scan-range.js';
import type { GroupsRange } from '../../ports/view-calls.js';
import { isEmptyRange } from '../scan/covered-range.js';

/** Beyond this many records of a group, the two oldest become one that covers all keys. That only adds conflicts. */
const RECORDS_MAX = 256;
const ALL_KEYS: KeyRange = { start: new Uint8Array(0), end: new Uint8Array(0) };

interface Recorded extends KeyRange {
  /** The serial number of the last baseline before the record was applied. */
  readonly serial: number;
}

const overlap = (a: KeyRange, b: KeyRange): boolean =>
  !isEmptyRange({ start: a.start, end: b.end }) && !isEmptyRange({ start: b.start, end: a.end });

/**
 * The range records that this member has recently applied. A range delete stores nothing for the keys that are absent,
 * yet it must reject the commit of an undo that is about to restore one (docs/rules.md, 33).
 */
export class RecordedRanges {
  /** Oldest first. */
  readonly #byGroup = new Map<GroupId, Recorded[]>();

  add(group: GroupId, { start, end }: KeyRange, serial: number): void {
    const records = this.#byGroup.getOrInsert(group, []);
    // Views would keep the whole log entry in memory.
    records.push({ start: new Uint8Array(start), end: new Uint8Array(end), serial });
    if (records.length > RECORDS_MAX) records.splice(0, 2, { ...ALL_KEYS, serial: records[1]!.serial });
  }

  /** Whether a record since the baseline with this serial number overlaps the range. */
  overlaps(range: GroupsRange, serial: number): boolean {
    const isLater = (record: Recorded): boolean => record.serial >= serial && overlap(record, range);
    return this.#byGroup.size > 0 && range.groups.some((group) => this.#byGroup.get(group)?.some(isLater));
  }

  clear(): void {
    this.#byGroup.clear();
  }
}

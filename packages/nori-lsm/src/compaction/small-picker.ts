// Picks compactions that merge neighbouring small tables. Small flushes of ascending keys overlap nothing, so they are
// moved down as they are, and no other compaction ever reaches them.
//
// No input has more than half of a merge's bytes. So each rewrite at least doubles the table that holds an entry, and
// the rewrites end once that is no longer small. The flush of a full memtable is never small.
import { compareKeys } from '../base/bytes.js';
import { keyspaceOf } from '../base/key-codec.js';
import { LAST_LEVEL, LEVELS } from '../base/limits.js';
import type { Version } from '../manifest/version.js';
import type { Table } from '../table/table.js';
import { bytesOf, type Compaction, keyRange } from './compaction.js';

/** A table is small below both of these fractions. */
const TABLE_SHARE = 1 / 8;
const MEMTABLE_SHARE = 1 / 32;
/** The number of tables in one merge. */
const TABLES_MIN = 8;
const TABLES_MAX = 256;

export interface SmallTableView {
  readonly version: Version;
  readonly shape: { readonly tableBytes: number; readonly memtableBytes: number; readonly compactionBytesMax: number };
  /** See `TaskSettings`. */
  readonly hasMappedKeys: boolean;
  readonly splitKey: Uint8Array | undefined;
  readonly isBlocked: (table: Table) => boolean;
}

export const pickSmall = (view: SmallTableView): Compaction | undefined => {
  for (let level = LAST_LEVEL; level > 0; level--) {
    const tables = view.version.tablesIn(level);
    for (let first = 0; first + TABLES_MIN <= tables.length; first++) {
      const count = mergeableFrom(view, level, first);
      if (count < TABLES_MIN) continue;
      const upper = tables.slice(first, first + count);
      return { reason: 'small', kind: 'merge', level, outputLevel: level, upper, lower: [] };
    }
  }
  return undefined;
};

/** The most tables from `first` on that can be merged. */
const mergeableFrom = (view: SmallTableView, level: number, first: number): number => {
  const { version, shape, isBlocked } = view;
  const tables = version.tablesIn(level);
  const smallBytes = Math.min(TABLE_SHARE * shape.tableBytes, MEMTABLE_SHARE * shape.memtableBytes);
  let best = 0;
  let bytes = 0;
  let largest = 0;
  for (let count = 1; count <= TABLES_MAX && first + count <= tables.length; count++) {
    const table = tables[first + count - 1]!;
    const { uncompressedBytes } = table;
    bytes += uncompressedBytes;
    largest = Math.max(largest, uncompressedBytes);
    if (uncompressedBytes >= smallBytes || bytes > shape.tableBytes || table.isDamaged || isBlocked(table)) break;
    const span = keyRange([tables[first]!, table]);
    // The output also covers the gaps between its inputs, and must not make a later compaction too large.
    if (isSplitBetween(view, ...span) || overlapBelow(version, level, ...span) > shape.compactionBytesMax) break;
    if (largest <= bytes / 2) best = count;
  }
  return best;
};

/** True if `OutputWriter` may end a table between two keys, however small it is. */
const isSplitBetween = ({ hasMappedKeys, splitKey }: SmallTableView, a: Uint8Array, b: Uint8Array): boolean =>
  (splitKey !== undefined && compareKeys(a, splitKey) <= 0 && compareKeys(splitKey, b) < 0) ||
  (hasMappedKeys && keyspaceOf(a, 0, a.length) !== keyspaceOf(b, 0, b.length));

/** The overlapping bytes of the first deeper level that has any. */
const overlapBelow = (version: Version, level: number, smallest: Uint8Array, largest: Uint8Array): number => {
  for (let below = level + 1; below < LEVELS; below++) {
    const bytes = bytesOf(version.overlapping(below, smallest, largest));
    if (bytes > 0) return bytes;
  }
  return 0;
};

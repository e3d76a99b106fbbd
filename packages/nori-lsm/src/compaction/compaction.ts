// Builds a valid `Compaction` from input tables chosen by a picker or a manual compaction.
import { mustHold } from 'nori-observe/invariants';
import { compareKeys } from '../base/bytes.js';
import { LAST_LEVEL, LEVELS } from '../base/limits.js';
import type { Version } from '../manifest/version.js';
import type { Table } from '../table/table.js';

/** Why a compaction runs. */
export type CompactionReason =
  | 'size'
  | 'l0'
  | 'intra-l0'
  | 'split'
  | 'reads'
  | 'drain'
  | 'tombstones'
  | 'hidden'
  | 'skips'
  | 'small'
  | 'ranges'
  | 'expired'
  | 'damage'
  | 'encryption'
  | 'manual';

/** An inclusive key range. */
export type KeySpan = readonly [smallest: Uint8Array, largest: Uint8Array];

/** One compaction: its inputs and output level. Tables are rewritten in place if both levels are the same. */
export interface Compaction {
  readonly reason: CompactionReason;
  /**
   * - `merge`: reads, filters and rewrites the entries.
   * - `move`: a trivial move. The tables change level in the manifest.
   * - `drop`: a delete-only compaction. The tables hold nothing that is needed.
   */
  readonly kind: 'merge' | 'move' | 'drop';
  readonly level: number;
  readonly outputLevel: number;
  /** Tables of `level`. */
  readonly upper: readonly Table[];
  /** Tables of `outputLevel` that overlap them. */
  readonly lower: readonly Table[];
  /** For a rewrite of one table: newer tables that stay as they are. The entries that they hide are dropped. */
  readonly newer?: readonly Table[];
  /** Ascending keys after which an output table always ends. */
  readonly boundaries?: readonly Uint8Array[];
  /** See `CompactTask.bytesMax`. */
  readonly bytesMax?: number;
  /** A manual compaction that follows the duty cycle of the automatic ones. */
  readonly isPaced?: boolean;
}

/** Compacts `upper` into `outputLevel`. No level in between may hold tables that overlap them. */
export const pickInto = (
  version: Version,
  reason: CompactionReason,
  level: number,
  upper: readonly Table[],
  outputLevel: number,
): Compaction => {
  const [smallest, largest] = keyRange(upper);
  const lower = version.overlapping(outputLevel, smallest, largest);
  const isMove =
    lower.length === 0 && areDisjoint(upper) && upper.every((table) => !hasGarbage(version, outputLevel, table));
  return { reason, kind: isMove ? 'move' : 'merge', level, outputLevel, upper, lower };
};

/** Rewrites one table in place to drop its garbage. */
export const pickRewrite = (reason: CompactionReason, level: number, table: Table): Compaction => ({
  reason,
  kind: 'merge',
  level,
  outputLevel: level,
  upper: [table],
  lower: [],
});

/**
 * Returns `pick`, or first a split of an upper table that overlaps more than `stepBytes` of the output level. A few
 * deletes can span all tables, and their merge would need room for a copy of all.
 */
export const splitIfWide = (pick: Compaction, reason: CompactionReason, stepBytes: number): Compaction => {
  const boundaries: Uint8Array[] = [];
  let bytes = 0;
  for (const [at, { uncompressedBytes }] of pick.lower.entries()) {
    bytes += uncompressedBytes;
    if (at === 0 || bytes <= stepBytes) continue;
    boundaries.push(pick.lower[at - 1]!.largestKey);
    bytes = uncompressedBytes;
  }
  const wide = pick.upper.findLast(({ smallestKey, largestKey }) =>
    boundaries.some((key) => compareKeys(smallestKey, key) <= 0 && compareKeys(key, largestKey) < 0),
  );
  return wide === undefined ? pick : { ...pickRewrite(reason, pick.level, wide), boundaries };
};

/** Deletes tables without reading them. */
export const pickDrop = (reason: CompactionReason, level: number, upper: readonly Table[]): Compaction => ({
  reason,
  kind: 'drop',
  level,
  outputLevel: level,
  upper,
  lower: [],
});

/** The first level below `level` that overlaps `tables`, or else the last level. */
export const nextLevelWith = (version: Version, level: number, tables: readonly Table[]): number => {
  const [smallest, largest] = keyRange(tables);
  let next = level + 1;
  while (next < LAST_LEVEL && version.overlapping(next, smallest, largest).length === 0) next++;
  return next;
};

/** The tables that may hold older versions of the compaction's keys. */
export const tablesBelow = (version: Version, pick: Compaction): Table[] => {
  const [smallest, largest] = keyRange([...pick.upper, ...pick.lower]);
  const tables: Table[] = [];
  const add = (table: Table): unknown => tables.push(table);
  if (pick.outputLevel === 0) {
    // This includes newer L0 tables, which merely delay dropping tombstones.
    version
      .overlapping(0, smallest, largest)
      .filter((table) => !pick.upper.includes(table))
      .forEach(add);
  }
  for (let below = pick.outputLevel + 1; below < LEVELS; below++) {
    version.overlapping(below, smallest, largest).forEach(add);
  }
  return tables;
};

/** The key range that a non-empty list of tables spans. */
export const keyRange = (tables: readonly Table[]): KeySpan => {
  let { smallestKey, largestKey } = tables[0]!;
  for (const table of tables) {
    if (compareKeys(table.smallestKey, smallestKey) < 0) smallestKey = table.smallestKey;
    if (compareKeys(table.largestKey, largestKey) > 0) largestKey = table.largestKey;
  }
  return [smallestKey, largestKey];
};

/** Their size before compression: see {@link Table.uncompressedBytes}. */
export const bytesOf = (tables: readonly Table[]): number =>
  tables.reduce((sum, table) => sum + table.uncompressedBytes, 0);

export const fileBytesOf = (tables: readonly Table[]): number =>
  tables.reduce((sum, { meta }) => sum + meta.fileBytes, 0);

/** True if no deeper table, and no older L0 table, overlaps the table. */
export const isBottommost = (version: Version, level: number, table: Table): boolean => {
  const { smallestKey, largestKey, meta } = table;
  for (let below = level + 1; below < LEVELS; below++) {
    if (version.overlapping(below, smallestKey, largestKey).length > 0) return false;
  }
  if (level > 0) return true;
  const others = version.overlapping(0, smallestKey, largestKey).filter((other) => other !== table);
  return others.every((other) => other.meta.smallestSeq >= meta.largestSeq);
};

/** Asserts that a compaction moves no L0 table below an older one that overlaps it. */
export const mustKeepOrder = (version: Version, { level, outputLevel, upper }: Compaction): void => {
  if (level > 0 || outputLevel === 0) return;
  const inputs = new Set(upper);
  for (const { smallestKey, largestKey, meta } of upper) {
    for (const other of version.overlapping(0, smallestKey, largestKey)) {
      const isInOrder = inputs.has(other) || other.largestSeq >= meta.largestSeq;
      mustHold('older L0 tables are compacted first', isInOrder, meta.number, other.meta.number);
    }
  }
};

/** True if merging the table into `outputLevel` could drop some of its entries. */
const hasGarbage = (version: Version, outputLevel: number, table: Table): boolean => {
  const { tombstones, shadowed } = table.meta;
  return shadowed > 0 || (tombstones > 0 && isBottommost(version, outputLevel, table));
};

const areDisjoint = (tables: readonly Table[]): boolean => {
  const sorted = [...tables].sort((a, b) => compareKeys(a.smallestKey, b.smallestKey));
  return sorted.every((table, i) => i === 0 || compareKeys(sorted[i - 1]!.largestKey, table.smallestKey) < 0);
};

// Picks compactions by level size: the level with the highest score, and in it the table with the least overlap below.
//
// L0 is scored by its number of sorted runs, because every read checks each of them, and picked by l0-picker.ts. Other
// levels are scored by bytes (level-targets.ts). Blocked tables are skipped.
import { compareKeys } from '../base/bytes.js';
import { LAST_LEVEL, LEVELS } from '../base/limits.js';
import type { Version } from '../manifest/version.js';
import type { Table } from '../table/table.js';
import { bytesOf, type Compaction, keyRange, nextLevelWith, pickInto } from './compaction.js';
import { type PickerView, pickL0 } from './l0-picker.js';
import { type LevelTargets, levelScores, levelTargets } from './level-targets.js';

const BYTES_PER_LOOKUP = 16 * 1024;
/** Fewer L0 seeks never trigger a compaction, however small. */
export const LOOKUPS_MIN = 4096;

/** Picks the most urgent size compaction; undefined if all levels are within their targets. */
export const pickBySize = (view: PickerView): Compaction | undefined => {
  const { version, shape } = view;
  const targets = levelTargets(version, shape);
  const sinking = pickLevelMove(view, targets);
  if (sinking !== undefined) return sinking;
  const scores = levelScores(version, shape, targets);
  const due = scores.flatMap((score, level) => (score >= 1 && level < LAST_LEVEL ? [level] : []));
  due.sort((a, b) => scores[b]! - scores[a]!);
  for (const level of due) {
    const pick =
      level === 0 ? pickL0(view, targets.base) : pickFrom(view, level, { isDraining: targets.bytes[level] === 0 });
    if (pick !== undefined) return pick;
  }
  return undefined;
};

/**
 * Moves a whole level down through empty levels, which takes only a manifest edit. This is how the data of a database
 * that an earlier version filled from the top reaches the last level.
 */
const pickLevelMove = ({ version }: PickerView, { settledBase }: LevelTargets): Compaction | undefined => {
  const { deepestLevel } = version;
  for (let level = LAST_LEVEL - 1; level > 0; level--) {
    const upper = version.tablesIn(level);
    if (upper.length === 0) continue;
    const floor = level === deepestLevel ? LAST_LEVEL : settledBase;
    let outputLevel = level;
    while (outputLevel < floor && version.tablesIn(outputLevel + 1).length === 0) outputLevel++;
    if (outputLevel > level) return { reason: 'drain', kind: 'move', level, outputLevel, upper, lower: [] };
  }
  return undefined;
};

/**
 * Picks a read-triggered compaction of L0 before it reaches `l0Trigger`. `lookups` counts L0 table seeks beyond one per
 * cursor seek. As in LevelDB, one seek is assumed to cost as much as compacting {@link BYTES_PER_LOOKUP}.
 */
export const pickForReads = (view: PickerView, lookups: number): Compaction | undefined => {
  const { version, shape } = view;
  if (lookups < LOOKUPS_MIN || version.l0Runs.length < 2) return undefined;
  const { base } = levelTargets(version, shape);
  const pick = pickL0(view, base);
  if (pick === undefined || lookups < lookupsWorth(pick)) return undefined;
  return pick.reason === 'split' ? pick : { ...pick, reason: 'reads' };
};

/** The number of L0 seeks that cost as much as a compaction. */
export const lookupsWorth = ({ upper, lower }: Compaction): number =>
  (bytesOf(upper) + bytesOf(lower)) / BYTES_PER_LOOKUP;

/** Picks the table of a level that is cheapest to compact into the next level. */
const pickFrom = (
  view: PickerView,
  level: number,
  { isDraining }: { readonly isDraining: boolean },
): Compaction | undefined => {
  const { version, isBlocked } = view;
  const below = isDraining ? nextLevelWith(version, level, version.tablesIn(level)) : level + 1;
  for (const table of byOverlap(version, level, below)) {
    if (isBlocked(table)) continue;
    const pick = pickInto(version, isDraining ? 'drain' : 'size', level, [table], below);
    if (!pick.lower.some(isBlocked)) return pick;
  }
  return undefined;
};

interface Order {
  readonly below: readonly Table[];
  readonly tables: readonly Table[];
}

/** Caches {@link byOverlap} until either level changes. */
const orders = new WeakMap<readonly Table[], Order>();

/**
 * Sorts the tables of a level by overlap ratio, lowest first: overlapping bytes in `belowLevel` per byte of their own.
 * Takes one pass over both levels. The cache works because versions share the arrays of unchanged levels.
 */
export const byOverlap = (version: Version, level: number, belowLevel: number): readonly Table[] => {
  const upper = version.tablesIn(level);
  const below = version.tablesIn(belowLevel);
  const known = orders.get(upper);
  if (known?.below === below) return known.tables;
  const rated: { readonly table: Table; readonly ratio: number }[] = [];
  let first = 0;
  for (const table of upper) {
    while (first < below.length && compareKeys(below[first]!.largestKey, table.smallestKey) < 0) first++;
    let bytes = 0;
    for (let i = first; i < below.length && compareKeys(below[i]!.smallestKey, table.largestKey) <= 0; i++) {
      bytes += below[i]!.uncompressedBytes;
    }
    rated.push({ table, ratio: bytes / table.uncompressedBytes });
  }
  rated.sort((a, b) => a.ratio - b.ratio);
  const tables = rated.map(({ table }) => table);
  orders.set(upper, { below, tables });
  return tables;
};

/** Preferred split points for the output: the largest keys of the grandparent tables. */
export const outputBoundaries = (
  version: Version,
  { outputLevel, upper, lower }: Compaction,
): readonly Uint8Array[] => {
  if (outputLevel === 0) return [];
  const [smallest, largest] = keyRange([...upper, ...lower]);
  for (let level = outputLevel + 1; level < LEVELS; level++) {
    if (version.tablesIn(level).length === 0) continue;
    return version.overlapping(level, smallest, largest).map((table) => table.largestKey);
  }
  return [];
};

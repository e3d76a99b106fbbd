// Picks compactions of L0, in pieces of bounded size.
//
// Flushes are split at the same keys (task/flush-boundaries.ts), so L0 is a grid of runs and partitions. A piece starts
// from a table of the oldest run and takes the tables above it, normally one partition:
//
//   newest run   [    ] [    ] [####] [    ]
//                [    ] [    ] [####] [    ]      The first two partitions were compacted more recently.
//                              [####] [    ]      Two more pieces empty the oldest run.
//   oldest run                 [####] [    ]
//   base level   [  ][  ] [  ] [#][#] [    ]
//
// Correctness does not depend on the grid. A piece includes every older L0 table that overlaps one of its tables, so
// newer entries stay above older ones.
import { compareKeys } from '../base/bytes.js';
import { LAST_LEVEL } from '../base/limits.js';
import { overlappingIn, type Version } from '../manifest/version.js';
import type { Table } from '../table/table.js';
import {
  bytesOf,
  type Compaction,
  type CompactionReason,
  type KeySpan,
  keyRange,
  nextLevelWith,
  pickInto,
  pickRewrite,
} from './compaction.js';
import type { TreeShape } from './level-targets.js';

/** Prefer an intra-L0 compaction if the base level overlap exceeds this multiple of the piece's size. */
const INTRA_L0_RATIO = 2;
/** Minimum runs of an intra-L0 compaction, unless nothing else can be done. */
const INTRA_L0_RUNS = 4;
/** It takes at most this share of `levelBytesBase`, which by default excludes the flushes of full memtables. */
const INTRA_L0_SHARE = 0.25;
/** A piece skips an empty part of a level if the next level's overlap is at most this multiple of its size. */
const SKIP_RATIO = 4;

/** Inputs of the pickers. */
export interface PickerView {
  readonly version: Version;
  readonly shape: TreeShape;
  /** The keys at which flushes are currently split, ascending. */
  readonly boundaries: readonly Uint8Array[];
  /** True for a table that is backing off after a failed compaction. */
  readonly isBlocked: (table: Table) => boolean;
}

/** Picks the next step towards removing the oldest run of L0. */
export const pickL0 = (view: PickerView, base: number): Compaction | undefined => {
  const { version, shape, isBlocked } = view;
  for (const seed of version.l0Runs.at(-1)?.tables ?? []) {
    const upper = l0Piece(view, seed, base);
    if (upper.length === 0) continue;
    const down = pickInto(version, 'l0', 0, upper, outputLevelOf(view, upper, base));
    if (down.lower.some(isBlocked)) continue;
    const isCostly = down.outputLevel === base && bytesOf(down.lower) > INTRA_L0_RATIO * bytesOf(upper);
    const intra = isCostly ? pickIntraL0(view, INTRA_L0_RUNS, INTRA_L0_SHARE * shape.levelBytesBase) : undefined;
    return intra ?? (mustSplit(view, seed, base) ? pickRewrite('split', 0, seed) : down);
  }
  return pickIntraL0(view, 2, shape.levelBytesBase);
};

/**
 * The L0 tables to compact in order to clear the key range of `seed`, or all of L0 if that is small. Newer runs are
 * left out until the piece has no blocked table and fits in `compactionBytesMax`. The oldest tables in the range are
 * taken even if they are larger, unless they are blocked: the result is then empty.
 */
export const l0Piece = (
  { version, shape, isBlocked }: Omit<PickerView, 'boundaries'>,
  seed: Table,
  base: number,
): readonly Table[] => {
  const isSmall = version.bytesIn(0) + version.bytesIn(base) <= shape.compactionBytesMax / 2;
  const span = keyRange(isSmall ? version.tablesIn(0) : [seed]);
  let smallest: readonly Table[] = [];
  for (let newest = 0; newest < version.l0Runs.length; newest++) {
    const tables = withOlder(version, span, newest);
    if (tables.length === 0) break;
    if (tables.some(isBlocked)) continue;
    if (bytesOf(tables) <= shape.compactionBytesMax) return tables;
    smallest = tables;
  }
  return smallest;
};

/**
 * Merges a table of any level but the last into the next level that it overlaps. From L0 that is the base level, and
 * the older tables that it overlaps go with it even if they exceed `compactionBytesMax`: smaller pieces would first
 * rewrite the entries that the table hides.
 */
export const pickMergeDown = (
  version: Version,
  reason: CompactionReason,
  level: number,
  table: Table,
  base: number,
): Compaction => {
  if (level > 0) return pickInto(version, reason, level, [table], nextLevelWith(version, level, [table]));
  const run = version.l0Runs.findIndex(({ tables }) => tables.includes(table));
  return pickInto(version, reason, 0, withOlder(version, keyRange([table]), run), base);
};

/** The tables that overlap a key range in the runs from `newest` down, and all older tables that overlap those. */
const withOlder = ({ l0Runs }: Version, [smallest, largest]: KeySpan, newest: number): readonly Table[] => {
  const found: Table[] = [];
  for (let run = newest; run < l0Runs.length; run++) {
    const tables = overlappingIn(l0Runs[run]!.tables, smallest, largest);
    if (tables.length === 0) continue;
    found.push(...tables);
    if (compareKeys(tables[0]!.smallestKey, smallest) < 0) smallest = tables[0]!.smallestKey;
    if (compareKeys(tables.at(-1)!.largestKey, largest) > 0) largest = tables.at(-1)!.largestKey;
  }
  return found;
};

/**
 * True for a table that ties several partitions into one oversized compaction. The first flush and small flushes are
 * not split when they are written.
 */
const mustSplit = ({ version, shape, boundaries, isBlocked }: PickerView, seed: Table, base: number): boolean => {
  const isInside = (key: Uint8Array): boolean =>
    compareKeys(seed.smallestKey, key) <= 0 && compareKeys(key, seed.largestKey) < 0;
  if (isBlocked(seed) || boundaries.filter(isInside).length < 2) return false;
  const upper = withOlder(version, keyRange([seed]), 0);
  return bytesOf(upper) + bytesOf(version.overlapping(base, ...keyRange(upper))) > shape.compactionBytesMax;
};

/** A small base level would pass the piece on at once, so going straight to the next level saves one rewrite. */
const outputLevelOf = ({ version, shape, isBlocked }: PickerView, upper: readonly Table[], base: number): number => {
  const span = keyRange(upper);
  if (base === LAST_LEVEL || version.overlapping(base, ...span).length > 0) return base;
  const lower = version.overlapping(base + 1, ...span);
  const bytes = bytesOf(upper);
  const isCheap = bytesOf(lower) <= Math.min(SKIP_RATIO * bytes, shape.compactionBytesMax - bytes);
  return isCheap && !lower.some(isBlocked) ? base + 1 : base;
};

/** Merges the newest runs for as long as each one lowers the bytes rewritten per run eliminated. */
const pickIntraL0 = ({ version, isBlocked }: PickerView, runsMin: number, bytesMax: number): Compaction | undefined => {
  const runs = version.l0Runs.map(({ tables }) => tables);
  let from = 0;
  while (from < runs.length && runs[from]!.some(isBlocked)) from++;
  let end = from;
  let bytes = 0;
  let costBefore = Number.POSITIVE_INFINITY;
  for (; end < runs.length && !runs[end]!.some(isBlocked); end++) {
    bytes += bytesOf(runs[end]!);
    const cost = end === from ? Number.POSITIVE_INFINITY : bytes / (end - from);
    if (cost > costBefore || bytes > bytesMax) break;
    costBefore = cost;
  }
  if (end - from < runsMin) return undefined;
  const upper = runs.slice(from, end).flat();
  return { reason: 'intra-l0', kind: 'merge', level: 0, outputLevel: 0, upper, lower: [] };
};

// Picks the steps of a manual compaction (manual-compaction.ts).
import { LAST_LEVEL } from '../base/limits.js';
import type { Version } from '../manifest/version.js';
import type { Table } from '../table/table.js';
import { type Compaction, fileBytesOf, nextLevelWith, pickInto, pickRewrite, splitIfWide } from './compaction.js';
import { l0Piece } from './l0-picker.js';
import { levelTargets, type TreeShape } from './level-targets.js';

/**
 * Picks the next step that takes the pending tables towards the last level, from the top down. It includes blocked
 * tables, because the caller wants to learn of their errors.
 */
export const pickPushDown = (
  version: Version,
  shape: TreeShape,
  isPending: (table: Table) => boolean,
  stepBytes: number,
): Compaction | undefined => {
  const bounded = (pick: Compaction): Compaction => splitIfWide(pick, 'manual', stepBytes);
  const seed = version.tablesIn(0).findLast(isPending);
  if (seed !== undefined) {
    const { base } = levelTargets(version, shape);
    const view = { version, shape: { ...shape, compactionBytesMax: stepBytes }, isBlocked: () => false };
    return bounded(pickInto(version, 'manual', 0, l0Piece(view, seed, base), base));
  }
  for (let level = 1; level < LAST_LEVEL; level++) {
    const table = version.tablesIn(level).find(isPending);
    if (table === undefined) continue;
    return bounded(pickInto(version, 'manual', level, [table], nextLevelWith(version, level, [table])));
  }
  return undefined;
};

/**
 * Rewrites a table in place without the entries that newer pending tables hide. That needs room only for the rest of
 * this table, and leaves the newer ones as they are.
 */
export const pickPurge = (
  version: Version,
  level: number,
  table: Table,
  isPending: (table: Table) => boolean,
): Compaction => {
  const overlapping = (at: number): readonly Table[] => version.overlapping(at, table.smallestKey, table.largestKey);
  const newer =
    level === 0
      ? overlapping(0).filter(({ largestSeq }) => largestSeq > table.largestSeq)
      : version.levels.slice(0, level).flatMap((_, above) => overlapping(above));
  return { ...pickRewrite('manual', level, table), newer: newer.filter(isPending) };
};

/** The size of the files that a compaction rewrites. */
export const mergedBytes = ({ kind, upper, lower }: Compaction): number =>
  kind === 'merge' ? fileBytesOf(upper) + fileBytesOf(lower) : 0;

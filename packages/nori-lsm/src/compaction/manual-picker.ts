// Picks the steps of a manual compaction (manual-compaction.ts).
import { compareKeys } from '../base/bytes.js';
import { LAST_LEVEL } from '../base/limits.js';
import type { Version } from '../manifest/version.js';
import type { Table } from '../table/table.js';
import { bytesOf, type Compaction, nextLevelWith, pickInto, pickRewrite } from './compaction.js';
import { l0Piece } from './l0-picker.js';
import { levelTargets, type TreeShape } from './level-targets.js';

/**
 * Picks the next step that takes the pending tables towards the last level, from the top down. It includes blocked
 * tables, because the caller wants to learn of their errors. A table that overlaps more than `stepBytes` of the level
 * below is split first: a few deletes can span all tables, and their merge would need room for a copy of all.
 */
export const pickPushDown = (
  version: Version,
  shape: TreeShape,
  isPending: (table: Table) => boolean,
  stepBytes: number,
): Compaction | undefined => {
  const seed = version.tablesIn(0).findLast(isPending);
  if (seed !== undefined) {
    const { base } = levelTargets(version, shape);
    const view = { version, shape: { ...shape, compactionBytesMax: stepBytes }, isBlocked: () => false };
    return splitIfWide(pickInto(version, 'manual', 0, l0Piece(view, seed, base), base), stepBytes);
  }
  for (let level = 1; level < LAST_LEVEL; level++) {
    const table = version.tablesIn(level).find(isPending);
    if (table === undefined) continue;
    return splitIfWide(pickInto(version, 'manual', level, [table], nextLevelWith(version, level, [table])), stepBytes);
  }
  return undefined;
};

const splitIfWide = (pick: Compaction, stepBytes: number): Compaction => {
  const boundaries: Uint8Array[] = [];
  let bytes = 0;
  for (const [at, { meta }] of pick.lower.entries()) {
    bytes += meta.fileBytes;
    if (at === 0 || bytes <= stepBytes) continue;
    boundaries.push(pick.lower[at - 1]!.largestKey);
    bytes = meta.fileBytes;
  }
  const wide = pick.upper.findLast(({ smallestKey, largestKey }) =>
    boundaries.some((key) => compareKeys(smallestKey, key) <= 0 && compareKeys(key, largestKey) < 0),
  );
  return wide === undefined ? pick : { ...pickRewrite('manual', pick.level, wide), boundaries };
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

/** The size of the tables that a compaction rewrites, which is about the most that it can write. */
export const mergedBytes = ({ kind, upper, lower }: Compaction): number =>
  kind === 'merge' ? bytesOf(upper) + bytesOf(lower) : 0;

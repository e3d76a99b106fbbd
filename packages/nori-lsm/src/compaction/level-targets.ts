// Dynamic level sizing, like RocksDB's level_compaction_dynamic_level_bytes.
//
// The last level has no target. Each level above it targets 1 / `levelRatio` of the level below, up to the first that
// fits in `levelBytesBase`. That is the base level, into which L0 is compacted. Levels between L0 and the base level
// stay empty. With a ratio of 10, space amplification stays near 1.11 at any data size.
//
//   small:   L0 ───────────────────────► L6     base 6
//   larger:  L0 ─────────────────► L5 ─► L6     base 5, L5 = L6 / 10
//   larger:  L0 ───────────► L4 ─► L5 ─► L6     base 4, L4 = L6 / 100
//
// A database that has shrunk, or that an earlier version filled from the top, has tables above its base level. Those
// levels drain: their target is 0. Until they are empty, L0 is compacted into the highest of them, which keeps newer
// entries above older ones.
import { LAST_LEVEL, LEVELS } from '../base/limits.js';
import type { Version } from '../manifest/version.js';

/** Shape of the tree. */
export interface TreeShape {
  readonly l0Trigger: number;
  readonly l0Stop: number;
  readonly levelBytesBase: number;
  readonly levelRatio: number;
  /** Limits the L0 input of one compaction. */
  readonly compactionBytesMax: number;
}

export interface LevelTargets {
  /** The level that L0 is compacted into. */
  readonly base: number;
  /** The base level once all levels above it have drained. */
  readonly settledBase: number;
  /** Target size per level. 0: the level should be empty. Infinite for L0, which counts runs, and the last level. */
  readonly bytes: readonly number[];
}

/** Computes the targets for a version. */
export const levelTargets = (version: Version, { levelBytesBase, levelRatio }: TreeShape): LevelTargets => {
  let first = 1;
  while (first < LAST_LEVEL && version.tablesIn(first).length === 0) first++;
  let largest = 0;
  for (let level = 1; level < LEVELS; level++) largest = Math.max(largest, version.bytesIn(level));
  let settledBase = LAST_LEVEL;
  let size = largest;
  while (settledBase > 1 && size > levelBytesBase) {
    settledBase--;
    size /= levelRatio;
  }
  // Hysteresis: keep a level that is barely unnecessary, so that it is not filled and drained in turn.
  if (first === settledBase - 1 && size / levelRatio > levelBytesBase / levelRatio / 2) {
    settledBase--;
    size /= levelRatio;
  }
  const bytes = new Array<number>(LEVELS).fill(0);
  bytes[0] = bytes[LAST_LEVEL] = Number.POSITIVE_INFINITY;
  for (let level = settledBase; level < LAST_LEVEL; level++) {
    bytes[level] = size;
    size *= levelRatio;
  }
  return { base: Math.min(first, settledBase), settledBase, bytes };
};

/** The compaction score of each level. A level is due at 1 or more. */
export const levelScores = (version: Version, shape: TreeShape, targets: LevelTargets): number[] => {
  const scores = targets.bytes.map((target, level) => {
    const bytes = version.bytesIn(level);
    // Draining is not urgent, so it ranks below every level that exceeds its target.
    return target > 0 ? bytes / target : bytes > 0 ? 1 : 0;
  });
  const count = version.l0Runs.length;
  // L0 competes on equal terms until it reaches l0Stop and stalls writes.
  scores[0] = (count / shape.l0Trigger) * (count >= shape.l0Stop ? 2 : 1);
  return scores;
};

/** Estimates the compaction debt: the bytes to write until every level meets its target. */
export const pendingCompactionBytes = (version: Version, shape: TreeShape, targets: LevelTargets): number => {
  let pending = 0;
  let arriving = 0;
  if (version.l0Runs.length >= shape.l0Trigger) {
    arriving = version.bytesIn(0);
    pending += arriving + version.bytesIn(targets.base);
  }
  for (let level = targets.base; level < LAST_LEVEL; level++) {
    const bytes = version.bytesIn(level) + arriving;
    const over = Math.max(0, bytes - targets.bytes[level]!);
    if (over > 0) pending += over * (1 + version.bytesIn(level + 1) / bytes);
    arriving = over;
  }
  return Math.round(pending);
};

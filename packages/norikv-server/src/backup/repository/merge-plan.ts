// Decides when the small pieces of archived logs are merged, and which (docs/formats/backup-repository.md#merging).
//
// Each backup stores its entries in a new object, so a quiet cluster's backup would come to need one object for every
// backup before it. A merge rewrites the newest of them as one. It is tiered, like the compaction of an LSM tree: the
// outputs of merges are rewritten only once many of one level have gathered, so a byte is rewritten only a few times.
import type { Piece } from './pieces.js';

export interface MergeLimits {
  /** This many objects that no merge has written are merged. */
  readonly objects: number;
  /** The objects of a higher level are included once there are this many. */
  readonly fanout: number;
  /** A merge holds its input in memory, and delays its backup. */
  readonly bytesMax: number;
}

export const MERGE_LIMITS: MergeLimits = { objects: 1000, fanout: 32, bytesMax: 64 * 2 ** 20 };

/** With many busy groups, the list of pieces becomes a burden before the number of objects does. */
const PIECES_PER_OBJECT_MAX = 100;
/** A restore takes about as long to fetch a piece of log as to read this many bytes. */
export const PIECE_COST_BYTES = 128 * 1024;
/** Pieces beyond `bytesMax` are never merged. Two inputs of this share, and one more backup, still fit. */
const EARLY_SHARE = 3 / 8;
const REDUCTION_MIN = 4;
/** Within a series of large backups, there are no small pieces to look for. */
const BURST_GROWTH = 2;

/** The newest pieces of a group's log, and how many it has in all. */
export interface LogTail {
  readonly log: readonly Piece[];
  readonly logPieces: number;
}

export interface MergePlan {
  /** The pieces in objects with at least this serial are rewritten. */
  readonly fromSerial: number;
  /** Of the new objects. */
  readonly level: number;
}

interface Run {
  objects: number;
  pieces: number;
  bytes: number;
}

/**
 * Whether a backup adds so much log that later merges may not reach the pieces before it.
 * @param previousBytes what the backup before it has added
 */
export const isBurst = (
  tails: readonly LogTail[],
  logBytes: number,
  previousBytes: number,
  limits: MergeLimits,
): boolean =>
  logBytes > Math.max((1 - 2 * EARLY_SHARE) * limits.bytesMax, BURST_GROWTH * previousBytes) &&
  isFragmented(tails, limits);

/** Undefined if no merge is due. @param isBeforeBurst whether to merge small pieces without waiting for more */
export const planMerge = (
  tails: readonly LogTail[],
  limits: MergeLimits,
  isBeforeBurst = false,
): MergePlan | undefined => {
  const objects = usedObjects(tails);
  let plan: MergePlan | undefined;
  for (let level = 0, at = 0, roomBytes = limits.bytesMax; ; level++) {
    const run: Run = { objects: 0, pieces: 0, bytes: 0 };
    for (let next = objects[at]; next !== undefined && next.level <= level; next = objects[++at]) {
      if (run.bytes + next.bytes > roomBytes) break;
      run.objects++;
      run.pieces += next.pieces;
      run.bytes += next.bytes;
    }
    if (level === 0 ? !isDue(run, tails, limits, isBeforeBurst) : run.objects < limits.fanout) return plan;
    roomBytes -= run.bytes;
    plan = { fromSerial: objects[at - 1]!.serial, level: level + 1 };
  }
};

const isDue = (
  { objects, pieces, bytes }: Run,
  tails: readonly LogTail[],
  limits: MergeLimits,
  isBeforeBurst: boolean,
): boolean => {
  if (objects >= limits.objects || pieces >= PIECES_PER_OBJECT_MAX * limits.objects) return true;
  if ((!isBeforeBurst && bytes < EARLY_SHARE * limits.bytesMax) || bytes >= PIECE_COST_BYTES * pieces) return false;
  return isFragmented(tails, limits) && pieces >= REDUCTION_MIN * tails.filter(({ log }) => log.length > 0).length;
};

/** Where snapshots replace the logs before they have many pieces, a merge would only store them twice. */
const isFragmented = (tails: readonly LogTail[], limits: MergeLimits): boolean =>
  tails.some(({ logPieces }) => logPieces >= limits.objects);

/** What the logs have in each object, newest first. */
const usedObjects = (tails: readonly LogTail[]) => {
  const bySerial = new Map<number, { serial: number; level: number; pieces: number; bytes: number }>();
  for (const { log } of tails) {
    for (const { object, bytes } of log) {
      const { serial, level = 0 } = object;
      let used = bySerial.get(serial);
      if (used === undefined) bySerial.set(serial, (used = { serial, level, pieces: 0, bytes: 0 }));
      used.pieces++;
      used.bytes += bytes;
    }
  }
  return [...bySerial.values()].sort((a, b) => b.serial - a.serial);
};

// Picks the compactions that free space on a full disk, where the usual merges do not fit.
import type { FragmentedRangeTombstones } from '../base/range-tombstones.js';
import type { Version } from '../manifest/version.js';
import type { Table } from '../table/table.js';
import { type Compaction, pickDrop, pickRewrite } from './compaction.js';
import { rangeGarbage, reclaimableBytes } from './range-garbage.js';

export interface SpaceView {
  readonly version: Version;
  readonly ranges: FragmentedRangeTombstones;
  /** Sequence numbers of the open snapshots, ascending. */
  readonly snapshots: readonly number[];
  /** See `GarbageView`. */
  readonly hasEarlyRanges: boolean;
  readonly isBlocked: (table: Table) => boolean;
}

/** Drops the tables that range tombstones cover. Without any, picks the rewrite of such a table that writes least. */
export const pickForSpace = (view: SpaceView): Compaction | undefined => {
  const { version, ranges, snapshots, hasEarlyRanges, isBlocked } = view;
  let smallest: { readonly pick: Compaction; readonly bytes: number } | undefined;
  for (const [level, all] of version.levels.entries()) {
    const tables = all.filter((table) => !isBlocked(table));
    const covered = tables.filter((table) => rangeGarbage(ranges, snapshots, table) === 'all');
    if (covered.length > 0) return pickDrop('ranges', level, covered);
    for (const table of hasEarlyRanges ? [] : tables) {
      const freedBytes = reclaimableBytes(ranges, snapshots, table);
      const bytes = table.meta.fileBytes - freedBytes;
      if (freedBytes > 0 && bytes < (smallest?.bytes ?? Number.POSITIVE_INFINITY))
        smallest = { pick: pickRewrite('ranges', level, table), bytes };
    }
  }
  return smallest?.pick;
};

/** The bytes that these compactions free, one after the other, on a disk that has `freeBytes` at first. */
export const freedBytesOf = (version: Version, ranges: FragmentedRangeTombstones, freeBytes: number): number => {
  const steps = version.levels.flat().map((table) => {
    const freed = reclaimableBytes(ranges, [], table);
    return { freed, written: table.meta.fileBytes - freed };
  });
  let bytes = 0;
  for (const { freed, written } of steps.sort((a, b) => a.written - b.written)) {
    if (written <= freeBytes + bytes) bytes += freed;
  }
  return bytes;
};

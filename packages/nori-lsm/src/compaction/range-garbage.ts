// Estimates how much of a table range tombstones cover, for the compaction picker.

import type { FragmentedRangeTombstones } from '../base/range-tombstones.js';
import { stripeOf } from '../base/snapshot-stripes.js';
import type { Table } from '../table/table.js';

/** A table is rewritten once this fraction of its data is covered. */
const SHARE_MIN = 0.25;
/** Each range counts as at least this many blocks, because every remaining tombstone slows reads slightly. */
const BLOCKS_MIN = 4;

/**
 * - `all`: the whole table is covered for every reader.
 * - `much`: enough is covered to rewrite it.
 * - `held`: as `much`, but an open snapshot still sees some of it.
 * - `none`: too little is covered.
 */
export type RangeGarbage = 'all' | 'much' | 'held' | 'none';

/** @param snapshots sequence numbers of the open snapshots, ascending */
export const rangeGarbage = (
  ranges: FragmentedRangeTombstones,
  snapshots: readonly number[],
  table: Table,
): RangeGarbage => {
  if (!mayHide(ranges, table)) return 'none';
  const { smallestSeq, largestSeq, cleanSeq, smallestKey, largestKey } = table.meta;
  const [first, last] = ranges.intervals(smallestKey, largestKey);
  const isSeen = (hiddenFrom: number): boolean => stripeOf(snapshots, smallestSeq) !== stripeOf(snapshots, hiddenFrom);
  let isWhole = true;
  let isHeld = false;
  let bytes = 0;
  for (let interval = first; interval <= last; interval++) {
    const newest = ranges.newestIn(interval, Number.MAX_SAFE_INTEGER);
    const hidesAll = ranges.oldestAbove(interval, largestSeq);
    if (hidesAll === 0 || isSeen(hidesAll)) isWhole = false;
    if (newest <= Math.max(smallestSeq, cleanSeq)) continue;
    if (isSeen(newest)) isHeld = true;
    bytes += Math.max(bytesIn(ranges, interval, table), BLOCKS_MIN * table.blockBytes);
  }
  if (isWhole) return 'all';
  if (bytes === 0 || bytes < SHARE_MIN * table.dataBytes) return 'none';
  return isHeld ? 'held' : 'much';
};

/** Estimates the bytes that compacting the table's covered ranges would free; 0 if it would not be picked. */
export const reclaimableBytes = (
  ranges: FragmentedRangeTombstones,
  snapshots: readonly number[],
  table: Table,
): number => {
  const found = rangeGarbage(ranges, snapshots, table);
  if (found === 'all') return table.meta.fileBytes;
  if (found !== 'much') return 0;
  const { smallestSeq, cleanSeq, smallestKey, largestKey } = table.meta;
  const [first, last] = ranges.intervals(smallestKey, largestKey);
  let bytes = 0;
  for (let interval = first; interval <= last; interval++) {
    const isHiding = ranges.newestIn(interval, Number.MAX_SAFE_INTEGER) > Math.max(smallestSeq, cleanSeq);
    if (isHiding) bytes += bytesIn(ranges, interval, table);
  }
  return bytes;
};

/** True if a range tombstone may cover an entry of the table. */
export const mayHide = (ranges: FragmentedRangeTombstones, { meta }: Table): boolean => {
  const { smallestSeq, cleanSeq, smallestKey, largestKey } = meta;
  if (ranges.newestSeq <= Math.max(smallestSeq, cleanSeq)) return false;
  const [first, last] = ranges.intervals(smallestKey, largestKey);
  for (let interval = first; interval <= last; interval++) {
    if (ranges.newestIn(interval, Number.MAX_SAFE_INTEGER) > Math.max(smallestSeq, cleanSeq)) return true;
  }
  return false;
};

/** Estimates the table's data bytes in an interval. */
const bytesIn = (ranges: FragmentedRangeTombstones, interval: number, table: Table): number => {
  const from = interval < 0 ? 0 : table.approximateOffset(ranges.startOf(interval));
  const end = ranges.endOf(interval);
  return (end === undefined ? table.dataBytes : table.approximateOffset(end)) - from;
};

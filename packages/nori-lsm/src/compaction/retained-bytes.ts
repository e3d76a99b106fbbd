// Estimates the space that a snapshot keeps compaction from reclaiming.
import { LEVELS } from '../base/limits.js';
import type { BackgroundContext } from '../context/background.js';
import type { Table } from '../table/table.js';
import { reclaimableBytes } from './range-garbage.js';

/** See `Lsm.retainedBytes`. The puts of a table count as equally large. */
export const retainedBytes = (background: BackgroundContext, seq: number, fromMs: number, toMs: number): number => {
  const { versions, snapshots } = background;
  const ranges = versions.rangeSet(snapshots.sequences());
  let bytes = 0;
  for (let level = 0; level < LEVELS; level++) {
    for (const table of versions.current.tablesIn(level)) {
      const { fileBytes, entries, tombstones, shadowed, smallestSeq, largestSeq } = table.meta;
      const kept = (largestSeq > seq ? shadowed : 0) + expiredBetween(table, fromMs, toMs);
      const deletedBytes =
        smallestSeq > seq ? 0 : reclaimableBytes(ranges, [], table) - reclaimableBytes(ranges, [seq], table);
      bytes += Math.min(fileBytes, deletedBytes + (fileBytes * kept) / Math.max(1, entries - tombstones));
    }
  }
  return Math.round(bytes);
};

/** Without a sample, assumes that expiry times are spread evenly. */
const expiredBetween = (table: Table, fromMs: number, toMs: number): number => {
  const { expiring, earliestExpiryMs } = table.meta;
  if (expiring === 0 || toMs <= fromMs) return 0;
  const sampled = table.expirySample?.expiriesMs ?? [];
  if (sampled.length > 0) return (expiring * sampled.filter((ms) => ms > fromMs && ms <= toMs).length) / sampled.length;
  const overlapMs = Math.min(toMs, table.latestExpiryMs) - Math.max(fromMs, earliestExpiryMs - 1);
  return (expiring * Math.max(0, overlapMs)) / (table.latestExpiryMs - earliestExpiryMs + 1);
};

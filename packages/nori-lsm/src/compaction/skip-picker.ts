// Picks a compaction once the entries that cursors have skipped (`SkipTracker`) have cost as much as it will.
//
// A queue's tombstones often hide nothing, because their messages never reached a table. So a table is first rewritten
// alone, without the tombstones that the Bloom filters of the older tables rule out. If cursors still skip its entries,
// it is merged down.
import { LAST_LEVEL } from '../base/limits.js';
import type { Table } from '../table/table.js';
import { type Compaction, isBottommost, pickRewrite } from './compaction.js';
import type { GarbageFound, GarbageView } from './garbage-picker.js';
import { pickMergeDown } from './l0-picker.js';
import { mayHide } from './range-garbage.js';

/** The syncs of a compaction cost as much as skipping this many entries. */
const SKIPS_MIN = 16_384;
/** What is rewritten for the cost of one skip. That runs in the background, so it is rated below its CPU time. */
const ENTRIES_PER_SKIP = 2;
const BYTES_PER_SKIP = 256;

/** The number of skips that cost as much as rewriting this much. */
export const skipsWorth = (entries: number, bytes: number): number =>
  SKIPS_MIN + entries / ENTRIES_PER_SKIP + bytes / BYTES_PER_SKIP;

/** @param wasRewritten true for the output of an earlier pick */
export const pickForSkips = (
  view: GarbageView,
  base: number,
  wasRewritten: (table: Table) => boolean,
): GarbageFound => {
  const { version, ranges, oldestSnapshot, isBlocked } = view;
  let isHeldBySnapshot = false;
  for (let level = 0; level <= LAST_LEVEL; level++) {
    for (const table of version.tablesIn(level)) {
      if (table.skips < SKIPS_MIN) continue;
      if (table.largestSeq > oldestSnapshot) {
        isHeldBySnapshot = true;
        continue;
      }
      const { tombstones, shadowed, expiring } = table.meta;
      const hasGarbage = tombstones + shadowed + expiring > 0 || mayHide(ranges, table);
      const isLast = isBottommost(version, level, table);
      const picks = [
        ...(isLast ? [] : [pickMergeDown(version, 'skips', level, table, base)]),
        ...(hasGarbage && (isLast || !wasRewritten(table)) ? [pickRewrite('skips', level, table)] : []),
      ];
      const pick = picks.find((each) => isPaidFor(each) && ![...each.upper, ...each.lower].some(isBlocked));
      if (pick !== undefined) return { pick, isHeldBySnapshot };
    }
  }
  return { isHeldBySnapshot };
};

const isPaidFor = ({ upper, lower }: Compaction): boolean => {
  let entries = 0;
  let bytes = 0;
  for (const { meta, uncompressedBytes } of [...upper, ...lower]) {
    entries += meta.entries;
    bytes += uncompressedBytes;
  }
  return upper.reduce((sum, { skips }) => sum + skips, 0) >= skipsWorth(entries, bytes);
};

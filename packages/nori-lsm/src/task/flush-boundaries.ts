// Chooses the keys at which a flush is split into tables.
//
// If successive flushes are split at the same keys, L0 falls into partitions that can be compacted independently. So a
// boundary stays for as long as the partitions around it hold between a quarter and twice the target size. The
// boundaries are not stored, and are chosen again after a restart.
import { compareKeys, compareRange } from '../base/bytes.js';
import type { InternalIterator } from '../base/internal-iterator.js';
import type { FlushSplit, FlushTask } from '../base/task.js';

/** The smallest table that is split off, as a fraction of the target size. */
export const SPLIT_SHARE_MIN = 0.25;
/** A partition of more than this many times the target size is divided. */
const DIVIDE_ABOVE = 2;
/** About what a table needs for an entry besides its key and value. */
const ENTRY_BYTES = 8;

/** How many file numbers a flush needs at most. */
export const flushTablesMax = ({ split, splitKey }: Pick<FlushTask, 'split' | 'splitKey'>): number =>
  (split?.tablesMax ?? 1) + (splitKey === undefined ? 0 : 1);

/** Returns ascending keys, after each of which a table ends. Takes one pass over `source` and copies no values. */
export const flushBoundaries = (
  source: InternalIterator,
  { tableBytes, boundaries: previous }: Pick<FlushSplit, 'tableBytes' | 'boundaries'>,
): Uint8Array[] => {
  const chosen: Uint8Array[] = [];
  /** Bytes in the current partition. */
  let bytes = 0;
  /** Where to divide the current partition if it turns out too large, with the bytes up to there. */
  let dividers: { readonly key: Uint8Array; readonly bytes: number }[] = [];
  const endPartition = (): void => {
    if (bytes > DIVIDE_ABOVE * tableBytes) {
      for (const divider of dividers) if (bytes - divider.bytes >= tableBytes / 2) chosen.push(divider.key);
    }
    bytes = 0;
    dividers = [];
  };
  let next = 0;
  for (source.first(); source.valid; source.next()) {
    const { keyBytes, keyStart, keyLength } = source;
    for (; next < previous.length; next++) {
      const boundary = previous[next]!;
      if (compareRange(keyBytes, keyStart, keyLength, boundary, 0, boundary.length, 0) <= 0) break;
      if (bytes < SPLIT_SHARE_MIN * tableBytes) continue;
      endPartition();
      chosen.push(boundary);
    }
    bytes += keyLength + source.valueLength + ENTRY_BYTES;
    if (bytes >= (dividers.at(-1)?.bytes ?? 0) + tableBytes) {
      dividers.push({ key: new Uint8Array(keyBytes.subarray(keyStart, keyStart + keyLength)), bytes });
    }
  }
  if (bytes < SPLIT_SHARE_MIN * tableBytes) chosen.pop();
  endPartition();
  // A key with many versions may have been chosen more than once.
  return chosen.filter((key, i) => i === 0 || compareKeys(chosen[i - 1]!, key) < 0);
};

// The ranges that a transaction has read.
import { hashTagOf } from 'norikv-protocol';
import type { GroupId } from '../../domain/cluster/groups.js';
import type { KeyRange, ScanRange } from '../../domain/kv/scan-range.js';
import { compareKeys } from '../../domain/kv/scan-range.js';
import type { Router } from '../requests/router.js';
import { isEmptyRange, NO_KEYS, successor } from '../scan/covered-range.js';
import { prefixEnd } from '../scan/scan-range.js';

const TAG_START = 0x7b;
const TAG_END = 0x7d;

export const isOneKey = ({ start, end }: KeyRange): boolean =>
  start.length > 0 && end.length === start.length + 1 && compareKeys(successor(start), end) === 0;

export const scanRangeOf = ({ start, end }: KeyRange): ScanRange => ({
  lower: start.length > 0 ? start : undefined,
  lowerExclusive: false,
  upper: end.length > 0 ? end : undefined,
  upperExclusive: true,
  reverse: false,
});

/**
 * The shortest prefix with a whole hash tag that all keys of the range have. Undefined if there is none, or if the
 * range is empty.
 */
export const taggedPrefixOf = (range: KeyRange): Uint8Array | undefined => {
  const { start, end } = range;
  const tagged = start.subarray(0, start.indexOf(TAG_END, start.indexOf(TAG_START) + 1) + 1);
  // `hashTagOf` returns its argument if that has no tag.
  if (hashTagOf(tagged) === tagged || end.length === 0 || isEmptyRange(range)) return undefined;
  return compareKeys(end, prefixEnd(tagged)!) <= 0 ? tagged : undefined;
};

/** The groups that can have keys in the range. If all its keys begin with the same whole hash tag, that is one. */
export const groupsOf = (range: KeyRange, router: Router, all: readonly GroupId[]): readonly GroupId[] => {
  const { start, end } = range;
  if (end.length === 0) return all;
  if (isEmptyRange(range)) return [];
  if (isOneKey(range)) return [router.groupOf(start)];
  const tagged = taggedPrefixOf(range);
  return tagged === undefined ? all : [router.groupOf(tagged)];
};

/**
 * The same keys without overlaps, so that each is visited and counted once. Where two ranges overlap, the one that
 * starts later is trimmed. Each range keeps its index in the array.
 */
export const withoutOverlaps = (ranges: readonly KeyRange[]): readonly KeyRange[] => {
  if (ranges.length < 2) return ranges;
  const trimmed = [...ranges];
  const order = [...ranges.keys()].sort((a, b) => compareKeys(ranges[a]!.start, ranges[b]!.start));
  let reached: Uint8Array | undefined;
  for (const at of order) {
    const { start, end } = ranges[at]!;
    if (isEmptyRange({ start, end })) continue;
    if (reached?.length === 0 || (reached !== undefined && end.length > 0 && compareKeys(end, reached) <= 0)) {
      trimmed[at] = NO_KEYS;
      continue;
    }
    if (reached !== undefined && compareKeys(start, reached) < 0) trimmed[at] = { start: reached, end };
    reached = end;
  }
  return trimmed;
};

/** A 32-bit hash of bytes or of other integers. */
export const hashOf = (values: ArrayLike<number>): number => {
  let hash = values.length;
  for (let i = 0; i < values.length; i++) {
    hash = Math.imul(hash ^ values[i]!, 0x9e3779b1);
    hash ^= hash >>> 15;
  }
  return hash >>> 0;
};

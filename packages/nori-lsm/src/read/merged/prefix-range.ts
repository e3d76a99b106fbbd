import { checkBytes, compareKeys, copyBytes, prefixEnd } from '../../base/bytes.js';
import { invalid } from '../../base/errors.js';
import type { KeyCodec } from '../../base/key-codec.js';
import type { KeyRange } from '../../base/key-range.js';
import type { RangeTombstoneCursor } from '../../base/range-tombstones.js';
import type { DeadRun } from '../dead-run.js';

/** The stored keys that a merged cursor reads under one of its prefixes. */
export interface PrefixRange extends KeyRange {
  /** The prefix's position in the caller's list. */
  readonly index: number;
  /** Length of the stored prefix. */
  readonly prefixLength: number;
  /** Leading bytes that comparisons ignore: the prefix, and what the cursor's bounds have in common. */
  readonly skip: number;
  /** True if `upper` is merely the end of the prefix. */
  readonly isOpenEnded: boolean;
  tombstones: RangeTombstoneCursor | undefined;
  dead: DeadRun | undefined;
}

/**
 * Puts each prefix before the bounds of `range`. Returns no ranges if that is empty.
 * @throws LsmError `LSM_INVALID_ARGUMENT` unless the prefixes are distinct and of one length
 */
export const prefixRanges = (prefixes: readonly Uint8Array[], range: KeyRange, keys: KeyCodec): PrefixRange[] => {
  checkPrefixes(prefixes);
  const { lower, upper } = range;
  if (upper !== undefined && compareKeys(lower, upper) >= 0) return [];
  let common = 0;
  while (common < lower.length && lower[common] === upper?.[common]) common++;
  const isOpenEnded = upper === undefined;
  return prefixes.map((prefix, index) => {
    const end = upper === undefined ? prefixEnd(prefix) : joined(prefix, upper);
    const stored = keys.toStoredRange({ lower: joined(prefix, lower), upper: end });
    const prefixLength = keys.toBound(prefix).length;
    const skip = prefixLength + common;
    return {
      lower: stored.lower,
      upper: stored.upper,
      index,
      prefixLength,
      skip,
      isOpenEnded,
      tombstones: undefined,
      dead: undefined,
    };
  });
};

const checkPrefixes = (prefixes: readonly Uint8Array[]): void => {
  if (!Array.isArray(prefixes)) throw invalid('prefixes must be an array');
  for (const prefix of prefixes) {
    const { length } = checkBytes(prefix, 'A prefix', 'a Uint8Array');
    if (length !== prefixes[0].length) throw invalid('All prefixes must have the same length');
  }
  if (!isAscending(prefixes) && !isAscending([...prefixes].sort(compareKeys))) {
    throw invalid('The prefixes must be distinct');
  }
};

const isAscending = (keys: readonly Uint8Array[]): boolean =>
  keys.every((key, i) => i === 0 || compareKeys(keys[i - 1]!, key) < 0);

const joined = (prefix: Uint8Array, key: Uint8Array): Uint8Array => {
  const bytes = new Uint8Array(prefix.length + key.length);
  copyBytes(prefix, 0, prefix.length, bytes, 0);
  copyBytes(key, 0, key.length, bytes, prefix.length);
  return bytes;
};

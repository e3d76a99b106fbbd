// Expresses the keys of a scan as a half-open range.
import type { KeyRange } from '../../domain/kv/scan-range.js';
import { compareKeys } from '../../domain/kv/scan-range.js';
import type { ScanQuery } from '../../ports/kv.js';
import { decodeToken, rangeOf } from './scan-range.js';

const UNBOUNDED = new Uint8Array(0);
export const NO_KEYS: KeyRange = { start: Uint8Array.of(0), end: Uint8Array.of(0) };

/** The least key that is greater than `key`. */
export const successor = (key: Uint8Array): Uint8Array => {
  const next = new Uint8Array(key.length + 1);
  next.set(key);
  return next;
};

export const isEmptyRange = ({ start, end }: KeyRange): boolean => end.length > 0 && compareKeys(start, end) >= 0;

export const isInRange = (key: Uint8Array, { start, end }: KeyRange): boolean =>
  compareKeys(start, key) <= 0 && (end.length === 0 || compareKeys(key, end) < 0);

/**
 * The range that a page has examined, including its gaps: from the query's token up to the page's.
 * @throws NodeError `INVALID_ARGUMENT`
 */
export const coveredRange = (query: ScanQuery, nextToken: Uint8Array): KeyRange => {
  const { lower, lowerExclusive, upper, upperExclusive, reverse } = rangeOf(query);
  if (upper?.length === 0 && upperExclusive) return NO_KEYS;
  const start = lower !== undefined && lowerExclusive ? successor(lower) : (lower ?? UNBOUNDED);
  const end = upper !== undefined && !upperExclusive ? successor(upper) : (upper ?? UNBOUNDED);
  if (nextToken.length === 0) return { start, end };
  const last = decodeToken(nextToken);
  return reverse ? { start: last, end } : { start, end: successor(last) };
};

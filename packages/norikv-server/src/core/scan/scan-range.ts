// Resolves a query's prefix, bounds and resume token to one key range, and encodes the token for the next page.

import { type DeleteRangeFields, LIMITS } from 'norikv-protocol';
import type { ScanRange } from '../../domain/kv/read.js';
import { compareKeys } from '../../domain/kv/scan-range.js';
import { NodeError } from '../../domain/node-error.js';
import type { ScanQuery } from '../../ports/kv.js';
import { keyProblem } from '../requests/validation.js';

/** @throws NodeError `INVALID_ARGUMENT` */
export const pageLimit = (limit: number): number => {
  if (!Number.isInteger(limit) || limit < 0 || limit > LIMITS.scanLimitMax) {
    throw new NodeError(
      'INVALID_ARGUMENT',
      `The scan limit is ${limit}; it must be a whole number from 1 to ${LIMITS.scanLimitMax}, ` +
        `or 0 for ${LIMITS.scanLimitDefault}.`,
    );
  }
  return limit === 0 ? LIMITS.scanLimitDefault : limit;
};

/** Narrows prefix, bounds and token to one range. @throws NodeError `INVALID_ARGUMENT` */
export const rangeOf = (query: ScanQuery): ScanRange => {
  const { prefix, start, end, reverse } = query;
  for (const bound of [prefix, start, end]) {
    const problem = bound !== undefined && bound.length > 0 ? keyProblem(bound) : undefined;
    if (problem !== undefined) throw problem;
  }
  let lower = start;
  let lowerExclusive = query.startExclusive;
  let upper = end;
  let upperExclusive = !query.endInclusive;
  if (prefix.length > 0) {
    if (lower === undefined || compareKeys(lower, prefix) < 0) {
      lower = prefix;
      lowerExclusive = false;
    }
    const after = prefixEnd(prefix);
    if (after !== undefined && (upper === undefined || compareKeys(after, upper) <= 0)) {
      upper = after;
      upperExclusive = true;
    }
  }
  if (query.token.length > 0) {
    // A token from another scan must not widen this range.
    const last = decodeToken(query.token);
    if (reverse) {
      if (upper === undefined || compareKeys(last, upper) <= 0) {
        upper = last;
        upperExclusive = true;
      }
    } else if (lower === undefined || compareKeys(last, lower) >= 0) {
      lower = last;
      lowerExclusive = true;
    }
  }
  return { lower, lowerExclusive, upper, upperExclusive, reverse };
};

/** The least key greater than every key with the prefix; undefined if there is none. */
export const prefixEnd = (prefix: Uint8Array): Uint8Array | undefined => {
  let length = prefix.length;
  while (length > 0 && prefix[length - 1] === 0xff) length--;
  if (length === 0) return undefined;
  // `slice` would not copy a Buffer.
  const end = new Uint8Array(prefix.subarray(0, length));
  end[length - 1]!++;
  return end;
};

/** The token of the last page. */
export const NO_TOKEN = new Uint8Array(0);
const TOKEN_FORMAT = 1;

/** A token is a format byte followed by the last key that the page processed. */
export const encodeToken = (lastKey: Uint8Array): Uint8Array => {
  const token = new Uint8Array(lastKey.length + 1);
  token[0] = TOKEN_FORMAT;
  token.set(lastKey, 1);
  return token;
};

/**
 * Returns the key in a token.
 * @throws NodeError `INVALID_ARGUMENT`
 */
export const decodeToken = (token: Uint8Array): Uint8Array => {
  if (token[0] !== TOKEN_FORMAT || token.length < 2 || token.length > LIMITS.keyBytesMax + 1) throw invalidToken();
  return token.subarray(1);
};

export const invalidToken = (): NodeError =>
  new NodeError('INVALID_ARGUMENT', 'The scan token is invalid. Start the scan again.');

/** The scan of the keys that a range delete selects. */
export const scanOfDelete = ({ prefix, start, startExclusive, end, endInclusive }: DeleteRangeFields): ScanQuery => ({
  prefix,
  start,
  startExclusive,
  end,
  endInclusive,
  reverse: false,
  limit: 0,
  token: NO_TOKEN,
  consistency: 'linearizable',
  maxStalenessMs: 0,
  forDelete: true,
  deadlineMs: Number.POSITIVE_INFINITY,
  signal: undefined,
});

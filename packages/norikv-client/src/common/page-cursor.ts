// The cursor of `page`, which all SDKs share. clients/views.md has the format.
import { LIMITS } from 'norikv-protocol';
import { invalidArgument } from './errors.js';
import { binaryText } from './key-order.js';
import type { ScanRange } from './scan-pages.js';

const ASCENDING = 1;
const DESCENDING = 2;
const CHECKSUM_BYTES = 4;

/** Returns the cursor that continues after `key`. Its checksum, FNV-1a, detects mistakes and not forgery. */
export const encodeCursor = ({ prefix, reverse }: Pick<ScanRange, 'prefix' | 'reverse'>, key: Uint8Array): string => {
  const direction = reverse ? DESCENDING : ASCENDING;
  const hash = [direction, ...key].reduce((sum, byte) => Math.imul(sum ^ byte, 0x01000193), 0x811c9dc5);
  const bytes = Uint8Array.of(direction, ...key.subarray(prefix.length), hash >> 24, hash >> 16, hash >> 8, hash);
  return btoa(binaryText(bytes)).replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '');
};

const decodeCursor = (range: ScanRange, cursor: unknown): Uint8Array | undefined => {
  if (typeof cursor !== 'string' || !/^[\w-]{7,1372}$/.test(cursor) || cursor.length % 4 === 1) return undefined;
  const suffix = atob(cursor.replaceAll('-', '+').replaceAll('_', '/')).slice(1, -CHECKSUM_BYTES);
  const key = Uint8Array.from(binaryText(range.prefix) + suffix, (byte) => byte.charCodeAt(0));
  return key.length > 0 && key.length <= LIMITS.keyBytesMax && encodeCursor(range, key) === cursor ? key : undefined;
};

/** Returns the rest of `range`. A cursor can only narrow it. @throws NoriError `INVALID_ARGUMENT` */
export const rangeAfter = (range: ScanRange, cursor: unknown): ScanRange => {
  const text = typeof cursor === 'string' ? cursor.trim() : (cursor ?? '');
  if (text === '') return range;
  const key = decodeCursor(range, text);
  if (key === undefined) {
    throw invalidArgument('The cursor is not from a page with this prefix and direction. Omit it for the first page');
  }
  const { start, end, reverse } = range;
  if (reverse) return end && binaryText(end) < binaryText(key) ? range : { ...range, end: key, endInclusive: false };
  return start && binaryText(start) > binaryText(key) ? range : { ...range, start: key, startExclusive: true };
};

// The cursor of `page`, which all SDKs share. clients/views.md has the format.
import { LIMITS } from 'norikv-protocol';
import { invalidArgument } from './errors.js';
import { binaryText } from './key-order.js';
import type { ScanRange } from './scan-pages.js';

const DESCENDING = 1;
const BACKWARD = 2;
const WITHOUT_KEY = 4;
const CHECKSUM_BYTES = 4;

/** Where a page begins, and whether it extends towards the start of the listing. Without a key, it begins at an end. */
export interface PagePosition {
  readonly isBackward: boolean;
  readonly key: Uint8Array | undefined;
}

type Listing = Pick<ScanRange, 'prefix' | 'reverse'>;

/** The checksum, FNV-1a, detects mistakes and not forgery. */
export const encodeCursor = ({ prefix, reverse }: Listing, position: PagePosition): string => {
  const { isBackward, key = prefix } = position;
  const kind = 1 + (reverse ? DESCENDING : 0) + (isBackward ? BACKWARD : 0) + (position.key ? 0 : WITHOUT_KEY);
  const hash = [kind, ...key].reduce((sum, byte) => Math.imul(sum ^ byte, 0x01000193), 0x811c9dc5);
  const bytes = Uint8Array.of(kind, ...key.subarray(prefix.length), hash >> 24, hash >> 16, hash >> 8, hash);
  return btoa(binaryText(bytes)).replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '');
};

/** @throws NoriError `INVALID_ARGUMENT` */
export const decodeCursor = (listing: Listing, cursor: unknown): PagePosition => {
  const text = typeof cursor === 'string' ? cursor.trim() : (cursor ?? '');
  if (text === '') return { isBackward: false, key: undefined };
  if (typeof text === 'string' && /^[\w-]{7,1372}$/.test(text) && text.length % 4 !== 1) {
    const bytes = atob(text.replaceAll('-', '+').replaceAll('_', '/'));
    const flags = bytes.charCodeAt(0) - 1;
    const whole = binaryText(listing.prefix) + bytes.slice(1, -CHECKSUM_BYTES);
    const key = flags & WITHOUT_KEY ? undefined : Uint8Array.from(whole, (byte) => byte.charCodeAt(0));
    const position = { isBackward: (flags & BACKWARD) > 0, key };
    if (key?.length !== 0 && whole.length <= LIMITS.keyBytesMax && encodeCursor(listing, position) === text)
      return position;
  }
  throw invalidArgument('The cursor is not from a page with this prefix and direction. Omit it for the first page');
};

/** Returns the scan from `position` onwards. A cursor can only narrow the listing. */
export const rangeFrom = (listing: ScanRange, { isBackward, key }: PagePosition): ScanRange => {
  const range = isBackward ? { ...listing, reverse: !listing.reverse } : listing;
  if (key === undefined) return range;
  const { start, end, reverse } = range;
  if (reverse) return end && binaryText(end) < binaryText(key) ? range : { ...range, end: key, endInclusive: false };
  return start && binaryText(start) > binaryText(key) ? range : { ...range, start: key, startExclusive: true };
};

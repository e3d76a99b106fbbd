// The cursor of a listing. Applications store it, so its format never changes (docs/formats/page-cursor.md).
import { LIMITS } from 'norikv-protocol';
import type { ScanQuery } from '../../ports/kv.js';
import { invalid } from '../requests/validation.js';

const DESCENDING = 1;
const BACKWARD = 2;
const WITHOUT_KEY = 4;
const CHECKSUM_BYTES = 4;
const BASE64URL = { alphabet: 'base64url', omitPadding: true } as const;
const UTF8 = new TextDecoder();

/** Where a page begins, and whether it extends towards the start of the listing. Without a key, it begins at an end. */
export interface PagePosition {
  readonly isBackward: boolean;
  readonly key: Uint8Array | undefined;
}

type Listing = Pick<ScanQuery, 'prefix' | 'reverse'>;

/** The checksum, FNV-1a, detects mistakes and not forgery. */
export const encodeCursor = ({ prefix, reverse }: Listing, position: PagePosition): string => {
  const { isBackward, key = prefix } = position;
  const kind = 1 + (reverse ? DESCENDING : 0) + (isBackward ? BACKWARD : 0) + (position.key ? 0 : WITHOUT_KEY);
  const hash = [kind, ...key].reduce((sum, byte) => Math.imul(sum ^ byte, 0x01000193), 0x811c9dc5);
  return Uint8Array.of(kind, ...key.subarray(prefix.length), hash >> 24, hash >> 16, hash >> 8, hash).toBase64(
    BASE64URL,
  );
};

/** @throws NodeError `INVALID_ARGUMENT` */
export const decodeCursor = (listing: Listing, cursor: Uint8Array): PagePosition => {
  const text = UTF8.decode(cursor).trim();
  if (text === '') return { isBackward: false, key: undefined };
  if (/^[\w-]{7,1372}$/.test(text) && text.length % 4 !== 1) {
    const bytes = Uint8Array.fromBase64(text, BASE64URL);
    const flags = bytes[0]! - 1;
    const whole = Uint8Array.of(...listing.prefix, ...bytes.subarray(1, -CHECKSUM_BYTES));
    const position = { isBackward: (flags & BACKWARD) > 0, key: flags & WITHOUT_KEY ? undefined : whole };
    const hasValidKey = position.key?.length !== 0 && whole.length <= LIMITS.keyBytesMax;
    if (hasValidKey && encodeCursor(listing, position) === text) return position;
  }
  throw invalid('The cursor is not from a page with this prefix and direction. Omit it for the first page.');
};

// Serves the pages of a listing, in which a caller goes forward and back by cursors.
import { LIMITS } from 'norikv-protocol';
import { ByteReader } from '../../domain/codec/byte-reader.js';
import { ByteWriter } from '../../domain/codec/byte-writer.js';
import { compareKeys } from '../../domain/kv/scan-range.js';
import type { ScanPage, ScanQuery } from '../../ports/kv.js';
import { invalid, keyProblem } from '../requests/validation.js';
import { decodeCursor, encodeCursor, type PagePosition } from './page-cursor.js';
import { decodeToken, invalidToken, NO_TOKEN, pageLimit } from './scan-range.js';

/** Differs from the format of a scan's token. */
const TOKEN_FORMAT = 2;

/** What the earlier responses of a page have returned. */
interface Progress {
  readonly count: number;
  /** Empty while the count is 0. */
  readonly firstKey: Uint8Array;
  readonly lastKey: Uint8Array;
  /** That of the scan. */
  readonly token: Uint8Array;
}

const START: Progress = { count: 0, firstKey: NO_TOKEN, lastKey: NO_TOKEN, token: NO_TOKEN };

const encodeProgress = ({ count, firstKey, lastKey, token }: Progress): Uint8Array => {
  const to = new ByteWriter();
  to.u8(TOKEN_FORMAT);
  to.varint(count);
  for (const bytes of [firstKey, lastKey, token]) to.blob(bytes);
  return to.view();
};

/** @throws NodeError `INVALID_ARGUMENT` */
const decodeProgress = (bytes: Uint8Array, limit: number): Progress => {
  try {
    const from = new ByteReader(bytes);
    const format = from.u8();
    const progress = { count: from.varint(), firstKey: from.blob(), lastKey: from.blob(), token: from.blob() };
    const { count, firstKey, lastKey } = progress;
    const hasKeys = count === 0 || (keyProblem(firstKey) ?? keyProblem(lastKey)) === undefined;
    if (format === TOKEN_FORMAT && count <= limit && hasKeys) return progress;
  } catch {
    // The token is too short.
  }
  throw invalidToken();
};

/** The scan from `position` onwards. A cursor can only narrow the listing. */
const scanFrom = (listing: ScanQuery, { isBackward, key }: PagePosition): ScanQuery => {
  const query = { ...listing, reverse: listing.reverse !== isBackward, cursor: undefined };
  const { start, end, reverse } = query;
  if (key === undefined) return query;
  if (reverse) return end && compareKeys(end, key) < 0 ? query : { ...query, end: key, endInclusive: false };
  return start && compareKeys(start, key) > 0 ? query : { ...query, start: key, startExclusive: true };
};

/**
 * Runs a query with or without a cursor. With one, it scans for one entry more than the page has, which shows whether a
 * further page follows.
 *
 * A scan may return fewer entries than it was asked for, because of their size or of many deleted keys. The response then
 * has a token for the rest of the page. Its cursors describe the entries so far, so a caller may also stop there.
 *
 * @param scan runs a query without a cursor
 * @throws NodeError
 */
export const scanOrList = (query: ScanQuery, scan: (query: ScanQuery) => Promise<ScanPage>): Promise<ScanPage> =>
  query.cursor === undefined ? scan(query) : list(query, query.cursor, scan);

const list = async (
  listing: ScanQuery,
  cursor: Uint8Array,
  scan: (query: ScanQuery) => Promise<ScanPage>,
): Promise<ScanPage> => {
  if (listing.countOnly) throw invalid('A count has no pages. Omit the cursor.');
  const limit = pageLimit(listing.limit || LIMITS.pageLimitDefault);
  const position = decodeCursor(listing, cursor);
  const before = listing.token.length === 0 ? START : decodeProgress(listing.token, limit);
  const missing = limit - before.count;
  const page = await scan({
    ...scanFrom(listing, position),
    token: before.token,
    limit: Math.min(missing + 1, LIMITS.scanLimitMax),
    limitIsTotal: missing < LIMITS.scanLimitMax,
  });
  const entries = page.entries.slice(0, missing);
  const count = before.count + entries.length;
  const firstKey = before.count > 0 ? before.firstKey : entries[0]?.key;
  const lastKey = entries.at(-1)?.key ?? before.lastKey;
  const isFull = page.entries.length > missing;
  const token = isFull ? NO_TOKEN : page.nextToken;
  const onwardKey = isFull ? lastKey : token.length > 0 ? decodeToken(token) : undefined;
  const { isBackward } = position;
  const onward = onwardKey && encodeCursor(listing, { isBackward, key: onwardKey });
  const back = position.key && encodeCursor(listing, { isBackward: !isBackward, key: firstKey });
  return {
    ...page,
    entries,
    nextToken: token.length > 0 ? encodeProgress({ count, firstKey: firstKey ?? NO_TOKEN, lastKey, token }) : NO_TOKEN,
    cursor: isBackward ? back : onward,
    previous: isBackward ? onward : back,
    backward: isBackward,
  };
};

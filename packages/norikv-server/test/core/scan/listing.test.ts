// Cursors, pages and buffered keys, over a scan of a sorted array whose pages end at random places.
import { readFileSync } from 'node:fs';
import { Rng } from 'nori-testkit';
import { expect, test } from 'vitest';
import { scanWithBufferedKeys } from '../../../src/core/scan/buffered-keys.js';
import { coveredRange, isInRange } from '../../../src/core/scan/covered-range.js';
import { scanOrList } from '../../../src/core/scan/listing.js';
import { decodeCursor, encodeCursor } from '../../../src/core/scan/page-cursor.js';
import { encodeToken, NO_TOKEN, pageLimit } from '../../../src/core/scan/scan-range.js';
import { scanQuery, utf8 } from '../fixture.js';

const VECTORS = JSON.parse(readFileSync(new URL('../../../../../test/clients/page-cursors.json', import.meta.url)));
const BYTES = [0, 97, 255];
const KEYS = BYTES.flatMap((a) => [[a], ...BYTES.flatMap((b) => [[a, b], ...BYTES.map((c) => [a, b, c])])]).map((key) =>
  Uint8Array.from(key),
);
const hex = (key) => key.toHex();

const inOrder = (keys, query) => {
  const selected = keys.filter((key) => isInRange(key, coveredRange(query, NO_TOKEN)));
  return query.reverse ? selected.reverse() : selected;
};

/** Like a node, it may stop at any key, also a deleted one, and has a token after a full page. */
const scanOf = (stored, rng) => async (query) => {
  const entries = [];
  for (const key of inOrder(KEYS, query)) {
    if (stored.includes(key)) entries.push({ key, value: key, version: { term: 1, index: 1 } });
    if (entries.length === pageLimit(query.limit) || rng.chance(0.15)) return { entries, nextToken: encodeToken(key) };
  }
  return { entries, nextToken: NO_TOKEN };
};

const readAll = async (query, scan) => {
  const all = { keys: [], count: 0 };
  for (let token = NO_TOKEN; ;) {
    const page = await scanOrList({ ...query, token }, scan);
    all.keys.push(...page.entries.map(({ key }) => hex(key)));
    all.count += page.count ?? 0;
    token = page.nextToken;
    if (token.length === 0) return { ...page, ...all, keys: page.backward ? all.keys.reverse() : all.keys };
  }
};

const randomQuery = (rng) =>
  scanQuery({
    prefix: rng.pick(KEYS).subarray(0, rng.pick([0, 0, 1])),
    start: rng.chance(0.3) ? rng.pick(KEYS) : undefined,
    startExclusive: rng.chance(0.5),
    end: rng.chance(0.3) ? rng.pick(KEYS) : undefined,
    endInclusive: rng.chance(0.5),
    reverse: rng.chance(0.5),
    limit: rng.range(1, 6),
  });

test('a listing has full pages in both directions, also with the buffered writes of a transaction', async () => {
  const rng = new Rng(1);
  for (let round = 0; round < 300; round++) {
    const stored = KEYS.filter(() => rng.chance(0.6));
    const addedKeys = KEYS.filter(() => round % 2 && rng.chance(0.2));
    const removedKeys = KEYS.filter((key) => round % 2 && !addedKeys.includes(key) && rng.chance(0.2));
    const visible = KEYS.filter(
      (key) => (stored.includes(key) || addedKeys.includes(key)) && !removedKeys.includes(key),
    );
    const query = { ...randomQuery(rng), addedKeys, removedKeys };
    const scan = (each) => scanWithBufferedKeys(each, scanOf(stored, rng));
    const expected = inOrder(visible, query).map(hex);
    expect((await readAll(query, scan)).keys).toEqual(expected);
    if (addedKeys.length > 0) expect((await readAll({ ...query, countOnly: true }, scan)).count).toBe(expected.length);
    const pages = [];
    do pages.push(await readAll({ ...query, cursor: utf8(pages.at(-1)?.cursor ?? '') }, scan));
    while (pages.at(-1).cursor !== undefined);
    const starts = Array.from({ length: Math.ceil(expected.length / query.limit) || 1 }, (_, at) => at * query.limit);
    expect(pages.map(({ keys }) => keys)).toEqual(starts.map((at) => expected.slice(at, at + query.limit)));
    for (let page = pages.pop(); page.previous !== undefined || pages.length > 0;) {
      page = await readAll({ ...query, cursor: utf8(page.previous) }, scan);
      const { keys, cursor } = pages.pop();
      expect(page).toMatchObject({ keys, cursor });
    }
  }
});

test('any cursor selects only keys of the range, and a damaged one is refused', async () => {
  const rng = new Rng(2);
  for (let round = 0; round < 500; round++) {
    const query = { ...randomQuery(rng), limit: 100 };
    const key = rng.pick(KEYS.filter((each) => hex(each).startsWith(hex(query.prefix))));
    const cursor = encodeCursor(query, { isBackward: false, key });
    expect(encodeURIComponent(cursor)).toBe(cursor);
    const follows = (each) => (query.reverse ? each < hex(key) : each > hex(key));
    const { keys } = await readAll({ ...query, cursor: utf8(` ${cursor}\r\n`) }, scanOf(KEYS, rng));
    expect(keys).toEqual(inOrder(KEYS, query).map(hex).filter(follows));
    const at = rng.int(cursor.length);
    const damaged = cursor.slice(0, at) + rng.pick(['', ...'Az9-_=+%é']) + cursor.slice(at + rng.int(2));
    if (damaged !== cursor) expect(() => decodeCursor(query, utf8(damaged))).toThrow('The cursor is not');
    const token = Uint8Array.of(2, ...rng.bytes(rng.int(8)));
    await scanOrList({ ...query, cursor: utf8(cursor), token }, scanOf(KEYS, rng)).catch((error) =>
      expect(error.code).toBe('INVALID_ARGUMENT'),
    );
  }
});

test('the cursors that the SDKs of 0.8.0 made stay valid', () => {
  for (const { prefix, key, reverse, cursor, previous } of VECTORS.valid) {
    const listing = { prefix: Uint8Array.fromHex(prefix), reverse };
    const position = { isBackward: false, key: Uint8Array.fromHex(key) };
    expect(decodeCursor(listing, utf8(cursor))).toEqual(position);
    expect(encodeCursor(listing, position)).toBe(cursor);
    expect(decodeCursor(listing, utf8(previous)).isBackward).toBe(true);
  }
  const longest = { isBackward: false, key: new Uint8Array(1024) };
  expect(decodeCursor(scanQuery(), utf8(encodeCursor(scanQuery(), longest)))).toEqual(longest);
  const tooLong = encodeCursor(scanQuery(), { isBackward: false, key: new Uint8Array(1025) });
  expect(() => decodeCursor(scanQuery(), utf8(tooLong))).toThrow('The cursor is not');
});

test('the largest page knows whether it is the last', async () => {
  const entries = Array.from({ length: 10_001 }, (_, i) => ({ key: utf8(`${i}`.padStart(5, '0')) }));
  for (const count of [10_000, 10_001]) {
    const scan = async ({ token, limit }) => {
      const some = entries.slice(token.length > 0 ? 10_000 : 0, count).slice(0, pageLimit(limit));
      return { entries: some, nextToken: some.length === limit ? encodeToken(some.at(-1).key) : NO_TOKEN };
    };
    const { keys, cursor } = await readAll(scanQuery({ limit: 10_000, cursor: NO_TOKEN }), scan);
    expect([keys.length, cursor !== undefined]).toEqual([10_000, count > 10_000]);
  }
});

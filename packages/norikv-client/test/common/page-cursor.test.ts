import { Rng } from 'nori-testkit';
import { expect, test } from 'vitest';
import { binaryText, rangeTest } from '../../src/common/key-order.js';
import { decodeCursor, encodeCursor, rangeFrom } from '../../src/common/page-cursor.js';
import { unpooledRows } from '../../src/common/rows.js';
import { scanRange } from '../../src/common/scan-pages.js';

const cursorAfter = (range, key) => encodeCursor(range, { isBackward: false, key });
const rangeAfter = (range, cursor) => rangeFrom(range, decodeCursor(range, cursor));

const BYTES = [0, 97, 255];
const KEYS = BYTES.flatMap((a) => [
  [a],
  ...BYTES.flatMap((b) => [
    [a, b],
    [a, b, 0],
  ]),
]).map((key) => Buffer.from(key));
const ALL = scanRange({}, unpooledRows.toBytes);

test('any cursor selects exactly the keys of the range that follow it, and a damaged one is rejected', () => {
  const rng = new Rng(1);
  const pick = <T>(choices: ArrayLike<T>): T => choices[Math.floor(rng.next() * choices.length)]!;
  for (let round = 0; round < 1000; round++) {
    const [last, reverse] = [pick(KEYS), pick([false, true])];
    const prefix = last.subarray(0, pick([0, 0, 1, 2]));
    const bounds = { [pick(['gt', 'gte', 'none'])]: pick(KEYS), [pick(['lt', 'lte', 'none'])]: pick(KEYS) };
    const range = scanRange({ prefix, reverse, ...bounds }, unpooledRows.toBytes);
    const cursor = cursorAfter(range, last);
    expect(encodeURIComponent(cursor)).toBe(cursor);
    const orders = { gt: [1], gte: [0, 1], lt: [-1], lte: [-1, 0], none: [-1, 0, 1] };
    const expected = KEYS.filter(
      (key) =>
        prefix.equals(key.subarray(0, prefix.length)) &&
        key.compare(last) === (reverse ? -1 : 1) &&
        Object.entries(bounds).every(([name, bound]) => orders[name].includes(key.compare(bound))),
    );
    expect(KEYS.map(binaryText).filter(rangeTest(rangeAfter(range, cursor)))).toEqual(expected.map(binaryText));
    const at = Math.floor(rng.next() * cursor.length);
    const damaged = cursor.slice(0, at) + pick(['', ...'Az9-_=+%é']) + cursor.slice(at + pick([0, 1]));
    if (damaged !== cursor) expect(() => rangeAfter(range, damaged)).toThrow(/The cursor is not/);
  }
});

test('a cursor may be missing from a query string, but must not be another type or too long', () => {
  for (const cursor of [undefined, null, '', '\n']) expect(rangeAfter(ALL, cursor)).toBe(ALL);
  expect(rangeAfter(ALL, cursorAfter(ALL, new Uint8Array(1024))).start).toHaveLength(1024);
  for (const cursor of [0, {}, [cursorAfter(ALL, KEYS[0]!)], cursorAfter(ALL, new Uint8Array(1025))]) {
    expect(() => rangeAfter(ALL, cursor)).toThrow(/The cursor is not/);
  }
});

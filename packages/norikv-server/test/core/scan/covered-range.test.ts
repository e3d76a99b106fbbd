import { expect, test } from 'vitest';
import { coveredRange } from '../../../src/core/scan/covered-range.js';
import { encodeToken, NO_TOKEN } from '../../../src/core/scan/scan-range.js';

const bytes = (text?: string) => (text === undefined ? undefined : Buffer.from(text, 'latin1'));
const token = (key?: string) => (key === undefined ? NO_TOKEN : encodeToken(bytes(key)));

test.each([
  [{}, '', ''],
  [{ prefix: 'a' }, 'a', 'b'],
  [{ prefix: '\xff' }, '\xff', ''],
  [{ start: 'a', startExclusive: true, end: 'c', endInclusive: true }, 'a\0', 'c\0'],
  [{ end: '' }, '\0', '\0'],
  [{ prefix: 'a', last: 'a3' }, 'a', 'a3\0'],
  [{ prefix: 'a', after: 'a3' }, 'a3\0', 'b'],
  [{ prefix: 'a', reverse: true, last: 'a3' }, 'a3', 'b'],
  [{ prefix: 'a', reverse: true, after: 'a3' }, 'a', 'a3'],
])('the page %j covers %j to %j', ({ prefix = '', start, end, after, last, ...flags }, ...expected) => {
  const query = { ...flags, prefix: bytes(prefix), start: bytes(start), end: bytes(end), token: token(after) };
  const covered = coveredRange(query, token(last));
  expect([covered.start, covered.end].map((bound) => Buffer.from(bound).toString('latin1'))).toEqual(expected);
});

// The keys of a format sort, select and parse like the values in them.
import fc from 'fast-check';
import { hashTagOf } from 'norikv-protocol';
import { describe, expect, test } from 'vitest';
import { date, float, int64, integer, keyFormat, tag, text } from '../src/keys.js';

const compareBytes = (a, b) => Buffer.compare(Buffer.from(a), Buffer.from(b));
/** UTF-8 has the order of code points, unlike JavaScript's own comparison of strings. */
const compare = (a, b) => (typeof a === 'string' ? compareBytes(a, b) : Number(a > b) - Number(a < b));

/** Few and short, so that texts often share a prefix. They are the escapes, the separators, and their neighbours. */
const anyText = fc.string({ unit: fc.constantFrom(...'\0\n !"$%&07:;Bz{|}~é\uffff😀'), maxLength: 3 });
const anyTag = anyText.filter((value) => value !== '');
const smallInteger = fc.integer({ min: -11, max: 11 });
const YEARS = { min: new Date('0000-01-01T00:00:00Z'), max: new Date('9999-12-31T23:59:59.999Z'), noInvalidDate: true };

describe.each([
  ['text', text, fc.oneof(anyText, anyText, fc.string({ unit: 'binary' }))],
  ['integer', integer, fc.oneof(smallInteger, fc.maxSafeInteger())],
  ['int64', int64, fc.oneof(smallInteger.map(BigInt), fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n))],
  ['float', float, fc.oneof(smallInteger, fc.double({ noNaN: true })).map((value) => value + 0)],
  ['date', date, fc.date(YEARS)],
])('a part of type %s', (_, part, values) => {
  const format = keyFormat('app', tag, 'index', part, part);
  const key = (pair) => format.key('acme', ...pair);

  test('sorts by its value, before the next part counts', async () => {
    const property = fc.property(fc.array(values, { minLength: 4, maxLength: 4 }), (some) => {
      const pairs = some.flatMap((first) => some.map((second) => [first, second]));
      const expected = pairs.toSorted((a, b) => compare(a[0], b[0]) || compare(a[1], b[1]));
      expect(pairs.map(key).sort(compareBytes).map(format.parse)).toEqual(expected.map((pair) => ['acme', ...pair]));
    });
    await fc.assert(property, { numRuns: 200 });
  });

  test('is in a range exactly if its value is, including both bounds', async () => {
    const last = keyFormat('app', tag, part);
    const holds = ({ prefix, gte, lt }, found) =>
      found.startsWith(prefix) && compareBytes(found, gte) >= 0 && (lt === undefined || compareBytes(found, lt) < 0);
    const property = fc.property(values, values, values, (from, to, other) => {
      for (const value of [from, to, other]) {
        const isInside = compare(from, value) <= 0 && compare(value, to) <= 0;
        expect(holds(format.range(['acme'], { from, to }), key([value, other]))).toBe(isInside);
        expect(holds(last.range(['acme'], { from, to }), last.key('acme', value))).toBe(isInside);
        expect(holds(format.range(['acme']), key([value, other]))).toBe(true);
        expect(holds(last.range(['acme'], { from }), last.key('acme', value))).toBe(compare(from, value) <= 0);
        expect(holds(last.range(['acme'], { before: to }), last.key('acme', value))).toBe(compare(value, to) < 0);
        expect(key([value, other]).startsWith(format.range(['acme', from]).prefix)).toBe(compare(from, value) === 0);
      }
    });
    await fc.assert(property, { numRuns: 200 });
  });
});

test("no text changes the hash tag, or reaches another tenant's keys", async () => {
  const format = keyFormat('app', text, tag, text);
  const tagOf = (key) => Buffer.from(hashTagOf(Buffer.from(key))).toString();
  const property = fc.property(anyText, anyTag, anyTag, (typed, tenant, other) => {
    const key = format.key(typed, tenant, typed);
    expect(format.parse(key)).toEqual([typed, tenant, typed]);
    expect(`{${tagOf(key)}}`).toBe(tag.encode(tenant));
    expect(key.startsWith(format.range([typed, other]).prefix)).toBe(tenant === other);
  });
  await fc.assert(property, { numRuns: 500 });
});

test('text beyond ASCII keeps its size, and zero has one key', () => {
  expect(Buffer.byteLength(text.encode('語'.repeat(120)))).toBe(361);
  for (const part of [integer, float]) expect(part.encode(-0)).toBe(part.encode(0));
});

test('parsing keeps a leading U+FEFF, and its error quotes no part', () => {
  expect(keyFormat(text).parse(Buffer.from('\ufeffa!'))).toEqual(['\ufeffa']);
  for (const call of [() => keyFormat('app', integer).parse('secret'), () => integer.encode('secret')])
    expect(call).toThrow(/^(?!.*secret)/);
});

test.each([
  ['bounds on a tag', () => keyFormat('app', tag).range([], { from: 'a' })],
  ['a number as a 64-bit integer', () => int64.encode(2 ** 60)],
  ['a bigint as a float', () => float.encode(2n ** 60n + 1n)],
  ['an undefined tenant', () => keyFormat('app', tag, text).range([undefined])],
  ['a tenant outside an array', () => keyFormat('app', tag, text).range('a')],
  ['an unknown bound', () => keyFormat('app', integer).range([], { lt: 1 })],
  ['a date in place of the bounds', () => keyFormat('app', date).range([], new Date())],
  ['an empty tag', () => tag.encode('')],
  ['half of a surrogate pair', () => text.encode('😀'.slice(0, 1))],
  ['a number in a string', () => integer.encode('7')],
  ['a fraction as an integer', () => integer.encode(1.5)],
  ['NaN', () => float.encode(Number.NaN)],
  ['a date from JSON', () => date.encode('2026-01-03')],
  ['an invalid date', () => date.encode(new Date('soon'))],
  ['a missing part', () => keyFormat('app', text, integer).key('a')],
  ['a name with a separator', () => keyFormat('app:user', text)],
  ['a key of another format', () => keyFormat('app', integer).parse('app:7')],
])('refuses %s', (_, call) => expect(call).toThrow(expect.objectContaining({ code: 'INVALID_ARGUMENT' })));

import fc from 'fast-check';
import { expect, test } from 'vitest';
import { KeyRanges, keyBytes } from '../../../src/domain/watch/key-ranges.js';

const text = fc.string({ unit: fc.constantFrom('\0', 'a', 'b', '\xff'), minLength: 1, maxLength: 6 });
const texts = fc.array(text, { maxLength: 6 });

test('has exactly the keys and prefixes, in whatever order they are given', async () => {
  await fc.assert(
    fc.property(texts, texts, text, (keys, prefixes, key) => {
      const ranges = new KeyRanges(keys, prefixes);
      expect(ranges.has(keyBytes(key))).toBe(keys.includes(key) || prefixes.some((each) => key.startsWith(each)));
      expect(new KeyRanges([...keys, ...keys].reverse(), prefixes.toReversed())).toEqual(ranges);
    }),
    { numRuns: 500 },
  );
});

test('a key does not cover the prefix with the same bytes', () => {
  const [key, prefix] = [new KeyRanges(['a'], []), new KeyRanges([], ['a'])];
  expect([key.covers(prefix), prefix.covers(key)]).toEqual([false, true]);
});

test('a summary is small, and covers the ranges', async () => {
  await fc.assert(
    fc.property(fc.array(text, { maxLength: 300, size: 'max' }), fc.nat(200), (keys, shared) => {
      const ranges = new KeyRanges(
        keys.map((key) => 'x'.repeat(shared) + key),
        ['y'],
      );
      const summary = ranges.summary();
      expect([summary.covers(ranges), summary.has(keyBytes('z'))]).toEqual([true, false]);
      expect(summary.keys.length + summary.prefixes.length).toBeLessThanOrEqual(64);
      expect([...summary.keys, ...summary.prefixes].join('').length).toBeLessThanOrEqual(64 * 128);
    }),
    { numRuns: 50 },
  );
});

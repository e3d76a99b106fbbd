import fc from 'fast-check';
import { loadKeyHasher } from 'norikv-protocol';
import { expect, test } from 'vitest';
import { Router } from '../../../src/core/requests/router.js';
import { groupsOf, withoutOverlaps } from '../../../src/core/transact/ranges.js';
import { evenRanges, SHARD_COUNT } from '../../../src/domain/cluster/groups.js';

const ALL = Array.from({ length: 24 }, (_, at) => at + 1);
const router = new Router(await loadKeyHasher(), evenRanges(SHARD_COUNT, ALL.length));
const utf8 = (text) => new TextEncoder().encode(text);
const only = (key) => [router.groupOf(utf8(key))];

test.each([
  ['u:{7}', 'u:{7~', only('7')],
  ['u:{7}:a\0', 'u:{7};', only('7')],
  ['}{7}{8}', '}{7}{9}', only('7')],
  ['key', 'key\0', only('key')],
  ['u:{7}', 'u:{7~\0', ALL],
  ['u:{7}', 'v:{7}', ALL],
  ['u:{7}', '', ALL],
  ['u:{7', 'u:{8', ALL],
  ['{}{7}a', '{}{7}b', ALL],
  ['7}a', '7}b', ALL],
  ['', '{7}', ALL],
  ['b', 'a', []],
])('finds the groups of the keys from %j to %j', (start, end, groups) => {
  expect(groupsOf({ start: utf8(start), end: utf8(end) }, router, ALL)).toEqual(groups);
});

test('ranges without overlaps have each key once, in a range that had it', async () => {
  const bound = fc.constantFrom('', 'b', 'c', 'd', 'e');
  const ranges = fc.array(fc.record({ start: bound.map(utf8), end: bound.map(utf8) }), { maxLength: 5 });
  const positionsOf = (key, all) =>
    all.flatMap(({ start, end }, at) =>
      Buffer.compare(start, key) <= 0 && (end.length === 0 || Buffer.compare(key, end) < 0) ? [at] : [],
    );
  await fc.assert(
    fc.property(ranges, (given) => {
      for (const key of [...'\0abcdef'].map(utf8)) {
        const [before, after] = [positionsOf(key, given), positionsOf(key, withoutOverlaps(given))];
        expect(after).toHaveLength(Math.min(1, before.length));
        expect(before).toEqual(expect.arrayContaining(after));
      }
    }),
    { numRuns: 500 },
  );
});

// The invariant checks of a version.
import { expect, test } from 'vitest';
import { Version } from '../../src/manifest/version.js';
import type { Table } from '../../src/table/table.js';

const table = (number: number, smallest: string, largest: string): Table => {
  const [smallestKey, largestKey] = [Buffer.from(smallest), Buffer.from(largest)];
  return {
    savedBytes: 0,
    meta: { number, fileBytes: 1, smallestSeq: 1, largestSeq: 1 },
    smallestKey,
    largestKey,
    retain() {},
  } as unknown as Table;
};

test('tables in a level below L0 must not overlap', () => {
  const version = Version.empty().edited(new Set(), [{ level: 1, table: table(1, 'a', 'c') }]);
  expect(version.edited(new Set(), [{ level: 1, table: table(2, 'd', 'e') }]).tablesIn(1)).toHaveLength(2);
  expect(version.edited(new Set(), [{ level: 0, table: table(3, 'b', 'e') }]).tablesIn(0)).toHaveLength(1);
  expect(() => version.edited(new Set(), [{ level: 1, table: table(4, 'c', 'e') }])).toThrow(
    'tables of a level are disjoint (1, 1, 4)',
  );
});

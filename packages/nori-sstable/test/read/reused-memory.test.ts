// A cursor with `reuseMemory` must not apply the state of one block to the next.
import { expect, test } from 'vitest';
import { SSTableReader, type TableEntry } from '../../src/index.js';
import { entryAt, memoryFileSystem, PATH, put, readBytes, tableOf, writeBytes, writeTable } from '../support.js';

const valuesOf = (prefix: string, sizes: readonly number[]): TableEntry[] =>
  sizes.map((size, i) => put(`${prefix}${i}`, prefix.repeat(size)));

// Two blocks, in which the third entries begin at the same offset, and the second ones do not.
const entries = [...valuesOf('a', [10, 40, 20, 100]), ...valuesOf('b', [40, 10, 20, 100])];
const BLOCKS = { blockBytes: 240 };
/** One block at a time. */
const REUSING = { fillCache: false, readAheadBytes: 1, reuseMemory: true };

test('prev does not use entry offsets from the previous block', async () => {
  const table = await tableOf(entries, BLOCKS);
  expect(table.properties.dataBlocks).toBe(2);
  const cursor = table.cursor(REUSING);
  cursor.seek(entries[3]!.key);
  cursor.prev();
  for (const next of [3, 4, 5, 6]) {
    cursor.next();
    expect(entryAt(cursor)).toEqual(entries[next]);
  }
  cursor.prev();
  expect(entryAt(cursor)).toEqual(entries[5]);
  await table.close();
});

test('the previous block is reread after a corrupt block', async () => {
  const fs = await memoryFileSystem();
  const { dataBytes } = await writeTable(fs, PATH, entries, BLOCKS);
  const bytes = await readBytes(fs, PATH);
  bytes[dataBytes - 20]! ^= 1;
  await writeBytes(fs, PATH, bytes);
  const table = await SSTableReader.open({ fs, path: PATH });
  const cursor = table.cursor(REUSING);
  cursor.seek(entries[3]!.key);
  expect(() => cursor.next()).toThrow(/checksum/);
  expect(cursor.valid).toBe(false);
  cursor.seek(entries[1]!.key);
  expect(entryAt(cursor)).toEqual(entries[1]);
  await table.close();
});

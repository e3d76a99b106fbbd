import { codecFor } from 'nori-io';
import { Rng } from 'nori-testkit';
import { afterEach, expect, test, vi } from 'vitest';
import { COMPRESSIONS, memoryFileSystem, PATH, put, tableOf, text, writeTable } from './support.js';

afterEach(() => vi.restoreAllMocks());

const rng = new Rng(1);
const keyOf = (i: number): string => `key${String(i).padStart(6, '0')}`;
const prose = (i: number): string => `value ${i} `.repeat(100).slice(0, 800);
/** Four entries fill a block. */
const entriesOf = (count: number, isRandom: (i: number) => boolean) =>
  Array.from({ length: count }, (_, i) => put(keyOf(i), isRandom(i) ? rng.bytes(900) : prose(i).padEnd(900)));
const written = async (entries, compression) => writeTable(await memoryFileSystem(), PATH, entries, { compression });

test.each(COMPRESSIONS)('a table with %s records exactly what it has saved', async (compression) => {
  const entries = entriesOf(200, (i) => i % 40 < 20);
  const table = await tableOf(entries, { compression });
  const { dataBytes, savedBytes } = table.properties;
  expect(dataBytes + savedBytes).toBe((await written(entries, 'none')).dataBytes);
  expect(savedBytes > dataBytes / 2).toBe(compression !== 'none');
  await table.close();
});

test('incompressible blocks stay as they are, and few of them are tried', async () => {
  const entries = entriesOf(4000, () => true);
  const attempts = vi.spyOn(codecFor('lz4'), 'compress');
  const { dataBytes, dataBlocks, savedBytes } = await written(entries, 'lz4');
  expect([dataBytes, savedBytes]).toEqual([(await written(entries, 'none')).dataBytes, 0]);
  expect(attempts.mock.calls.length).toBeLessThan(dataBlocks / 12);
});

test.each([4, 28, 120, 800])('compression resumes soon after each run of %i random values', async (run) => {
  const entries = entriesOf(3200, (i) => i % (2 * run) < run);
  const { dataBytes, savedBytes } = await written(entries, 'lz4');
  expect(savedBytes / (dataBytes + savedBytes)).toBeGreaterThan(0.4);
});

test.each(COMPRESSIONS)('values from %s blocks stay valid after further reads', async (compression) => {
  const entries = [...entriesOf(200, () => false), put('large', 'ab'.repeat(50_000)), put('last', 'cd'.repeat(50_000))];
  const table = await tableOf(entries, { compression });
  const values = entries.map(({ key }) => table.get(key)!.value);
  expect(values.map(text)).toEqual(entries.map(({ value }) => text(value)));
  await table.close();
});

import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { type FileSystem, nodeFileSystem } from 'nori-io';
import { Rng, roundsFromEnv, seedFromEnv } from 'nori-testkit';
import { expect, test } from 'vitest';
import { compareKeys } from '../../src/compare.js';
import {
  BlockCache,
  buildKeyFile,
  type EntryKind,
  type KeyBlock,
  KeyFile,
  type KeyFileOptions,
  SSTableReader,
  type SSTableWriterOptions,
  type TableEntry,
  ValueRead,
} from '../../src/index.js';
import { entries as goldenEntries } from '../golden/v1.js';
import {
  COMPRESSIONS,
  memoryFileSystem,
  PATH,
  put,
  randomEntries,
  readBytes,
  writeBytes,
  writeTable,
} from '../support.js';

const KEYS = '/table.keys';
const INVALID = { code: 'SSTABLE_INVALID_KEY_FILE', file: KEYS };

const numbered = (count: number, valueBytes = 10): TableEntry[] =>
  Array.from({ length: count }, (_, i) => put(`key${String(i).padStart(6, '0')}`, 'v'.repeat(valueBytes), 1 + (i % 9)));

async function written(
  entries: TableEntry[],
  options: Partial<SSTableWriterOptions> = {},
  cache?: BlockCache,
): Promise<KeyFileOptions> {
  const fs = await memoryFileSystem('posix');
  await writeTable(fs, PATH, entries, { keyFile: { path: KEYS }, ...options });
  return { fs, path: KEYS, table: await SSTableReader.open({ fs, path: PATH, ...(cache && { cache }) }) };
}

function built(fs: FileSystem, table: SSTableReader): Promise<Uint8Array> {
  Array.from(buildKeyFile({ fs, path: '/built.keys', table }));
  return readBytes(fs, '/built.keys');
}

const blocksOf = (file: KeyFile): KeyBlock[] => Array.from({ length: file.blockCount }, (_, n) => file.block(n));
const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex');
const lineOf = (e: TableEntry): string => `${hex(e.key)} ${e.seq} ${e.kind} ${e.expiresAtMs} ${hex(e.value)}`;

/** All entries, with their values fetched in ascending or descending order. */
function linesOf(file: KeyFile, reverse = false): string[] {
  const places = blocksOf(file).flatMap((block) => Array.from({ length: block.count }, (_, i) => ({ block, i })));
  const reads: ValueRead[] = [];
  for (const [slot, { block, i }] of reverse ? [...places.entries()].reverse() : places.entries()) {
    if (!reads.at(-1)?.add(block, i, slot)) reads.push(new ValueRead(file, block, i, slot));
  }
  const values: Uint8Array[] = [];
  for (const read of reads) read.run(values);
  return places.map(({ block, i }, slot) => {
    const common = block.bytes.subarray(block.commonStart, block.commonStart + block.commonLength);
    const key = Buffer.concat([common, block.bytes.subarray(block.suffixStart(i), block.suffixStart(i + 1))]);
    const kind = block.kind(i) as EntryKind;
    return lineOf({ key, seq: block.seq(i), kind, expiresAtMs: block.expiresAtMs(i), value: values[slot]! });
  });
}

async function verify(file: KeyFile): Promise<void> {
  for await (const _ of file.verify());
}

const seeds = Array.from({ length: roundsFromEnv(6, 60) }, (_, i) => seedFromEnv() + i);

test.each(seeds)('lists and finds the entries of a random table, seed %i', async (seed) => {
  const rng = new Rng(seed);
  const entries = [...randomEntries(rng, 1200), put(new Uint8Array(9).fill(0xff))];
  const layout = {
    compression: rng.pick(COMPRESSIONS),
    blockBytes: rng.pick([64, 512, 4096]),
    indexPartitionBytes: rng.pick([64, 8192]),
  };
  const options = await written(entries, layout, new BlockCache({ bytesMax: rng.pick([0, 20_000, 1 << 22]) }));
  const file = await KeyFile.open(options);
  for (const reverse of [false, true, false]) expect(linesOf(file, reverse)).toEqual(entries.map(lineOf));
  const blocks = blocksOf(file);
  for (const { key } of [...randomEntries(rng, 50), ...entries.filter((_, i) => i % 32 === 0)]) {
    const n = file.findBlock(key);
    const rank = blocks.slice(0, n).reduce((sum, { count }) => sum + count, blocks[n]!.lowerBound(key));
    expect(rank).toBe(entries.findIndex((entry) => compareKeys(entry.key, key) >= 0));
  }
  const bytes = await readBytes(options.fs, KEYS);
  expect(hex(await built(options.fs, options.table))).toBe(hex(bytes));
  await verify(file);

  for (let round = 0; round < 20; round++) {
    const at = bytes.length - 1 - rng.int(rng.pick([60, bytes.length]));
    const damaged = bytes.slice();
    damaged[at]! ^= 1 << rng.int(8);
    await writeBytes(options.fs, KEYS, rng.chance(0.2) ? bytes.subarray(0, at) : damaged);
    await expect(KeyFile.open(options).then(blocksOf)).rejects.toMatchObject(INVALID);
  }
  await expect(verify(file)).rejects.toMatchObject(INVALID);
});

test('holds the longest keys, the largest numbers and values larger than one read', async () => {
  const entries = Array.from({ length: 36 }, (_, i) => {
    const key = new Uint8Array(65_535).fill(i, i < 18 ? 65_534 : 0);
    return put(key, new Uint8Array(i === 5 ? 300_000 : i).fill(i), i % 2 ? 2 ** 53 - i : i, i % 3 ? 0 : 2 ** 53 - 1);
  });
  expect(linesOf(await KeyFile.open(await written(entries)))).toEqual(entries.map(lineOf));
});

test.each([
  ['with a digest', 3000, {}],
  ['without a digest', 500, { keyFile: undefined }],
])('rejects the file of a table %s that differs in one sequence number', async (_, count, options) => {
  const entries = numbered(count, 100);
  const own = await written(entries, options);
  const other = await written(
    entries.map((entry, i) => (i === count / 2 ? { ...entry, seq: 2 } : entry)),
    options,
  );
  expect(other.table.properties.fileBytes).toBe(own.table.properties.fileBytes);
  const foreign = await built(other.fs, other.table);
  await writeBytes(own.fs, KEYS, foreign);
  await expect(KeyFile.open(own)).rejects.toThrow('belongs to another table');

  // As after a power loss: the right footer behind the blocks of an earlier file.
  foreign.set((await built(own.fs, own.table)).subarray(-48), foreign.length - 48);
  await writeBytes(own.fs, KEYS, foreign);
  const mixed = await KeyFile.open(own);
  expect(() => mixed.block(0)).toThrow('a block is damaged');
});

test('returns no value of an entry that differs from the scan index, and does not blame the table', async () => {
  const own = await written(numbered(10));
  const file = await KeyFile.open(own);
  const other = await KeyFile.open(await written(numbered(10, 11)));
  for (let i = 0; i < 10; i++) {
    expect(() => new ValueRead(file, other.block(0), i, 0).run([])).toThrow('does not match its table');
  }
  expect(own.table.damage.size).toBe(0);
});

test.each([
  ['its entries are small', { path: KEYS, entryBytesMin: 20 }],
  ['the file cannot be created', { path: '/missing/table.keys' }],
])('finishes the table without a scan index if %s', async (_, keyFile) => {
  const { fs, table } = await written(numbered(10), { keyFile });
  await table.verify();
  expect(await fs.readdir('/')).toEqual(['table.sst']);
});

test('keeps key blocks cached while values pass through, and frees them on close', async () => {
  const cache = new BlockCache({ bytesMax: 128 * 1024 });
  const entries = numbered(1000, 1000);
  const options = await written(entries, {}, cache);
  const { pinnedBytes } = cache.stats();
  const file = await KeyFile.open(options);
  const blocks = blocksOf(file);
  linesOf(file);
  expect(cache.stats().blocks).toBe(0);
  expect(options.table.stats().reads).toBeLessThan(20);
  for (const { key } of entries) options.table.get(key);
  expect(cache.stats().evictions).toBeGreaterThan(100);
  expect(cache.stats().bytes).toBeLessThanOrEqual(128 * 1024);
  expect(blocksOf(file).every((block, n) => block === blocks[n])).toBe(true);
  await file.close();
  expect(cache.stats()).toMatchObject({ keyBytes: 0, pinnedBytes });
  expect(() => file.block(0)).toThrow('was closed');
});

test.each([2 ** 31 - 5, 2 ** 31, 2 ** 32 - 5, 2 ** 52])(
  'holds sequence numbers and expiries from %i on',
  async (base) => {
    for (const span of [0, 255, 256, 65_536, 2 ** 32 - 1, 2 ** 32]) {
      const entries = [put('a', '', base + span, base), put('b', '', base, base + span)];
      expect(linesOf(await KeyFile.open(await written(entries)))).toEqual(entries.map(lineOf));
    }
  },
);

test('ends a block where a long prefix changes, unless only a few keys have it', async () => {
  const counts = async (each: number): Promise<number[]> => {
    const entries = [...'abc'].flatMap((group) =>
      Array.from({ length: each }, (_, i) => put(`${group}:user${100 + i}`)),
    );
    return blocksOf(await KeyFile.open(await written(entries))).map(({ count }) => count);
  };
  expect(await counts(200)).toEqual([192, 8, 192, 8, 192, 8]);
  expect(await counts(10)).toEqual([30]);
});

test('limits key blocks to half of the cache', async () => {
  const cache = new BlockCache({ bytesMax: 32_000 });
  blocksOf(await KeyFile.open(await written(numbered(4000), {}, cache)));
  expect(cache.stats().keyBytes).toBeGreaterThan(10_000);
  expect(cache.stats().keyBytes).toBeLessThanOrEqual(16_000);
});

test('reads the golden file of version 1, and still builds the same bytes', async () => {
  const path = fileURLToPath(new URL('../golden/v1.keys', import.meta.url));
  const table = await SSTableReader.open({ fs: nodeFileSystem, path: path.replace(/keys$/, 'sst') });
  const bytes = await built(await memoryFileSystem('posix'), table);
  if (process.env.NORI_UPDATE_GOLDEN === 'v1.keys' && !existsSync(path)) writeFileSync(path, bytes);
  expect(hex(bytes)).toBe(hex(readFileSync(path)));
  const file = await KeyFile.open({ fs: nodeFileSystem, path, table });
  expect(linesOf(file)).toEqual(goldenEntries().map(lineOf));
  await file.close();
  await table.close();
});

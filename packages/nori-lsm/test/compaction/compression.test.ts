// How compression affects the shape of the tree, size estimates and manual compactions.
import { MemoryFileSystem } from 'nori-io/memory';
import { expect, onTestFinished, test } from 'vitest';
import { inlineExecutor, Lsm, type LsmOptions } from '../../src/index.js';
import { text } from '../support.js';

const KEYS = 600;
const KIB = 1024;
const SMALL = { memtableBytes: 64 * KIB, tableBytes: 16 * KIB, levelBytesBase: 64 * KIB, levelRatio: 3 };

const keyOf = (i: number): string => `key${String((i * 257) % KEYS).padStart(4, '0')}`;

const open = async (fs: MemoryFileSystem, compression: LsmOptions['compression']): Promise<Lsm> => {
  const db = await Lsm.open({ dir: '/db', fs, executor: inlineExecutor(fs), durability: 'os', compression, ...SMALL });
  onTestFinished(() => db.close());
  return db;
};

const filled = async (compression: LsmOptions['compression'], fs = new MemoryFileSystem()): Promise<Lsm> => {
  const db = await open(fs, compression);
  for (let i = 0; i < KEYS; i++) await db.put(keyOf(i), keyOf(i).padEnd(KIB));
  await db.compact();
  return db;
};

test('tables, levels and exports hold as many entries as without compression', async () => {
  const [plain, packed] = [await filled('none'), await filled('lz4')];
  expect(packed.stats().tableBytes).toBeLessThan(plain.stats().tableBytes / 5);
  expect(packed.stats().baseLevel).toBe(plain.stats().baseLevel);
  expect(packed.stats().levels.at(-1)!.tables).toBeGreaterThan(KEYS / 32);
  const part = async (db: Lsm) => (await db.exportTables('/part', { bytesMax: 40 * KIB })).entries;
  expect(await part(packed)).toBeLessThan(1.5 * (await part(plain)));
});

test('the size of a range is estimated with and without compression', async () => {
  const db = await filled('lz4');
  const half = { lt: 'key0300' };
  expect(db.approximateSize(half)).toBeLessThan(30 * KIB);
  expect(db.approximateSize(half, { uncompressed: true }) / (300 * KIB)).toBeCloseTo(1, 1);
});

test('compact() gives all tables the current compression, and then has nothing to do', async () => {
  const fs = new MemoryFileSystem();
  await (await filled('none', fs)).close();
  for (const compression of ['lz4', 'none'] as const) {
    const db = await open(fs, compression);
    await db.compact();
    const { tableBytes, savedBytes, compactionWrittenBytes } = db.stats();
    if (compression === 'lz4') expect(tableBytes).toBeLessThan((KEYS * KIB) / 5);
    else expect(savedBytes).toBe(0);
    await db.compact();
    expect(db.stats().compactionWrittenBytes).toBe(compactionWrittenBytes);
    expect(text(db.getSync(keyOf(7)))).toBe(keyOf(7).padEnd(KIB));
    await db.close();
  }
});

test('compact() does not fill the disk only to decompress tables', async () => {
  const fs = new MemoryFileSystem({ capacityBytes: 2 ** 30 });
  await (await filled('lz4', fs)).close();
  const db = await open(fs, 'none');
  fs.capacityBytes -= (await fs.freeBytes('/db')) - KEYS * KIB;
  await db.compact();
  expect(await fs.freeBytes('/db')).toBeGreaterThan(0.9 * KEYS * KIB);
});

test("compact() keeps a keyspace's own compression", async () => {
  const db = await open(new MemoryFileSystem(), 'none');
  const words = await db.openKeyspace('words', { compression: 'lz4' });
  for (let i = 0; i < 100; i++) await words.put(keyOf(i), 'word '.repeat(200));
  await db.compact();
  await db.compact();
  const { savedBytes, compactionWrittenBytes } = db.stats();
  await db.compact();
  expect(db.stats().compactionWrittenBytes).toBe(compactionWrittenBytes);
  expect(savedBytes).toBeGreaterThan(80 * KIB);
});

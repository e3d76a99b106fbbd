// A large table reads its index and filter at its first use, so that opening does not grow with the data.
import { MemoryFileSystem } from 'nori-io/memory';
import { expect, onTestFinished, test, vi } from 'vitest';
import { Lsm, type LsmOptions } from '../../src/index.js';

const VALUE = 'v'.repeat(1000);

/** Two tables of 600 KB, with the prefixes `a` and `b`. */
const create = async (): Promise<MemoryFileSystem> => {
  const fs = new MemoryFileSystem();
  const db = await Lsm.open({ dir: '/db', fs, compression: 'none', autoCompact: false, keyFiles: 'never' });
  for (const prefix of ['a', 'b']) {
    await db.batch(Array.from({ length: 600 }, (_, i) => ({ type: 'put', key: `${prefix}${i}`, value: VALUE })));
    await db.flush();
  }
  await db.close();
  return fs;
};

const open = async (fs: MemoryFileSystem, options: Partial<LsmOptions> = {}): Promise<Lsm> => {
  const db = await Lsm.open({ dir: '/db', fs, ...options });
  onTestFinished(() => db.close());
  return db;
};

/** Flips a byte of the first table that lies in its index or filter. */
const damageIndex = async (fs: MemoryFileSystem): Promise<void> => {
  const [name] = (await fs.readdir('/db')).filter((each) => each.endsWith('.sst')).sort();
  const file = await fs.open(`/db/${name}`, 'write');
  const byte = new Uint8Array(1);
  const offset = file.sizeSync() - 600;
  await file.read(byte, offset);
  await file.write([Uint8Array.of(byte[0]! ^ 1)], offset);
  await file.close();
};

const CORRUPT = { code: 'LSM_CORRUPT_TABLE' };

test.each([false, true])('a get loads only the table that it needs; readOnly: %s', async (readOnly) => {
  const db = await open(await create(), { readOnly });
  expect(db.stats().pinnedBytes).toBe(0);
  expect(await db.getString('a5')).toBe(VALUE);
  const one = db.stats().pinnedBytes;
  expect(one).toBeGreaterThan(0);
  expect([...db.keysSync()]).toHaveLength(1200);
  expect(db.stats().pinnedBytes).toBeGreaterThan(one);
});

test.each<Partial<LsmOptions>>([{ tolerateDamage: true }, { onDamageChange: () => {} }, { diskReads: 'async' }])(
  'open loads all tables with %o',
  async (options) => expect((await open(await create(), options)).stats().pinnedBytes).toBeGreaterThan(0),
);

test.each<[string, (db: Lsm) => Promise<unknown>]>([
  ['get', (db) => expect(db.get('a5')).rejects.toMatchObject(CORRUPT)],
  ['scan', async (db) => expect(() => [...db.keysSync()]).toThrow(expect.objectContaining(CORRUPT))],
  ['size estimate', async (db) => db.approximateSize({ gte: 'a3', lt: 'a4' })],
  ['verification', async (db) => expect((await db.verify()).problems).toMatchObject([CORRUPT])],
  ['compaction', (db) => db.put('a5', 'new').then(() => expect(db.compact()).rejects.toMatchObject(CORRUPT))],
])('a %s finds a damaged index, and other tables stay readable', async (_, use) => {
  const fs = await create();
  await damageIndex(fs);
  const db = await open(fs);
  expect(db.damage()).toEqual([]);
  await use(db);
  expect(db.damage()).toHaveLength(1);
  await expect(db.get('a6')).rejects.toMatchObject(CORRUPT);
  expect(await db.getString('b5')).toBe(VALUE);
});

test('the first reads pass a damaged table whose range is deleted', async () => {
  const fs = await create();
  await damageIndex(fs);
  const before = await Lsm.open({ dir: '/db', fs, autoCompact: false });
  await before.deleteRange({ prefix: 'a' });
  await before.close();
  const reads = [(db: Lsm) => [...db.keysSync()].length === 600, (db: Lsm) => db.getSync('a5') === undefined];
  for (const read of reads) expect(read(await open(fs, { readOnly: true }))).toBe(true);
});

test('a failed read of the index is no damage, and is repeated', async () => {
  const fs = await create();
  const file = await fs.open('/db/CURRENT', 'read');
  await file.close();
  const db = await open(fs);
  const read = vi.spyOn(Object.getPrototypeOf(file), 'readSync').mockImplementationOnce(() => {
    throw new Error('interrupted');
  });
  onTestFinished(() => read.mockRestore());
  await expect(db.get('a5')).rejects.toThrow('interrupted');
  expect(await db.getString('a5')).toBe(VALUE);
  expect(db.damage()).toEqual([]);
});

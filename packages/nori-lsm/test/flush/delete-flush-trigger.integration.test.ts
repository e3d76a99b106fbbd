// Deletes that cover much table data trigger a flush, so their space is reclaimed without further writes.
import { Buffer } from 'node:buffer';
import { MemoryFileSystem } from 'nori-io/memory';
import { expect, test } from 'vitest';
import { Lsm, type LsmOptions } from '../../src/index.js';

const DIR = '/db';
const KIB = 1024;
const small = { memtableBytes: 64 * KIB, tableBytes: 16 * KIB, blockBytes: KIB, levelBytesBase: 64 * KIB };

const open = (fs = new MemoryFileSystem(), options: Partial<LsmOptions> = {}): Promise<Lsm> =>
  Lsm.open({ dir: DIR, fs, ...small, ...options });

const key = (i: number): string => `key${String(i).padStart(5, '0')}`;

/** Entries of 1 KiB, in tables. */
const fill = async (db: Lsm, count: number): Promise<void> => {
  for (let i = 0; i < count; i++) await db.put(key(i), new Uint8Array(KIB), { durability: 'os' });
  await db.compact();
  expect(db.stats().tableBytes).toBeGreaterThan(count * KIB);
};

const tableBytes = (db: Lsm) => expect.poll(() => db.stats().tableBytes, { timeout: 20_000 });

test('reclaims a deleted range without another write', async () => {
  const db = await open();
  await fill(db, 300);
  await db.deleteRange({ prefix: 'key' });
  await tableBytes(db).toBe(0);
  await db.close();
});

test('reclaims point deletes, few or many', async () => {
  const db = await open();
  await fill(db, 400);
  for (let i = 0; i < 200; i++) await db.delete(key(i), { durability: 'os' });
  await tableBytes(db).toBeLessThan(250 * KIB);
  for (let i = 200; i < 400; i++) await db.delete(key(i), { durability: 'os' });
  await tableBytes(db).toBeLessThan(10 * KIB);
  expect(Array.from(db.scanSync())).toEqual([]);
  await db.close();
});

test('works when the caller reuses one Buffer for the keys', async () => {
  const db = await open(undefined, { wal: false });
  for (let i = 0; i < 300; i++) await db.put(key(i), new Uint8Array(KIB));
  await db.compact();
  const given = Buffer.alloc(key(0).length);
  for (let i = 0; i < 300; i++) {
    given.write(key(i));
    await db.delete(given);
  }
  given.fill(0);
  await tableBytes(db).toBeLessThan(10 * KIB);
  await db.close();
});

test('waits for an open snapshot to close', async () => {
  const db = await open();
  await fill(db, 300);
  const snapshot = db.snapshot();
  await db.deleteRange({ prefix: 'key' });
  await new Promise((resolve) => setTimeout(resolve, 500));
  expect(Array.from(db.scanSync({ snapshot })).length).toBe(300);
  snapshot.close();
  await tableBytes(db).toBe(0);
  await db.close();
});

test('reclaims on close right after the delete, and on open after a crash', async () => {
  const fs = new MemoryFileSystem();
  const db = await open(fs);
  await fill(db, 300);
  await db.deleteRange({ prefix: 'key' });
  const crashed = fs.kill();
  await db.close();
  expect((await fs.readdir(DIR)).filter((name) => name.endsWith('.sst'))).toEqual([]);
  const again = await open(crashed);
  await tableBytes(again).toBe(0);
  await again.close();
});

test('thousands of small ranges, and deletes of absent keys, trigger few flushes', async () => {
  const db = await open(undefined, { memtableBytes: 1024 * KIB });
  await fill(db, 1000);
  const { flushes } = db.stats();
  for (let round = 0; round < 30; round++) {
    const numbers = Array.from({ length: 100 }, (_, i) => round * 100 + i);
    const ranges = numbers.map((i) => ({ gte: `${key(i % 1000)}a`, lt: `${key(i % 1000)}b` }));
    await db.batch(ranges.map((range) => ({ type: 'deleteRange', ...range })));
    await db.batch(numbers.map((i) => ({ type: 'put', key: `job${i}`, value: new Uint8Array(20) })));
    await db.batch(numbers.map((i) => ({ type: 'delete', key: `job${i}` })));
    await new Promise((resolve) => setTimeout(resolve, 30));
  }
  expect(db.stats().flushes - flushes).toBeLessThan(5);
  expect(Array.from(db.scanSync()).length).toBe(1000);
  await db.close();
});

test('reclaims WAL space of entries that were deleted before being flushed', async () => {
  const fs = new MemoryFileSystem();
  const db = await open(fs, { memtableBytes: 1024 * KIB });
  for (let i = 0; i < 500; i++) await db.put(key(i), new Uint8Array(KIB), { durability: 'os' });
  await db.deleteRange({ gte: new Uint8Array(0) });
  const logBytes = async (): Promise<number> => {
    let sum = 0;
    for (const name of await fs.readdir(`${DIR}/wal`)) sum += (await fs.stat(`${DIR}/wal/${name}`))?.sizeBytes ?? 0;
    return sum;
  };
  await expect.poll(logBytes, { timeout: 20_000 }).toBeLessThan(4 * KIB);
  await db.close();
});

// A flushed WAL is trimmed on compact, flush, close and open, without losing writes.
import { MemoryFileSystem } from 'nori-io/memory';
import { expect, test } from 'vitest';
import { Lsm, type LsmOptions } from '../../src/index.js';

const DIR = '/db';
const KIB = 1024;
/** The WAL is not trimmed up to an eighth of this. */
const MEMTABLE_BYTES = 256 * KIB;

const open = (fs: MemoryFileSystem, options: Partial<LsmOptions> = {}): Promise<Lsm> =>
  Lsm.open({ dir: DIR, fs, memtableBytes: MEMTABLE_BYTES, ...options });

/** Size of the WAL files, and of the whole database. */
const sizes = async (fs: MemoryFileSystem): Promise<{ log: number; all: number }> => {
  const sizeOf = async (dir: string): Promise<number> => {
    let sum = 0;
    for (const name of await fs.readdir(dir)) {
      const stat = await fs.stat(`${dir}/${name}`);
      if (stat?.kind === 'file') sum += stat.sizeBytes;
    }
    return sum;
  };
  const log = await sizeOf(`${DIR}/wal`);
  return { log, all: log + (await sizeOf(DIR)) };
};

const fill = async (db: Lsm, count: number, bytes = KIB): Promise<void> => {
  for (let i = 0; i < count; i++) await db.put(`key${i}`, new Uint8Array(bytes).fill(i), { durability: 'os' });
};

const keysOf = (db: Lsm): number => Array.from(db.scanSync()).length;

test('a database that is emptied, compacted and closed takes a few KiB', async () => {
  const fs = new MemoryFileSystem();
  const db = await open(fs);
  await fill(db, 1000);
  await db.deleteRange({ gte: new Uint8Array(0) });
  await db.compact();
  expect((await sizes(fs)).log).toBeLessThan(KIB);
  await db.close();
  expect((await sizes(fs)).all).toBeLessThan(4 * KIB);
  const again = await open(fs);
  expect(keysOf(again)).toBe(0);
  await again.put('a', '1');
  await again.close();
  expect(keysOf(await open(fs))).toBe(1);
});

test('closing leaves a small WAL and keeps all writes', async () => {
  const fs = new MemoryFileSystem();
  const db = await open(fs);
  await fill(db, 100);
  await db.close();
  expect((await sizes(fs)).log).toBeLessThan(KIB);
  const again = await open(fs);
  expect(keysOf(again)).toBe(100);
  // A small WAL is kept, and no table is written for it.
  await fill(again, 10);
  await again.close();
  expect(again.stats().flushes).toBe(0);
  const last = await open(fs);
  expect(keysOf(last)).toBe(100);
  expect(last.getSync('key7')?.[0]).toBe(7);
  await last.close();
});

test('a flush trims a large WAL while writes continue', async () => {
  const fs = new MemoryFileSystem();
  const db = await open(fs);
  await fill(db, 200);
  const flushed = db.flush();
  const writes = Array.from({ length: 20 }, (_, i) => db.put(`later${i}`, 'x'));
  await flushed;
  await Promise.all(writes);
  expect((await sizes(fs)).log).toBeLessThan(4 * KIB);
  const found = await open(fs.kill());
  expect(keysOf(found)).toBe(220);
  await found.close();
  await db.close();
});

test('opening trims a large WAL left by a crash', async () => {
  const fs = new MemoryFileSystem();
  const db = await open(fs);
  await fill(db, 200);
  const crashed = fs.kill();
  await db.close();
  const again = await open(crashed);
  expect(keysOf(again)).toBe(200);
  await expect.poll(async () => (await sizes(crashed)).log).toBeLessThan(KIB);
  expect(keysOf(again)).toBe(200);
  await again.close();
});

test('writes issued in the same tick as close are kept, also during a trim', async () => {
  const fs = new MemoryFileSystem();
  const db = await open(fs);
  await fill(db, 200);
  const flushed = db.flush();
  await new Promise((resolve) => setImmediate(resolve));
  const late = db.put('late', 'x');
  const closed = db.close();
  await late;
  await Promise.all([flushed.catch(() => {}), closed]);
  const again = await open(fs);
  expect(keysOf(again)).toBe(201);
  await again.close();
});

test('on a full disk the WAL is kept and the database still closes', async () => {
  const fs = new MemoryFileSystem();
  const db = await open(fs);
  await fill(db, 200);
  fs.inject({ on: 'create', code: 'IO_NO_SPACE', times: Number.POSITIVE_INFINITY });
  await db.close();
  const again = await open(fs.kill());
  expect(keysOf(again)).toBe(200);
  await again.close();
});

test('a read-only view misses no writes that were trimmed while it opened', async () => {
  const fs = new MemoryFileSystem();
  const db = await open(fs);
  await fill(db, 200);
  // The WAL is trimmed between the view's reads of the manifest and the WAL.
  let compacted: Promise<void> | undefined;
  const { readdir } = fs;
  fs.readdir = async (path) => {
    if (path.endsWith('/wal')) {
      fs.readdir = readdir;
      await (compacted = db.compact());
    }
    return readdir.call(fs, path);
  };
  const view = await open(fs, { readOnly: true });
  expect(compacted).toBeDefined();
  expect(keysOf(view)).toBe(200);
  await view.close();
  await db.close();
});

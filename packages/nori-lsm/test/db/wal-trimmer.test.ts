// A log whose contents are in tables gives its space back: when compacted, flushed, closed and opened, and without losing anything.
import { MemoryFileSystem } from 'nori-io/memory';
import { expect, test } from 'vitest';
import { Lsm, type LsmOptions } from '../../src/index.js';

const DIR = '/db';
const KIB = 1024;
/** The log is left alone up to an eighth of this. */
const MEMTABLE_BYTES = 256 * KIB;

const open = (fs: MemoryFileSystem, options: Partial<LsmOptions> = {}): Promise<Lsm> =>
  Lsm.open({ dir: DIR, fs, memtableBytes: MEMTABLE_BYTES, ...options });

/** Bytes of all files of the log, and of the whole database. */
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
  await db.deleteRange({ gte: '' });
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

test('closing leaves a small log, and what was written is there', async () => {
  const fs = new MemoryFileSystem();
  const db = await open(fs);
  await fill(db, 100);
  await db.close();
  expect((await sizes(fs)).log).toBeLessThan(KIB);
  const again = await open(fs);
  expect(keysOf(again)).toBe(100);
  // Little is left where it is: no table is written for it.
  await fill(again, 10);
  await again.close();
  expect(again.stats().flushes).toBe(0);
  const last = await open(fs);
  expect(keysOf(last)).toBe(100);
  expect(last.getSync('key7')?.[0]).toBe(7);
  await last.close();
});

test('a flush lets a large log begin anew, while writes go on', async () => {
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

test('a large log that a crash has left is given back after opening', async () => {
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

test('what is written in the turn in which the database is closed is kept, also while the log begins anew', async () => {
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

test('a disk without space keeps the log, and the database closes all the same', async () => {
  const fs = new MemoryFileSystem();
  const db = await open(fs);
  await fill(db, 200);
  fs.inject({ on: 'create', code: 'IO_NO_SPACE', times: Number.POSITIVE_INFINITY });
  await db.close();
  const again = await open(fs.kill());
  expect(keysOf(again)).toBe(200);
  await again.close();
});

test('a view for reading alone misses nothing that left the log while it was opened', async () => {
  const fs = new MemoryFileSystem();
  const db = await open(fs);
  await fill(db, 200);
  // The log is emptied between the moments at which the view reads the manifest and the log.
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

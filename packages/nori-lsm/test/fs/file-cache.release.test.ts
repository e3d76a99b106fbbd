// Databases with more tables than may be open: `maxOpenFiles`, its default, and running out of descriptors. The test
// that starts a process requires the build.
import { execFile } from 'node:child_process';
import { cp, mkdtemp, readdir, rename, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { type File, type FileSystem, IoError, nodeFileSystem, type OpenMode } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { Rng, seedFromEnv } from 'nori-testkit';
import { expect, test } from 'vitest';
import { NoriLevel } from '../../src/abstract-level.js';
import { tableFileLimit } from '../../src/fs/file-cache.js';
import { withOpening } from '../../src/fs/with-opening.js';
import { type Cursor, inlineExecutor, Lsm, type LsmOptions, type Snapshot } from '../../src/index.js';
import { DIR, entriesOf, namesOf } from '../faults-support.js';
import { hex, listCursor, Model, text, utf8, withSeed } from '../support.js';

const SEED = seedFromEnv();
const LOAD = fileURLToPath(new URL('./file-cache-load.mjs', import.meta.url));
/** Tables that are opened concurrently when a database opens. */
const OPENED_AT_ONCE = 16;
/** The same for the outputs of a compaction. */
const INSTALLED_AT_ONCE = 2;
const TABLE = /\.sst$/;
/** Tables of some hundred bytes, so that there are many. */
const SMALL: Partial<LsmOptions> = { memtableBytes: 4096, tableBytes: 1024, levelBytesBase: 8192, l0Trigger: 2 };

/** Counts open files and, like the operating system, rejects more than `max`. */
class CountedFiles {
  open = 0;
  most = 0;
  readonly fs: FileSystem;

  /** @param counts which paths are counted */
  constructor(fs: FileSystem, max = Number.POSITIVE_INFINITY, counts = /./) {
    const opened = (path: string, file: () => File): File => {
      if (!counts.test(path)) return file();
      if (this.open >= max) throw new IoError('IO_TOO_MANY_FILES', `Cannot open ${path}: too many files`, { path });
      const found = file();
      this.most = Math.max(this.most, ++this.open);
      return this.#counted(found);
    };
    this.fs = withOpening(fs, {
      open: async (path: string, mode: OpenMode) => opened(path, () => fs.openSync(path, mode)),
      openSync: (path: string, mode: OpenMode) => opened(path, () => fs.openSync(path, mode)),
    });
  }

  #counted(file: File): File {
    let isOpen = true;
    const closed = (): void => {
      if (isOpen) this.open--;
      isOpen = false;
    };
    return new Proxy(file, {
      get: (target, name) => {
        if (name === 'close' || name === 'closeSync') closed();
        const value = target[name as keyof File];
        return typeof value === 'function' ? value.bind(target) : value;
      },
    });
  }
}

/** Puts `count` keys, a multiple of 20, into tables that hold a few each. */
const fill = async (db: Lsm, count: number, value = 'x'.repeat(100)): Promise<void> => {
  for (let i = 0; i < count; i += 20) {
    const entries = Array.from({ length: 20 }, (_, j) => ({ key: keyAt(i + j), value: `${value}${i + j}` }));
    await db.batch(
      entries.map((entry) => ({ type: 'put', ...entry })),
      { durability: 'os' },
    );
  }
  await db.compact();
};

const keyAt = (i: number): string => `key ${String(i).padStart(6, '0')}`;

test('a random workload is correct with few open files and stays within the limit', {
  timeout: 60_000,
}, async () => {
  await withSeed(SEED, async () => {
    for (const max of [1, 12]) {
      const rng = new Rng(SEED + max);
      const memory = new MemoryFileSystem();
      const files = new CountedFiles(memory, Number.POSITIVE_INFINITY, TABLE);
      const options: LsmOptions = {
        ...SMALL,
        dir: DIR,
        fs: files.fs,
        maxOpenFiles: max,
        blockCacheBytes: rng.pick([0, 4096]),
        executor: inlineExecutor(memory),
      };
      let db = await Lsm.open(options);
      const model = new Model();
      const held: { readonly snapshot: Snapshot; readonly cursor: Cursor; readonly was: Model }[] = [];
      let [mostTables, mostOpen] = [0, 0];
      for (let step = 0; step < 1500; step++) {
        const key = utf8(keyAt(rng.int(1000)));
        const choice = rng.next();
        if (choice < 0.6) {
          const value = rng.bytes(rng.range(50, 150));
          model.put(key, value);
          await db.put(key, value, { durability: 'os' });
        } else if (choice < 0.7) {
          model.delete(key);
          await db.delete(key, { durability: 'os' });
        } else if (choice < 0.98) {
          const found = rng.chance(0.5) ? db.getSync(key) : (await db.getMany([key]))[0];
          expect(found && hex(found)).toBe(model.get(key, 0));
        } else if (held.length < 3) {
          held.push({ snapshot: db.snapshot(), cursor: db.openCursor({}), was: model.copy() });
        } else {
          // Their tables were compacted away long ago.
          const { snapshot, cursor, was } = held.shift()!;
          expect(listCursor(cursor)).toEqual(was.list(0));
          const some = utf8(keyAt(rng.int(1000)));
          const found = db.getSync(some, { snapshot });
          expect(found && hex(found)).toBe(was.get(some, 0));
          snapshot.close();
        }
        if (step % 100 !== 99) continue;
        mostTables = Math.max(mostTables, (await namesOf(memory, TABLE)).length);
        mostOpen = Math.max(mostOpen, files.open);
      }
      for (const { snapshot, cursor, was } of held) {
        expect(listCursor(cursor)).toEqual(was.list(0));
        snapshot.close();
      }
      expect((await db.verify()).problems).toEqual([]);
      await db.close();
      expect(files.open).toBe(0);
      db = await Lsm.open(options);
      expect(listCursor(db.openCursor({}))).toEqual(model.list(0));
      await db.close();
      expect(mostTables).toBeGreaterThan(3 * max);
      expect(mostOpen).toBeLessThanOrEqual(max + INSTALLED_AT_ONCE);
      expect(files.most).toBeLessThanOrEqual(max + OPENED_AT_ONCE);
    }
  });
});

test('evicts tables when the WAL, a compaction or another table needs a descriptor', async () => {
  const memory = new MemoryFileSystem();
  const files = new CountedFiles(memory, 64);
  const options: LsmOptions = { ...SMALL, dir: DIR, fs: files.fs, walSegmentBytesMax: 4096, blockCacheBytes: 0 };
  let db = await Lsm.open(options);
  await fill(db, 2500);
  expect((await namesOf(memory, TABLE)).length).toBeGreaterThan(100);
  await db.close();
  db = await Lsm.open(options);
  expect(Object.keys(entriesOf(db))).toHaveLength(2500);
  await fill(db, 2600);
  for (let i = 0; i < 2600; i += 7) expect(text(db.getSync(keyAt(i)))).toMatch(new RegExp(`x${i}$`));
  await db.close();
  expect(files.open).toBe(0);
});

test('a failure to reopen a table fails only that read', async () => {
  const memory = new MemoryFileSystem();
  const db = await Lsm.open({ ...SMALL, dir: DIR, fs: memory, maxOpenFiles: 2, blockCacheBytes: 0 });
  await fill(db, 300);
  for (const code of ['IO_FAILED', 'IO_PERMISSION', 'IO_TOO_MANY_FILES'] as const) {
    expect(Object.keys(entriesOf(db))).toHaveLength(300);
    const fault = memory.inject({ on: 'open', path: TABLE, code, times: 10 });
    expect(() => db.getSync(keyAt(0))).toThrow(expect.objectContaining({ code: 'LSM_IO_FAILED' }));
    fault.remove();
    expect(text(db.getSync(keyAt(0)))).toMatch(/x0$/);
  }
  await db.close();
});

test('a read-only view reports LSM_CHANGED when the writer deleted an evicted table', async () => {
  const fs = new MemoryFileSystem();
  const writer = await Lsm.open({ ...SMALL, dir: DIR, fs });
  await fill(writer, 300, 'old'.repeat(30));
  const view = (maxOpenFiles?: number): Promise<Lsm> =>
    Lsm.open({ dir: DIR, fs, readOnly: true, blockCacheBytes: 0, ...(maxOpenFiles && { maxOpenFiles }) });
  const [whole, small] = [await view(), await view(3)];
  expect(entriesOf(small)).toEqual(entriesOf(whole));
  await fill(writer, 300, 'new'.repeat(30));
  expect(() => entriesOf(small)).toThrow(
    expect.objectContaining({ code: 'LSM_CHANGED', message: expect.stringContaining('maxOpenFiles') }),
  );
  expect(entriesOf(whole)[keyAt(0)]).toMatch(/^old.*old0$/);
  for (const db of [whole, small, writer]) await db.close();
});

test('does not read a table of another database that replaced this one', {
  skip: process.platform === 'win32',
}, async () => {
  const parent = await mkdtemp(join(tmpdir(), 'nori-lsm-open-files-'));
  const [dir, other] = [join(parent, 'db'), join(parent, 'other')];
  const options = { ...SMALL, executor: inlineExecutor(nodeFileSystem) };
  for (const [place, value] of [
    [dir, 'ours'],
    [other, 'else'],
  ] as const) {
    const db = await Lsm.open({ ...options, dir: place });
    await fill(db, 200, value.repeat(25));
    await db.close();
  }
  const db = await Lsm.open({ dir, readOnly: true, maxOpenFiles: 2, blockCacheBytes: 0 });
  expect(text(db.getSync(keyAt(0)))).toMatch(/^ours/);
  expect(text(db.getSync(keyAt(199)))).toMatch(/^ours/);
  await rename(dir, join(parent, 'moved'));
  await cp(other, dir, { recursive: true });
  expect(() => entriesOf(db)).toThrow(expect.objectContaining({ code: 'LSM_CHANGED' }));
  await db.close();
  await rm(parent, { recursive: true });
});

test('the defaults work for many tables under a low descriptor limit', {
  skip: process.platform === 'win32',
  timeout: 60_000,
}, async () => {
  const dir = await mkdtemp(join(tmpdir(), 'nori-lsm-open-files-'));
  for (const way of ['write', 'read']) {
    const command = 'ulimit -n 100; exec "$0" "$@"';
    const { stdout } = await promisify(execFile)('sh', ['-c', command, process.execPath, LOAD, dir, way]);
    expect(JSON.parse(stdout)).toEqual({ entries: 2500, backgroundError: null });
  }
  expect((await readdir(dir)).filter((name) => TABLE.test(name)).length).toBeGreaterThan(100);
  await rm(dir, { recursive: true });
});

test('the default is half of the descriptor limit after a reserve', () => {
  const limits = (soft: string): string =>
    'Limit                     Soft Limit           Hard Limit           Units     \n' +
    'Max processes             7823                 7823                 processes \n' +
    `Max open files            ${soft.padEnd(20)} 1048576              files     \n`;
  expect(tableFileLimit(limits('1024'))).toBe(480);
  expect(tableFileLimit(limits('1048576'))).toBeGreaterThan(500_000);
  expect(tableFileLimit(limits('unlimited'))).toBe(Number.POSITIVE_INFINITY);
  expect(tableFileLimit(limits('64'))).toBe(8);
  expect(tableFileLimit(undefined)).toBeGreaterThan(1024);
});

test('an invalid maxOpenFiles is rejected, but NoriLevel clamps it like classic-level', async () => {
  const fs = new MemoryFileSystem();
  for (const maxOpenFiles of [0, -1, 1.5, Number.NaN, '100' as never]) {
    await expect(Lsm.open({ dir: DIR, fs, maxOpenFiles })).rejects.toMatchObject({ code: 'LSM_INVALID_OPTIONS' });
  }
  for (const maxOpenFiles of [0, -1, 1.5, Number.NaN, Number.POSITIVE_INFINITY, 1000, undefined, '100' as never]) {
    const db = new NoriLevel('/level', { fs, maxOpenFiles });
    await db.put('a', '1');
    expect(await db.get('a')).toBe('1');
    await db.close();
  }
});

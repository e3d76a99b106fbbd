// The life of scan indexes: when they are written, built, discarded and deleted.
import { MemoryFileSystem } from 'nori-io/memory';
import { describe, expect, onTestFinished, test } from 'vitest';
import { inlineExecutor, Lsm, type LsmOptions, type TaskExecutor } from '../../src/index.js';
import { readWhole } from '../../src/manifest/directory.js';
import { repair } from '../../src/repair.js';
import { JumpingClock, utf8 } from '../support.js';

const dir = '/db';
const KEYS = 300;
const POLL = { interval: 1, timeout: 20_000 };

const open = async (fs: MemoryFileSystem, options: Partial<LsmOptions> = {}): Promise<Lsm> => {
  const db = await Lsm.open({ dir, fs, wal: false, autoCompact: false, memtableBytes: 2 ** 22, ...options });
  onTestFinished(() => db.close());
  return db;
};

const flush = async (db: Lsm, valueBytes = 400, keys = KEYS, keyBytes = 6): Promise<void> => {
  const value = new Uint8Array(valueBytes);
  const keyOf = (i: number): string => `k${String(i).padStart(5, '0')}`.padEnd(keyBytes, '.');
  await db.batch(Array.from({ length: keys }, (_, i) => ({ type: 'put', key: keyOf(i), value })));
  await db.flush();
};

/** A closed database with the tables 1 and 2. */
const created = async (options: Partial<LsmOptions> = {}): Promise<MemoryFileSystem> => {
  const fs = new MemoryFileSystem();
  const db = await open(fs, options);
  await flush(db);
  await flush(db);
  await db.close();
  return fs;
};

const count = (db: Lsm, limit = Infinity): number => {
  const cursor = db.mergedCursor([utf8('k')], {});
  let found = 0;
  for (cursor.first(); cursor.valid && found < limit; cursor.next()) found++;
  cursor.close();
  return found;
};

const numbers = async (fs: MemoryFileSystem, suffix = '.keys', of = dir): Promise<number[]> =>
  (await fs.readdir(of)).filter((name) => name.endsWith(suffix)).map((name) => Number.parseInt(name, 10));

const rewrite = async (fs: MemoryFileSystem, name: string, change: (bytes: Uint8Array) => Uint8Array) => {
  const bytes = change(await readWhole(fs, `${dir}/${name}`));
  const file = await fs.open(`${dir}/${name}`, 'write');
  await file.truncate(bytes.length);
  await file.write([bytes], 0);
  await file.close();
};

const flipped = (bytes: Uint8Array): Uint8Array => bytes.map((byte, i) => (i === 100 ? ~byte : byte));

/** Enough event loop iterations for the builds of these tests, which wait for nothing else. */
const settle = async (): Promise<void> => {
  for (let i = 0; i < 50; i++) await new Promise(setImmediate);
};

describe('flushes and compactions', () => {
  test('write scan indexes, which are deleted with their tables', async () => {
    const fs = await created();
    const db = await open(fs);
    const cursor = db.cursor();
    await db.compact();
    expect(await numbers(fs)).toEqual([1, 2, 3]);
    const { sizeBytes } = (await fs.stat('/db/000003.keys'))!;
    expect(db.stats().keyFiles).toMatchObject({ tables: 1, bytes: sizeBytes, built: 0, discarded: 0 });
    cursor.close();
    await db.close();
    expect(await numbers(fs)).toEqual([3]);
  });

  test.each([
    ['auto', [1]],
    ['always', [1, 2, 3, 4]],
    ['never', []],
  ] as const)('choose tables by entry size and splitKey with keyFiles: %s', async (keyFiles, expected) => {
    const fs = new MemoryFileSystem();
    const db = await open(fs, { keyFiles, splitKey: utf8('k00100') });
    await flush(db);
    await flush(db, 10);
    expect(await numbers(fs)).toEqual(expected);
  });

  test('do not sync a scan index that is larger than a sync step', async () => {
    const fs = new MemoryFileSystem();
    const syncs = fs.inject({ on: 'datasync', path: '.keys' });
    const db = await open(fs, { paceBackground: true });
    await flush(db, 0, 1000, 600);
    expect(db.stats().keyFiles.bytes).toBeGreaterThan(512 * 1024);
    expect(syncs.hits).toBe(0);
  });

  test.each(['create', 'write', 'open', 'read'] as const)('succeed if the %s of a scan index fails', async (on) => {
    const fs = new MemoryFileSystem();
    const fault = fs.inject({ on, path: '.keys', times: Infinity, code: 'IO_NO_SPACE', writtenFraction: 0.5 });
    const db = await open(fs);
    await flush(db);
    await flush(db);
    await db.compact();
    expect([fault.hits, db.backgroundError, db.damage(), count(db)]).toEqual([3, undefined, [], KEYS]);
    await db.close();
    expect(await numbers(fs)).toEqual([]);
  });

  test('remove their scan indexes when they fail', async () => {
    const fs = new MemoryFileSystem();
    const db = await open(fs, { splitKey: utf8('k00100') });
    fs.inject({ on: 'write', path: '000002.sst' });
    await expect(flush(db)).rejects.toMatchObject({ code: 'LSM_IO_FAILED' });
    await db.flush();
    expect(await numbers(fs)).toEqual([3]);
  });

  test('leave the last free space to tables, as builds do', async () => {
    const fs = new MemoryFileSystem({ capacityBytes: 2 ** 20 });
    const db = await open(fs);
    await flush(db);
    await expect(db.buildKeyFiles()).rejects.toMatchObject({ code: 'LSM_NO_SPACE' });
    expect(await numbers(fs)).toEqual([]);
    fs.capacityBytes = Infinity;
    await db.buildKeyFiles();
    expect(await numbers(fs)).toEqual([1]);
  });
});

describe('opening', () => {
  test('does not wait for scan indexes, and counts their memory once they are open', async () => {
    const fs = await created();
    let release = (): void => {};
    const held = new Promise<void>((resolve) => (release = resolve));
    fs.onRead = (path) => (path.endsWith('.keys') ? held : undefined);
    const db = await open(fs);
    onTestFinished(release);
    const before = db.stats();
    expect([before.keyFiles.tables, count(db)]).toEqual([0, KEYS]);
    release();
    await settle();
    count(db);
    const { keyFiles, pinnedBytes } = db.stats();
    expect(keyFiles).toMatchObject({ tables: 2, built: 0, pinnedBytes: pinnedBytes - before.pinnedBytes });
    expect(Math.min(keyFiles.pinnedBytes, keyFiles.cachedBytes)).toBeGreaterThan(0);
  });

  test('deletes orphans, and all scan indexes with keyFiles: never', async () => {
    const fs = await created();
    await fs.link('/db/000001.keys', '/db/000003.keys');
    await (await open(fs)).close();
    expect(await numbers(fs)).toEqual([1, 2]);
    const db = await open(fs, { keyFiles: 'never' });
    count(db);
    await db.buildKeyFiles();
    await settle();
    expect(await numbers(fs)).toEqual([]);
  });

  test('rejects an unknown mode', async () => {
    const opening = open(new MemoryFileSystem(), { keyFiles: true as never });
    await expect(opening).rejects.toThrow('keyFiles must be one of auto, always, never, not true');
  });

  test('read-only uses valid scan indexes and changes nothing', async () => {
    const fs = await created();
    await rewrite(fs, '000001.keys', (bytes) => bytes.subarray(0, 100));
    const { mutations } = fs.stats();
    const db = await open(fs, { readOnly: true });
    count(db);
    await expect.poll(() => db.stats().keyFiles, POLL).toMatchObject({ tables: 1, discarded: 1 });
    await db.buildKeyFiles();
    expect(count(db)).toBe(KEYS);
    await db.close();
    expect(fs.stats().mutations).toBe(mutations);
  });

  test('read-only keeps the descriptors of its tables', async () => {
    const fs = await created();
    const view = await open(fs, { readOnly: true, maxOpenFiles: 2 });
    await view.buildKeyFiles();
    const db = await open(fs);
    await db.compact();
    await db.close();
    expect([...view.scanSync()]).toHaveLength(KEYS);
  });

  test('recognizes a database with scan indexes that has lost its manifest, and repair recovers it', async () => {
    const fs = await created();
    for (const name of await fs.readdir(dir)) if (/^(CURRENT|MANIFEST)/.test(name)) await fs.unlink(`/db/${name}`);
    await expect(open(fs)).rejects.toMatchObject({ code: 'LSM_CORRUPT_MANIFEST' });
    await repair({ dir, fs });
    const db = await open(fs);
    await db.buildKeyFiles();
    expect([count(db), await numbers(fs)]).toEqual([KEYS, await numbers(fs, '.sst')]);
  });
});

describe('background builds', () => {
  test('start after many short scans, but not after one', async () => {
    const db = await open(new MemoryFileSystem());
    await flush(db, 100, 3000);
    count(db, 5);
    await settle();
    expect(db.stats().keyFiles.tables).toBe(0);
    for (let i = 0; i < 20; i++) count(db, 5);
    await settle();
    expect(db.stats().keyFiles).toMatchObject({ tables: 1, built: 1 });
  });

  test.each([
    [100, 3000],
    [100_000, 10],
  ])('start after one long scan of ingested %i-byte values', async (valueBytes, keys) => {
    const fs = new MemoryFileSystem();
    const source = await open(fs, { dir: '/source' });
    await flush(source, valueBytes, keys);
    const { tables } = await source.exportTables('/export');
    await source.checkpoint('/copy');
    expect([await numbers(fs, '.keys', '/export'), await numbers(fs, '.keys', '/copy')]).toEqual([[], []]);
    const db = await open(fs, { blockCacheBytes: 0, paceBackground: true });
    await db.ingest(tables.map(({ path }) => path));
    count(db);
    await expect.poll(() => db.stats().keyFiles.tables, POLL).toBe(1);
    const reads = fs.inject({ on: 'read', path: '.sst' });
    expect([count(db), reads.hits]).toEqual([keys, 0]);
  });

  test('give a custom executor no new kind of task', async () => {
    const fs = new MemoryFileSystem();
    const kinds: string[] = [];
    const run: TaskExecutor['run'] = (task) => {
      kinds.push(task.kind);
      return inlineExecutor(fs).run(task);
    };
    const db = await open(fs, { executor: { run, acquire: () => {}, release: () => {} } });
    await flush(db, 10);
    await db.buildKeyFiles();
    expect([kinds, await numbers(fs)]).toEqual([['flush'], [1]]);
  });

  test('back off while they fail', async () => {
    const fs = new MemoryFileSystem();
    const clock = new JumpingClock();
    clock.monotonic = clock.now;
    const fault = fs.inject({ on: 'write', path: '.keys', times: Infinity });
    const db = await open(fs, { clock });
    await flush(db);
    const failures: number[] = [];
    for (const ms of [0, 0, 999, 1, 1999, 1]) {
      clock.jump(ms);
      count(db);
      await settle();
      failures.push(db.stats().keyFiles.failedBuilds);
    }
    expect([failures, db.backgroundError]).toEqual([[1, 2, 2, 3, 3, 4], undefined]);
    fault.remove();
    clock.jump(4000);
    count(db);
    await expect.poll(() => db.stats().keyFiles.tables, POLL).toBe(1);
  });

  test('report the corruption of a table as its damage', async () => {
    const fs = await created({ keyFiles: 'never' });
    await rewrite(fs, '000001.sst', flipped);
    const db = await open(fs);
    await expect(db.buildKeyFiles()).rejects.toMatchObject({ code: 'LSM_CORRUPT_TABLE' });
    expect(db.damage()).toMatchObject([{ file: '/db/000001.sst' }]);
    await db.buildKeyFiles();
    expect(await numbers(fs)).toEqual([2]);
  });

  test('leave no file for a table that is compacted meanwhile', async () => {
    const fs = await created({ keyFiles: 'never' });
    const db = await open(fs);
    fs.onRead = async (path) => {
      if (!path.endsWith('.keys')) return;
      fs.onRead = undefined;
      await db.compact();
    };
    await db.buildKeyFiles();
    await db.close();
    expect([await numbers(fs), await numbers(fs, '.sst')]).toEqual([[3], [3]]);
  });

  test('stop when the database closes', async () => {
    const fs = new MemoryFileSystem();
    const db = await open(fs);
    await flush(db, 200, 8000);
    const building = db.buildKeyFiles().catch(({ code }) => code);
    await new Promise(setImmediate);
    await db.close();
    expect([await building, await numbers(fs)]).toEqual(['LSM_CLOSED', []]);
  });
});

describe('an invalid scan index', () => {
  test.each<[string, (bytes: Uint8Array, other: Uint8Array) => Uint8Array]>([
    ['corrupt', flipped],
    ['truncated', (bytes) => bytes.subarray(0, -1)],
    ['empty', () => new Uint8Array(0)],
    ['zeroed', (bytes) => new Uint8Array(bytes.length)],
    ['from another table', (_, other) => other],
  ])('is rebuilt if it is %s', async (_, change) => {
    const fs = await created();
    const [valid, other] = [await readWhole(fs, '/db/000001.keys'), await readWhole(fs, '/db/000002.keys')];
    await rewrite(fs, '000001.keys', (bytes) => change(bytes, other));
    const db = await open(fs);
    for (let i = 0; i < 3; i++) {
      await settle();
      expect(count(db)).toBe(KEYS);
    }
    expect(db.stats().keyFiles).toMatchObject({ tables: 2, built: 1, discarded: 1 });
    expect([db.damage(), await readWhole(fs, '/db/000001.keys')]).toEqual([[], valid]);
  });

  test('is not damage if it disappears while it has no descriptor', async () => {
    const fs = await created();
    const db = await open(fs, { maxOpenFiles: 1 });
    await db.buildKeyFiles();
    db.getSync('k00001');
    for (const number of [1, 2]) await fs.unlink(`/db/00000${number}.keys`);
    expect([count(db), db.damage(), db.stats().keyFiles.discarded]).toEqual([KEYS, [], 2]);
  });

  test.each(['scrub', 'verify'] as const)('is discarded by %s, and is not damage', async (method) => {
    const fs = await created();
    const db = await open(fs);
    await db.buildKeyFiles();
    count(db);
    await rewrite(fs, '000001.keys', flipped);
    const report = await db[method]();
    expect([report?.problems ?? [], db.damage()]).toEqual([[], []]);
    await db.close();
    expect(await numbers(fs)).toEqual([2]);
  });
});

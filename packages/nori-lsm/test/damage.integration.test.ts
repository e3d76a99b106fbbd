// The damage report, the scrub, and the removal of damaged tables.
import { type File, type FileSystem, IoError } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { expect, onTestFinished, test, vi } from 'vitest';
import { withOpening } from '../src/fs/with-opening.js';
import { inlineExecutor, type KeyedStore, Lsm, type LsmOptions } from '../src/index.js';
import { contains, damagedRanges, flipBit, idle, readTable, writeTable } from './damage-support.js';
import { DIR, FOREVER, namesOf } from './faults-support.js';
import { text, utf8 } from './support.js';

const CORRUPT = { code: 'LSM_CORRUPT_TABLE' };
const VALUE = 'v'.repeat(100);
/** 30 keys with each of the prefixes a, b and c. */
const KEYS = [...'abc'].flatMap((prefix) => Array.from({ length: 30 }, (_, i) => `${prefix}/${100 + i}`));

const open = async (fs: FileSystem, options: Partial<LsmOptions> = {}): Promise<Lsm> => {
  const defaults = { blockBytes: 256, blockCacheBytes: 0, tolerateDamage: true, executor: inlineExecutor(fs) };
  const db = await Lsm.open({ dir: DIR, fs, ...defaults, ...options });
  onTestFinished(() => db.close());
  return db;
};

const fill = (store: KeyedStore, value = VALUE): Promise<void> =>
  store.batch(KEYS.map((key) => ({ type: 'put', key, value })));

/** One table with two keys per block. */
const filled = async (options: Partial<LsmOptions> = {}, wrap = (fs: FileSystem): FileSystem => fs) => {
  const fs = new MemoryFileSystem();
  const db = await open(wrap(fs), options);
  await fill(db);
  await db.flush();
  const path = `${DIR}/${(await namesOf(fs, /\.sst$/))[0]}`;
  const size = (await fs.stat(path))!.sizeBytes;
  /** An offset in the block of a key. */
  const offsetOf = (key: string): number => {
    const bytes = Buffer.alloc(size);
    const file = fs.openSync(path, 'read');
    file.readSync(bytes, 0);
    file.closeSync();
    return bytes.indexOf(key) + 20;
  };
  return { fs, db, path, size, offsetOf };
};

const damagedKeys = (store: KeyedStore): string[] =>
  KEYS.filter((key) => damagedRanges(store).some((range) => contains(range, utf8(key))));

const keysIn = (db: Lsm, prefix: string, reverse = false): unknown[] =>
  Array.from(db.scanSync({ ...(prefix && { prefix }), reverse }), ([key]) => text(key));

const gone = (fs: FileSystem, path: string): Promise<void> =>
  vi.waitFor(async () => expect(await fs.stat(path)).toBeUndefined(), { timeout: 20_000 });

test.each<[string, (db: Lsm) => unknown]>([
  ['getSync', (db) => db.getSync('b/110')],
  ['get', (db) => db.get('b/110')],
  ['getMany', (db) => db.getMany(KEYS)],
  ['a scan', (db) => keysIn(db, 'b')],
  ['a reverse scan', (db) => keysIn(db, 'b', true)],
  ['an export', (db) => db.exportTables('/out')],
  ['a compaction', (db) => db.put('b/100', '').then(() => db.compact())],
  ['verify', async (db) => Promise.reject((await db.verify()).problems[0])],
])('%s records the keys of the bad block before it fails', async (_, read) => {
  const onDamageChange = vi.fn();
  const { fs, db, path, offsetOf } = await filled({ diskReads: 'async', onDamageChange });
  flipBit(fs, path, offsetOf('b/110'));
  await expect((async () => read(db))()).rejects.toMatchObject(CORRUPT);
  expect(db.damage()).toMatchObject([{ file: path, error: CORRUPT }]);
  expect(damagedKeys(db)).toEqual(['b/110', 'b/111']);
  expect(onDamageChange).toHaveBeenCalledOnce();
});

test('a failed compaction records every bad block of the table', async () => {
  const { fs, db, path, offsetOf } = await filled();
  for (const key of ['a/100', 'c/128']) flipBit(fs, path, offsetOf(key));
  await db.put('b/100', '');
  await expect(db.compact()).rejects.toMatchObject(CORRUPT);
  expect(damagedKeys(db)).toEqual(['a/100', 'a/101', 'c/128', 'c/129']);
});

test.each(['b/100', 'b/128'])('a bad block at %s affects no neighbouring prefix', async (key) => {
  const { fs, db, path, offsetOf } = await filled();
  flipBit(fs, path, offsetOf(key));
  // The first block of b may hold keys from the shortened separator "b" on, and the last one keys before "c".
  for (const prefix of ['a/', 'c']) {
    expect(keysIn(db, prefix)).toHaveLength(30);
    expect(keysIn(db, prefix, true)).toHaveLength(30);
    expect((await db.exportTables(`/out-${prefix[0]}`, { prefix })).entries).toBe(30);
  }
  await db.scrub();
  await db.deleteRange({ prefix: 'b' });
  expect(db.damage()).toEqual([]);
});

test('a scrub of named files reads only those', async () => {
  const { fs, db, path } = await filled();
  flipBit(fs, path, 0);
  await db.scrub({ files: ['999999.sst'] });
  expect(db.damage()).toEqual([]);
  await db.scrub({ files: [path.slice(DIR.length + 1)] });
  expect(db.damage()).toHaveLength(1);
});

test('deleting the reported ranges removes the table once no snapshot needs it, and revives nothing', async () => {
  const fs = new MemoryFileSystem();
  const db = await open(fs);
  await fill(db, 'old');
  await db.compact();
  await fill(db);
  await db.flush();
  const path = `${DIR}/${(await namesOf(fs, /\.sst$/)).sort().at(-1)}`;
  flipBit(fs, path, 0);
  await db.scrub();
  const snapshot = db.snapshot();
  for (const range of damagedRanges(db)) await db.deleteRange(range);
  await db.flush();
  await idle(fs);
  expect(db.damage()).toEqual([]);
  expect(db.getSync('a/100')).toBeUndefined();
  expect(() => db.getSync('a/100', { snapshot })).toThrow(expect.objectContaining(CORRUPT));
  await expect(db.exportTables('/out', { snapshot })).rejects.toMatchObject(CORRUPT);
  snapshot.close();
  await idle(fs);
  expect(await fs.stat(path)).toBeUndefined();
  expect(Array.from(db.scanSync(), ([, value]) => text(value))).toEqual(new Array(88).fill(VALUE));
});

test.each([true, false])('ingest and flush end a stall behind a damaged table (wal: %s)', async (wal) => {
  const { fs, db, path, offsetOf } = await filled({ wal, l0Trigger: 2, l0Stop: 2 });
  flipBit(fs, path, offsetOf('b/110'));
  await db.put('b/100', 'new');
  await db.flush();
  await idle(fs);
  await expect(db.put('a/100', 'refused')).rejects.toMatchObject({ code: 'LSM_BACKGROUND_ERROR' });
  await db.flush();
  await db.ingest([writeTable(fs, '/data/b.sst', [[utf8('b/110'), utf8('copy')]])], { replace: { prefix: 'b' } });
  await idle(fs);
  expect([db.stalled, db.backgroundError, await fs.stat(path)]).toEqual([false, undefined, undefined]);
  expect([keysIn(db, 'a').length, keysIn(db, 'b'), keysIn(db, 'c').length]).toEqual([30, ['b/110'], 30]);
});

test('metadata that the open reader still has is rewritten without a report', async () => {
  const { fs, db, path } = await filled();
  flipBit(fs, path, -20);
  const { tables } = await db.exportTables('/out');
  expect(readTable(fs, tables[0]!.path)).toHaveLength(90);
  await gone(fs, path);
  expect([db.damage(), (await db.verify()).entries]).toEqual([[], 90]);
});

test('whichever byte after the data is flipped, a reopened table is either rewritten or reported whole', async () => {
  const { fs, db, path, size, offsetOf } = await filled();
  await db.close();
  const outcomes = new Set<number>();
  // The last offset is in the format version.
  for (let offset = size - 16; offset > offsetOf('c/128') + 250; offset -= 53) {
    const copy = fs.kill();
    flipBit(copy, path, offset);
    const again = await open(copy);
    await idle(copy);
    outcomes.add(damagedKeys(again).length);
    if (again.damage().length === 0) expect([await copy.stat(path), keysIn(again, '').length]).toEqual([undefined, 90]);
  }
  expect([...outcomes].sort()).toEqual([0, 90]);
});

test('a missing table fails only the reads in its range', async () => {
  const { fs, db, path } = await filled();
  await db.compact();
  await db.batch(['0', 'z'].map((key) => ({ type: 'put', key, value: key })));
  await db.close();
  await fs.unlink(path);
  const again = await open(fs);
  expect(again.damage()).toMatchObject([{ file: path, error: { code: 'LSM_MISSING_TABLE' } }]);
  expect(() => again.getSync('b/110')).toThrow(expect.objectContaining({ code: 'LSM_MISSING_TABLE' }));
  expect([again.getSync('1'), keysIn(again, '0'), keysIn(again, 'z', true)]).toEqual([undefined, ['0'], ['z']]);
  for (const range of damagedRanges(again)) await again.deleteRange(range);
  expect(keysIn(again, '')).toEqual(['0', 'z']);
  await vi.waitFor(() => expect(again.stats().droppedTables).toBe(1), { timeout: 20_000 });
});

test('another table in place of the file is never exported', async () => {
  const { fs, db, path } = await filled();
  await fs.rename(writeTable(fs, '/data/other.sst', [[utf8('b/110'), utf8('wrong')]]), path);
  await expect(db.exportTables('/out')).rejects.toMatchObject(CORRUPT);
  expect(damagedKeys(db)).toEqual(KEYS);
});

test('a bad sector damages only its block, although reads ahead fail too', async () => {
  let badOffset = -1;
  const failing = (file: File): File => {
    const readSync = file.readSync.bind(file);
    file.readSync = (buffer, at) => {
      if (at <= badOffset && badOffset < at + buffer.length && file.path === table.path) {
        throw new IoError('IO_FAILED', 'EIO', { path: file.path });
      }
      return readSync(buffer, at);
    };
    file.read = async (buffer, at) => file.readSync(buffer, at);
    return file;
  };
  const table = await filled({ diskReads: 'async' }, (fs) =>
    withOpening(fs, {
      open: async (path, mode) => failing(await fs.open(path, mode)),
      openSync: (path, mode) => failing(fs.openSync(path, mode)),
    }),
  );
  const { fs, db, path } = table;
  badOffset = table.offsetOf('a/110');
  expect(Array.from(db.scanSync({ lte: 'a/107' }))).toHaveLength(8);
  await expect(db.get('a/110')).rejects.toMatchObject(CORRUPT);
  expect(damagedKeys(db)).toEqual(['a/110', 'a/111']);
  await db.deleteRange(damagedRanges(db)[0]!);
  await gone(fs, path);
  expect(keysIn(db, '')).toHaveLength(88);
});

test.each([
  { on: 'read', times: 1 },
  { on: 'open', code: 'IO_TOO_MANY_FILES', times: FOREVER },
] as const)('a transient failure is no damage: %o', async (rule) => {
  const { fs, db, path } = await filled();
  fs.inject({ ...rule, path });
  await expect(db.exportTables('/out')).rejects.toMatchObject({ code: 'LSM_IO_FAILED' });
  expect(db.damage()).toEqual([]);
});

test('each keyspace reports its own keys, and the table goes when all have deleted theirs', async () => {
  const fs = new MemoryFileSystem();
  const db = await open(fs);
  const other = await db.openKeyspace('other');
  await db.put('z', '1');
  await other.put('b', '2');
  await db.flush();
  const path = `${DIR}/${(await namesOf(fs, /\.sst$/))[0]}`;
  flipBit(fs, path, 0);
  await db.scrub();
  expect(damagedRanges(db)).toEqual([{ gte: utf8('z') }]);
  expect(damagedRanges(other)).toEqual([{ gte: utf8(''), lt: utf8('b\0') }]);
  for (const store of [db, other]) await store.deleteRange(damagedRanges(store)[0]!);
  await gone(fs, path);
});

test('the scrub finds a truncation behind the cache, and forgets damage that is gone', async () => {
  const { fs, db, path, offsetOf } = await filled({ blockCacheBytes: 1 << 20, autoCompact: false });
  const offset = offsetOf('c/126');
  await db.getMany(KEYS);
  flipBit(fs, path, 0);
  await db.scrub();
  expect(damagedKeys(db)).toEqual(['a/100', 'a/101']);
  flipBit(fs, path, 0);
  await fs.openSync(path, 'write').truncate(offset);
  await db.scrub();
  expect(damagedKeys(db)).toEqual(KEYS.slice(-4));
});

test('a paused scrub keeps no compacted table on disk, and stops at its signal or at close', async () => {
  const { fs, db, path } = await filled();
  const pace = async (): Promise<void> => {
    await fill(db);
    await db.compact();
    await gone(fs, path);
  };
  await db.scrub({ pace });
  expect(db.damage()).toEqual([]);
  const stop = new AbortController();
  await expect(db.scrub({ pace: () => stop.abort('stopped'), signal: stop.signal })).rejects.toBe('stopped');
  await expect(db.scrub({ start: 1 })).rejects.toMatchObject({ code: 'LSM_INVALID_ARGUMENT' });
  await expect(db.scrub({ pace: () => db.close() })).rejects.toMatchObject({ code: 'LSM_CLOSED' });
});

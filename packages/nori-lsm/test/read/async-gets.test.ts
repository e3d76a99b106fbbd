// Point reads that wait for the disk.
import { MemoryFileSystem } from 'nori-io/memory';
import { RecordingMeter } from 'nori-observe';
import { describe, expect, test, vi } from 'vitest';
import { NoriLevel } from '../../src/abstract-level.js';
import { withOpening } from '../../src/fs/with-opening.js';
import { Lsm, NOT_CACHED } from '../../src/index.js';
import { TestClock, text, utf8 } from '../support.js';
import { DIR, fill, HeldReads, idle, KEYS, keyAt, openFilled, SLOW_OPTIONS, tablesIn, valueAt } from './held-reads.js';

const everyKey = Array.from({ length: KEYS }, (_, i) => keyAt(i));
const everyValue = everyKey.map((_, i) => valueAt(i));

test('a miss returns a promise, and hits beside it are synchronous', async () => {
  const { db, fs } = await openFilled({ blockCacheBytes: 1 << 20 });
  await db.put('memtable', 'value');
  const disk = new HeldReads(fs);
  await disk.run(db.get(keyAt(0)));
  const miss = db.readEntry(keyAt(100));
  expect(miss).toBeInstanceOf(Promise);
  expect(db.readEntry(keyAt(0))).toMatchObject({ value: utf8(valueAt(0)) });
  expect(db.readEntry('memtable')).toMatchObject({ value: utf8('value') });
  expect(db.readEntry(`${keyAt(50)} absent`)).toBeUndefined();
  expect(text(db.getSync(keyAt(150)))).toBe(valueAt(150));
  expect(await disk.run(miss)).toEqual(db.getEntry(keyAt(100)));
  await db.close();
});

test('a miss finds its value if a library has replaced the global Promise', async () => {
  const { db } = await openFilled();
  vi.stubGlobal('Promise', class extends Promise<unknown> {});
  const reads = [db.get(keyAt(0)), db.getMany([keyAt(50)]), db.readEntry(keyAt(100))];
  vi.unstubAllGlobals();
  expect(await Promise.all(reads)).toEqual([utf8(valueAt(0)), [utf8(valueAt(50))], db.getEntry(keyAt(100))]);
  await db.close();
});

test('getCachedEntry never reads', async () => {
  const { db, fs } = await openFilled({ blockCacheBytes: 1 << 20, diskReads: 'sync' });
  const { read } = fs.stats().operations;
  expect(db.getCachedEntry(keyAt(7))).toBe(NOT_CACHED);
  expect(db.getCachedEntry('absent')).toBeUndefined();
  expect(fs.stats().operations.read).toBe(read);
  const entry = db.getEntry(keyAt(7));
  expect(db.getCachedEntry(keyAt(7))).toEqual(entry);
  await db.close();
});

test('concurrent misses of one block share a read, which is metered', async () => {
  const meter = new RecordingMeter();
  const { db, fs } = await openFilled({ meter });
  const disk = new HeldReads(fs);
  const values = Promise.all([0, 1, 0, 1].map((i) => db.get(keyAt(i))));
  expect(meter.value('lsm_async_reads_pending')).toBe(1);
  expect(await disk.rounds(values)).toEqual([1]);
  expect((await values).map(text)).toEqual([0, 1, 0, 1].map(valueAt));
  expect(meter.value('lsm_async_reads_pending')).toBe(0);
  expect(meter.value('lsm_async_reads_total')).toBe(1);
  await db.close();
});

test('no more than concurrentReadsMax reads are in flight, in order of arrival', async () => {
  const { db, fs } = await openFilled({ concurrentReadsMax: 4 });
  const disk = new HeldReads(fs);
  const order = [90, 10, 80, 20, 70, 30, 60, 40, 50, 0];
  const completed: number[] = [];
  const reads = Promise.all(order.map((i) => db.get(keyAt(i)).then(() => completed.push(i))));
  expect(await disk.rounds(reads)).toEqual([4, 4, 2]);
  expect(completed).toEqual(order);
  await db.close();
});

describe('a waiting read returns the state at its call', () => {
  const changes: Record<string, (db: Lsm) => Promise<unknown>> = {
    overwrite: (db) => db.put(keyAt(5), 'new'),
    delete: (db) => db.delete(keyAt(5)),
    'range deletion': (db) => db.deleteRange({ gte: new Uint8Array(0) }),
    ingestion: (db) =>
      db.exportTables('/out', { gte: keyAt(100) }).then(({ tables }) =>
        db.ingest(
          tables.map(({ path }) => path),
          { replace: { gte: new Uint8Array(0) } },
        ),
      ),
  };
  test.each(Object.entries(changes))('despite %s and compaction', async (_, change) => {
    const { db, fs } = await openFilled({}, 2);
    const before = await tablesIn(fs);
    const disk = new HeldReads(fs);
    const key = utf8(keyAt(5));
    const value = db.get(key);
    key.fill(0);
    disk.stopHolding();
    await change(db);
    await db.compact();
    expect(text(db.getSync(keyAt(5)))).not.toBe(valueAt(5));
    expect(text(await disk.run(value))).toBe(valueAt(5));
    await expect.poll(async () => (await tablesIn(fs)).filter((path) => before.includes(path))).toEqual([]);
    await db.close();
  });

  test('although the entry is overwritten and then expires', async () => {
    const { db, fs, clock } = await openFilled();
    await db.put('lease', 'first', { ttlMs: 100 });
    await db.put('lease, over', 'gone', { ttlMs: 1 });
    await db.flush();
    clock.nowMs += 1;
    const disk = new HeldReads(fs);
    const values = Promise.all([db.get('lease'), db.get('lease, over')]);
    await db.put('lease', 'renewed');
    clock.nowMs += 1000;
    expect((await disk.run(values)).map(text)).toEqual(['first', undefined]);
    await db.close();
  });

  test('and close waits for it', async () => {
    const { db, fs } = await openFilled({ concurrentReadsMax: 1 });
    const disk = new HeldReads(fs);
    const values = Promise.all([db.get(keyAt(5)), db.get(keyAt(50))]);
    expect(await disk.rounds(db.close())).toEqual([1, 1]);
    expect((await values).map(text)).toEqual([valueAt(5), valueAt(50)]);
  });
});

test('getMany reads 64 keys at a time from one view', async () => {
  const { db, fs, clock } = await openFilled();
  clock.monotonic = () => 0;
  const disk = new HeldReads(fs);
  const keys = everyKey.map(utf8);
  const values = db.getMany(keys);
  for (const key of keys) key.fill(0);
  disk.stopHolding();
  await db.deleteRange({ gte: new Uint8Array(0) });
  await db.compact();
  // Two keys share a block.
  expect(disk.count).toBe(32);
  expect((await disk.run(values)).map(text)).toEqual(everyValue);
  expect(db.stats().snapshots).toBe(0);
  await db.close();
});

test('keyspaces and the abstract-level adapter read asynchronously', async () => {
  const fs = new MemoryFileSystem();
  const { dir, ...options } = SLOW_OPTIONS;
  const level = new NoriLevel(dir, { ...options, fs });
  await level.open();
  const keyspace = await level.lsm.openKeyspace('other');
  await fill(level.lsm);
  await fill(level.lsm, keyspace);
  const disk = new HeldReads(fs);
  const results = Promise.all([
    keyspace.get(keyAt(0)).then(text),
    level.get(keyAt(10)),
    level.has(keyAt(20)),
    level.getMany([keyAt(30), keyAt(40)]),
    level.values({ gte: keyAt(50), limit: 5 }).all(),
  ]);
  await idle();
  expect(disk.count).toBe(6);
  const expected = [valueAt(0), valueAt(10), true, [valueAt(30), valueAt(40)], everyValue.slice(50, 55)];
  expect(await disk.run(results)).toEqual(expected);
  await level.close();
});

describe('errors are those of getSync', () => {
  const errorOf = (read: () => unknown): Promise<unknown> =>
    (async () => read())().then(
      () => undefined,
      ({ code, message, file, offset }) => ({ code, message, file, offset }),
    );

  const damages: Record<string, (fs: MemoryFileSystem, path: string) => unknown> = {
    LSM_IO_FAILED: (fs, path) => fs.inject({ on: 'read', path, times: Number.POSITIVE_INFINITY }),
    LSM_CORRUPT_TABLE: (fs, path) => fs.openSync(path, 'write').writeSync(utf8('damage'), 30),
  };
  test.each(Object.entries(damages))('%s', async (code, damage) => {
    const { db, fs } = await openFilled({ concurrentReadsMax: 1 });
    damage(fs, (await tablesIn(fs))[0]!);
    const expected = await errorOf(() => db.getSync(keyAt(0)));
    expect(expected).toMatchObject({ code });
    expect(await errorOf(() => db.get(keyAt(0)))).toEqual(expected);
    expect(await errorOf(() => db.getMany(everyKey))).toEqual(expected);
    expect(await errorOf(() => db.scan().next())).toEqual(expected);
    await db.close();
  });

  test('and a failed read is not remembered', async () => {
    const { db, fs } = await openFilled();
    fs.inject({ on: 'read' });
    await expect(db.get(keyAt(0))).rejects.toMatchObject({ code: 'LSM_IO_FAILED' });
    expect(text(await db.get(keyAt(0)))).toBe(valueAt(0));
    await db.close();
  });
});

test('an evicted file is reopened without blocking, and no descriptor leaks', async () => {
  const memory = new MemoryFileSystem();
  let blockingOpens = 0;
  const open = new Set<unknown>();
  const tracked = (path: string, mode: Parameters<typeof memory.openSync>[1]): ReturnType<typeof memory.openSync> => {
    const file = memory.openSync(path, mode);
    const closeSync = file.closeSync.bind(file);
    open.add(file);
    file.closeSync = () => {
      open.delete(file);
      closeSync();
    };
    return file;
  };
  const fs = withOpening(memory, {
    open: async (path, mode) => tracked(path, mode),
    openSync: (path, mode) => {
      blockingOpens++;
      return tracked(path, mode);
    },
  });
  const db = await Lsm.open({ ...SLOW_OPTIONS, fs, maxOpenFiles: 1 });
  await fill(db, db, 4);
  blockingOpens = 0;
  expect((await db.getMany(everyKey)).map(text)).toEqual(everyValue);
  expect(blockingOpens).toBe(0);
  // A blocking read overtakes each reopening.
  const values = [0, 1, 2, 3].flatMap((i) => [db.get(keyAt(i)), db.getSync(keyAt(i))]);
  expect((await Promise.all(values)).map(text)).toEqual([0, 0, 1, 1, 2, 2, 3, 3].map(valueAt));
  await db.close();
  expect(open.size).toBe(0);
});

test('reads become asynchronous when the disk slows down, probe rarely, and block again when it is fast', async () => {
  const memory = new MemoryFileSystem();
  const clock = new TestClock();
  let nowMs = 0;
  let readMs = 0.003;
  let blockedMs = 0;
  clock.monotonic = () => nowMs;
  const fs = withOpening(memory, {
    openSync: (path, mode) => memory.openSync(path, mode),
    open: async (path, mode) => {
      const file = await memory.open(path, mode);
      const readSync = file.readSync.bind(file);
      file.read = async (buffer, position) => readSync(buffer, position);
      file.readSync = (buffer, position) => {
        nowMs += readMs;
        blockedMs += readMs;
        return readSync(buffer, position);
      };
      return file;
    },
  });
  const meter = new RecordingMeter();
  const db = await Lsm.open({ ...SLOW_OPTIONS, fs, clock, meter, diskReads: 'auto' });
  await fill(db);
  /** One get per millisecond. */
  const load = async (count: number): Promise<void> => {
    for (let i = 0; i < count; i++, nowMs++) expect(text(await db.get(keyAt(i % KEYS)))).toBe(valueAt(i % KEYS));
  };
  await load(200);
  expect(meter.value('lsm_async_reads_total')).toBe(0);
  readMs = 1;
  for (let i = 0; i < 10; i++) db.getSync(keyAt(i));
  expect([db.readsAreAsync, meter.value('lsm_async_reads_active')]).toEqual([true, 1]);
  blockedMs = 0;
  await load(900);
  expect(blockedMs).toBe(18);
  readMs = 0.003;
  await load(400);
  expect([db.readsAreAsync, meter.value('lsm_async_reads_active')]).toEqual([false, 0]);
  await db.close();
});

test.each([{ diskReads: 'later' }, { concurrentReadsMax: 0 }])('rejects the option %o', async (options) => {
  const opening = Lsm.open({ dir: DIR, fs: new MemoryFileSystem(), ...(options as object) });
  await expect(opening).rejects.toMatchObject({ code: 'LSM_INVALID_OPTIONS' });
});

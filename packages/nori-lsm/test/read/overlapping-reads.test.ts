// Which reads overlap on a device that is fast, but much slower than the page cache.
import { MemoryFileSystem } from 'nori-io/memory';
import { describe, expect, onTestFinished, test } from 'vitest';
import { NoriLevel } from '../../src/abstract-level.js';
import { inlineExecutor, Lsm, type LsmOptions } from '../../src/index.js';
import { Device, HIT_MS, SLOW_MS, SSD_MS } from '../device-support.js';
import { TestClock, text, utf8 } from '../support.js';
import { fill, finish, HeldReads, idle, KEYS, keyAt, openFilled, SLOW_OPTIONS, valueAt } from './held-reads.js';
import { drain, expectedRows, joined } from './merged-support.js';

const CALLERS = 32;

const openOn = async (readMs: number, options: Partial<LsmOptions> = {}) => {
  const device = new Device(readMs);
  const memory = new MemoryFileSystem();
  memory.onRead = idle;
  const clock = new TestClock();
  // Time also passes between the reads.
  clock.monotonic = () => (device.nowMs += 0.001);
  const environment = { fs: device.below(memory), executor: inlineExecutor(memory), clock };
  const { dir, ...rest } = { ...SLOW_OPTIONS, ...environment, diskReads: 'auto' as const, ...options };
  const level = new NoriLevel(dir, rest);
  await level.open();
  onTestFinished(() => level.close());
  await fill(level.lsm);
  return { db: level.lsm, level, device };
};

type Opened = Awaited<ReturnType<typeof openOn>>;
type Operation = (opened: Opened, i: number) => Promise<void>;

const OPERATIONS: Record<string, Operation> = {
  get: async ({ db }, i) => expect(text(await db.get(keyAt(i)))).toBe(valueAt(i)),
  'abstract-level get': async ({ level }, i) => expect(await level.get(keyAt(i))).toBe(valueAt(i)),
  scan: async ({ db }, i) => {
    for await (const [, value] of db.scan({ gte: keyAt(i), limit: 1 })) expect(text(value)).toBe(valueAt(i));
  },
  condition: ({ db }, i) => db.batch([{ type: 'check', key: keyAt(i), ifVersion: i + 1 }]),
};

/** Runs `count` operations on different blocks, and then as many again, whose reads it counts. */
const load = async (opened: Opened, operation: Operation, callers: number, count = 400): Promise<Device> => {
  let next = 0;
  for (const end of [count, 2 * count]) {
    opened.device.reset();
    const call = async (): Promise<void> => {
      while (next < end) await operation(opened, (next++ * 2) % KEYS);
    };
    await Promise.all(Array.from({ length: callers }, call));
  }
  return opened.device;
};

describe.each(Object.entries(OPERATIONS))('%s', (_, operation) => {
  test('overlaps the reads of several callers on an SSD', async () => {
    const opened = await openOn(SSD_MS);
    const { inFlightMax, blocking, deferred } = await load(opened, operation, CALLERS);
    expect(inFlightMax).toBe(CALLERS);
    expect(blocking).toBeLessThan(deferred / 20);
    expect([opened.db.readsAreAsync, opened.db.diskIsSlow]).toEqual([true, false]);
  });

  test('blocks for a single caller, until others come', async () => {
    const opened = await openOn(SSD_MS);
    const { blocking, deferred } = await load(opened, operation, 1, 200);
    expect(deferred).toBeLessThan(blocking / 40);
    expect((await load(opened, operation, CALLERS, 100)).inFlightMax).toBe(CALLERS);
  });

  test('blocks for any number of callers if the page cache has the blocks', async () => {
    expect((await load(await openOn(HIT_MS), operation, CALLERS, 200)).deferred).toBe(0);
  });
});

test('reads block again when only one caller is left, and when the page cache is warm', async () => {
  const opened = await openOn(SSD_MS);
  await load(opened, OPERATIONS.get!, CALLERS);
  expect((await load(opened, OPERATIONS.get!, 1, 100)).deferred).toBeLessThanOrEqual(2);
  await load(opened, OPERATIONS.get!, CALLERS);
  opened.device.reset(HIT_MS);
  opened.device.nowMs += 10;
  expect((await load(opened, OPERATIONS.get!, CALLERS, 100)).deferred).toBe(0);
  expect(opened.db.readsAreAsync).toBe(false);
});

test('a slow device defers the reads of a single caller', async () => {
  const opened = await openOn(SLOW_MS);
  expect((await load(opened, OPERATIONS.get!, 1, 50)).blocking).toBe(0);
  expect(opened.db.diskIsSlow).toBe(true);
});

test('the time to decrypt a cached block is not taken for a wait', async () => {
  const encryptionKeys = [Buffer.alloc(32).toString('base64')];
  const deferredAt = async (readMs: number): Promise<number> =>
    (await load(await openOn(readMs, { encryptionKeys }), OPERATIONS.get!, CALLERS)).deferred;
  expect(await deferredAt(0.06)).toBe(0);
  expect(await deferredAt(SSD_MS)).toBeGreaterThan(300);
});

test('one caller overlaps the reads of getMany and of a merged cursor, unless that cannot wait', async () => {
  const opened = await openOn(SSD_MS, { keyFiles: 'always' });
  const { db, device } = opened;
  const keys = Array.from({ length: 20 }, (_, i) => keyAt(2 * i));
  expect((await load(opened, async () => void (await db.getMany(keys)), 1, 10)).inFlightMax).toBe(keys.length);

  const prefixes = Array.from({ length: 24 }, (_, group) => Uint8Array.of(group + 1));
  const value = new Uint8Array(300);
  await db.batch(
    prefixes.flatMap((prefix) => [0, 1, 2].map((i) => ({ type: 'put', key: joined(prefix, [i]), value }))),
  );
  await db.flush();
  await db.buildKeyFiles();
  const range = { lte: Uint8Array.of(0) };
  const expected = expectedRows(db, prefixes, range);
  const scan = (asyncReads: boolean) => async () =>
    expect(await drain(db.mergedCursor(prefixes, { ...range, asyncReads }))).toEqual(expected);
  expect((await load(opened, scan(true), 1, 5)).inFlightMax).toBe(prefixes.length);
  await load(opened, scan(false), 1, 2);
  expect(device.deferred).toBe(0);
});

test('reads that finish in one event loop iteration complete together, without waiting for the others', async () => {
  const { db, fs } = await openFilled();
  const held: (() => void)[] = [];
  fs.onRead = () => new Promise<void>((resolve) => held.push(resolve));
  const events: string[] = [];
  const gets = [0, 10, 20].map((i) => db.get(keyAt(i)).then(() => events.push('got')));
  for (const release of held.slice(0, 2)) setImmediate(() => release(events.push('read') as never));
  await Promise.all(gets.slice(0, 2));
  expect(events).toEqual(['read', 'read', 'got', 'got']);
  held[2]!();
  await db.close();
});

test('a buffer is not reused while a suspended cursor shares its read, and values outlast it', async () => {
  const { db } = await openFilled();
  const cursor = db.cursor({ gte: keyAt(50), unpositioned: true, asyncReads: true });
  cursor.first();
  const shared = await db.get(keyAt(50));
  const overwrite = () => db.getMany(Array.from({ length: 20 }, (_, i) => keyAt(100 + 2 * i)));
  await overwrite();
  await finish(cursor);
  const { value } = cursor;
  await overwrite();
  expect([shared, value].map(text)).toEqual([valueAt(50), valueAt(50)]);
  await db.close();
});

describe('a condition whose read is in flight', () => {
  const key = keyAt(5);
  const changes: Record<string, (db: Lsm) => Promise<unknown>> = {
    put: (db) => db.put(key, 'earlier'),
    delete: (db) => db.delete(key),
    'range delete': (db) => db.deleteRange({ gte: new Uint8Array(0) }),
    'put that fills the memtable': (db) =>
      Promise.all([db.put(key, 'earlier'), ...[1, 2, 3].map((i) => db.put(`large ${i}`, new Uint8Array(500_000)))]),
  };

  test.each(Object.entries(changes))('sees an earlier %s that was not applied yet', async (_, change) => {
    const { db, fs } = await openFilled();
    const { version } = db.getEntry(key)!;
    const disk = new HeldReads(fs);
    const earlier = change(db);
    const write = db.put(key, 'conditional', { ifVersion: version });
    disk.stopHolding();
    await earlier;
    expect(disk.count).toBe(1);
    await expect(disk.run(write)).rejects.toMatchObject({ code: 'LSM_CONDITION_FAILED' });
    await db.close();
  });

  test('sees an ingestion that overtakes it', async () => {
    const { db, fs } = await openFilled();
    const { version } = db.getEntry(key)!;
    const { tables } = await db.exportTables('/out', { gte: keyAt(100) });
    const disk = new HeldReads(fs);
    const paths = tables.map(({ path }) => path);
    const ingestion = db.ingest(paths, { replace: { gte: new Uint8Array(0) } });
    const write = db.put(key, 'conditional', { ifVersion: version });
    disk.stopHolding();
    await ingestion;
    await expect(disk.run(write)).rejects.toMatchObject({ code: 'LSM_CONDITION_FAILED' });
    await db.close();
  });

  test('sees an expiry', async () => {
    const { db, fs, clock } = await openFilled();
    await db.put('lease', 'first', { ttlMs: 100 });
    await db.flush();
    const disk = new HeldReads(fs);
    const write = db.put('lease', 'second', { ifAbsent: true });
    clock.nowMs += 100;
    await disk.run(write);
    expect(text(db.getSync('lease'))).toBe('second');
    await db.close();
  });

  test('keeps later writes behind it, and close waits for both', async () => {
    const { db, fs } = await openFilled();
    const { version } = db.getEntry(key)!;
    const disk = new HeldReads(fs);
    const writes = Promise.all([db.put(key, 'first', { ifVersion: version }), idle().then(() => db.put(key, 'last'))]);
    for (let turn = 0; turn < 5; turn++) await idle();
    expect(db.getSync(key)).toEqual(utf8(valueAt(5)));
    await disk.run(Promise.all([writes, db.close()]));
    disk.stopHolding();
    const again = await Lsm.open({ ...SLOW_OPTIONS, fs });
    expect(text(again.getSync(key))).toBe('last');
    await again.close();
  });

  test('is read again if that read fails', async () => {
    const { db, fs } = await openFilled();
    fs.inject({ on: 'read' });
    await expect(db.put(key, 'new', { ifAbsent: true })).rejects.toMatchObject({ code: 'LSM_CONDITION_FAILED' });
    await db.close();
  });
});

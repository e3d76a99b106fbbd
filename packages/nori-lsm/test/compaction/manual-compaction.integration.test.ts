// compact() erases old values from the files, in steps that fit the free disk space.
import { MemoryFileSystem } from 'nori-io/memory';
import { Rng } from 'nori-testkit';
import { afterEach, describe, expect, test } from 'vitest';
import { inlineExecutor, Lsm, WriteBatch } from '../../src/index.js';
import { text, utf8 } from '../support.js';

const DIR = '/db';
const KIB = 1024;
/** The size of a value, and the unit of the other sizes. */
const VALUE = 8 * KIB;
const COUNT = 400;
const CAPACITY = 2 ** 30;
const OLD = 'old-value';
const SMALL = { memtableBytes: 128 * VALUE, tableBytes: 16 * VALUE, levelBytesBase: 128 * VALUE };

let fs: MemoryFileSystem;
let db: Lsm;
let model: Map<string, string>;

afterEach(() => db.close());

const open = async (options = {}, disk = new MemoryFileSystem({ capacityBytes: CAPACITY })) => {
  fs = disk;
  db = await Lsm.open({ dir: DIR, fs, executor: inlineExecutor(fs), wal: false, ...SMALL, ...options });
};

const key = (i: number): string => `key${String(i).padStart(6, '0')}`;

const write = async (name: string, value: string | undefined) => {
  while (db.stalled) await db.whenWritable();
  const batch = new WriteBatch();
  db.apply(value === undefined ? batch.delete(utf8(name)) : batch.put(utf8(name), utf8(value)));
  if (value === undefined) model.delete(name);
  else model.set(name, value);
};

/** Fills the last level. The keys that `isOld` selects are then deleted or overwritten, in the memtable. */
const prepare = async (isOld: (i: number) => boolean, options = {}) => {
  await open({ autoCompact: false, ...options });
  model = new Map();
  for (const parity of [0, 1]) {
    for (let i = parity; i < COUNT; i += 2) await write(key(i), (isOld(i) ? OLD : 'live').padEnd(VALUE, '.'));
  }
  await db.compact();
  return async () => {
    for (let i = 0; i < COUNT; i++) if (isOld(i)) await write(key(i), i % 3 === 0 ? 'link' : undefined);
  };
};

const filesWith = async (marker: string): Promise<string[]> => {
  const found: string[] = [];
  for (const name of (await fs.readdir(DIR)).filter((each) => /\.(sst|keys|kdir)$/.test(each))) {
    // An automatic compaction may have deleted it meanwhile.
    const file = await fs.open(`${DIR}/${name}`, 'read').catch(() => undefined);
    if (file === undefined) continue;
    const bytes = Buffer.alloc(file.sizeSync());
    await file.read(bytes, 0).finally(() => file.close());
    if (bytes.includes(marker)) found.push(name);
  }
  return found;
};

const expectModel = async () => {
  const found = new Map();
  for await (const [name, value] of db.scan()) found.set(text(name), text(value));
  expect([found.size, [...model].filter(([name, value]) => found.get(name) !== value)]).toEqual([model.size, []]);
};

/** Returns a function that reports the least free space that any later write has left. */
const leaveFree = async (bytes: number) => {
  fs.capacityBytes -= (await fs.freeBytes(DIR)) - bytes;
  let least = bytes;
  fs.onOperation = () => {
    void fs.freeBytes(DIR).then((free) => {
      least = Math.min(least, free);
    });
  };
  return () => least;
};

test('erases deleted and overwritten values, and deleted keys, from tables and scan indexes', async () => {
  const change = await prepare((i) => i % 100 === 1, { keyFiles: 'always' });
  await write('forgotten-key', OLD);
  await db.flush();
  await change();
  await write('forgotten-key', undefined);
  expect(await filesWith('forgotten-key')).toHaveLength(2);
  expect(await db.compact({})).toEqual({ isHeld: false });
  expect([await filesWith(OLD), await filesWith('forgotten-key')]).toEqual([[], []]);
  await expectModel();
});

describe('on a nearly full disk', () => {
  test.each([
    ['a few deletes span all tables', 100 * VALUE, (i) => i % 50 === 1],
    ['no whole table fits', 12 * VALUE, (i) => i < 100 && i % 10 > 0],
    ['the garbage is in the first of many tables that do not fit', 10 * VALUE, (i) => i < 64],
  ])('leaves about half of the free space when %s', async (_, freeBytes, isOld) => {
    await (await prepare(isOld))();
    await db.flush();
    const leastFree = await leaveFree(freeBytes);
    await db.compact();
    expect(leastFree()).toBeGreaterThan(0.35 * freeBytes);
    expect(await filesWith(OLD)).toEqual([]);
    expect(db.stats().backgroundError).toBeUndefined();
    await expectModel();
  });

  test('rewrites each table once if the steps fit', async () => {
    await (await prepare((i) => i % 10 === 1))();
    await leaveFree(200 * VALUE);
    const before = db.stats();
    await db.compact();
    expect(db.stats().compactionWrittenBytes - before.compactionWrittenBytes).toBeLessThan(1.05 * before.tableBytes);
  });

  test('frees space before a flush that would not fit', async () => {
    await (await prepare((i) => i % 2 === 0))();
    await db.flush();
    for (let i = 0; i < 80; i++) await write(`new${i}`, '+'.repeat(VALUE));
    const leastFree = await leaveFree(40 * VALUE);
    await db.compact();
    expect(leastFree()).toBeGreaterThan(0);
    expect(await filesWith(OLD)).toEqual([]);
    await expectModel();
  });

  test('flushes a large memtable whose values have been deleted', async () => {
    await prepare(() => false);
    for (let i = 0; i < 80; i++) await write(`new${i}`, '+'.repeat(VALUE));
    for (let i = 0; i < 80; i++) await write(`new${i}`, undefined);
    await leaveFree(40 * VALUE);
    await db.compact();
    expect(db.stats().memtableEntries).toBe(0);
  });

  test.each([
    ['Flushing the memtables', 80, false],
    ['The next step', 1, true],
  ])('says what is missing, and leaves no failure behind: %s', async (what, puts, isFlushed) => {
    await prepare(() => false);
    for (let i = 0; i < puts; i++) await write(key(i + 5), '+'.repeat(VALUE));
    if (isFlushed) await db.flush();
    const leastFree = await leaveFree(16 * VALUE);
    await expect(db.compact()).rejects.toMatchObject({
      code: 'LSM_NO_SPACE',
      message: expect.stringMatching(`^${what} needs up to [\\d.]+ MiB of free disk space, but /db has 0.1 MiB. Free`),
    });
    expect(leastFree()).toBeGreaterThan(4 * VALUE);
    expect(db.stats()).toMatchObject({ backgroundError: undefined, sealedMemtables: 0 });
    await leaveFree(200 * VALUE);
    await db.compact();
    await expectModel();
  });

  test('takes over from an automatic compaction that keeps running out of space', async () => {
    await (await prepare((i) => i % 2 === 0))();
    await db.flush();
    await db.close();
    await leaveFree(50 * VALUE);
    await open({ l0Trigger: 1, levelBytesBase: 4096 * VALUE }, fs);
    await expect.poll(() => db.stats().backgroundError?.code).toBe('LSM_NO_SPACE');
    await db.compact();
    expect(await filesWith(OLD)).toEqual([]);
    expect(db.stats().backgroundError).toBeUndefined();
    await expectModel();
  });

  test('starts no automatic compaction that would fill the disk', async () => {
    await prepare(() => false);
    await db.close();
    await open({ l0Trigger: 1, levelBytesBase: 4096 * VALUE }, fs);
    for (let i = 1; i < COUNT; i += 50) await write(key(i), undefined);
    const leastFree = await leaveFree(200 * VALUE);
    await db.compact();
    expect(leastFree()).toBeGreaterThan(70 * VALUE);
  });

  test('does not fill the disk with the tables that a cursor keeps', async () => {
    await (await prepare((i) => i % 10 === 1))();
    const cursor = db.cursor();
    const leastFree = await leaveFree(200 * VALUE);
    await expect(db.compact()).rejects.toThrow('wait until older snapshots and scans have ended');
    expect(leastFree()).toBeGreaterThan(80 * VALUE);
    cursor.close();
  });
});

describe.each(['snapshot', 'cursor'])('with an open %s', (kind) => {
  test('reports that old values are held, and erases them after its end', async () => {
    const change = await prepare((i) => i % 100 === 1);
    const pin = db[kind]();
    await change();
    expect(await db.compact({})).toEqual({ isHeld: true });
    expect(await filesWith(OLD)).not.toEqual([]);
    setTimeout(() => pin.close());
    expect(await db.compact({ waitMs: 60_000 })).toEqual({ isHeld: false });
    expect(await filesWith(OLD)).toEqual([]);
  });

  test('erases them if it ends during the compaction', async () => {
    const change = await prepare((i) => i % 100 === 1);
    const pin = db[kind]();
    await change();
    const pace = ({ doneBytes }) => void (doneBytes > 200 * VALUE && pin.close());
    expect(await db.compact({ pace })).toEqual({ isHeld: false });
    expect(await filesWith(OLD)).toEqual([]);
  });
});

test('reports progress, stops at a signal, and keeps the finished steps', async () => {
  await (await prepare((i) => i % 10 === 1))();
  const stop = new AbortController();
  const pace = ({ doneBytes, totalBytes }) => void (2 * doneBytes > totalBytes && stop.abort(new Error('stop')));
  await expect(db.compact({ pace, signal: stop.signal })).rejects.toThrow('stop');
  const reports = [];
  await db.compact({ pace: (progress) => void reports.push(progress) });
  expect(reports[0].totalBytes).toBeLessThan(250 * VALUE);
  expect(reports.at(-1).doneBytes).toBe(reports[0].totalBytes);
  expect(await filesWith(OLD)).toEqual([]);
});

test.each([1, 2, 7])('erases old values beside writes and automatic compactions, seed %i', async (seed) => {
  const rng = new Rng(seed);
  const shape = { memtableBytes: 8 * KIB, tableBytes: 2 * KIB, levelBytesBase: 8 * KIB, levelRatio: 3, l0Trigger: 3 };
  await open({ ...shape, blockBytes: 256 });
  model = new Map();
  const writeSome = async (count, value) => {
    for (let i = 0; i < count; i++) await write(key(rng.int(600)), rng.chance(0.2) ? undefined : value.padEnd(200));
  };
  await writeSome(1500, OLD);
  const snapshot = db.snapshot();
  const seen = new Map(model);
  for (const name of seen.keys()) await write(name, rng.chance(0.5) ? undefined : 'new'.padEnd(200));
  // The steps see little free space, so that they purge and split, while the other writes never fail.
  fs.freeBytes = async () => rng.pick([24, 48, 96, 1000]) * KIB;
  let steps = 0;
  const pace = () => writeSome(steps++ < 60 ? rng.int(30) : 0, 'later');
  const compact = (): Promise<unknown> =>
    db.compact({ pace }).catch((error) => (error.code === 'LSM_NO_SPACE' ? compact() : Promise.reject(error)));
  if (seed % 2 === 0) {
    expect(await compact()).toEqual({ isHeld: true });
    for (const [name, value] of seen) expect(text(await db.get(name, { snapshot }))).toBe(value);
    steps = 0;
  }
  snapshot.close();
  expect(await compact()).toEqual({ isHeld: false });
  expect(await filesWith(OLD)).toEqual([]);
  await expectModel();
});

test('ends although automatic compactions keep mixing new writes into its tables', async () => {
  const rng = new Rng(1);
  await open({ memtableBytes: 32 * KIB, tableBytes: 8 * KIB, levelBytesBase: 128 * KIB, l0Trigger: 4 });
  model = new Map();
  const writeSome = async (count, value) => {
    for (let i = 0; i < count; i++) await write(key(rng.int(600)), value.padEnd(KIB));
  };
  await writeSome(1000, OLD);
  for (const name of [...model.keys()]) await write(name, 'new'.padEnd(KIB));
  let steps = 0;
  await db.compact({ pace: () => writeSome(++steps <= 100 ? 128 : 0, 'later') });
  expect(steps).toBeLessThan(25);
  expect(await filesWith(OLD)).toEqual([]);
  await expectModel();
});

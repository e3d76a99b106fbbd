// What merged cursors and keys-only iteration read, and how they handle damage and slow disks.
import { MemoryFileSystem } from 'nori-io/memory';
import { Rng } from 'nori-testkit';
import { expect, onTestFinished, test } from 'vitest';
import { Lsm, type LsmOptions, type MergedCursor } from '../../src/index.js';
import { flipBit, writeTable } from '../damage-support.js';
import { text, utf8 } from '../support.js';
import { DIR, HeldReads, tablesIn } from './held-reads.js';
import { drain, expectedRows, joined } from './merged-support.js';

const keyAt = (i: number): string => `user${String(i).padStart(8, '0')}`;
const readsOf = (fs: MemoryFileSystem): number => fs.stats().operations.read;

interface Shape {
  readonly keys?: number;
  readonly groups?: number;
  readonly valueBytes?: number;
  /** Each key goes into a run that is drawn from this list. */
  readonly runs?: readonly number[];
}

const open = async (
  { keys = 1000, groups = 2, valueBytes = 100, runs = [0] }: Shape = {},
  options: Partial<LsmOptions> = {},
): Promise<{ db: Lsm; fs: MemoryFileSystem; prefixes: Uint8Array[] }> => {
  const fs = new MemoryFileSystem();
  const db = await Lsm.open({ dir: DIR, fs, autoCompact: false, keyFiles: 'always', diskReads: 'sync', ...options });
  onTestFinished(() => db.close());
  const rng = new Rng(1);
  const prefixes = Array.from({ length: groups }, (_, group) => Uint8Array.of(0, group));
  const entries = Array.from({ length: keys }, (_, i) => ({ i, run: rng.pick(runs), prefix: rng.pick(prefixes) }));
  for (const run of new Set(runs)) {
    const own = entries.filter((entry) => entry.run === run);
    await db.batch(
      own.map(({ i, prefix }) => ({ type: 'put', key: joined(prefix, keyAt(i)), value: keyAt(i).padEnd(valueBytes) })),
    );
    await db.flush();
  }
  return { db, fs, prefixes };
};

const keepFirst = (cursor: MergedCursor, count: number): void => {
  cursor.first();
  while (cursor.keep() < count - 1) cursor.next();
};

test('a 50-key page of 24 prefixes and nine runs takes at most 45 reads, and none without values', async () => {
  // As in a levelled tree, the oldest run has most of the keys: here two thirds.
  const runs = [...new Array<number>(16).fill(0), 1, 2, 3, 4, 5, 6, 7, 8];
  const { db, fs, prefixes } = await open({ keys: 4000, groups: 24, valueBytes: 1024, runs }, { keyFiles: 'auto' });
  expect(db.stats().l0Runs).toBe(9);
  expect([...db.keysSync()]).toHaveLength(4000);
  for (let first = 0; first < 4000; first += 200) {
    const before = readsOf(fs);
    const cursor = db.mergedCursor(prefixes, { gte: keyAt(first), fillCache: false });
    keepFirst(cursor, 50);
    expect(readsOf(fs) - before).toBe(0);
    while (!cursor.readKept());
    cursor.close();
    expect(readsOf(fs) - before).toBeGreaterThan(20);
    expect(readsOf(fs) - before).toBeLessThanOrEqual(45);
    for (let n = 0; n < 50; n++) expect(text(cursor.keptValue(n))!.trim()).toBe(keyAt(first + n));
  }
});

test.each([false, true])(
  'a long scan reads adjacent blocks together, in bounded steps (reverse: %s)',
  async (reverse) => {
    const { db, fs, prefixes } = await open({ valueBytes: 1024 });
    const cursor = db.mergedCursor(prefixes, { reverse });
    keepFirst(cursor, 1000);
    const before = readsOf(fs);
    expect(cursor.readKept()).toBe(false);
    while (!cursor.readKept());
    expect(readsOf(fs) - before).toBeLessThan(25);
  },
);

test('values enter the block cache when they are read again', async () => {
  const { db, fs, prefixes } = await open({ groups: 1 });
  const hasRead: boolean[] = [];
  for (let pass = 0; pass < 3; pass++) {
    const before = readsOf(fs);
    await drain(db.mergedCursor(prefixes));
    hasRead.push(readsOf(fs) > before);
  }
  expect(hasRead).toEqual([true, true, false]);
});

test('keys() reads no data block', async () => {
  const { db, fs } = await open({ groups: 1 });
  flipBit(fs, (await tablesIn(fs))[0]!, 10);
  const keys: unknown[] = [];
  for await (const key of db.keys({ limit: 2 })) keys.push(text(key.slice(2)));
  expect(keys).toEqual([keyAt(0), keyAt(1)]);
  expect(() => [...db.scanSync()]).toThrow('damaged');
});

test.each([false, true])('continues in the table when a key block is corrupt (reverse: %s)', async (reverse) => {
  const { db, fs, prefixes } = await open({ keys: 200, groups: 1 }, { diskReads: 'async', blockCacheBytes: 0 });
  // With five versions of each key, the blocks end between versions.
  const snapshots = [];
  for (let version = 0; version < 4; version++) {
    snapshots.push(db.snapshot());
    await db.batch(Array.from(db.keysSync(), (key) => ({ type: 'put', key, value: `${version}` })));
  }
  await db.compact();
  const path = (await tablesIn(fs)).sort().at(-1)!.replace('.sst', '.keys');
  flipBit(fs, path, db.stats().keyFiles.bytes >> 1);
  const options = [undefined, ...snapshots].map((snapshot) => ({
    ...(snapshot && { snapshot }),
    reverse,
    asyncReads: true,
  }));
  const rows = await Promise.all(options.map((each) => drain(db.mergedCursor(prefixes, each))));
  expect(rows).toEqual(options.map((each) => expectedRows(db, prefixes, each)));
  expect(db.stats().keyFiles.discarded).toBe(1);
  expect(db.damage()).toEqual([]);
});

test('a damaged data block fails only the cursors that need it, and is recorded', async () => {
  const { db, fs, prefixes } = await open();
  const others = (): Promise<unknown> =>
    Promise.all(
      [false, true].flatMap((reverse) => [
        drain(db.mergedCursor(prefixes.slice(1), { reverse })),
        drain(db.mergedCursor(prefixes, { gte: keyAt(500), reverse })),
      ]),
    );
  const expected = await others();
  flipBit(fs, (await tablesIn(fs))[0]!, 5000);
  // The first attempt uses the scan index. The second knows of the damage, and uses the table.
  for (let attempt = 0; attempt < 2; attempt++) {
    await expect(drain(db.mergedCursor(prefixes))).rejects.toMatchObject({ code: 'LSM_CORRUPT_TABLE' });
    expect(db.damage()).toHaveLength(1);
  }
  expect(await others()).toEqual(expected);
});

test.each(['always', 'never'] as const)('seeks past a deleted range (scan indexes: %s)', async (keyFiles) => {
  const { db, prefixes } = await open({}, { keyFiles });
  for (const prefix of prefixes) await db.deleteRange({ gt: joined(prefix, keyAt(0)), lt: joined(prefix, keyAt(999)) });
  for (const reverse of [false, true]) {
    let steps = 0;
    expect(await drain(db.mergedCursor(prefixes, { reverse, stepsMax: 1 }), () => steps++)).toHaveLength(2);
    expect(steps).toBeLessThan(50);
  }
});

test('gives the entries of an ingested table its sequence number', async () => {
  const { db, fs, prefixes } = await open({ keys: 10, groups: 1 });
  const snapshot = db.snapshot();
  await db.ingest([
    writeTable(
      fs,
      '/new.sst',
      [5, 20].map((i) => [joined(prefixes[0]!, keyAt(i)), utf8('new')]),
    ),
  ]);
  await db.buildKeyFiles();
  expect(db.stats().keyFiles.tables).toBe(2);
  for (const options of [{}, { snapshot }]) {
    expect(await drain(db.mergedCursor(prefixes, options))).toEqual(expectedRows(db, prefixes, options));
  }
});

test('on a slow disk, the seeks overlap, and then the value reads', async () => {
  const slow = { diskReads: 'async', concurrentReadsMax: 100, blockCacheBytes: 0, blockBytes: 64 } as const;
  const { db, fs, prefixes } = await open({ keys: 200, groups: 4, runs: [0, 1, 2] }, slow);
  const held = new HeldReads(fs);
  expect(await held.rounds(drain(db.mergedCursor(prefixes, { asyncReads: true, stepsMax: 2 })))).toEqual([3, 12]);
});

test('rejects invalid prefixes and calls out of order', async () => {
  const { db, prefixes } = await open({ keys: 10 });
  expect(() => db.mergedCursor([utf8('a'), utf8('bc')])).toThrow('same length');
  expect(() => db.mergedCursor(['a', 'b', 'a'].map(utf8))).toThrow('distinct');
  expect(() => db.mergedCursor(['a'] as never)).toThrow('must be a Uint8Array');
  const cursor = db.mergedCursor(prefixes);
  expect(() => cursor.keep()).toThrow('on an entry');
  keepFirst(cursor, 1);
  expect(() => cursor.keptValue(0)).toThrow('readKept');
  await db.close();
  expect([cursor.valid, cursor.isOpen]).toEqual([false, false]);
  expect(() => cursor.readKept()).toThrow('closed');
});

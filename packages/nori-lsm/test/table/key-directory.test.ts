// When key directories are built, used and deleted. scan-index-model.integration.test.ts has the random scans.
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { MemoryFileSystem } from 'nori-io/memory';
import { Rng, roundsFromEnv, seedFromEnv } from 'nori-testkit';
import { expect, onTestFinished, test } from 'vitest';
import { Lsm, type LsmOptions, type MergedCursorOptions } from '../../src/index.js';
import { examine } from '../../src/repair/examine.js';
import { examineScanIndexes } from '../../src/repair/examine-scan-indexes.js';
import { repair } from '../../src/repair.js';
import { KeyDirectory } from '../../src/table/key-directory.js';
import { flipBit } from '../damage-support.js';
import { DIR, HeldReads, idle, keyAt, tablesIn } from '../read/held-reads.js';
import { drain, expectedRows, joined, provideDirectories } from '../read/merged-support.js';
import { damageScanIndex, readScanIndexes, SCAN_INDEX_FAULTS } from '../scan-index-model/faults.js';
import { JumpingClock, withSeed } from '../support.js';

const PREFIXES = Array.from({ length: 8 }, (_, group) => Uint8Array.of(0, group));

const open = async (fs: MemoryFileSystem, options: Partial<LsmOptions> = {}): Promise<Lsm> => {
  const usual = { autoCompact: false, keyFiles: 'always', diskReads: 'sync', memtableBytes: 1 << 20 } as const;
  const db = await Lsm.open({ dir: DIR, fs, ...usual, ...options });
  onTestFinished(() => db.close());
  await db.buildKeyFiles();
  return db;
};

const spread = (i: number): Uint8Array => joined(PREFIXES[i % 8]!, keyAt(i));
const tied = (i: number): Uint8Array => joined(PREFIXES[i % 8]!, keyAt(i >> 3));

const writeRun = async (db: Lsm, length: number, keyOf = spread): Promise<void> => {
  const value = `${db.stats().lastSequence}`;
  await db.batch(Array.from({ length }, (_, i) => ({ type: 'put', key: keyOf(i), value })));
  await db.flush();
};

const filesIn = (fs: MemoryFileSystem, dir = DIR) => readScanIndexes(fs, dir, '.kdir');

/** One run with its directory. */
const prepared = async (keys = 100, keyOf = spread, options: Partial<LsmOptions> = {}) => {
  const fs = new MemoryFileSystem();
  const db = await open(fs, options);
  await writeRun(db, keys, keyOf);
  await provideDirectories(db, PREFIXES);
  expect(db.stats().keyDirectories.runs).toBe(1);
  const [path, bytes] = [...(await filesIn(fs))][0]!;
  return { fs, db, path, bytes };
};

const checkScans = async (db: Lsm, range: MergedCursorOptions = {}, prefixes = PREFIXES): Promise<void> => {
  for (const options of [range, { ...range, reverse: true }]) {
    const rows = await drain(db.mergedCursor(prefixes, options));
    expect(JSON.stringify(rows)).toBe(JSON.stringify(expectedRows(db, prefixes, options)));
  }
};

/** The seeks and hidden entries before the first entry. */
const stepsToFirst = (db: Lsm, options: MergedCursorOptions = {}, prefixes = PREFIXES): number => {
  const cursor = db.mergedCursor(prefixes, { ...options, stepsMax: 1 });
  let steps = 0;
  for (cursor.first(); cursor.isUnderWay; cursor.resume()) steps++;
  cursor.close();
  return steps;
};

test('a cursor seeks once per run instead of once per prefix, in both directions', async () => {
  const db = await open(new MemoryFileSystem());
  for (let run = 0; run < 3; run++) await writeRun(db, 40, (i) => spread(3 * i + run));
  expect(stepsToFirst(db)).toBe(24);
  await db.buildKeyFiles();
  expect([stepsToFirst(db), stepsToFirst(db, { reverse: true })]).toEqual([3, 3]);
  expect(stepsToFirst(db, {}, PREFIXES.slice(2, 6).reverse())).toBe(3);
  for (let i = 0; i < 122; i++) await checkScans(db, { gte: keyAt(i), lt: keyAt(i + 2) }, PREFIXES.slice(i % 5));
});

test('equal keys follow the order of the given prefixes, and other prefix lengths work', async () => {
  const { db } = await prepared(100, tied);
  await checkScans(db, { gte: keyAt(2), lte: keyAt(8) });
  await checkScans(db, {}, PREFIXES.toReversed());
  await checkScans(
    db,
    {},
    PREFIXES.map((prefix) => joined(prefix, 'k')),
  );
});

test('by default, only repeated scans start a build', async () => {
  const fs = new MemoryFileSystem();
  const db = await open(fs, { keyFiles: 'auto' });
  await writeRun(db, 4096);
  await db.buildKeyFiles();
  for (let scans = 0; scans < 15; scans++) await provideDirectories(db, PREFIXES);
  expect((await filesIn(fs)).size).toBe(0);
  const { pinnedBytes } = db.stats();
  await provideDirectories(db, PREFIXES);
  const { bytes, runs } = db.stats().keyDirectories;
  expect([runs, Math.round(bytes / 4096), db.stats().pinnedBytes]).toEqual([1, 5, pinnedBytes + bytes]);
});

test('directories take at most an eighth of the size of the block cache', async () => {
  const { db } = await prepared(200, spread, { blockCacheBytes: 20_000 });
  for (let run = 0; run < 3; run++) await writeRun(db, 200);
  await provideDirectories(db, PREFIXES);
  expect(db.stats().keyDirectories).toMatchObject({ runs: 2, failedBuilds: 0 });
  await checkScans(db);
});

test('a cursor seeks past a deleted range, and loses no equal key on the way', async () => {
  const { db } = await prepared(1600, tied);
  for (const prefix of PREFIXES) await db.deleteRange({ gte: prefix, lt: joined(prefix, keyAt(190)) });
  expect(stepsToFirst(db)).toBeLessThan(200);
  // In both directions, the source gives up at the last hidden entry, between two prefixes of one key.
  for (let i = 1540; i < 1556; i++) await db.deleteRange({ gte: tied(i), lte: tied(i) });
  await checkScans(db, { gte: keyAt(190) });
  await checkScans(db);
});

test('a reverse cursor that waits for the disk between two versions of a key returns the newer one', async () => {
  const db = await open(new MemoryFileSystem(), { diskReads: 'async' });
  const keyOf = (i: number): Uint8Array => joined(PREFIXES[7]!, keyAt(i));
  await db.batch(Array.from({ length: 200 }, (_, i) => ({ type: 'put', key: keyOf(i), value: 'old' })));
  const snapshot = db.snapshot();
  // The new version is the last entry of the first key block.
  await db.put(keyOf(191), 'new');
  await db.flush();
  snapshot.close();
  // This starts the build, and caches only the second block.
  await drain(db.mergedCursor([PREFIXES[7]!, Uint8Array.of(1, 0), Uint8Array.of(1, 1)], { gte: keyAt(195) }));
  await db.buildKeyFiles();
  const options = { reverse: true, asyncReads: true };
  expect(await drain(db.mergedCursor(PREFIXES, options))).toEqual(expectedRows(db, PREFIXES, options));
});

test('a cursor with an escaped prefix reads all prefixes', async () => {
  const db = await open(new MemoryFileSystem());
  const prefixes = [...PREFIXES, Uint8Array.of(0xff, 1)];
  await writeRun(db, 30, (i) => joined(prefixes[i % 9]!, keyAt(i)));
  await provideDirectories(db, PREFIXES);
  await checkScans(db, {}, prefixes);
});

test('a cursor passes many rows of another prefix', async () => {
  const { db } = await prepared(1200, (i) => (i < 20 || i > 1180 ? spread(i) : joined(PREFIXES[0]!, keyAt(i))));
  await checkScans(db, {}, PREFIXES.slice(1));
  await checkScans(db, { gte: keyAt(30) }, PREFIXES.slice(1));
});

test('a table that had no scan index at the build is not overlooked', async () => {
  const fs = new MemoryFileSystem();
  const db = await open(fs, { splitKey: PREFIXES[6]! });
  fs.inject({ on: 'write', path: '2.keys', times: Infinity, code: 'IO_NO_SPACE' });
  await writeRun(db, 100);
  while (stepsToFirst(db, {}, PREFIXES.slice(0, 6)) > 1) await idle();
  expect(db.stats().keyFiles.tables).toBe(1);
  await checkScans(db);
});

test('a directory serves what compactions leave of its run, and is deleted with the rest', async () => {
  const { db, fs } = await prepared(100, spread, { splitKey: PREFIXES[4]!, autoCompact: true });
  await db.deleteRange({ gte: PREFIXES[4]! });
  await db.flush();
  while (db.stats().rangeTombstones > 0) await idle();
  expect([db.stats().levels[0]!.tables, stepsToFirst(db)]).toEqual([1, 1]);
  await checkScans(db);
  await db.compact();
  await db.buildKeyFiles();
  expect(db.stats().keyDirectories).toMatchObject({ runs: 0, bytes: 0, built: 1 });
  expect((await filesIn(fs)).size).toBe(0);
});

test('key blocks that wait for the disk are read together, and a corrupt one loses nothing', async () => {
  const { db, fs } = await prepared(4608, spread, { diskReads: 'async', concurrentReadsMax: 100 });
  const range = { gte: keyAt(2000), lt: keyAt(2100), asyncReads: true };
  const [path, { length }] = [...(await readScanIndexes(fs, DIR))][0]!;
  const held = new HeldReads(fs);
  const cursor = db.mergedCursor(PREFIXES, range);
  cursor.first();
  expect((await held.rounds(cursor.pendingRead))[0]).toBeGreaterThan(4);
  cursor.close();
  held.stopHolding();
  for (let at = 0; at < length; at += 500) flipBit(fs, path, at);
  await checkScans(db, { ...range, gte: keyAt(3000), lt: keyAt(3200) });
  expect([db.stats().keyFiles.discarded, db.damage()]).toEqual([1, []]);
});

test('a cursor fails on known damage, although the directory could list the keys', async () => {
  const { db, fs } = await prepared();
  flipBit(fs, (await tablesIn(fs))[0]!, 10);
  expect(() => db.getSync(spread(0))).toThrow('damaged');
  expect(() => stepsToFirst(db)).toThrow('damaged');
});

test.each([undefined, ...SCAN_INDEX_FAULTS])('a restart reuses only an intact file (fault: %s)', async (fault) => {
  const { db, fs, path, bytes } = await prepared();
  // It has the same name, table number and size.
  const other = await prepared(100, (i) => spread(i + 3));
  await db.close();
  if (fault !== undefined) await damageScanIndex(fs, path, fault, [other.bytes], new Rng(1));
  const again = await open(fs);
  await provideDirectories(again, PREFIXES);
  await checkScans(again);
  expect(again.stats().keyDirectories).toMatchObject({ runs: 1, built: fault === undefined ? 0 : 1 });
  expect([again.damage(), (await filesIn(fs)).get(path)]).toEqual([[], bytes]);
});

test('no damaged file is accepted', async () => {
  const { fs, path, bytes } = await prepared();
  const seed = seedFromEnv();
  const rng = new Rng(seed);
  await withSeed(seed, async () => {
    for (let left = roundsFromEnv(200, 5000); left > 0; left--) {
      const isChanged = await damageScanIndex(fs, path, rng.pick(SCAN_INDEX_FAULTS.slice(1)), [rng.bytes(60)], rng);
      expect((await KeyDirectory.read(fs, path)) === undefined).toBe(isChanged);
      const file = fs.openSync(path, 'write');
      file.writeSync(bytes, 0);
      file.closeSync();
    }
  });
});

test('a failed build leaves no file, is no background error, and backs off', async () => {
  const [fs, clock] = [new MemoryFileSystem(), new JumpingClock()];
  clock.monotonic = () => clock.nowMs;
  const db = await open(fs, { clock });
  await writeRun(db, 100);
  fs.inject({ on: 'write', path: '.kdir', times: 2, code: 'IO_NO_SPACE', writtenFraction: 0.5 });
  for (let scans = 0; scans < 5; scans++) await provideDirectories(db, PREFIXES);
  expect(db.stats()).toMatchObject({ keyDirectories: { runs: 0, failedBuilds: 2 }, backgroundError: undefined });
  expect((await filesIn(fs)).size).toBe(0);
  clock.jump(1000);
  await provideDirectories(db, PREFIXES);
  expect(db.stats().keyDirectories.runs).toBe(1);
});

test.each(['scrub', 'verify'] as const)('%s discards only a corrupt file', async (check) => {
  const { db, fs, path } = await prepared();
  await db[check]();
  expect(db.stats().keyDirectories.runs).toBe(1);
  flipBit(fs, path, 200);
  await db[check]();
  expect([db.stats().keyDirectories.discarded, (await filesIn(fs)).size, db.damage()]).toEqual([1, 0, []]);
});

test('checkpoints have none, read-only views build none, and open deletes orphans', async () => {
  const { db, fs, path } = await prepared();
  await db.checkpoint('/copy');
  await provideDirectories(await open(fs, { dir: '/copy', readOnly: true }), PREFIXES);
  expect((await filesIn(fs, '/copy')).size).toBe(0);
  await db.close();
  await fs.link(path, `${DIR}/000007.kdir`);
  await (await open(fs)).close();
  expect([...(await filesIn(fs)).keys()]).toEqual([path]);
  await open(fs, { keyFiles: 'never' });
  expect((await filesIn(fs)).size).toBe(0);
});

test('offline, a corrupt file is named, and does not hinder a repair', async () => {
  const { db, fs, path } = await prepared();
  const expected = expectedRows(db, PREFIXES);
  await db.close();
  flipBit(fs, path, 200);
  const found = await examine(fs, DIR, undefined);
  expect([found.problems, (await examineScanIndexes(fs, DIR, found)).invalidKeyFiles]).toEqual([[], ['000100.kdir']]);
  await fs.unlink(`${DIR}/CURRENT`);
  await expect(open(fs)).rejects.toMatchObject({ code: 'LSM_CORRUPT_MANIFEST' });
  await repair({ dir: DIR, fs });
  const again = await open(fs);
  await provideDirectories(again, PREFIXES);
  expect(await drain(again.mergedCursor(PREFIXES))).toEqual(expected);
});

test('version 1 has the bytes of the golden file', async () => {
  const golden = new URL('../golden/v1.kdir', import.meta.url);
  const { bytes } = await prepared(300, tied, { splitKey: PREFIXES[4]!, clock: new JumpingClock() });
  if (process.env.NORI_UPDATE_GOLDEN === 'v1.kdir' && !existsSync(golden)) writeFileSync(golden, bytes);
  expect(Buffer.from(bytes)).toEqual(readFileSync(golden));
});

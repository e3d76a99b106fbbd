// Freeing a full disk by an ingestion without a flush, and the estimates that precede it.
import { MemoryFileSystem } from 'nori-io/memory';
import { Rng } from 'nori-testkit';
import { expect, test, vi } from 'vitest';
import { Lsm, WriteBatch } from '../../src/index.js';
import { entriesOf } from '../faults-support.js';
import { text, utf8 } from '../support.js';

const KIB = 1024;
const rng = new Rng(1);

let mark = 'none';
const open = (fs, options = {}) =>
  Lsm.open({ dir: '/db', fs, wal: false, compression: 'none', collectMarks: () => [[1, utf8(mark)]], ...options });
const write = (db, prefix, count) => {
  const batch = new WriteBatch();
  for (let i = 0; i < count; i++) batch.put(utf8(`${prefix}${100 + i}`), rng.bytes(KIB));
  db.apply(batch);
};
const flushed = (db, prefix, count) => {
  write(db, prefix, count);
  return db.flush();
};
const leaveFree = async (fs, bytes) => {
  fs.capacityBytes = 2 ** 40;
  fs.capacityBytes += bytes - (await fs.freeBytes('/'));
};
const stateOf = (db) => {
  const keys = Object.keys(entriesOf(db));
  const counts = ['a', 'b'].map((prefix) => keys.filter((key) => key.startsWith(prefix)).length);
  return `${text(db.durableMarks().get(1))} ${counts}`;
};
const deleteA = (db) => db.ingest([], { replace: { prefix: 'a' }, marks: [[1, utf8('deleted')]], flush: false });

test('a deletion without a flush frees a full disk, and no crash or later flush undoes a part of it (rule 25)', async () => {
  const fs = new MemoryFileSystem();
  const db = await open(fs, { collectMarks: () => (mark === 'stored' ? [] : [[1, utf8(mark)]]) });
  mark = 'flushed';
  await flushed(db, 'a', 100);
  await leaveFree(fs, 16 * KIB);
  mark = 'unflushed';
  write(db, 'a-', 50);
  write(db, 'b', 50);
  await expect(db.flush()).rejects.toMatchObject({ code: 'LSM_NO_SPACE' });
  mark = 'stored';
  const crashes = [];
  fs.onOperation = () => void crashes.push(fs.crash(rng));
  await deleteA(db);
  expect(stateOf(db)).toBe('deleted 0,50');
  await vi.waitFor(() => db.flush(), { interval: 5 });
  fs.onOperation = undefined;
  expect(stateOf(db)).toBe('deleted 0,50');
  await db.close();
  const states = new Set();
  for (const crashed of [...crashes, fs]) {
    const reopened = await open(crashed, { collectMarks: () => [] });
    states.add(stateOf(reopened));
    crashed.capacityBytes = Number.POSITIVE_INFINITY;
    await reopened.exportTables('/export');
    await reopened.close();
  }
  expect([...states].sort()).toEqual(['deleted 0,0', 'deleted 0,50', 'flushed 100,0']);
});

test('without room for the manifest, a covered table goes first, and a crash then shows as damage (rule 25)', async () => {
  const fs = new MemoryFileSystem();
  const db = await open(fs, { tolerateDamage: true, collectMarks: () => [] });
  await flushed(db, 'a', 100);
  await flushed(db, 'b', 10);
  await leaveFree(fs, 0);
  const crashes = [];
  fs.onOperation = () => void crashes.push(fs.kill());
  await db.ingest([], { replace: { prefix: 'a' }, marks: [[1, rng.bytes(16 * KIB)]], flush: false });
  fs.onOperation = undefined;
  expect([Object.keys(entriesOf(db)).length, db.damage()]).toEqual([10, []]);
  await db.close();
  const states = new Set();
  for (const crashed of crashes) {
    const reopened = await open(crashed, { tolerateDamage: true, collectMarks: () => [] });
    const isDamaged = reopened.damage().length > 0;
    states.add(isDamaged ? 'damaged' : `${reopened.durableMarks().has(1)} ${Object.keys(entriesOf(reopened)).length}`);
    await reopened.close();
  }
  expect([...states]).toEqual(['false 110', 'damaged', 'true 10']);
});

test('on a full disk, covered tables are dropped ahead of a merge that does not fit', async () => {
  const fs = new MemoryFileSystem();
  const before = await open(fs, { autoCompact: false });
  await flushed(before, 'a', 200);
  await before.compact();
  for (let i = 0; i < 2; i++) await flushed(before, 'b', 50);
  await before.close();
  await leaveFree(fs, 24 * KIB);
  const db = await open(fs, { l0Trigger: 2 });
  await vi.waitFor(() => expect(db.stats().backgroundError?.code).toBe('LSM_NO_SPACE'), { interval: 5 });
  await deleteA(db);
  await vi.waitFor(() => expect(db.stats().tableBytes).toBeLessThan(60 * KIB), { interval: 5 });
  await db.close();
});

test('an ingestion without a flush takes no tables and no WAL', async () => {
  const [db, logged] = [await open(new MemoryFileSystem()), await Lsm.open({ dir: '/db', fs: new MemoryFileSystem() })];
  for (const refused of [() => db.ingest(['/1.sst'], { flush: false }), () => logged.ingest([], { flush: false })])
    await expect(refused()).rejects.toMatchObject({ code: 'LSM_INVALID_ARGUMENT' });
  await Promise.all([db.close(), logged.close()]);
});

test('a shared table counts as freeable only if its rewrite fits', async () => {
  const db = await open(new MemoryFileSystem(), { autoCompact: false });
  write(db, 'b', 100);
  await flushed(db, 'a', 100);
  expect(db.freeableSize({ prefix: 'a' }, 50 * KIB)).toBe(0);
  expect(db.freeableSize({ prefix: 'a' }, 150 * KIB) / KIB).toBeCloseTo(100, -1.5);
  expect(db.freeableSize({}, 0)).toBe(db.stats().tableBytes);
  await db.close();
});

test('the live share leaves out the overwritten values of its range, and errs on the high side', async () => {
  const db = await open(new MemoryFileSystem(), { autoCompact: false });
  expect(await db.sampleLiveShare()).toBe(1);
  write(db, 'b', 200);
  await flushed(db, 'a', 200);
  await flushed(db, 'a', 200);
  const share = await db.sampleLiveShare({ prefix: 'a' });
  expect(share).toBeGreaterThan(0.5);
  expect(share).toBeLessThan(0.57);
  expect(await db.sampleLiveShare({ prefix: 'b' })).toBeGreaterThan(0.98);
  await db.close();
});

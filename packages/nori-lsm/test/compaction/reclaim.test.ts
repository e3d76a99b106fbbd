// Tombstones and expired entries are compacted away without further writes, and compaction then stops.
import { MemoryFileSystem } from 'nori-io/memory';
import { expect, test } from 'vitest';
import { inlineExecutor, Lsm, type LsmOptions, WriteBatch } from '../../src/index.js';
import { JumpingClock, utf8 } from '../support.js';

const DIR = '/db';
const COUNT = 3000;
const DAY_MS = 86_400_000;

const turns = async (): Promise<void> => {
  for (let i = 0; i < 200; i++) await new Promise((resolve) => setImmediate(resolve));
};

/** Waits until compaction is idle. */
const atRest = async (db: Lsm): Promise<void> => {
  for (let before = -1; before !== db.stats().compactions;) {
    before = db.stats().compactions;
    await turns();
  }
};

const open = (options: Partial<LsmOptions> = {}): { clock: JumpingClock; fs: MemoryFileSystem; db: Promise<Lsm> } => {
  const fs = (options.fs as MemoryFileSystem | undefined) ?? new MemoryFileSystem();
  const clock = new JumpingClock();
  const executor = inlineExecutor(fs);
  const small = { memtableBytes: 65_536, tableBytes: 16_384, blockBytes: 1024, levelBytesBase: 65_536 };
  return { fs, clock, db: Lsm.open({ dir: DIR, fs, clock, executor, wal: false, ...small, ...options }) };
};

const key = (i: number): Uint8Array => utf8(`key${String(i).padStart(6, '0')}`);

/** Puts `count` keys, waiting out stalls. */
const fill = async (db: Lsm, expiresAtMs: (i: number) => number = () => 0, count = COUNT): Promise<void> => {
  for (let i = 0; i < count; i++) {
    while (db.stalled) await db.whenWritable();
    db.apply(new WriteBatch().put(key(i), new Uint8Array(100), expiresAtMs(i)));
  }
  await db.flush();
  await atRest(db);
};

const deleteAll = async (db: Lsm): Promise<void> => {
  for (let i = 0; i < COUNT; i++) {
    while (db.stalled) await db.whenWritable();
    db.apply(new WriteBatch().delete(key(i)));
  }
  await db.flush();
  await atRest(db);
};

test('reclaims deleted data without further writes', async () => {
  const { db: opening } = open({ l0Trigger: 100, l0Stop: 200 });
  const db = await opening;
  await fill(db);
  expect(db.stats().tableBytes).toBeGreaterThan(300_000);
  await deleteAll(db);
  expect(db.stats().tableBytes).toBe(0);
  await db.close();
});

test('waits for an open snapshot without futile rewrites, and resumes when it closes', async () => {
  const { db: opening } = open();
  const db = await opening;
  await fill(db);
  const snapshot = db.snapshot();
  await deleteAll(db);
  expect(Array.from(db.scanSync({ snapshot })).length).toBe(COUNT);
  const before = db.stats();
  expect(before.tableBytes).toBeGreaterThan(300_000);
  await turns();
  expect(db.stats().compactions).toBe(before.compactions);
  snapshot.close();
  await atRest(db);
  expect(db.stats().tableBytes).toBe(0);
  await db.close();
});

test('a timer drops fully expired tables with a manifest edit', async () => {
  const { clock, db: opening } = open();
  const db = await opening;
  await fill(db, () => clock.nowMs + DAY_MS);
  await db.compact();
  const before = db.stats();
  expect(clock.timers).toBeGreaterThan(0);
  clock.jump(DAY_MS / 2);
  await atRest(db);
  expect(db.stats().compactionWrittenBytes).toBe(before.compactionWrittenBytes);
  expect(Array.from(db.scanSync()).length).toBe(COUNT);
  for (let hour = 0; hour <= 13; hour++) {
    clock.jump(3_600_000);
    await atRest(db);
  }
  const after = db.stats();
  expect(after.tableBytes).toBe(0);
  expect(after.droppedTables).toBe(before.levels[6]!.tables);
  expect(after.compactionReadBytes).toBe(before.compactionReadBytes);
  await db.close();
});

test('mostly expired tables are rewritten a bounded number of times', async () => {
  const { clock, db: opening } = open();
  const db = await opening;
  const startMs = clock.nowMs;
  // Adjacent keys expire throughout the day, so no table expires completely before its end.
  await fill(db, (i) => startMs + 1 + ((i * 7919) % 1000) * (DAY_MS / 1000));
  await db.compact();
  const { compactions, tableBytes } = db.stats();
  const tables = db.stats().levels[6]!.tables;
  for (let hour = 0; hour < 24; hour++) {
    clock.jump(3_600_000);
    await atRest(db);
    const live = Array.from(db.scanSync()).length;
    // About a quarter may be garbage, slightly more between two checks. Small tables add overhead.
    expect(db.stats().tableBytes).toBeLessThan((tableBytes * live) / COUNT / 0.5 + 30_000);
  }
  clock.jump(3_600_000);
  await atRest(db);
  expect(db.stats().tableBytes).toBe(0);
  // Each rewrite takes about a quarter of what a table has left.
  expect(db.stats().compactions - compactions).toBeLessThan(tables * 40);
  await db.close();
});

test('keeps expired entries until the horizon catches up', async () => {
  const clock = new JumpingClock();
  const fs = new MemoryFileSystem();
  let durableMs = 0;
  const expiry = { readNowMs: () => clock.nowMs, durableNowMs: () => durableMs };
  const db = await Lsm.open({ dir: DIR, fs, clock, executor: inlineExecutor(fs), wal: false, expiry });
  await fill(db, () => clock.nowMs + 5_000);
  await db.compact();
  const { compactions } = db.stats();
  for (let i = 0; i < 10; i++) {
    clock.jump(60_000);
    await turns();
  }
  expect(db.stats().compactions).toBe(compactions);
  expect(db.stats().tableBytes).toBeGreaterThan(0);
  durableMs = clock.nowMs;
  clock.jump(60_000);
  await atRest(db);
  expect(db.stats().tableBytes).toBe(0);
  await db.close();
});

test('per-prefix horizons drop only what each prefix allows, and compaction stops', async () => {
  const clock = new JumpingClock();
  const fs = new MemoryFileSystem();
  const nowMs = new Float64Array(4);
  const expiry = { readNowMs: () => clock.nowMs, durableNowMs: () => ({ prefixBytes: 2 as const, nowMs }) };
  const db = await Lsm.open({
    dir: DIR,
    fs,
    clock,
    executor: inlineExecutor(fs),
    wal: false,
    expiry,
    tableBytes: 1 << 20,
  });
  for (let i = 0; i < COUNT; i++) {
    const prefixed = Uint8Array.of(0, i % 4, ...key(i));
    db.apply(new WriteBatch().put(prefixed, new Uint8Array(10), clock.nowMs + 1000));
  }
  await db.flush();
  await db.compact();
  const { entries } = await db.verify();
  expect(entries).toBe(COUNT);
  // One prefix has no horizon yet. None of its entries may be dropped, and the futile rewrites must stop.
  clock.jump(10_000);
  nowMs.fill(clock.nowMs, 0, 3);
  for (let i = 0; i < 10; i++) {
    clock.jump(60_000);
    await atRest(db);
  }
  expect((await db.verify()).entries).toBe(COUNT / 4);
  expect(db.stats().compactions).toBeLessThan(10);
  nowMs.fill(clock.nowMs);
  await db.compact();
  expect(db.stats().tableBytes).toBe(0);
  await db.close();
});

test('closing the database cancels its timers', async () => {
  const { clock, db: opening } = open();
  const db = await opening;
  await fill(db, () => clock.nowMs + DAY_MS, 10);
  // The garbage sampler's one round.
  clock.jump(60_000);
  await turns();
  expect(clock.timers).toBe(1);
  db.apply(new WriteBatch().delete(key(COUNT)));
  await db.close();
  expect(clock.timers).toBe(0);
});

test('sampling finds a mostly expired table whose last expiry is far off', async () => {
  const { clock, db: opening } = open({ memtableBytes: 1 << 20, tableBytes: 1 << 20 });
  const db = await opening;
  const soonMs = clock.now() + DAY_MS;
  await fill(db, (i) => (i % 10 === 0 ? soonMs + 1000 * DAY_MS : soonMs));
  const { tableBytes } = db.stats();
  const hasExpired = (_key: Uint8Array, expiryMs: number): boolean => expiryMs <= clock.now();
  expect(await db.sampleExpiries(hasExpired)).toEqual([]);
  clock.jump(2 * DAY_MS);
  await atRest(db);
  expect(db.stats().tableBytes).toBe(tableBytes);
  const { expiriesMs, bytesPerExpiry, fileBytes } = (await db.sampleExpiries(hasExpired))[0]!;
  const expiredShare = (expiriesMs.filter((expiryMs) => expiryMs === soonMs).length * bytesPerExpiry) / fileBytes;
  expect(Math.abs(expiredShare - 0.9)).toBeLessThan(0.1);
  await atRest(db);
  expect(db.stats().tableBytes).toBeLessThan(tableBytes / 4);
  expect([...db.scanSync()]).toHaveLength(COUNT / 10);
  await db.close();
});

test('closing the database ends sampling', async () => {
  const { clock, db: opening } = open();
  const db = await opening;
  await fill(db, () => clock.now() + DAY_MS);
  const sampling = db.sampleExpiries(() => true);
  await db.close();
  await expect(sampling).resolves.toBeInstanceOf(Array);
  await expect(db.sampleExpiries(() => true)).rejects.toMatchObject({ code: 'LSM_CLOSED' });
});

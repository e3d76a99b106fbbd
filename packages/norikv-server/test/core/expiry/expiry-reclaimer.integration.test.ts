// An idle store reclaims expired keys by itself, and stays idle when that is not worth it.
import { MemoryFileSystem } from 'nori-io/memory';
import { afterEach, expect, test, vi } from 'vitest';
import { LsmScanCursor } from '../../../src/adapters/storage/lsm-scan-cursor.js';
import { type Fixture, get, HeldClock, openFixture, put, remove, scanAll, utf8 } from '../fixture.js';

const TTL_MS = 10_000;
const YEAR_MS = 365 * 86_400_000;
const MIB = 1024 * 1024;
/** The records of 500 expiry events stay for as long as the log does. */
const RECORD_BYTES = 40_000;

let clock: HeldClock;
let fixture: Fixture;

const open = async (fs = new MemoryFileSystem()): Promise<void> => {
  fixture = await openFixture({ fs, clock, memtableBytes: 16 * MIB });
};
const start = (): Promise<void> => {
  clock = new HeldClock();
  return open();
};
afterEach(() => fixture.store.close({ flush: false }));

/** Text that compression does not shrink much. */
const noise = (bytes: number, seed: number): string => {
  let state = seed + 1;
  return Array.from({ length: bytes }, () => {
    state = (Math.imul(state, 1_103_515_245) + 12_345) >>> 0;
    return String.fromCharCode(33 + ((state >>> 16) % 90));
  }).join('');
};

const fill = (prefix: string, count: number, bytes: number, ttlMs: number) =>
  Promise.all(
    Array.from({ length: count }, (_, i) => put(fixture.node, `${prefix}${i}{${i % 20}}`, noise(bytes, i), { ttlMs })),
  );

/** Lets time pass without a request, and background work run. */
const idle = async (seconds: number): Promise<void> => {
  for (let second = 0; second < seconds; second++) {
    clock.advance(1000);
    for (let turn = 0; turn < 60; turn++) await new Promise((resolve) => setImmediate(resolve));
  }
};

const usedBytes = (): number => {
  const { tableBytes, memtableBytes } = fixture.store.storage.stats();
  return tableBytes + memtableBytes;
};

const idleUntilBelow = async (bytes: number): Promise<void> => {
  for (let seconds = 0; seconds < 300 && usedBytes() >= bytes; seconds += 5) await idle(5);
  expect(usedBytes()).toBeLessThan(bytes);
};

/** Counts what changes a file from now on. */
const countWrites = (suffix = ''): { count: number } => {
  const writes = { count: 0 };
  fixture.fs.onOperation = ({ kind, path }) => void (kind === 'write' && path.endsWith(suffix) && writes.count++);
  return writes;
};

test.each(['tables', 'memtable'])(
  'expired keys in the %s are reclaimed, and the store is idle again',
  async (where) => {
    await start();
    await fill('session', 500, 2000, TTL_MS);
    await put(fixture.node, 'kept', 'v');
    if (where === 'tables') await fixture.store.storage.flush();
    await idleUntilBelow(RECORD_BYTES);
    expect(await scanAll(fixture.node)).toEqual([['kept', 'v']]);
    await idle(70);
    const writes = countWrites();
    await idle(90);
    expect(writes.count).toBe(0);
  },
);

test.each([true, false])('keys that expired while the node was down are reclaimed; flushed: %s', async (flush) => {
  await start();
  await fill('session', 500, 2000, TTL_MS);
  await fixture.store.close({ flush });
  clock.advance(TTL_MS);
  await open(fixture.fs);
  expect(usedBytes()).toBeGreaterThan(500_000);
  await idleUntilBelow(RECORD_BYTES);
  await idle(70);
  expect(fixture.log.stats().bytes).toBeLessThan(500_000);
});

test('a few keys with a long TTL do not keep the expired ones', async () => {
  await start();
  await fill('session', 500, 2000, TTL_MS);
  await fill('licence', 10, 10, YEAR_MS);
  await fixture.store.storage.flush();
  await idleUntilBelow(RECORD_BYTES);
  expect(await scanAll(fixture.node)).toHaveLength(10);
});

test('large expired values among small live keys are reclaimed', async () => {
  await start();
  await fill('upload', 20, 60_000, TTL_MS);
  await fill('user', 1000, 10, 0);
  await fixture.store.storage.flush();
  await idleUntilBelow(100_000);
  expect(await scanAll(fixture.node)).toHaveLength(1000);
});

test('expired values above a larger live table are reclaimed, and the values they replaced stay hidden', async () => {
  await start();
  await fill('user', 2500, 1000, 0);
  await fill('session', 1, 10, TTL_MS);
  await fixture.store.storage.flush();
  const liveBytes = usedBytes();
  await fill('user', 100, 5000, TTL_MS);
  await fixture.store.storage.flush();
  await idleUntilBelow(liveBytes + 50_000);
  expect(await get(fixture.node, 'user0{0}')).toBeUndefined();
  expect(await scanAll(fixture.node)).toHaveLength(2400);
});

test.each([
  { name: 'no key has a TTL', count: 0, ttlMs: 0 },
  { name: 'no key has expired', count: 500, ttlMs: YEAR_MS },
  { name: 'few keys have expired', count: 20, ttlMs: TTL_MS },
])('nothing is written while $name', async ({ count, ttlMs }) => {
  await start();
  for (const prefix of ['flushed', 'in memory']) {
    await fill(prefix, 300, 2000, 0);
    await fill(`${prefix} session`, count, 2000, ttlMs);
    if (prefix === 'flushed') await fixture.store.storage.flush();
  }
  await idle(2);
  // The events of expired keys are logged.
  const writes = countWrites(ttlMs === TTL_MS ? '.sst' : '');
  await idle(90);
  expect(writes.count).toBe(0);
});

test('a scan steps over expired keys once', async () => {
  await start();
  await Promise.all(Array.from({ length: 3000 }, (_, i) => put(fixture.node, `{outbox}${i}`, 'v', { ttlMs: TTL_MS })));
  await idle(20);
  const moves = vi.spyOn(LsmScanCursor.prototype, 'advance');
  for (let poll = 0; poll < 3; poll++) {
    moves.mockClear();
    expect(await scanAll(fixture.node, { prefix: utf8('{outbox}') })).toEqual([]);
  }
  expect(moves.mock.calls.length).toBeLessThan(5);
  moves.mockRestore();
});

test('expired keys that scans keep skipping between live ones are removed', async () => {
  await start();
  await fill('user', 12_000, 100, 0);
  const isLive = (i: number): boolean => i % 15 === 0;
  const keyAt = (i: number): string => `outbox{${Math.floor(i / 150)}}${1000 + i}`;
  await Promise.all(
    Array.from({ length: 3000 }, (_, i) => put(fixture.node, keyAt(i), 'v', { ttlMs: isLive(i) ? 0 : TTL_MS })),
  );
  await fixture.store.storage.flush();
  const storedKeys = (): number => {
    const groups = [...fixture.store.activeGroups()];
    const cursor = fixture.store.storage.scanCursor(groups, { lower: utf8('outbox'), upper: utf8('outboy') });
    let keys = 0;
    for (cursor.advance(); cursor.valid || cursor.isSuspended; cursor.advance()) keys += Number(cursor.valid);
    cursor.close();
    return keys;
  };
  await idle(60);
  const left = storedKeys();

  for (let second = 0; second < 50; second++) {
    for (let poll = 0; poll < 5; poll++)
      expect(await scanAll(fixture.node, { prefix: utf8('outbox') })).toHaveLength(200);
    await idle(1);
  }
  expect(storedKeys()).toBeLessThan(left);
});

test('the expiry index of deleted keys is removed, also after a restart', async () => {
  await start();
  const keys = Array.from({ length: 3000 }, (_, i) => `{one}${noise(200, i).replace(/[{}]/g, '')}`);
  await Promise.all(keys.map((key) => put(fixture.node, key, 'v', { ttlMs: YEAR_MS })));
  await fixture.store.close({ flush: true });
  await open(fixture.fs);
  await Promise.all(keys.map((key) => remove(fixture.node, key)));
  await idleUntilBelow(100_000);
});

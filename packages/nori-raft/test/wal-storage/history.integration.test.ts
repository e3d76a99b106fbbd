// With `historyBytes`, the newest entries stay readable after they are compacted.
import { MemoryFileSystem } from 'nori-io/memory';
import type { WalStorage, WalStorageOptions } from 'nori-raft/wal-storage';
import { expect, test } from 'vitest';
import { entriesOf, openStorage, writeOf } from './helpers.js';

const KIB = 1024;
const SEGMENT_BYTES = 64 * KIB;
const HISTORY_BYTES = 256 * KIB;
/** The history moves in quarter segments, and the log is truncated in whole ones. */
const LOG_BYTES_MAX = HISTORY_BYTES + 2 * SEGMENT_BYTES;
const [HOT, IDLE] = [1, 2];

const open = (fs: MemoryFileSystem, options: Partial<WalStorageOptions> = {}): Promise<WalStorage> =>
  openStorage(fs, { segmentBytesMax: SEGMENT_BYTES, historyBytes: HISTORY_BYTES, ...options });

const create = async (fs = new MemoryFileSystem(), options: Partial<WalStorageOptions> = {}): Promise<WalStorage> => {
  const storage = await open(fs, options);
  for (const groupId of [HOT, IDLE]) await storage.createGroup({ groupId, replicaId: 1, bootstrap: true });
  return storage;
};

const append = async (storage: WalStorage, groupId: number, bytes: number): Promise<void> => {
  const last = storage.log(groupId).lastIndex();
  const hardState = { term: 1, vote: 0, commit: last + 1 };
  await storage.write([writeOf(groupId, { hardState, entries: entriesOf(last + 1, last + 1, 1, bytes) })]);
  storage.log(groupId).release!(last + 1);
};

const compact = (storage: WalStorage, groups = [HOT, IDLE]): void => {
  for (const groupId of groups) storage.compact(groupId, storage.log(groupId).lastIndex());
};

/** Writes to the hot group, and compacts after each entry. */
const heat = async (storage: WalStorage, count: number, bytes = KIB, groups = [HOT, IDLE]): Promise<void> => {
  for (let i = 0; i < count; i++) {
    await append(storage, HOT, bytes);
    compact(storage, groups);
  }
};

/** Reads all entries of a group, which verifies their checksums, and returns their number. */
const retained = (storage: WalStorage, groupId: number): number => {
  const log = storage.log(groupId);
  return log.entries(log.firstIndex(), log.lastIndex() + 1, Number.POSITIVE_INFINITY)!.length;
};

test('the newest entries stay readable, are not needed, and bound the log', async () => {
  const storage = await create();
  await heat(storage, 300);
  for (let round = 0; round < 20; round++) {
    await heat(storage, 37);
    expect(retained(storage, HOT)).toBeGreaterThan(0.95 * 256);
    expect(retained(storage, HOT)).toBeLessThan(256 + 34);
    expect(storage.stats().bytes).toBeLessThan(LOG_BYTES_MAX);
    expect(storage.stats()).toMatchObject({ neededBytes: 0, entriesCarried: 0 });
  }
  await storage.close();
});

test.each(['close', 'kill'])('the history survives a %s, and keeps moving', async (how) => {
  let fs = new MemoryFileSystem();
  const before = await create(fs);
  await heat(before, 600);
  const count = retained(before, HOT);
  if (how === 'close') await before.close();
  else fs = fs.kill();
  const storage = await open(fs);
  compact(storage);
  expect(retained(storage, HOT)).toBeGreaterThan(count - 17);
  await heat(storage, 300);
  expect(retained(storage, HOT)).toBeLessThan(256 + 34);
  await storage.close();
  const without = await open(fs, { historyBytes: 0 });
  compact(without);
  expect(retained(without, HOT)).toBe(0);
  await without.close();
});

test('opening a long history keeps little of its data in memory', async () => {
  const fs = new MemoryFileSystem();
  const options = { segmentBytesMax: 32 * KIB * KIB, historyBytes: 256 * KIB * KIB };
  const before = await create(fs, options);
  await heat(before, 100, 200 * KIB);
  await before.close();
  const storage = await open(fs, options);
  expect(storage.stats().entries).toBe(100);
  expect(storage.stats().bytesInMemory).toBeLessThan(9 * KIB * KIB);
  await storage.close();
});

test("an idle group's entries leave the history without being rewritten, and its position stays known", async () => {
  const storage = await create();
  await append(storage, IDLE, 100);
  await heat(storage, 200);
  expect(retained(storage, IDLE)).toBe(1);
  await heat(storage, 400);
  expect([retained(storage, IDLE), storage.log(IDLE).term(2)]).toEqual([0, 1]);
  expect(storage.stats().entriesCarried).toBe(0);
  expect(storage.stats().bytes).toBeLessThan(LOG_BYTES_MAX);
  await storage.close();
});

test('an entry that is still needed is carried only when it leaves the history', async () => {
  const storage = await create(undefined, { pinnedBytesMax: 0 });
  await append(storage, IDLE, 100);
  await heat(storage, 200, KIB, [HOT]);
  expect(storage.stats().entriesCarried).toBe(0);
  await heat(storage, 200, KIB, [HOT]);
  expect([storage.stats().entriesCarried, retained(storage, IDLE)]).toEqual([1, 1]);
  await storage.close();
});

test('small entries are limited by their number', async () => {
  const storage = await create(undefined, { segmentBytesMax: 16 * KIB });
  await heat(storage, 3000, 50);
  expect(retained(storage, HOT)).toBeGreaterThanOrEqual(HISTORY_BYTES / 512);
  expect(retained(storage, HOT)).toBeLessThan(HISTORY_BYTES / 512 + 150);
  await storage.close();
});

test('keptBytesMax and a quarter of the disk come first', async () => {
  const small = new MemoryFileSystem({ capacityBytes: 512 * KIB });
  for (const storage of [await create(undefined, { keptBytesMax: 128 * KIB }), await create(small)]) {
    await heat(storage, 600);
    expect(retained(storage, HOT)).toBeGreaterThan(32);
    expect(retained(storage, HOT)).toBeLessThan(128 + 17);
    await storage.close();
  }
});

/** Writes to the hot group, and asks the log to retain all its entries. */
const heatPinned = async (storage: WalStorage, count: number): Promise<void> => {
  for (let i = 0; i < count; i++) {
    await append(storage, HOT, KIB);
    storage.compact(HOT, storage.log(HOT).lastIndex(), 2);
  }
};

test('entries that are reserved for pins exceed keptBytesMax, but not a quarter of the disk', async () => {
  const storage = await create(new MemoryFileSystem({ capacityBytes: 2048 * KIB }), { keptBytesMax: 64 * KIB });
  storage.reserveForPins(HOT, 2);
  await heatPinned(storage, 300);
  expect(retained(storage, HOT)).toBe(300);
  await heatPinned(storage, 300);
  expect(retained(storage, HOT)).toBeLessThan(64 + 17);
  await storage.close();
});

test('a pin that outgrows the disk leaves the younger reservation of a replica', async () => {
  const storage = await create(new MemoryFileSystem({ capacityBytes: 2048 * KIB }), { keptBytesMax: 64 * KIB });
  storage.reserveForPins(HOT, 2);
  await heatPinned(storage, 300);
  expect(storage.reservation(HOT)).toBeUndefined();
  storage.reserve(HOT, 302);
  await heatPinned(storage, 300);
  expect(storage.log(HOT).firstIndex()).toBe(302);
  await storage.close();
});

test('dropKept ends the reservation of pins', async () => {
  const storage = await create();
  storage.reserveForPins(HOT, 2);
  await heatPinned(storage, 100);
  storage.dropKept();
  expect(retained(storage, HOT)).toBe(0);
  await storage.close();
});

test('dropKept gives up the history, also of entries that are compacted later, and a new one grows', async () => {
  const storage = await create();
  await heat(storage, 300);
  await append(storage, IDLE, 100);
  storage.dropKept();
  expect([retained(storage, HOT), retained(storage, IDLE)]).toEqual([0, 1]);
  compact(storage);
  expect(retained(storage, IDLE)).toBe(0);
  await heat(storage, 100);
  expect(retained(storage, HOT)).toBeGreaterThan(100 - 17);
  await storage.close();
});

test('after shrink, a log without its hot group has one short segment, and the entries of the others', async () => {
  const fs = new MemoryFileSystem();
  const storage = await create(fs);
  await append(storage, IDLE, 100);
  await heat(storage, 300);
  await append(storage, IDLE, 100);
  const lastIndex = storage.log(IDLE).lastIndex();
  await storage.removeGroup(HOT);
  await storage.shrink();
  await storage.close();

  const reopened = await open(fs);
  expect(reopened.stats().segments).toBe(1);
  expect(reopened.stats().bytes).toBeLessThan(KIB);
  expect(reopened.log(IDLE).entries(lastIndex, lastIndex + 1, KIB)[0].data).toHaveLength(100);
  await reopened.close();
});

test('a negative historyBytes is rejected', async () => {
  await expect(create(undefined, { historyBytes: -1 })).rejects.toMatchObject({ code: 'RAFT_INVALID_OPTION' });
});

// Table corruption as the store sees it: by group, and until each group is replaced or dropped.
import { systemClock } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { inlineExecutor, Lsm } from 'nori-lsm';
import { noopMeter } from 'nori-observe';
import { expect, onTestFinished, test, vi } from 'vitest';
import { LsmStorage } from '../../../src/adapters/storage/lsm-storage.js';
import { asGroupId, type GroupId } from '../../../src/domain/cluster/groups.js';

/** The last two are adjacent, and there is a gap between their prefixes 01 ff and 02 00. */
const GROUPS = [1, 511, 512].map((group) => asGroupId(group)) as [GroupId, GroupId, GroupId];
const [FIRST, SECOND, LAST] = GROUPS;
const KEYS = 20;
const STATE = Uint8Array.of(1);
const TABLE = '/tables/000001.sst';
const CORRUPTION = { code: 'CORRUPTION' };

const keyOf = (i: number): Uint8Array => Uint8Array.of(107, i, 0);

const open = async (fs: MemoryFileSystem): Promise<LsmStorage> => {
  const sizes = { memtableBytes: 1 << 20, blockCacheBytes: 0 };
  const storage = await LsmStorage.open(
    {
      dir: '/tables',
      snapshotsDir: '/snapshots',
      fs,
      clock: systemClock,
      meter: noopMeter,
      executor: inlineExecutor(fs),
      ...sizes,
    },
    {
      groupTimeMs: () => 0,
      durableGroupTimesMs: () => new Float64Array(0),
      collectAppliedStates: () => GROUPS.map((group) => [group, STATE] as const),
      onDurable: () => {},
    },
  );
  onTestFinished(() => storage.close());
  return storage;
};

/** One table of all groups, with four keys per block. */
const filled = async (fs = new MemoryFileSystem()): Promise<LsmStorage> => {
  const storage = await open(fs);
  for (const group of GROUPS) {
    for (let i = 0; i < KEYS; i++) storage.stagePut(group, keyOf(i), new Uint8Array(1000), 1, i + 1, 0);
  }
  storage.commit();
  await storage.flush();
  return storage;
};

const damageKey = (fs: MemoryFileSystem, position: number): void =>
  fs.openSync(TABLE, 'write').writeSync(Uint8Array.of(1), position * 1012 + 500);

const exported = async (storage: LsmStorage, group: GroupId): Promise<Buffer> => {
  const snapshot = storage.snapshots.export(group);
  const chunks: Uint8Array[] = [];
  try {
    for await (const chunk of snapshot.read(0)) chunks.push(chunk);
  } finally {
    snapshot.release();
  }
  return Buffer.concat(chunks);
};

const receive = (storage: LsmStorage, group: GroupId, bytes: Uint8Array) =>
  storage.snapshots.receive(
    group,
    (async function* () {
      yield bytes;
    })(),
  );

const count = (storage: LsmStorage, group: GroupId, reverse: boolean): number => {
  const cursor = storage.scanCursor([group], { reverse });
  let keys = 0;
  for (cursor.advance(); cursor.valid || cursor.isSuspended; cursor.advance()) {
    if (!cursor.valid) continue;
    keys++;
    cursor.keep();
  }
  while (!cursor.readKept());
  cursor.close();
  return keys;
};

const damagedGroups = (storage: LsmStorage): GroupId[] => storage.integrity.damage().flatMap(({ groups }) => groups);

const tableRemoved = (fs: MemoryFileSystem): Promise<void> =>
  vi.waitFor(async () => expect(await fs.stat(TABLE)).toBeUndefined(), { timeout: 20_000 });

test.each([0, KEYS - 1])(
  'a bad block at key %i of a group damages only that group, until it is replaced',
  async (i) => {
    const fs = new MemoryFileSystem();
    const storage = await filled(fs);
    const copy = await exported(storage, SECOND);
    const seen: GroupId[][] = [];
    storage.integrity.onChange(() => seen.push(damagedGroups(storage)));
    damageKey(fs, KEYS + i);
    const message = expect.stringMatching(/^Table \/tables\/000001.sst is corrupt or unreadable at offset \d+\.$/);
    expect(() => storage.get(SECOND, keyOf(i))).toThrow(expect.objectContaining({ ...CORRUPTION, message }));
    expect(seen).toEqual([[SECOND]]);
    await expect(exported(storage, SECOND)).rejects.toMatchObject(CORRUPTION);
    for (const group of [FIRST, LAST]) {
      expect([count(storage, group, false), count(storage, group, true)]).toEqual([KEYS, KEYS]);
      expect((await exported(storage, group)).length).toBeGreaterThan(KEYS * 1000);
    }
    await (await receive(storage, SECOND, copy)).install(STATE);
    expect(seen.at(-1)).toEqual([]);
    await tableRemoved(fs);
    expect(GROUPS.map((group) => count(storage, group, false))).toEqual([KEYS, KEYS, KEYS]);
  },
);

test('a missing table damages the groups that have a state here, and no others', async () => {
  const fs = new MemoryFileSystem();
  const before = await filled(fs);
  const copy = await exported(before, LAST);
  await before.close();
  await fs.unlink(TABLE);
  const storage = await open(fs);
  expect(storage.integrity.damage()).toEqual([{ file: TABLE, reason: `Table ${TABLE} is missing.`, groups: GROUPS }]);
  expect(() => storage.getCached(FIRST, keyOf(0))).toThrow(expect.objectContaining(CORRUPTION));
  // A replica that is created now must keep its keys, although its group is in the table's range.
  const added = asGroupId(5);
  await (await receive(storage, LAST, copy)).install(STATE);
  await vi.waitFor(() => expect(count(storage, added, false)).toBe(0), { timeout: 20_000 });
  storage.stagePut(added, keyOf(0), STATE, 1, 1, 0);
  storage.commit();
  expect(damagedGroups(storage)).toEqual([FIRST, SECOND]);
  for (const group of [SECOND, FIRST]) await storage.snapshots.drop(group);
  expect([count(storage, added, false), count(storage, LAST, true)]).toEqual([1, KEYS]);
  await vi.waitFor(() => expect(storage.stats().tableBytes).toBeLessThan(2 * KEYS * 1000), { timeout: 20_000 });
});

test.each(['installed', 'dropped', 'deleted by prefix'])(
  'a missing table is removed if a group was %s',
  async (how) => {
    const fs = new MemoryFileSystem();
    const before = await filled(fs);
    const copy = await exported(before, SECOND);
    await before.close();
    if (how === 'deleted by prefix') {
      // Earlier releases installed snapshots this way.
      const lsm = await Lsm.open({ dir: '/tables', fs, wal: false, autoCompact: false });
      await lsm.ingest([], { replace: { prefix: Uint8Array.of(1, 0xff) } });
      await lsm.close();
    }
    await fs.unlink(TABLE);
    const storage = await open(fs);
    expect(damagedGroups(storage)).toEqual(GROUPS);
    if (how === 'dropped') await storage.snapshots.drop(SECOND);
    else await (await receive(storage, SECOND, copy)).install(STATE);
    expect(damagedGroups(storage)).toEqual([FIRST, LAST]);
    const keys = how === 'dropped' ? 0 : KEYS;
    expect([count(storage, SECOND, false), count(storage, SECOND, true)]).toEqual([keys, keys]);
    for (const group of [FIRST, LAST]) await storage.snapshots.drop(group);
    await vi.waitFor(() => expect(storage.stats().tableBytes).toBeLessThan(2 * KEYS * 1000), { timeout: 20_000 });
  },
);

test('a snapshot with a flipped bit, or of another group, is refused and leaves no file', async () => {
  const fs = new MemoryFileSystem();
  const storage = await filled(fs);
  const copy = await exported(storage, FIRST);
  for (const offset of [100, copy.length - 200, copy.length - 30]) {
    const flipped = Buffer.from(copy);
    flipped[offset]! ^= 1;
    await expect(receive(storage, FIRST, flipped)).rejects.toMatchObject(CORRUPTION);
  }
  await expect(receive(storage, SECOND, copy)).rejects.toThrow('has keys of another group');
  for (const dir of await fs.readdir('/snapshots')) expect(await fs.readdir(`/snapshots/${dir}`)).toEqual([]);
});

test('a compaction finds damage that no read has met, and writes continue', async () => {
  const fs = new MemoryFileSystem();
  const storage = await filled(fs);
  damageKey(fs, KEYS);
  await vi.waitFor(
    async () => {
      storage.stagePut(SECOND, keyOf(0), STATE, 1, 1, 0);
      storage.commit();
      await storage.flush();
      expect(damagedGroups(storage)).toEqual([SECOND]);
    },
    { timeout: 20_000, interval: 1 },
  );
  expect([storage.isStalledByDamage, storage.refusal]).toEqual([false, undefined]);
  await storage.snapshots.drop(SECOND);
  await tableRemoved(fs);
});

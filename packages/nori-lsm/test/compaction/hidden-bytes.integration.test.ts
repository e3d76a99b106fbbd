// The tables follow the live bytes after deletes and overwrites, whatever share of the entries those are.
import { describe, expect, test } from 'vitest';
import { AgedDatabase, KIB, keyOf, MIB, put, remove, times } from './aged-database.js';

const USERS = 100;
const photo = (i) => `${keyOf('user', i)}photo`;
const fields = (i, bytes = 30) => times(20, (j) => put(`${keyOf('user', i)}field${j}`, bytes));
/** 6.3 MiB of photos, and 0.1 MiB of small keys between them. */
const users = () => times(USERS, (i) => [...fields(i), put(photo(i), 64 * KIB)]).flat();
const deletes = () => times(USERS, (i) => remove(photo(i)));
const links = () => times(USERS, (i) => put(photo(i), 40));

const openWithUsers = async (options) => {
  const aged = await AgedDatabase.open(options);
  await aged.write(users());
  await aged.compact();
  expect(aged.tableBytes).toBeGreaterThan(6 * MIB);
  return aged;
};

const expectReclaimed = async (aged, keys = 20 * USERS) => {
  await aged.pass(60);
  expect(aged.tableBytes).toBeLessThan(MIB / 2);
  expect([...aged.db.keysSync({ prefix: 'user' })]).toHaveLength(keys);
  await aged.expectIdle();
};

describe.each([
  { name: 'deletes', operations: deletes, keys: 20 * USERS },
  { name: 'overwrites by short values', operations: links, keys: 21 * USERS },
])('$name of large values', ({ operations, keys }) => {
  test.each([
    { where: 'the memtable', options: {} },
    { where: 'the memtable, with a WAL', options: { wal: true } },
    { where: 'the memtable, without scan indexes', options: { keyFiles: 'never' } },
    { where: 'the memtable, without Bloom filters', options: { bloomBitsPerKey: 0 } },
    { where: 'the memtable, on a slow disk', options: { diskReads: 'async', blockCacheBytes: 0 } },
    { where: 'the memtable, with encryption', options: { encryptionKeys: [new Uint8Array(32).fill(7)] } },
    { where: 'a table', options: {}, isFlushed: true },
  ])('free their space from $where', async ({ options, isFlushed }) => {
    const aged = await openWithUsers(options);
    await aged.write(operations());
    if (isFlushed) await aged.flush();
    await expectReclaimed(aged, keys);
  });

  test('free the space of values in L0', async () => {
    const aged = await AgedDatabase.open();
    await aged.write(users());
    await aged.flush();
    await aged.write(operations());
    await expectReclaimed(aged, keys);
  });

  test('free the WAL if the values were never flushed', async () => {
    const aged = await AgedDatabase.open({ wal: true });
    await aged.write([...users(), ...operations()]);
    await expectReclaimed(aged, keys);
    const names = await aged.fs.readdir('/db/wal');
    const sizes = await Promise.all(names.map(async (name) => (await aged.fs.stat(`/db/wal/${name}`)).sizeBytes));
    expect(Math.max(...sizes)).toBeLessThan(MIB / 2);
  });

  test.each([true, false])('free their space after a restart; flushed: %s', async (isFlushed) => {
    const aged = await openWithUsers({ wal: true, autoCompact: false });
    await aged.write(operations());
    if (isFlushed) await aged.flush();
    await aged.reopen({ autoCompact: true });
    await expectReclaimed(aged, keys);
  });

  test.each(['nothing', 'flush', 'compact'])('wait for a snapshot that outlasts: %s', async (step) => {
    const aged = await openWithUsers();
    const snapshot = aged.db.snapshot();
    await aged.write(operations());
    await aged[step]?.();
    await aged.expectIdle();
    expect(aged.db.getSync(photo(7), { snapshot })).toHaveLength(64 * KIB);
    snapshot.close();
    await expectReclaimed(aged, keys);
  });
});

test('two deletes among many small writes are found', async () => {
  const aged = await AgedDatabase.open();
  await aged.write([
    put('user0000010video', 3 * MIB),
    put('user0000050video', 3 * MIB),
    ...times(USERS, fields).flat(),
  ]);
  await aged.compact();
  const writes = times(USERS, (i) => times(50, (j) => put(`${keyOf('user', i)}visit${j}`, 10))).flat();
  await aged.write([...writes, remove('user0000010video'), remove('user0000050video')]);
  await expectReclaimed(aged, 70 * USERS);
});

test('deletes at both ends of a large database rewrite only the tables that they empty', async () => {
  const aged = await AgedDatabase.open({ tableBytes: 512 * KIB });
  const photos = ['a', 'z'].flatMap((prefix) => times(16, (i) => keyOf(prefix, i)));
  await aged.write([...photos.map((key) => put(key, 64 * KIB)), ...times(4000, (i) => put(keyOf('m', i), 4 * KIB))]);
  await aged.flush();
  await aged.write([put(photos[0], 64 * KIB)]);
  await aged.compact();
  const before = aged.db.stats();
  await aged.write(photos.map(remove));
  await aged.expectIdle();
  expect(before.tableBytes - aged.tableBytes).toBeGreaterThan(1.5 * MIB);
  expect(aged.db.stats().compactionWrittenBytes - before.compactionWrittenBytes).toBeLessThan(MIB);
  expect([...aged.db.keysSync()]).toHaveLength(4000);
});

test.each([
  { values: 'large values', smallKeys: 8 },
  { values: 'values of one size', smallKeys: 0 },
])('deletes of $values all over a database need little free space', async ({ smallKeys }) => {
  const aged = await AgedDatabase.open({ memtableBytes: 128 * KIB, tableBytes: 64 * KIB, levelBytesBase: 512 * KIB });
  for (let i = 0; i < 400; i++) await aged.write([...fields(i).slice(0, smallKeys), put(photo(i), 8 * KIB)]);
  await aged.compact();
  const before = aged.tableBytes;
  aged.fs.capacityBytes = 2 ** 30;
  aged.fs.capacityBytes -= (await aged.fs.freeBytes('/db')) - MIB;
  await aged.write(times(200, (i) => remove(photo(2 * i))));
  await aged.pass(60, () => expect(aged.db.stats().backgroundError).toBeUndefined());
  expect(aged.tableBytes).toBeLessThan(0.65 * before);
  expect([...aged.db.keysSync()]).toHaveLength(200 + 400 * smallKeys);
  await aged.expectIdle();
});

test('one range delete for each large value frees their space', async () => {
  const aged = await openWithUsers();
  await aged.write(times(USERS, (i) => ({ type: 'deleteRange', prefix: photo(i) })));
  await expectReclaimed(aged);
});

test('deletes reach large values that are several levels down', async () => {
  const aged = await openWithUsers({ memtableBytes: 512 * KIB, tableBytes: 256 * KIB, levelBytesBase: 32 * KIB });
  for (let round = 0; round < 25; round++) {
    await aged.write(times(USERS, (i) => fields(i, 20 + round).slice(round % 20, (round % 20) + 5)).flat());
    await aged.flush();
  }
  expect(aged.db.stats().levels.filter(({ tables }) => tables > 0).length).toBeGreaterThan(2);
  await aged.write(deletes());
  await expectReclaimed(aged);
});

test('ten writes a second delay nothing, and then cause neither flushes nor reads', async () => {
  const aged = await openWithUsers();
  await aged.write(times(1000, (i) => put(keyOf('device', i), 1000)));
  await aged.compact();
  const heartbeats = (second) => aged.write(times(10, (i) => put(keyOf('device', (10 * second + i) % 1000), 1000)));
  await aged.write(deletes());
  await aged.pass(60, heartbeats);
  expect(aged.tableBytes).toBeLessThan(2 * MIB);
  await aged.pass(200, heartbeats);
  const before = aged.fs.stats();
  await aged.pass(600, heartbeats);
  expect(aged.fs.stats()).toEqual(before);
});

test('writes that fill memtables elsewhere only postpone it', async () => {
  const aged = await openWithUsers({ memtableBytes: 256 * KIB, l0Trigger: 500, l0Stop: 600 });
  await aged.write(links());
  const log = (second) => aged.write([put(keyOf('z', second), 10 * KIB)]);
  await aged.pass(45, log);
  expect(aged.db.approximateSize({ prefix: 'user' })).toBeGreaterThan(6 * MIB);
  await aged.pass(150, (second) => log(45 + second));
  expect(aged.db.approximateSize({ prefix: 'user' })).toBeLessThan(MIB);
});

test('deletes of small keys do not rewrite the large values between them', async () => {
  const aged = await openWithUsers();
  const { compactionWrittenBytes } = aged.db.stats();
  await aged.write(times(USERS, (i) => remove(`${keyOf('user', i)}field0`)));
  await aged.flush();
  await aged.expectIdle();
  expect(aged.db.stats().compactionWrittenBytes).toBe(compactionWrittenBytes);
});

test('nothing is sampled or flushed without autoCompact', async () => {
  const aged = await openWithUsers({ autoCompact: false });
  await aged.write(deletes());
  await aged.expectIdle();
  expect(aged.tableBytes).toBeGreaterThan(6 * MIB);
});

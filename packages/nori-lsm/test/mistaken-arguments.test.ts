// Arguments that would be dropped or replaced by a default, and so change more than the caller means.
import { MemoryFileSystem } from 'nori-io/memory';
import { expect, onTestFinished, test } from 'vitest';
import { NoriLevel } from '../src/abstract-level.js';
import { inlineExecutor, Lsm, WriteBatch } from '../src/index.js';

const open = async () => {
  const fs = new MemoryFileSystem();
  const level = new NoriLevel('/db', { fs, executor: inlineExecutor(fs) });
  await level.open();
  onTestFinished(() => level.close());
  return level;
};

test.each([
  ['a database', (level) => level],
  ['a sublevel', (level) => level.sublevel('s')],
  ['a nested sublevel', (level) => level.sublevel('s').sublevel('t')],
])('%s refuses what abstract-level would ignore', async (_, select) => {
  const db = select(await open());
  for (const key of 'abc') await db.put(key, 'old');
  const ranges = ['a', ['a'], { gte: 'b', lt: undefined }, { limit: '1' }, { limit: Number.NaN }, { limit: undefined }];
  for (const range of ranges) await expect(db.clear(range)).rejects.toThrow('Nothing was deleted');
  await expect(db.put('a', 'new', 60_000)).rejects.toThrow('must be an object');
  await expect(db.del('a', 'old')).rejects.toThrow('must be an object');
  await db.clear({ limit: 1, reverse: true });
  expect(await db.values().all()).toEqual(['old', 'old']);
});

test('Lsm refuses a surplus argument, an undefined keyspace, and an unset bound of a scan', async () => {
  const { lsm } = await open();
  await lsm.put('a', 'old');
  await expect(lsm.put('a', 'new', undefined, { ifAbsent: true })).rejects.toThrow('too many arguments');
  await expect(lsm.delete('a', {}, { ifVersion: 9 })).rejects.toThrow('too many arguments');
  await expect(lsm.batch([], {}, { ttlMs: 9 })).rejects.toThrow('too many arguments');
  await expect(lsm.deleteRange({ prefix: 'a' }, {}, { limit: 1 })).rejects.toThrow('too many arguments');
  await expect(lsm.batch([{ type: 'delete', key: 'a', keyspace: undefined }])).rejects.toThrow('keyspace');
  for (const range of [{ gte: 'a', lt: undefined }, { gt: undefined, lt: 'b' }, { gte: '' }]) {
    expect(() => [...lsm.scanSync(range)]).toThrow('is undefined');
  }
  await expect(lsm.deleteRange({ prefix: 'a', gt: '2' })).rejects.toThrow('whole key');
  await expect(lsm.batch([{ type: 'deleteRange', prefix: 'a', lt: 'z' }])).rejects.toThrow('whole key');
  expect(() => [...lsm.scanSync({ prefix: 'a', gte: '2' })]).toThrow('whole key');
  for (const range of [
    { prefix: 'a', gt: '' },
    { prefix: 'a', lt: undefined },
  ]) {
    expect([...lsm.scanSync({ ...range, as: 'text' })]).toEqual([['a', 'old']]);
  }
});

test.each([
  ['a database', (level) => level],
  ['a sublevel', (level) => level.sublevel('s')],
])('%s refuses a missing bound, a TTL of a delete, and data that its encoding would lose', async (_, select) => {
  const db = select(await open());
  await db.put('a', 'old');
  const del = { type: 'del', key: 'a' };
  const mistakes = [
    ['is empty', () => db.clear({ gte: '' })],
    ['true or false', () => db.clear({ limit: 1, reverse: 'false' })],
    ['is empty', () => db.clear({ gt: Buffer.alloc(0), lt: '~' })],
    ['undefined', () => db.keys({ gte: 'a', lt: undefined })],
    ['undefined', () => db.values({ gt: null })],
    ['undefined', () => db.iterator({ lte: undefined, keyEncoding: 'json' })],
    ['snapshot', () => db.get('a', { snapshot: undefined })],
    ['snapshot', () => db.keys({ snapshot: undefined })],
    ['ttlMs', () => db.del('a', { ttlMs: 5000 })],
    ['ttlMs', () => db.batch([{ ...del, ttlMs: 5000 }])],
    ['ttlMs', () => db.batch().del('a', { ttlMs: 5000 }).write()],
    ['an object', () => db.put('a', { n: 1 })],
    ['an object', () => db.put({ id: 1 }, 'new')],
    ['an object', () => db.batch([{ type: 'put', key: 'a', value: [{}] }])],
    ['an object', () => db.batch().put('a', {}, { valueEncoding: 'buffer' })],
    ['an object', () => db.clear(Promise.resolve({ gte: 'z' }))],
    ['an object', () => db.clear(new Map([['gte', 'z']]))],
    ['an object', () => db.keys(Promise.resolve({ gte: 'z' }))],
    ['an object', () => db.put('a', 'new', Promise.resolve({ ttlMs: 1 }))],
    ['or array', () => db.del(['a', 'b'])],
    ['limit', () => db.iterator({ limit: Number.NaN })],
    ['limit', () => db.sublevel('s').keys({ limit: '10' })],
    ['Set', () => db.put('a', { roles: new Set('x') }, { valueEncoding: 'json' })],
    ['Map', () => db.put('a', new Map([[1, 2]]), { valueEncoding: 'json' })],
  ];
  for (const [message, call] of mistakes) await expect(async () => call(), String(call)).rejects.toThrow(message);
  expect(await db.iterator().all()).toEqual([['a', 'old']]);
  await db.batch([del, { type: 'put', key: 'b', value: [1], valueEncoding: 'json' }], { ttlMs: 60_000 });
  expect(await db.iterator().all()).toEqual([['b', '[1]']]);
});

test('Lsm refuses an empty lower bound or a TTL of a delete, and an undefined snapshot', async () => {
  const { lsm } = await open();
  await lsm.put('a', 'old');
  const mistakes = [
    ['is empty', () => lsm.deleteRange({ gte: '', lt: '~' })],
    ['is empty', () => lsm.batch([{ type: 'deleteRange', gt: '', lt: '~' }])],
    ['is empty', () => lsm.ingest([], { replace: { gt: '' } })],
    ['ttlMs', () => lsm.delete('a', { ttlMs: 5000 })],
    ['ttlMs', () => lsm.deleteRange({ prefix: 'a' }, { ttlMs: 5000 })],
    ['ttlMs', () => lsm.batch([{ type: 'delete', key: 'a', ttlMs: 5000 }])],
    ['snapshot', () => lsm.get('a', { snapshot: undefined })],
    ['snapshot', () => lsm.scan({ snapshot: undefined })],
  ];
  for (const [message, call] of mistakes) await expect(async () => call(), String(call)).rejects.toThrow(message);
  expect(await lsm.getString('a')).toBe('old');
  await lsm.deleteRange({ gte: '' });
  expect(await lsm.get('a')).toBeUndefined();
});

test('Lsm applies both of two bounds on one side, and NoriLevel the inclusive one, as abstract-level does', async () => {
  const level = await open();
  for (const key of 'abcde') await level.put(key, '');
  const range = { gte: 'a', gt: 'b', lt: 'd', lte: 'e' };
  expect((await level.keys(range).all()).join('')).toBe('abcde');
  await level.lsm.deleteRange(range);
  expect((await level.keys().all()).join('')).toBe('abde');
});

test('apply refuses a duration or Unix seconds as an expiry, unless the caller keeps the time', async () => {
  const fs = new MemoryFileSystem();
  const options = { fs, executor: inlineExecutor(fs), wal: false };
  const putWith = (expiry) => new WriteBatch().put(Buffer.from('k'), Buffer.from('v'), expiry);
  await using db = await Lsm.open({ ...options, dir: '/a' });
  db.apply(putWith(Date.now() + 60_000));
  for (const expiry of [60_000, 1_800_000_000]) expect(() => db.apply(putWith(expiry))).toThrow('no Unix time');
  expect(await db.getString('k')).toBe('v');
  await using own = await Lsm.open({ ...options, dir: '/b', expiry: { readNowMs: () => 0, durableNowMs: () => 0 } });
  own.apply(putWith(60_000));
  expect(await own.getString('k')).toBe('v');
});

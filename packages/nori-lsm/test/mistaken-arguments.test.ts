// Arguments that would be dropped or replaced by a default, and so change more than the caller means.
import { MemoryFileSystem } from 'nori-io/memory';
import { expect, onTestFinished, test } from 'vitest';
import { NoriLevel } from '../src/abstract-level.js';
import { inlineExecutor } from '../src/index.js';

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

test('Lsm refuses a surplus argument, an undefined keyspace, and an undefined end of a scan', async () => {
  const { lsm } = await open();
  await lsm.put('a', 'old');
  await expect(lsm.put('a', 'new', undefined, { ifAbsent: true })).rejects.toThrow('too many arguments');
  await expect(lsm.delete('a', {}, { ifVersion: 9 })).rejects.toThrow('too many arguments');
  await expect(lsm.batch([{ type: 'delete', key: 'a', keyspace: undefined }])).rejects.toThrow('keyspace');
  for (const range of [
    { gte: 'a', lt: undefined },
    { gt: undefined, reverse: true },
  ]) {
    expect(() => [...lsm.scanSync(range)]).toThrow('is undefined');
  }
  for (const range of [{ gt: undefined }, { prefix: 'a', lt: undefined }]) {
    expect([...lsm.scanSync({ ...range, as: 'text' })]).toEqual([['a', 'old']]);
  }
});

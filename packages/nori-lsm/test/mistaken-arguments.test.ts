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

test('Lsm refuses a surplus argument, an undefined keyspace, and a bound without its prefix', async () => {
  const { lsm } = await open();
  await lsm.put('a', 'old');
  await expect(lsm.put('a', 'new', undefined, { ifAbsent: true })).rejects.toThrow('too many arguments');
  await expect(lsm.delete('a', {}, { ifVersion: 9 })).rejects.toThrow('too many arguments');
  await expect(lsm.batch([], {}, { ttlMs: 9 })).rejects.toThrow('too many arguments');
  await expect(lsm.deleteRange({ prefix: 'a' }, {}, { limit: 1 })).rejects.toThrow('too many arguments');
  await expect(lsm.batch([{ type: 'delete', key: 'a', keyspace: undefined }])).rejects.toThrow('keyspace');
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

test('Lsm accepts what a wrapper forwards, and a range whose start has passed its end', async () => {
  const { lsm } = await open();
  await lsm.put('a', 'first', { ifVersion: undefined, ifAbsent: true });
  await expect(lsm.put('a', 'lost', { ifVersion: undefined, ifAbsent: true })).rejects.toThrow('expected absent');
  await expect(lsm.put('a', 'lost', { ifVersion: undefined, ifAbsent: false })).rejects.toThrow('is undefined');
  await expect(lsm.put('a', 'lost', { ifVersion: 99, ifAbsent: undefined })).rejects.toThrow('expected version 99');
  await lsm.deleteRange({ gte: 'b', lt: 'a' });
  expect([...lsm.scanSync({ gte: 'b', lt: 'a' })]).toEqual([]);
  for (const range of [{ gte: 'a', lt: undefined }, { gt: undefined }, { gte: '' }, { gt: '' }, { limit: Infinity }]) {
    expect([...lsm.scanSync({ ...range, snapshot: undefined, as: 'text' })]).toEqual([['a', 'first']]);
  }
  expect(await lsm.getString('a', { snapshot: undefined })).toBe('first');
});

test('Lsm refuses an empty lower bound or a TTL of a delete', async () => {
  const { lsm } = await open();
  await lsm.put('a', 'old');
  const mistakes = [
    ['is empty', () => lsm.deleteRange({ gte: '', lt: '~' })],
    ['is empty', () => lsm.batch([{ type: 'deleteRange', gt: '', lt: '~' }])],
    ['is empty', () => lsm.ingest([], { replace: { gt: '' } })],
    ['ttlMs', () => lsm.delete('a', { ttlMs: 5000 })],
    ['ttlMs', () => lsm.deleteRange({ prefix: 'a' }, { ttlMs: 5000 })],
    ['ttlMs', () => lsm.batch([{ type: 'delete', key: 'a', ttlMs: 5000 }])],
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

test('a TTL of any length is a duration, and apply takes any expiry', async () => {
  const fs = new MemoryFileSystem();
  const options = { fs, executor: inlineExecutor(fs), wal: false };
  await using db = await Lsm.open({ ...options, dir: '/a' });
  await db.put('k', 'v', { ttlMs: Date.UTC(2027, 0, 5) });
  expect(await db.getString('k')).toBe('v');
  db.apply(new WriteBatch().put(Buffer.from('k'), Buffer.from('v'), 60_000));
  expect(await db.getString('k')).toBeUndefined();
});

// What nori-lsm's options accept. test/cross-package/library-options.test.ts has each call's refusals.
import { MemoryFileSystem } from 'nori-io/memory';
import { afterEach, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { NoriLevel } from '../src/abstract-level.js';
import { type KeyedStore, Lsm } from '../src/index.js';
import { utf8 } from './support.js';

const KEYS = ['k0', 'k1', 'k2', 'k3'];
let fs: MemoryFileSystem;
let db: Lsm;
let store: KeyedStore;

beforeEach(async () => {
  fs = new MemoryFileSystem();
  db = await Lsm.open({ fs, dir: '/db', memtableBytes: 4096, walSegmentBytesMax: 4096 });
  store = await db.openKeyspace('space');
  await store.batch(KEYS.map((key) => ({ type: 'put', key, value: 'v' })));
});

afterEach(() => db.close());

const count = (range = {}): number => [...store.keysSync(range)].length;

test.each([['k1'], [['k1', 'k2']], [utf8('k1')], [new Map()], [/k1/], [null]])('%o is no range', async (range) => {
  expect(() => store.scan(range)).toThrow('must be an object');
  await expect(store.deleteRange(range)).rejects.toThrow('must be an object');
});

test('a refusal names the nearest option, and sees the getters of a class', async () => {
  class Options {
    get ttl() {
      return 5;
    }
  }
  await expect(store.put('k', 'v', new Options())).rejects.toThrow('put has no option "ttl". Did you mean ttlMs?');
});

test("a read's undefined bound, an undefined ttlMs and an array callback's index are accepted", async () => {
  expect(count({ fillCache: false, showExpired: true, prefix: 'k', gt: undefined })).toBe(4);
  expect(KEYS.map(store.getSync, store)).toHaveLength(4);
  await store.put('k0', 'w', { ttlMs: undefined, ifAbsent: false });
  await db.deleteRange({ prefix: 'k1', keyspace: 'space' }, { durability: 'os' });
  expect(count()).toBe(3);
});

test('an inherited bound applies', async () => {
  const range = Object.assign(Object.create({ lt: 'k2' }), { gte: 'k1' });
  expect(count(range)).toBe(1);
  await store.deleteRange(range);
  expect(count()).toBe(3);
});

describe('NoriLevel', () => {
  const openLevel = async (options: object): Promise<NoriLevel> => {
    const level = new NoriLevel('/level', { fs, ...options });
    onTestFinished(() => level.close());
    await level.open();
    return level;
  };

  test('accepts the options of classic-level, and those in extraOptions', async () => {
    const level = await openLevel({ cacheSize: 1, blockSize: 1, extraOptions: ['plugin'], plugin: 1 });
    await level.put('a', 'b', { sync: false, plugin: 1 });
    await level.sublevel('s').keys({ highWaterMarkBytes: 1, fillCache: true, plugin: 1 }).all();
    expect(await level.get('a', { fillCache: false, plugin: 1 })).toBe('b');
  });

  test('refuses unknown options although it has hooks and listeners', async () => {
    const level = await openLevel({});
    level.on('write', () => {}).on('clear', () => {});
    await level.put('a', 'b', { custom: 'peer' });
    await expect(level.put('a', 'c', { nx: true })).rejects.toThrow('has no option');
    await expect(level.clear({ start: 'x' })).rejects.toThrow('has no option');
    level.hooks.prewrite.add(() => {});
    for (const options of [{ ttl: 5 }, { ifAbsent: true }, { ifNotExists: true }, { version: 1 }]) {
      await expect(level.put('a', 'c', options)).rejects.toThrow('has no option');
    }
    expect(await level.get('a')).toBe('b');
  });
});

test.each([
  () => Lsm.open({ fs, dir: '/b', lockWaitMs: '5' }),
  () => db.openKeyspace('other', { ttlMs: '5' }),
  () => store.put('a', 'v', { ifAbsent: '5' }),
  () => store.put('a', 'v', { ifVersion: '5' }),
  () => store.scan({ limit: '5' }).next(),
  () => store.cursor({ stepsMax: '5' }),
  () => store.ingest([], { level: '5' }),
])('a refused string is quoted: %s', async (call) => {
  await expect((async () => call())()).rejects.toThrow('not "5"');
});

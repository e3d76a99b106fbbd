// What nori-lsm's options accept. test/cross-package/library-options.test.ts has each call's refusals.
import { MemoryFileSystem } from 'nori-io/memory';
import { afterEach, beforeEach, expect, test } from 'vitest';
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

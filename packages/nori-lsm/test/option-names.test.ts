import { MemoryFileSystem } from 'nori-io/memory';
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { NoriLevel } from '../src/abstract-level.js';
import { forgetWarnings } from '../src/base/option-check.js';
import { type KeyedStore, Lsm, WriteBatch } from '../src/index.js';
import { repair } from '../src/repair.js';
import { utf8 } from './support.js';

const KEYS = ['k0', 'k1', 'k2', 'k3'];
const PUT = { type: 'put', key: 'new', value: 'v' } as const;
let fs: MemoryFileSystem;
let db: Lsm;
let store: KeyedStore;
let warnings: string[];

beforeEach(async () => {
  forgetWarnings();
  warnings = [];
  vi.spyOn(process, 'emitWarning').mockImplementation((message) => void warnings.push(String(message)));
  fs = new MemoryFileSystem();
  db = await Lsm.open({ fs, dir: '/db', memtableBytes: 4096, walSegmentBytesMax: 4096 });
  store = await db.openKeyspace('space');
  await store.batch(KEYS.map((key) => ({ type: 'put', key, value: 'v' })));
});

afterEach(async () => {
  await db.close();
  vi.restoreAllMocks();
});

const count = (range?: object): number => [...store.keysSync(range)].length;

const expectRefusal = async (call: () => unknown, advice: string): Promise<void> => {
  const seq = db.lastSeq;
  const refusal = { code: 'LSM_INVALID_ARGUMENT', message: expect.stringContaining(advice) };
  await expect((async () => call())(), `${call}`).rejects.toMatchObject(refusal);
  expect([db.lastSeq, warnings]).toEqual([seq, []]);
};

const RANGE_DELETES = [
  (range) => store.deleteRange(range),
  (range) => store.ingest([], { replace: [{ prefix: 'k' }, range] }),
];
const RANGE_CALLS = [
  ...RANGE_DELETES,
  ...['scan', 'scanSync', 'keys', 'keysSync'].map((name) => (range) => store[name](range).next()),
  ...['cursor', 'approximateSize'].map((name) => (range) => store[name](range)),
  (range) => store.mergedCursor([utf8('k')], range),
  (range) => store.exportTables('/out', range),
];

describe('refused', () => {
  test.each([
    [{ start: 'k1', end: 'k3' }, 'gte'],
    [{ gte: 'k1', end: 'k3' }, 'lt or lte'],
    [{ prefix: 'k', to: 'k2' }, 'lt or lte'],
    [{ gte: 'k1', LT: 'k3' }, 'lt or lte'],
    [{ gte: 'k1', let: 'k3' }, 'lt or lte'],
    [{ $gt: 'k1', lt: 'k3' }, 'gte'],
    [{ start_key: utf8('k1'), lt: 'k3' }, 'gte'],
    [{ start: 'k2', gte: 'k0', reverse: true }, 'gte'],
    [{ gte: '', from: 'k1' }, 'gte'],
    [{ gte: '', prefx: 'k1' }, 'prefix'],
    [{ gte: '', MATCH: 'k1*' }, 'prefix'],
    [{ gte: '', range: { lt: 'k1' } }, 'lt'],
  ])('the open range %j', async (range, advice) => {
    for (const call of RANGE_CALLS) await expectRefusal(() => call(range), advice);
    await expectRefusal(() => store.batch([PUT, { type: 'deleteRange', ...range }]), advice);
  });

  test.each([['k1'], [['k1', 'k2']], [utf8('k1')], [new Map()], [/k1/], [null]])('%o as a range', async (range) => {
    for (const call of RANGE_CALLS) await expectRefusal(() => call(range), 'must be an object');
  });

  test.each([{ limit: 2 }, { limit: 0 }, { limt: 2 }, { count: 2 }])('%j on a range delete', async (limit) => {
    const range = { type: 'deleteRange', prefix: 'k' } as const;
    for (const call of RANGE_DELETES) await expectRefusal(() => call({ prefix: 'k', ...limit }), 'whole range');
    await expectRefusal(() => store.deleteRange({ prefix: 'k' }, limit), 'whole range');
    await expectRefusal(() => store.batch([{ ...range, ...limit }]), 'whole range');
    await expectRefusal(() => store.batch([range], limit), 'whole range');
    await expectRefusal(() => new WriteBatch().deleteRange(utf8('a'), utf8('z'), limit), 'whole range');
  });

  test('a bound outside its range', async () => {
    for (const name of ['deleteRange', 'scan', 'keysSync', 'cursor', 'approximateSize']) {
      await expectRefusal(() => store[name]({ gte: 'k1' }, { lt: 'k2' }), 'in the range');
    }
  });

  test.each([
    { ifabsent: true },
    { ifNotExists: true },
    { NX: true },
    { ifEmpty: true },
    { noOverwrite: true },
    { overwrite: false },
    { ifVerison: 0 },
    { version: 1 },
    { versionstamp: null },
    { options: { ifAbsent: true } },
  ])('the condition %j', async (condition) => {
    for (const call of [
      () => store.put('k1', 'v', condition),
      () => store.delete('k1', condition),
      () => store.batch([PUT], condition),
      () => store.batch([PUT, { ...PUT, ...condition }]),
      () => store.deleteRange({ prefix: 'k', ...condition }),
      () => new WriteBatch().delete(utf8('k'), condition),
      () => new WriteBatch().put(utf8('k'), utf8('v'), 0, condition),
    ]) {
      await expectRefusal(call, 'Nothing was');
    }
  });
});

describe('ignored with one warning', () => {
  const open = async (options: object): Promise<void> => (await Lsm.open({ fs, dir: '/b', ...options })).close();

  test.each([
    [() => open({ readonly: true }), 'Use readOnly'],
    [() => open({ fileMustExist: false }), 'createIfMissing'],
    [() => open({ timeout: 5 }), 'Use lockWaitMs'],
    [() => Lsm.open({ fs, dir: '/b' }, { lock: false }).then((other) => other.close()), 'beside dir'],
    [() => open({ cacheSize: 5 }), 'Use blockCacheBytes'],
    [() => open({ valueEncoding: 'json' }), 'getJson'],
    [() => open({ ttlMs: 5 }), 'openKeyspace'],
    [() => open({}).then(() => repair({ fs, dir: '/b', onprogress() {} })), 'Use onProgress'],
    [() => db.openKeyspace('other', { ttl: 5 }), 'Use ttlMs'],
    [() => db.keyspace('space', { ttlMs: 5 }), 'openKeyspace'],
    [() => db.compact({ start: 'a' }), '"start"'],
    [() => db.scrub({ singal: 1 }), 'Use signal'],
    [() => store.put('a', 'v', { EX: 5 }), 'Use ttlMs'],
    [() => store.put('a', 'v', { expireIn: 5 }), 'Use ttlMs'],
    [() => store.put('a', 'v', { sync: false }), 'Use durability'],
    [() => store.put('a', 'v', { keyspace: 'x' }), 'db.keyspace(name)'],
    [() => store.put('a', 'v', { nx: false }), 'ifAbsent'],
    [() => store.put('a', 'v', { overwrite: true }), 'ifAbsent'],
    [() => store.delete('a', { ifExists: true }), '"ifExists"'],
    [() => store.batch([{ ...PUT, ttl: 5 }]), 'Use ttlMs'],
    [() => store.batch([{ ...PUT, durability: 'os' }]), 'last argument'],
    [() => store.batch([PUT], { limit: 1 }), '"limit"'],
    [() => store.get('a', { as: 'json' }), 'getJson'],
    [() => store.getSync('a', 'utf8'), 'not an options object'],
    [() => store.getMany(['a'], db.snapshot()), 'Use snapshot'],
    [() => store.scan({ gte: 'k1', start: 'k1' }), 'gte'],
    [() => store.scan({ start: null }), 'gte'],
    [() => store.scan({ descending: true }), 'Use reverse'],
    [() => store.scan({ max: 5 }), 'Use limit'],
    [() => store.scan({ keysOnly: true }), 'keys()'],
    [() => store.scan({ prefix: 'k' }, { limit: 1 }), 'first argument'],
    [() => store.cursor({ limit: 1 }).close(), '"limit"'],
    [() => store.deleteRange({ prefix: 'k', limit: -1 }), '"limit"'],
    [() => store.ingest([], { replaces: { prefix: 'k' } }), 'Use replace'],
  ])('%s', async (call, advice) => {
    await call();
    await call();
    expect(warnings).toEqual([expect.stringContaining(advice)]);
  });

  test('an entry that is spread into an operation is written', async () => {
    await store.batch([{ type: 'put', key: 'copy', ...store.getEntry('k1') }]);
    expect(count()).toBe(5);
  });

  test('names are escaped and shortened, warnings end, and refusals do not', async () => {
    store.getSync('a', { [`\n\u001b\u009b\u202e${'x'.repeat(10_000)}`]: 1 });
    expect(warnings[0]).toMatch(/^[ -~]{1,250}$/);
    for (let i = 0; i < 300; i++) store.scan({ [`field${i}`]: 1 });
    expect(warnings.splice(0)).toHaveLength(100);
    await expectRefusal(() => store.scan({ endBefore: 'k' }), 'lt');
  });
});

test('options that have an effect, undefined ones and array callbacks cause no warning', async () => {
  expect(count({ fillCache: false, showExpired: true, end: undefined })).toBe(4);
  expect(KEYS.map(store.getSync, store)).toHaveLength(4);
  await db.deleteRange({ prefix: 'k1', keyspace: 'space' }, { durability: 'os' });
  expect([count(), warnings]).toEqual([3, []]);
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

  test('accepts the options of classic-level and of plugins', async () => {
    const level = await openLevel({ cacheSize: 1, blockSize: 1, valueEncoding: 'json', prefix: 'p', plugin: 1 });
    await level.put('a', 'b', { sync: false, plugin: 1 });
    await level.sublevel('s').keys({ highWaterMarkBytes: 1, fillCache: true, plugin: 1 }).all();
    await level.clear({ limit: 1, reverse: true });
    level.hooks.prewrite.add(() => {});
    await level.put('a', 'b', { ttl: 5, ifAbsent: true });
    expect(warnings).toEqual([]);
  });

  test('refuses to clear an open range, and warns of other mistakes', async () => {
    const level = await openLevel({ readonly: true });
    await level.put('a', 'b', { ttl: 5 });
    await level.batch([{ ...PUT, version: 3 }]);
    await expect(level.clear({ start: 'x' })).rejects.toMatchObject({ code: 'LSM_INVALID_ARGUMENT' });
    expect(await level.keys({ end: 'b' }).all()).toHaveLength(2);
    expect(warnings).toEqual(['readOnly', 'ttlMs', 'db.lsm', 'lte'].map((name) => expect.stringContaining(name)));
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

import { inspect } from 'node:util';
import { MemoryFileSystem } from 'nori-io/memory';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { type KeyedStore, Lsm } from '../src/index.js';
import { utf8 } from './support.js';

const refusal = (text: string): unknown =>
  expect.objectContaining({ code: 'LSM_INVALID_ARGUMENT', message: expect.stringContaining(text) });

const all = async <T>(items: AsyncIterable<T> | Iterable<T>): Promise<T[]> => {
  const found: T[] = [];
  for await (const item of items) found.push(item);
  return found;
};

describe.each(['database', 'keyspace'])('a %s', (kind) => {
  let db: Lsm;
  let store: KeyedStore;
  beforeEach(async () => {
    db = await Lsm.open({ fs: new MemoryFileSystem(), dir: '/db', memtableBytes: 4096 });
    store = kind === 'database' ? db : await db.openKeyspace('space');
  });
  afterEach(() => db.close());

  test('reads what putJson wrote, with TTL, conditions and snapshots', async () => {
    const value = { name: 'zoë', id: 2n ** 63n + 1n };
    await store.putJson('k', value, { ttlMs: 60_000 });
    expect(store.getEntry('k')!.expiresAtMs).toBeGreaterThan(0);
    await expect(store.putJson('k', 1, { ifAbsent: true })).rejects.toMatchObject({ code: 'LSM_CONDITION_FAILED' });
    const snapshot = store.snapshot();
    await store.putJson('k', null);
    expect([await store.getJson('k'), await store.getString('k')]).toEqual([null, 'null']);
    expect(await store.getJson('k', { snapshot })).toEqual(value);
    expect(await all(store.scan({ snapshot, as: 'json' }))).toEqual([['k', value]]);
    expect([await store.getJson('absent'), await store.getString('absent')]).toEqual([undefined, undefined]);
  });

  test('refuses a value that JSON would lose, and names putJson for an object', async () => {
    for (const value of [undefined, { a: Number.NaN }, new Map(), Promise.resolve(), utf8('a')]) {
      await expect(store.putJson('k', value)).rejects.toEqual(refusal('has no JSON form'));
    }
    await expect(store.putJson(5, undefined)).rejects.toEqual(refusal('A key must be'));
    await expect(store.put('k', { a: 1 })).rejects.toEqual(refusal('putJson'));
    expect(store.getSync('k')).toBeUndefined();
  });

  test('keeps a byte order mark only in text, and refuses invalid values', async () => {
    await store.put('k', '\ufeff1');
    expect([await store.getString('k'), await store.getJson('k')]).toEqual(['\ufeff1', 1]);
    await store.put('k', Uint8Array.of(0xff));
    await expect(store.getString('k')).rejects.toEqual(refusal('not valid UTF-8'));
    await store.put('k', '');
    await expect(store.getJson('k')).rejects.toEqual(refusal('not valid JSON'));
    await store.put('secret', 'hunter2');
    const error = await store.getJson('secret').catch((cause) => cause);
    expect([error.key, inspect(error)]).toEqual([utf8('secret'), expect.not.stringMatching(/secret|hunter2|key:/)]);
  });

  test.each(['', 'Sync'])('decodes scan%s and its keys', async (suffix) => {
    const scan = async (as: string): Promise<unknown[]> => (await all(store[`scan${suffix}`]({ as }))).flat();
    const keys = (as: string): Promise<unknown[]> => all(store[`keys${suffix}`]({ as }));
    await Promise.all([store.put('a', '[1]'), store.put('b', '')]);
    expect(await scan('json')).toEqual(['a', [1], 'b', null]);
    expect(await scan('text')).toEqual(['a', '[1]', 'b', '']);
    expect(await scan('bytes')).toEqual(['a', '[1]', 'b', ''].map(utf8));
    expect(await keys('text')).toEqual(['a', 'b']);
    await expect(scan('utf8')).rejects.toEqual(refusal("'json', 'text' or 'bytes'"));
    await store.put(Uint8Array.of(0xff), '1');
    for (const read of [scan, keys]) await expect(read('json')).rejects.toEqual(refusal('key is not valid UTF-8'));
  });
});

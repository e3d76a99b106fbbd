// Snapshots, `transact` and decoded values of the Node and web clients. The conformance tests have the shared rules.
import { DELETE, KEEP, NoriClient } from 'norikv-client';
import { NoriClient as WebClient } from 'norikv-client/web';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { MANY_GROUPS, ServerCluster } from '../cluster/server-cluster.js';

const timeoutMs = 60_000;
const range = (length: number) => Array.from({ length }, (_, i) => i);
const all = async <T>(entries: AsyncIterable<T>): Promise<T[]> => {
  const found: T[] = [];
  for await (const entry of entries) found.push(entry);
  return found;
};

describe.each([
  ['node', 'spread', NoriClient],
  ['web', 'gather', WebClient],
] as const)('the %s client, with leader-placement %s', (_, placement, Client) => {
  let cluster: ServerCluster;
  let db: NoriClient | WebClient;
  beforeAll(async () => {
    cluster = await ServerCluster.start({
      nodes: 3,
      args: ['--leader-placement', placement, ...(placement === 'spread' ? MANY_GROUPS : [])],
    });
    db = await Client.connect({
      endpoints: cluster.numbers.map((number) => `http://${cluster.rpc(number)}`),
      timeoutMs,
    });
  });
  afterAll(async () => {
    await db?.close();
    await cluster?.close();
  });

  test('audits are exact while 16 callers transfer among 5 keys', async () => {
    const keys = range(5).map((i) => `account:${i}`);
    const transfer = (from: string, to: string) =>
      db.transact(async (tx) => {
        const [a = 0, b = 0] = await Promise.all([tx.getJson<number>(from), tx.getJson<number>(to)]);
        tx.putJson(from, a - 1);
        tx.putJson(to, b + 1);
      });
    const sum = (entries: ({ value: number } | undefined)[]) =>
      entries.reduce((n, entry) => n + (entry?.value ?? 0), 0);
    const audit = async () => {
      for (const _ of range(3)) {
        expect(sum(await all(db.scan<number>({ prefix: 'account:', as: 'json', snapshot: true })))).toBe(0);
        await db.transact(async (tx) => expect(sum(await tx.getMany<number>(keys, { as: 'json' }))).toBe(0));
      }
    };
    await Promise.all([audit(), ...range(16).map((i) => transfer(keys[i % 5]!, keys[(i + 1) % 5]!))]);
    expect((await db.getMany(keys, { as: 'json' })).map((entry) => entry?.value)).toEqual([-1, 1, 0, 0, 0]);
  });

  test('a count admits no phantom, and a lost lock fences a transaction', async () => {
    const book = (guest: number) =>
      db.transact(async (tx) => {
        if ((await tx.count({ prefix: 'seat:' })) < 3) tx.put(`seat:${guest}`, '');
      });
    await Promise.all(range(8).map(book));
    expect(await db.count({ prefix: 'seat:' })).toBe(3);
    const lock = await db.lock('lock', { ttlMs: 10 * timeoutMs });
    const clear = () =>
      db.transact(async (tx) => {
        tx.check(lock.check);
        for await (const { key } of tx.scan({ prefix: 'seat:' })) tx.delete(key);
      });
    await clear();
    expect(await db.count({ prefix: 'seat:' })).toBe(0);
    await clear();
    await lock.release();
    await expect(clear()).rejects.toMatchObject({ code: 'VERSION_MISMATCH' });
  });

  test('gets and pages may exceed the size of one response', async () => {
    const keys = range(4).map((i) => `large:${i}`);
    await Promise.all(keys.map((key) => db.put(key, new Uint8Array(600_000))));
    const sizes = (entries: ({ value: Uint8Array } | undefined)[]) => entries.map((entry) => entry?.value.length);
    expect(sizes(await db.transact((tx) => tx.getMany(keys)))).toEqual(new Array(4).fill(600_000));
    const snapshot = await db.snapshot();
    await db.deletePrefix('large:');
    expect(sizes(await snapshot.getMany(keys))).toEqual(new Array(4).fill(600_000));
    const { entries, cursor } = await snapshot.page({ prefix: 'large:', limit: 3 });
    expect(entries.length).toBe(3);
    expect(await snapshot.page({ prefix: 'large:', cursor, keysOnly: true, as: 'text' })).toEqual({
      entries: [{ key: 'large:3' }],
      previous: expect.any(String),
    });
    await snapshot[Symbol.asyncDispose]();
    await expect(snapshot.count()).rejects.toThrow(/is closed/);
    await expect(db.count({ snapshot: true, consistency: 'stale' })).rejects.toThrow(/never stale/);
  });

  test('values: an invalid one names its key', async () => {
    const { version } = await db.putJson('json:a', null);
    await db.put('json:b', '\ufeff');
    await db.put(Uint8Array.of(255), '1');
    const json = { prefix: 'json:', as: 'json' } as const;
    expect((await db.page({ ...json, limit: 1 })).entries).toEqual([{ key: 'json:a', value: null, version }]);
    expect(await db.get('json:b', { as: 'text' })).toMatchObject({ value: '\ufeff' });
    for (const call of [
      () => db.getMany(['json:a', 'json:b'], { as: 'json' }),
      () => db.updateJson('json:b', () => 1),
      () => db.page(json),
      () => all(db.scan(json)),
      async () => {
        for await (const { changes } of db.watch({ ...json, initial: true })) changes.map(({ value }) => value);
      },
      ...[undefined, { n: [Number.NaN] }, Number.NaN, new Map(), Promise.resolve()].map(
        (value) => () => db.putJson('json:b', value),
      ),
    ]) {
      await expect(call()).rejects.toMatchObject({
        code: 'INVALID_ARGUMENT',
        details: { key: 'json:b' },
      });
    }
    await expect(db.page({ reverse: true, limit: 1, as: 'text' })).rejects.toThrow(/is not valid UTF-8/);
    await expect(db.get('none', { as: 'JSON' as never })).rejects.toThrow(/expected 'json'/);
  });

  test('values: a live map leaves out an invalid one, reports it and continues', async () => {
    await Promise.all([db.put('live:a', 'null'), db.put('live:b', '{'), db.put('live:c', '1')]);
    const errors: string[] = [];
    const map = await db.liveMap({ prefix: 'live:', as: 'json', onError: (error) => errors.push(error.details.key) });
    const contents = () => Object.fromEntries([...map].map(([key, { value }]) => [key, value]));
    expect(contents()).toEqual({ 'live:a': null, 'live:c': 1 });
    await Promise.all([db.touch('live:a', { ttlMs: 10 * timeoutMs }), db.put('live:b', '{}'), db.put('live:c', '')]);
    await vi.waitFor(() => {
      expect(contents()).toEqual({ 'live:a': null, 'live:b': {} });
      expect(map.get('live:a')).toHaveProperty('expiresAtMs');
    }, timeoutMs);
    expect(errors).toEqual(['live:b', 'live:c']);
  });

  test('a live map has an acknowledged transaction after sync', async () => {
    const keys = range(6).map((i) => `synced:${i}`);
    const map = await db.liveMap({ prefix: 'synced:', as: 'text' });
    for (const round of range(20)) {
      await db.txn({ writes: keys.map((key) => ({ type: 'put', key, value: `${round}` })) });
      await map.sync();
      expect(keys.map((key) => map.get(key)?.value)).toEqual(keys.map(() => `${round}`));
    }
    map.close();
  });

  test('values: an update deletes only the version that it has read', async () => {
    await db.putJson('references', 1);
    const result = await db.updateJson<number>('references', async (count) => {
      if (count !== 1) return KEEP;
      await db.outside(() => db.increment('references'));
      return DELETE;
    });
    expect(result?.value).toBe(2);
  });

  test('8 callers that start from an absent key lose no update', async () => {
    const results = await Promise.all(range(8).map(() => db.updateJson('updates', (list = []) => [...list, 1])));
    expect(new Set(results.map(({ value }) => value.length)).size).toBe(8);
    expect(await db.get('updates', { as: 'json' })).toEqual(results.find(({ value }) => value.length === 8));
  });

  test('an update keeps the TTL, also one that is set while its function runs, unless it is told otherwise', async () => {
    const expiryAfter = async (options, during = async () => {}) => {
      await db.update('session', () => db.outside(during).then(() => 'v'), options);
      return (await db.get('session')).expiresAtMs;
    };
    const expiresAtMs = await expiryAfter({ ttlMs: 3_600_000 });
    expect([typeof expiresAtMs, await expiryAfter()]).toEqual(['number', expiresAtMs]);
    expect(await expiryAfter({ ttlMs: null })).toBeUndefined();
    expect(await expiryAfter({}, () => db.touch('session', { ttlMs: 3_600_000 }))).toBeTypeOf('number');
    expect(await expiryAfter({ keepTtl: false })).toBeUndefined();
  });

  test('a refused increment says when to retry', async () => {
    const limit = { max: 1, ttlMs: 3_600_000 };
    const { expiresAtMs } = await db.increment('rate', { ...limit, withExpiry: true });
    const details = { expiresAtMs, retryAfterMs: expect.closeTo(limit.ttlMs, -6) };
    await expect(db.increment('rate', limit)).rejects.toMatchObject({ code: 'OUT_OF_RANGE', details });
    await expect(db.transact((tx) => tx.increment('rate', limit))).rejects.toMatchObject({ details });
  });
});

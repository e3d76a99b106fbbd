// Transactions, watches, locks and live maps of the Node and web clients, on one cluster. All keys share a hash tag, so
// one Raft group serves them. The timing rules are tested in virtual time, in norikv-client.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { FaultProxy } from 'nori-testkit';
import { type Change, compareVersions, NoriClient, type WatchBatch } from 'norikv-client';
import { NoriClient as WebClient } from 'norikv-client/web';
import { loadKeyHasher } from 'norikv-protocol';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { startTestCluster, type TestCluster } from '../../src/testing.js';

const HOUR_MS = 3_600_000;
/** Longer than anything takes here. */
const timeoutMs = 60_000;
const POLL = { timeout: timeoutMs, interval: 10 };
const text = (bytes: Uint8Array | undefined) => bytes && new TextDecoder().decode(bytes);

let cluster: TestCluster;
let writer: NoriClient;
beforeAll(async () => {
  cluster = await startTestCluster({ replicationGroups: 24 });
  writer = await NoriClient.connect({ ...cluster.clientOptions, timeoutMs });
});
afterAll(async () => {
  await writer?.close();
  await cluster?.close();
});

type Client = Pick<WebClient, keyof WebClient>;
const connect = async (kind: string, addresses = cluster.endpoints): Promise<Client> => {
  const db = await (kind === 'web'
    ? WebClient.connect({ endpoints: addresses.map((address) => `http://${address}`), timeoutMs })
    : NoriClient.connect({ ...cluster.clientOptions, endpoints: addresses, timeoutMs }));
  onTestFinished(() => db.close());
  return db;
};

type Feed = AsyncIterator<WatchBatch, void>;
const nextBatch = async (feed: Feed): Promise<WatchBatch> => (await feed.next()).value!;
const readUntil = async (feed: Feed, isLast: (batch: WatchBatch, changes: Change[]) => boolean) => {
  const changes: Change[] = [];
  for (;;) {
    const batch = await nextBatch(feed);
    changes.push(...batch.changes);
    if (isLast(batch, changes)) return { changes, cursor: batch.cursor };
  }
};
const read = (feed: Feed, count: number) => readUntil(feed, (_, changes) => changes.length >= count);

describe.each(['node', 'web'])('the %s client', (kind) => {
  const at = (name: string): string => `{t}${kind}:${name}`;

  test('a transaction applies all of its writes or none', async () => {
    const db = await connect(kind);
    const [seats, booking, price] = [at('seats'), at('booking'), at('price')];
    await db.put(seats, '1');
    const { version } = await db.put(price, '9', { ttlMs: HOUR_MS });
    const book = (key: string) =>
      db.txn({
        checks: [
          { key: price, version },
          { key, absent: true },
        ],
        reads: [price, key],
        writes: [
          { type: 'put', key, value: 'row 4' },
          { type: 'increment', key: seats, by: -1, min: 0 },
          { type: 'increment', key: at('sold'), by: 1n },
          { type: 'delete', key: at('offer') },
        ],
      });

    const result = await book(booking);
    if (!result.ok) return expect.unreachable();
    const written = { version: (await db.get(booking))!.version };
    const entry = await db.get(price);
    expect(entry!.expiresAtMs).toBeGreaterThan(Date.now());
    expect(result).toStrictEqual({
      ok: true,
      reads: [entry, undefined],
      writes: [written, { ...written, value: 0 }, { ...written, value: 1n }, { ...written, deleted: false }],
    });
    const current = written.version;
    expect(await book(booking)).toEqual({ ok: false, failed: { reason: 'check', index: 1, key: booking }, current });
    expect(await book(at('late'))).toEqual({ ok: false, failed: { reason: 'bounds', index: 1, key: seats }, current });
    expect(await db.txn({ reads: [at('late'), price] })).toEqual({ ok: true, reads: [undefined, entry], writes: [] });
    expect(await db.get(seats)).not.toHaveProperty('expiresAtMs');
  });

  test('a transaction takes keys of any shards', async () => {
    const db = await connect(kind);
    const keys = Array.from({ length: 8 }, (_, i) => `${kind} account ${i}`);
    for (const key of keys) {
      const others = keys.filter((other) => other !== key).map((other) => ({ type: 'increment', key: other }) as const);
      expect(await db.txn({ writes: [{ type: 'increment', key, by: -1 }, ...others] })).toMatchObject({ ok: true });
    }
    const checks = [
      { key: `${kind} nobody`, absent: true },
      { key: keys[3]!, absent: true },
    ] as const;
    expect(await db.txn({ checks, writes: [{ type: 'delete', key: keys[0]! }] })).toMatchObject({
      failed: { index: 1 },
    });
    const result = await db.txn({ reads: keys });
    expect(result.ok && result.reads.map((read) => new TextDecoder().decode(read!.value))).toEqual(
      new Array(8).fill('6'),
    );
  });

  test('concurrent increments are exact, and stop at their bounds', async () => {
    const db = await connect(kind);
    const values = await Promise.all(Array.from({ length: 8 }, () => db.increment(at('hits'))));
    expect(values.sort((a, b) => a - b)).toEqual([1, 2, 3, 4, 5, 6, 7, 8]);
    await expect(db.increment(at('hits'), { max: 8 })).rejects.toMatchObject({ code: 'OUT_OF_RANGE' });
    expect(await db.increment(at('hits'), { by: 2n ** 60n })).toBe(2n ** 60n + 8n);
    await expect(db.increment(at('hits'))).rejects.toMatchObject({ code: 'OUT_OF_RANGE' });
    await db.put(at('word'), 'one');
    await expect(db.increment(at('word'))).rejects.toMatchObject({ code: 'NOT_A_NUMBER' });
  });

  test('a watch delivers the initial state and each kind of change, and resumes from a cursor', async () => {
    const db = await connect(kind);
    const [prefix, key] = [at('w:'), at('w:a')];
    const { version } = await db.put(key, 'one');
    const feed = db.watch({ prefix, initial: true });
    const initial = await readUntil(feed, ({ cursor }) => cursor !== undefined);
    expect(initial.changes.map((change) => [text(change.key), text(change.value)])).toEqual([[key, 'one']]);

    expect(await db.touch(key, { ttlMs: HOUR_MS, ifVersion: version })).toBe(true);
    const { expiresAtMs } = (await db.get(key))!;
    const refused = db.touch(key, { ttlMs: null, ifVersion: { term: 1, index: 0 } });
    await expect(refused).rejects.toMatchObject({ code: 'VERSION_MISMATCH', details: { current: version } });
    const deleted = await db.delete(key);
    expect(await db.touch(key, { ttlMs: null })).toBe(false);
    const bytes = new TextEncoder().encode(key);
    const expected = [
      { kind: 'touch', key: bytes, version, expiresAtMs },
      { kind: 'delete', key: bytes, version: deleted.version },
    ];
    expect((await read(feed, 2)).changes).toStrictEqual(expected);
    expect((await read(db.watch({ prefix, cursor: `${initial.cursor}\n` }), 2)).changes).toStrictEqual(expected);
    await expect(db.watch({ key, cursor: 'damaged' }).next()).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' });

    const rest = (async () => {
      for await (const _ of feed);
    })();
    await db.close();
    await expect(rest).resolves.toBeUndefined();
  });

  test('a stalled consumer blocks neither operations nor another watch, and misses nothing', async () => {
    const db = await connect(kind);
    const key = at('large');
    const [stalled, other] = [db.watch({ key }), db.watch({ key })];
    await Promise.all([stalled.next(), other.next()]);
    const sizes = Array.from({ length: 6 }, (_, i) => 1_000_000 + i);
    for (const size of sizes) {
      await db.put(key, new Uint8Array(size));
      expect((await read(other, 1)).changes[0]!.value).toHaveLength(size);
    }
    expect((await read(stalled, sizes.length)).changes.map(({ value }) => value!.length)).toEqual(sizes);
  });

  test('a waiter gets a lock when it is released, with a higher token', async () => {
    const db = await connect(kind);
    const [key, ttlMs] = [at('lock'), HOUR_MS];
    const first = await db.lock(key, { ttlMs, value: 'first' });
    expect(await db.tryLock(key)).toBeUndefined();
    const waiter = db.lock(key, { ttlMs });
    await expect(db.lock(key, { timeoutMs: 20 })).rejects.toMatchObject({ code: 'DEADLINE_EXCEEDED' });
    expect(await db.getString(key)).toBe('first');
    await first[Symbol.asyncDispose]();
    const second = await waiter;
    expect(compareVersions(second.token, first.token)).toBeGreaterThan(0);
    expect([first.signal.aborted, second.signal.aborted]).toEqual([true, false]);
    expect((await db.txn({ checks: [first.check] })).ok).toBe(false);
    await db.close();
    expect(second.signal.reason).toMatchObject({ code: 'CLIENT_CLOSED' });
    await second.release();
    expect(await writer.get(key)).toMatchObject({ version: second.token });
  });

  test('many waiters of one client get a lock, with two log entries each', async () => {
    const db = await connect(kind);
    const take = async (): Promise<number> => {
      const lock = await db.lock(at('herd'), { ttlMs: HOUR_MS });
      await lock.release();
      return lock.token.index;
    };
    const indexes = await Promise.all(Array.from({ length: kind === 'web' ? 20 : 100 }, take));
    expect(Math.max(...indexes) - Math.min(...indexes)).toBeLessThan(3 * indexes.length);
  });

  test('a holder learns that its key is gone, long before a renewal', async () => {
    const db = await connect(kind);
    const keys = ['deleted', 'replaced', 'expired'].map((name) => at(`lock:${name}`));
    const locks = await Promise.all(keys.map((key) => db.lock(key, { ttlMs: HOUR_MS })));
    const lost = locks.map(({ signal }) => once(signal, 'abort'));
    await Promise.all([
      writer.delete(keys[0]!),
      writer.put(keys[1]!, ''),
      writer.touch(keys[2]!, { ttlMs: 500 }),
      ...lost,
    ]);
    for (const { signal } of locks) expect(signal.reason).toMatchObject({ code: 'VERSION_MISMATCH' });
  });

  test('keepTtl keeps the expiry, with the results and errors of a put', async () => {
    const db = await connect(kind);
    const [key, keepTtl] = [at('kept'), true];
    const created = await db.put(key, '0');
    expect(await db.get(key)).toStrictEqual({ value: expect.anything(), ...created });
    await db.touch(key, { ttlMs: HOUR_MS });
    const { expiresAtMs } = (await db.get(key))!;
    const write = { type: 'put', key, value: '2', keepTtl } as const;
    await db.put(key, '1', { keepTtl, ifVersion: created.version });
    expect(await db.txn({ writes: [write] })).toMatchObject({ writes: [{ expiresAtMs }] });
    await writer.batch([write], { atomic: false });
    await Promise.all([1, 2].map((by) => db.updateJson<number>(key, (value) => value! + by, { keepTtl })));
    const entry = (await db.get(key))!;
    expect([text(entry.value), entry.expiresAtMs]).toEqual(['5', expiresAtMs]);

    const details = { current: entry.version };
    const put = (options: object) => expect(db.put(key, 'x', { keepTtl, ...options })).rejects;
    await put({ ifAbsent: true }).toThrow('mutually exclusive');
    await put({ ifVersion: created.version }).toMatchObject({ code: 'VERSION_MISMATCH', details });
    await put({ ttlMs: 1 }).toThrow('mutually exclusive');
    await put({ keepTtl: 'no' }).toThrow('true or false');
    await put({ keepTtl: undefined, KEEPTTL: true }).toThrow('Did you mean keepTtl');
  });

  test('a watch has the writes of every kind that follow its call, although it is read later', async () => {
    const db = await connect(kind);
    for (const [name, write] of Object.entries({
      put: (key) => db.put(key, ''),
      increment: (key) => db.increment(key),
      transact: (key) => db.transact((tx) => tx.put(key, '')),
      lock: (key) => db.tryLock(key).then((lock) => lock.release()),
    })) {
      const watch = db.watch({ key: at(`late ${name}`) });
      await write(at(`late ${name}`));
      expect((await read(watch, 1)).changes[0], name).toMatchObject({ kind: 'put' });
    }
  });

  test('a live map follows puts, deletes and expiries', async () => {
    const db = await connect(kind);
    await db.put(at('m:a'), '1');
    const onChange = vi.fn();
    const map = await db.liveMap({ prefix: at('m:'), onChange });
    expect([...map]).toEqual([[at('m:a'), await db.get(at('m:a'))]]);
    await db.put(at('m:b'), '2', { ttlMs: 1 });
    await db.put(at('m:c'), '3');
    await db.delete(at('m:a'));
    await vi.waitFor(() => expect([...map.keys()]).toEqual([at('m:c')]), POLL);
    expect(onChange).toHaveBeenCalled();
  });
});

test('the Node client opens more connections when one has no streams left', async () => {
  const db = await connect('node');
  const feeds = Array.from({ length: 300 }, () => db.watch({ key: '{t}many' }));
  await Promise.all(feeds.map(nextBatch));
  await db.put('{t}many', 'x');
  const results = await Promise.all(feeds.map((feed) => read(feed, 1)));
  expect(new Set(results.map(({ changes }) => text(changes[0]!.value)))).toEqual(new Set(['x']));
});

test('the fenced write of a holder that was paused beyond its TTL is rejected', async () => {
  const key = '{t}fenced';
  const script = fileURLToPath(new URL('lock-holder.mjs', import.meta.url));
  const holder = spawn(process.execPath, [script, cluster.endpoints.join(), key], {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  const exited = once(holder, 'exit');
  onTestFinished(() => void holder.kill('SIGKILL'));
  const lines = createInterface({ input: holder.stdout })[Symbol.asyncIterator]();
  const token = JSON.parse((await lines.next()).value);
  holder.kill('SIGSTOP');

  const lock = await writer.lock(key, { ttlMs: HOUR_MS });
  expect(compareVersions(lock.token, token)).toBeGreaterThan(0);
  holder.stdin.write('\n');
  holder.kill('SIGCONT');
  expect(JSON.parse((await lines.next()).value)).toEqual({ isLost: true, ok: false });
  expect(await exited).toEqual([0, null]);
  expect(await writer.getMany([key, `${key}:data`])).toMatchObject([{ version: lock.token }, undefined]);
});

test('watches survive the loss of their node and leader without a gap or a repeat', async () => {
  const key = '{t}failover';
  await writer.increment(key);
  const views = writer.watchCluster();
  const view = (await views.next()).value;
  await views.return?.();
  const shard = (await loadKeyHasher()).shardOf(new TextEncoder().encode(key), view.shardCount);
  const leader = view.stores[view.shardLeaders[shard]];
  // The web client's only endpoint is a load balancer, which then moves to another node.
  const balancer = await FaultProxy.open();
  onTestFinished(() => balancer.close());
  balancer.target = leader.address;
  const clients = [await connect('node'), await connect('web', [balancer.address])];
  const feeds = clients.map((db) => db.watch({ key }));
  await Promise.all(feeds.map(nextBatch));

  await writer.increment(key);
  await cluster.kill(leader.nodeId);
  balancer.target = cluster.endpoints.find((address) => address !== leader.address)!;
  await writer.increment(key);
  await writer.increment(key);
  for (const feed of feeds) {
    const { changes } = await readUntil(feed, (_, all) => text(all.at(-1)?.value) === '4');
    expect(changes.map(({ value }) => text(value))).toEqual(['2', '3', '4']);
  }
});

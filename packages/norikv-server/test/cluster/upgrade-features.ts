// What clients see of transactions, watches and expiries during a rolling upgrade, and after it.
import { type Change, NoriClient, type WatchBatch } from 'norikv-client';
import { NoriClient as WebClient } from 'norikv-client/web';
import { expect } from 'vitest';
import type { ReleasedClient } from './released-build.js';
import type { ServerCluster } from './server-cluster.js';

const HOUR_MS = 3_600_000;
/** Enough keys to have leaders on every node. */
const EXPIRING = Array.from({ length: 12 }, (_, i) => `expiring/${i}`);
const COUNTERS = Array.from({ length: 6 }, (_, i) => `counter/${i}`);
const ACCOUNTS = Array.from({ length: 12 }, (_, i) => `account/${i}`);
const INCREMENTS = 20;

const text = (bytes: Uint8Array | undefined): string => Buffer.from(bytes ?? []).toString();
const range = (from: number, count: number): number[] => Array.from({ length: count }, (_, i) => from + i);

export class UpgradeFeatures {
  /** Used beside the released client. This build's needs an upgraded node. */
  client!: NoriClient;
  readonly #cluster: ServerCluster;
  readonly #released: ReleasedClient;
  readonly #createdAtMs = Date.now();

  constructor(cluster: ServerCluster, released: ReleasedClient) {
    this.#cluster = cluster;
    this.#released = released;
  }

  async putExpiring(): Promise<void> {
    await Promise.all(EXPIRING.map((key) => this.#released.put(key, key, { ttlMs: HOUR_MS })));
  }

  /** Reads with both clients, and through every node. */
  async expectExpiring(): Promise<void> {
    for (const client of [this.#released, this.client]) {
      const entries = [...(await client.getMany(EXPIRING)), ...(await Promise.all(EXPIRING.map((k) => client.get(k))))];
      expect(entries.map((entry) => text(entry?.value))).toEqual([...EXPIRING, ...EXPIRING]);
      for (const { expiresAtMs } of entries.map((entry) => entry!)) {
        expect(expiresAtMs! - HOUR_MS).toBeGreaterThanOrEqual(this.#createdAtMs);
        expect(expiresAtMs! - HOUR_MS).toBeLessThanOrEqual(Date.now());
      }
    }
    for (const number of this.#cluster.numbers) {
      const get = async (key: string) => (await fetch(`${this.#cluster.http(number)}/kv/${key}`)).text();
      await expect.poll(() => Promise.all(EXPIRING.map(get)), { timeout: 60_000 }).toEqual(EXPIRING);
    }
  }

  /** Keys-only scans, counts and prefix deletes work through every upgraded node. */
  async expectKeyRanges(upgraded: number): Promise<void> {
    const prefix = 'range/';
    const keys = range(10, 12).map((i) => new TextEncoder().encode(`${prefix}${i}`));
    for (const number of range(1, upgraded)) {
      const web = await WebClient.connect({ endpoints: `http://${this.#cluster.rpc(number)}`, timeoutMs: 60_000 });
      await Promise.all(keys.map((key) => this.client.put(key, key)));
      const found: unknown[] = [];
      for await (const entry of web.scan({ prefix, keysOnly: true })) found.push(entry);
      expect(found).toStrictEqual(keys.map((key) => ({ key })));
      const counts = [await web.count({ prefix }), await this.client.count({ prefix }), await web.deletePrefix(prefix)];
      expect(counts).toEqual(counts.map(() => keys.length));
      await web.close();
    }
  }

  /** Increments all counters concurrently, while the released client writes other keys. @param round from 0 */
  async count(round: number): Promise<void> {
    const expected = range(round * INCREMENTS + 1, INCREMENTS);
    const increments = COUNTERS.map(async (key) => {
      const values = await Promise.all(expected.map(() => this.client.increment(key)));
      expect(values.sort((a, b) => a - b)).toEqual(expected);
      expect(text((await this.#released.get(key))?.value)).toBe(String(expected.at(-1)));
    });
    const puts = COUNTERS.map(async (key) => {
      for (const value of expected) await this.#released.put(`plain ${key}`, String(value));
    });
    await Promise.all([...increments, ...puts]);
  }

  /**
   * Both clients transfer between groups under one lock, so that either build coordinates, takes part and queues
   * waiters. Then each sees the expiry events of the other's keys.
   */
  async transferAndExpire(): Promise<void> {
    const clients = [this.client, this.#released as NoriClient];
    const balances = async (client) =>
      (await client.txn({ reads: ACCOUNTS })).reads.map((entry) => Number(text(entry?.value)));
    const before = await balances(this.client);
    const transfers = clients.map(async (client) => {
      await using lock = await client.lock('bank', { ttlMs: 60_000 });
      for (const to of ACCOUNTS.slice(1)) {
        const writes = [
          { type: 'increment', key: ACCOUNTS[0], by: -1 },
          { type: 'increment', key: to, by: 1 },
        ];
        expect((await client.txn({ checks: [lock.check], writes })).ok).toBe(true);
      }
    });
    await Promise.all(transfers);
    const after = before.map((balance, at) => balance + clients.length * (at === 0 ? 1 - ACCOUNTS.length : 1));
    for (const client of clients) expect(await balances(client)).toEqual(after);

    const expiries = clients.map(async (client, at) => {
      const prefix = `brief ${at}/`;
      const keys = ACCOUNTS.map((key) => prefix + key);
      // The released client must ask for expiries, and gives them a kind of their own.
      const watch = client.watch(client instanceof NoriClient ? { prefix } : { prefix, expiries: true });
      await watch.next();
      await Promise.all(keys.map((key) => clients[1 - at].put(key, '', { ttlMs: 1 })));
      const expired = [];
      for await (const { changes } of watch) {
        expired.push(
          ...changes.filter((change) => change.expired || change.kind === 'expire').map(({ key }) => text(key)),
        );
        if (expired.length >= keys.length) break;
      }
      expect(expired.sort()).toEqual(keys.sort());
    });
    await Promise.all(expiries);
  }

  /** A watch of all keys delivers what a scan finds, and then exactly the writes of a round of {@link count}. */
  async expectWatched(round: number): Promise<void> {
    const describe = ({ key, value, version, expiresAtMs }: Omit<Change, 'kind'>) =>
      [text(key), text(value), version.term, version.index, expiresAtMs].join();
    const scanned: string[] = [];
    for await (const entry of this.client.scan({ withExpiry: true })) scanned.push(describe(entry));
    const batches = this.client.watch({ initial: true })[Symbol.asyncIterator]();
    const next = async (): Promise<WatchBatch> => (await batches.next()).value!;
    const initial = new Set<string>();
    for (let batch: WatchBatch | undefined; batch?.cursor === undefined;) {
      batch = await next();
      for (const change of batch.changes) initial.add(describe(change));
    }
    expect(initial).toEqual(new Set(scanned));

    await this.count(round);
    const keys = COUNTERS.flatMap((key) => [key, `plain ${key}`]);
    // A key's deletion follows all its other changes.
    await Promise.all(keys.map((key) => this.client.delete(key)));
    const seen = new Map<string, string[]>();
    for (let deleted = 0; deleted < keys.length;) {
      for (const { kind, key, value } of (await next()).changes) {
        seen.set(text(key), [...(seen.get(text(key)) ?? []), kind === 'put' ? text(value) : kind]);
        if (kind === 'delete') deleted++;
      }
    }
    await batches.return?.();
    const values = [...range(round * INCREMENTS + 1, INCREMENTS).map(String), 'delete'];
    expect(seen).toEqual(new Map(keys.map((key) => [key, values])));
  }
}

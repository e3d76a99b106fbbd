// Scans on clusters of real processes: every node returns the keys of all groups, merged in order.

import { sleep } from 'nori-testkit';
import type { NoriClient, ScanOptions } from 'norikv-client';
import { beforeEach, describe, expect, test } from 'vitest';
import type { NodeProcess } from '../node-process.js';
import { MANY_GROUPS, NO_BALLAST, ServerCluster, SPREAD } from './server-cluster.js';

let cluster: ServerCluster;
let nodes: NodeProcess[];

const launch = async (count: number): Promise<void> => {
  cluster = await ServerCluster.start({ nodes: count, plain: true, args: [...NO_BALLAST, ...MANY_GROUPS, ...SPREAD] });
  nodes = cluster.running;
};

const connect = (...through: readonly number[]): Promise<NoriClient> =>
  cluster.client({ endpoints: through.map((number) => cluster.rpc(number)) });

const text = (bytes: Uint8Array): string => new TextDecoder().decode(bytes);

const scan = async (client: NoriClient, options: ScanOptions = {}): Promise<[string, string][]> => {
  const found: [string, string][] = [];
  for await (const { key, value } of client.scan({ timeoutMs: 30_000, ...options }))
    found.push([text(key), text(value)]);
  return found;
};

/** One page from one node, through the unary call. */
const page = async (number: number, request: Record<string, unknown>) => {
  const response = await fetch(`http://${nodes[number - 1]!.rpc}/norikv.v1.Kv/Scan`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(request),
  });
  return {
    status: response.status,
    body: (await response.json()) as { entries?: { key: string; value?: string }[]; nextToken?: string; code?: string },
  };
};

/** The keys and page sizes of a whole scan through one node. */
const pages = async (
  number: number,
  request: Record<string, unknown>,
): Promise<{ keys: string[]; sizes: number[] }> => {
  const keys: string[] = [];
  const sizes: number[] = [];
  let token: string | undefined;
  do {
    const { status, body } = await page(number, token === undefined ? request : { ...request, token });
    expect(status, JSON.stringify(body)).toBe(200);
    const entries = body.entries ?? [];
    keys.push(...entries.map(({ key }) => Buffer.from(key, 'base64').toString()));
    sizes.push(entries.length);
    token = body.nextToken;
  } while (token !== undefined && token !== '');
  return { keys, sizes };
};

const withRetries = async <T>(call: () => Promise<T>): Promise<T> => {
  for (let attempt = 1; ; attempt++) {
    try {
      return await call();
    } catch (error) {
      if (attempt === 20) throw error;
      await sleep(500);
    }
  }
};

const fill = async (client: NoriClient, model: Map<string, string>, prefix: string, count: number): Promise<void> => {
  const keys = Array.from({ length: count }, (_, i) => `${prefix}${String((i * 7919) % 10_000).padStart(5, '0')}`);
  for (let i = 0; i < count; i += 50) {
    await Promise.all(
      keys.slice(i, i + 50).map((key, j) => {
        const value = `${key} ${'x'.repeat((i + j) % 40 === 0 ? 5_000 : 20)}`;
        model.set(key, value);
        return withRetries(() => client.put(key, value, { timeoutMs: 20_000 }));
      }),
    );
  }
};

const rowsOf = (model: ReadonlyMap<string, string>, keep: (key: string) => boolean = () => true): [string, string][] =>
  [...model].filter(([key]) => keep(key)).sort(([a], [b]) => (a < b ? -1 : 1));

describe('a cluster of three nodes', { timeout: 180_000 }, () => {
  beforeEach(() => launch(3), 60_000);

  test('returns every key in order through any node, also when some groups were never written to', async () => {
    for (const number of [1, 2, 3]) expect((await pages(number, {})).keys, `empty, n${number}`).toEqual([]);
    expect((await (await fetch(`${nodes[0]!.http}/health`)).json()) as object).toMatchObject({ activeShards: 0 });
    const client = await connect(1, 2, 3);
    const model = new Map<string, string>();
    await fill(client, model, 'few:', 5);
    for (const number of [1, 2, 3]) {
      expect((await pages(number, {})).keys).toEqual(rowsOf(model).map(([key]) => key));
    }
    await fill(client, model, 'a:', 300);
    await fill(client, model, 'b:', 300);
    for (let i = 0; i < 20; i++) {
      model.set(`{t}${i}`, `${i}`);
      await client.put(`{t}${i}`, `${i}`);
    }
    const all = rowsOf(model).map(([key]) => key);
    for (const number of [1, 2, 3]) {
      for (const consistency of ['CONSISTENCY_LEASE', 'CONSISTENCY_LINEARIZABLE']) {
        const forward = await pages(number, { consistency, limit: 200 });
        expect(forward.keys, `${consistency}, n${number}`).toEqual(all);
        expect(Math.max(...forward.sizes)).toBeLessThanOrEqual(200);
        expect((await pages(number, { consistency, reverse: true, limit: 70 })).keys).toEqual([...all].reverse());
      }
      expect((await pages(number, { limit: 10 })).sizes.slice(0, -1).every((size) => size === 10)).toBe(true);
    }
    expect(await scan(client)).toEqual(rowsOf(model));
    expect(await scan(client, { prefix: 'b:', limit: 17 })).toEqual(
      rowsOf(model, (key) => key.startsWith('b:')).slice(0, 17),
    );
    expect(await scan(client, { gt: 'a:05000', lte: 'b:00500', reverse: true })).toEqual(
      rowsOf(model, (key) => key > 'a:05000' && key <= 'b:00500').reverse(),
    );
    expect(await scan(client, { prefix: '{t}' })).toEqual(rowsOf(model, (key) => key.startsWith('{t}')));
    await Promise.all(['a:00000', 'b:07919'].map((key) => client.delete(key)));
    for (const key of ['a:00000', 'b:07919']) model.delete(key);
    expect(await scan(client)).toEqual(rowsOf(model));
    // Only leaders can meet this staleness bound.
    expect(await scan(client, { consistency: 'stale_ok', maxStalenessMs: 1 })).toEqual(rowsOf(model));
    const stale = await scan(client, { consistency: 'stale_ok' });
    expect(stale.length).toBeGreaterThan(500);
    expect(stale.map(([key]) => key)).toEqual(stale.map(([key]) => key).sort());
  });

  test('returns values of 1 MiB', async () => {
    const client = await connect(1, 2, 3);
    const model = new Map<string, string>();
    for (let i = 0; i < 8; i++) model.set(`big ${i}`, String(i).repeat(i % 3 === 0 ? 1024 * 1024 : 300_000));
    for (const [key, value] of model) await withRetries(() => client.put(key, value, { timeoutMs: 20_000 }));
    const sizesOf = (rows: [string, string][]) => rows.map(([key, value]) => `${key} ${value[0]} ${value.length}`);
    expect(sizesOf(await scan(client))).toEqual(sizesOf(rowsOf(model)));
    for (const number of [1, 2, 3]) {
      expect((await pages(number, { reverse: true })).keys).toEqual(
        rowsOf(model)
          .map(([key]) => key)
          .reverse(),
      );
    }
  });

  test('keeps scanning while one node is paused or killed', async () => {
    const client = await connect(1, 3);
    const model = new Map<string, string>();
    await fill(client, model, 'k:', 200);
    nodes[1]!.signal('SIGSTOP');
    expect(await withRetries(() => scan(client))).toEqual(rowsOf(model));
    await nodes[1]!.kill();
    await fill(client, model, 'later:', 50);
    expect(await withRetries(() => scan(client))).toEqual(rowsOf(model));
    for (const number of [1, 3]) expect((await pages(number, {})).keys).toEqual(rowsOf(model).map(([key]) => key));
    // Without a quorum, a consistent scan fails within its timeout, and a stale scan still returns the local keys.
    await nodes[2]!.kill();
    const { status, body } = await page(1, {});
    expect(status, JSON.stringify(body)).toBe(503);
    const stale = await pages(1, { consistency: 'CONSISTENCY_STALE_OK' });
    expect(stale.keys.length).toBeGreaterThan(200);
    const started = await fetch(`http://${nodes[0]!.rpc}/norikv.v1.Kv/Scan`, {
      method: 'POST',
      headers: { 'content-type': 'application/json', 'connect-timeout-ms': '300' },
      body: '{}',
    });
    expect(((await started.json()) as { code: string }).code).toBe('deadline_exceeded');
  });
});

describe('a cluster of five nodes with three replicas per group', { timeout: 240_000 }, () => {
  beforeEach(() => launch(5), 120_000);

  test('returns every key in order through any node', async () => {
    const client = await connect(1, 2, 3, 4, 5);
    const model = new Map<string, string>();
    await fill(client, model, 'k:', 300);
    const all = rowsOf(model).map(([key]) => key);
    for (const number of [1, 2, 3, 4, 5]) {
      expect((await pages(number, { limit: 150 })).keys, `n${number}`).toEqual(all);
      expect((await pages(number, { reverse: true })).keys, `n${number}`).toEqual([...all].reverse());
      await withRetries(async () => {
        expect((await pages(number, { consistency: 'CONSISTENCY_STALE_OK' })).keys, `n${number}`).toEqual(all);
      });
    }
    // A node without a replica of the key's group must not report the key as absent, even to a stale read.
    for (const node of nodes) {
      for (const key of all.slice(0, 40)) {
        const { status } = await fetch(`${node.http}/kv/${encodeURIComponent(key)}?consistency=stale_ok`);
        expect(status, key).not.toBe(404);
      }
    }
    await nodes[4]!.kill();
    expect(await withRetries(() => scan(client))).toEqual(rowsOf(model));
  });
});

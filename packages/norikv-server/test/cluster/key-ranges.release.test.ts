// Keys-only scans, counts and prefix deletes on real clusters, through both clients, REST and the CLI.
import { NoriClient, type ScanKey } from 'norikv-client';
import { NoriClient as WebClient } from 'norikv-client/web';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { startTestCluster, type TestCluster } from '../../src/testing.js';
import { norikv } from '../cli/norikv.js';

const timeoutMs = 60_000;
const bytes = (latin1: string): Uint8Array => new Uint8Array(Buffer.from(latin1, 'latin1'));
const text = (key: Uint8Array): string => Buffer.from(key).toString('latin1');

let cluster: TestCluster;
let db: NoriClient;
let web: WebClient;
beforeAll(async () => {
  cluster = await startTestCluster({ replicationGroups: 6, leaderPlacement: 'spread' });
  db = await NoriClient.connect({ ...cluster.clientOptions, timeoutMs });
  web = await WebClient.connect({ endpoints: `http://${cluster.endpoints[0]}`, timeoutMs });
});
afterAll(async () => {
  await Promise.all([db?.close(), web?.close()]);
  await cluster?.close();
});

/** @returns the keys, in order */
const fill = async (prefix: string, count: number): Promise<string[]> => {
  const keys = Array.from({ length: count }, (_, i) => `${prefix}${i}`).sort();
  for (let at = 0; at < count; at += 1000) {
    await Promise.all(keys.slice(at, at + 1000).map((key) => db.put(bytes(key), 'value')));
  }
  return keys;
};

const collect = async (scan: AsyncIterable<ScanKey>): Promise<ScanKey[]> => {
  const entries: ScanKey[] = [];
  for await (const entry of scan) entries.push(entry);
  return entries;
};

interface Ranges {
  list(prefix: string): Promise<string[]>;
  count(prefix: string): Promise<number>;
  deletePrefix(prefix: string): Promise<number>;
}

const sdk = (client: () => Pick<WebClient, 'scan' | 'count' | 'deletePrefix'>): Ranges => ({
  list: async (prefix) =>
    (await collect(client().scan({ ...(prefix && { prefix: bytes(prefix) }), keysOnly: true }))).map(({ key }) =>
      text(key),
    ),
  count: (prefix) => client().count({ prefix: bytes(prefix) }),
  deletePrefix: (prefix) => client().deletePrefix(bytes(prefix)),
});

const rest = async (method: string, prefix: string, more = ''): Promise<string> => {
  const response = await fetch(`${cluster.httpEndpoints[0]}/kv/?${prefix && `prefix=${escape(prefix)}`}${more}`, {
    method,
  });
  const body = await response.text();
  expect(response.status, body).toBe(200);
  return body;
};

const WAYS: Readonly<Record<string, Ranges>> = {
  node: sdk(() => db),
  web: sdk(() => web),
  rest: {
    list: async (prefix) =>
      unescape(await rest('GET', prefix, '&keys_only=true&format=text'))
        .split('\n')
        .slice(0, -1),
    count: async (prefix) => JSON.parse(await rest('GET', prefix, '&count=true')).count,
    deletePrefix: async (prefix) => JSON.parse(await rest('DELETE', prefix)).deleted,
  },
};

describe.each(Object.entries(WAYS))('%s', (_name, way) => {
  test.each([
    ['a:', ['a', 'a;']],
    ['{tag}:', ['{tag}', '{tag};']],
    ['{ta', ['{t}a']],
    ['b\xff', ['b\xfe\xff', 'c']],
    ['\xff\xff', ['\xff', '\xff\xfe']],
  ])('lists, counts and deletes exactly the prefix %j', async (prefix, neighbours) => {
    const keys = [prefix, ...(await fill(prefix, 20)), `${prefix}\xff}`];
    for (const key of [prefix, keys.at(-1)!, ...neighbours]) await db.put(bytes(key), '');
    expect(await way.list(prefix)).toEqual(keys);
    expect(await way.count(prefix)).toBe(keys.length);
    expect(await way.deletePrefix(prefix)).toBe(keys.length);
    expect(await way.list('')).toEqual(neighbours);
    expect(await db.deletePrefix('', { all: true })).toBe(neighbours.length);
  });

  test('concurrent prefix deletes count each key once', async () => {
    await fill('twice:', 300);
    const [first, second] = await Promise.all([way.deletePrefix('twice:'), way.deletePrefix('twice:')]);
    expect(first + second).toBe(300);
  });
});

test('counts and keys-only scans span pages, obey bounds and report expiry', async () => {
  const keys = await fill('many:', 10_500);
  expect(await WAYS.node!.list('many:')).toEqual(keys);
  for (const way of Object.values(WAYS)) expect(await way.count('many:')).toBe(keys.length);
  expect(await db.count({ gt: keys[9], lte: keys[99], consistency: 'linearizable' })).toBe(90);
  await db.put('many:z', '', { ttlMs: 3_600_000 });
  expect(
    await collect(db.scan({ prefix: 'many:', keysOnly: true, withExpiry: true, reverse: true, limit: 2 })),
  ).toStrictEqual([
    { key: bytes('many:z'), expiresAtMs: (await db.get('many:z'))!.expiresAtMs },
    { key: bytes(keys.at(-1)!) },
  ]);
});

test('the protocol sends neither values nor versions', async () => {
  await fill('wire:', 1);
  const scan = async (request: object): Promise<unknown> => {
    const body = JSON.stringify({ prefix: btoa('wire:'), ...request });
    const headers = { 'content-type': 'application/json' };
    return (await fetch(`http://${cluster.endpoints[0]}/norikv.v1.Kv/Scan`, { method: 'POST', headers, body })).json();
  };
  expect(await scan({ keysOnly: true })).toEqual({ entries: [{ key: btoa('wire:0') }] });
  expect(await scan({ countOnly: true })).toEqual({ count: '1' });
});

test('the CLI lists, counts and deletes', async () => {
  await fill('cli:', 3);
  const run = async (...args: string[]): Promise<string> =>
    (await norikv([...args, '--prefix', 'cli:', '--endpoints', cluster.endpoints.join()])).text;
  expect(await run('scan', '--keys-only')).toBe('cli:0\ncli:1\ncli:2\n');
  expect(JSON.parse(await run('scan', '--keys-only', '-o', 'json'))[0]).toEqual({
    key: 'cli:0',
    version: (await db.get('cli:0'))!.version,
  });
  expect(await run('scan', '--count', '--reverse')).toBe('3\n');
  expect(await run('scan', '--count', '--limit', '2')).toBe('2\n');
  expect(await run('delete')).toBe('OK 3 deleted\n');
});

test.each(['node', 'rest'])('%s: a killed leader changes neither the count nor what a watcher sees', async (name) => {
  const prefix = `killed ${name}:`;
  // A step removes up to 1,000 keys of each group, and the kill must come before the last one.
  const keys = await fill(prefix, 30_000);
  const { shardLeaders, stores } = (await db.watchCluster().next()).value!;
  // REST goes through the first node.
  const leader: string = shardLeaders.map((at: number) => stores[at]?.nodeId).find((id?: string) => id && id !== 'n1');
  const seen: string[] = [];
  let deleting: Promise<number> | undefined;
  let isDone = false;
  for await (const { changes } of db.watch({ prefix })) {
    deleting ??= WAYS[name]!.deletePrefix(prefix).finally(() => (isDone = true));
    if (seen.length === 0 && changes.length > 0) {
      await cluster.kill(leader);
      expect(isDone).toBe(false);
    }
    seen.push(...changes.map(({ kind, key }) => `${kind} ${text(key)}`));
    if (seen.length >= keys.length) break;
  }
  expect(await deleting).toBe(keys.length);
  expect(seen.sort()).toEqual(keys.map((key) => `delete ${key}`));
  expect(await db.count({ prefix })).toBe(0);
  await cluster.restart(leader);
});

test('a prefix that is only partly writable is denied before anything is deleted', async () => {
  const secure = await startTestCluster({ nodes: 1, secure: true });
  onTestFinished(() => secure.close());
  const env = { NORIKV_CERTS_DIR: secure.certsDir!, NORIKV_TOKEN: secure.rootToken! };
  const add = ['user', 'add', 'app', '--read', 'shop:', '--write', 'shop:cart:', '-o', 'json'];
  const { token } = JSON.parse((await norikv([...add, '--endpoints', secure.endpoints.join()], { env })).text);
  const app = await NoriClient.connect({ ...secure.clientOptions, token });
  onTestFinished(() => app.close());
  for (const key of ['shop:cart:1', 'shop:item:1']) await secure.client.put(key, '');
  await expect(app.deletePrefix('shop:')).rejects.toMatchObject({ code: 'PERMISSION_DENIED', details: { deleted: 0 } });
  await expect(app.count()).rejects.toMatchObject({ code: 'PERMISSION_DENIED' });
  expect(await app.count({ prefix: 'shop:' })).toBe(2);
  expect(await app.deletePrefix('shop:cart:')).toBe(1);
});

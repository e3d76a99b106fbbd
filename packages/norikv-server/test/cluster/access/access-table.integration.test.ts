// Every transport, operation and credential, on the leader and on a forwarding node of a cluster with TLS. The rows
// come from the service descriptors and routes.ts, so a new method or route fails until operations.ts classifies it.
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { DescService, MessageInitShape } from '@bufbuild/protobuf';
import { Code, createClient } from '@connectrpc/connect';
import { systemClock } from 'nori-io';
import { inlineExecutor } from 'nori-lsm';
import { freePorts } from 'nori-testkit';
import * as protocol from 'norikv-protocol';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import * as routes from '../../../src/adapters/http/routes.js';
import { initCaDirectory, writeNodeDirectory } from '../../../src/adapters/pki/ca-directory.js';
import { generateToken } from '../../../src/adapters/users/tokens.js';
import { type RunningNode, startNode } from '../../../src/node.js';
import { testConfig } from '../../../src/testing/test-config.js';
import { createdDisk } from '../created-disk.js';
import { CREDENTIALS, type Credential, expectedResult, HTTP_SAMPLES, RPC_SAMPLES, type Sample } from './operations.js';
import { PortClient, RPC_TRANSPORTS } from './transports.js';

const { Kv, Users } = protocol;
const GRPC = RPC_TRANSPORTS[0]!;
const WAIT = { timeout: 30_000, interval: 50 };
/** All nodes share this event loop, so a larger burst of requests would delay their heartbeats. */
const BURST_MAX = 100;
const ATTEMPTS_MAX = 5;
const utf8 = (text: string) => new TextEncoder().encode(text);

const SERVICES = (Object.values(protocol) as DescService[]).filter((exported) => exported?.kind === 'service');
const PEER_SERVICES = SERVICES.filter(({ typeName }) => typeName.startsWith('peer.'));
const METHODS = SERVICES.filter((service) => !PEER_SERVICES.includes(service)).flatMap(({ typeName, methods }) =>
  methods.map((method) => ({ name: `${typeName}/${method.name}`, method })),
);

const { KEYS_ROUTE, KEY_ROUTE, TXN_ROUTES, WATCH_ROUTE, NODE_ROUTES, EVENTS_ROUTE } = routes;
const ROUTES = Object.entries({
  '/kv/': KEYS_ROUTE,
  '/kv/{key}': KEY_ROUTE,
  ...TXN_ROUTES,
  '/watch': WATCH_ROUTE,
  ...NODE_ROUTES,
  '/ws/events': EVENTS_ROUTE,
}).flatMap(([path, methods]) => Object.keys(methods).map((method) => ({ name: `${method} ${path}`, method, path })));

interface Ports {
  readonly rpc: PortClient;
  readonly http: PortClient;
}

const log: string[] = [];
const nodes: RunningNode[] = [];
const clients: PortClient[] = [];
const tokens: Partial<Record<Credential, string>> = { malformed: 'wrong', unknown: generateToken().text };
const places = {} as Record<'leader' | 'forwarding node', { readonly tls: Ports; readonly plaintext: Ports }>;
let dir: string;
let lastKey = 0;

const asRoot = () => ({ headers: { authorization: `Bearer ${tokens.root}` } });

const changeUser = async (
  name: string,
  change: MessageInitShape<typeof protocol.ChangeUserRequestSchema>['change'],
) => {
  const users = createClient(Users, places.leader.tls.rpc.transport(GRPC));
  const { revision: expectedRevision } = await vi.waitFor(() => users.listUsers({}, asRoot()), WAIT);
  const request = { expectedRevision, changeId: expectedRevision + 1n, name, change: change! };
  return (await vi.waitFor(() => users.changeUser(request, asRoot()), WAIT)).revision;
};

const addUser = async (name: string, permissions: MessageInitShape<typeof protocol.PermissionsSchema>) => {
  const { text, id, hash } = generateToken();
  await changeUser(name, { case: 'add', value: { permissions, tokens: [{ id, sha256: Buffer.from(hash, 'hex') }] } });
  return text;
};

const grant = (prefix: string, write: boolean) => ({ grants: [{ prefix: utf8(prefix), write }] });

/** Three nodes in this process. One Raft group has all keys, so one node is the leader of every request. */
beforeAll(async () => {
  dir = await mkdtemp(join(tmpdir(), 'norikv-test-'));
  const { ca, rootToken } = await initCaDirectory(dir);
  tokens.root = tokens.plaintext = rootToken;
  const free = [...(await freePorts(12))];
  const ports = [0, 1, 2].map(() => ({ rpc: free.pop()!, http: free.pop()!, peer: free.pop()!, gossip: free.pop()! }));
  const certsDirs: string[] = [];
  for (const nodeId of ['n1', 'n2', 'n3']) certsDirs.push(await writeNodeDirectory(dir, nodeId));
  const write = (fields: object, message: string) => void log.push(`${message} ${JSON.stringify(fields)}`);
  const logger = { debug: write, info: write, warn: write, error: write };
  await Promise.all(
    certsDirs.map(async (certsDir, index) => {
      const config = { ...testConfig(ports, index, `n${index + 1}`, '/data', certsDir), replicationGroups: 1 };
      const fs = await createdDisk(config);
      nodes.push(await startNode(config, { logger, fs, executor: inlineExecutor(fs, { clock: systemClock }) }));
    }),
  );
  const portsOf = ({ rpcAddress, httpAddress }: RunningNode, trusted: string | undefined): Ports => {
    const [rpc, http] = [new PortClient(rpcAddress, trusted), new PortClient(httpAddress, trusted)];
    clients.push(rpc, http);
    return { rpc, http };
  };
  const all = nodes.map((node) => ({
    nodeId: node.nodeId,
    tls: portsOf(node, ca.cert),
    plaintext: portsOf(node, undefined),
  }));
  // Leadership stays with the preferred leader, which is the first replica.
  const leaderId = await vi.waitFor(async () => {
    for (const { tls } of all) expect((await tls.http.fetch('GET', '/readyz', {}, undefined)).status).toBe(200);
    // The first write elects the leader.
    await all[0]!.tls.http.fetch('PUT', '/kv/first', {}, rootToken);
    const view = JSON.parse((await all[0]!.tls.http.fetch('GET', '/meta/cluster', {}, rootToken)).text);
    expect([view.shardLeaders[0], view.shardTerms[0] > 0]).toEqual([view.replicas[0], true]);
    return view.stores[view.shardLeaders[0] - 1].nodeId;
  }, WAIT);
  places.leader = all.find(({ nodeId }) => nodeId === leaderId)!;
  places['forwarding node'] = all.find(({ nodeId }) => nodeId !== leaderId)!;
  tokens.viewer = await addUser('viewer', {});
  tokens.stranger = await addUser('stranger', grant('other:', true));
  tokens.reader = await addUser('reader', grant('shop:', false));
  tokens.writer = await addUser('writer', grant('shop:', true));
  tokens.admin = await addUser('admin', { admin: true });
  tokens.dropped = await addUser('dropped', { admin: true });
  const revision = await changeUser('dropped', { case: 'dropToken', value: tokens.dropped.slice(4, 16) });
  await createClient(Users, places.leader.tls.rpc.transport(GRPC)).awaitUsers({ revision }, asRoot());
  for (const { tls } of all) {
    await vi.waitFor(
      async () => expect((await tls.http.fetch('GET', '/kv/shop:', {}, tokens.reader)).status).toBe(404),
      WAIT,
    );
  }
}, 90_000);

afterAll(async () => {
  for (const client of clients) client.close();
  await Promise.all(nodes.map((node) => node.stop('test')));
  await rm(dir, { recursive: true, force: true });
}, 30_000);

test('every method and route is classified', async () => {
  expect(Object.keys(RPC_SAMPLES).sort()).toEqual(METHODS.map(({ name }) => name).sort());
  expect(Object.keys(HTTP_SAMPLES).sort()).toEqual(ROUTES.map(({ name }) => name).sort());
  // A route in a new export must be added to `ROUTES`.
  expect(Object.keys(routes).filter((name) => /_ROUTES?$/.test(name))).toHaveLength(6);
});

test('the client port does not serve the calls between nodes', async () => {
  expect(PEER_SERVICES).toEqual(expect.arrayContaining([protocol.Relay, protocol.PlacementService]));
  for (const service of PEER_SERVICES) {
    const client = createClient(service, places.leader.tls.rpc.transport(GRPC));
    for (const { localName } of service.methods) {
      await expect(client[localName]({}, asRoot())).rejects.toMatchObject({ code: Code.Unimplemented });
    }
  }
});

interface Row {
  readonly name: string;
  readonly sample: Sample<unknown>;
  readonly send: (ports: Ports, key: string, token: string | undefined) => Promise<string>;
}

const rowsOf = <Request>(
  name: string,
  samples: readonly Sample<Request>[],
  send: (ports: Ports, request: Request, token: string | undefined, key: string) => Promise<string>,
): Row[] =>
  samples.map((sample) => ({
    name: `${name} ${sample.name ?? ''}`.trim(),
    sample,
    send: (ports, key, token) => send(ports, sample.request(key), token, key),
  }));

const batchAsRoot = async (operations: readonly object[]): Promise<{ readonly value?: string }[]> =>
  JSON.parse(
    (await places.leader.tls.http.fetch('POST', '/kv/', { body: JSON.stringify(operations) }, tokens.root)).text,
  );

describe.each(['leader', 'forwarding node'] as const)('on the %s', (place) => {
  /** Sends each row with each credential. Checks the results, and that only the allowed writes changed their keys. */
  const check = async (rows: readonly Row[]) => {
    const cells = rows.flatMap((row) =>
      CREDENTIALS.map((credential) => ({ ...row, credential, key: `shop:{${++lastKey}}` })),
    );
    await batchAsRoot(cells.map(({ key }) => ({ op: 'put', key, value: 'old' })));
    // A node that cannot confirm its users in time asks for a retry.
    const resultOf = async ({ send, credential, key }: (typeof cells)[number]) => {
      const ports = places[place][credential === 'plaintext' ? 'plaintext' : 'tls'];
      for (let attempt = 1; ; attempt++) {
        const result = await send(ports, key, tokens[credential]);
        if (attempt === ATTEMPTS_MAX || !['UNAVAILABLE', 'HTTP 503'].includes(result)) return result;
      }
    };
    const results: string[] = [];
    for (let at = 0; at < cells.length; at += BURST_MAX) {
      results.push(...(await Promise.all(cells.slice(at, at + BURST_MAX).map(resultOf))));
    }
    const after = await batchAsRoot(cells.map(({ key }) => ({ op: 'get', key })));
    const line = ({ name, credential }: (typeof cells)[number], result: string, isChanged: boolean) =>
      `${name} as ${credential}: ${result}${isChanged ? ', changed' : ''}`;
    expect(cells.map((cell, i) => line(cell, results[i]!, after[i]!.value !== 'old'))).toEqual(
      cells.map((cell) => {
        const result = expectedResult(cell.sample, cell.credential);
        return line(cell, result, result === 'OK' && cell.sample.writes === true);
      }),
    );
  };

  test.each(RPC_TRANSPORTS)('$name', (via) =>
    check(
      METHODS.filter(({ method }) => !(via.isHttp1 && method.methodKind === 'bidi_streaming')).flatMap(
        ({ name, method }) => {
          const isRedirected = via.isSdk && place !== 'leader' && method === Kv.method.pipeline;
          const samples = RPC_SAMPLES[name]!.map((sample) =>
            isRedirected && !sample.name!.includes('scan') ? { ...sample, result: 'NOT_LEADER' } : sample,
          );
          return rowsOf(name, samples, ({ rpc }, request, token) => rpc.call(via, method, request, token));
        },
      ),
    ),
  );

  test('REST', () =>
    check(
      ROUTES.filter(({ path }) => path !== '/ws/events').flatMap(({ name, method: listed, path }) =>
        (listed === 'GET' ? [listed, 'HEAD'] : [listed]).flatMap((method) =>
          rowsOf(`${method} ${path}`, HTTP_SAMPLES[name]!, ({ http }, request, token, key) =>
            http.request(method, path.replace('{key}', encodeURIComponent(key)), request, token),
          ),
        ),
      ),
    ));

  test.each(['header', 'subprotocol'])('WebSocket with the token in a %s', (where) =>
    check(
      rowsOf('/ws/events', HTTP_SAMPLES['GET /ws/events']!, ({ http }, request, token) =>
        http.subscribe('/ws/events', request, token, where === 'subprotocol'),
      ),
    ),
  );

  test("another user's idempotency key neither returns its outcome nor suppresses a write", async () => {
    const kv = createClient(Kv, places[place].tls.rpc.transport(GRPC));
    const clientId = new Uint8Array(16).fill(place.length);
    const put = (user: Credential, key: string, sequence: bigint) =>
      kv.put(
        { key: utf8(`${key}${place}`), value: utf8(user), identity: { clientId, sequence, floor: sequence } },
        { headers: { authorization: `Bearer ${tokens[user]}` } },
      );
    const first = await put('writer', 'shop:', 1n);
    expect((await put('stranger', 'other:', 1n)).version).not.toEqual(first.version);
    await put('stranger', 'other:', 1000n);
    expect((await put('writer', 'shop:', 1n)).version).toEqual(first.version);
    expect((await put('writer', 'shop:', 2n)).version).not.toEqual(first.version);
  });

  test("a scan with a foreign page token or crossed bounds returns no other user's keys", async () => {
    await batchAsRoot(['other:1', 'other:2', 'zoo:1', 'zoo:2'].map((key) => ({ op: 'put', key, value: '' })));
    const { http } = places[place].tls;
    const searches = ['prefix=shop:&after=zoo:', 'prefix=shop:&after=other:2&reverse=true', 'start=zoo:&end=other:3'];
    for (const search of [...searches, `${searches[2]}&reverse=true`]) {
      expect(await http.fetch('GET', '/kv/', { search: `?${search}` }, tokens.reader)).toEqual({
        status: 200,
        text: '{"entries":[]}\n',
      });
    }
  });
});

describe('views', () => {
  const send = async (token: string | undefined, method: string, path: string, body?: object) => {
    const { http } = places['forwarding node'].tls;
    const { status, text } = await http.fetch(method, path, { body: JSON.stringify(body) }, token);
    return `${status} ${text}`;
  };
  const open = async (token: string | undefined, kind: string): Promise<string> =>
    JSON.parse((await send(token, 'POST', `/view?kind=${kind}`)).slice(4)).view;
  const applied = (revision: bigint) =>
    createClient(Users, places.leader.tls.rpc.transport(GRPC)).awaitUsers({ revision }, asRoot());

  test('a snapshot serves only its user, with the grants that the user has at each read', async () => {
    await batchAsRoot([{ op: 'put', key: 'audit:1', value: 'one' }]);
    await applied(await changeUser('viewer', { case: 'grant', value: grant('audit:', false) }));
    const view = await open(tokens.viewer, 'snapshot');
    const [get, scan] = [`/kv/audit:1?view=${view}`, `/kv/?prefix=audit:&view=${view}`];
    for (const [method, path] of [
      ['GET', get],
      ['GET', scan],
      ['DELETE', `/view?view=${view}`],
    ]) {
      expect(await send(tokens.admin, method, path)).toMatch(/^403 .*another user/);
    }
    for (const path of [get, scan]) expect(await send(tokens.viewer, 'GET', path)).toMatch(/^200 .*one/s);
    expect(await send(tokens.viewer, 'GET', `/kv/first?view=${view}`)).toMatch(/^403 .*read this key/);
    await applied(await changeUser('viewer', { case: 'revoke', value: grant('audit:', false) }));
    for (const path of [get, scan]) expect(await send(tokens.viewer, 'GET', path)).toMatch(/^403 .*PERMISSION_DENIED/);
    expect(await send(tokens.viewer, 'DELETE', `/view?view=${view}`)).toBe('204 ');
  });

  test("the snapshot that a first page opens needs the scan's grant, and belongs to its user", async () => {
    await batchAsRoot(['shop:{t}1', 'shop:{t}2'].map((key) => ({ op: 'put', key, value: '' })));
    const kv = createClient(Kv, places['forwarding node'].tls.rpc.transport(GRPC));
    const scan = (user: Credential, fields: object) =>
      kv.scan(
        { prefix: utf8('shop:{t}'), limit: 1, ...fields },
        { headers: { authorization: `Bearer ${tokens[user]}` } },
      );
    await expect(scan('stranger', { openSnapshot: true })).rejects.toThrow('permission_denied');
    const { view, nextToken: token } = await scan('writer', { openSnapshot: true });
    await expect(scan('admin', { view, token })).rejects.toThrow('another user');
    expect((await scan('writer', { view, token })).entries).toHaveLength(1);
  });

  test('each unchanged range needs a grant, and reaches the leader', async () => {
    const view = await open(tokens.writer, 'transaction');
    const writes = [{ type: 'put', key: 'shop:seat:1', value: '' }];
    const commit = (...unchanged: object[]) => send(tokens.writer, 'POST', '/txn', { view, unchanged, writes });
    const own = { prefix: 'shop:seat:' };
    for (const wide of [{ prefix: 'shop' }, { start: 'shop:' }, { end: 'shop;' }, { start: 'shop:', end: 'shop;\0' }]) {
      expect(await commit(own, wide)).toMatch(/^403 /);
    }
    expect(await commit(own)).toMatch(/^200 /);
    expect(await commit(own)).toMatch(/^412 .*"reason":"changed"/);
  });
});

test.each(
  [
    ['GET /kv/other:1', 'may not read this key.'],
    ['PUT /kv/shop:1', 'may not write this key.'],
    ['GET /kv/?start=other:&end=z', 'may not scan this range:'],
    ['DELETE /kv/?prefix=shop:', 'may not delete this range:'],
    ['GET /watch?key=shop:1&prefix=other:', 'may not watch all of these keys and prefixes.'],
    ['GET /meta/contention', 'is not an admin, which "/meta/contention" requires.'],
  ].map(([request, text]) => [text, request]),
)('a denial says: %s', async (expected, request) => {
  const [method, path] = request.split(' ');
  const { text } = await places.leader.tls.http.fetch(method, path, {}, tokens.reader);
  expect(JSON.parse(text).message).toContain(expected);
  expect(text).not.toMatch(/other:|shop:/);
});

test('every node accepts a new token after at most one retry', async () => {
  const token = await addUser('new', {});
  for (const { tls } of Object.values(places)) {
    const status = async () => (await tls.http.fetch('GET', '/health', {}, token)).status;
    expect([200, 503]).toContain(await status());
    expect(await status()).toBe(200);
  }
});

test('neither the log nor the pages that every user may read contain a token or a key', async () => {
  const { http } = places['forwarding node'].tls;
  const pages = ['/health', '/metrics', '/meta/cluster'].map((path) => http.fetch('GET', path, {}, tokens.viewer));
  const texts = (await Promise.all(pages)).map(({ text }) => text);
  expect(texts[1]).toMatch(/^norikv_access_denied_total\{(?=.*enforced="true").*"permission_denied".*\} [1-9]/m);
  expect(log).toContainEqual(expect.stringMatching(/^Admin call .*"user":"root".*"user add","target":"writer"/));
  expect([...log, ...texts].filter((text) => /nkv_|shop:|other:/.test(text))).toEqual([]);
});

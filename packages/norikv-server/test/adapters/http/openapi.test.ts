// Compares openapi.json with the routes, parameters and statuses of the HTTP port.
import { Validator } from '@seriousme/openapi-schema-validator';
import { OPENMETRICS_CONTENT_TYPE, PROMETHEUS_CONTENT_TYPE } from 'nori-observe/prometheus';
import type { ErrorCodeName } from 'norikv-protocol';
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import openapi from '../../../src/adapters/http/openapi.json' with { type: 'json' };
import {
  EVENTS_ROUTE,
  KEY_ROUTE,
  KEYS_ROUTE,
  type Methods,
  NODE_ROUTES,
  TXN_ROUTES,
  WATCH_ROUTE,
} from '../../../src/adapters/http/routes.js';
import { generateToken } from '../../../src/adapters/users/tokens.js';
import { NodeError } from '../../../src/domain/node-error.js';
import { startHttpPort } from '../support/ports.js';

const ROUTES: Readonly<Record<string, Methods>> = {
  '/kv/': KEYS_ROUTE,
  '/kv/{key}': KEY_ROUTE,
  ...TXN_ROUTES,
  '/watch': WATCH_ROUTE,
  ...NODE_ROUTES,
  '/ws/events': EVENTS_ROUTE,
};

interface Described {
  readonly parameters?: readonly { readonly $ref: string }[];
  readonly responses: Readonly<Record<string, unknown>>;
}

const { parameters: shared } = openapi.components;
const paths = openapi.paths as unknown as Readonly<Record<string, Readonly<Record<string, Described>>>>;

const operations = Object.entries(paths).flatMap(([path, methods]) =>
  Object.entries(methods)
    .filter(([method]) => method !== 'parameters')
    .map(([method, described]) => ({ name: `${method.toUpperCase()} ${path}`, described })),
);

const namesOf = ({ parameters = [] }: Described): string[] =>
  parameters
    .map(({ $ref }) => shared[$ref.replace('#/components/parameters/', '') as keyof typeof shared])
    .flatMap(({ name, in: place }) => (place === 'query' ? [name] : []));

test('it is a valid description', async () => {
  const { valid, errors } = await new Validator().validate(structuredClone(openapi));
  expect(errors ?? []).toEqual([]);
  expect(valid).toBe(true);
});

test('it has the routes and parameters that there are, and no others', () => {
  const served = Object.entries(ROUTES).flatMap(([path, methods]) =>
    Object.entries(methods).map(([method, parameters]) => [`${method} ${path}`, [...parameters].sort()]),
  );
  const described = operations.map(({ name, described }) => [name, namesOf(described).sort()]);
  expect(Object.fromEntries(described)).toEqual(Object.fromEntries(served));
});

/** Every integer schema, with its JSON pointer. */
const integersOf = (node: unknown, path = ''): (readonly [string, { format?: string; maximum?: number }])[] => {
  if (typeof node !== 'object' || node === null) return [];
  if ('type' in node && [node.type].flat().includes('integer')) return [[path, node as object]];
  return Object.entries(node).flatMap(([name, child]) => integersOf(child, `${path}/${name}`));
};

test('every integer is int64, unless it is known to be small', () => {
  const small = /\/(status|(shard|group)Count|active(Shards|Groups)|shardLeaders\/items|Retry-After\/schema)$/;
  const integers = integersOf(openapi);
  expect(integers.length).toBeGreaterThan(15);
  for (const [path, { format, maximum = Number.POSITIVE_INFINITY }] of integers) {
    expect(format, path).toBe(maximum < 2 ** 31 || small.test(path) ? 'int32' : 'int64');
  }
});

test('it has the media types of /metrics', () => {
  const served = [PROMETHEUS_CONTENT_TYPE, OPENMETRICS_CONTENT_TYPE].map((type) => type.split(';')[0]);
  expect(Object.keys(openapi.paths['/metrics'].get.responses[200].content)).toEqual(served);
});

let server: Awaited<ReturnType<typeof startHttpPort>>;
/** One requires TLS. The other requires tokens, and cannot check them. */
let secured: (typeof server)[];

beforeAll(async () => {
  server = await startHttpPort();
  // The memory node does not reject a touch, open a view or send a first batch by itself.
  const txn = server.node.txn.bind(server.node);
  server.node.txn = async (request) =>
    Buffer.from(request.txn.writes[0]?.key ?? []).toString() === 'none'
      ? { ok: false, reason: 'absent', index: 0, current: undefined }
      : { ...(await txn(request)), view: Uint8Array.of(1) };
  const watch = server.node.watch.bind(server.node);
  server.node.watch = (query) => {
    const feed = watch(query);
    feed.push();
    return feed;
  };
  secured = [await startHttpPort({}, { requiresTls: true }), await startHttpPort({}, { mode: 'require' })];
  secured[1]!.users.hasQuorum = false;
});
beforeEach(async () => {
  server.node.failure = undefined;
  server.node.ready = true;
  await fetch(`${server.url}/kv/there`, { method: 'PUT', body: '1' });
});
afterAll(() => Promise.all([server, ...secured].map(({ transport }) => transport.close())));

const FOREIGN = { origin: 'http://elsewhere.test' };
const TOO_MUCH = 'x'.repeat((2 << 20) + 1);
const UNREADABLE = [{ body: TOO_MUCH }, { body: '[]', headers: { 'content-type': 'text/xml' } }];

/** Requests that produce a status other than 200, by operation. */
const OCCASIONS: Readonly<
  Record<string, readonly (RequestInit & { readonly search?: string; readonly key?: string })[]>
> = {
  'POST /kv/': [
    { body: '[{"op":"put","key":"there","value":"","ifAbsent":true}]', search: '?atomic=true' },
    { body: '[{"op":"put","key":"there","value":"","ifVersion":"9.9"}]', search: '?atomic=true' },
    ...UNREADABLE,
  ],
  'GET /kv/{key}': [{ key: 'none' }, { headers: { 'if-none-match': '*' } }, { headers: { 'if-match': '"9.9"' } }],
  'PUT /kv/{key}': [{ search: '?if_absent=true' }, { search: '?if_version=9.9' }, { body: TOO_MUCH }],
  'DELETE /kv/{key}': [{ search: '?if_version=9.9' }, {}, { key: 'none' }],
  'POST /txn': [{ body: '{"checks":[{"key":"there","absent":true}]}' }, ...UNREADABLE],
  'POST /touch/{key}': [{ key: 'none' }, { search: '?persist=true&if_version=9.9' }],
  'POST /watch': UNREADABLE,
};

/** What a successful request needs, by operation. */
const VALID: Readonly<Record<string, { readonly body?: string; readonly search?: string }>> = {
  'POST /kv/': { body: '[{"op":"put","key":"there","value":"1"}]', search: '?atomic=true' },
  'GET /kv/': { search: '?limit=9' },
  'DELETE /kv/': { search: '?prefix=there' },
  'PUT /kv/{key}': { body: '1' },
  'POST /txn': { body: '{"reads":["there"]}' },
  'POST /touch/{key}': { search: '?persist=true' },
  'DELETE /view': { search: '?view=AAAA' },
  'GET /watch': { search: '?key=there' },
  'POST /watch': { body: '{"keys":["there"]}' },
};

/** A node error for each status. CANCELLED has none, because the client has disconnected. */
const FAILURES: readonly ErrorCodeName[] = ['RESOURCE_EXHAUSTED', 'INTERNAL', 'UNAVAILABLE', 'DEADLINE_EXCEEDED'];
const FAILURES_OF_PATH: Readonly<Record<string, readonly ErrorCodeName[]>> = {
  'GET /kv/': ['CONFLICT', 'COMPACTED'],
  'GET /kv/{key}': ['CONFLICT', 'COMPACTED'],
  '/txn': ['NOT_A_NUMBER', 'COMPACTED'],
  '/increment/{key}': ['NOT_A_NUMBER', 'OUT_OF_RANGE'],
  '/watch': ['COMPACTED'],
};

test.each(operations.filter(({ name }) => name !== 'GET /ws/events'))(
  '$name has the statuses described',
  async ({ name, described }) => {
    const [method = '', path = ''] = name.split(' ');
    const seen = new Set<number>();
    const ask = async (
      { search = VALID[name]?.search ?? '', key = 'there', ...init }: (typeof OCCASIONS)[string][number] = {},
      { url } = server,
    ) => {
      const body = VALID[name]?.body ?? null;
      const response = await fetch(`${url}${path.replace('{key}', key)}${search}`, { method, body, ...init });
      await (path === '/watch' && response.ok ? response.body!.cancel() : response.arrayBuffer());
      seen.add(response.status);
    };
    await ask({ search: '?nonsense=1' });
    await ask({ headers: FOREIGN });
    for (const other of secured) await ask({ headers: { authorization: `Bearer ${generateToken().text}` } }, other);
    for (const occasion of OCCASIONS[name] ?? [{}]) await ask(occasion);
    await ask();
    server.node.ready = false;
    for (const code of [...FAILURES, ...(FAILURES_OF_PATH[name] ?? FAILURES_OF_PATH[path] ?? [])]) {
      server.node.failure = new NodeError(code, 'It fails');
      await ask();
    }
    expect([...seen].sort()).toEqual(Object.keys(described.responses).map(Number));
  },
);

// Enumerates the routes of openapi.json, which openapi.test.ts compares with those that the port serves.
import { request } from 'node:http';
import { connect } from 'node:net';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import openapi from '../../../src/adapters/http/openapi.json' with { type: 'json' };
import { startHttpPort } from '../support/ports.js';

let server: Awaited<ReturnType<typeof startHttpPort>>;
beforeAll(async () => void (server = await startHttpPort()));
afterAll(() => server.transport.close());
afterEach(() => expect(server.node.writes).toEqual([]));
/** For a test whose requests are applied. */
const takeWrites = () => server.node.writes.splice(0);

/** Unlike `fetch`, it sends any header, and a body with any method. */
const send = (method: string, path: string, headers = {}, body = '') =>
  new Promise((resolve, reject) => {
    const length = 'transfer-encoding' in headers ? {} : { 'content-length': body.length };
    request(server.url + path, { method, agent: false, headers: { ...length, ...headers } }, async (response) =>
      resolve(`${response.statusCode} ${(await response.toArray()).join('')}`),
    )
      .on('error', reject)
      .end(body);
  });

const ROUTES = Object.entries(openapi.paths).flatMap(([path, methods]) =>
  Object.entries(methods)
    // The WebSocket's parameters are checked in events-socket.integration.test.ts.
    .filter(([method]) => method !== 'parameters' && method !== 'head' && path !== '/ws/events')
    .map(([method, { parameters = [], requestBody }]) => ({
      method: method.toUpperCase(),
      path: path.replace('{key}', 'a'),
      parameters: parameters.map(({ $ref }) => openapi.components.parameters[$ref.split('/').at(-1)]),
      hasBody: requestBody !== undefined,
    })),
);
const WRITES = ROUTES.filter(({ method, path }) => /PUT|POST|DELETE/.test(method) && path !== '/watch');
/** The bounds of a read, and a switch that needs no value. */
const MAY_BE_EMPTY = ['start', 'end', 'after', 'verbose', 'key'];
const BODIES = { '/kv/': '[{"op":"delete","key":"a"}]', '/txn': '{"writes":[{"type":"delete","key":"a"}]}' };
const targetOf = ({ method, path }) => (method !== 'POST' && path === '/kv/' ? '/kv/?prefix=a' : path);

test.each(ROUTES)(
  '$method $path refuses an unknown, empty or repeated parameter',
  async ({ method, path, parameters }) => {
    expect(await send(method, `${path}?unheard_of=1`)).toMatch(/^400 .*Unknown parameter/);
    for (const { name, schema } of parameters.filter((each) => each.in === 'query')) {
      const isFirstPage = name === 'cursor' && path === '/kv/';
      if (!MAY_BE_EMPTY.includes(name) && !isFirstPage)
        expect(await send(method, `${path}?${name}=`), name).toMatch(/^400 /);
      if (schema.type !== 'array') expect(await send(method, `${path}?${name}=1&${name}=2`)).toMatch(/^400 .*twice/);
    }
  },
);

test.each(WRITES)('$method $path refuses the headers that it would ignore', async (route) => {
  const body = route.hasBody ? (BODIES[route.path] ?? 'v') : '';
  const names = ['etag', 'norikv-version', 'norikv-expires-at-ms', 'idempotency-key', 'if-unmodified-since'];
  for (const name of [...names, 'content-range', 'x-http-method-override', 'ttl-ms', 'if_absent', 'x-dry-run']) {
    expect(await send(route.method, targetOf(route), { [name]: '1' }, body)).toMatch(new RegExp(`^400 .*${name}`));
  }
  for (const headers of [{ 'if-match': '' }, { 'if-none-match': '' }, { 'if-none-match': '""' }]) {
    expect(await send(route.method, targetOf(route), headers, body)).toMatch(/^400 .*-Match/);
  }
});

const FOREIGN_HEADERS = {
  via: '1.1 proxy',
  'cache-control': 'max-age=259200',
  pragma: 'no-cache',
  expires: '0',
  'if-modified-since': 'Mon, 26 Jul 1997 05:00:00 GMT',
  'x-cache-ttl': '60',
  'x-route-match': 'default',
  'x-envoy-expected-rq-timeout-ms': '15000',
  'content-encoding': 'UTF-8',
};

test.each(WRITES)('$method $path ignores what proxies and HTTP libraries add', async (route) => {
  const body = route.hasBody ? (BODIES[route.path] ?? 'v') : '';
  const responseTo = async (headers, text) => {
    await send('PUT', '/kv/a', {}, '1');
    const response = await send(route.method, targetOf(route), headers, text);
    // Some routes lack a parameter here, which they check after the headers and the body.
    return response.startsWith('400') ? response : response.slice(0, 3);
  };
  expect(await responseTo(FOREIGN_HEADERS, body || '{}')).toBe(await responseTo({}, body));
  takeWrites();
});

test('a key may look like a query, and a duration may have a fraction', async () => {
  expect(await send('PUT', '/kv/a&if_absent=true?ttl_ms=0.5', {}, 'v')).toMatch(/^200 /);
  const [{ key, ttlMs }] = takeWrites()[0].operations;
  expect([Buffer.from(key).toString(), ttlMs]).toEqual(['a&if_absent=true', 1]);
});

test.each([
  ['/txn', '{"checks":null,"reads":null,"writes":[{"type":"put","key":"a","value":"","ttlMs":1.5}],"unchanged":null}'],
  ['/kv/?atomic=false', '[{"op":"put","key":"new","value":"1","ifVersion":null,"ifAbsent":true}]'],
])('POST %s accepts %s', async (path, body) => {
  expect(await send('POST', path, {}, body)).not.toMatch(/^400 /);
  takeWrites();
});

const SELECTING = ROUTES.filter(({ method, path }) => method === 'GET' && ['/kv/', '/watch'].includes(path));

test.each([...WRITES, ...SELECTING].filter(({ hasBody }) => !hasBody))(
  '$method $path refuses a body',
  async (route) => {
    for (const headers of [{}, { 'transfer-encoding': 'chunked' }]) {
      expect(await send(route.method, targetOf(route), headers, '{"prevValue":"a"}')).toMatch(/^400 .*takes no body/);
    }
  },
);

test.each(SELECTING)('$method $path refuses a prefix as a header', async (route) => {
  expect(await send(route.method, targetOf(route), { prefix: 'a' })).toMatch(/^400 .*no header/);
});

test.each(ROUTES.filter(({ hasBody }) => hasBody))(
  '$method $path refuses an encoded body',
  async ({ method, path }) => {
    expect(await send(method, path, { 'content-encoding': 'gzip' }, 'v')).toMatch(/^415 /);
    expect(await send(method, path, { 'content-type': 'multipart/form-data; boundary=b' }, 'v')).toMatch(/^415 /);
    expect(await send(method, path, { 'transfer-encoding': 'gzip, chunked' }, 'v')).toMatch(/^400 .*only chunked/);
  },
);

test.each([
  ['/kv/', '[{"op":"put","key":"a","value":"1","ifVersion":null}]', 'ifVersion'],
  ['/kv/', '[{"op":"put","key":"a","value":"1","ifAbsent":null}]', 'ifAbsent'],
  ['/kv/', '[{"op":"put","key":"a","value":"1","ifAbsent":true,"ifAbsent":false}]', 'twice'],
  ['/kv/', '[{"op":"put","key":"a","value":"1","ttl":1}]', 'Did you mean ttlMs'],
  ['/kv/', '[{"op":"get","key":"a","view":"AAAA"}]', 'unknown field'],
  ['/txn', '{"checks":[{"key":"a","version":""}]}', 'version is'],
  ['/txn', '{"unchanged":[{"prefix":""}]}', 'prefix is empty'],
  ['/txn', '{"check":[]}', 'Did you mean checks'],
  ['/watch', '{"prefixes":[""]}', 'prefix is empty'],
  ['/watch', '{"keys":[]}', 'keys is empty'],
  ['/watch', '{"prefix":"a"}', 'Did you mean prefixes'],
])('POST %s refuses %s', async (path, body, message) =>
  expect(await send('POST', path, {}, body)).toMatch(new RegExp(`^400 .*${message}`)),
);

test.each(['1.1', '1.0'])('a PUT without a length has no value, in HTTP/%s', async (version) => {
  const { host, hostname, port } = new URL(server.url);
  const socket = connect(Number(port), hostname);
  socket.write(`PUT /kv/a HTTP/${version}\r\nHost: ${host}\r\nConnection: close\r\n\r\n`);
  expect((await socket.toArray()).join('')).toMatch(/^HTTP\S+ 400 .*Content-Length: 0/s);
});

test.each([
  'GET /kv/',
  'GET /kv',
  'GET /kv/?consistency=stale_ok&max_staleness_ms=5',
  'GET /kv/?view=AAAA',
  'PUT /kv/',
  'DELETE /kv/',
  'DELETE /kv/?if_version=1.1',
  'POST /increment/',
  'POST /touch/?ttl_ms=1',
])('%s is refused, because its key is missing', async (line) =>
  expect(await send(...line.split(' '))).toMatch(/^400 .*key (has 0 bytes|is empty)/),
);

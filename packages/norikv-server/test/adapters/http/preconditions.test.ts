// Conditional headers according to RFC 9110.
import { afterEach, beforeEach, expect, test } from 'vitest';
import { startHttpPort } from '../support/ports.js';

let server: Awaited<ReturnType<typeof startHttpPort>>;

beforeEach(async () => {
  server = await startHttpPort();
});

afterEach(() => server.transport.close());

const call = async (method: string, headers: Record<string, string> = {}, search = '', body = 'new') => {
  const response = await fetch(`${server.url}/kv/a${search}`, {
    method,
    headers,
    ...(method === 'PUT' ? { body } : {}),
  });
  return { status: response.status, headers: response.headers, text: await response.text() };
};

/** The responses to a request with `headers` for a missing key and for a key at version 1.2. */
const answers = async (method: string, headers: Record<string, string>) => {
  const absent = await call(method, headers);
  await server.transport.close();
  server = await startHttpPort();
  await call('PUT');
  await call('PUT');
  return [absent.status, (await call(method, headers)).status];
};

test.each([
  ['GET', { 'if-none-match': '"1.2"' }, 404, 304],
  ['GET', { 'if-none-match': 'W/"1.2"' }, 404, 304],
  ['GET', { 'if-none-match': '"1.1" , "1.2"' }, 404, 304],
  ['GET', { 'if-none-match': '*' }, 404, 304],
  ['GET', { 'if-none-match': '"1.1"' }, 404, 200],
  ['GET', { 'if-none-match': '"11.2"' }, 404, 200],
  ['GET', { 'if-none-match': 'unquoted' }, 404, 200],
  ['GET', { 'if-match': '"1.2"' }, 404, 200],
  ['GET', { 'if-match': '*' }, 404, 200],
  ['GET', { 'if-match': '"1.1"' }, 404, 412],
  ['GET', { 'if-match': 'W/"1.2"' }, 404, 412],
  ['GET', { 'if-match': '"1.1"', 'if-none-match': '"1.2"' }, 404, 412],
  ['GET', { 'if-match': '"1.2"', 'if-none-match': '"1.2"' }, 404, 304],
  ['HEAD', { 'if-none-match': '"1.2"' }, 404, 304],
  ['HEAD', { 'if-match': '"1.1"' }, 404, 412],
  ['PUT', { 'if-none-match': '*' }, 200, 412],
  ['PUT', { 'if-none-match': '"1.2"' }, 200, 412],
  ['PUT', { 'if-none-match': '"1.1", W/"1.2"' }, 200, 412],
  ['PUT', { 'if-none-match': '"1.1"' }, 200, 200],
  ['PUT', { 'if-match': '*' }, 412, 200],
  ['PUT', { 'if-match': '"1.2"' }, 412, 200],
  ['PUT', { 'if-match': '"1.1"' }, 412, 412],
  ['PUT', { 'if-match': '"0.7","1.2"' }, 412, 200],
  ['PUT', { 'if-match': 'W/"1.2"' }, 412, 412],
  ['PUT', { 'if-match': '"from another server, with a comma"' }, 412, 412],
  ['PUT', { 'if-match': '""' }, 412, 412],
  ['PUT', { 'if-match': '"1.2"', 'if-none-match': '*' }, 412, 412],
  ['PUT', { 'if-match': '*', 'if-none-match': '"1.1"' }, 412, 200],
  ['DELETE', { 'if-match': '*' }, 412, 200],
  ['DELETE', { 'if-match': '"1.1", "1.2"' }, 412, 200],
  ['DELETE', { 'if-match': '"1.1"' }, 412, 412],
  ['DELETE', { 'if-none-match': '"1.2"' }, 404, 412],
  ['DELETE', { 'if-none-match': '"1.1"' }, 404, 200],
])('%s with %o returns %i for a missing key and %i at version 1.2', async (method, headers, absent, present) => {
  expect(await answers(method, headers)).toEqual([absent, present]);
});

test('a failed condition reports the current version and writes nothing', async () => {
  await call('PUT', {}, '', 'old');
  const exists = await call('PUT', { 'if-none-match': '*' });
  expect(JSON.parse(exists.text)).toMatchObject({ code: 'ALREADY_EXISTS', current: { term: 1, index: 1 } });
  const differs = await call('PUT', { 'if-match': '"1.7", "1.8"' });
  expect(JSON.parse(differs.text)).toEqual({
    code: 'VERSION_MISMATCH',
    message: 'If-Match failed: the key has version 1.1',
    current: { term: 1, index: 1 },
  });
  expect((await call('GET')).text).toBe('old');
});

test('if_absent is a conflict as a parameter, and a precondition as a header', async () => {
  await call('PUT');
  expect((await call('PUT', {}, '?if_absent=true')).status).toBe(409);
  expect((await call('PUT', { 'if-none-match': '*' }, '?if_absent=true')).status).toBe(412);
});

test('If-Match: * retries until the write applies to the version that was checked', async () => {
  await call('PUT');
  const write = server.node.write.bind(server.node);
  let others = 3;
  server.node.write = (request) => {
    if (others-- > 0)
      write({ ...request, operations: [{ ...request.operations[0]!, ifVersion: undefined }], sink: NOBODY });
    write(request);
  };
  const written = await call('PUT', { 'if-match': '*' }, '?ttl_ms=5000', 'mine');
  expect([written.status, written.headers.get('norikv-version')]).toEqual([200, '1.5']);
  expect(server.node.writes.at(-1)!.operations[0]).toMatchObject({ ttlMs: 5000, ifVersion: { term: 1, index: 4 } });
  others = 1;
  server.node.write = (request) => {
    if (others-- > 0)
      write({
        ...request,
        operations: [{ ...request.operations[0]!, kind: 'delete', ifVersion: undefined }],
        sink: NOBODY,
      });
    write(request);
  };
  expect((await call('PUT', { 'if-match': '*' })).status).toBe(412);
  expect((await call('GET')).status).toBe(404);
});

const NOBODY = { value() {}, absent() {}, written() {}, failed() {} };

test.each([
  ['PUT', { 'if-match': '1.1' }, '', /If-Match is '1\.1': must be \* or a comma-separated list/],
  ['PUT', { 'if-match': '' }, '', /If-Match is ''/],
  ['PUT', { 'if-none-match': '"1.1' }, '', /If-None-Match is '"1\.1'/],
  ['DELETE', { 'if-match': '"1.1" "1.2"' }, '', /comma-separated/],
  ['PUT', { 'if-match': '"1.1"' }, '?if_version=1.1', /either parameters or If-Match/],
  ['PUT', { 'if-match': '"1.1"' }, '?if_absent=true', /either parameters or If-Match/],
  ['PUT', { 'if-none-match': '*' }, '?if_version=1.1', /either parameters or If-Match/],
])('%s with %o is rejected as ambiguous or malformed', async (method, headers, search, expected) => {
  const { status, text } = await call(method, headers, search);
  expect([status, JSON.parse(text).message]).toEqual([400, expect.stringMatching(expected)]);
  expect(server.node.writes).toHaveLength(0);
});

const BATCH = JSON.stringify([{ op: 'put', key: 'a', value: 'new' }]);
test.each([
  ['POST', '', { 'if-match': '"1.1"', 'content-type': 'application/json' }, BATCH],
  ['POST', '?atomic=true', { 'if-none-match': '*', 'content-type': 'application/json' }, BATCH],
  ['PUT', 'a', { 'if-version': '1.1' }, 'new'],
  ['PUT', 'a', { 'norikv-expected-version': '1.1' }, 'new'],
  ['PUT', 'a', { ifmatch: '"1.1"' }, 'new'],
  ['PUT', 'a', { if_none_match: '*' }, 'new'],
  ['PUT', 'a', { 'x-if-match': '"1.1"' }, 'new'],
  ['PUT', 'a', { 'if-none-match': '"*"' }, 'new'],
])('%s /kv/%s with %o is refused, because its condition would be ignored', async (method, path, headers, body) => {
  const response = await fetch(`${server.url}/kv/${path}`, { method, headers, body });
  expect([response.status, (await response.json()).message]).toEqual([
    400,
    expect.stringMatching(/If-(None-)?Match|if_version/),
  ]);
  expect(server.node.writes).toHaveLength(0);
});

test('a write ignores the headers of proxies and HTTP clients, and a delete an empty chunked body', async () => {
  expect((await call('PUT', { 'iframe-id': '1', 'x-api-version': '2', 'x-request-id': '3' })).status).toBe(200);
  const body = new Blob([]).stream();
  expect((await fetch(`${server.url}/kv/a`, { method: 'DELETE', body, duplex: 'half' })).status).toBe(200);
});

test('304 has the same headers as 200', async () => {
  await call('PUT');
  const whole = await call('GET');
  const unchanged = await call('GET', { 'if-none-match': whole.headers.get('etag')! });
  expect(unchanged.status).toBe(304);
  for (const name of ['etag', 'cache-control', 'norikv-version']) {
    expect(unchanged.headers.get(name)).toBe(whole.headers.get(name));
  }
});

import { until } from 'nori-testkit';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { NodeError } from '../../../src/domain/node-error.js';
import { startHttpPort } from '../support/ports.js';

let server: Awaited<ReturnType<typeof startHttpPort>>;

beforeEach(async () => {
  server = await startHttpPort();
});

afterEach(() => server.transport.close());

const post = async (body: unknown, search = '', headers: Record<string, string> = {}) => {
  const sent =
    typeof body === 'string' || body instanceof Uint8Array
      ? (body as string | Uint8Array<ArrayBuffer>)
      : JSON.stringify(body);
  const response = await fetch(`${server.url}/kv/${search}`, { method: 'POST', body: sent, headers });
  return { status: response.status, answer: JSON.parse(await response.text()) as unknown };
};

const INDEPENDENT = '?atomic=false';
const version = (index: number) => ({ term: 1, index });

test('each result equals the response of the single request, in order', async () => {
  const { status, answer } = await post(
    [
      { op: 'put', key: 'a', value: 'ü' },
      { op: 'put', keyBase64: '/w==', valueBase64: 'AP8', ttlMs: 5000 },
      { op: 'get', key: 'none' },
      { op: 'delete', key: 'none' },
    ],
    INDEPENDENT,
  );
  expect(status).toBe(200);
  expect(answer).toEqual([
    { status: 200, version: version(1) },
    { status: 200, version: version(2) },
    { status: 404, code: 'NOT_FOUND', message: 'There is no such key' },
    { status: 404, code: 'NOT_FOUND', message: 'There is no such key', deleted: false, version: version(3) },
  ]);
  expect(server.node.writes[1]!.operations[0]).toMatchObject({ key: Uint8Array.of(0xff), ttlMs: 5000 });
  expect(
    (
      await post([
        { op: 'get', key: 'a' },
        { op: 'GET', keyBase64: '_w' },
      ])
    ).answer,
  ).toEqual([
    { status: 200, value: 'ü', version: version(1) },
    { status: 200, valueBase64: 'AP8=', version: version(2), expiresAtMs: expect.any(Number) },
  ]);
  expect((await post([])).answer).toEqual([]);
});

test('operations on one key run in order', async () => {
  const { answer } = await post(
    [
      { op: 'put', key: 'a', value: '1' },
      { op: 'get', key: 'a' },
      { op: 'put', key: 'a', value: '2' },
      { op: 'delete', key: 'a' },
      { op: 'get', key: 'a' },
    ],
    INDEPENDENT,
  );
  expect(answer).toMatchObject([{ status: 200 }, { value: '1' }, {}, { deleted: true }, { status: 404 }]);
});

test('a failed independent operation fails the request, but not the others', async () => {
  await post([{ op: 'put', key: 'a', value: '1' }]);
  const { status, answer } = await post(
    [
      { op: 'put', key: 'a', value: '2', ifAbsent: true },
      { op: 'put', key: 'a', value: '2', if_version: '1.7' },
      { op: 'put', key: 'a', value: '2', ifVersion: version(1) },
    ],
    INDEPENDENT,
  );
  expect([status, answer.code, answer.message]).toEqual([409, 'ALREADY_EXISTS', expect.stringMatching(/^2 of 3/)]);
  expect(answer.results).toMatchObject([
    { status: 409, code: 'ALREADY_EXISTS', current: version(1) },
    { status: 412, code: 'VERSION_MISMATCH', current: version(1) },
    { status: 200, version: version(2) },
  ]);
});

describe('a batch with writes', () => {
  test('is one write', async () => {
    const batch = [
      { op: 'put', key: '{a}1', value: '1' },
      { op: 'put', key: '{a}2', value: '2' },
      { op: 'delete', key: '{a}3' },
    ];
    const { answer } = await post(batch);
    expect(server.node.writes).toHaveLength(1);
    expect(answer).toMatchObject([
      { status: 200, version: version(1) },
      { status: 200, version: version(1) },
      { status: 404, deleted: false },
    ]);
    expect(server.meter.value('kv_requests_total', { operation: 'put', status: 'OK' })).toBe(2);
  });

  test('applies nothing if one condition fails', async () => {
    await post([{ op: 'put', key: '{a}1', value: '1' }]);
    const batch = [
      { op: 'put', key: '{a}2', value: '2' },
      { op: 'put', key: '{a}1', value: '2', ifAbsent: true },
    ];
    expect(await post(batch)).toMatchObject({ status: 409, answer: { code: 'ALREADY_EXISTS' } });
    expect((await post([{ op: 'get', key: '{a}2' }])).answer).toMatchObject([{ status: 404 }]);
  });

  test('may contain only writes', async () => {
    expect(
      await post([
        { op: 'get', key: 'a' },
        { op: 'delete', key: 'a' },
      ]),
    ).toMatchObject({
      status: 400,
      answer: { message: expect.stringMatching(/^Operation 0 is a get.*atomic=false/) },
    });
    expect((await post([], '?atomic=true')).answer).toEqual([]);
  });
});

test("accepts a byte order mark and curl's default content type", async () => {
  const batch = '\ufeff[{"op":"get","key":"a"}]';
  expect((await post(batch, '', { 'content-type': 'application/x-www-form-urlencoded' })).status).toBe(200);
  expect((await post(batch, '', { 'content-type': 'application/json; charset=utf-8' })).status).toBe(200);
});

test.each([
  ['', /The body is not JSON: it is empty/],
  ['[{"op":"get",}]', /The body is not JSON: .*JSON/],
  ['key=value', /The body is not JSON/],
  ['[{"op":"put","key":secret}]', /^The body is not JSON: Unexpected token 's'$/],
  [Uint8Array.of(0x22, 0xff, 0x22), /The body is not UTF-8; .*send binary data as keyBase64/],
  [new Uint8Array(Buffer.from('\ufeff[]', 'utf16le')), /not UTF-8; encode text as UTF-8/],
  [{ op: 'get', key: 'a' }, /The body is an object: must be an array of operations/],
  [['a'], /Operation 0: a string must be an object, such as/],
  [[{ key: 'a' }], /Operation 0: op is missing: allowed are get, put, delete/],
  [[{ op: 'set', key: 'a' }], /Operation 0: op is 'set': allowed are get, put, delete/],
  [[{ op: 'get', key: 'a' }, { op: 'get' }], /Operation 1: key or keyBase64 is required/],
  [[{ op: 'put', key: 'a' }], /value or valueBase64 is required/],
  [[{ op: 'put', key: 'a', value: { b: 1 } }], /value is an object: must be a string/],
  [[{ op: 'put', key: 'a', value: 'b', ttl: 5 }], /unknown field 'ttl' of a put: allowed are op, key, .*ttlMs/],
  [[{ op: 'put', key: 'a', value: 'b', ttlMs: 0 }], /ttl_ms is '0': must be an integer from 1/],
  [[{ op: 'put', key: 'a', value: 'b', ttlMs: 5, ttl_ms: 5 }], /'ttlMs' is given twice/],
  [[{ op: 'put', key: 'a', value: 'b', ifVersion: '7' }], /if_version is '7': must be term\.index/],
  ['[{"op":"put","key":"a","value":"b","ifVersion":2.30}]', /ifVersion is a number.*in quotes/],
  ['[{"op":"delete","key":"a","if_version":2.3}]', /ifVersion is a number/],
  [[{ op: 'put', key: 'a', value: 'b', ttlMs: 5, keepTtl: true }], /mutually exclusive/],
  [[{ op: 'put', key: 'a', value: 'b', ifVersion: null }], /ifVersion is null: must be/],
  [[{ op: 'get', keyBase64: '$' }], /keyBase64 must be a string of base64/],
  [[{ op: 'get', key: '\ud800' }], /key has a lone surrogate: must be a string/],
  [[{ op: 'get', key: 'a', keyBase64: 'YQ==' }], /mutually exclusive/],
  [Array.from({ length: 4097 }, () => ({})), /The batch has 4097 operations: the limit is 4096/],
])('%j is rejected as a whole, with the cause', async (body, expected) => {
  const { status, answer } = await post(body);
  expect(status).toBe(400);
  expect(answer).toMatchObject({ code: 'INVALID_ARGUMENT', message: expect.stringMatching(expected) });
  expect(server.node.writes).toHaveLength(0);
});

const DEEP = '['.repeat(20_000) + ']'.repeat(20_000);
const LONG = 'x'.repeat(100_000);
const putWith = (fields: string): string => `[{"op":"put","key":"a","value":"b",${fields}}]`;

test.each(
  Object.entries({
    'a deep operation': DEEP,
    'a deep body': `{"a":${DEEP}}`,
    'a deep op': `[{"op":${DEEP}}]`,
    'a deep key': `[{"op":"get","key":${DEEP}}]`,
    'a deep version': putWith(`"ifVersion":{"term":${DEEP},"index":1}`),
    'a version that cannot become text': putWith('"ifVersion":{"term":{"toString":1},"index":1}'),
    'a long op': `[{"op":"${LONG}"}]`,
    'a long field name': putWith(`"${LONG}":1`),
    'a long field name given twice': putWith(`"${LONG}_a":1,"${LONG}A":1`),
    'a long TTL': putWith(`"ttlMs":"${LONG}"`),
    'a long version': putWith(`"ifVersion":"${LONG}"`),
    'a long condition': putWith(`"ifAbsent":"${LONG}"`),
  }),
)('%s is rejected with a short message', async (_, body) => {
  expect(await post(body)).toEqual({
    status: 400,
    answer: { code: 'INVALID_ARGUMENT', message: expect.stringMatching(/^.{20,250}$/) },
  });
});

test('any error message is bounded, and keeps its start and its end', async () => {
  server.node.failure = new NodeError('UNAVAILABLE', `Node ${'😀'.repeat(100_000)} is down.`);
  const { answer } = await post([{ op: 'get', key: 'a' }]);
  expect(answer.results).toMatchObject([
    { message: expect.stringMatching(/^Node 😀{400,500}…😀{400,500} is down\.$/u) },
  ]);
});

test('rejects a wrong content type, compression or excessive length without reading the body', async () => {
  expect(await post('[]', '', { 'content-type': 'text/xml' })).toMatchObject({
    status: 415,
    answer: { message: "Content-Type is 'text/xml': send a batch as application/json" },
  });
  expect(await post('[]', '', { 'content-encoding': 'gzip' })).toMatchObject({ status: 415 });
  expect(await post(' '.repeat((2 << 20) + 1))).toMatchObject({
    status: 413,
    answer: { message: expect.stringMatching(/The batch has \d+ bytes: the limit is/) },
  });
});

test('fails the values that exceed the response limit and returns the others', async () => {
  const value = 'v'.repeat(1 << 20);
  await post([{ op: 'put', key: 'a', value }]);
  await post([{ op: 'put', key: 'b', value: '' }]);
  const { answer } = await post(['a', 'a', 'a', 'a', 'a', 'b'].map((key) => ({ op: 'get', key })));
  const statuses = answer.results.map(({ status }) => status);
  expect(statuses).toEqual([200, 200, 200, 200, 429, 200]);
});

test('reports node errors per operation, and cancels the writes of a client that disconnects', async () => {
  server.node.failure = new NodeError('UNAVAILABLE', 'No leader', { retryAfterMs: 5 });
  expect((await post([{ op: 'get', key: 'a' }])).answer.results).toEqual([
    { status: 503, code: 'UNAVAILABLE', message: 'No leader', retryAfterMs: 5 },
  ]);
  server.node.holding = true;
  const controller = new AbortController();
  const batch = Array.from({ length: 100 }, (_, i) => ({ op: 'put', key: `k${i}`, value: '' }));
  const sent = { method: 'POST', body: JSON.stringify(batch), signal: controller.signal };
  const gone = fetch(`${server.url}/kv/${INDEPENDENT}`, sent);
  await until(() => server.node.heldWrites === 100);
  controller.abort();
  await expect(gone).rejects.toThrow();
  await until(() => server.node.writes.every(({ cancelled }) => cancelled));
});

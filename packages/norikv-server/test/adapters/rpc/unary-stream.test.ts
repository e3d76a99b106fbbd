// Unary gRPC calls at the byte level, as the generated clients of other languages send and read them.
import { once } from 'node:events';
import http2 from 'node:http2';
import { gunzipSync, gzipSync } from 'node:zlib';
import { create, fromBinary, toBinary } from '@bufbuild/protobuf';
import { type ConnectError, createClient } from '@connectrpc/connect';
import { createConnectTransport, createGrpcTransport } from '@connectrpc/connect-node';
import * as grpc from '@grpc/grpc-js';
import { until } from 'nori-testkit';
import {
  type Consistency,
  ErrorDetailSchema,
  frameMessage,
  GetRequestSchema,
  GetResponseSchema,
  Kv,
  LIMITS,
  OperationFrameSchema,
  PutRequestSchema,
  PutResponseSchema,
} from 'norikv-protocol';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { NodeError } from '../../../src/domain/node-error.js';
import { utf8 } from '../support/pipeline-client.js';
import { startClientPort } from '../support/ports.js';

const ORIGIN = 'https://app.example';

let server: Awaited<ReturnType<typeof startClientPort>>;
let session: http2.ClientHttp2Session;

beforeAll(async () => {
  server = await startClientPort({}, undefined, [ORIGIN]);
  session = http2.connect(server.url);
});

afterAll(async () => {
  session.close();
  await server.transport.close();
});

interface Answer {
  readonly headers: http2.IncomingHttpHeaders;
  readonly trailers: http2.IncomingHttpHeaders | undefined;
  /** Whether the response was trailers only. */
  readonly isTrailersOnly: boolean;
  readonly body: Uint8Array;
}

const END_STREAM = 1;

const ask = (path: string, body: Uint8Array[], more: http2.OutgoingHttpHeaders = {}): Promise<Answer> =>
  new Promise((resolve, reject) => {
    const stream = session.request({
      ':method': 'POST',
      ':path': path,
      'content-type': 'application/grpc',
      te: 'trailers',
      ...more,
    });
    let headers: http2.IncomingHttpHeaders = {};
    let trailers: http2.IncomingHttpHeaders | undefined;
    let isTrailersOnly = false;
    const chunks: Buffer[] = [];
    stream.on('response', (received, flags) => {
      headers = received;
      isTrailersOnly = (flags & END_STREAM) !== 0;
    });
    stream.on('trailers', (received) => {
      trailers = received;
    });
    stream.on('data', (chunk: Buffer) => chunks.push(chunk));
    stream.on('error', reject);
    stream.on('end', () => resolve({ headers, trailers, isTrailersOnly, body: new Uint8Array(Buffer.concat(chunks)) }));
    for (const chunk of body) stream.write(chunk);
    stream.end();
  });

const get = (key: string) => toBinary(GetRequestSchema, create(GetRequestSchema, { key: utf8(key) }));
const put = (key: string, value: string) =>
  toBinary(PutRequestSchema, create(PutRequestSchema, { key: utf8(key), value: utf8(value) }));
const compressed = (message: Uint8Array): Uint8Array => {
  const framed = frameMessage(new Uint8Array(gzipSync(message)));
  framed[0] = 1;
  return framed;
};

test('a response is headers, one message and trailers', async () => {
  const written = await ask('/norikv.v1.Kv/Put', [frameMessage(put('a', 'one'))]);
  expect(written).toMatchObject({ isTrailersOnly: false, trailers: { 'grpc-status': '0' } });
  const { version } = fromBinary(PutResponseSchema, written.body.subarray(5));
  const read = await ask('/norikv.v1.Kv/Get', [frameMessage(get('a'))]);
  expect(read.headers['content-type']).toMatch(/^application\/grpc/);
  expect(fromBinary(GetResponseSchema, read.body.subarray(5))).toMatchObject({
    found: true,
    value: utf8('one'),
    version,
  });
  expect(Buffer.from(read.body).readUInt32BE(1)).toBe(read.body.length - 5);
});

test.each([
  ['a key that is refused', '/norikv.v1.Kv/Get', get(''), '3'],
  ['a message that is none', '/norikv.v1.Kv/Put', new Uint8Array([0x0a, 0x20, 1]), '13'],
  ['a call that connect-node serves', '/grpc.health.v1.Health/Check', new Uint8Array([0x0a, 1, 0x78]), '5'],
  ['a method that does not exist', '/norikv.v1.Kv/Increment', new Uint8Array(0), '12'],
])('a failure comes as trailers only: %s', async (_what, path, message, status) => {
  const answer = await ask(path, [frameMessage(message)]);
  expect(answer).toMatchObject({ isTrailersOnly: true, headers: { ':status': 200, 'grpc-status': status } });
  expect(answer.body).toHaveLength(0);
});

test.each(['10.0.0.1:7447,10.0.0.2:7447', '%2Ftmp%2Fnorikv.sock', 'node'])(
  'any authority will do: %s',
  async (authority) => {
    const more = { ':authority': authority };
    const read = await ask('/norikv.v1.Kv/Get', [frameMessage(get('none'))], more);
    expect(read.trailers).toMatchObject({ 'grpc-status': '0' });
    const health = await ask('/grpc.health.v1.Health/Check', [frameMessage(new Uint8Array(0))], more);
    expect(health.trailers).toMatchObject({ 'grpc-status': '0' });
  },
);

test('a compressed request gets a compressed response if it is large enough', async () => {
  const gzip = { 'grpc-encoding': 'gzip' };
  const value = 'x'.repeat(5000);
  const written = await ask('/norikv.v1.Kv/Put', [compressed(put('large', value))], gzip);
  expect(written).toMatchObject({ trailers: { 'grpc-status': '0' } });
  expect(written.headers['grpc-encoding']).toBeUndefined();
  const read = await ask('/norikv.v1.Kv/Get', [frameMessage(get('large'))], gzip);
  expect(read.headers['grpc-encoding']).toBe('gzip');
  expect(read.body[0]).toBe(1);
  expect(fromBinary(GetResponseSchema, new Uint8Array(gunzipSync(read.body.subarray(5)))).value).toEqual(utf8(value));
});

test.each([
  ['compressed in an unknown way', 'zstd', [compressed(get('a'))], '12', /identity and gzip/],
  ['compressed though nothing says how', 'identity', [compressed(get('a'))], '13', /grpc-encoding is identity/],
  ['said to be gzip and is not', 'gzip', [new Uint8Array([1, 0, 0, 0, 1, 7])], '3', /gzip/],
  [
    'larger when unpacked than a request may be',
    'gzip',
    [compressed(new Uint8Array(3 << 20))],
    '3',
    /more than 2097152/,
  ],
  [
    'announced as too large',
    'identity',
    [new Uint8Array([0, 1, 0, 0, 0])],
    '3',
    /16777216 bytes: the limit is 2097152/,
  ],
  ['cut off', 'identity', [frameMessage(get('a')).subarray(0, 6)], '13', /middle of its message/],
  ['missing', 'identity', [], '12', /no message/],
  ['two', 'identity', [frameMessage(get('a')), frameMessage(get('b'))], '12', /more than one message/],
  ['no gRPC', 'identity', [utf8('GET / HTTP/1.1')], '3', /cannot begin with byte 71/],
])('rejects a message that is %s', async (_what, encoding, body, status, text) => {
  const { headers } = await ask('/norikv.v1.Kv/Get', body, { 'grpc-encoding': encoding });
  expect(headers['grpc-status']).toBe(status);
  expect(decodeURIComponent(headers['grpc-message'] as string)).toMatch(text);
});

describe('the fast path agrees with connect-node', () => {
  const gzip = { 'grpc-encoding': 'gzip' };
  const key = frameMessage(get('compared'));
  const broken = frameMessage(new Uint8Array([0x0a, 0x20, 1]));
  const tooManyKeys = Array.from({ length: LIMITS.frameRowsMax + 1 }, () => utf8('k'));
  const largeFrame = toBinary(OperationFrameSchema, create(OperationFrameSchema, { keys: tooManyKeys }));
  /** A call from a browser is served by connect-node. */
  const paths = [{}, { origin: ORIGIN }];

  beforeAll(async () => {
    await ask('/norikv.v1.Kv/Put', [frameMessage(put('compared', 'x'.repeat(5000)))]);
  });

  test.each([
    ['a plain request', 'Get', [key], {}, '0', 0],
    ['an unknown field', 'Get', [frameMessage(new Uint8Array([...get('compared'), 0xf8, 1, 5]))], {}, '0', 0],
    ['a distant deadline', 'Get', [key], { 'grpc-timeout': '99999999H' }, '0', 0],
    ['gzip', 'Get', [compressed(get('compared'))], gzip, '0', 1],
    ['gzip that is accepted', 'Get', [key], { ...gzip, 'grpc-accept-encoding': 'identity, gzip' }, '0', 1],
    ['gzip that is not accepted', 'Get', [key], { ...gzip, 'grpc-accept-encoding': 'identity' }, '0', 0],
    ['an unknown encoding', 'Get', [key], { 'grpc-encoding': 'snappy' }, '12', undefined],
    ['compression without an encoding', 'Get', [compressed(get('a'))], {}, '13', undefined],
    ['no message', 'Get', [], {}, '12', undefined],
    ['two messages', 'Get', [key, key], {}, '12', undefined],
    ['half a message', 'Get', [key.subarray(0, 7)], {}, '13', undefined],
    ['too many rows', 'Batch', [frameMessage(largeFrame)], {}, '3', undefined],
    ...['Get', 'Put', 'Delete', 'Scan', 'Batch'].map(
      (method) => ['bad protobuf', method, [broken], {}, '13', undefined] as const,
    ),
    ...['Get', 'Pipeline'].map(
      (method) => ['a malformed timeout', method, [], { 'grpc-timeout': '5s' }, '3', undefined] as const,
    ),
  ] as const)('on %s in %s', async (_what, method, body, more, status, compressedFlag) => {
    for (const path of paths) {
      const {
        headers,
        trailers,
        body: response,
      } = await ask(`/norikv.v1.Kv/${method}`, [...body], { ...more, ...path });
      expect([(trailers ?? headers)['grpc-status'], response[0]], JSON.stringify(path)).toEqual([
        status,
        compressedFlag,
      ]);
    }
  });

  test.each([0, 7, key.length])('on the deadline of a request that stops after %i bytes', async (bytes) => {
    for (const path of paths) {
      const call = { ':method': 'POST', ':path': '/norikv.v1.Kv/Get', 'content-type': 'application/grpc' };
      const stream = session.request({ ...call, 'grpc-timeout': '10m', ...path }).on('error', () => {});
      stream.write(key.subarray(0, bytes));
      const [headers] = (await once(stream, 'response')) as [http2.IncomingHttpHeaders];
      stream.close();
      expect(headers['grpc-status']).toBe('4');
    }
  });
});

test('each incomplete request among complete ones ends at its own deadline', async () => {
  const body = frameMessage(get('a'));
  const begin = (timeout) => {
    const call = { ':method': 'POST', ':path': '/norikv.v1.Kv/Get', 'content-type': 'application/grpc' };
    const stream = session.request({ ...call, 'grpc-timeout': timeout }).on('error', () => {});
    stream.write(body.subarray(0, 6));
    return stream.resume();
  };
  const complete = ask('/norikv.v1.Kv/Get', [body], { 'grpc-timeout': '1M' });
  const [patient, ...late] = ['1M', '1n', '20m'].map(begin);
  const responses = await Promise.all(late.map((stream) => once(stream, 'response')));
  expect(responses.map(([headers]) => headers['grpc-status'])).toEqual(['4', '4']);
  const [trailers] = await once(patient.end(body.subarray(6)), 'trailers');
  expect([trailers['grpc-status'], (await complete).trailers['grpc-status']]).toEqual(['0', '0']);
});

test.each(['gzip', 'zstd'])('the response to a request in %s lists the accepted encodings', async (encoding) => {
  const { headers } = await ask('/norikv.v1.Kv/Get', [compressed(get('a'))], { 'grpc-encoding': encoding });
  expect(headers['grpc-accept-encoding']).toBe('identity,gzip');
});

test('a Connect call whose request is incomplete ends at its deadline', async () => {
  const call = { ':method': 'POST', ':path': '/norikv.v1.Kv/Get', 'content-type': 'application/proto' };
  const stream = session.request({ ...call, 'connect-timeout-ms': '10' }).on('error', () => {});
  const [headers] = (await once(stream, 'response')) as [http2.IncomingHttpHeaders];
  stream.close();
  expect(headers[':status']).toBe(504);
});

test('a message may come in pieces, as large as the limit', async () => {
  const value = 'v'.repeat(LIMITS.valueBytesMax);
  const body = frameMessage(put('whole', value));
  const pieces = [body.subarray(0, 3), body.subarray(3, 4), body.subarray(4, 100_000), body.subarray(100_000)];
  expect((await ask('/norikv.v1.Kv/Put', pieces)).trailers).toMatchObject({ 'grpc-status': '0' });
  const read = await ask('/norikv.v1.Kv/Get', [frameMessage(get('whole'))]);
  expect(fromBinary(GetResponseSchema, read.body.subarray(5)).value).toHaveLength(value.length);
});

test('a write is cancelled when its client disconnects', async () => {
  server.node.holding = true;
  const before = server.node.heldWrites;
  const stream = session.request({
    ':method': 'POST',
    ':path': '/norikv.v1.Kv/Put',
    'content-type': 'application/grpc',
  });
  stream.on('error', () => {});
  stream.end(frameMessage(put('late', 'x')));
  await until(() => server.node.heldWrites === before + 1);
  stream.close(http2.constants.NGHTTP2_CANCEL);
  await until(() => server.node.writes.at(-1)!.cancelled);
  server.node.release();
});

test('gRPC gets the same results as the other protocols', async () => {
  const clients = [
    createClient(Kv, createGrpcTransport({ baseUrl: server.url })),
    createClient(Kv, createConnectTransport({ baseUrl: server.url, httpVersion: '2' })),
  ];
  const identity = { clientId: new Uint8Array(16).fill(1), sequence: 1n };
  const said = async (call: Promise<object>) => {
    try {
      return { ...(await call), $typeName: undefined };
    } catch (reason) {
      const error = reason as ConnectError;
      return { code: error.code, message: error.rawMessage, detail: error.findDetails(ErrorDetailSchema) };
    }
  };
  const key = utf8('same');
  const all = (client: (typeof clients)[number]) => [
    () => client.delete({ key }),
    () => client.put({ key, value: utf8('1'), ifAbsent: true, identity }),
    () => client.put({ key, value: utf8('2'), ifAbsent: true }),
    () => client.put({ key, ttlMs: 1n << 60n }),
    () => client.put({ key, identity: { clientId: utf8('short'), sequence: 1n } }),
    () => client.put({ key, ifVersion: { term: 1n, index: 1n << 55n } }),
    () => client.put({ key, value: new Uint8Array(LIMITS.valueBytesMax + 1) }),
    () => client.get({ key, consistency: 9 as Consistency }),
    () => client.get({ key: utf8('nobody') }),
    () => client.scan({ prefix: key }),
    () => client.delete({ key, ifVersion: { term: 7n, index: 7n } }),
    () => client.batch({ kinds: new Uint8Array([1, 1]), keys: [key, utf8('nobody')] }),
    () => client.batch({ kinds: new Uint8Array([1]), keys: [] }),
    () => client.batch({}),
    () => client.delete({ key }),
  ];
  const answers = [];
  for (const client of clients) {
    const heard = [];
    for (const call of all(client)) heard.push(await said(call()));
    answers.push(
      JSON.stringify(heard, (_name, value) => (typeof value === 'bigint' ? 'a number' : value)).replace(
        /"indexes":\[[^\]]*\]/g,
        '',
      ),
    );
  }
  expect(answers[0]).toBe(answers[1]);
});

test('a gRPC client retries a call that the node could not serve', async () => {
  const policy = {
    maxAttempts: 5,
    initialBackoff: '0.01s',
    maxBackoff: '0.05s',
    backoffMultiplier: 2,
    retryableStatusCodes: ['UNAVAILABLE'],
  };
  const client = new grpc.Client(server.target, grpc.credentials.createInsecure(), {
    'grpc.service_config': JSON.stringify({ methodConfig: [{ name: [{}], retryPolicy: policy }] }),
  });
  const before = server.node.consistencies.length;
  server.node.failure = new NodeError('UNAVAILABLE', 'Not yet');
  const answer = new Promise<Buffer>((resolve, reject) => {
    client.makeUnaryRequest(
      '/norikv.v1.Kv/Get',
      (message: Uint8Array) => Buffer.from(message),
      (bytes: Buffer) => bytes,
      get('a'),
      (error, value) => (error === null ? resolve(value!) : reject(error)),
    );
  });
  await until(() => server.node.consistencies.length > before);
  server.node.failure = undefined;
  expect(fromBinary(GetResponseSchema, await answer).found).toBe(true);
  client.close();
});

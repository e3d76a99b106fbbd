// grpc-web-text, the base64 variant that generated gRPC-web clients use.
import { create, fromBinary, toBinary } from '@bufbuild/protobuf';
import { frameMessage, GetRequestSchema, GetResponseSchema, LIMITS, PutRequestSchema } from 'norikv-protocol';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { utf8 } from '../support/pipeline-client.js';
import { startClientPort } from '../support/ports.js';

let server: Awaited<ReturnType<typeof startClientPort>>;

beforeEach(async () => {
  server = await startClientPort();
});

afterEach(() => server.transport.close());

const base64 = (bytes: Uint8Array) => Buffer.from(bytes).toString('base64');

const call = async (method: string, body: string, type = 'application/grpc-web-text') => {
  const headers = { 'content-type': type, accept: type };
  const response = await fetch(`${server.url}/norikv.v1.Kv/${method}`, { method: 'POST', headers, body });
  // Each piece may have padding of its own.
  const pieces = (await response.text()).match(/[^=]+=*/g) ?? [];
  const bytes = Buffer.concat(pieces.map((piece) => Buffer.from(piece, 'base64')));
  const length = bytes.length < 5 ? 0 : bytes.readUInt32BE(1);
  return {
    type: response.headers.get('content-type'),
    message: new Uint8Array(bytes.subarray(5, 5 + length)),
    text: bytes.toString('latin1'),
  };
};

test.each(['application/grpc-web-text', 'application/grpc-web-text+proto'])('%s is served', async (type) => {
  const value = new Uint8Array(100_000).map((_, i) => i);
  const put = frameMessage(toBinary(PutRequestSchema, create(PutRequestSchema, { key: utf8('a'), value })));
  expect((await call('Put', base64(put), type)).text).toContain('grpc-status: 0');
  const get = frameMessage(toBinary(GetRequestSchema, create(GetRequestSchema, { key: utf8('a') })));
  const answer = await call('Get', base64(get.subarray(0, 4)) + base64(get.subarray(4)), type);
  expect(answer.type).toMatch(/^application\/grpc-web-text/);
  expect(Buffer.compare(fromBinary(GetResponseSchema, answer.message).value, value)).toBe(0);
});

test('rejects malformed and oversized messages with the cause', async () => {
  expect((await call('Get', 'AAAA')).text).toMatch(/grpc-status: \d+/);
  const large = frameMessage(new Uint8Array(LIMITS.requestBytesMax + 1));
  expect((await call('Put', base64(large))).text).toMatch(/limit%20is%202097152[\s\S]*grpc-status: 3/);
});

test('a 405 response lists the allowed methods', async () => {
  const { status, headers } = await fetch(`${server.url}/norikv.v1.Kv/Get`);
  expect([status, headers.get('allow')]).toEqual([405, 'POST']);
});

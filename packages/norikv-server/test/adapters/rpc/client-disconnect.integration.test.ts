// A client that disconnects during a call is not logged as an error of the node.
import http from 'node:http';
import http2 from 'node:http2';
import { create, type DescMessage, type MessageInitShape, toBinary } from '@bufbuild/protobuf';
import { createClient, type Transport } from '@connectrpc/connect';
import { createConnectTransport, createGrpcTransport, createGrpcWebTransport } from '@connectrpc/connect-node';
import { until } from 'nori-testkit';
import {
  frameMessage,
  Health,
  HealthCheckRequestSchema,
  Meta,
  OperationFrameSchema,
  WatchClusterRequestSchema,
} from 'norikv-protocol';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { utf8 } from '../support/pipeline-client.js';
import { startClientPort } from '../support/ports.js';

interface Line {
  readonly level: string;
  readonly message: string;
  readonly fields: Readonly<Record<string, unknown>>;
}

let server: Awaited<ReturnType<typeof startClientPort>>;
let lines: Line[];

beforeEach(async () => {
  lines = [];
  const at = (level: string) => (fields: Readonly<Record<string, unknown>>, message: string) => {
    lines.push({ level, message, fields });
  };
  server = await startClientPort({}, { debug: at('debug'), info: at('info'), warn: at('warn'), error: at('error') });
});

afterEach(() => server.transport.close());

const aboveDebug = (): Line[] => lines.filter(({ level }) => level !== 'debug');

test.each<[string, (baseUrl: string) => Transport]>([
  ['Connect over HTTP/1.1', (baseUrl) => createConnectTransport({ baseUrl, httpVersion: '1.1' })],
  ['Connect over HTTP/2', (baseUrl) => createConnectTransport({ baseUrl, httpVersion: '2' })],
  ['gRPC', (baseUrl) => createGrpcTransport({ baseUrl })],
  ['gRPC-web', (baseUrl) => createGrpcWebTransport({ baseUrl, httpVersion: '1.1' })],
])('an aborted watch is not an error, by %s', async (_name, transportTo) => {
  const transport = transportTo(server.url);
  const abort = new AbortController();
  for (const watch of [
    createClient(Meta, transport).watchCluster({}, { signal: abort.signal }),
    createClient(Health, transport).watch({}, { signal: abort.signal }),
  ]) {
    await watch[Symbol.asyncIterator]().next();
  }
  abort.abort();
  await until(() => server.node.clusterListeners === 0);
  await until(() => lines.length >= 2);
  expect(aboveDebug()).toEqual([]);
});

/** Paths, and requests that leave the call open. The pipeline gets half a message, so its body is being read. */
const OPEN_CALLS: [string, Uint8Array][] = [];
const addCall = <I extends DescMessage>(path: string, input: I, message: MessageInitShape<I>, bytes?: number) =>
  OPEN_CALLS.push([path, frameMessage(toBinary(input, create(input, message))).subarray(0, bytes)]);
addCall('/norikv.v1.Meta/WatchCluster', WatchClusterRequestSchema, {});
addCall('/grpc.health.v1.Health/Watch', HealthCheckRequestSchema, {});
addCall('/norikv.v1.Kv/Pipeline', OperationFrameSchema, { kinds: new Uint8Array([1]), keys: [utf8('a')] }, 9);
addCall('/norikv.v1.Kv/Pipeline', OperationFrameSchema, {
  kinds: new Uint8Array([2]),
  keys: [utf8('a')],
  values: [utf8('v')],
});

test.each([
  ['is cut with its connection', undefined],
  ['is reset with NO_ERROR', http2.constants.NGHTTP2_NO_ERROR],
  ['is reset with INTERNAL_ERROR', http2.constants.NGHTTP2_INTERNAL_ERROR],
  ['is reset with CANCEL', http2.constants.NGHTTP2_CANCEL],
])('a call that %s is not an error', async (_name, code) => {
  server.node.holding = true;
  for (const contentType of ['application/grpc+proto', 'application/grpc-web+proto']) {
    for (const [path, bytes] of OPEN_CALLS) {
      lines.length = 0;
      const session = http2.connect(server.url).on('error', () => {});
      const stream = session.request({ ':method': 'POST', ':path': path, 'content-type': contentType, te: 'trailers' });
      stream.on('error', () => {});
      stream.write(bytes);
      // The PING is acknowledged after the preceding data has been processed.
      await new Promise((resolve) => session.ping(resolve));
      await new Promise((resolve) => setTimeout(resolve, 10));
      if (code !== undefined) stream.close(code);
      else session.destroy();
      await new Promise((resolve) => setTimeout(resolve, 10));
      session.destroy();
      await until(() => server.meter.value('rpc_connections') === 0);
      expect(aboveDebug()).toEqual([]);
    }
  }
});

test.each([
  ['HTTP/1.1', false],
  ['HTTP/2', true],
])('a blocked response to a client that disconnects is not an error, over %s', async (_name, isHttp2) => {
  const { node } = server;
  const cluster = node.cluster();
  node.cluster = () => ({ ...cluster, shardLeaders: new Array(6 << 20).fill(1) });
  const request = frameMessage(toBinary(WatchClusterRequestSchema, create(WatchClusterRequestSchema, {})));
  const headers = { 'content-type': 'application/connect+proto' };
  const path = '/norikv.v1.Meta/WatchCluster';
  const session = isHttp2 ? http2.connect(server.url).on('error', () => {}) : undefined;
  const call =
    session?.request({ ':method': 'POST', ':path': path, ...headers }) ??
    http.request(`${server.url}${path}`, { method: 'POST', headers });
  call.on('error', () => {}).end(request);
  await new Promise((resolve) => call.once('response', resolve));
  expect(lines).toEqual([]);
  (session ?? call).destroy();
  await until(() => node.clusterListeners === 0);
  expect(aboveDebug()).toEqual([]);
});

test('an internal failure is still an error', async () => {
  server.node.cluster = () => {
    throw new TypeError('a defect');
  };
  const meta = createClient(Meta, createConnectTransport({ baseUrl: server.url, httpVersion: '1.1' }));
  await expect(meta.watchCluster({})[Symbol.asyncIterator]().next()).rejects.toThrow('a defect');
  expect(aboveDebug()).toMatchObject([
    { level: 'error', message: 'A call failed', fields: { method: 'WatchCluster', err: { message: 'a defect' } } },
  ]);
});

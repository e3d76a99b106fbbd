// `Kv.Watch` on the client port, with feeds that the tests fill.
import { once } from 'node:events';
import http2 from 'node:http2';
import net from 'node:net';
import { ConnectError, createClient } from '@connectrpc/connect';
import { until } from 'nori-testkit';
import { ErrorCode, ErrorDetailSchema, frameMessage, Kv, LIMITS } from 'norikv-protocol';
import { afterEach, describe, expect, test } from 'vitest';
import type { ClientPortLimits } from '../../../src/adapters/rpc/client-port.js';
import { NodeError } from '../../../src/domain/node-error.js';
import type { Change } from '../../../src/domain/watch/change.js';
import { PortClient, RPC_TRANSPORTS } from '../../cluster/access/transports.js';
import { permissions, type TestAccessOptions } from '../support/access.js';
import { frame, header, PREFACE } from '../support/http2-frames.js';
import { PipelineClient, utf8 } from '../support/pipeline-client.js';
import { startClientPort } from '../support/ports.js';

const key = utf8('k');
const change = (bytes: number): Change => ({
  kind: 'put',
  key,
  value: new Uint8Array(bytes).fill(7),
  version: { term: 1, index: 2 },
  expiresAtMs: 3,
});
const LARGE = { changes: [change(LIMITS.valueBytesMax)] };
/** A `WatchRequest` for `key`. */
const REQUEST = frameMessage(Uint8Array.of(0x0a, 1, ...key));

let server: Awaited<ReturnType<typeof startClientPort>>;
const cleanups: (() => unknown)[] = [];

const start = async (limits: Partial<ClientPortLimits> = {}, security: TestAccessOptions = {}) => {
  server = await startClientPort(limits, undefined, [], undefined, security);
};

afterEach(async () => {
  for (const cleanup of cleanups.splice(0)) cleanup();
  await server.transport.close();
});

const feedAt = async (position: number) => {
  await until(() => server.node.feeds.length > position);
  return server.node.feeds[position]!;
};

const codeOf = (error: unknown): string | undefined =>
  ConnectError.from(error)
    .findDetails(ErrorDetailSchema)
    .map(({ code }) => ErrorCode[code])[0];

const VIAS = RPC_TRANSPORTS.filter(({ name }) => /^gRPC$|HTTP\/1|text/.test(name));

describe.each(VIAS)('over $name', (via) => {
  const watch = (request: object = { keys: [key] }, options: object = {}) => {
    const client = new PortClient(server.target, undefined);
    cleanups.push(() => client.close());
    return createClient(Kv, client.transport(via)).watch(request, options)[Symbol.asyncIterator]();
  };

  test('delivers batches, and then the error of the feed', async () => {
    await start();
    const query = { keys: [key], prefixes: [utf8('')], initial: true, cursor: 'c1', progressIntervalMs: 300 };
    const responses = watch(query);
    const first = responses.next();
    const feed = await feedAt(0);
    expect(feed.query).toMatchObject(query);
    feed.push({ cursor: 'c2', reset: true, unreachableGroups: 2 });
    feed.push({ changes: [change(200_000)] });
    expect((await first).value).toMatchObject({ keys: [], cursor: 'c2', reset: true, unreachableGroups: 2 });
    const { values, ...columns } = (await responses.next()).value;
    expect(columns).toMatchObject({ keys: [key], terms: [1], indexes: [2], expiriesMs: [3], synced: true });
    expect(Buffer.compare(values[0], change(200_000).value)).toBe(0);
    feed.close(new NodeError('COMPACTED', 'gone'));
    expect(await responses.next().catch(codeOf)).toBe('COMPACTED');
  });

  test('reports a refused query, and a call for another cluster', async () => {
    await start();
    const headers = { 'norikv-cluster-id': 'ab'.repeat(16) };
    expect(await watch(undefined, { headers }).next().catch(codeOf)).toBe('UNAVAILABLE');
    server.node.failure = new NodeError('INVALID_ARGUMENT', 'no');
    expect(await watch().next().catch(codeOf)).toBe('INVALID_ARGUMENT');
    expect(server.node.feeds).toEqual([]);
  });

  test('closes the feed when the client cancels or disconnects', async () => {
    await start();
    const abort = new AbortController();
    void watch(undefined, { signal: abort.signal }).next().catch(codeOf);
    const cancelled = await feedAt(0);
    abort.abort();
    await until(() => cancelled.closed !== undefined);
    const first = watch().next();
    const disconnected = await feedAt(1);
    disconnected.push();
    await first;
    cleanups.pop()!();
    await until(() => disconnected.closed !== undefined);
  });

  test('ends when the token is revoked', async () => {
    await start({}, { mode: 'require' });
    const headers = { authorization: `Bearer ${server.users.add('ann', permissions(['k']))}` };
    const ended = watch(undefined, { headers }).next().catch(codeOf);
    const feed = await feedAt(0);
    server.users.commit({ kind: 'remove', name: 'ann' });
    expect(await ended).toBe('UNAUTHENTICATED');
    expect(feed.closed).toBeDefined();
  });

  test('ends with UNAVAILABLE when the port drains', async () => {
    await start();
    const responses = watch();
    const first = responses.next();
    (await feedAt(0)).push();
    await first;
    const drained = server.transport.drain(600_000);
    expect(await responses.next().catch(codeOf)).toBe('UNAVAILABLE');
    await drained;
  });
});

const connect = (options: http2.ClientSessionOptions = {}) => {
  const session = http2.connect(server.url, options).on('error', () => {});
  cleanups.push(() => session.destroy());
  return session;
};

/** Opens a watch whose responses are not read. */
const open = (session: http2.ClientHttp2Session, type: string, headers = {}, body: Uint8Array = REQUEST) =>
  session
    .request({ ':method': 'POST', ':path': '/norikv.v1.Kv/Watch', 'content-type': type, ...headers })
    .on('error', () => {})
    .end(body);

const statusOf = async (stream: http2.ClientHttp2Stream): Promise<string> => {
  const [head] = await once(stream.resume(), 'response');
  const status = head['grpc-status'] === undefined ? (await once(stream, 'trailers'))[0] : head;
  return `${status['grpc-status']} ${status['grpc-message']}`;
};

test('a gRPC watch honours its timeout, and rejects invalid requests', async () => {
  await start();
  const status = (headers: object, body?: Uint8Array) => statusOf(open(connect(), 'application/grpc', headers, body));
  expect(await status({ 'grpc-timeout': '50m' })).toMatch(/^4 /);
  expect(server.node.feeds.every(({ closed }) => closed !== undefined)).toBe(true);
  expect(await status({}, new Uint8Array(0))).toMatch(/^12 The call sent no message/);
  expect(await status({}, frameMessage(Uint8Array.of(0x0a, 5)))).toMatch(/^13 .*not a valid norikv.v1.WatchRequest/);
  const prefixes = Buffer.alloc(2 * (LIMITS.watchRangesMax + 1), Uint8Array.of(0x12, 0));
  expect(await status({}, frameMessage(prefixes))).toMatch(/^3 .*over 1024 keys and prefixes/);
});

test.each(['application/grpc', 'application/grpc-web'])(
  'stalled %s watches take one batch each, and disturb neither operations nor other watches',
  async (type) => {
    // Together the responses exceed the memory limit of a Node.js session.
    const stalled = 70;
    await start();
    const session = connect();
    await once(session, 'connect');
    session.setLocalWindowSize(1 << 30);
    const streams = Array.from({ length: stalled }, () => open(session, type));
    await feedAt(stalled - 1);
    const { feeds } = server.node;
    for (const feed of feeds) for (const batch of [LARGE, LARGE]) feed.push(batch);
    await Promise.all(streams.map((stream) => once(stream, 'response')));

    const pipeline = new PipelineClient(server.url, session);
    pipeline.send({ kinds: Uint8Array.of(2), keys: [key], values: [change(1 << 20).value] });
    await pipeline.answered(1);
    const healthy = open(session, type);
    (await feedAt(stalled)).push();
    await once(healthy, 'data');
    expect(feeds.map(({ taken, closed }) => closed ?? taken)).toEqual(new Array(stalled + 1).fill(1));
    streams[0]!.resume();
    await until(() => feeds[0]!.taken === 2);
  },
);

test('a drain waits for no stalled watch, even if its client does not read its socket', async () => {
  await start();
  const stalled = open(connect(), 'application/grpc');
  await feedAt(0);
  const http1 = net.connect(server.port, '127.0.0.1').on('error', () => {});
  cleanups.push(() => http1.destroy());
  const head = `POST /norikv.v1.Kv/Watch HTTP/1.1\r\nhost: 127.0.0.1\r\ncontent-type: application/grpc-web\r\n`;
  http1.write(Buffer.concat([Buffer.from(`${head}content-length: ${REQUEST.length}\r\n\r\n`), REQUEST]));
  const frozen = net.connect(server.port, '127.0.0.1').on('error', () => {});
  cleanups.push(() => frozen.destroy());
  const fields = { ':method': 'POST', ':scheme': 'http', ':path': '/norikv.v1.Kv/Watch', ':authority': 'node' };
  const block = Object.entries({ ...fields, 'content-type': 'application/grpc' }).map((pair) => header(...pair));
  const [SETTINGS, HEADERS, DATA] = [4, 1, 0];
  frozen.write(Buffer.concat([PREFACE, frame(SETTINGS, 0, 0, Buffer.alloc(0))]));
  frozen.write(Buffer.concat([frame(HEADERS, 4, 1, Buffer.concat(block)), frame(DATA, 1, 1, REQUEST)]));
  await feedAt(2);
  for (const feed of server.node.feeds) for (let i = 0; i < 50; i++) feed.push(LARGE);
  await once(stalled, 'response');
  await server.transport.drain(600_000);
  await until(() => stalled.closed);
  expect(stalled.rstCode).toBe(http2.constants.NGHTTP2_REFUSED_STREAM);
  expect(server.node.feeds.map((feed) => feed.closed?.code)).toEqual(new Array(3).fill('UNAVAILABLE'));
});

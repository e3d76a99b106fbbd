// A burst of cheap requests, or a body in tiny pieces, must not keep the node from its timers and its peers.
import http2 from 'node:http2';
import net from 'node:net';
import { gzipSync } from 'node:zlib';
import fc from 'fast-check';
import { systemClock } from 'nori-io';
import { until } from 'nori-testkit';
import { frameMessage } from 'norikv-protocol';
import { expect, onTestFinished, test, vi } from 'vitest';
import { TurnLimiter } from '../../../src/adapters/net/turn-limiter.js';
import { BodyBuffer } from '../../../src/adapters/requests/body-buffer.js';
import { limitRequestBody } from '../../../src/adapters/rpc/request-limit.js';
import { startClientPort, startHttpPort } from '../support/ports.js';

const started = async (starting) => {
  const server = await starting;
  onTestFinished(() => server.transport.close());
  return server;
};

/** Counts calls in all, and the most within one iteration of the event loop. */
const counter = () => {
  const counts = { all: 0, most: 0 };
  let inTurn = 0;
  const count = () => {
    if (inTurn++ === 0) setImmediate(() => (inTurn = 0));
    counts.all++;
    counts.most = Math.max(counts.most, inTurn);
  };
  return { counts, count };
};

const countVerdicts = ({ readiness }) => {
  const { counts, count } = counter();
  vi.spyOn(readiness, 'verdict').mockImplementation(() => count() ?? { ready: true, reasons: [] });
  return counts;
};

/** The limiter's iteration and the counter's overlap. */
const MOST = 2 * 64;

test('pipelined HTTP/1.1 requests are spread over iterations', async () => {
  const server = await started(startHttpPort());
  const counts = countVerdicts(server);
  const socket = net.connect(server.port, '127.0.0.1').on('error', () => {});
  socket.resume().write('GET /readyz HTTP/1.1\r\nHost: localhost\r\n\r\n'.repeat(500));
  await until(() => counts.all === 500);
  expect(counts.most).toBeLessThanOrEqual(MOST);
});

test('calls for Connect on HTTP/2 are spread over iterations', async () => {
  const server = await started(startClientPort());
  const counts = countVerdicts(server);
  const session = http2.connect(server.url).on('error', () => {});
  await until(() => session.remoteSettings.maxConcurrentStreams === 256);
  const headers = { ':method': 'POST', ':path': '/grpc.health.v1.Health/List', 'content-type': 'application/proto' };
  const statuses = [];
  for (let i = 0; i < 250; i++) {
    const stream = session.request(headers).on('error', () => {});
    stream.on('response', (response) => statuses.push(response[':status']));
    stream.resume().end();
  }
  await until(() => statuses.length === 250);
  expect([new Set(statuses), counts.most <= MOST]).toEqual([new Set([200]), true]);
});

const piecesFor = async (type, chunks, onPiece = () => {}) => {
  const account = { received: () => {}, expectRequest: () => undefined, keepRequest: () => {} };
  const body = (async function* () {
    yield* chunks;
  })();
  const request = { body, header: new Headers({ 'content-type': type }) };
  const pieces = [];
  for await (const piece of limitRequestBody(request, account, new TurnLimiter(systemClock))) {
    onPiece();
    pieces.push(Buffer.from(piece));
  }
  return pieces;
};

test('the messages of one stream are spread over iterations', async () => {
  const { counts, count } = counter();
  await piecesFor('application/connect+proto', [Buffer.alloc(5 * 500)], count);
  expect([counts.all, counts.most <= MOST + 1]).toEqual([500, true]);
});

test('large messages are decoded in iterations of their own', async () => {
  const { counts, count } = counter();
  await piecesFor('application/connect+proto', new Array(5).fill(frameMessage(new Uint8Array(2 ** 20))), count);
  expect([counts.all, counts.most <= 2]).toEqual([5, true]);
});

test('a service that needs no token decodes no large message, however small it is compressed', async () => {
  const server = await started(startClientPort());
  const response = await fetch(`${server.url}/grpc.health.v1.Health/Check`, {
    method: 'POST',
    headers: { 'content-type': 'application/proto', 'content-encoding': 'gzip' },
    body: gzipSync(Buffer.alloc(2 ** 20, Buffer.of(0x12, 0))),
  });
  expect(await response.json()).toMatchObject({ message: expect.stringContaining('the limit is 16384') });
});

test('Connect gets each message in one piece, however the body is split', async () => {
  const messages = fc.array(fc.uint8Array({ maxLength: 20 }), { minLength: 1, maxLength: 5 });
  const sizes = fc.array(fc.integer({ min: 1, max: 12 }), { minLength: 1 });
  const property = fc.property(messages, sizes, fc.nat(4), async (given, lengths, cutBytes) => {
    const framed = given.map((message) => Buffer.from(frameMessage(message)));
    framed.push(framed.pop().subarray(0, -cutBytes || undefined));
    const whole = Buffer.concat(framed);
    const chunks = [];
    for (let at = 0; at < whole.length; at += chunks.at(-1).length) {
      chunks.push(whole.subarray(at, at + lengths[chunks.length % lengths.length]));
    }
    expect(await piecesFor('application/grpc-web', chunks)).toEqual(framed);
    expect(await piecesFor('application/proto', chunks)).toEqual([whole]);
  });
  await fc.assert(property);
});

test('a body keeps none of its chunks, and outgrows neither twice its size nor its limit', () => {
  const body = new BodyBuffer();
  const chunk = Uint8Array.of(1);
  for (let length = 1; length <= 1000; length++) {
    body.push(chunk, 1000);
    expect(body.bytes.buffer.byteLength).toBeLessThanOrEqual(Math.min(2 * length, 1000));
  }
  chunk.fill(2);
  expect(body.bytes).toEqual(new Uint8Array(1000).fill(1));
});

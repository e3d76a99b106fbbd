// A client that resets its call in the first bytes of a connection must not crash the node.
import { once } from 'node:events';
import net from 'node:net';
import { until } from 'nori-testkit';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { frame, header, PREFACE } from '../support/http2-frames.js';
import { PipelineClient, utf8 } from '../support/pipeline-client.js';
import { startClientPort } from '../support/ports.js';

let server: Awaited<ReturnType<typeof startClientPort>>;
let uncaught: unknown[];
const note = (error: unknown) => uncaught.push(error);

beforeEach(async () => {
  uncaught = [];
  process.on('uncaughtException', note);
  server = await startClientPort();
});

afterEach(async () => {
  await server.transport.close();
  process.off('uncaughtException', note);
});

const headers = (path: string, more: Record<string, string>): Buffer =>
  Buffer.concat(
    Object.entries({ ':method': 'POST', ':scheme': 'http', ':authority': 'localhost', ':path': path, ...more }).map(
      ([name, value]) => header(name, value),
    ),
  );

const END_HEADERS = 4;
const NO_ERROR = 0;
const CANCEL = 8;

describe.each([NO_ERROR, CANCEL])('with code %i', (code) => {
  test.each([
    ['a pipeline', '/norikv.v1.Kv/Pipeline', { 'content-type': 'application/grpc' }],
    ['a call that waits for 100', '/norikv.v1.Kv/Put', { 'content-type': 'application/json', expect: '100-continue' }],
    ['a call', '/norikv.v1.Kv/Put', { 'content-type': 'application/json' }],
    ['a call of nothing', '/', {}],
  ])('%s that is reset at once affects nothing else', async (_name, path, more) => {
    const socket = net.connect(server.port, '127.0.0.1').on('error', () => {});
    socket.write(
      Buffer.concat([
        PREFACE,
        frame(4, 0, 0, Buffer.alloc(0)),
        frame(1, END_HEADERS, 1, headers(path, more)),
        frame(3, 0, 1, Buffer.from([0, 0, 0, code])),
      ]),
    );
    await new Promise((resolve) => setTimeout(resolve, 200));
    socket.destroy();
    const client = new PipelineClient(server.url);
    client.send({ kinds: new Uint8Array([1]), keys: [utf8('a')] });
    await client.answered(1);
    client.destroy();
    await until(() => server.meter.value('rpc_connections') === 0);
    expect(uncaught).toEqual([]);
    expect(server.meter.value('rpc_pipeline_streams')).toBe(0);
  });
});

test('a connection that breaks right after its first request affects nothing else', async () => {
  const socket = net.connect(server.port, '127.0.0.1').on('error', () => {});
  socket.write(
    Buffer.concat([
      PREFACE,
      frame(4, 0, 0, Buffer.alloc(0)),
      frame(1, END_HEADERS, 1, headers('/', {})),
      // A window update beyond the maximum.
      frame(8, 0, 0, Buffer.from([0x7f, 0xff, 0xff, 0xff])),
    ]),
  );
  await new Promise((resolve) => setTimeout(resolve, 200));
  socket.destroy();
  expect(uncaught).toEqual([]);
});

test('a connection keeps its other calls while thousands are cancelled', async () => {
  const client = new PipelineClient(server.url);
  const get = async (firstId: number) => {
    client.send({ firstId, kinds: new Uint8Array([1]), keys: [utf8('a')] });
    await client.answered(firstId + 1);
  };
  const cancel = async () => {
    const call = { ':method': 'POST', ':path': '/norikv.v1.Kv/Get', 'content-type': 'application/grpc' };
    const stream = client.session.request(call).on('error', () => {});
    await new Promise((resolve) => stream.write('\0', resolve));
    stream.destroy();
    await once(stream, 'close');
  };
  for (let round = 0; round < 15; round++) {
    await Promise.all(Array.from({ length: 100 }, cancel));
    await get(round);
  }
  client.destroy();
});

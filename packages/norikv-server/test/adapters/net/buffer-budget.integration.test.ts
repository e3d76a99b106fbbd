// Clients that do not read responses or finish requests are disconnected before they fill the node's memory.
import { type ClientHttp2Session, connect } from 'node:http2';
import net from 'node:net';
import { create, toBinary } from '@bufbuild/protobuf';
import { systemClock } from 'nori-io';
import { until } from 'nori-testkit';
import { frameMessage, GetRequestSchema, OPERATION_KIND, OperationFrameSchema } from 'norikv-protocol';
import { afterEach, expect, test } from 'vitest';
import { BufferBudget } from '../../../src/adapters/net/buffer-budget.js';
import { silentLogger } from '../../../src/ports/logger.js';
import { PipelineClient, utf8 } from '../support/pipeline-client.js';
import { startClientPort, startHttpPort } from '../support/ports.js';

const MIB = 1024 * 1024;
const GET = OPERATION_KIND.get;

let server: Awaited<ReturnType<typeof startClientPort>>;
let httpServer: Awaited<ReturnType<typeof startHttpPort>> | undefined;
const clients: { destroy(): void }[] = [];
afterEach(async () => {
  for (const client of clients.splice(0)) client.destroy();
  await server?.transport.close();
  await httpServer?.transport.close();
});

const start = async () => {
  server = await startClientPort({ heldBytesMax: 32 * MIB });
  const reader = new PipelineClient(server.url);
  clients.push(reader);
  reader.send({
    firstId: 1,
    kinds: new Uint8Array([OPERATION_KIND.put]),
    keys: [utf8('k')],
    values: [new Uint8Array(1_000_000)],
  });
  await reader.answered(1);
  return reader;
};

/** Reads the value again over a separate connection. */
const stillServes = async (reader: PipelineClient) => {
  reader.send({ firstId: 2, kinds: new Uint8Array([GET]), keys: [utf8('k')] });
  await reader.answered(2);
};

const CALLS = {
  Get: toBinary(GetRequestSchema, create(GetRequestSchema, { key: utf8('k') })),
  Pipeline: toBinary(
    OperationFrameSchema,
    create(OperationFrameSchema, { firstId: 1, kinds: new Uint8Array([GET]), keys: [utf8('k')] }),
  ),
};

/** Calls `method` many times over one connection without reading the responses. */
const ask = (method: keyof typeof CALLS, times: number): ClientHttp2Session => {
  const session = connect(server.url);
  session.on('error', () => {});
  clients.push(session);
  for (let i = 0; i < times; i++) {
    const stream = session.request({
      ':method': 'POST',
      ':path': `/norikv.v1.Kv/${method}`,
      'content-type': 'application/grpc+proto',
    });
    stream.on('error', () => {});
    stream.end(frameMessage(CALLS[method]));
  }
  return session;
};

test.each(['Get', 'Pipeline'] as const)(
  'a connection that reads no answers of %s is cut, others go on',
  async (method) => {
    const reader = await start();
    const modest = ask(method, 4);
    const greedy = ask(method, 100);
    await until(() => greedy.destroyed);
    expect(modest.destroyed).toBe(false);
    await stillServes(reader);
  },
);

test.each(['/kv/k', '/kv/'])('on the HTTP port, too: %s', async (path) => {
  const cut: unknown[] = [];
  const logger = { ...silentLogger, warn: (fields: unknown) => void cut.push(fields) };
  httpServer = await startHttpPort({ heldBytesMax: 8 * MIB, logger });
  const { port, url } = httpServer;
  await fetch(`${url}/kv/k`, { method: 'PUT', body: new Uint8Array(MIB) });
  // More than the kernel's buffers can hold.
  const requests = `GET ${path} HTTP/1.1\r\nHost: localhost\r\n\r\n`.repeat(50);
  for (let i = 0; i < 20; i++) {
    const socket = net.connect(port, '127.0.0.1').on('error', () => {});
    clients.push(socket.pause());
    socket.write(requests);
  }
  await until(() => cut.length > 0);
  expect((await (await fetch(`${url}/kv/k`)).arrayBuffer()).byteLength).toBe(MIB);
});

test.each([
  ['client', 'POST /norikv.v1.Kv/Put', 'application/json'],
  ['HTTP', 'PUT /kv/k', 'application/octet-stream'],
])('stalled requests on the %s port are closed, and others continue', async (port, line, type) => {
  const cut: unknown[] = [];
  const logger = { ...silentLogger, warn: (fields: unknown) => void cut.push(fields) };
  if (port === 'client') server = await startClientPort({ heldBytesMax: 8 * MIB }, logger);
  else httpServer = await startHttpPort({ heldBytesMax: 8 * MIB, logger });
  const target = port === 'client' ? server : httpServer!;
  const head = `${line} HTTP/1.1\r\nHost: localhost\r\nContent-Type: ${type}\r\nContent-Length: ${MIB}\r\n\r\n`;
  for (let i = 0; i < 12; i++) {
    const socket = net.connect(target.port, '127.0.0.1').on('error', () => {});
    clients.push(socket);
    socket.write(head);
    socket.write(new Uint8Array(MIB - 1));
  }
  await until(() => cut.length > 0);
  // The client port returns 404 here, which shows that it responds.
  expect([200, 404]).toContain((await fetch(`${target.url}/livez`)).status);
});

test.each(['Put', 'Pipeline'])('stalled HTTP/2 messages of %s are closed', async (method) => {
  const reader = await start();
  // By default a client rejects responses while it has 10 MB to send.
  const session = connect(server.url, { maxSessionMemory: 1000 });
  session.on('error', () => {});
  clients.push(session);
  const message = frameMessage(new Uint8Array(MIB));
  for (let i = 0; i < 50; i++) {
    const headers = { ':method': 'POST', ':path': `/norikv.v1.Kv/${method}`, 'content-type': 'application/grpc+proto' };
    const stream = session.request(headers).on('error', () => {});
    stream.write(message.subarray(0, MIB - 1));
  }
  await until(() => session.destroyed);
  await stillServes(reader);
});

test('closes the largest consumers, and only as many as needed', async () => {
  const cut: number[] = [];
  const sizes = [10, 60, 30, 50];
  const held = new BufferBudget(100, systemClock, silentLogger, () =>
    sizes.map((heldBytes) => ({ heldBytes, client: '', destroy: () => cut.push(heldBytes) })),
  );
  const turn = () => new Promise((resolve) => setImmediate(resolve));
  held.count(12);
  await turn();
  expect(cut).toEqual([]);
  held.count(1);
  await turn();
  expect(cut).toEqual([60]);
});

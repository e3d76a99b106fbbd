// Pipelined HTTP/1.1 requests are served one at a time, because early responses would have to be buffered.
import net from 'node:net';
import { until } from 'nori-testkit';
import { afterEach, expect, test } from 'vitest';
import { startClientPort, startHttpPort } from '../support/ports.js';

let close = async () => {};
let socket: net.Socket;

afterEach(async () => {
  socket.destroy();
  await close();
});

const send = (port: number, text: string): { received: string } => {
  const answers = { received: '' };
  socket = net.connect(port, '127.0.0.1').on('error', () => {});
  socket.setEncoding('latin1').on('data', (data: string) => {
    answers.received += data;
  });
  socket.write(text);
  return answers;
};

const put = (i: number): string => `PUT /kv/k${i} HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\nx`;

test('on the HTTP port, in their order', async () => {
  const server = await startHttpPort();
  close = () => server.transport.close();
  server.node.holding = true;
  const answers = send(server.port, Array.from({ length: 10 }, (_, i) => put(i)).join(''));
  await until(() => server.node.heldWrites === 1);
  await new Promise((resolve) => setTimeout(resolve, 20));
  expect(server.node.heldWrites).toBe(1);
  server.node.release();
  await until(() => server.node.size === 10);
  await until(() => answers.received.split('HTTP/1.1 200').length === 11);
});

test.each([
  ['h2c', '/livez', /HTTP\/1\.1 200 [\s\S]*"version"[\s\S]*HTTP\/1\.1 200 [\s\S]*ok\n$/],
  ['websocket', '/ws/events?format=json', /HTTP\/1\.1 200 [\s\S]*"version"[\s\S]*HTTP\/1\.1 101 [\s\S]*"snapshot"/],
])('on the HTTP port, also one that asks for %s', async (protocol, path, expected) => {
  const server = await startHttpPort();
  close = () => server.transport.close();
  server.node.holding = true;
  const upgrade =
    `Connection: Upgrade\r\nUpgrade: ${protocol}\r\nSec-WebSocket-Version: 13\r\n` +
    `Sec-WebSocket-Key: ${'A'.repeat(22)}==\r\n`;
  const answers = send(server.port, `${put(1)}GET ${path} HTTP/1.1\r\nHost: localhost\r\n${upgrade}\r\n`);
  await until(() => server.node.heldWrites === 1);
  server.node.release();
  await until(() => expected.test(answers.received));
});

test('on the HTTP port, an h2c offer behind a request with an unsupported Expect', async () => {
  const server = await startHttpPort();
  close = () => server.transport.close();
  const refused = 'GET /livez HTTP/1.1\r\nHost: localhost\r\nExpect: more\r\n\r\n';
  const offer = 'GET /livez HTTP/1.1\r\nHost: localhost\r\nConnection: Upgrade\r\nUpgrade: h2c\r\n\r\n';
  const answers = send(server.port, `${refused}${offer}`);
  await until(() => /HTTP\/1\.1 417 [\s\S]*HTTP\/1\.1 200 [\s\S]*ok\n$/.test(answers.received));
});

test('on the HTTP port, an h2c offer behind a request that Node.js rejects, which closes the connection', async () => {
  const server = await startHttpPort();
  close = () => server.transport.close();
  const refused = 'GET /livez HTTP/1.1\r\n\r\n';
  send(server.port, `${refused}GET /livez HTTP/1.1\r\nHost: localhost\r\nConnection: Upgrade\r\nUpgrade: h2c\r\n\r\n`);
  await until(() => socket.destroyed);
  expect((await fetch(`${server.url}/livez`)).status).toBe(200);
});

test('requests behind a response that closes the connection are not executed', async () => {
  const server = await startHttpPort();
  close = () => server.transport.close();
  const chunks = `10000\r\n${'x'.repeat(0x10000)}\r\n`.repeat(17);
  const answers = send(
    server.port,
    `PUT /kv/a HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n${chunks}0\r\n\r\n${put(1)}`,
  );
  await until(() => socket.destroyed);
  expect(answers.received).toMatch(/^HTTP\/1\.1 413 /);
  expect(server.node.writes).toHaveLength(0);
});

test('on the client port', async () => {
  const server = await startClientPort();
  close = () => server.transport.close();
  server.node.holding = true;
  const body = JSON.stringify({ key: 'YQ==', value: 'YQ==' });
  const request =
    `POST /norikv.v1.Kv/Put HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n` +
    `Content-Length: ${body.length}\r\n\r\n${body}`;
  send(server.port, request.repeat(10));
  await until(() => server.node.heldWrites === 1);
  await new Promise((resolve) => setTimeout(resolve, 20));
  expect(server.node.heldWrites).toBe(1);
});

test('a connection with too many queued requests is closed', async () => {
  const server = await startHttpPort();
  close = () => server.transport.close();
  server.node.holding = true;
  send(server.port, Array.from({ length: 2000 }, (_, i) => put(i)).join(''));
  await until(() => socket.destroyed);
  expect(server.node.writes.length).toBe(1);
});

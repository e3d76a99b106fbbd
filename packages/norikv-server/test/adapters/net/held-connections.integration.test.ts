// Clients that do not close after the last response are disconnected, so they neither use up connections nor delay a
// drain.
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

const hold = (port: number, text: string): void => {
  socket = net.connect({ port, host: '127.0.0.1', allowHalfOpen: true });
  socket
    .on('error', () => {})
    .resume()
    .write(text);
};

const ended = () => new Promise((resolve) => socket.on('end', resolve));

test.each([
  ['offers h2c and wants no more', '/livez', 'close, Upgrade\r\nUpgrade: h2c'],
  ['wants a WebSocket where there is none', '/x', 'Upgrade\r\nUpgrade: websocket'],
])('on the HTTP port, one that %s', async (_name, path, connection) => {
  const server = await startHttpPort();
  close = () => server.transport.close();
  hold(server.port, `GET ${path} HTTP/1.1\r\nHost: localhost\r\nConnection: ${connection}\r\n\r\n`);
  await ended();
  await until(() => server.meter.value('http_connections') === 0);
  expect(server.meter.value('http_connections')).toBe(0);
});

test('on the client port, one that stopped in the middle of a request', async () => {
  const server = await startClientPort({ requestTimeoutMs: 100 });
  close = () => server.transport.close();
  hold(server.port, 'GET / HTTP/1.1\r\nHost');
  await ended();
  await until(() => server.meter.value('rpc_connections') === 0);
  expect(server.meter.value('rpc_connections')).toBe(0);
});

test('in a drain', async () => {
  const server = await startHttpPort();
  close = () => server.transport.close();
  server.node.holding = true;
  hold(server.port, 'PUT /kv/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\nx');
  await until(() => server.node.heldWrites === 1);
  const startedMs = performance.now();
  const drained = server.transport.drain(5_000);
  server.node.release();
  await drained;
  expect(performance.now() - startedMs).toBeLessThan(4_000);
});

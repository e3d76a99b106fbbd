import { once } from 'node:events';
import net from 'node:net';
import { until } from 'nori-testkit';
import { expect, onTestFinished, test } from 'vitest';
import { permissions } from '../support/access.js';
import { startClientPort } from '../support/ports.js';

test.each([
  ['holds too many', (leaky) => leaky],
  ['has an invalid token', () => 'wrong'],
])('a client that %s and keeps reconnecting does not push out a slow newcomer (rule 28)', async (_name, tokenOf) => {
  const server = await startClientPort({ connectionsMax: 16 }, undefined, [], undefined, { mode: 'require' });
  onTestFinished(() => server.transport.close());
  const [leaky, shop] = ['leaky', 'shop'].map((name) => server.users.add(name, permissions([''])));
  const connect = async () => {
    const socket = net.connect(server.port, '127.0.0.1').on('error', () => {});
    onTestFinished(() => void socket.destroy());
    await once(socket, 'connect');
    return socket;
  };
  const statusOf = async (socket, token) => {
    let received = '';
    socket.on('data', (chunk) => (received += chunk));
    socket.write(
      `POST /norikv.v1.Kv/Get HTTP/1.1\r\nhost: localhost\r\nauthorization: Bearer ${token}\r\n` +
        'content-type: application/json\r\ncontent-length: 14\r\n\r\n{"key":"YQ=="}',
    );
    await until(() => received !== '' || socket.destroyed);
    return received.slice(9, 12);
  };
  for (let i = 0; i < 16; i++) expect(await statusOf(await connect(), leaky)).toBe('200');
  const newcomer = await connect();
  for (let i = 0; i < 10; i++) expect(await statusOf(await connect(), tokenOf(leaky))).not.toBe('200');
  expect(await statusOf(newcomer, shop)).toBe('200');
});

// Plaintext connections that all send at once, on real sockets. The tests decide when the admission queue moves.
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { type Clock, systemClock } from 'nori-io';
import { expect, onTestFinished, test } from 'vitest';
import { HttpPort } from '../../../src/adapters/http/http-port.js';
import { ClientPort } from '../../../src/adapters/rpc/client-port.js';
import { environment, startHttpPort } from '../support/ports.js';

const COUNT = 20;
const HTTP1 = 'GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n';
const HTTP2 = 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0';

const open = async (port: number): Promise<Socket> => {
  const socket = connect(port, '127.0.0.1').on('error', () => {});
  onTestFinished(() => void socket.destroy());
  await once(socket, 'connect');
  return socket;
};

/** Lets the port accept and read whatever has been sent. */
const settle = async (): Promise<void> => {
  for (let turns = 0; turns < 100; turns++) await nextTurn();
};

/** Starts a port, and a storm on it. The queue does not move before `release`. */
const storm = async (Port: typeof HttpPort | typeof ClientPort, request: string) => {
  let release = (): void => {};
  const released = new Promise<void>((resolve) => {
    release = resolve;
  });
  const clock: Clock = { ...systemClock, nextTurn: (fn) => void released.then(() => systemClock.nextTurn(fn)) };
  const address = { host: '127.0.0.1', port: 0 };
  const transport = new Port({ ...environment({}), clock, address, dashboardFile: new URL(import.meta.url) });
  onTestFinished(() => transport.close());
  const { port } = await transport.listen();
  const sockets = await Promise.all(Array.from({ length: COUNT }, () => open(port)));
  for (const socket of sockets) socket.resume().write(request);
  const waiting = (): Socket[] => sockets.filter((socket) => socket.bytesRead === 0 && !socket.destroyed);
  while (waiting().length > COUNT - 4) await nextTurn();
  await settle();
  return { transport, port, waiting, release };
};

const KINDS = [
  ['HTTP/2 on the client port', ClientPort, HTTP2],
  ['HTTP/1.1 on the client port', ClientPort, HTTP1],
  ['the HTTP port', HttpPort, HTTP1],
] as const;

test.each(KINDS)('%s serves a few at once, and the others in turn, also after a reset', async (_, Port, request) => {
  const { waiting, release } = await storm(Port, request);
  expect(waiting()).toHaveLength(COUNT - 4);
  waiting()[0]!.resetAndDestroy();
  await settle();
  release();
  await Promise.all(waiting().map((socket) => once(socket, 'data')));
});

test.each(KINDS)('%s responds on waiting connections when it drains', async (_, Port, request) => {
  const { transport, waiting, release } = await storm(Port, request);
  const sockets = waiting();
  void transport.drain(3_600_000);
  release();
  await Promise.all(sockets.map((socket) => once(socket, 'close')));
  expect(sockets.filter(({ bytesRead }) => bytesRead > 0)).toHaveLength(COUNT - 4);
});

test('a large body and a half-closed request survive the wait', async () => {
  const { port, release } = await storm(HttpPort, HTTP1);
  const value = Array.from({ length: 100_000 }, (_, at) => at).join();
  const [large, halfClosed] = [await open(port), await open(port)];
  large.write(`PUT /kv/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: ${value.length}\r\n\r\n`);
  await settle();
  large.write(`${value}GET /kv/a HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n`);
  halfClosed.end(HTTP1.replace('livez', 'kv/b'));
  await settle();
  release();
  expect((await text(large)).endsWith(value)).toBe(true);
  expect(await text(halfClosed)).toContain('404 Not Found');
});

test('the HTTP port closes a connection that sends nothing', async () => {
  const { transport, port } = await startHttpPort({ requestTimeoutMs: 20 });
  onTestFinished(() => transport.close());
  expect(await text(await open(port))).toBe('');
});

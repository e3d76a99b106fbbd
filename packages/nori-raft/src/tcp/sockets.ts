// Creates sockets and listeners.
import type { Server, Socket } from 'node:net';
import type { Net } from './net.js';
import type { PeerAddress } from './peer-address.js';

export type { Server, Socket };

/** TCP keepalive, in addition to the transport's own keepalives. */
const KEEP_ALIVE_DELAY_MS = 10_000;

/** Dials through a `Net` or a `PeerTls`. `onConnect` is called once the socket is writable. */
export function dial(net: Pick<Net, 'connect'>, { host, port }: PeerAddress, onConnect: () => void): Socket {
  const socket = net.connect({ host, port }, onConnect).setNoDelay(true);
  // Under Wine, a socket with keepalive fails to connect.
  return socket.once('connect', () => socket.setKeepAlive(true, KEEP_ALIVE_DELAY_MS));
}

export function createListener(net: Net, onConnection: (socket: Socket) => void): Server {
  const options = { noDelay: true, keepAlive: true, keepAliveInitialDelay: KEEP_ALIVE_DELAY_MS };
  const server = net.createServer(options);
  server.on('connection', onConnection);
  return server;
}

export function addressOf(socket: Socket): string {
  return socket.remoteAddress === undefined ? '' : `${socket.remoteAddress} port ${socket.remotePort}`;
}

/** An error's message, including those of an AggregateError from trying several addresses. */
export function describeError(error: Error): string {
  if (error.message !== '') return error.message;
  return error instanceof AggregateError
    ? error.errors.map(String).join('; ')
    : String((error as { code?: unknown }).code);
}

/** A plain Uint8Array view of a Buffer. */
export function plainBytes(chunk: Uint8Array): Uint8Array {
  return new Uint8Array(chunk.buffer, chunk.byteOffset, chunk.byteLength);
}

// Creates sockets and listeners, with or without TLS.
import type { Server, Socket } from 'node:net';
import {
  checkServerIdentity,
  connect as connectTls,
  createServer as createTlsServer,
  type SecureContextOptions,
  TLSSocket,
} from 'node:tls';
import type { NodeId } from '../multi/ports.js';
import type { ResolvedTcpOptions } from './options.js';
import type { PeerAddress } from './peer-address.js';

export type { Server, Socket };

/** TCP keepalive, in addition to the transport's own keepalives. */
const KEEP_ALIVE_DELAY_MS = 10_000;

/** Dials `peer`. `onConnect` is called once the socket is writable and any certificate is verified. */
export function dial(options: ResolvedTcpOptions, peer: NodeId, address: PeerAddress, onConnect: () => void): Socket {
  const { host, port } = address;
  const { net, tls } = options;
  const socket =
    tls === undefined
      ? net.connect({ host, port }, onConnect)
      : connectTls(
          {
            host,
            port,
            ...certificates(tls),
            minVersion: 'TLSv1.3',
            checkServerIdentity: (_host, certificate) =>
              tls.checkNodeName ? checkServerIdentity(peer, certificate) : undefined,
          },
          onConnect,
        );
  return socket.setNoDelay(true).setKeepAlive(true, KEEP_ALIVE_DELAY_MS);
}

/** Callbacks of {@link createListener}. */
export interface ListenerEvents {
  /** A TCP connection was accepted. Precedes `onSocket`, which gets the same socket if there is no TLS. */
  onConnection(raw: Socket): void;
  /** The socket is ready. With TLS, its certificate is from a trusted CA. */
  onSocket(socket: Socket): void;
  onTlsError(error: Error, address: string): void;
}

export function createListener(options: ResolvedTcpOptions, events: ListenerEvents): Server {
  const common = { noDelay: true, keepAlive: true, keepAliveInitialDelay: KEEP_ALIVE_DELAY_MS };
  const { net, tls } = options;
  if (tls === undefined) {
    const server = net.createServer(common);
    server.on('connection', (socket) => {
      events.onConnection(socket);
      if (!socket.destroyed) events.onSocket(socket);
    });
    return server;
  }
  const server = createTlsServer({
    ...common,
    ...certificates(tls),
    minVersion: 'TLSv1.3',
    requestCert: true,
    rejectUnauthorized: true,
    handshakeTimeout: options.connectTimeoutMs,
  });
  server.prependListener('connection', (raw) => events.onConnection(raw));
  server.on('secureConnection', (socket) => events.onSocket(socket));
  server.on('tlsClientError', (error, socket) => {
    events.onTlsError(error, addressOf(socket));
    socket.destroy();
  });
  return server;
}

/** Why the certificate on `socket` is not valid for `nodeId`; undefined if it is, or if names are not checked. */
export function certificateProblem(options: ResolvedTcpOptions, socket: Socket, nodeId: NodeId): string | undefined {
  if (options.tls?.checkNodeName !== true) return undefined;
  if (!(socket instanceof TLSSocket)) return 'there is no certificate';
  return checkServerIdentity(nodeId, socket.getPeerCertificate())?.message;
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

function certificates(tls: NonNullable<ResolvedTcpOptions['tls']>): SecureContextOptions {
  return { ca: pem(tls.ca), cert: pem(tls.cert), key: pem(tls.key) };
}

function pem(text: string | Uint8Array): string {
  return typeof text === 'string' ? text : new TextDecoder().decode(text);
}

import { constants } from 'node:crypto';
import type { Socket } from 'node:net';
import { createServer, type Server, type TLSSocket } from 'node:tls';
import type { Clock } from 'nori-io';
import type { Meter } from 'nori-observe';
import type { TlsCredentials } from '../../ports/credentials.js';
import type { Logger } from '../../ports/logger.js';
import { HandshakeLimiter } from './handshake-limiter.js';
import type { Connection } from './is-tls.js';
import { peek } from './peek.js';
import { type PortName, TlsReporter } from './tls-reporter.js';

/** How long a client has for its first record, and again for its handshake. */
const TIMEOUT_MS = 10_000;
const HANDSHAKE_RECORD = 0x16;
const RECORD_HEADER_BYTES = 5;
const RECORD_BYTES_MAX = 16 * 1024;
/** Forward secrecy and authenticated encryption only. The names with `TLS_` are those of TLS 1.3. */
const CIPHERS =
  'TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256:ECDHE+AESGCM:ECDHE+CHACHA20';
/** In the order of preference. With OpenSSL's default, a TLS 1.2 client gets P-384, which triples a handshake's cost. */
const GROUPS = 'X25519MLKEM768:X25519:P-256:P-384:P-521';
const PROTOCOLS: Readonly<Record<PortName, string[]>> = {
  rpc: ['h2', 'http/1.1', 'http/1.0'],
  http: ['http/1.1', 'http/1.0'],
};

export interface TlsFrontEndOptions {
  /** Returns the current credentials: the same object until they change. */
  readonly credentials: () => TlsCredentials;
  /** Whether the current certificate is valid for a host name or IP address. */
  readonly covers: (host: string) => boolean;
  readonly clock: Clock;
  readonly meter: Meter;
  readonly logger: Logger;
}

/** What a handshake does when OpenSSL reports its result. */
interface Handshake {
  readonly succeed: (socket: TLSSocket) => void;
  readonly fail: (error: Error) => void;
}

/**
 * Terminates TLS for the client port and the HTTP port. A node with `tls=off` has no front end.
 *
 * 1. The first byte of a connection tells TLS from plaintext. Plaintext is passed on in every mode, because probes use
 *    it, and because a refusal must be sent in the client's protocol.
 * 2. A TLS connection waits for its whole first record, so that its handshake does its work when it is admitted.
 * 3. `HandshakeLimiter`, which the ports share, admits the handshake.
 * 4. The port gets the `TLSSocket`. From then on, no code of the front end is in the data path.
 *
 * Only the time in the queue has no timeout: the queue always moves, and a client that was dropped from it would come
 * back at its end.
 *
 * New credentials get a new `tls.Server`, which leaves open connections alone and invalidates session tickets.
 * `setSecureContext` is avoided because it resets every option that it is not given.
 */
export class TlsFrontEnd {
  readonly covers: (host: string) => boolean;
  readonly #options: TlsFrontEndOptions;
  readonly #queue: HandshakeLimiter;
  readonly #reporter: TlsReporter;
  readonly #servers = new Map<PortName, { readonly credentials: TlsCredentials; readonly server: Server }>();
  /** By TCP endpoints: Node.js offers no public link from a `TLSSocket` to the socket that it wraps. */
  readonly #handshakes = new Map<string, Handshake>();

  constructor(options: TlsFrontEndOptions) {
    this.covers = options.covers;
    this.#options = options;
    this.#queue = new HandshakeLimiter(options.clock);
    this.#reporter = new TlsReporter(options);
  }

  get hasWaitingHandshakes(): boolean {
    return this.#queue.hasWaiting;
  }

  /** Calls `serve` with the socket that carries HTTP: `tcp` itself, paused, or a `TLSSocket`. Or destroys `tcp`. */
  accept(port: PortName, tcp: Socket, serve: (socket: Socket) => void): void {
    const client = tcp.remoteAddress;
    const id = endpointsOf(tcp);
    let isHandshaking = false;
    let isOver = false;
    let leaveQueue: (() => void) | undefined;
    /** Returns true on the first call. */
    const end = (): boolean => {
      if (isOver) return false;
      isOver = true;
      timer.cancel();
      leaveQueue?.();
      this.#handshakes.delete(id);
      return true;
    };
    const fail = (cause: Error | 'timeout' | 'closed'): void => {
      // A connection that sent nothing is a TCP health check.
      if (end() && isHandshaking) this.#reporter.handshakeFailed(port, client, cause);
      tcp.destroy();
    };
    const succeed = (socket: TLSSocket): void => {
      if (!end()) return void socket.destroy();
      this.#reporter.handshakeSucceeded(port);
      // Without a listener, a reset would end the process.
      socket.on('error', ignore);
      serve(socket);
    };
    const start = (): void => {
      if (tcp.destroyed) return;
      timer = startTimer();
      this.#handshakes.set(id, { succeed, fail });
      // The `TLSSocket` inherits this, and would otherwise outlive a client that closes during the handshake.
      tcp.allowHalfOpen = false;
      this.#serverOf(port).emit('connection', tcp);
    };
    const startTimer = () => this.#options.clock.setTimer(TIMEOUT_MS, () => fail('timeout'), { unref: true });
    let timer = startTimer();
    tcp.on('error', ignore);
    tcp.once('close', () => fail('closed'));
    const classify = (received: Uint8Array) => {
      isHandshaking = received[0] === HANDSHAKE_RECORD;
      return !isHandshaking || hasWholeRecord(received) || undefined;
    };
    peek(tcp, classify, () => {
      timer.cancel();
      if (isHandshaking) leaveQueue = this.#queue.add(start);
      else if (end()) serve(tcp);
    });
  }

  /** Counts a plaintext connection that carries a request other than a probe. Idempotent. */
  countPlaintext(port: PortName, connection: Connection): void {
    this.#reporter.countPlaintext(port, connection);
  }

  #serverOf(port: PortName): Server {
    const credentials = this.#options.credentials();
    const known = this.#servers.get(port);
    if (known?.credentials === credentials) return known.server;
    const server = createServer({
      cert: credentials.cert,
      key: credentials.key,
      // Given CAs, OpenSSL would build the chain again in every handshake, and send the root too.
      ca: [],
      minVersion: 'TLSv1.2',
      ciphers: CIPHERS,
      ecdhCurve: GROUPS,
      secureOptions: constants.SSL_OP_NO_RENEGOTIATION,
      // In the client's order. Node.js's `fetch` prefers HTTP/1.1, where an abort closes a dead connection.
      ALPNCallback: ({ protocols }) => protocols.find((protocol) => PROTOCOLS[port].includes(protocol)),
    });
    server.on('secureConnection', (socket) => {
      const handshake = this.#handshakes.get(endpointsOf(socket));
      if (handshake === undefined) socket.destroy();
      else handshake.succeed(socket);
    });
    server.on('tlsClientError', (error, socket) => {
      this.#handshakes.get(endpointsOf(socket))?.fail(error);
      socket.destroy();
    });
    this.#servers.set(port, { credentials, server });
    return server;
  }
}

const ignore = (): void => {};

const endpointsOf = ({ remoteAddress, remotePort, localAddress, localPort }: Socket): string =>
  `${remoteAddress} ${remotePort} ${localAddress} ${localPort}`;

/** Also true for a header that is not TLS, which OpenSSL then rejects at once. */
const hasWholeRecord = (received: Uint8Array): boolean => {
  if (received.length < RECORD_HEADER_BYTES) return false;
  const length = (received[3]! << 8) | received[4]!;
  return received[1] !== 3 || length > RECORD_BYTES_MAX || received.length >= RECORD_HEADER_BYTES + length;
};

// The socket handling that the client port and the HTTP port share.

import type { ServerOptions } from 'node:http';
import type { Server, Socket } from 'node:net';
import type { Clock } from 'nori-io';
import type { Gauge } from 'nori-observe';
import { formatAddress } from '../../config/address.js';
import { RESERVE } from '../../domain/memory-limits.js';
import type { Logger } from '../../ports/logger.js';
import { type ListenAddress, ListenError } from '../../ports/transport.js';
import type { ConnectionLimits } from './connection-limits.js';
import { HandshakeLimiter } from './handshake-limiter.js';
import { HostPolicy } from './host-policy.js';
import { type Connection, isTls } from './is-tls.js';
import { RequestTracker } from './request-tracker.js';
import type { TlsFrontEnd } from './tls-front-end.js';
import type { PortName } from './tls-reporter.js';
import { TurnLimiter } from './turn-limiter.js';

const BACKLOG = 1024;
const KEEP_ALIVE_TIMEOUT_MS = 75_000;
export const HEADER_BYTES_MAX = 16 * 1024;

/** The limits of an HTTP/1.1 server. @param requestTimeoutMs how long a request may take to arrive */
export const http1Limits = (requestTimeoutMs: number): ServerOptions => ({
  maxHeaderSize: HEADER_BYTES_MAX,
  headersTimeout: requestTimeoutMs,
  requestTimeout: requestTimeoutMs,
  keepAliveTimeout: KEEP_ALIVE_TIMEOUT_MS,
  connectionsCheckingInterval: Math.min(10_000, requestTimeoutMs),
});

export interface ListenerOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly address: ListenAddress;
  /** Accepted host names besides the listen address, in lower case. Default: none. */
  readonly allowedHosts?: readonly string[];
  /** Origins allowed by CORS. Default: only the node's own. */
  readonly allowedOrigins?: readonly string[];
  /** Shared by the ports of a node. Default: only the port's own limit applies. */
  readonly connectionLimits?: ConnectionLimits | undefined;
  /** Default: the port serves only plaintext. */
  readonly tls?: TlsFrontEnd | undefined;
}

export interface PortCapacity {
  readonly connectionsMax: number;
  /** Whether the port accepts further connections, because `Gate` keeps only those of light users. */
  readonly hasReserve: boolean;
}

/** One port's open connections and host policy. */
export class Listener {
  /** One socket per connection: the TCP socket, until a `TLSSocket` replaces it at the end of a handshake. */
  readonly sockets = new Set<Socket>();
  readonly turns: TurnLimiter;
  readonly requests: RequestTracker;
  /** Replaced by `listen`, which learns the bound address. */
  hosts: HostPolicy;
  readonly #name: PortName;
  readonly #options: ListenerOptions;
  readonly #connections: Gauge;
  /** The port's own, so that a probe waits neither for TLS handshakes nor for a storm on the other port. */
  readonly #plaintextQueue: HandshakeLimiter;
  readonly #queued = new Set<Socket>();
  readonly #capacity: PortCapacity;
  /** With a reserve: the sockets without a valid token, oldest first. */
  readonly #anonymous = new Set<Socket>();
  /** The anonymous sockets whose token has been refused. */
  readonly #unwanted = new Set<Socket>();
  #onEmpty: (() => void) | undefined;

  constructor(name: PortName, options: ListenerOptions, connections: Gauge, capacity: PortCapacity) {
    this.turns = new TurnLimiter(options.clock);
    this.requests = new RequestTracker(this.turns);
    this.#capacity = capacity;
    this.#name = name;
    this.#options = options;
    this.#connections = connections;
    this.#plaintextQueue = new HandshakeLimiter(options.clock);
    this.hosts = new HostPolicy(options.address.host, options.allowedHosts ?? [], options.allowedOrigins);
  }

  /** How many connections the port may have, without its reserve. */
  get limit(): number {
    const { connectionsMax } = this.#capacity;
    return Math.min(connectionsMax, this.#options.connectionLimits?.limit(this.#name) ?? connectionsMax);
  }

  get reserve(): number {
    const { connectionsMax, hasReserve } = this.#capacity;
    const size = hasReserve ? Math.ceil(RESERVE * connectionsMax) : 0;
    return Math.min(size, this.#options.connectionLimits?.reserve ?? size);
  }

  /** Whether connections arrive faster than the node starts them. */
  get hasWaitingHandshakes(): boolean {
    return this.#plaintextQueue.hasWaiting || this.#options.tls?.hasWaitingHandshakes === true;
  }

  /** Makes `server` listen and returns the bound address. @throws ListenError */
  async listen(server: Server): Promise<ListenAddress> {
    const { address, logger } = this.#options;
    const flag = `--${this.#name}-addr`;
    const bound = await listenOn(server, address, flag);
    server.on('error', (error) => logger.error({ err: error }, `Failed to accept a connection on ${flag}`));
    return this.serveAt(bound);
  }

  /** Accepts the host names of the address at which this process or its supervisor listens. */
  serveAt(bound: ListenAddress): ListenAddress {
    const { address, allowedHosts = [], allowedOrigins, tls } = this.#options;
    this.hosts = new HostPolicy(bound.host, [...allowedHosts, address.host.toLowerCase()], allowedOrigins, tls?.covers);
    return bound;
  }

  /** Treats a connection that the supervisor has accepted like one of `server`. */
  adopt(server: Server, socket: Socket): void {
    socket.setNoDelay(true);
    server.emit('connection', socket);
  }

  /**
   * Counts a new connection until it closes, and calls `serve` with the socket that carries HTTP, which may be paused.
   * A connection that exceeds the limits, or whose TLS handshake fails, is never served.
   */
  accept(tcp: Socket, serve: (socket: Socket) => void): void {
    const { tls } = this.#options;
    if (this.sockets.size >= this.limit + this.reserve) {
      // A connection without a token yields to the new one, which may be an admin's. Those that were refused go first,
      // or a client that keeps reconnecting would push out others during their handshake.
      const [refused = tcp] = this.#unwanted.size > 0 ? this.#unwanted : this.#anonymous;
      this.destroy(refused);
      this.countRefused();
      if (refused === tcp) return;
    }
    this.#track(tcp);
    if (tls === undefined) {
      serve(tcp);
      return;
    }
    tls.accept(this.#name, tcp, (socket) => {
      if (socket !== tcp) {
        this.#track(socket);
        this.#forget(tcp);
      }
      serve(socket);
    });
  }

  /**
   * Calls `start` in the connection's turn, unless it has closed by then. A TLS connection has had its turn.
   *
   * Call this when the first bytes have arrived, with the socket paused. Pacing the accepts would not be enough:
   * clients that have connected one by one can still send at once.
   */
  admit(socket: Socket, start: () => void): void {
    if (isTls(socket)) start();
    else {
      this.#queued.add(socket);
      this.#plaintextQueue.pass(() => {
        this.#queued.delete(socket);
        if (!socket.destroyed) start();
      });
    }
  }

  /** The sockets that do not wait for admission. One that does has sent a request, which a drain must still serve. */
  get unqueued(): Socket[] {
    return [...this.sockets].filter((socket) => !this.#queued.has(socket));
  }

  /** Call for each request other than a probe. A node with TLS counts the connections that do not use it. */
  countPlaintext(connection: Connection): void {
    this.#options.tls?.countPlaintext(this.#name, connection);
  }

  /** Frees the connection's room at once, before its `close` event. */
  destroy(socket: Socket): void {
    socket.destroy();
    this.#forget(socket);
  }

  countRefused(): void {
    this.#options.connectionLimits?.countRefused(this.#name);
  }

  setAnonymous(socket: Socket, isAnonymous: boolean): void {
    this.#unwanted.delete(socket);
    if (!isAnonymous) this.#anonymous.delete(socket);
    else if (this.#capacity.hasReserve && this.sockets.has(socket)) this.#anonymous.add(socket);
  }

  /** Makes an anonymous connection the first to yield. */
  setUnwanted(socket: Socket): void {
    if (this.#anonymous.has(socket)) this.#unwanted.add(socket);
  }

  #track(socket: Socket): void {
    this.sockets.add(socket);
    this.setAnonymous(socket, true);
    this.#connections.add(1);
    this.#options.connectionLimits?.setOpen(this.#name, this.sockets.size);
    socket.on('close', () => this.#forget(socket));
  }

  #forget(socket: Socket): void {
    if (!this.sockets.delete(socket)) return;
    this.setAnonymous(socket, false);
    this.requests.forget(socket);
    this.#connections.add(-1);
    this.#options.connectionLimits?.setOpen(this.#name, this.sockets.size);
    if (this.sockets.size === 0) this.#onEmpty?.();
  }

  /** Resolves when the last connection closes, or after `timeoutMs`. At least one must be open. */
  lastClosed(timeoutMs: number): Promise<void> {
    return new Promise((resolve) => {
      const timer = this.#options.clock.setTimer(timeoutMs, resolve);
      this.#onEmpty = () => {
        timer.cancel();
        resolve();
      };
    });
  }
}

const listenError = (error: NodeJS.ErrnoException, address: ListenAddress, flag: string): ListenError => {
  const where = formatAddress(address);
  const cause = { cause: error };
  switch (error.code) {
    case 'EADDRINUSE':
      return new ListenError(
        'SERVER_PORT_IN_USE',
        `Port ${address.port} on ${address.host} is in use by another process; ` +
          `stop it or choose another address with ${flag}`,
        cause,
      );
    case 'EACCES':
    case 'EADDRNOTAVAIL':
    case 'ENOTFOUND':
      return new ListenError(
        'SERVER_ADDRESS_NOT_ALLOWED',
        `Cannot listen on ${where} (${error.code}); choose another address with ${flag}`,
        cause,
      );
    default:
      return new ListenError('SERVER_LISTEN_FAILED', `Cannot listen on ${where} (${flag}): ${error.message}`, cause);
  }
};

/** @throws ListenError */
export const listenOn = (server: Server, address: ListenAddress, flag: string): Promise<ListenAddress> =>
  new Promise((resolve, reject) => {
    const failed = (error: NodeJS.ErrnoException) => reject(listenError(error, address, flag));
    server.once('error', failed);
    server.listen({ host: address.host, port: address.port, backlog: BACKLOG }, () => {
      server.off('error', failed);
      const bound = server.address();
      resolve(typeof bound === 'object' && bound !== null ? { host: bound.address, port: bound.port } : address);
    });
  });

/** Opens the client port, then the HTTP port. @throws ListenError, which names both if neither can be opened */
export const listenOnBoth = async (
  listen: (port: PortName) => Promise<ListenAddress>,
): Promise<Record<PortName, ListenAddress>> => {
  const rpc = await listen('rpc').catch(async (first: ListenError) => {
    await listen('http').catch((second: ListenError) => {
      throw new ListenError(first.code, `${first.message}. ${second.message}`, { cause: first.cause });
    });
    throw first;
  });
  return { rpc, http: await listen('http') };
};

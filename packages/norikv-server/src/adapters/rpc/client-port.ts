// The client port: Connect, gRPC and gRPC-web, over HTTP/1.1 and HTTP/2 without TLS, on one TCP port.
//
//   net server → sniff ─┬─ http2 ─┬─ gRPC POST /norikv.v1.Kv/Pipeline → PipelineStream (core stream)
//                       │         ├─ gRPC POST /norikv.v1.Kv/… → UnaryStream (core stream)
//                       │         └─ everything else ─┐
//                       └─ http1 ─────────────────────┴→ RpcHandler (connect-node)
//
// Life: `listen` → `drain` (GOAWAY; what is under way is answered; the rest is cut) → `close`.

import { setMaxListeners } from 'node:events';
import http from 'node:http';
import http2 from 'node:http2';
import net from 'node:net';
import type { Clock, TimerHandle } from 'nori-io';
import type { Gauge, Meter } from 'nori-observe';
import { NodeError } from '../../domain/node-error.js';
import type { KvNode } from '../../ports/kv.js';
import type { Logger } from '../../ports/logger.js';
import type { Tracing } from '../../ports/trace.js';
import type { ListenAddress, Transport } from '../../ports/transport.js';
import { answerClientError } from '../net/client-error.js';
import { answerCrossOrigin } from '../net/cross-origin.js';
import { HeldMemory, type Holder, heldBytesMaxDefault } from '../net/held-memory.js';
import { HostPolicy } from '../net/host-policy.js';
import { listenOn } from '../net/listen.js';
import { RequestTracker } from '../net/request-tracker.js';
import type { Readiness } from '../requests/readiness.js';
import type { RequestMetrics } from '../telemetry/request-metrics.js';
import { grpcTimeoutMs } from './call-timeout.js';
import { toConnectError } from './error-details.js';
import { PipelineStream } from './pipeline-stream.js';
import { type HttpVersion, sniffProtocol } from './protocol-sniffer.js';
import { createRpcHandler, end, hasSingleRequest, type RpcHandler } from './rpc-handler.js';
import { type UnaryMethod, unaryMethods } from './unary-methods.js';
import { UnaryStream } from './unary-stream.js';

/** What the client port is made of. */
export interface ClientPortOptions {
  readonly node: KvNode;
  /** The same for callers who do not know which node leads a key. Default: no other. */
  readonly anybody?: KvNode;
  readonly clock: Clock;
  readonly meter: Meter;
  readonly logger: Logger;
  readonly metrics: RequestMetrics;
  readonly tracing?: Tracing | undefined;
  readonly readiness: Readiness;
  readonly address: ListenAddress;
  /** Host names that browsers may use beside the address; lower case. Default: none. */
  readonly allowedHosts?: readonly string[];
  /** Origins of pages that may use the port. Default: none but its own. */
  readonly allowedOrigins?: readonly string[];
  readonly limits?: Partial<ClientPortLimits>;
  /** In the place of that of `node:net`, for simulations. */
  readonly createServer?: typeof net.createServer;
}

/** Bounds on what connections can hold. */
export interface ClientPortLimits {
  /** Connections; more are refused. Default 4,096. */
  readonly connectionsMax: number;
  /** Streams of one HTTP/2 connection. Default 256. */
  readonly streamsMax: number;
  /** How long a connection may be silent before it has said what it speaks. Default 5 s. */
  readonly sniffTimeoutMs: number;
  /** How long a request that is one message, or the rest of a pipeline's message, may take to arrive. Default 30 s. */
  readonly requestTimeoutMs: number;
  /** Interval of HTTP/2 PINGs; a connection that has not answered one by the next is cut. Default 20 s. */
  readonly pingIntervalMs: number;
  /**
   * Bytes of unread answers and unfinished requests, all connections together. Beyond that, those with most are cut. Default: an
   * eighth of the memory that the process may use.
   */
  readonly heldBytesMax: number;
}

const LIMITS_DEFAULT: Omit<ClientPortLimits, 'heldBytesMax'> = Object.freeze({
  connectionsMax: 4096,
  streamsMax: 256,
  sniffTimeoutMs: 5_000,
  requestTimeoutMs: 30_000,
  pingIntervalMs: 20_000,
});

/** It finds the leaders of keys by itself, and wants to hear when it was wrong. */
const OWN_CLIENT = 'norikv-client';
/** With this header it does not: it cannot reach them. */
const PASS_ON = 'norikv-pass-on';
const PIPELINE_PATH = '/norikv.v1.Kv/Pipeline';
/** gRPC with protobuf messages; others (JSON, gRPC-web, Connect) are served by connect-node. */
const GRPC_PROTO = /^application\/grpc(\+proto)?\s*(;|$)/i;

const WINDOW_BYTES = 4 * 1024 * 1024;
const SESSION_MEMORY_MIB = 64;
const HEADER_BYTES_MAX = 16 * 1024;
const HEADER_PAIRS_MAX = 64;
const KEEP_ALIVE_TIMEOUT_MS = 75_000;
const TCP_KEEP_ALIVE_DELAY_MS = 60_000;

/** One HTTP/2 connection and its streams. */
interface Session {
  readonly http2: http2.ServerHttp2Session;
  readonly pipelines: Set<PipelineStream>;
  /** All other streams, and the monotonic time of their start if their request is one message; infinity: it may take its time. */
  readonly calls: Map<http2.ServerHttp2Stream, number>;
  /** A PING has been sent and not been answered. */
  pinged: boolean;
  /** Bytes that had arrived when it was sent: whoever sends is alive, even if the answer is queued behind them. */
  bytesRead: number;
}

/** Serves clients. See the head of this file. */
export class ClientPort implements Transport {
  readonly #options: ClientPortOptions;
  readonly #limits: ClientPortLimits;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #handler: RpcHandler;
  readonly #anybody: KvNode;
  readonly #methods: ReadonlyMap<string, UnaryMethod>;
  readonly #tcp: net.Server;
  readonly #http1: http.Server;
  readonly #http2: http2.Http2Server;
  /** All connections, with what they speak; undefined until they have said. */
  readonly #sockets = new Map<net.Socket, HttpVersion | undefined>();
  readonly #requests = new RequestTracker();
  readonly #held: HeldMemory;
  readonly #sessions = new Map<http2.Http2Session, Session>();
  readonly #drainController = new AbortController();
  readonly #shutdownController = new AbortController();
  readonly #connections: Gauge;
  readonly #pipelines: Gauge;
  #hosts: HostPolicy;
  #sweep: TimerHandle | undefined;
  #onEmpty: (() => void) | undefined;
  #draining = false;
  #closed = false;

  constructor(options: ClientPortOptions) {
    const { node, clock, meter, logger, metrics, readiness, tracing } = options;
    this.#options = options;
    this.#limits = { ...LIMITS_DEFAULT, heldBytesMax: heldBytesMaxDefault(), ...options.limits };
    this.#held = new HeldMemory(this.#limits.heldBytesMax, clock, logger, () => this.#holders());
    this.#clock = clock;
    this.#logger = logger;
    this.#hosts = new HostPolicy(options.address.host, options.allowedHosts ?? [], options.allowedOrigins);
    this.#connections = meter.gauge('rpc_connections', {}, { help: 'Open connections on the client port.' });
    this.#pipelines = meter.gauge('rpc_pipeline_streams', {}, { help: 'Open Kv.Pipeline streams on HTTP/2.' });
    const drainSignal = this.#drainController.signal;
    const shutdownSignal = this.#shutdownController.signal;
    // Every call under way listens to these.
    setMaxListeners(0, drainSignal, shutdownSignal);
    this.#anybody = options.anybody ?? node;
    this.#methods = unaryMethods({ ...options, node: this.#anybody });
    this.#handler = createRpcHandler({
      node: this.#anybody,
      clock,
      metrics,
      tracing,
      readiness,
      logger,
      drainSignal,
      shutdownSignal,
      held: this.#held,
    });
    this.#http1 = this.#createHttp1();
    this.#http2 = this.#createHttp2();
    const createServer = options.createServer ?? net.createServer;
    this.#tcp = createServer({ noDelay: true, keepAlive: true, keepAliveInitialDelay: TCP_KEEP_ALIVE_DELAY_MS });
    this.#tcp.maxConnections = this.#limits.connectionsMax;
    this.#tcp.on('connection', (socket) => this.#accept(socket));
    this.#tcp.on('drop', () => this.#logger.warn({}, 'A client connection was refused: there are too many'));
  }

  async listen(): Promise<ListenAddress> {
    const address = await listenOn(this.#tcp, this.#options.address, '--rpc-addr');
    this.#tcp.on('error', (error) => this.#logger.error({ err: error }, 'The client port failed to accept'));
    this.#hosts = new HostPolicy(
      address.host,
      [...(this.#options.allowedHosts ?? []), this.#options.address.host.toLowerCase()],
      this.#options.allowedOrigins,
    );
    this.#scheduleSweep();
    return address;
  }

  async drain(timeoutMs: number): Promise<void> {
    if (this.#draining) return;
    this.#draining = true;
    this.#tcp.close();
    this.#drainController.abort(goingAway());
    const sockets = Array.from(this.#sockets);
    this.#requests.drain(sockets.filter(([, version]) => version !== 'http2').map(([socket]) => socket));
    for (const session of this.#sessions.values()) {
      session.http2.close();
      for (const pipeline of session.pipelines) pipeline.drain();
    }
    if (this.#sockets.size > 0) {
      await new Promise<void>((resolve) => {
        const timer = this.#clock.setTimer(timeoutMs, resolve);
        this.#onEmpty = () => {
          timer.cancel();
          resolve();
        };
      });
    }
    await this.close();
  }

  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    this.#draining = true;
    this.#sweep?.cancel();
    this.#drainController.abort(goingAway());
    this.#shutdownController.abort(goingAway());
    const closed = new Promise<void>((resolve) => this.#tcp.close(() => resolve()));
    for (const session of this.#sessions.values()) session.http2.destroy();
    for (const socket of this.#sockets.keys()) socket.destroy();
    // Stops the timer of its request timeouts; it has never listened itself.
    this.#http1.close(ignore);
    await closed;
  }

  #createHttp1(): http.Server {
    const server = http.createServer({
      maxHeaderSize: HEADER_BYTES_MAX,
      headersTimeout: this.#limits.requestTimeoutMs,
      requestTimeout: this.#limits.requestTimeoutMs,
      keepAliveTimeout: KEEP_ALIVE_TIMEOUT_MS,
      connectionsCheckingInterval: Math.min(10_000, this.#limits.requestTimeoutMs),
    });
    server.on('request', (request, response) => {
      this.#requests.take(request, response, () => {
        if (!this.#refuse(request.headers.host, request.headers.origin, response)) this.#handler(request, response);
      });
    });
    server.on('clientError', (error, socket) => answerClientError(error, socket as net.Socket, this.#clock));
    // The server never listens by itself; this starts the check of its timeouts.
    server.emit('listening');
    return server;
  }

  #createHttp2(): http2.Http2Server {
    const server = http2.createServer({
      maxSessionMemory: SESSION_MEMORY_MIB,
      maxHeaderListPairs: HEADER_PAIRS_MAX,
      settings: {
        initialWindowSize: WINDOW_BYTES,
        maxConcurrentStreams: this.#limits.streamsMax,
        maxHeaderListSize: HEADER_BYTES_MAX,
        enablePush: false,
      },
    });
    server.on('session', (session) => this.#openSession(session));
    // The fourth argument, headers as they came, name and value in turn, is missing from the types.
    const onStream = (
      stream: http2.ServerHttp2Stream,
      headers: http2.IncomingHttpHeaders,
      _flags: number,
      rawHeaders: string[],
    ) => this.#openStream(stream, headers, rawHeaders);
    server.on('stream', onStream as (stream: http2.ServerHttp2Stream, headers: http2.IncomingHttpHeaders) => void);
    server.on('sessionError', (error) => this.#logger.debug({ err: error }, 'An HTTP/2 connection failed'));
    return server;
  }

  #accept(socket: net.Socket): void {
    if (this.#draining) {
      socket.destroy();
      return;
    }
    this.#sockets.set(socket, undefined);
    this.#connections.add(1);
    socket.on('error', (error) => this.#logger.debug({ err: error }, 'A client connection failed'));
    socket.on('close', () => {
      this.#sockets.delete(socket);
      this.#requests.forget(socket);
      this.#connections.add(-1);
      if (this.#sockets.size === 0) this.#onEmpty?.();
    });
    sniffProtocol(socket, this.#clock, this.#limits.sniffTimeoutMs, (version) => {
      this.#sockets.set(socket, version);
      if (version === 'http2') this.#http2.emit('connection', socket);
      else {
        this.#http1.emit('connection', socket);
        socket.resume();
      }
    });
  }

  #openSession(http2Session: http2.ServerHttp2Session): void {
    const session: Session = {
      http2: http2Session,
      pipelines: new Set(),
      calls: new Map(),
      pinged: false,
      bytesRead: 0,
    };
    this.#sessions.set(http2Session, session);
    // Node closes a session from within the caller's GOAWAY. A request that follows in the same bytes would then corrupt
    // its heap.
    const close = http2Session.close.bind(http2Session);
    http2Session.close = (callback) => this.#clock.nextTurn(() => close(callback));
    http2Session.setLocalWindowSize(WINDOW_BYTES);
    http2Session.on('error', (error) => this.#logger.debug({ err: error }, 'An HTTP/2 connection failed'));
    http2Session.on('close', () => this.#sessions.delete(http2Session));
    if (this.#draining) http2Session.close();
  }

  #openStream(stream: http2.ServerHttp2Stream, headers: http2.IncomingHttpHeaders, rawHeaders: string[]): void {
    // Also of a stream that is turned away here: it may end with the error of its connection.
    stream.on('error', ignore);
    const session = stream.session === undefined ? undefined : this.#sessions.get(stream.session);
    // What comes with the first bytes of a connection is told late: the stream may have been reset by now.
    if (session === undefined || stream.closed) {
      stream.destroy();
      return;
    }
    if (isCorePipeline(headers)) {
      const timeout = headers['grpc-timeout'] as string | undefined;
      const node = headers['user-agent'] === OWN_CLIENT && !headers[PASS_ON] ? this.#options.node : this.#anybody;
      const context = { ...this.#options, node };
      const pipeline = new PipelineStream(stream, context, this.#held, grpcTimeoutMs(timeout), (ended) => {
        session.pipelines.delete(ended);
        this.#pipelines.add(-1);
      });
      session.pipelines.add(pipeline);
      this.#pipelines.add(1);
      return;
    }
    const isSingle = hasSingleRequest(headers[':path'] ?? '');
    session.calls.set(stream, isSingle ? this.#clock.monotonic() : Number.POSITIVE_INFINITY);
    stream.on('close', () => session.calls.delete(stream));
    const method = isGrpcCall(headers) ? this.#methods.get(headers[':path']!) : undefined;
    if (method !== undefined) {
      void new UnaryStream(stream, headers, method, this.#options, this.#held);
      return;
    }
    if (headers.expect === '100-continue') stream.additionalHeaders({ ':status': 100 });
    const request = new http2.Http2ServerRequest(stream, headers, {}, rawHeaders);
    const response = new http2.Http2ServerResponse(stream);
    const host = headers[':authority'] ?? headers.host;
    if (!this.#refuse(host, headers.origin, response)) this.#handler(request, response);
  }

  /** Answers what is not for the services: requests of foreign pages, and questions whether a page may ask. */
  #refuse(
    host: string | undefined,
    origin: string | undefined,
    response: http.ServerResponse | http2.Http2ServerResponse,
  ): boolean {
    const refused = this.#hosts.refuseBrowser(host, origin);
    if (refused === undefined) return answerCrossOrigin(this.#hosts, response);
    end(response, 403, `${refused}\n`);
    return true;
  }

  /** Connections, and what each holds. */
  #holders(): Holder[] {
    const holders: Holder[] = [];
    for (const [socket, version] of this.#sockets) {
      if (version !== 'http1') continue;
      const heldBytes = socket.writableLength + this.#held.unfinishedBytes(socket);
      holders.push({ client: socket.remoteAddress, heldBytes, destroy: () => socket.destroy() });
    }
    for (const { http2, pipelines, calls } of this.#sessions.values()) {
      if (http2.destroyed) continue;
      let heldBytes = this.#held.unfinishedBytes(http2);
      for (const pipeline of pipelines) heldBytes += pipeline.heldBytes;
      for (const stream of calls.keys()) heldBytes += stream.writableLength;
      holders.push({ client: http2.socket.remoteAddress, heldBytes, destroy: () => http2.destroy() });
    }
    return holders;
  }

  #scheduleSweep(): void {
    const sweep = () => {
      for (const session of this.#sessions.values()) this.#check(session);
      if (!this.#closed) this.#scheduleSweep();
    };
    // A turn later, so that answers that came while the process stood still are read before they are missed.
    this.#sweep = this.#clock.setTimer(this.#limits.pingIntervalMs, () => this.#clock.nextTurn(sweep), { unref: true });
  }

  /**
   * Cuts a connection that did not answer the last PING, and streams whose request has stopped half way. This also finds
   * sessions that the HTTP/2 library has given up by itself (after a storm of resets): Node is not told of that.
   */
  #check(session: Session): void {
    if (session.http2.destroyed) return;
    const { bytesRead } = session.http2.socket;
    if (session.pinged && bytesRead === session.bytesRead) {
      this.#logger.debug({}, 'A client connection was cut: it did not answer a PING');
      session.http2.destroy();
      return;
    }
    session.bytesRead = bytesRead;
    // After a GOAWAY Node sends no PING and returns nothing: such a connection has to show by itself that it is alive.
    const isSent: boolean | undefined = session.http2.ping((error) => {
      if (error === null) session.pinged = false;
    });
    session.pinged = isSent ?? !this.#draining;
    const nowMs = this.#clock.monotonic();
    const { requestTimeoutMs } = this.#limits;
    for (const pipeline of session.pipelines) pipeline.endIfStalled(nowMs, requestTimeoutMs);
    for (const [stream, startedMs] of session.calls) {
      if (!stream.readableEnded && nowMs - startedMs > requestTimeoutMs) stream.close(http2.constants.NGHTTP2_CANCEL);
    }
  }
}

const ignore = (): void => {};

const goingAway = () => toConnectError(new NodeError('UNAVAILABLE', 'The node is shutting down; connect to another'));

/** Whether gRPC itself is spoken, by a program. */
const isGrpcCall = (headers: http2.IncomingHttpHeaders): boolean =>
  headers[':method'] === 'POST' && headers.origin === undefined && GRPC_PROTO.test(headers['content-type'] ?? '');

const isCorePipeline = (headers: http2.IncomingHttpHeaders): boolean =>
  headers[':path'] === PIPELINE_PATH && isGrpcCall(headers) && (headers['grpc-encoding'] ?? 'identity') === 'identity';

import { setMaxListeners } from 'node:events';
import http from 'node:http';
import http2 from 'node:http2';
import net from 'node:net';
import type { Clock, TimerHandle } from 'nori-io';
import type { Meter } from 'nori-observe';
import type { PipelineUpgrade } from '../../config/node-config.js';
import { Refusal } from '../../core/access/access.js';
import type { Caller } from '../../core/access/caller.js';
import type { Account } from '../../core/admission/account.js';
import { QuorumSignal } from '../../core/cluster/quorum-signal.js';
import type { RoleMonitor } from '../../core/cluster/role-monitor.js';
import { NodeError } from '../../domain/node-error.js';
import type { KvOperations } from '../../ports/kv.js';
import type { Logger } from '../../ports/logger.js';
import type { RestartCheck } from '../../ports/restart-check.js';
import type { Tracing } from '../../ports/trace.js';
import type { ListenAddress, Transport } from '../../ports/transport.js';
import { sendClientError } from '../net/client-error.js';
import { Http1Link, type Http2Connection, Http2Link } from '../net/client-links.js';
import { handleCors } from '../net/cors.js';
import { HEADER_BYTES_MAX, http1Limits, Listener, type ListenerOptions } from '../net/listener.js';
import { bearerToken } from '../requests/bearer-token.js';
import { Gate, type GateOptions } from '../requests/gate.js';
import type { Readiness } from '../requests/readiness.js';
import { WATCH_LINGER_MS, WatchCall, type Watches } from '../requests/watch-call.js';
import { rpcOrigin } from '../telemetry/call-origin.js';
import type { RequestMetrics } from '../telemetry/request-metrics.js';
import { grpcTimeoutError, grpcTimeoutMs } from './call-timeout.js';
import { checkCluster } from './cluster-check.js';
import { toConnectError } from './connect-errors.js';
import { HEALTH_CHECK_PATH, HealthChecks } from './health-checks.js';
import { methodEndpoint } from './method-needs.js';
import type { RunnerContext } from './operation-runner.js';
import { grpcCarrier } from './pipeline-carrier.js';
import type { PipelineStream } from './pipeline-stream.js';
import { asksForFrames, PipelineUpgrades } from './pipeline-upgrades.js';
import { PIPELINE_PATH, Pipelines } from './pipelines.js';
import { type HttpVersion, sniffProtocol } from './protocol-sniffer.js';
import { accountKindOf, createRpcHandler, end, hasSingleRequest, type RpcHandler } from './rpc-handler.js';
import { isGone } from './send-response.js';
import { type StreamWindow, StreamWindows, WINDOW_BYTES_MAX, WINDOW_BYTES_MIN } from './stream-windows.js';
import { UNARY_METHODS } from './unary-methods.js';
import { failCall, UnaryDeadlines, UnaryStream } from './unary-stream.js';
import { WATCH_PATH, WatchStream } from './watch-stream.js';

export interface ClientPortOptions extends ListenerOptions, GateOptions {
  readonly meter: Meter;
  readonly metrics: RequestMetrics;
  readonly tracing?: Tracing | undefined;
  readonly readiness: Readiness;
  /** Default: the node always has a quorum. */
  readonly quorum?: QuorumSignal | undefined;
  /** Default: the node reports no role. */
  readonly roles?: RoleMonitor | undefined;
  readonly limits?: Partial<ClientPortLimits>;
  /** Default: `off`. */
  readonly pipelineUpgrade?: PipelineUpgrade | undefined;
  /** Flushes the node's other workers, if it has a supervisor. */
  readonly flushOthers?: (() => Promise<void>) | undefined;
  readonly restartCheck?: RestartCheck | undefined;
  /** Replaces `net.createServer` in simulations. */
  readonly createServer?: typeof net.createServer;
}

/** Bounds on what connections can hold. */
export interface ClientPortLimits {
  /** Further connections are rejected. Default 4,096. */
  readonly connectionsMax: number;
  /** Streams of one HTTP/2 connection. Default 256. */
  readonly streamsMax: number;
  /** How long a new connection may take to reveal its HTTP version. Default 5 s. */
  readonly sniffTimeoutMs: number;
  /** How long a unary request, or the rest of a pipeline message, may take to arrive. Default 30 s. */
  readonly requestTimeoutMs: number;
  /** The interval of pings. A connection that is silent until the next one is closed. Default 20 s. */
  readonly pingIntervalMs: number;
}

const LIMITS_DEFAULT: Omit<ClientPortLimits, 'connectionsMax'> = Object.freeze({
  streamsMax: 256,
  sniffTimeoutMs: 5_000,
  requestTimeoutMs: 30_000,
  pingIntervalMs: 20_000,
});

const KV_PATH = '/norikv.v1.Kv/';
/** gRPC with protobuf messages; others (JSON, gRPC-web, Connect) are served by connect-node. */
const GRPC_PROTO = /^application\/grpc(\+proto)?\s*(;|$)/i;

/** Above what admission lets one connection hold. Beyond it, Node.js would refuse the connection's new streams. */
const SESSION_MEMORY_MIB = 256;
const HEADER_PAIRS_MAX = 64;
/**
 * nghttp2 ends a connection that resets more streams. Its default, 1,000 and then 33 a second, is reached by an ordinary
 * client whose calls time out.
 */
const RESET_LIMITS = { streamResetBurst: 100_000, streamResetRate: 10_000 };
const TCP_KEEP_ALIVE_DELAY_MS = 60_000;

/** One HTTP/2 connection and its streams. */
interface Session extends Http2Connection {
  readonly window: StreamWindow;
  readonly http2: http2.ServerHttp2Session;
  /** The real socket. `http2.socket` is a proxy that cannot destroy it. */
  readonly socket: net.Socket;
  readonly pipelines: Set<PipelineStream>;
  /** All other streams, with their monotonic start time; infinity for client streams, which have no timeout. */
  readonly calls: Map<http2.ServerHttp2Stream, number>;
  /** A PING is outstanding. */
  pinged: boolean;
  /** Bytes received when it was sent. Any later data proves liveness, even if the ack is queued behind it. */
  bytesRead: number;
}

/**
 * The client port: Connect, gRPC and gRPC-web over HTTP/1.1 and HTTP/2, on one TCP port. `TlsFrontEnd`, if there is
 * one, comes before `sniffProtocol`.
 *
 * ```text
 * TCP → sniffProtocol ─┬─ HTTP/2 ─┬─ gRPC Kv.Pipeline → PipelineStream
 *                      │          ├─ gRPC Kv.Watch → WatchStream
 *                      │          ├─ other gRPC calls of Kv → UnaryStream
 *                      │          └─ everything else ─┐
 *                      └─ HTTP/1.1 ─┬─────────────────┴→ RpcHandler (connect-node)
 *                                   └─ an upgrade → PipelineUpgrades → PipelineStream
 * ```
 *
 * The first three routes are the hot paths and work directly on node:http2 streams. All routes forward requests to the
 * leader, except the pipelines of the TypeScript SDK, which routes by itself. Each route gets the node from `Access`,
 * for the token in the call's headers, before it reads a message.
 *
 * No client can hold resources indefinitely: connections and streams are limited, `Admission` bounds their buffers,
 * `TurnLimiter` spreads a burst of requests for Connect over several iterations, and a periodic sweep closes silent
 * connections and stalled requests. A drain sends GOAWAY, ends the watches, completes the other requests in flight,
 * and destroys what remains after the timeout.
 */
export class ClientPort implements Transport {
  readonly #options: ClientPortOptions;
  readonly #limits: ClientPortLimits;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #handler: RpcHandler;
  readonly #gate: Gate;
  readonly #quorum: QuorumSignal;
  readonly #healthChecks: HealthChecks;
  readonly #tcp: net.Server;
  readonly #http1: http.Server;
  readonly #http2: http2.Http2Server;
  /** The HTTP/2 connections and the upgraded ones, which a drain must not take for idle. */
  readonly #streaming = new WeakSet<net.Socket>();
  readonly #windows: StreamWindows;
  readonly #deadlines: UnaryDeadlines;
  readonly #watches: Watches;
  readonly #sessions = new Map<http2.Http2Session, Session>();
  readonly #drainController = new AbortController();
  readonly #shutdownController = new AbortController();
  readonly #listener: Listener;
  readonly #pipelines: Pipelines;
  readonly #upgrades: PipelineUpgrades;
  #sweep: TimerHandle | undefined;
  #draining = false;
  #closed = false;

  constructor(options: ClientPortOptions) {
    const { clock, meter, logger, metrics, readiness, tracing } = options;
    this.#options = options;
    this.#limits = { ...LIMITS_DEFAULT, connectionsMax: options.admission.limits.rpcConnections, ...options.limits };
    this.#windows = new StreamWindows(options.admission);
    this.#watches = { clock, expansion: 1, open: new Map() };
    this.#deadlines = new UnaryDeadlines(clock);
    this.#clock = clock;
    this.#logger = logger;
    const connections = meter.gauge('rpc_connections', {}, { help: 'Open connections on the client port.' });
    const capacity = { connectionsMax: this.#limits.connectionsMax, hasReserve: options.access.isRequired };
    this.#listener = new Listener('rpc', options, connections, capacity);
    const drainSignal = this.#drainController.signal;
    const shutdownSignal = this.#shutdownController.signal;
    // Every call in flight adds a listener.
    setMaxListeners(0, drainSignal, shutdownSignal);
    this.#gate = new Gate(options, this.#listener, 'rpcConnections');
    this.#quorum = options.quorum ?? new QuorumSignal();
    this.#healthChecks = new HealthChecks(options.clock, options.readiness, this.#quorum);
    const isReady = (): boolean => !this.#quorum.isLost && readiness.verdict().ready;
    this.#pipelines = new Pipelines({
      admission: options.admission,
      clock,
      meter,
      quorum: this.#quorum,
      roles: options.roles,
      isReady,
      contextOf: (node, account, headers) => this.#contextOf(node, account, headers),
    });
    this.#upgrades = new PipelineUpgrades({
      mode: options.pipelineUpgrade ?? 'off',
      listener: this.#listener,
      gate: this.#gate,
      pipelines: this.#pipelines,
      windows: this.#windows,
      clock,
      isReady,
      headerError,
    });
    this.#handler = createRpcHandler({
      gate: this.#gate,
      turns: this.#listener.turns,
      clock,
      metrics,
      tracing,
      readiness,
      quorum: this.#quorum,
      roles: options.roles,
      flushOthers: options.flushOthers,
      restartCheck: options.restartCheck,
      logger,
      drainSignal,
      shutdownSignal,
      watches: this.#watches,
    });
    this.#http1 = this.#createHttp1();
    this.#http2 = this.#createHttp2();
    const createServer = options.createServer ?? net.createServer;
    this.#tcp = createServer({ noDelay: true, keepAlive: true, keepAliveInitialDelay: TCP_KEEP_ALIVE_DELAY_MS });
    this.#tcp.on('connection', (tcp) => {
      this.#upgrades.makeRoom();
      this.#listener.accept(tcp, (socket) => this.#accept(socket));
    });
  }

  async listen(): Promise<ListenAddress> {
    const address = await this.#listener.listen(this.#tcp);
    this.#scheduleSweep();
    return address;
  }

  /** Serves a connection that the supervisor has accepted. */
  adopt(socket: net.Socket): void {
    if (this.#draining) socket.destroy();
    else this.#listener.adopt(this.#tcp, socket.setKeepAlive(true, TCP_KEEP_ALIVE_DELAY_MS));
  }

  async drain(timeoutMs: number): Promise<void> {
    if (this.#draining) return;
    this.#draining = true;
    this.#tcp.close();
    this.#drainController.abort(goingAway());
    const sockets = this.#listener.unqueued.filter((socket) => !this.#streaming.has(socket));
    this.#listener.requests.drain(sockets);
    for (const session of this.#sessions.values()) {
      session.http2.close();
      for (const pipeline of session.pipelines) pipeline.drain();
    }
    this.#upgrades.drain();
    this.#endWatches();
    if (this.#listener.sockets.size > 0) await this.#listener.lastClosed(timeoutMs);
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
    for (const socket of this.#listener.sockets) socket.destroy();
    // Stops its timeout timer. This server never listened itself.
    this.#http1.close(ignore);
    await closed;
  }

  #endWatches(): void {
    const { open } = this.#watches;
    const refusal = (this.#watches.refusal = shuttingDown());
    for (const { socket, calls, pipelines } of this.#sessions.values()) {
      const watches = new Set([...calls.keys()].filter((stream) => open.has(stream)));
      if (watches.size === 0) continue;
      // A client that does not read its socket receives neither a status nor a reset, and would hold up the drain.
      const destroyIfIdle = () => {
        if (pipelines.size === 0 && calls.keys().every((stream) => watches.has(stream))) socket.destroy();
      };
      // Two timers, so that the resets are sent first even if the event loop was blocked.
      const afterResets = () => this.#clock.setTimer(WATCH_LINGER_MS / 4, destroyIfIdle, { unref: true });
      this.#clock.setTimer(WATCH_LINGER_MS, afterResets, { unref: true });
    }
    for (const call of open.values()) call.end(refusal);
  }

  #createHttp1(): http.Server {
    // Other offers are ignored, such as the `Upgrade: h2c` that Java's HTTP client sends by default.
    const server = http.createServer({
      ...http1Limits(this.#limits.requestTimeoutMs),
      shouldUpgradeCallback: asksForFrames,
    });
    server.on('connection', (socket) => this.#gate.openSocket(socket));
    server.on('request', (request, response) => {
      this.#gate.count(request.socket, response);
      this.#listener.requests.take(request, response, () => {
        if (this.#refuse(request.headers.host, request.headers.origin, response)) return;
        const kind = accountKindOf(request.url ?? '');
        const account = this.#options.admission.open(kind, new Http1Link(request.socket));
        response.once('close', () => account.close());
        this.#handler(request, response, account);
      });
    });
    server.on('upgrade', (request, duplex, following) => {
      // While a body is incomplete, Node.js passes a wrapper of the socket, which emits errors of its own.
      const socket = duplex.on('error', ignore) as net.Socket;
      this.#listener.requests.handOver(socket, () => {
        if (!socket.destroyed && this.#upgrades.accept(request, socket, following)) this.#streaming.add(socket);
      });
    });
    server.on('clientError', (error, socket) => sendClientError(error, socket as net.Socket, this.#clock));
    // The server never listens by itself; this starts the check of its timeouts.
    server.emit('listening');
    return server;
  }

  #createHttp2(): http2.Http2Server {
    const server = http2.createServer({
      maxSessionMemory: SESSION_MEMORY_MIB,
      maxHeaderListPairs: HEADER_PAIRS_MAX,
      ...RESET_LIMITS,
      settings: {
        maxConcurrentStreams: this.#limits.streamsMax,
        maxHeaderListSize: HEADER_BYTES_MAX,
        enablePush: false,
      },
    });
    // The types omit the fourth argument, the raw headers.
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
    socket.on('error', (error) => this.#logger.debug({ err: error }, 'A client connection failed'));
    sniffProtocol(socket, this.#clock, this.#limits.sniffTimeoutMs, (version) =>
      this.#listener.admit(socket, () => this.#startHttp(socket, version)),
    );
  }

  #startHttp(socket: net.Socket, version: HttpVersion): void {
    if (version === 'http2') {
      this.#streaming.add(socket);
      const initialWindowSize = this.#options.access.isRequired ? WINDOW_BYTES_MIN : this.#windows.initialBytes;
      this.#http2.updateSettings({ initialWindowSize });
      // The server emits the session synchronously.
      const open = (session: http2.ServerHttp2Session) => {
        this.#openSession(session, socket, initialWindowSize);
        if (this.#draining) session.close();
      };
      this.#http2.on('session', open).emit('connection', socket);
      this.#http2.off('session', open);
    } else {
      this.#http1.emit('connection', socket);
      socket.resume();
    }
  }

  #openSession(http2Session: http2.ServerHttp2Session, socket: net.Socket, windowBytes: number): void {
    const window: StreamWindow = { session: http2Session, bytes: windowBytes, receivedBytes: 0, mayGrow: false };
    if (!this.#options.access.isRequired) this.#windows.admit(window);
    const session: Session = {
      window,
      onUpload: (bytes) => this.#windows.onUpload(window, bytes),
      http2: http2Session,
      socket,
      pipelines: new Set(),
      calls: new Map(),
      pinged: false,
      bytesRead: 0,
    };
    this.#sessions.set(http2Session, session);
    // Node.js closes a session synchronously on the client's GOAWAY. A request later in the same chunk would then
    // corrupt the heap.
    const close = http2Session.close.bind(http2Session);
    http2Session.close = (callback) => this.#clock.nextTurn(() => close(callback));
    http2Session.setLocalWindowSize(WINDOW_BYTES_MAX);
    http2Session.on('error', (error) => this.#logger.debug({ err: error }, 'An HTTP/2 connection failed'));
    http2Session.on('close', () => {
      this.#sessions.delete(http2Session);
      this.#windows.close(window);
    });
    this.#gate.open(http2Session, http2Session.socket.remoteAddress, {
      socket,
      close: () => http2Session.close(),
      onAdmitted: () => this.#windows.admit(window),
    });
    if (this.#draining) http2Session.close();
  }

  #openStream(stream: http2.ServerHttp2Stream, headers: http2.IncomingHttpHeaders, rawHeaders: string[]): void {
    // Needed for rejected streams too, which can emit their connection's error.
    stream.on('error', ignore);
    const session = stream.session === undefined ? undefined : this.#sessions.get(stream.session);
    // Streams in the first chunk of a connection are emitted late, and may have been reset by now.
    if (session === undefined || stream.closed) {
      stream.destroy();
      return;
    }
    this.#gate.count(session.http2, stream);
    const path = headers[':path'] ?? '';
    if (path === PIPELINE_PATH && isUncompressedGrpcCall(headers)) {
      const caller = this.#authenticate(session, stream, headers);
      if (caller !== undefined) this.#openPipeline(session, stream, headers, caller);
      return;
    }
    session.calls.set(stream, hasSingleRequest(path) ? this.#clock.monotonic() : Number.POSITIVE_INFINITY);
    const { admission } = this.#options;
    const account = admission.open(accountKindOf(path), new Http2Link(stream, session));
    const isUnary = account.kind === 'call' || account.kind === 'batch';
    account.isUnaryCall = isUnary && path.startsWith(KV_PATH);
    const calls = account.isUnaryCall ? 1 : 0;
    const overload = calls === 0 ? undefined : () => admission.refusalOfCall(session.calls.size, account.holder);
    admission.unaryCalls += calls;
    stream.on('close', () => {
      admission.unaryCalls -= calls;
      session.calls.delete(stream);
      account.close();
    });
    if (path === WATCH_PATH && isUncompressedGrpcCall(headers)) {
      const caller = this.#authenticate(session, stream, headers, account);
      if (caller === undefined) return;
      const timeoutMs = grpcTimeoutMs(headers['grpc-timeout'] as string | undefined);
      void new WatchStream(stream, new WatchCall(this.#watches, stream, caller, account), this.#options, timeoutMs);
      return;
    }
    const method = isGrpcCall(headers) ? UNARY_METHODS.get(path) : undefined;
    if (method !== undefined) {
      const caller = this.#authenticate(session, stream, headers, account, overload);
      if (caller === undefined) return;
      const context = this.#contextOf(caller.forwarder, account, headers);
      this.#deadlines.add(new UnaryStream(stream, headers, method, context));
      return;
    }
    const serve = (): void => {
      if (headers.expect === '100-continue') stream.additionalHeaders({ ':status': 100 });
      // Created before the wait, or the request would miss the end of an empty body.
      const request = new http2.Http2ServerRequest(stream, headers, {}, rawHeaders);
      const response = new http2.Http2ServerResponse(stream);
      const host = headers[':authority'] ?? headers.host;
      const start = (): void => {
        if (isGone(stream)) stream.destroy();
        else if (!this.#refuse(host, headers.origin, response)) this.#handler(request, response, account, overload);
      };
      stream.on('close', () => this.#listener.turns.cancel(start));
      this.#listener.turns.run(start);
    };
    if (path === HEALTH_CHECK_PATH && isUncompressedGrpcCall(headers)) {
      // A health check is never refused, but its token admits the connection.
      this.#gate.authenticate(session.http2, bearerToken(headers), methodEndpoint(path));
      this.#healthChecks.add(stream, serve);
    } else serve();
  }

  /** Returns the caller of a gRPC call of `Kv`, or fails the call if its token or another header is wrong. */
  #authenticate(
    session: Session,
    stream: http2.ServerHttp2Stream,
    headers: http2.IncomingHttpHeaders,
    account?: Account,
    overload?: () => NodeError | undefined,
  ): Caller | undefined {
    const caller = this.#gate.authenticate(session.http2, bearerToken(headers), methodEndpoint(headers[':path']!));
    if (!(caller instanceof Refusal)) account?.holdFor(caller?.holder);
    const refusal = caller instanceof Refusal ? caller.error : caller && (headerError(headers, caller) ?? overload?.());
    if (refusal === undefined) return caller as Caller | undefined;
    stream.resume();
    void Promise.resolve(refusal).then((error) => failCall(stream, error, this.#clock));
    return undefined;
  }

  #openPipeline(
    session: Session,
    stream: http2.ServerHttp2Stream,
    headers: http2.IncomingHttpHeaders,
    caller: Caller,
  ): void {
    const carrier = grpcCarrier(stream, this.#clock);
    const link = new Http2Link(stream, session);
    const onEnded = (ended: PipelineStream): void => void session.pipelines.delete(ended);
    session.pipelines.add(this.#pipelines.open({ carrier, link, headers, caller, offers: this.#upgrades, onEnded }));
  }

  #contextOf(node: KvOperations, account: Account, headers: http2.IncomingHttpHeaders): RunnerContext {
    const { clock, metrics, logger } = this.#options;
    const tracing = this.#options.tracing?.within(rpcOrigin('grpc', headers[':path']!.slice(1), headers));
    return { node, account, clock, metrics, logger, tracing };
  }

  /** Responds to forbidden origins and CORS preflights. Returns true if it has responded. */
  #refuse(
    host: string | undefined,
    origin: string | undefined,
    response: http.ServerResponse | http2.Http2ServerResponse,
  ): boolean {
    const { hosts } = this.#listener;
    const refused = hosts.refuseBrowser(host, origin) ?? hosts.refuseOtherSite(response.req.headers);
    if (refused === undefined) return handleCors(hosts, response);
    end(response, 403, `${refused}\n`);
    return true;
  }

  #scheduleSweep(): void {
    const sweep = () => {
      for (const session of this.#sessions.values()) this.#check(session);
      this.#upgrades.sweep(this.#limits.requestTimeoutMs);
      if (!this.#closed) this.#scheduleSweep();
    };
    // Wait one iteration, so that acks that arrived during a process pause are read first.
    this.#sweep = this.#clock.setTimer(this.#limits.pingIntervalMs, () => this.#clock.nextTurn(sweep), { unref: true });
  }

  /**
   * Closes a connection that has been silent since the last PING, and streams whose request has stalled. This also
   * finds sessions that nghttp2 has abandoned after a flood of resets without notifying Node.js.
   */
  #check(session: Session): void {
    if (session.http2.destroyed) return;
    const { bytesRead } = session.http2.socket;
    if (session.pinged && bytesRead === session.bytesRead) {
      this.#logger.debug({}, 'Closed a client connection that did not respond to a PING');
      session.http2.destroy();
      return;
    }
    session.bytesRead = bytesRead;
    this.#windows.sweep(session.window);
    // After a GOAWAY, Node.js sends no PING and returns undefined. Such a connection must send data to stay open.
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

const shuttingDown = () => new NodeError('UNAVAILABLE', 'The node is shutting down; connect to another node');
const goingAway = () => toConnectError(shuttingDown());

const headerError = (headers: http2.IncomingHttpHeaders, caller: Caller): NodeError | undefined =>
  checkCluster(headers, caller)?.error ?? grpcTimeoutError(headers['grpc-timeout'] as string | undefined);

/** Whether this is a gRPC call with protobuf messages that does not come from a browser. */
const isGrpcCall = (headers: http2.IncomingHttpHeaders): boolean =>
  headers[':method'] === 'POST' && headers.origin === undefined && GRPC_PROTO.test(headers['content-type'] ?? '');

const isUncompressedGrpcCall = (headers: http2.IncomingHttpHeaders): boolean =>
  isGrpcCall(headers) && (headers['grpc-encoding'] ?? 'identity') === 'identity';

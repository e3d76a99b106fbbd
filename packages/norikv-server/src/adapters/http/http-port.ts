import http, { type IncomingMessage, type ServerResponse } from 'node:http';
import net, { type Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import type { Meter } from 'nori-observe';
import { ERROR_TABLE } from 'norikv-protocol';
import { type Endpoint, Refusal } from '../../core/access/access.js';
import type { Caller } from '../../core/access/caller.js';
import type { AccountKind } from '../../core/admission/account.js';
import { NodeError } from '../../domain/node-error.js';
import type { Logger } from '../../ports/logger.js';
import type { Tracing } from '../../ports/trace.js';
import type { ListenAddress, Transport } from '../../ports/transport.js';
import { type ClientError, sendClientError } from '../net/client-error.js';
import { Http1Link } from '../net/client-links.js';
import { handleCors } from '../net/cors.js';
import { isTls } from '../net/is-tls.js';
import { destroyAfterLinger } from '../net/linger.js';
import { http1Limits, Listener, type ListenerOptions } from '../net/listener.js';
import { peekWithin } from '../net/peek.js';
import { splitTarget } from '../net/request-target.js';
import { bearerToken, webSocketToken } from '../requests/bearer-token.js';
import { Gate, type GateOptions } from '../requests/gate.js';
import type { Readiness } from '../requests/readiness.js';
import { SingleOperations } from '../requests/single-operation.js';
import { restOrigin } from '../telemetry/call-origin.js';
import type { RequestMetrics } from '../telemetry/request-metrics.js';
import { DashboardPage } from './dashboard-page.js';
import { type EventsFormat, type EventsLimits, type EventsScope, EventsSocket } from './events-socket.js';
import { KvRoutes } from './kv-routes.js';
import {
  healthReport,
  sendActivity,
  sendCluster,
  sendContention,
  sendHealth,
  sendLiveness,
  sendMetrics,
  sendReadiness,
} from './node-routes.js';
import OPENAPI from './openapi.json' with { type: 'json' };
import { choiceParameter, parseQuery } from './query.js';
import { sendError, sendHttpError, sendJson } from './reply.js';
import type { RouteContext } from './route-context.js';
import {
  EVENTS_ROUTE,
  KEY_ROUTE,
  KEYS_ROUTE,
  type Methods,
  methodsOf,
  NODE_NEEDS,
  NODE_ROUTES,
  TXN_ROUTES,
  WATCH_ROUTE,
} from './routes.js';
import { serveTxn, txnRouteOf } from './txn-routes.js';
import { sendRetryEvent, WatchRoute } from './watch-route.js';

/** Other offers are ignored, such as the `Upgrade: h2c` that Java's HTTP client sends by default. */
const isWebSocket = (request: http.IncomingMessage): boolean => request.headers.upgrade?.toLowerCase() === 'websocket';

export interface HttpPortOptions extends ListenerOptions, GateOptions {
  readonly meter: Meter;
  readonly metrics: RequestMetrics;
  readonly tracing?: Tracing | undefined;
  readonly readiness: Readiness;
  /** The dashboard to serve at `/`. Default: none. */
  readonly dashboardFile?: URL | undefined;
  /** Further connections are rejected. Half of them may be watches. Default 1,024. */
  readonly connectionsMax?: number;
  /** How long a request may take to arrive. Default 30 s. */
  readonly requestTimeoutMs?: number;
  readonly eventsLimits?: Partial<EventsLimits>;
}

type Query = ReadonlyMap<string, string>;
type NodePath = keyof typeof NODE_ROUTES;
/** `caller` is undefined only on paths that need no token. */
type Sender = (response: ServerResponse, query: Query, caller: Caller | undefined) => void | Promise<void>;

const REQUEST_TIMEOUT_MS = 30_000;
const IDLE_TIMEOUT_MS = 120_000;
const KV_PREFIX = '/kv/';
const READINESS_PATH = '/readyz';
const EVENTS_PATH = '/ws/events';
const WATCH_PATH = '/watch';
const WATCH_ENDPOINT: Endpoint = { name: WATCH_PATH, need: 'keys' };
const KV_ENDPOINT: Endpoint = { name: KV_PREFIX, need: 'keys' };
const EVENTS_ENDPOINT: Endpoint = { name: EVENTS_PATH, need: 'user' };
const UNKNOWN_ENDPOINT: Endpoint = { name: 'unknown path', need: 'public' };
const EVENTS_FORMATS: readonly EventsFormat[] = ['msgpack', 'json'];
const EVENTS_SCOPES: readonly EventsScope[] = ['node', 'cluster'];

/**
 * Paths that accept any `Host`, because probes and scrapers use service and DNS names that are not configured here.
 *
 * Unless tokens are required, a page can therefore read them through DNS rebinding. It learns the node's health and the
 * node IDs, but no keys or values, and it cannot change anything. Such a request is indistinguishable from a scrape:
 * over plain HTTP, a browser sends neither `Origin` nor `Sec-Fetch-Site` with it.
 */
const OPEN_PATHS: ReadonlySet<string> = new Set<NodePath>([
  '/livez',
  '/readyz',
  '/health',
  '/metrics',
  '/openapi.json',
]);

/** Paths that any site may request. A dashboard probes the other nodes when its own fails, and then opens one. */
const LINKABLE_PATHS: ReadonlySet<string> = new Set<NodePath>(['/', '/livez']);

/**
 * The HTTP port: REST, health checks, metrics, the dashboard and live events.
 *
 * A request passes these steps:
 *
 * 1. `RequestTracker` delays it until the earlier responses on its connection are complete.
 * 2. `HostPolicy` checks `Host`, `Origin` and `Sec-Fetch-Site`, and CORS preflights are handled.
 * 3. `Access` checks the token against what the path needs, and returns the caller's view of the node.
 * 4. The path and method are matched against routes.ts.
 * 5. `KvRoutes` serves `/kv/`, txn-routes.ts the transactions, `WatchRoute` the watches, node-routes.ts the node's own
 *    paths, and `EventsSocket` the WebSocket upgrades.
 *
 * A request body is not read before steps 2 to 4 have passed. `Admission` then bounds the memory of requests and
 * responses. A drain ends the watches, and closes idle connections at once and the others after their response.
 */
export class HttpPort implements Transport {
  readonly #options: HttpPortOptions;
  readonly #logger: Logger;
  readonly #tcp: net.Server;
  readonly #server: http.Server;
  readonly #senders: Readonly<Record<NodePath, Sender>>;
  readonly #gate: Gate;
  readonly #events: EventsSocket;
  readonly #watches: WatchRoute;
  readonly #listener: Listener;
  /** The sockets that have been upgraded to WebSocket. */
  readonly #upgraded = new WeakSet<Duplex>();
  /** The latest response on each connection. */
  readonly #responses = new WeakMap<Socket, ServerResponse>();
  #draining = false;
  #closed = false;

  constructor(options: HttpPortOptions) {
    const { admission, clock, meter, logger } = options;
    this.#options = options;
    this.#logger = logger;
    const connections = meter.gauge('http_connections', {}, { help: 'Open connections on the HTTP port.' });
    const { connectionsMax = admission.limits.httpConnections } = options;
    this.#listener = new Listener('http', options, connections, {
      connectionsMax,
      hasReserve: options.access.isRequired,
    });
    this.#gate = new Gate(options, this.#listener, 'httpConnections');
    this.#events = new EventsSocket(clock, admission, options.eventsLimits);
    // The other connections stay available to requests and health probes.
    const watchesMax = Math.min(admission.limits.restWatches, Math.floor(this.#listener.limit / 2));
    this.#watches = new WatchRoute(watchesMax, clock, admission);
    this.#senders = this.#createSenders();
    this.#server = this.#createServer();
    this.#tcp = this.#createTcp();
  }

  listen(): Promise<ListenAddress> {
    return this.#listener.listen(this.#tcp);
  }

  /** Instead of {@link listen}, for a worker: its supervisor listens at `bound`. */
  serveAt(bound: ListenAddress): ListenAddress {
    this.#server.emit('listening');
    return this.#listener.serveAt(bound);
  }

  /** Serves a connection that the supervisor has accepted. */
  adopt(socket: Socket): void {
    socket.allowHalfOpen = true;
    if (this.#draining) socket.destroy();
    else this.#listener.adopt(this.#tcp, socket);
  }

  async drain(timeoutMs: number): Promise<void> {
    if (this.#draining) return;
    this.#draining = true;
    this.#tcp.close();
    this.#listener.requests.drain(this.#listener.unqueued.filter((socket) => !this.#upgraded.has(socket)));
    this.#events.close();
    this.#watches.drain();
    if (this.#listener.sockets.size > 0) await this.#listener.lastClosed(timeoutMs);
    await this.close();
  }

  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    this.#draining = true;
    this.#events.close();
    const closed = new Promise<void>((resolve) => this.#tcp.close(() => resolve()));
    for (const socket of this.#listener.sockets) socket.destroy();
    // Stops its timeout timer.
    this.#server.close(() => {});
    await closed;
  }

  #createTcp(): net.Server {
    // As in `http.Server`, the HTTP layer decides when to end a connection that the client has half-closed.
    const server = net.createServer({ allowHalfOpen: true, noDelay: true });
    server.on('connection', (tcp) => this.#listener.accept(tcp, (socket) => this.#accept(socket)));
    // The HTTP server never listens by itself; this starts the check of its timeouts.
    server.on('listening', () => this.#server.emit('listening'));
    return server;
  }

  #accept(socket: Socket): void {
    const start = (): void => {
      this.#server.emit('connection', socket);
      socket.resume();
    };
    if (isTls(socket)) {
      start();
      return;
    }
    // Without a listener, a reset before the admission would end the process.
    socket.on('error', () => {});
    // A client may half-close while it waits. Reading in a microtask lets a request that needs no I/O be answered
    // before the `end` event, on which Node.js drops the connection.
    const startAndRead = (): void => {
      start();
      socket.read();
    };
    const admit = (): void => this.#listener.admit(socket, () => queueMicrotask(startAndRead));
    peekWithin(socket, this.#options.clock, this.#server.requestTimeout, () => true, admit);
  }

  #createServer(): http.Server {
    const requestTimeoutMs = this.#options.requestTimeoutMs ?? REQUEST_TIMEOUT_MS;
    const server = http.createServer({ shouldUpgradeCallback: isWebSocket, ...http1Limits(requestTimeoutMs) });
    // Closes connections that do not read their response. WebSockets are exempt.
    server.timeout = IDLE_TIMEOUT_MS;
    server.on('connection', (socket) => this.#gate.openSocket(socket));
    server.on('request', (request, response) => this.#serve(request, response));
    // A route sends 100 Continue only after it has validated the request.
    server.on('checkContinue', (request, response) => this.#serve(request, response));
    server.on('checkExpectation', (request, response) => {
      const refuse = () =>
        sendHttpError(
          response,
          417,
          'EXPECTATION_FAILED',
          `Expect is '${request.headers.expect}': only 100-continue is supported`,
        );
      this.#take(request, response, refuse);
    });
    server.on('clientError', (error, socket) => this.#refuseMalformed(error, socket as Socket));
    server.on('upgrade', (request, socket, head) => {
      socket.on('error', () => socket.destroy());
      this.#listener.requests.handOver(socket as Socket, () => this.#upgrade(request, socket, head));
    });
    return server;
  }

  #refuseMalformed(error: ClientError, socket: Socket): void {
    // An error response cannot be inserted into a response that has started.
    const response = this.#responses.get(socket);
    if (response?.headersSent && !response.writableEnded) socket.destroy();
    else sendClientError(error, socket, this.#options.clock, { code: 'MALFORMED_REQUEST', message: causeOf(error) });
  }

  #createSenders(): Readonly<Record<NodePath, Sender>> {
    const { readiness, dashboardFile } = this.#options;
    const page = new DashboardPage(dashboardFile);
    const verbose = (query: Query) => query.has('verbose');
    return {
      '/': (response) => page.send(response.req, response),
      '/livez': (response, query) => sendLiveness(response, verbose(query)),
      '/readyz': (response, query, caller) => {
        const { ready, reasons } = readiness.nodeVerdict();
        // The reasons can name files and other nodes.
        sendReadiness(response, { ready, reasons: caller === undefined ? [] : reasons }, verbose(query));
      },
      '/health': (response, _, caller) => sendHealth(response, caller!.node, readiness),
      '/metrics': (response, _, caller) => sendMetrics(response, caller!.metricsPage),
      '/meta/cluster': (response, _, caller) => sendCluster(response, caller!.node),
      '/meta/contention': (response, _, caller) => sendContention(response, caller!.contention),
      '/meta/activity': (response, query, caller) => sendActivity(response, query, caller!.activity),
      '/openapi.json': (response) => sendJson(response, 200, OPENAPI),
    };
  }

  #serve(request: IncomingMessage, response: ServerResponse): void {
    this.#take(request, response, () => this.#route(request, response));
  }

  #take(request: IncomingMessage, response: ServerResponse, serve: () => void): void {
    this.#gate.count(request.socket, response);
    this.#listener.requests.take(request, response, serve);
  }

  #route(request: IncomingMessage, response: ServerResponse): void {
    this.#responses.set(request.socket, response);
    response.setHeader('x-content-type-options', 'nosniff');
    const target = splitTarget(request.url ?? '/');
    const { search, host = request.headers.host } = target;
    const { origin } = request.headers;
    // Load balancers without a configured path send OPTIONS for `/` or `*`.
    const isGeneral = request.method === 'OPTIONS' && (target.path === '/' || target.path === '*');
    const path = isGeneral ? READINESS_PATH : target.path;
    const { hosts } = this.#listener;
    const refused =
      (OPEN_PATHS.has(path) ? hosts.refuseBrowser(host, origin) : hosts.refuse(host, origin)) ??
      (LINKABLE_PATHS.has(path) ? undefined : hosts.refuseOtherSite(request.headers));
    if (refused !== undefined) {
      sendHttpError(response, 403, 'FORBIDDEN', refused);
      return;
    }
    if (handleCors(hosts, response)) return;
    const txn = txnRouteOf(path);
    const endpoint: Endpoint = txn === undefined ? endpointOf(path) : { name: txn.route, need: 'keys' };
    const caller = this.#gate.authenticate(request.socket, bearerToken(request.headers), endpoint);
    if (caller instanceof Refusal) {
      void caller.error.then((error) => {
        if (endpoint !== WATCH_ENDPOINT || !sendRetryEvent(response, error)) sendError(response, error);
      });
    } else if (endpoint === KV_ENDPOINT) {
      const keyPath = path.slice(KV_PREFIX.length);
      // A PUT without a key gets the error for an empty key, not 405.
      const isAboutKeys = keyPath === '' && request.method !== 'PUT';
      if (!allows(isAboutKeys ? KEYS_ROUTE : KEY_ROUTE, request, response)) return;
      const kind = keyPath === '' && request.method === 'POST' ? 'batch' : 'call';
      const context = this.#contextOf(caller!, response, keyPath === '' ? '/kv/' : '/kv/{key}', kind);
      void new KvRoutes(context).serve(request, response, keyPath, search);
    } else if (txn !== undefined) {
      if (!allows(TXN_ROUTES[txn.route], request, response)) return;
      void serveTxn(response, txn, search, this.#contextOf(caller!, response, txn.route));
    } else if (endpoint === WATCH_ENDPOINT) {
      if (!allows(WATCH_ROUTE, request, response)) return;
      void this.#watches.serve(response, search, caller!, this.#contextOf(caller!, response, WATCH_PATH, 'watch'));
    } else if (!isNodePath(path)) this.#sendNoRoute(response, path);
    else if (allows(NODE_ROUTES[path], request, response)) void this.#send(path, response, search, caller);
  }

  #contextOf(caller: Caller, response: ServerResponse, route: string, kind: AccountKind = 'call'): RouteContext {
    const { method, headers, socket } = response.req;
    const account = this.#options.admission.open(kind, new Http1Link(socket));
    account.holdFor(caller.holder);
    response.once('close', () => account.close());
    const { clock, metrics, logger } = this.#options;
    const tracing = this.#options.tracing?.within(restOrigin(method!, route, headers));
    return {
      operations: new SingleOperations(caller.forwarder, account, clock, metrics, tracing),
      clock,
      account,
      httpAddress: (nodeId) => caller.node.cluster().nodes.find((other) => other.nodeId === nodeId)?.httpAddress,
      destroyAfterLinger: (socket) => destroyAfterLinger(socket, clock),
      defect: (error) => logger.error({ err: error }, 'A request failed'),
    };
  }

  #sendNoRoute(response: ServerResponse, path: string): void {
    if (path === EVENTS_PATH) {
      response.setHeader('upgrade', 'websocket');
      response.setHeader('connection', 'upgrade');
      sendHttpError(response, 426, 'UPGRADE_REQUIRED', 'This path requires a WebSocket connection');
      return;
    }
    const hint = path.startsWith('/norikv.v1.')
      ? 'this is the HTTP port, but SDKs and the norikv command need the client port (rpc-addr)'
      : 'keys are at /kv/{key}';
    sendHttpError(response, 404, 'NO_SUCH_PATH', `Unknown path ${path}; ${hint}`);
  }

  async #send(path: NodePath, response: ServerResponse, search: string, caller: Caller | undefined): Promise<void> {
    try {
      await this.#senders[path](response, parseQuery(search, NODE_ROUTES[path].GET), caller);
    } catch (error) {
      if (!(error instanceof NodeError)) this.#logger.error({ err: error }, 'A request failed');
      if (!response.headersSent) sendError(response, error);
    }
  }

  #upgrade(request: IncomingMessage, socket: Duplex, head: Buffer): void {
    // Node.js no longer times this socket out, so close it if the client does not.
    socket.on('finish', () => destroyAfterLinger(socket, this.#options.clock));
    const { path, search, host = request.headers.host } = splitTarget(request.url ?? '/');
    const refused = this.#listener.hosts.refuse(host, request.headers.origin);
    if (refused !== undefined) refuseUpgrade(socket, 403, refused);
    else if (path !== EVENTS_PATH) refuseUpgrade(socket, 404, `WebSockets are at ${EVENTS_PATH}`);
    else {
      const caller = this.#gate.authenticate(socket, webSocketToken(request.headers), EVENTS_ENDPOINT);
      if (caller instanceof Refusal) {
        void caller.error.then(({ code, message }) => refuseUpgrade(socket, ERROR_TABLE[code].httpStatus, message));
      } else if (this.#draining) refuseUpgrade(socket, 503, 'The node is shutting down');
      else if (this.#events.isFullFor(caller!.holder))
        refuseUpgrade(socket, 503, 'Too many WebSocket clients are connected');
      else this.#subscribe(request, socket, head, search, caller!);
    }
  }

  #subscribe(request: IncomingMessage, socket: Duplex, head: Buffer, search: string, caller: Caller): void {
    try {
      const query = parseQuery(search, EVENTS_ROUTE.GET);
      const format = choiceParameter('format', query.get('format'), EVENTS_FORMATS, 'msgpack');
      const scope = choiceParameter('scope', query.get('scope'), EVENTS_SCOPES, 'node');
      const status = () => healthReport(caller.node, this.#options.readiness);
      this.#upgraded.add(socket);
      this.#events.upgrade(request, socket, head, { format, scope, caller, status });
    } catch (error) {
      refuseUpgrade(socket, 400, error instanceof Error ? error.message : String(error));
    }
  }
}

const isNodePath = (path: string): path is NodePath => Object.hasOwn(NODE_ROUTES, path);

const endpointOf = (path: string): Endpoint => {
  if (path.startsWith(KV_PREFIX) || `${path}/` === KV_PREFIX) return KV_ENDPOINT;
  if (path === WATCH_PATH) return WATCH_ENDPOINT;
  if (isNodePath(path)) return { name: path, need: NODE_NEEDS[path] };
  return path === EVENTS_PATH ? EVENTS_ENDPOINT : UNKNOWN_ENDPOINT;
};

const allows = (route: Methods, { method = '' }: IncomingMessage, response: ServerResponse): boolean => {
  if (Object.hasOwn(route, method === 'HEAD' ? 'GET' : method)) return true;
  const methods = methodsOf(route).join(', ');
  response.setHeader('allow', methods);
  sendHttpError(response, 405, 'METHOD_NOT_ALLOWED', `${method} is not allowed here: use ${methods}`);
  return false;
};

const causeOf = ({ code, message, reason = message }: ClientError): string => {
  if (code === 'HPE_INVALID_URL')
    return 'The URL has characters that must be percent-encoded: ü is %C3%BC, a space is %20';
  return `Malformed request: ${reason}`;
};

const refuseUpgrade = (socket: Duplex, status: number, message: string): void => {
  const text = `${message}\n`;
  const challenge = status === 401 ? 'WWW-Authenticate: Bearer\r\n' : '';
  socket.end(
    `HTTP/1.1 ${status} ${http.STATUS_CODES[status]}\r\nConnection: close\r\n${challenge}` +
      `Content-Type: text/plain; charset=utf-8\r\nContent-Length: ${Buffer.byteLength(text)}\r\n\r\n${text}`,
  );
};

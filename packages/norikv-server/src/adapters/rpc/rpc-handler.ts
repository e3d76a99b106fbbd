// Serves all RPC services through connect-node: routing, limits and error details, for Connect, gRPC and gRPC-web. It
// uses Connect's universal handlers directly, so that oversized requests get NoriKV's own error before they are
// decoded, and failures reach the node's log.

import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Http2ServerRequest, Http2ServerResponse } from 'node:http2';
import type { DescService } from '@bufbuild/protobuf';
import {
  Code,
  ConnectError,
  type ConnectRouter,
  createConnectRouter,
  createContextKey,
  createContextValues,
  type HandlerContext,
  type Interceptor,
  type ServiceImpl,
} from '@connectrpc/connect';
import type { UniversalHandler, UniversalServerRequest } from '@connectrpc/connect/protocol';
import { universalRequestFromNodeRequest } from '@connectrpc/connect-node';
import type { Clock } from 'nori-io';
import {
  Admin,
  Backup,
  CLUSTER_ID_HEADER,
  Health,
  Kv,
  LIMITS,
  Meta,
  PROTOCOL_REVISION,
  REVISION_HEADER,
  ServerReflection,
  ServerReflectionV1Alpha,
  Users,
} from 'norikv-protocol';
import { Refusal } from '../../core/access/access.js';
import type { Caller } from '../../core/access/caller.js';
import type { Account, AccountKind } from '../../core/admission/account.js';
import type { QuorumSignal } from '../../core/cluster/quorum-signal.js';
import type { RoleMonitor } from '../../core/cluster/role-monitor.js';
import { NodeError } from '../../domain/node-error.js';
import type { Logger } from '../../ports/logger.js';
import type { RestartCheck } from '../../ports/restart-check.js';
import type { Tracing } from '../../ports/trace.js';
import { backupHandlers } from '../backup/messages.js';
import type { Connection } from '../net/is-tls.js';
import { splitTarget } from '../net/request-target.js';
import type { TurnLimiter } from '../net/turn-limiter.js';
import { bearerToken } from '../requests/bearer-token.js';
import type { Gate } from '../requests/gate.js';
import type { Readiness } from '../requests/readiness.js';
import { WatchCall, type Watches } from '../requests/watch-call.js';
import { rpcOrigin } from '../telemetry/call-origin.js';
import type { RequestMetrics } from '../telemetry/request-metrics.js';
import { adminService } from './admin-service.js';
import { callTimeoutMs, dropExcessiveTimeout, withinTimeout } from './call-timeout.js';
import { checkCluster } from './cluster-check.js';
import { connectError, toConnectError } from './connect-errors.js';
import { ConnectUnaryCall, isPlainConnectCall } from './connect-unary.js';
import { grpcTrailers } from './grpc-status.js';
import { readAsText } from './grpc-web-text.js';
import { healthService } from './health-service.js';
import { JSON_OPTIONS } from './json-options.js';
import { kvService, WATCH_CALL } from './kv-handlers.js';
import { metaService } from './meta-service.js';
import { methodEndpoint } from './method-needs.js';
import { reflectionService } from './reflection-service.js';
import { gzip, limitRequestBody } from './request-limit.js';
import { closeAfterResponse, ResponseWriter, sendTrailersOnly } from './send-response.js';
import { UNARY_METHODS } from './unary-methods.js';
import { usersService } from './users-service.js';
import { inSlices, WATCH_PATH } from './watch-stream.js';

export interface RpcContext {
  readonly gate: Gate;
  readonly turns: TurnLimiter;
  readonly clock: Clock;
  readonly metrics: RequestMetrics;
  readonly tracing?: Tracing | undefined;
  readonly readiness: Readiness;
  readonly quorum: QuorumSignal;
  readonly roles?: RoleMonitor | undefined;
  readonly flushOthers?: (() => Promise<void>) | undefined;
  readonly restartCheck?: RestartCheck | undefined;
  readonly logger: Logger;
  /** Aborted when the node begins to drain: ends the streams of cluster maps and health. */
  readonly drainSignal: AbortSignal;
  /** Aborted when the port is closed: ends every call. */
  readonly shutdownSignal: AbortSignal;
  readonly watches: Watches;
}

/** Handles a request of either HTTP version. @param overload may refuse a call of `Kv` */
export type RpcHandler = (
  request: IncomingMessage | Http2ServerRequest,
  response: ServerResponse | Http2ServerResponse,
  account: Account,
  overload?: () => NodeError | undefined,
) => void;

/** Services that serve while the node is ready, and those that serve whenever it runs. */
const DEPENDENT = [Kv, Meta];
const INDEPENDENT = [Admin, Users, Backup, Health, ServerReflection];
const SERVICES: readonly DescService[] = [...DEPENDENT, ...INDEPENDENT];
/** The same service under an earlier name. */
const ALIASES: readonly DescService[] = [ServerReflectionV1Alpha];

/** Paths of client-streaming methods, whose callers may pause between messages. */
const STREAMED_PATHS = new Set(
  [...SERVICES, ...ALIASES].flatMap(({ typeName, methods }) =>
    methods
      .filter(({ methodKind }) => methodKind === 'bidi_streaming' || methodKind === 'client_streaming')
      .map(({ name }) => `/${typeName}/${name}`),
  ),
);

/** For the services that need no token. Their requests hold only a name. */
const PUBLIC_LIMIT = { readMaxBytes: 16 * 1024 };

const BATCH_PATH = `/${Kv.typeName}/Batch`;

/** Whether a request on this path consists of a single message. */
export const hasSingleRequest = (path: string): boolean => !STREAMED_PATHS.has(path);

/** @param target the path of a request, with any query */
export const accountKindOf = (target: string): AccountKind => {
  const { path } = splitTarget(target);
  if (path === BATCH_PATH) return 'batch';
  if (path === WATCH_PATH) return 'watch';
  return hasSingleRequest(path) ? 'call' : 'stream';
};

const UNAUTHORIZED = 401;
const METHOD_NOT_ALLOWED = 405;
const GRPC = /^application\/grpc(?!-web)/i;
const NOT_AN_RPC =
  'This is the port for Connect, gRPC and gRPC-web calls, such as POST /norikv.v1.Kv/Get. ' +
  'The REST API and the dashboard are on the HTTP port (--http-addr).\n';

/** Adds a code and an `ErrorDetail` to every failure, and logs internal errors. A client disconnect is not one. */
const errorInterceptor = (logger: Logger): Interceptor => {
  const translate = (reason: unknown, method: string, signal: AbortSignal): ConnectError => {
    // The reason comes from the connection and may not be a status.
    if (signal.aborted && reason === signal.reason) {
      logger.debug({ err: reason, method }, 'A call ended before its response');
      return reason instanceof ConnectError ? reason : connectError('CANCELLED', 'The client disconnected');
    }
    const error = toConnectError(reason);
    // A `ConnectError` that Connect itself threw is about the request, not a bug in the node.
    if (error.code === Code.Internal && error !== reason) logger.error({ err: reason, method }, 'A call failed');
    return error;
  };
  async function* translated<T>(messages: AsyncIterable<T>, method: string, signal: AbortSignal): AsyncGenerator<T> {
    try {
      yield* messages;
    } catch (error) {
      throw translate(error, method, signal);
    }
  }
  return (next) => async (request) => {
    const { signal } = request;
    const method = request.method.name;
    try {
      const response = await next(request);
      return response.stream ? { ...response, message: translated(response.message, method, signal) } : response;
    } catch (error) {
      throw translate(error, method, signal);
    }
  };
};

/** What `Access` decided for a call. Undefined: it may be served, but has no caller. */
const VERDICT = createContextKey<Caller | NodeError | undefined>(undefined);

const ACCOUNT = createContextKey<Account | undefined>(undefined);

/** Keeps a refused call from its service. Connect then sends the error in the caller's protocol. */
const refusalInterceptor: Interceptor = (next) => (request) => {
  const verdict = request.contextValues.get(VERDICT);
  return verdict instanceof NodeError ? Promise.reject(verdict) : next(request);
};

/** Stands in for the body of a refused call, which Connect would read before it runs any interceptor. */
const refusedBody = (error: NodeError): UniversalServerRequest['body'] => ({
  [Symbol.asyncIterator]: () => ({ next: () => Promise.reject(toConnectError(error)) }),
});

/** Implements a service by building it for the caller of each call. */
const perCaller = <S extends DescService>(
  service: S,
  build: (caller: Caller, account: Account) => ServiceImpl<S>,
): ServiceImpl<S> => {
  type Method = (request: unknown, context: HandlerContext) => unknown;
  const method =
    (name: string): Method =>
    (request, context) =>
      (build(context.values.get(VERDICT) as Caller, context.values.get(ACCOUNT)!) as Record<string, Method>)[name]!(
        request,
        context,
      );
  return Object.fromEntries(service.methods.map(({ localName }) => [localName, method(localName)])) as ServiceImpl<S>;
};

/** A signal that also aborts when the caller's token is dropped. */
const untilRevoked = (signal: AbortSignal, caller: Caller): AbortSignal => {
  const controller = new AbortController();
  const stop = caller.onRevoked((error) => controller.abort(toConnectError(error)));
  // `signal` aborts when the call closes, for whatever reason.
  signal.addEventListener('abort', () => {
    stop();
    controller.abort(signal.reason);
  });
  return controller.signal;
};

const addServices = (router: ConnectRouter, context: RpcContext): void => {
  const { clock, metrics, readiness, quorum, logger, drainSignal, tracing } = context;
  const names = (services: readonly DescService[]) => services.map((service) => service.typeName);
  const addGuarded = <S extends DescService>(service: S, build: (caller: Caller, account: Account) => ServiceImpl<S>) =>
    router.service(service, perCaller(service, build));
  addGuarded(Kv, ({ forwarder }, account) =>
    kvService({ node: forwarder, account, clock, metrics, logger, tracing }, context),
  );
  addGuarded(Meta, ({ node }) => metaService(node, drainSignal));
  addGuarded(Admin, (caller) =>
    adminService(caller.node, caller, readiness, drainSignal, context.flushOthers, context.restartCheck),
  );
  addGuarded(Users, ({ users }) => usersService(users));
  addGuarded(Backup, ({ backup }) => backupHandlers(backup));
  router.service(
    Health,
    healthService(readiness, quorum, names(DEPENDENT), names(INDEPENDENT), drainSignal),
    PUBLIC_LIMIT,
  );
  const reflection = reflectionService(SERVICES, ALIASES);
  router.service(ServerReflection, reflection, PUBLIC_LIMIT);
  router.service(
    ServerReflectionV1Alpha,
    reflection as unknown as ServiceImpl<typeof ServerReflectionV1Alpha>,
    PUBLIC_LIMIT,
  );
};

/** Builds the handler of the client port. */
export const createRpcHandler = (context: RpcContext): RpcHandler => {
  const { gate, logger } = context;
  const decompress: typeof gzip.decompress = async (...args) => {
    const message = await gzip.decompress(...args);
    await context.turns.beforeDecoding(message.length);
    return message;
  };
  const router = createConnectRouter({
    acceptCompression: [{ ...gzip, decompress }],
    readMaxBytes: LIMITS.requestBytesMax,
    // The services enforce the limit themselves. The same response is larger in JSON.
    writeMaxBytes: 2 * LIMITS.responseBytesMax,
    jsonOptions: JSON_OPTIONS,
    shutdownSignal: context.shutdownSignal,
    interceptors: [errorInterceptor(logger), refusalInterceptor],
  });
  addServices(router, context);
  const handlers = new Map<string, UniversalHandler>(router.handlers.map((handler) => [handler.requestPath, handler]));

  const handle = async (
    handler: UniversalHandler,
    ...[request, response, account, overload]: Parameters<RpcHandler>
  ): Promise<void> => {
    const isWatch = handler.requestPath === WATCH_PATH;
    const writer = new ResponseWriter(response, account);
    if ('stream' in request) closeAfterResponse(request, context.clock);
    const connection = connectionOf(request);
    const authentication = gate.authenticate(
      connection,
      bearerToken(request.headers),
      methodEndpoint(handler.requestPath),
    );
    if (!(authentication instanceof Refusal)) account.holdFor(authentication?.holder);
    const isKvCall = handler.service === Kv && authentication !== undefined && !(authentication instanceof Refusal);
    const check = isKvCall ? checkCluster(request.headers, authentication) : undefined;
    if (check?.clusterId) {
      response.setHeader(CLUSTER_ID_HEADER, check.clusterId);
      response.setHeader(REVISION_HEADER, PROTOCOL_REVISION);
    }
    const verdict =
      check?.error ??
      (isKvCall ? overload?.() : undefined) ??
      (authentication instanceof Refusal ? await authentication.error : authentication);
    const method = isPlainConnectCall(request.method, request.headers) && UNARY_METHODS.get(handler.requestPath);
    if (method && verdict !== undefined && !(verdict instanceof NodeError)) {
      const { clock, metrics } = context;
      const tracing = context.tracing?.within(rpcOrigin('connectrpc', handler.requestPath.slice(1), request.headers));
      const parts = { node: verdict.forwarder, account, clock, metrics, logger, tracing };
      const pool = check === undefined ? 'plain' : 'retrying';
      return new ConnectUnaryCall(request as IncomingMessage, response as ServerResponse, parts, pool).serve(method);
    }
    // Connect builds a URL from the authority, but gRPC clients may send a list of nodes there. Only the path matters.
    request.headers['stream' in request ? ':authority' : 'host'] = 'node';
    const values = createContextValues().set(VERDICT, verdict).set(ACCOUNT, account);
    if (isWatch && isKvCall && check?.error === undefined) {
      const call = new WatchCall(
        context.watches,
        'stream' in request ? request.stream : request.socket,
        authentication,
        account,
      );
      (response as ServerResponse).once('close', () => call.close());
      values.set(WATCH_CALL, call);
    }
    const received = universalRequestFromNodeRequest(request, response, undefined, values);
    const text = readAsText(received);
    const universal = text?.request ?? received;
    let { body, signal } = universal;
    if (verdict instanceof NodeError) {
      body = refusedBody(verdict);
      request.resume();
    } else {
      body = limitRequestBody(universal, account, context.turns);
      const timeoutMs = hasSingleRequest(handler.requestPath) ? callTimeoutMs(universal.header) : undefined;
      if (timeoutMs !== undefined) body = withinTimeout(body as AsyncIterable<Uint8Array>, timeoutMs, context.clock);
      if (verdict !== undefined && handler.method.methodKind !== 'unary') signal = untilRevoked(signal, verdict);
    }
    // Connect would also reject an oversized length, but with a different code.
    universal.header.delete('content-length');
    dropExcessiveTimeout(universal.header);
    const result = await handler({ ...universal, body, signal });
    if (result.status === METHOD_NOT_ALLOWED) response.setHeader('allow', handler.allowedMethods.join(', '));
    if (result.status === UNAUTHORIZED) response.setHeader('www-authenticate', 'Bearer');
    const encoded = text?.encodeResponse(result) ?? result;
    await writer.send(isWatch && encoded.body !== undefined ? { ...encoded, body: inSlices(encoded.body) } : encoded);
  };

  return (request, response, account, overload) => {
    const { path } = splitTarget(request.url ?? '');
    const handler = handlers.get(path);
    if (handler === undefined) {
      refuse(request, response, 404, new NodeError('UNIMPLEMENTED', `Unknown method ${path}`), NOT_AN_RPC);
      return;
    }
    handle(handler, request, response, account, overload).catch((error: unknown) => {
      // The client has disconnected, or sent invalid headers.
      logger.debug({ err: error, path }, 'A call ended without a response');
      if (response.headersSent) response.destroy();
      else
        refuse(request, response, 400, new NodeError('INVALID_ARGUMENT', 'Malformed request'), 'Malformed request\n');
    });
  };
};

const connectionOf = (request: IncomingMessage | Http2ServerRequest): Connection =>
  'stream' in request ? (request.stream.session ?? request.stream) : request.socket;

/** Rejects a request that reached no service: with a status for gRPC, and with plain text otherwise. */
const refuse = (
  request: IncomingMessage | Http2ServerRequest,
  response: ServerResponse | Http2ServerResponse,
  status: number,
  error: NodeError,
  text: string,
): void => {
  if ('stream' in response && GRPC.test(request.headers['content-type'] ?? '')) {
    sendTrailersOnly(response, { 'content-type': 'application/grpc', ...grpcTrailers(error) });
  } else end(response, status, text);
};

/** Responds with plain text. */
export const end = (response: ServerResponse | Http2ServerResponse, status: number, text: string): void => {
  const plain = response as ServerResponse;
  plain.writeHead(status, { 'content-type': 'text/plain; charset=utf-8' });
  plain.end(text);
};

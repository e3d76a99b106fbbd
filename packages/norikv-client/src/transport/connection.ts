import dns from 'node:dns';
import { type ClientHttp2Session, type ClientHttp2Stream, connect, constants } from 'node:http2';
import type { Socket, TcpNetConnectOpts } from 'node:net';
import { type ConnectionOptions, connect as connectTls, type TLSSocket } from 'node:tls';
import { Code, ConnectError, createClient, type Transport } from '@connectrpc/connect';
import { createGrpcTransport } from '@connectrpc/connect-node';
import {
  Admin,
  type ClusterView,
  Health,
  LIMITS,
  Meta,
  PORTS,
  QUORUM_HEADER,
  HealthCheckResponse_ServingStatus as ServingStatus,
  type WatchClusterResponse,
} from 'norikv-protocol';
import { type ClientClock, type ClientTimer, UNREF } from '../clock.js';
import { errorText, NoriError } from '../common/errors.js';
import type { ResolvedOptions } from '../options.js';
import { hedge } from './hedge.js';
import { Keepalive } from './keepalive.js';

const WINDOW_BYTES = 8 * 1024 * 1024;
const STREAM_WINDOW_BYTES = 4 * 1024 * 1024;
const SESSION_MEMORY_MB = 64;
const WATCH_RETRY_MS = 200;
/**
 * A TLS connection whose TCP connection is established gets this many times `connectTimeoutMs`. When many clients
 * reconnect at once, handshakes queue at the node. Abandoning and repeating them would keep that queue from draining.
 */
const TLS_TIMEOUTS = 10;

/** A cluster watch whose first response, or error, has arrived. */
interface OpenedWatch {
  readonly chosen: AbortController;
  readonly views: AsyncIterator<WatchClusterResponse>;
  readonly first: Promise<IteratorResult<WatchClusterResponse>>;
}

/** Callbacks of a {@link Connection}. */
export interface ConnectionEvents {
  /** A cluster map arrived. Throwing rejects the node and closes the connection. */
  onView(view: ClusterView): void;
  /** The first cluster map was accepted. Every stream must send `headers`, which carry the token. */
  onReady(session: ClientHttp2Session, headers: Readonly<Record<string, string>>): void;
  /** The node sent GOAWAY. No new operations may be sent. */
  onDraining(): void;
  /** Called once, unless {@link Connection.close} was called before. */
  onEnd(error: Error): void;
  /** Whether results arrive on an upgraded connection. A draining node closes this one without waiting for them. */
  hasOtherConnection?(): boolean;
}

/**
 * One HTTP/2 session with one node, kept alive by pings. Nothing but the cluster watch is sent until the first map has
 * been accepted, because the address may now belong to another cluster.
 *
 * All streams of a connection use the token with which its watch was accepted. When that token is dropped, the node
 * ends the pipeline, and the channel's next connection gets the current token.
 */
export class Connection {
  /** For the cluster watch, health checks and the status call, which share the session with the pipeline. */
  readonly #transport: Transport;
  readonly #options: ResolvedOptions;
  readonly #clock: ClientClock;
  readonly #events: ConnectionEvents;
  readonly #session: ClientHttp2Session;
  readonly #aborted = new AbortController();
  /** Open streams other than the pipeline. */
  readonly #calls = new Set<ClientHttp2Stream>();
  #timer: ClientTimer | undefined;
  #keepalive: Keepalive | undefined;
  #receivedMs: number;
  readonly #address: string;
  readonly #target: { readonly host: string; readonly port: number };
  #headers: Readonly<Record<string, string>> = {};
  #awaitsToken = false;
  /** The limit on the time until the first cluster map, in multiples of `connectTimeoutMs`. */
  #timeoutsMax = 1;
  #ready = false;
  /** True while the cluster map callbacks run. If they throw, the connection ends instead of only the watch. */
  #refused = false;
  #ended = false;
  #isDraining = false;
  /** Resolves when the other side speaks HTTP/2. Until then, a repeated call could not reach another node. */
  readonly #established: Promise<void>;

  /**
   * @param offset selects among the addresses of a host name
   * @param windowBytes the flow-control window of each stream
   */
  constructor(
    address: string,
    options: ResolvedOptions,
    events: ConnectionEvents,
    offset = 0,
    windowBytes = STREAM_WINDOW_BYTES,
  ) {
    this.#address = address;
    this.#options = options;
    this.#clock = options.clock;
    this.#receivedMs = options.clock.monotonic();
    this.#events = events;
    // URL normalizes the address: it lowercases the host and drops port 80.
    const { origin: plainOrigin, hostname, port } = new URL(`http://${address}`);
    const target = { host: hostname.replace(/^\[|\]$/g, ''), port: Number(port || 80), ...rotatedLookup(offset) };
    this.#target = target;
    const tls = options.credentials.connectionOptions(address);
    const origin = tls === undefined ? plainOrigin : new URL(`https://${address}`).origin;
    this.#session = connect(origin, {
      settings: { initialWindowSize: windowBytes, enablePush: false },
      maxSessionMemory: SESSION_MEMORY_MB,
      createConnection: () =>
        tls === undefined
          ? options.dial({ ...target, noDelay: true, keepAlive: true })
          : this.#dialTls({ ...target, ...tls }),
    });
    this.#timer = this.#clock.setTimer(options.connectTimeoutMs, () => this.#timeOut(1));
    this.#session.on('connect', () => {
      // The event is emitted a tick late, so the session may already be destroyed.
      if (!this.#session.destroyed) this.#session.setLocalWindowSize(WINDOW_BYTES);
    });
    this.#established = new Promise((resolve) => this.#session.once('remoteSettings', () => resolve()));
    this.#session.on('error', (error) => this.#lose(error));
    this.#session.on('goaway', () => this.#drain());
    this.#session.on('close', () => this.#lose(new Error('The connection was closed')));
    this.#transport = createGrpcTransport({
      baseUrl: origin,
      readMaxBytes: LIMITS.responseBytesMax,
      writeMaxBytes: LIMITS.requestBytesMax,
      acceptCompression: [],
      sessionManager: {
        authority: origin,
        request: async (method, path, headers, requestOptions) => this.#request(method, path, headers, requestOptions),
        notifyResponseByteRead: () => this.noteReceived(),
      },
    });
    void this.#watch();
  }

  /** Opens another connection to the IP address of this one, for an upgrade. */
  dialBeside(): Socket {
    const target = { host: this.#session.socket.remoteAddress ?? this.#target.host, port: this.#target.port };
    const tls = this.#options.credentials.connectionOptions(this.#address);
    if (tls === undefined) return this.#options.dial({ ...target, noDelay: true });
    return connectTls({ ...target, ...tls, ALPNProtocols: ['http/1.1'] }).setNoDelay(true);
  }

  /** Records incoming traffic, which postpones the next ping. */
  noteReceived(): void {
    this.#receivedMs = this.#clock.monotonic();
  }

  /** When anything last arrived, in monotonic milliseconds. */
  get receivedMs(): number {
    return this.#receivedMs;
  }

  /** Resolves to whether the node is ready and has a quorum. A node or proxy without the health service is ready. */
  async checkHealth(): Promise<boolean> {
    try {
      let hasQuorum = true;
      const onHeader = (headers: Headers): void => {
        hasQuorum = !headers.has(QUORUM_HEADER);
      };
      const { signal } = this.#aborted;
      const { status } = await createClient(Health, this.#transport).check({}, { signal, onHeader });
      return status === ServingStatus.SERVING && hasQuorum;
    } catch (error) {
      return error instanceof ConnectError && error.code === Code.Unimplemented;
    }
  }

  /** Fetches the ID that the cluster map has for this node or worker. Resolves to an empty string on failure. */
  async fetchNodeId(): Promise<string> {
    try {
      const { nodeId, worker } = await createClient(Admin, this.#transport).status(
        {},
        { signal: this.#aborted.signal },
      );
      return worker ? `${nodeId}~${worker}` : nodeId;
    } catch {
      return '';
    }
  }

  /** Resets `stream` when the connection closes. */
  adopt(stream: ClientHttp2Stream): void {
    this.#calls.add(stream);
    stream.on('close', () => this.#calls.delete(stream));
  }

  /** Closes the connection without calling `onEnd`. Idempotent. */
  close(): void {
    this.#ended = true;
    this.#timer?.cancel();
    this.#keepalive?.stop();
    // Deferred because this may run inside an HTTP/2 receive callback. Node.js 26.0 hangs when streams are reset
    // there.
    this.#clock.nextTurn(() => {
      this.#aborted.abort();
      // Close the streams before destroying the session, for two reasons. Streams destroyed with the session end
      // without an error, so their callers would wait until the deadline. And Node.js may reset them while others are
      // already gone: if one of those still had to send its end (a pipeline that the node has reset), HTTP/2 loops
      // forever.
      for (const call of this.#calls) call.close(constants.NGHTTP2_CANCEL);
      this.#session.destroy();
    });
  }

  #dialTls(options: ConnectionOptions): TLSSocket {
    const socket = connectTls({ ...options, ALPNProtocols: ['h2'] });
    // The session would report this error later, wrapped in that of a cancelled stream.
    socket.on('error', (error) => this.#end(this.#options.credentials.handshakeError(error) ?? error));
    socket.once('connect', () => {
      this.#timeoutsMax = TLS_TIMEOUTS;
      // Under Wine, a socket that already has keepalive fails to connect.
      socket.setKeepAlive(true);
    });
    return socket.setNoDelay(true);
  }

  /** @param timeouts how often `connectTimeoutMs` has passed */
  #timeOut(timeouts: number): void {
    const { connectTimeoutMs } = this.#options;
    if (timeouts < this.#timeoutsMax && !this.#awaitsToken) {
      this.#timer = this.#clock.setTimer(connectTimeoutMs, () => this.#timeOut(timeouts + 1));
      return;
    }
    const within = `within ${timeouts * connectTimeoutMs} ms`;
    this.#end(
      this.#awaitsToken
        ? new NoriError('UNAUTHENTICATED', `The token function did not return ${within} (connectTimeoutMs)`)
        : new Error(`No response ${within}`),
    );
  }

  #request(
    method: string,
    path: string,
    headers: Parameters<ClientHttp2Session['request']>[0],
    options: Parameters<ClientHttp2Session['request']>[1],
  ): ClientHttp2Stream {
    const stream = this.#session.request(
      {
        ...headers,
        ...this.#headers,
        [constants.HTTP2_HEADER_METHOD]: method,
        [constants.HTTP2_HEADER_PATH]: path,
        // Node.js would omit the brackets of an IPv6 address.
        [constants.HTTP2_HEADER_AUTHORITY]: this.#address,
      },
      options,
    );
    // The caller attaches its own listener only after a promise has settled.
    stream.on('error', () => {});
    this.adopt(stream);
    return stream;
  }

  async #watch(): Promise<void> {
    const { credentials } = this.#options;
    let refusal: NoriError | undefined;
    while (!this.#ended) {
      try {
        if (!this.#ready && credentials.token !== undefined) {
          const hasChanged = await this.#fetchToken(credentials.token);
          if (this.#ended) return;
          if (refusal !== undefined && !hasChanged) throw refusal;
        }
        for await (const { view } of this.#views()) {
          this.noteReceived();
          if (view !== undefined) this.#accept(view);
        }
        if (!this.#ready) throw new Error('The node sent no view of the cluster');
      } catch (error) {
        if (!this.#ready && error instanceof ConnectError && error.code === Code.Unauthenticated) {
          // The token may have been replaced since it was fetched, so ask for it once more.
          const mayRetry = refusal === undefined && credentials.token !== undefined;
          refusal = credentials.refusalError(error.rawMessage);
          if (!mayRetry) this.#end(refusal);
          continue;
        }
        if (!this.#ready || this.#refused) {
          this.#end(error instanceof Error ? error : new Error(errorText(error)));
          return;
        }
      }
      // Only the watch has ended. A session failure is reported by the session's own events.
      if (!this.#ended) await new Promise<void>((resolve) => this.#clock.setTimer(WATCH_RETRY_MS, resolve, UNREF));
    }
  }

  /** The responses of one cluster watch: the first to respond, if the call had to be repeated. */
  async *#views(): AsyncGenerator<WatchClusterResponse> {
    const meta = createClient(Meta, this.#transport);
    const calls = new Set<AbortController>();
    let repeats: ClientTimer | undefined;
    let isChosen = false;
    const abortAll = (): void => {
      for (const call of calls) call.abort();
    };
    this.#aborted.signal.addEventListener('abort', abortAll);
    try {
      const { chosen, views, first } = await new Promise<OpenedWatch>((resolve) => {
        const open = (): void => {
          const call = new AbortController();
          if (this.#aborted.signal.aborted) call.abort();
          calls.add(call);
          // Epoch 0 requests the current cluster map even if its epoch is known, because leaders change within an epoch.
          const views = meta.watchCluster({ knownEpoch: 0n }, { signal: call.signal })[Symbol.asyncIterator]();
          const first = views.next();
          const choose = (): void => resolve({ chosen: call, views, first });
          first.then(choose, choose);
        };
        open();
        void this.#established.then(() => {
          if (!isChosen && !this.#ready) repeats = hedge(this.#clock, open);
        });
      });
      isChosen = true;
      repeats?.cancel();
      // Deferred for the same reason as in `close`.
      for (const call of calls) if (call !== chosen) this.#clock.nextTurn(() => call.abort());
      for (let next = await first; !next.done; next = await views.next()) yield next.value;
    } finally {
      this.#aborted.signal.removeEventListener('abort', abortAll);
    }
  }

  /** Returns whether the token differs from the previous one. */
  async #fetchToken(token: () => Promise<string>): Promise<boolean> {
    const before = this.#headers.authorization;
    this.#awaitsToken = true;
    this.#headers = { authorization: `Bearer ${await token()}` };
    this.#awaitsToken = false;
    return this.#headers.authorization !== before;
  }

  #accept(view: ClusterView): void {
    if (this.#ended) return;
    this.#refused = true;
    this.#events.onView(view);
    // The cluster map may have removed this node from the cluster, which closes the connection.
    if (this.#ended) return;
    if (!this.#ready) {
      this.#ready = true;
      this.#timer?.cancel();
      this.#keepalive = new Keepalive(this.#options, {
        receivedMs: () => this.#receivedMs,
        ping: (onReply) => this.#ping(onReply),
        onSilent: (error) => this.#end(error),
      });
      this.#events.onReady(this.#session, this.#headers);
    }
    this.#refused = false;
  }

  #ping(onReply: () => void): void {
    try {
      this.#session.ping((error) => {
        if (error !== null) return;
        this.noteReceived();
        onReply();
      });
    } catch (error) {
      this.#end(error as Error);
    }
  }

  #drain(): void {
    if (this.#ended) return;
    this.#isDraining = true;
    this.#clock.nextTurn(() => this.#aborted.abort());
    this.#keepalive?.stop();
    this.#timer?.cancel();
    this.#timer = this.#clock.setTimer(this.#options.connectTimeoutMs, () =>
      this.#end(new Error('The node did not finish draining in time')),
    );
    this.#events.onDraining();
  }

  #lose(error: Error): void {
    if (!(this.#isDraining && this.#events.hasOtherConnection?.())) this.#end(error);
  }

  #end(error: Error): void {
    if (this.#ended) return;
    this.close();
    const isWrongPort = !(error instanceof NoriError) && /protocol error|no application protocol/i.test(error.message);
    this.#events.onEnd(!this.#ready && isWrongPort ? wrongPortError(error) : error);
  }
}

/**
 * Socket options that try the addresses of a host name from the one at `offset` on. Node.js moves on to the next
 * address only if the TCP connection fails, so a first node that is frozen or not ready would get every attempt.
 */
const rotatedLookup = (offset: number): Pick<TcpNetConnectOpts, 'autoSelectFamily' | 'lookup'> => ({
  autoSelectFamily: true,
  lookup: (host, options, callback) =>
    dns.lookup(host, { ...options, all: true }, (error, found) => {
      if (error !== null) return callback(error, []);
      const first = offset % found.length;
      callback(null, [...found.slice(first), ...found.slice(0, first)]);
    }),
});

/** The usual cause of an HTTP/2 or ALPN error on connect is the wrong port. */
const wrongPortError = (cause: Error): Error =>
  new Error(`Not a gRPC endpoint; it may be a node's HTTP port (${PORTS.http} by default)`, {
    // OpenSSL's message is long and adds nothing.
    cause: 'library' in cause ? undefined : cause,
  });

import { type ClientHttp2Session, type ClientHttp2Stream, constants, type OutgoingHttpHeaders } from 'node:http2';
import type { ClientClock, ClientTimer } from '../clock.js';
import { errorText, NoriError } from '../common/errors.js';
import type { ResolvedOptions } from '../options.js';
import { Connection } from './connection.js';

/** What a stalled consumer lets the node send ahead. */
const STREAM_WINDOW_BYTES = 256 * 1024;
/** One connection to each node has windows that fill a long link. It takes few streams, which bounds their memory. */
const WIDE = { windowBytes: 4 * 1024 * 1024, streamsMax: 16 };
/** A node allows 256 streams per connection, and a proxy may allow fewer. The cluster watch needs one. */
const STREAMS_MAX = 256;
const STREAMS_RESERVED = 2;
/** How long an unused connection stays open, so that waits for a contended lock can share it. */
const IDLE_MS = 10_000;
const SETTLED_MS = 1_000;

/** A connection that carries only watches. */
export class WatchConnection {
  /** Resolves when streams can be opened or the connection is retired, and rejects if the connection fails first. */
  readonly ready: Promise<void>;
  readonly #address: string;
  readonly #isWide: boolean;
  readonly #clock: ClientClock;
  readonly #onClose: () => void;
  readonly #onRetire: () => void;
  readonly #openedMs: number;
  readonly #streams = new Set<ClientHttp2Stream>();
  #connection: Connection | undefined;
  #session: ClientHttp2Session | undefined;
  #streamsMax = 1;
  #isRetired = false;
  #endWait: (() => void) | undefined;
  #idleTimer: ClientTimer | undefined;

  /** @param offset selects among the addresses of a host name */
  constructor(
    address: string,
    options: ResolvedOptions,
    offset: number,
    isWide: boolean,
    onClose: () => void,
    onRetire: () => void,
  ) {
    this.#onRetire = onRetire;
    this.#openedMs = options.clock.monotonic();
    this.#address = address;
    this.#isWide = isWide;
    this.#clock = options.clock;
    this.#onClose = onClose;
    this.ready = new Promise((resolve, reject) => {
      this.#endWait = resolve;
      this.#connection = new Connection(
        address,
        options,
        {
          // The node checks the cluster ID of each stream.
          onView: () => {},
          onReady: (session) => {
            this.#session = session;
            const allowed = Math.min(STREAMS_MAX, session.remoteSettings.maxConcurrentStreams ?? STREAMS_MAX);
            this.#streamsMax = Math.min(
              Math.max(1, allowed - STREAMS_RESERVED),
              isWide ? WIDE.streamsMax : STREAMS_MAX,
            );
            this.#closeIfUnused();
            resolve();
          },
          onDraining: () => (this.#isRetired = true),
          onEnd: (error) => {
            this.close();
            const code = error instanceof NoriError ? error.code : 'UNAVAILABLE';
            reject(new NoriError(code, `Cannot connect to ${address}. ${errorText(error)}`, {}, { cause: error }));
          },
        },
        offset,
        isWide ? WIDE.windowBytes : STREAM_WINDOW_BYTES,
      );
    });
    // The constructor of a connection throws if the token must not be sent to the address.
    this.ready.catch(() => this.close());
  }

  /** False once it is retired, so that another connection takes its place. */
  get isWide(): boolean {
    return this.#isWide && !this.#isRetired;
  }

  /** It is old enough to be retired for a refusal. Many refused watches would otherwise open a connection each. */
  get isSettled(): boolean {
    return this.#clock.monotonic() - this.#openedMs >= SETTLED_MS;
  }

  get hasRoom(): boolean {
    return !this.#isRetired && this.#streams.size < this.#streamsMax;
  }

  /** Opens a `Kv.Watch` stream. The connection must be ready and have room. */
  request(headers: OutgoingHttpHeaders): ClientHttp2Stream {
    const stream = this.#session!.request({
      ...headers,
      [constants.HTTP2_HEADER_METHOD]: 'POST',
      [constants.HTTP2_HEADER_PATH]: '/norikv.v1.Kv/Watch',
      [constants.HTTP2_HEADER_AUTHORITY]: this.#address,
      [constants.HTTP2_HEADER_CONTENT_TYPE]: 'application/grpc+proto',
      [constants.HTTP2_HEADER_TE]: 'trailers',
      [constants.HTTP2_HEADER_USER_AGENT]: 'norikv-client',
    });
    this.#idleTimer?.cancel();
    this.#connection!.adopt(stream);
    this.#streams.add(stream);
    stream.on('close', () => {
      if (this.#streams.delete(stream)) this.#closeIfUnused();
    });
    return stream;
  }

  /** Records incoming traffic, which postpones the next ping. */
  noteReceived(): void {
    this.#connection?.noteReceived();
  }

  /** Accepts no more streams, and closes after the last one. */
  retire(): void {
    if (this.#isRetired) return;
    this.#isRetired = true;
    this.#onRetire();
    this.#endWait?.();
    this.#closeIfUnused();
  }

  close(): void {
    this.#isRetired = true;
    this.#streams.clear();
    this.#idleTimer?.cancel();
    this.#connection?.close();
    this.#connection = undefined;
    this.#onClose();
  }

  #closeIfUnused(): void {
    if (this.#streams.size > 0) return;
    if (this.#isRetired) this.close();
    else this.#idleTimer = this.#clock.setTimer(IDLE_MS, () => this.close());
  }
}

/**
 * The connections of a client's watches. Operations never use them, so no number of watches can exhaust the streams of
 * a pipeline's connection. Node.js returns the connection's flow-control window as soon as data arrives, so a stalled
 * stream does not hold back its neighbours.
 */
export class WatchConnections {
  readonly #options: ResolvedOptions;
  readonly #connections = new Map<WatchConnection, string>();
  /** By address: where the next connection starts among the addresses of a host name. */
  readonly #offsets = new Map<string, number>();

  constructor(options: ResolvedOptions) {
    this.#options = options;
  }

  /**
   * Calls `use` with a connection to `address` that is ready and has room, unless the stream is no longer wanted. Full
   * connections are followed by one new connection at a time.
   */
  async acquire(address: string, isWanted: () => boolean, use: (connection: WatchConnection) => void): Promise<void> {
    while (isWanted()) {
      const connection = this.#withRoom(address);
      await connection.ready;
      if (connection.hasRoom && isWanted()) return use(connection);
    }
  }

  /** Keeps further streams off the present connections to `address`. */
  retireAll(address: string): void {
    for (const [connection, at] of [...this.#connections]) if (at === address) connection.retire();
  }

  close(): void {
    for (const connection of this.#connections.keys()) connection.close();
  }

  #withRoom(address: string): WatchConnection {
    const open = [...this.#connections].flatMap(([connection, at]) => (at === address ? [connection] : []));
    const wide = open.find(({ isWide }) => isWide);
    const found = wide && [wide, ...open].find(({ hasRoom }) => hasRoom);
    if (found !== undefined) return found;
    const offset = this.#offsets.get(address) ?? 0;
    const rotate = (): unknown => this.#offsets.set(address, offset + 1);
    const remove = (): unknown => this.#connections.delete(connection);
    const connection = new WatchConnection(address, this.#options, offset, wide === undefined, remove, rotate);
    this.#connections.set(connection, address);
    connection.ready.catch(rotate);
    return connection;
  }
}

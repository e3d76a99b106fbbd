import { type ClientHttp2Stream, constants } from 'node:http2';
import { create, toBinary } from '@bufbuild/protobuf';
import { CLUSTER_ID_HEADER, frameMessage, LIMITS, MessageSplitter, WatchRequestSchema } from 'norikv-protocol';
import type { ClientClock } from '../clock.js';
import type { WatchStream } from '../common/change-feed.js';
import { errorText, NoriError } from '../common/errors.js';
import type { WatchRequest } from '../common/watch-request.js';
import { statusError } from './grpc-status.js';
import type { WatchConnection, WatchConnections } from './watch-connections.js';

const RETIRING: ReadonlySet<string> = new Set(['DEADLINE_EXCEEDED', 'QUORUM_UNAVAILABLE', 'UNAUTHENTICATED']);

/** Where a watch goes, and with which credentials. */
export interface WatchTarget {
  readonly address: string;
  readonly clusterId: string;
  readonly token: string | undefined;
}

/**
 * One `Kv.Watch` stream, directly on node:http2 like the pipeline. The stream is paused while a response waits for the
 * consumer, so its flow-control window bounds what the node sends ahead.
 */
export class GrpcWatchStream implements WatchStream {
  /** Empty until the node is chosen. */
  address = '';
  readonly mismatch: WatchStream['mismatch'];
  readonly startTimeoutMs: number;
  readonly #clock: ClientClock;
  readonly #synced: Set<GrpcWatchStream>;
  readonly #messages: Uint8Array[] = [];
  #connection: WatchConnection | undefined;
  #stream: ClientHttp2Stream | undefined;
  /** The node's error, which takes effect after the responses before it. */
  #status: NoriError | undefined;
  #error: unknown;
  #reader: { resolve(message: Uint8Array | undefined): void; reject(error: unknown): void } | undefined;

  /** @param synced has the stream from when its feed is synced until it is closed */
  constructor(
    clock: ClientClock,
    connections: WatchConnections,
    target: Promise<WatchTarget>,
    request: WatchRequest,
    mismatch: WatchStream['mismatch'],
    synced: Set<GrpcWatchStream>,
    startTimeoutMs: number,
  ) {
    this.startTimeoutMs = startTimeoutMs;
    this.#synced = synced;
    this.mismatch = mismatch;
    this.#clock = clock;
    this.#open(connections, target, request).catch((error) => this.#end(error));
  }

  read(): Promise<Uint8Array | undefined> {
    if (this.#messages.length > 0) return Promise.resolve(this.#messages.shift());
    if (this.#error !== undefined) return Promise.reject(this.#error);
    this.#stream?.resume();
    return new Promise((resolve, reject) => (this.#reader = { resolve, reject }));
  }

  onSynced(): void {
    if (this.#error === undefined) this.#synced.add(this);
  }

  onSlow(): void {
    this.#connection?.retire();
  }

  /** Fails the stream, and keeps further ones off its connection. */
  leave(why: string): void {
    this.#connection?.retire();
    this.#lose(why);
  }

  close(failure?: NoriError): void {
    this.#synced.delete(this);
    this.#lose('the watch was closed');
    const stream = this.#stream;
    // Deferred for the same reason as in `Connection.close`. A paused stream would never finish closing.
    if (stream !== undefined) this.#clock.nextTurn(() => stream.resume().close(constants.NGHTTP2_CANCEL));
    // The connection may be dead or lead to an isolated node, or its cluster watch may use a dropped token.
    if (failure !== undefined && RETIRING.has(failure.code)) this.#connection?.retire();
    else if (failure?.code === 'UNAVAILABLE' && this.#connection?.isSettled) this.#connection.retire();
  }

  async #open(connections: WatchConnections, target: Promise<WatchTarget>, request: WatchRequest): Promise<void> {
    const { address, clusterId, token } = await target;
    this.address = address;
    const headers = { [CLUSTER_ID_HEADER]: clusterId, ...(token && { authorization: `Bearer ${token}` }) };
    await connections.acquire(
      address,
      () => this.#error === undefined,
      (connection) => {
        this.#connection = connection;
        this.#stream = connection.request(headers);
        this.#listen(connection, this.#stream);
        this.#stream.end(frameMessage(toBinary(WatchRequestSchema, create(WatchRequestSchema, request))));
      },
    );
  }

  #listen(connection: WatchConnection, stream: ClientHttp2Stream): void {
    const splitter = new MessageSplitter((message) => this.#messages.push(message), LIMITS.responseBytesMax);
    stream.on('response', (headers) => {
      const status = Number(headers[constants.HTTP2_HEADER_STATUS]);
      this.#status = statusError(headers);
      // As gRPC specifies, 404 means an unknown method.
      if (status === 404)
        this.#status = new NoriError('UNIMPLEMENTED', `${this.address} does not serve Kv.Watch; let any proxy pass it`);
      if (status !== 200) this.#lose(`HTTP status ${status}`);
    });
    stream.on('trailers', (headers) => (this.#status = statusError(headers)));
    stream.on('data', (chunk: Buffer) => {
      if (this.#error !== undefined) return;
      connection.noteReceived();
      try {
        splitter.push(new Uint8Array(chunk.buffer, chunk.byteOffset, chunk.length));
      } catch (error) {
        this.#lose(errorText(error));
      }
      const reader = this.#reader;
      this.#reader = undefined;
      if (reader !== undefined) reader.resolve(this.#messages.shift());
      else if (this.#messages.length > 0) stream.pause();
    });
    stream.on('error', (error) => this.#lose(error.message));
    stream.on('end', () => this.#lose('the node ended the stream'));
    stream.on('close', () => this.#lose('the connection was closed'));
  }

  #lose(why: string): void {
    if (this.#error !== undefined) return;
    this.#end(this.#status ?? new NoriError('UNAVAILABLE', `The stream from ${this.address} was lost: ${why}`));
  }

  #end(error: unknown): void {
    this.#error ??= error;
    this.#reader?.reject(this.#error);
    this.#reader = undefined;
  }
}

import { type ClientHttp2Session, type ClientHttp2Stream, constants } from 'node:http2';
import {
  LIMITS,
  MessageSplitter,
  ProtocolError,
  QUORUM_NOTICES_HEADER,
  READY_HEADER,
  ROLE_NOTICES_HEADER,
} from 'norikv-protocol';
import type { ClientClock } from '../clock.js';
import type { WriteIdentity } from '../common/write-identity.js';
import { type Operation, STATE } from '../operation.js';
import { FrameReader, type Notice, type ResultListener } from './frame-reader.js';
import { FrameWriter } from './frame-writer.js';
import { statusMessage } from './grpc-status.js';
import { InFlight } from './in-flight.js';
import type { OperationQueue } from './operation-queue.js';
import type { ResponseTime } from './response-time.js';

/** The target frame size. Larger frames add no throughput and delay the operations behind them. */
const FRAME_BYTES = 128 * 1024;
const FRAME_ROWS = 512;
/** The limit on bytes buffered in the HTTP/2 stream. */
const UNSENT_BYTES_MAX = 1024 * 1024;
const IN_FLIGHT_ROWS_MAX = 16_384;
/** This many abandoned rows without results mean that the node replies to pings but processes nothing. */
const ABANDONED_MAX = 65_536;
const ID_WRAP = 0xfff0_0000;
/**
 * The size limit of the reused receive buffer. At 100,000 values per second a client receives 100 MB/s, and V8 runs a
 * major GC for every 64 MB of new buffers that survive briefly.
 */
const FRAME_MEMORY_BYTES = 1024 * 1024;

/** Why a stream ended. `status` is the gRPC status, if the node sent one other than OK. */
export interface StreamEnd {
  readonly message: string;
  readonly status: number | undefined;
}

/** The channel, as seen by its pipeline. */
export interface PipelineHost extends ResultListener {
  readonly identity: WriteIdentity;
  readonly clock: ClientClock;
  /** The node's address. */
  readonly address: string;
  readonly inFlightBytesMax: number;
  /** The node should forward operations to the leader instead of returning `NOT_LEADER`. */
  readonly isProxy: boolean;
  /** Milliseconds of the client's clock. */
  now(): number;
  framesSent(rows: number): void;
  readonly responseTime: ResponseTime;
  /** Fails an operation that has left the queue, and would not complete in time. */
  shed(operation: Operation): void;
}

/** What happens on the stream of a {@link Pipeline}. */
export interface PipelineEvents {
  /** A node has accepted the stream. An older one does not say whether it is ready. */
  onOpen(isReady: boolean | undefined, pipeline: Pipeline): void;
  /** Bytes have arrived, possibly only part of a frame. */
  onData(): void;
  /**
   * A valid result frame has arrived.
   *
   * @param isEmpty it only says that the node is still receiving a request
   */
  onFrame(isEmpty: boolean, notice: Notice | undefined): void;
  /** Backpressure has ended, so the queue can be flushed. */
  onRoom(): void;
  /** The stream has ended. Called at most once, and not after {@link Pipeline.close}. */
  onEnd(end: StreamEnd): void;
}

/**
 * One `Kv.Pipeline` stream: operation frames out, result frames in. It implements the gRPC wire format directly on
 * node:http2, because every get and put passes through here. A generic RPC layer allocates a promise and several
 * objects per message, which costs about ten times as much as HTTP/2 itself.
 */
export class Pipeline {
  readonly #host: PipelineHost;
  readonly #events: PipelineEvents;
  readonly #stream: ClientHttp2Stream;
  readonly #writer: FrameWriter;
  readonly inFlight = new InFlight();
  #nextId = 1;
  #ended = false;
  #blocked = false;
  /** Backpressure has held operations in the queue, which has not been empty since. */
  #isBehind = false;
  /** IDs to cancel with the next frame that has room for them. */
  readonly #cancels: number[] = [];
  #status: number | undefined;
  #statusMessage = '';

  constructor(
    session: ClientHttp2Session,
    headers: Readonly<Record<string, string>>,
    host: PipelineHost,
    events: PipelineEvents,
  ) {
    this.#host = host;
    this.#events = events;
    this.#writer = new FrameWriter(host.identity);
    this.#stream = session.request(
      {
        ...headers,
        [constants.HTTP2_HEADER_METHOD]: 'POST',
        [constants.HTTP2_HEADER_PATH]: '/norikv.v1.Kv/Pipeline',
        [constants.HTTP2_HEADER_AUTHORITY]: host.address,
        [constants.HTTP2_HEADER_CONTENT_TYPE]: 'application/grpc+proto',
        [constants.HTTP2_HEADER_TE]: 'trailers',
        [constants.HTTP2_HEADER_USER_AGENT]: 'norikv-client',
        [QUORUM_NOTICES_HEADER]: '1',
        [ROLE_NOTICES_HEADER]: '1',
        ...(host.isProxy ? { 'norikv-pass-on': 'true' } : {}),
      },
      { endStream: false },
    );
    const reader = new FrameReader(this.inFlight, host);
    const onFrame = (message: Uint8Array) => events.onFrame(message.length === 0, reader.read(message, host.now()));
    const splitter = new MessageSplitter(onFrame, LIMITS.responseBytesMax, FRAME_MEMORY_BYTES);
    this.#stream.on('response', (headers) => {
      const status = Number(headers[constants.HTTP2_HEADER_STATUS]);
      if (status !== 200) this.#end(`The node responded with HTTP status ${status}`);
      else this.#readStatus(headers);
      const ready = headers[READY_HEADER];
      if (!this.#ended && this.#status === undefined)
        events.onOpen(ready === undefined ? undefined : ready === 'true', this);
    });
    this.#stream.on('trailers', (headers) => this.#readStatus(headers));
    this.#stream.on('data', (chunk: Buffer) => {
      if (this.#ended) return;
      events.onData();
      try {
        splitter.push(new Uint8Array(chunk.buffer, chunk.byteOffset, chunk.length));
      } catch (error) {
        if (!(error instanceof ProtocolError)) throw error;
        this.#end(error.message);
        return;
      }
      if (this.#blocked) this.#unblock();
    });
    this.#stream.on('drain', () => {
      if (this.#blocked) this.#unblock();
    });
    this.#stream.on('error', (error) => this.#end(error.message));
    this.#stream.on('end', () => this.#end('The node ended the stream'));
    this.#stream.on('close', () => this.#end('The stream was closed'));
  }

  /** Sends queued operations until the queue is empty or an in-flight limit is reached. */
  flush(queue: OperationQueue): void {
    if (this.#ended) return;
    const writer = this.#writer;
    const now = Math.floor(this.#host.now());
    const wallMs = this.#host.clock.now();
    for (;;) {
      if (!this.#hasRoom()) {
        this.#blocked = true;
        this.#isBehind = queue.size > 0;
        break;
      }
      const firstId = this.#nextId;
      let bytes = 0;
      for (let operation = queue.peek(); operation !== undefined; operation = queue.peek()) {
        const count = operation.rowCount;
        const rows = writer.rows;
        if (rows > 0 && (rows + count > FRAME_ROWS || bytes + operation.bytes > FRAME_BYTES)) break;
        queue.shift();
        if (this.#isBehind && operation.firstSentMs < 0 && this.#host.responseTime.isTooLate(operation, now)) {
          this.#host.shed(operation);
          continue;
        }
        this.#add(operation, firstId + rows, now, wallMs);
        bytes += operation.bytes;
      }
      if (queue.size === 0) this.#isBehind = false;
      if (writer.rows === 0) break;
      this.#write(firstId, bytes <= FRAME_BYTES);
    }
    while (this.#cancels.length > 0) this.#write(this.#nextId, true);
  }

  /** Abandons an in-flight operation. With `cancel`, the next flush also cancels it on the node. */
  release(operation: Operation, cancel: boolean): void {
    this.inFlight.abandon(operation);
    if (cancel && !this.#ended) {
      for (let row = 0; row < operation.rowCount; row++) this.#cancels.push(operation.id + row);
    }
    if (this.inFlight.abandoned > ABANDONED_MAX) this.#end('The node accepts operations but returns no results');
  }

  /** Half-closes the stream. The node finishes the operations in flight and then ends it. */
  drain(): void {
    this.#stream.end();
  }

  /** Resets the stream without calling `onEnd`. */
  close(): void {
    this.#ended = true;
    this.#stream.close(constants.NGHTTP2_CANCEL);
  }

  #hasRoom(): boolean {
    return (
      this.inFlight.rows < IN_FLIGHT_ROWS_MAX &&
      this.inFlight.bytes < this.#host.inFlightBytesMax &&
      this.#stream.writableLength < UNSENT_BYTES_MAX
    );
  }

  #unblock(): void {
    if (!this.#hasRoom()) return;
    this.#blocked = false;
    this.#events.onRoom();
  }

  #add(operation: Operation, id: number, now: number, wallMs: number): void {
    this.#writer.add(operation, now, wallMs);
    operation.state = STATE.sent;
    operation.id = id;
    operation.attemptMs = now;
    if (operation.firstSentMs < 0) {
      operation.firstSentMs = now;
      operation.firstSentAtMs = wallMs;
    }
    if (operation.rows !== undefined) operation.expectRows();
    this.inFlight.add(operation);
  }

  /** @param cancels attach pending cancellations; false for a frame that may be near the request size limit */
  #write(firstId: number, cancels: boolean): void {
    const rows = this.#writer.rows;
    if (cancels && this.#cancels.length > 0) this.#writer.cancel(this.#cancels.splice(0, LIMITS.frameRowsMax));
    this.#nextId = firstId + rows >= ID_WRAP ? 1 : firstId + rows;
    this.#stream.write(this.#writer.take(firstId));
    this.#host.framesSent(rows);
  }

  #readStatus(headers: Record<string, unknown>): void {
    const status = headers['grpc-status'];
    if (status === undefined) return;
    this.#status = Number(status);
    this.#statusMessage = statusMessage(headers);
  }

  #end(message: string): void {
    if (this.#ended) return;
    this.#ended = true;
    const failed = this.#status !== undefined && this.#status !== 0;
    const reason = failed && this.#statusMessage !== '' ? this.#statusMessage : message;
    this.#stream.close(constants.NGHTTP2_CANCEL);
    this.#events.onEnd({ message: reason, status: failed ? this.#status : undefined });
  }
}

// `Kv.Pipeline` in the gRPC wire format, directly on a node:http2 stream. This is the node's hot path.
import { constants, type ServerHttp2Stream } from 'node:http2';
import { create, toBinary } from '@bufbuild/protobuf';
import type { Clock, TimerHandle } from 'nori-io';
import { frameMessage, MessageSplitter, ResultFrameSchema } from 'norikv-protocol';
import { NodeError } from '../../domain/node-error.js';
import type { BufferBudget } from '../net/buffer-budget.js';
import { toNodeError } from './error-details.js';
import { grpcTrailers } from './grpc-status.js';
import { MessageBuffers } from './message-buffers.js';
import { OperationFrameDecoder } from './operation-frame-decoder.js';
import { OperationRunner, type RunnerContext, type RunnerOutput } from './operation-runner.js';
import { framedQuorumNotice } from './quorum-notices.js';
import type { ResultColumns } from './result-columns.js';

/** Bytes that may wait to be sent before the stream stops to read. */
const OUTPUT_BYTES_MAX = 4 * 1024 * 1024;
/** How often the client is told that its message is still arriving. */
const PROGRESS_INTERVAL_MS = 100;
const ANNOUNCED_BYTES_MIN = 64 * 1024;
const EMPTY_FRAME = frameMessage(new Uint8Array(0));

const decoder = new OperationFrameDecoder();
const buffers = new MessageBuffers();

/**
 * Serves one pipeline stream: decodes frames, submits them to an `OperationRunner`, and writes its results.
 *
 * ```text
 * open ──client half-closes──> finishing ──all completed──> ended (OK)
 *   │ ├──drain()─────────────> finishing ──all completed──> ended (UNAVAILABLE)
 *   │ └──revoke()────────────> finishing ──all completed──> ended (UNAUTHENTICATED)
 *   ├──malformed bytes────────────────────────────────────> ended (INVALID_ARGUMENT)
 *   ├──grpc-timeout, or a stalled message─────────────────> ended (DEADLINE_EXCEEDED)
 *   └──reset, connection lost─────────────────────────────> closed
 * ```
 *
 * Backpressure: the stream stops reading while the runner is full, so HTTP/2 flow control blocks the client.
 */
export class PipelineStream implements RunnerOutput {
  /** Whether a frame with `next_frame_bytes` precedes each large one. */
  announcesSizes = false;
  readonly #stream: ServerHttp2Stream;
  readonly #clock: Clock;
  readonly #runner: OperationRunner;
  readonly #splitter: MessageSplitter;
  readonly #held: BufferBudget;
  readonly #onEnded: (stream: PipelineStream) => void;
  #paused = false;
  /** Set once reading has stopped: the status to end with when all operations have completed. */
  #finishing: { readonly error: NodeError | undefined } | undefined;
  #trailers: Record<string, string> | undefined;
  /** When an incomplete message last made progress or reading resumed; infinity between messages. */
  #partialSinceMs = Number.POSITIVE_INFINITY;
  /** When to report progress if the current message is still incomplete; infinity between messages. */
  #progressDueMs = Number.POSITIVE_INFINITY;
  #deadline: TimerHandle | undefined;

  /**
   * @param timeoutMs the timeout of the whole stream, if any
   * @param onEnded called once, when the stream is closed
   * @param headers further response headers
   */
  constructor(
    stream: ServerHttp2Stream,
    context: RunnerContext,
    held: BufferBudget,
    timeoutMs: number | undefined,
    onEnded: (stream: PipelineStream) => void,
    headers: Readonly<Record<string, string>> = {},
  ) {
    this.#stream = stream;
    this.#clock = context.clock;
    this.#held = held;
    this.#onEnded = onEnded;
    const deadlineMs = timeoutMs === undefined ? Number.POSITIVE_INFINITY : this.#clock.monotonic() + timeoutMs;
    this.#runner = new OperationRunner({ ...context, output: this, deadlineMs });
    this.#splitter = new MessageSplitter((message) => {
      this.#progressDueMs = Number.POSITIVE_INFINITY;
      this.#runner.submit(decoder.decode(message));
    });
    stream.on('error', ignore);
    stream.on('close', () => this.#closed());
    stream.on('wantTrailers', () => this.#sendTrailers());
    stream.on('drain', () => this.#runner.advance());
    stream.on('data', (chunk: Uint8Array) => this.#read(chunk));
    stream.on('end', () => this.#inputEnded());
    stream.respond(
      { ':status': 200, 'content-type': 'application/grpc+proto', 'grpc-accept-encoding': 'identity', ...headers },
      { waitForTrailers: true },
    );
    if (timeoutMs !== undefined) {
      const late = new NodeError('DEADLINE_EXCEEDED', `The stream exceeded its timeout of ${timeoutMs} ms`);
      this.#deadline = this.#clock.setTimer(timeoutMs, () => this.#fail(late), { unref: true });
    }
  }

  /** Bytes of responses that the client has not read. */
  get unreadBytes(): number {
    return this.#stream.writableLength;
  }

  /** Unread responses plus the bytes of an incomplete request. */
  get heldBytes(): number {
    return this.unreadBytes + this.#splitter.pendingBytes;
  }

  get congested(): boolean {
    return this.unreadBytes > OUTPUT_BYTES_MAX;
  }

  write(results: ResultColumns): void {
    if (this.#stream.destroyed || this.#trailers !== undefined) return;
    const message = results.toGrpcMessage(buffers);
    if (this.announcesSizes && message.length >= ANNOUNCED_BYTES_MIN) {
      const notice = create(ResultFrameSchema, { nextFrameBytes: message.length });
      this.#stream.write(frameMessage(toBinary(ResultFrameSchema, notice)));
    }
    this.#stream.write(message, (error) => {
      // After a failed write, the connection may still reference the buffer.
      if (!error) buffers.give(message);
    });
    this.#held.count(message.length);
  }

  settled(): void {
    this.#balance();
  }

  sendQuorumNotice(isLost: boolean): void {
    if (this.#stream.writable && this.#trailers === undefined) this.#stream.write(framedQuorumNotice(isLost));
  }

  /** Stops reading, completes the operations already read, and ends with `UNAVAILABLE`. */
  drain(): void {
    this.#finish(new NodeError('UNAVAILABLE', 'The node is shutting down; connect to another node or retry'));
  }

  /** Like {@link drain}, for a dropped token. The guard fails the operations that have not started. */
  revoke(error: NodeError): void {
    this.#finish(error);
  }

  /** Ends the stream if a message has been incomplete for `timeoutMs`, unless backpressure is the cause. */
  endIfStalled(nowMs: number, timeoutMs: number): void {
    if (this.#paused || nowMs - this.#partialSinceMs <= timeoutMs) return;
    this.#fail(new NodeError('DEADLINE_EXCEEDED', `A message remained incomplete for ${timeoutMs} ms`));
  }

  #read(chunk: Uint8Array): void {
    if (this.#finishing !== undefined || this.#trailers !== undefined) return;
    this.#runner.cork();
    try {
      this.#splitter.push(chunk);
      this.#runner.uncork();
    } catch (error) {
      this.#fail(toNodeError(error));
      return;
    }
    const isWhole = this.#splitter.pendingBytes === 0;
    if (!isWhole) this.#held.count(chunk.length);
    this.#partialSinceMs = isWhole ? Number.POSITIVE_INFINITY : this.#clock.monotonic();
    if (!isWhole) this.#reportProgress(this.#partialSinceMs);
    this.#balance();
  }

  /** Socket buffers hide a slow upload from the client, which would take the silence for a frozen node. */
  #reportProgress(nowMs: number): void {
    if (this.#progressDueMs !== Number.POSITIVE_INFINITY) {
      if (nowMs < this.#progressDueMs) return;
      if (this.unreadBytes === 0 && this.#stream.writable) this.#stream.write(EMPTY_FRAME);
    }
    this.#progressDueMs = nowMs + PROGRESS_INTERVAL_MS;
  }

  /** Pauses, resumes or ends the stream according to the runner's state. */
  #balance(): void {
    if (this.#finishing !== undefined && this.#runner.idle) {
      this.#end(this.#finishing.error);
      return;
    }
    const full = this.#runner.full;
    if (full === this.#paused) return;
    this.#paused = full;
    if (full) {
      this.#stream.pause();
      return;
    }
    // The rest of the message could not arrive while the stream was paused, so restart its timeout.
    if (this.#partialSinceMs !== Number.POSITIVE_INFINITY) this.#partialSinceMs = this.#clock.monotonic();
    this.#stream.resume();
  }

  #inputEnded(): void {
    if (this.#splitter.pendingBytes > 0) {
      this.#fail(new NodeError('INVALID_ARGUMENT', 'The stream ended in the middle of a message'));
    } else this.#finish(undefined);
  }

  #finish(error: NodeError | undefined): void {
    if (this.#finishing !== undefined) return;
    this.#finishing = { error };
    this.#partialSinceMs = Number.POSITIVE_INFINITY;
    this.#balance();
  }

  #fail(error: NodeError): void {
    this.#runner.close();
    this.#end(error);
  }

  #end(error: NodeError | undefined): void {
    if (this.#trailers !== undefined || this.#stream.destroyed) return;
    this.#trailers = grpcTrailers(error);
    this.#partialSinceMs = Number.POSITIVE_INFINITY;
    this.#stream.resume();
    this.#stream.end();
  }

  #sendTrailers(): void {
    this.#stream.sendTrailers(this.#trailers ?? grpcTrailers(undefined));
    // After the trailers, stop a client that is still sending.
    this.#clock.nextTurn(() => this.#stream.close(constants.NGHTTP2_NO_ERROR));
  }

  #closed(): void {
    this.#deadline?.cancel();
    this.#runner.close();
    this.#onEnded(this);
  }
}

const ignore = (): void => {};

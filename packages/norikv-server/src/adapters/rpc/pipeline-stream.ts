// `Kv.Pipeline` in the gRPC wire format, directly on a node:http2 stream or a socket. This is the node's hot path.
import type { Duplex } from 'node:stream';
import { create } from '@bufbuild/protobuf';
import type { Clock, TimerHandle } from 'nori-io';
import {
  frameMessage,
  MESSAGE_PREFIX_BYTES,
  MessageSplitter,
  type ResultFrame,
  ResultFrameSchema,
} from 'norikv-protocol';
import type { Account } from '../../core/admission/account.js';
import { LIGHT } from '../../domain/memory-limits.js';
import { NodeError } from '../../domain/node-error.js';
import { ArrivalTimes } from './arrival-times.js';
import { toNodeError } from './error-details.js';
import { grpcTrailers } from './grpc-status.js';
import { MessageBuffers } from './message-buffers.js';
import { framedNotice } from './notices.js';
import { OperationFrameDecoder } from './operation-frame-decoder.js';
import { OperationRunner, type RunnerContext, type RunnerOutput } from './operation-runner.js';
import type { PipelineCarrier } from './pipeline-carrier.js';
import type { ResultColumns } from './result-columns.js';

/** More unsent bytes would add no throughput, and would delay the results of the client's next operations. */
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
 * Backpressure: the stream stops reading at a message for which its account has no room, so the carrier's flow control
 * blocks the client. Meanwhile it sends empty frames, which the SDKs take as a sign of life.
 */
export class PipelineStream implements RunnerOutput {
  /** Whether a frame with `next_frame_bytes` precedes each large one. */
  announcesSizes = false;
  /** Called for each operation frame. */
  onFrame: (() => void) | undefined;
  readonly #carrier: PipelineCarrier;
  readonly #stream: Duplex;
  readonly #clock: Clock;
  readonly #runner: OperationRunner;
  readonly #splitter: MessageSplitter;
  readonly #account: Account;
  readonly #arrivals = new ArrivalTimes();
  readonly #onEnded: (stream: PipelineStream) => void;
  #paused = false;
  /** The client has half-closed an upgraded connection. */
  #hasReadEnd = false;
  #unsentBytes = 0;
  #isKeepAliveUnsent = false;
  #isCongested = false;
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
    carrier: PipelineCarrier,
    context: RunnerContext,
    timeoutMs: number | undefined,
    onEnded: (stream: PipelineStream) => void,
    headers: Readonly<Record<string, string>> = {},
  ) {
    const { stream } = carrier;
    this.#carrier = carrier;
    this.#stream = stream;
    this.#clock = context.clock;
    this.#account = context.account;
    this.#account.keepAlive = () => this.#keepAlive();
    this.#onEnded = onEnded;
    const deadlineMs = timeoutMs === undefined ? Number.POSITIVE_INFINITY : this.#clock.monotonic() + timeoutMs;
    this.#runner = new OperationRunner({ ...context, output: this, deadlineMs });
    this.#splitter = new MessageSplitter((message) => {
      this.#progressDueMs = Number.POSITIVE_INFINITY;
      if (this.#hasReadEnd) throw new NodeError('INVALID_ARGUMENT', 'A frame follows the end message');
      this.#runner.submit(decoder.decode(message), this.#arrivals.next(MESSAGE_PREFIX_BYTES + message.length));
      this.onFrame?.();
    });
    this.#splitter.accepts = (length) => this.#accepts(length);
    if (carrier.readControl === undefined) stream.on('end', () => this.#inputEnded());
    else {
      this.#splitter.onControl = (type, body) => {
        this.#arrivals.next(MESSAGE_PREFIX_BYTES + body.length);
        if (carrier.readControl!(type, body)) this.#hasReadEnd = true;
      };
    }
    stream.on('error', ignore);
    stream.on('close', () => this.#closed());
    stream.on('data', (chunk: Uint8Array) => this.#read(chunk));
    carrier.respond(headers);
    if (timeoutMs !== undefined) {
      const late = new NodeError('DEADLINE_EXCEEDED', `The stream exceeded its timeout of ${timeoutMs} ms`);
      this.#deadline = this.#clock.setTimer(timeoutMs, () => this.fail(late), { unref: true });
    }
  }

  get congested(): boolean {
    return this.#isCongested;
  }

  write(results: ResultColumns): void {
    if (this.#stream.destroyed || this.#trailers !== undefined) return;
    const message = results.toGrpcMessage(buffers);
    if (this.announcesSizes && message.length >= ANNOUNCED_BYTES_MIN) {
      this.sendNotice(create(ResultFrameSchema, { nextFrameBytes: message.length }));
    }
    this.#account.responses.add(message.length);
    this.#unsentBytes += message.length;
    this.#stream.write(message, (error) => {
      // After a failed write, the connection may still reference the buffer.
      buffers.give(message, !error);
      this.#onSent(message.length);
    });
    this.#isCongested = this.#hasTooMuchUnsent;
  }

  get #hasTooMuchUnsent(): boolean {
    const bytes = this.#unsentBytes;
    return bytes > LIGHT.bytes && (bytes > OUTPUT_BYTES_MAX || !this.#account.responses.budget.allows(bytes, 0));
  }

  #onSent(bytes: number): void {
    this.#unsentBytes -= bytes;
    this.#account.responses.add(-bytes);
    this.#account.progress++;
    if (!this.#isCongested || this.#hasTooMuchUnsent) return;
    this.#isCongested = false;
    this.#runner.advance();
  }

  settled(): void {
    this.#endIfFinished();
  }

  sendNotice(notice: ResultFrame): void {
    if (this.#stream.writable && this.#trailers === undefined) this.#stream.write(framedNotice(notice));
  }

  /** Stops reading, completes the operations already read, and ends with `UNAVAILABLE`. */
  drain(): void {
    this.#finish(new NodeError('UNAVAILABLE', 'The node is shutting down; connect to another node or retry'));
  }

  /** Like {@link drain}, for a dropped token. The guard fails the operations that have not started. */
  revoke(error: NodeError): void {
    this.#finish(error);
  }

  /** Ends the stream at once. The operations in flight get no result. */
  fail(error: NodeError): void {
    this.#runner.close();
    this.#end(error);
  }

  /** Ends the stream if a message has been incomplete for `timeoutMs`, unless backpressure is the cause. */
  endIfStalled(nowMs: number, timeoutMs: number): void {
    if (this.#paused || nowMs - this.#partialSinceMs <= timeoutMs) return;
    this.fail(new NodeError('DEADLINE_EXCEEDED', `A message remained incomplete for ${timeoutMs} ms`));
  }

  #read(chunk: Uint8Array): void {
    if (this.#finishing !== undefined || this.#trailers !== undefined) return;
    this.#runner.cork();
    try {
      const leftBytes = this.#splitter.push(chunk);
      this.#account.received(chunk.length - leftBytes);
      this.#carrier.consumed?.(chunk.length - leftBytes);
      if (leftBytes > 0) this.#pause(chunk.subarray(chunk.length - leftBytes));
      this.#runner.uncork();
    } catch (error) {
      this.fail(toNodeError(error));
      return;
    }
    const isWhole = this.#splitter.pendingBytes === 0;
    if (isWhole && this.#stream.readableLength === 0) this.#arrivals.clear();
    this.#partialSinceMs = isWhole ? Number.POSITIVE_INFINITY : this.#clock.monotonic();
    if (this.#hasReadEnd) this.#inputEnded();
    else if (!isWhole) this.#reportProgress(this.#partialSinceMs);
  }

  /** Socket buffers hide a slow upload from the client, which would take the silence for a frozen node. */
  #reportProgress(nowMs: number): void {
    if (this.#progressDueMs !== Number.POSITIVE_INFINITY) {
      if (nowMs < this.#progressDueMs) return;
      this.#keepAlive();
    }
    this.#progressDueMs = nowMs + PROGRESS_INTERVAL_MS;
  }

  #keepAlive(): void {
    const stream = this.#stream;
    if (this.#paused) this.#arrivals.mark(stream.readableLength, this.#clock.monotonic());
    if (this.#isKeepAliveUnsent || !stream.writable) return;
    this.#isKeepAliveUnsent = true;
    stream.write(EMPTY_FRAME, () => {
      this.#isKeepAliveUnsent = false;
    });
  }

  #accepts(messageBytes: number): boolean {
    if (this.#account.isReceiving) return true;
    const room = this.#account.expectRequest(messageBytes);
    room?.then(() => this.#resume(), ignore);
    return room === undefined;
  }

  #pause(unread: Uint8Array): void {
    this.#paused = true;
    this.#carrier.setWaiting?.(true);
    this.#stream.pause().unshift(unread);
    this.#arrivals.mark(this.#stream.readableLength, this.#clock.monotonic());
  }

  #resume(): void {
    this.#paused = false;
    this.#carrier.setWaiting?.(this.#finishing !== undefined);
    if (this.#finishing !== undefined || this.#trailers !== undefined) this.#account.keepRequest(0);
    // The rest of the message could not arrive while the stream was paused, so restart its timeout.
    else this.#partialSinceMs = this.#clock.monotonic();
    this.#stream.resume();
  }

  #endIfFinished(): void {
    if (this.#finishing !== undefined && this.#runner.idle) this.#end(this.#finishing.error);
  }

  #inputEnded(): void {
    if (this.#splitter.pendingBytes > 0) {
      this.fail(new NodeError('INVALID_ARGUMENT', 'The stream ended in the middle of a message'));
    } else this.#finish(undefined);
  }

  #finish(error: NodeError | undefined): void {
    if (this.#finishing !== undefined) return;
    this.#finishing = { error };
    this.#carrier.setWaiting?.(true);
    this.#account.keepRequest(0);
    this.#partialSinceMs = Number.POSITIVE_INFINITY;
    this.#endIfFinished();
  }

  #end(error: NodeError | undefined): void {
    if (this.#trailers !== undefined || this.#stream.destroyed) return;
    this.#trailers = grpcTrailers(error);
    this.#partialSinceMs = Number.POSITIVE_INFINITY;
    this.#stream.resume();
    this.#carrier.end(this.#trailers);
  }

  #closed(): void {
    this.#deadline?.cancel();
    this.#runner.close();
    this.#account.close();
    this.#onEnded(this);
  }
}

const ignore = (): void => {};

// `Kv.Watch` in the gRPC wire format, directly on a node:http2 stream.
import type { ServerHttp2Stream } from 'node:http2';
import type { Clock, TimerHandle } from 'nori-io';
import { encodeWatchResponse } from 'norikv-protocol';
import { NodeError } from '../../domain/node-error.js';
import type { ChangeBatch } from '../../ports/change-feed.js';
import type { Logger } from '../../ports/logger.js';
import { pauseUntilAdmitted } from '../requests/admitted-body.js';
import type { WatchCall } from '../requests/watch-call.js';
import { incompleteRequest } from './call-timeout.js';
import { toNodeError } from './error-details.js';
import { grpcTrailers } from './grpc-status.js';
import { isGone } from './send-response.js';
import { SingleMessage } from './single-message.js';
import { readable, requests, withPrefix } from './unary-codecs.js';
import { failCall } from './unary-stream.js';

export const WATCH_PATH = '/norikv.v1.Kv/Watch';
/**
 * Responses are written in slices of this size, one at a time. Node.js refuses new streams once a connection has too
 * much pending output, and 256 stalled streams must stay well below that.
 */
const WATCH_SLICE_BYTES = 128 * 1024;
const HEAD = { ':status': 200, 'content-type': 'application/grpc+proto', 'grpc-accept-encoding': 'identity,gzip' };
const WITH_TRAILERS = { waitForTrailers: true };

interface WatchStreamContext {
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Serves one watch stream. It reads the request, and then alternates between taking a batch from the call and writing
 * it. A write completes only when HTTP/2 flow control has let it pass, so a stream holds at most one batch, and an idle
 * stream holds none. The headers go out with the first batch, so that an earlier failure is sent as trailers only.
 */
export class WatchStream {
  readonly #stream: ServerHttp2Stream;
  readonly #call: WatchCall;
  readonly #context: WatchStreamContext;
  readonly #deadline: TimerHandle | undefined;
  /** Undefined once the request is complete or has failed. */
  #request: SingleMessage | undefined = new SingleMessage();

  /** @param timeoutMs of the whole stream, if any */
  constructor(stream: ServerHttp2Stream, call: WatchCall, context: WatchStreamContext, timeoutMs: number | undefined) {
    this.#stream = stream;
    this.#call = call;
    this.#context = context;
    stream.on('data', (chunk: Uint8Array) => this.#read(chunk));
    stream.on('end', () => this.#start());
    stream.on('close', () => this.#closed());
    if (timeoutMs === undefined) return;
    this.#deadline = context.clock.setTimer(timeoutMs, () => this.#expire(timeoutMs), { unref: true });
  }

  #read(chunk: Uint8Array): void {
    const request = this.#request;
    if (request === undefined) return;
    const { account } = this.#call;
    const knownBytes = request.expectedBytes;
    try {
      account.received(chunk.length);
      request.push(chunk);
      if (request.isWhole || request.expectedBytes === knownBytes) return;
      pauseUntilAdmitted(this.#stream, account, request.expectedBytes, this.#fail);
    } catch (error) {
      this.#fail(error);
    }
  }

  #start(): void {
    const message = this.#request;
    this.#endRequest();
    if (message === undefined || isGone(this.#stream)) return;
    try {
      const { bytes, isCompressed } = message.take();
      if (isCompressed) {
        throw new NodeError('INTERNAL', 'The message is compressed, but grpc-encoding is identity or missing');
      }
      const isWellFormed = () => requests.isWellFormed(bytes);
      this.#call.start(readable('norikv.v1.WatchRequest', () => requests.watch(bytes), isWellFormed));
    } catch (error) {
      this.#fail(error);
      return;
    }
    this.#pull();
  }

  #pull(): void {
    this.#call.next().then(this.#send, this.#fail);
  }

  readonly #send = (batch: ChangeBatch): void => {
    if (isGone(this.#stream)) return;
    try {
      if (!this.#stream.headersSent) this.#stream.respond(HEAD, WITH_TRAILERS);
      this.#write(withPrefix(encodeWatchResponse, batch), 0);
    } catch (error) {
      this.#fail(error);
    }
  };

  #write(message: Uint8Array, at: number): void {
    const end = at + WATCH_SLICE_BYTES;
    this.#stream.write(message.subarray(at, end), (error) => {
      if (error || isGone(this.#stream)) return;
      this.#call.account.progress++;
      if (end < message.length) this.#write(message, end);
      else this.#pull();
    });
  }

  #expire(timeoutMs: number): void {
    if (this.#request !== undefined) this.#fail(incompleteRequest());
    else this.#call.end(new NodeError('DEADLINE_EXCEEDED', `The stream exceeded its timeout of ${timeoutMs} ms`));
  }

  /** Sends the status. No write is pending. */
  readonly #fail = (reason: unknown): void => {
    const stream = this.#stream;
    const error = toNodeError(reason);
    if (error !== reason) this.#context.logger.error({ err: reason }, 'A call failed');
    this.#endRequest();
    this.#call.end(error);
    if (isGone(stream)) return;
    if (!stream.headersSent) failCall(stream, error, this.#context.clock);
    else stream.on('wantTrailers', () => stream.sendTrailers(grpcTrailers(error))).end();
  };

  #endRequest(): void {
    this.#call.account.keepRequest(0);
    this.#request = undefined;
  }

  #closed(): void {
    this.#endRequest();
    this.#deadline?.cancel();
    this.#call.close();
  }
}

/** Splits the chunks of a response body into slices. */
export async function* inSlices(body: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  for await (const chunk of body) {
    for (let at = 0; at < chunk.length; at += WATCH_SLICE_BYTES) yield chunk.subarray(at, at + WATCH_SLICE_BYTES);
  }
}

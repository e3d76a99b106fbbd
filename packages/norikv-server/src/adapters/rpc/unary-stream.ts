// A unary `Kv` call in the gRPC wire format, directly on a node:http2 stream. Generated gRPC clients use this path.
// Serving the call through Connect takes over seven times the CPU.
import { constants, type IncomingHttpHeaders, type ServerHttp2Stream } from 'node:http2';
import { ConnectError } from '@connectrpc/connect';
import type { Clock, TimerHandle } from 'nori-io';
import { LIMITS, MESSAGE_PREFIX_BYTES, writeMessagePrefix } from 'norikv-protocol';
import { NodeError } from '../../domain/node-error.js';
import { pauseUntilAdmitted } from '../requests/admitted-body.js';
import type { DisconnectSignal } from '../requests/single-operation.js';
import { grpcTimeoutMs, incompleteRequest } from './call-timeout.js';
import { toNodeError } from './error-details.js';
import { grpcTrailers } from './grpc-status.js';
import type { RunnerContext } from './operation-runner.js';
import { gzip, roomOf } from './request-limit.js';
import { isGone } from './send-response.js';
import { SingleMessage } from './single-message.js';
import type { CallContext } from './unary-calls.js';
import type { UnaryMethod } from './unary-methods.js';

export const PLAIN_HEAD = { ':status': 200, 'content-type': 'application/grpc+proto' };
/** gRPC requires the list of encodings only in the response to a request that uses one. */
const HEAD = { ...PLAIN_HEAD, 'grpc-accept-encoding': 'identity,gzip' };
const GZIP_HEAD = { ...HEAD, 'grpc-encoding': 'gzip' };
const WITH_TRAILERS = { waitForTrailers: true, sendDate: false };
const TRAILERS_OK = grpcTrailers(undefined);
/** Smaller responses are not worth compressing. */
export const COMPRESSED_BYTES_MIN = 1024;

export const LISTS_GZIP = /(^|,)\s*gzip\s*(,|$)/;

/**
 * Serves one unary stream. A success is sent as headers, message and trailers. It is compressed if the request was,
 * unless `grpc-accept-encoding` omits gzip. A failure is sent as trailers only, because gRPC clients do not retry a
 * call that has received headers.
 */
export class UnaryStream implements CallContext, DisconnectSignal {
  readonly deadlineMs: number;
  readonly #stream: ServerHttp2Stream;
  readonly #method: UnaryMethod;
  readonly #context: RunnerContext;
  readonly #encoding: string;
  readonly #mayCompress: boolean;
  readonly #message = new SingleMessage();
  #deadline: TimerHandle | undefined;
  /** Called if the client disconnects before the response. */
  #onDisconnect: (() => void) | undefined;
  #isOver = false;

  constructor(stream: ServerHttp2Stream, headers: IncomingHttpHeaders, method: UnaryMethod, context: RunnerContext) {
    this.#stream = stream;
    this.#method = method;
    this.#context = context;
    this.#encoding = (headers['grpc-encoding'] as string | undefined) ?? 'identity';
    const accepted = headers['grpc-accept-encoding'] as string | undefined;
    this.#mayCompress = this.#encoding === 'gzip' && (!accepted || LISTS_GZIP.test(accepted));
    const timeoutMs = grpcTimeoutMs(headers['grpc-timeout'] as string | undefined);
    this.deadlineMs = timeoutMs === undefined ? Number.POSITIVE_INFINITY : context.clock.monotonic() + timeoutMs;
    stream.on('data', (chunk: Uint8Array) => this.#read(chunk));
    stream.on('end', () => void this.#serve());
    stream.on('close', () => this.#closed());
  }

  /** Created on demand, because an `AbortController` costs as much as a get. */
  get signal(): AbortSignal {
    const aborted = new AbortController();
    this.#onDisconnect = () => aborted.abort();
    return aborted.signal;
  }

  get disconnect(): DisconnectSignal {
    return this;
  }

  get aborted(): boolean {
    return this.#isOver;
  }

  addEventListener(_type: 'abort', listener: () => void): void {
    this.#onDisconnect = listener;
  }

  /** Enforces the deadline until the request is complete. After that the operation does. */
  enforceDeadline(): void {
    if (this.#isOver || this.#stream.readableEnded) return;
    const { clock } = this.#context;
    const leftMs = Math.max(0, this.deadlineMs - clock.monotonic());
    this.#deadline = clock.setTimer(leftMs, () => this.#fail(incompleteRequest()));
  }

  #read(chunk: Uint8Array): void {
    if (this.#isOver) return;
    const knownBytes = this.#message.expectedBytes;
    try {
      this.#message.push(chunk);
    } catch (error) {
      this.#fail(error);
      return;
    }
    const { account } = this.#context;
    const { expectedBytes } = this.#message;
    account.received(chunk.length);
    if (expectedBytes === knownBytes) return;
    const room = roomOf(expectedBytes, this.#encoding === 'gzip');
    // A message that came in one chunk is in memory already.
    if (this.#message.isWhole) account.keepRequest(expectedBytes);
    else pauseUntilAdmitted(this.#stream, account, room, (error) => this.#fail(error), this.deadlineMs);
  }

  async #serve(): Promise<void> {
    this.#deadline?.cancel();
    if (this.#isOver) return;
    try {
      const { bytes, isCompressed } = this.#message.take();
      const { account } = this.#context;
      account.keepRequest(isCompressed ? account.requests.held : bytes.length);
      const response = await this.#method(
        isCompressed || this.#encoding !== 'identity' ? await this.#unpacked(bytes, isCompressed) : bytes,
        this,
        this.#context,
      );
      if (this.#isOver) return;
      if (this.#mayCompress && response.length > COMPRESSED_BYTES_MIN) this.#respond(GZIP_HEAD, await packed(response));
      else this.#respond(this.#encoding === 'identity' ? PLAIN_HEAD : HEAD, response);
    } catch (error) {
      this.#fail(error);
    }
  }

  async #unpacked(bytes: Uint8Array, isCompressed: boolean): Promise<Uint8Array> {
    if (this.#encoding !== 'gzip' && this.#encoding !== 'identity') {
      throw new NodeError(
        'UNIMPLEMENTED',
        `grpc-encoding '${this.#encoding}' is not supported: allowed are identity and gzip`,
      );
    }
    if (!isCompressed) return bytes;
    if (this.#encoding === 'identity')
      throw new NodeError('INTERNAL', 'The message is compressed, but grpc-encoding is identity or missing');
    const { account } = this.#context;
    const room = roomOf(bytes.length, true);
    if (account.requests.held < room) await account.expectRequest(room, this.deadlineMs);
    try {
      const message = await gzip.decompress(bytes, LIMITS.requestBytesMax);
      account.keepRequest(message.length);
      return message;
    } catch (error) {
      if (error instanceof ConnectError && error.cause instanceof NodeError) throw error.cause;
      throw new NodeError('INVALID_ARGUMENT', 'The message is not valid gzip', { cause: error });
    }
  }

  #respond(head: typeof PLAIN_HEAD, message: Uint8Array): void {
    const stream = this.#stream;
    if (this.#isOver || isGone(stream)) return;
    this.#isOver = true;
    sendMessage(stream, head, message);
    this.#context.account.keepResponse(message.length);
  }

  #fail(reason: unknown): void {
    const stream = this.#stream;
    if (this.#isOver) return;
    this.#isOver = true;
    if (isGone(stream)) return;
    if (!(reason instanceof NodeError)) this.#context.logger.error({ err: reason }, 'A call failed');
    failCall(stream, toNodeError(reason), this.#context.clock);
  }

  #closed(): void {
    this.#deadline?.cancel();
    if (this.#isOver) return;
    this.#isOver = true;
    this.#onDisconnect?.();
  }
}

/**
 * Starts the deadline timers of new calls at the end of the event loop iteration. Nearly every request is complete by
 * then, and needs no timer.
 */
export class UnaryDeadlines {
  readonly #clock: Clock;
  readonly #calls: UnaryStream[] = [];

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(call: UnaryStream): void {
    if (call.deadlineMs === Number.POSITIVE_INFINITY) return;
    if (this.#calls.push(call) > 1) return;
    this.#clock.nextTurn(() => {
      for (const each of this.#calls.splice(0)) each.enforceDeadline();
    });
  }
}

/** Ends a gRPC call with its only message. */
export const sendMessage = (stream: ServerHttp2Stream, head: typeof PLAIN_HEAD, message: Uint8Array): void => {
  stream.on('wantTrailers', () => stream.sendTrailers(TRAILERS_OK));
  stream.respond(head, WITH_TRAILERS);
  stream.end(message);
};

/** Ends a gRPC call that has no response yet with an error, as trailers only. */
export const failCall = (stream: ServerHttp2Stream, error: NodeError, clock: Clock): void => {
  if (isGone(stream)) return;
  stream.respond({ ...HEAD, ...grpcTrailers(error) }, { endStream: true });
  if (stream.readableEnded) return;
  // After the response, stop a client that is still sending.
  stream.resume();
  clock.nextTurn(() => stream.close(constants.NGHTTP2_NO_ERROR));
};

const packed = async (response: Uint8Array): Promise<Uint8Array> => {
  const compressed = await gzip.compress(response.subarray(MESSAGE_PREFIX_BYTES));
  const framed = new Uint8Array(MESSAGE_PREFIX_BYTES + compressed.length);
  writeMessagePrefix(framed, 0, compressed.length);
  framed[0] = 1;
  framed.set(compressed, MESSAGE_PREFIX_BYTES);
  return framed;
};

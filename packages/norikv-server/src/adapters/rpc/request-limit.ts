// Enforces the request size limit and admission on the body as it arrives, before anything is decoded.
import { Code, ConnectError } from '@connectrpc/connect';
import type { Compression, UniversalServerRequest } from '@connectrpc/connect/protocol';
import { compressionGzip } from '@connectrpc/connect-node';
import { LIMITS, MESSAGE_PREFIX_BYTES } from 'norikv-protocol';
import type { Account } from '../../core/admission/account.js';
import { LIGHT } from '../../domain/memory-limits.js';
import type { TurnLimiter } from '../net/turn-limiter.js';
import { BodyBuffer } from '../requests/body-buffer.js';
import { connectError, toConnectError } from './connect-errors.js';

/** The message for an oversized request. `bytes` is "more" if counting stopped at the limit. */
export const tooLargeText = (bytes: number | 'more', limit: number = LIMITS.requestBytesMax): string =>
  `The request has ${bytes === 'more' ? `more than ${limit}` : bytes} bytes: the limit is ${limit}`;

const requestTooLarge = (bytes: number | 'more', limit?: number): ConnectError =>
  connectError('INVALID_ARGUMENT', tooLargeText(bytes, limit));

/** Content types whose bodies are messages with a 5-byte prefix each. */
const ENVELOPED = /^application\/(grpc|connect\+)/i;

/** How much of a rejected request is still read. */
const DISCARD_BYTES_MAX = 8 * LIMITS.requestBytesMax;

/**
 * Keeps reading, so that a client that is still sending receives the response. Some clients drop a response that is
 * directly followed by a reset.
 */
const discard = async (source: AsyncIterator<Uint8Array>): Promise<void> => {
  try {
    for (let bytes = 0; bytes < DISCARD_BYTES_MAX;) {
      const next = await source.next();
      if (next.done === true) return;
      bytes += next.value.length;
    }
  } catch {
    // The client has disconnected.
  }
};

const refuse = (source: AsyncIterator<Uint8Array>, bytes: number | 'more'): ConnectError => {
  void discard(source);
  return requestTooLarge(bytes);
};

/** Reads a body. A truncated body is reported as a cancellation, not as an error of the node. */
const fromCaller = (body: AsyncIterable<Uint8Array>, account: Account): AsyncIterableIterator<Uint8Array> => {
  const source = body[Symbol.asyncIterator]();
  const read = (next: IteratorResult<Uint8Array>) => {
    if (next.done !== true) account.received(next.value.length);
    return next;
  };
  const cutOff = (cause: unknown) => {
    throw new ConnectError('The request body ended prematurely', Code.Canceled, undefined, undefined, cause);
  };
  return {
    next: () => source.next().then(read, cutOff),
    return: async (value) => (await source.return?.(value)) ?? { done: true, value },
    [Symbol.asyncIterator]() {
      return this;
    },
  };
};

/**
 * Wraps the body so that it throws `INVALID_ARGUMENT`, with the size and limit, at an oversized message. The underlying
 * stream is left open, because ending it would close the connection before the response is sent.
 *
 * Connect gets each message in one piece, because it takes quadratic time to assemble one from many.
 */
export const limitRequestBody = (
  request: UniversalServerRequest,
  account: Account,
  turns: TurnLimiter,
): UniversalServerRequest['body'] => {
  const { body, header } = request;
  if (typeof body !== 'object' || body === null || !(Symbol.asyncIterator in body)) return body;
  const source = fromCaller(body as AsyncIterable<Uint8Array>, account);
  const type = header.get('content-type') ?? '';
  if (ENVELOPED.test(type)) return limitEnvelopes(source, account, turns);
  const announced = Number(header.get('content-length') ?? 0);
  return limitWhole(source, announced, (header.get('content-encoding') ?? 'identity') !== 'identity', account, turns);
};

/** A compressed message may grow about this much. */
const GZIP_RATIO_MAX = 1024;

export const roomOf = (bytes: number, isCompressed: boolean): number =>
  Math.min(isCompressed ? bytes * GZIP_RATIO_MAX : bytes, LIMITS.requestBytesMax);

const admit = (source: AsyncIterator<Uint8Array>, account: Account, bytes: number): Promise<void> | undefined =>
  account.expectRequest(bytes)?.catch((error: unknown) => {
    void discard(source);
    throw toConnectError(error);
  });

async function* limitWhole(
  source: AsyncIterator<Uint8Array>,
  announced: number,
  isCompressed: boolean,
  account: Account,
  turns: TurnLimiter,
): AsyncGenerator<Uint8Array> {
  if (announced > LIMITS.requestBytesMax) throw refuse(source, announced);
  if (announced > 0) await admit(source, account, roomOf(announced, isCompressed));
  const body = new BodyBuffer();
  let bytes = 0;
  for (let next = await source.next(); next.done !== true; next = await source.next()) {
    bytes += next.value.length;
    if (bytes > LIMITS.requestBytesMax) throw refuse(source, 'more');
    // A body of unknown length may have any size.
    const isLarge = roomOf(bytes, isCompressed) > LIGHT.bytes;
    if (isLarge && !account.isReceiving) await admit(source, account, LIMITS.requestBytesMax);
    body.push(next.value, announced || LIMITS.requestBytesMax);
  }
  account.keepRequest(roomOf(bytes, isCompressed));
  await turns.beforeDecoding(bytes);
  yield body.bytes;
}

async function* limitEnvelopes(
  source: AsyncIterator<Uint8Array>,
  account: Account,
  turns: TurnLimiter,
): AsyncGenerator<Uint8Array> {
  let message = new BodyBuffer();
  /** The size of the message with its prefix, or of the prefix until that has arrived. */
  let expected = MESSAGE_PREFIX_BYTES;
  for (let next = await source.next(); next.done !== true; next = await source.next()) {
    for (let rest = next.value; rest.length > 0;) {
      const missing = expected - message.length;
      message.push(rest.subarray(0, missing), expected);
      rest = rest.subarray(missing);
      if (message.length === MESSAGE_PREFIX_BYTES) {
        // Byte 0 of the prefix is flags, the others the length, big-endian.
        const prefix = Buffer.from(message.bytes);
        const length = prefix.readUInt32BE(1);
        if (length > LIMITS.requestBytesMax) throw refuse(source, length);
        if (length > 0) await admit(source, account, roomOf(length, (prefix[0]! & 1) === 1));
        expected += length;
      }
      if (message.length < expected) continue;
      // The service takes this message over before the next one asks for room.
      account.isReceiving = false;
      await turns.beforeDecoding(expected);
      yield message.bytes;
      message = new BodyBuffer();
      expected = MESSAGE_PREFIX_BYTES;
    }
  }
  if (message.length > 0) yield message.bytes;
}

/** gzip, with the same error for an oversized request as without compression. */
export const gzip: Compression = {
  name: compressionGzip.name,
  compress: (bytes) => compressionGzip.compress(bytes),
  async decompress(bytes, readMaxBytes) {
    try {
      return await compressionGzip.decompress(bytes, readMaxBytes);
    } catch (error) {
      throw ConnectError.from(error).code === Code.ResourceExhausted ? requestTooLarge('more', readMaxBytes) : error;
    }
  },
};

// Enforces the request size limit on the body as it arrives, before anything is decoded.
import { Code, ConnectError } from '@connectrpc/connect';
import type { Compression, UniversalServerRequest } from '@connectrpc/connect/protocol';
import { compressionGzip } from '@connectrpc/connect-node';
import { LIMITS, MESSAGE_PREFIX_BYTES } from 'norikv-protocol';
import type { Arrival } from '../net/buffer-budget.js';
import { connectError } from './error-details.js';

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
    for (let bytes = 0; bytes < DISCARD_BYTES_MAX; ) {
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
const fromCaller = (body: AsyncIterable<Uint8Array>, arrival: Arrival): AsyncIterableIterator<Uint8Array> => {
  const source = body[Symbol.asyncIterator]();
  const read = (next: IteratorResult<Uint8Array>) => {
    if (next.done === true) arrival.ended();
    else arrival.received(next.value.length);
    return next;
  };
  const cutOff = (cause: unknown) => {
    arrival.ended();
    throw new ConnectError('The request body ended prematurely', Code.Canceled, undefined, undefined, cause);
  };
  return {
    next: () => source.next().then(read, cutOff),
    return: async (value) => {
      arrival.ended();
      return (await source.return?.(value)) ?? { done: true, value };
    },
    [Symbol.asyncIterator]() {
      return this;
    },
  };
};

/**
 * Wraps the body so that it throws `INVALID_ARGUMENT`, with the size and limit, at an oversized message. The underlying
 * stream is left open, because ending it would close the connection before the response is sent.
 */
export const limitRequestBody = (request: UniversalServerRequest, arrival: Arrival): UniversalServerRequest['body'] => {
  const { body, header } = request;
  if (typeof body !== 'object' || body === null || !(Symbol.asyncIterator in body)) return body;
  const source = fromCaller(body as AsyncIterable<Uint8Array>, arrival);
  const type = header.get('content-type') ?? '';
  if (ENVELOPED.test(type)) return limitEnvelopes(source);
  const announced = Number(header.get('content-length') ?? 0);
  return limitWhole(source, announced);
};

async function* limitWhole(source: AsyncIterator<Uint8Array>, announced: number): AsyncGenerator<Uint8Array> {
  if (announced > LIMITS.requestBytesMax) throw refuse(source, announced);
  let bytes = 0;
  for (let next = await source.next(); next.done !== true; next = await source.next()) {
    bytes += next.value.length;
    if (bytes > LIMITS.requestBytesMax) throw refuse(source, 'more');
    yield next.value;
  }
}

async function* limitEnvelopes(source: AsyncIterator<Uint8Array>): AsyncGenerator<Uint8Array> {
  let prefixBytes = 0;
  let length = 0;
  let missing = 0;
  for (let next = await source.next(); next.done !== true; next = await source.next()) {
    const chunk = next.value;
    for (let at = 0; at < chunk.length; ) {
      if (missing > 0) {
        const taken = Math.min(missing, chunk.length - at);
        missing -= taken;
        at += taken;
        continue;
      }
      // Byte 0 of the prefix is flags, the others the length, big-endian.
      if (prefixBytes > 0) length = length * 256 + chunk[at]!;
      at++;
      if (++prefixBytes < MESSAGE_PREFIX_BYTES) continue;
      if (length > LIMITS.requestBytesMax) throw refuse(source, length);
      missing = length;
      prefixBytes = length = 0;
    }
    yield chunk;
  }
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

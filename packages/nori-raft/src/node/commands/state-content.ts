// Converts what `snapshot` returns to the content of a snapshot file.
import { Buffer } from 'node:buffer';
import type { Clock } from 'nori-io';
import { isBytes } from '../../realms.js';
import { StateEncoder } from '../state-encoder.js';

/** The event loop runs after this much of a stream. Its values are encoded in chunks of this size. */
const CHUNK_BYTES = 64 * 1024;

/** One value, a stream of values, or a stream of the machine's own bytes. An empty stream counts as bytes. */
export type ContentKind = 'value' | 'values' | 'bytes';

export interface Content {
  readonly kind: ContentKind;
  readonly chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>;
}

export interface ContentReader {
  readonly clock: Pick<Clock, 'nextTurn'>;
  /** The state has been read, and may change. */
  onEnd(): void;
  /** Receives each value once it is encoded. */
  onValue?: ((value: unknown) => void) | undefined;
  /** Throws if the content is no longer needed. */
  checkCancelled(): void;
}

export function isStream(value: unknown): value is AsyncIterable<unknown> {
  return typeof value === 'object' && value !== null && Symbol.asyncIterator in value;
}

export async function contentOfValue(state: unknown, reader: ContentReader): Promise<Content> {
  const encoder = new StateEncoder();
  for (const _ of encoder.add(state)) await nextTurn(reader);
  reader.onValue?.(state);
  reader.onEnd();
  return { kind: 'value', chunks: untilCancelled(encoder.take(), reader) };
}

function* untilCancelled(chunks: readonly Uint8Array[], reader: ContentReader): Generator<Uint8Array> {
  for (const chunk of chunks) {
    reader.checkCancelled();
    yield chunk;
  }
}

/** The first item decides whether the stream has values. The caller must end `items`. */
export async function contentOfStream(items: AsyncIterator<unknown>, reader: ContentReader): Promise<Content> {
  const first = await items.next();
  if (first.done || typeof first.value === 'string' || isBytes(first.value)) {
    return { kind: 'bytes', chunks: bytesOf(first, items, reader) };
  }
  return { kind: 'values', chunks: valuesOf(first, items, reader) };
}

async function* valuesOf(
  first: IteratorResult<unknown>,
  items: AsyncIterator<unknown>,
  reader: ContentReader,
): AsyncGenerator<Uint8Array> {
  const encoder = new StateEncoder();
  for (let item = first; !item.done; item = await items.next()) {
    reader.checkCancelled();
    for (const _ of encoder.add(item.value)) await nextTurn(reader);
    reader.onValue?.(item.value);
    if (encoder.bytes < CHUNK_BYTES) continue;
    yield Buffer.concat(encoder.take());
    await nextTurn(reader);
  }
  reader.onEnd();
  yield Buffer.concat(encoder.take());
}

async function* bytesOf(
  first: IteratorResult<unknown>,
  items: AsyncIterator<unknown>,
  reader: ContentReader,
): AsyncGenerator<Uint8Array> {
  // The first half of a character that continues in the next string.
  let half = '';
  let sinceTurn = 0;
  for (let item = first; !item.done; item = await items.next()) {
    const chunk = item.value;
    reader.checkCancelled();
    if (typeof chunk === 'string') {
      const text = half + chunk;
      half = /[\uD800-\uDBFF]/.test(text.slice(-1)) ? text.slice(-1) : '';
      yield utf8(text.slice(0, text.length - half.length));
    } else if (isBytes(chunk) && half === '') yield chunk;
    else
      throw new TypeError(
        'a stream of snapshot() that begins with bytes or a string must yield only those, well-formed',
      );
    // A stream from memory never waits, and neither does a reader that only computes its checksum.
    sinceTurn += chunk.length;
    if (sinceTurn < CHUNK_BYTES) continue;
    sinceTurn = 0;
    await nextTurn(reader);
  }
  yield utf8(half);
  reader.onEnd();
}

function utf8(text: string): Uint8Array {
  if (/\p{Surrogate}/u.test(text))
    throw new TypeError('the stream of snapshot() has a lone surrogate, which UTF-8 lacks');
  return Buffer.from(text);
}

async function nextTurn(reader: ContentReader): Promise<void> {
  await new Promise<void>((resolve) => reader.clock.nextTurn(resolve));
  reader.checkCancelled();
}

// What abstract-level hands over and takes back: strings, Buffers or Uint8Arrays, as its encodings ask for.
import { Buffer } from 'node:buffer';
import { isBytes } from 'nori-io';
import type { Bytes } from '../base/types.js';

/** The formats that the store takes as they are; abstract-level makes all its encodings of these. */
export type Format = 'utf8' | 'buffer' | 'view';

/** A key or value in one of the formats. */
export type Stored = string | Buffer | Uint8Array;

/**
 * A key or value in a format, as the caller's own: `bytes` may be shared with others. Its memory is its own, too, not that of a pool: callers
 * give it to streams and threads, which take all of it.
 */
export const decode = (bytes: Uint8Array, format: Format): Stored => {
  if (format === 'utf8') return asBuffer(bytes).toString();
  const own = bytes.slice();
  return format === 'view' ? own : asBuffer(own);
};

/** As {@link decode}, of bytes that nobody else has. */
export const decodeOwn = (bytes: Uint8Array, format: Format): Stored => {
  if (format === 'view') return bytes;
  return format === 'utf8' ? asBuffer(bytes).toString() : asBuffer(bytes);
};

/**
 * A key, in which half a character becomes U+FFFD as it does in all stores of abstract-level: who cuts texts to make keys of them finds them again, here
 * and in a database that was imported.
 */
export const keyOf = <T extends Bytes>(key: T): T =>
  typeof key === 'string' ? ((key as string & { toWellFormed(): string }).toWellFormed() as T) : key;

/** What a caller has given, with a copy of it if it is bytes, which he may change or transfer. */
export const ownBytes = <T>(given: T): T => (isBytes(given) ? (Uint8Array.prototype.slice.call(given) as T) : given);

/** As {@link ownBytes}, of the key and the value of each operation of a batch. */
export const ownOperations = (given: unknown): unknown =>
  Array.isArray(given)
    ? given.map((each) => {
        if (typeof each !== 'object' || each === null) return each;
        const { key, value } = each as { readonly key?: unknown; readonly value?: unknown };
        return { ...each, key: ownBytes(key), ...('value' in each ? { value: ownBytes(value) } : {}) };
      })
    : given;

/** As {@link ownBytes}, of what a read or `clear` is given first: a key, keys, or options with bounds. */
export const ownArgument = (given: unknown): unknown => {
  if (typeof given !== 'object' || given === null || isBytes(given)) return ownBytes(given);
  if (Array.isArray(given)) return given.map(ownBytes);
  const own: Record<string, unknown> = { ...given };
  for (const bound of ['gte', 'gt', 'lte', 'lt']) if (bound in own) own[bound] = ownBytes(own[bound]);
  return own;
};

const asBuffer = (bytes: Uint8Array): Buffer => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);

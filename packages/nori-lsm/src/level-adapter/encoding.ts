// Converts between bytes and the formats of abstract-level: strings, Buffers and Uint8Arrays.
import { Buffer } from 'node:buffer';
import { isBytes } from 'nori-io';
import type { Bytes } from '../base/bytes.js';

/** The formats that the store supports natively. abstract-level transcodes all other encodings to these. */
export type Format = 'utf8' | 'buffer' | 'view';

/** A key or value in one of the formats. */
export type Stored = string | Buffer | Uint8Array;

/**
 * Converts possibly shared `bytes` to a private copy in `format`. The copy does not come from a pool, because callers
 * may transfer its whole buffer to a stream or thread.
 */
export const decode = (bytes: Uint8Array, format: Format): Stored => {
  if (format === 'utf8') return asBuffer(bytes).toString();
  const own = bytes.slice();
  return format === 'view' ? own : asBuffer(own);
};

/** As {@link decode}, without a copy, for bytes that are not shared. */
export const decodeOwn = (bytes: Uint8Array, format: Format): Stored => {
  if (format === 'view') return bytes;
  return format === 'utf8' ? asBuffer(bytes).toString() : asBuffer(bytes);
};

/**
 * Replaces lone surrogates in a string key with U+FFFD, as other abstract-level stores do. Keys made from truncated
 * strings therefore stay readable, also in an imported database.
 */
export const keyOf = <T extends Bytes>(key: T): T =>
  typeof key === 'string' ? ((key as string & { toWellFormed(): string }).toWellFormed() as T) : key;

/** abstract-level's `utf8` encoding treats values alike. */
export const storedValueOf = <T extends Bytes>(value: T): T => keyOf(value);

/** Copies an argument if it is bytes, which the caller may modify or transfer. */
export const ownBytes = <T>(given: T): T => (isBytes(given) ? (Uint8Array.prototype.slice.call(given) as T) : given);

/** As {@link ownBytes}, for the keys and values of a batch. */
export const ownOperations = (given: unknown): unknown =>
  Array.isArray(given)
    ? given.map((each) => {
        if (typeof each !== 'object' || each === null) return each;
        const { key, value } = each as { readonly key?: unknown; readonly value?: unknown };
        return { ...each, key: ownBytes(key), ...('value' in each ? { value: ownBytes(value) } : {}) };
      })
    : given;

/** As {@link ownBytes}, for the first argument of a read or `clear`: a key, keys, or options with bounds. */
export const ownArgument = (given: unknown): unknown => {
  if (typeof given !== 'object' || given === null || isBytes(given)) return ownBytes(given);
  if (Array.isArray(given)) return given.map(ownBytes);
  const own: Record<string, unknown> = { ...given };
  for (const bound of ['gte', 'gt', 'lte', 'lt']) if (bound in own) own[bound] = ownBytes(own[bound]);
  return own;
};

const asBuffer = (bytes: Uint8Array): Buffer => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);

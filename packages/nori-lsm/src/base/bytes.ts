// Byte string helpers. Keys compare bytewise, and a proper prefix sorts first.

import { Buffer } from 'node:buffer';
import { isBytes, isTaken } from 'nori-io';
import { invalid } from './errors.js';

/** A key or value passed by a caller. Strings are encoded as UTF-8. */
export type Bytes = Uint8Array | string;

const NATIVE_FROM_BYTES = 48;
const SIGN = 0x8000_0000;
/** Up to this length a loop is faster than `set`. */
const COPY_LOOP_MAX = 24;
/** UTF-8 cannot encode a lone surrogate: every one becomes U+FFFD. */
export const LONE_SURROGATE = /\p{Surrogate}/u;
const encoder = new TextEncoder();

/** Compares two byte ranges whose first `from` bytes are known to be equal. */
export const compareRange = (
  a: Uint8Array,
  aStart: number,
  aLength: number,
  b: Uint8Array,
  bStart: number,
  bLength: number,
  from: number,
): number => {
  const common = aLength < bLength ? aLength : bLength;
  if (common - from > NATIVE_FROM_BYTES) {
    return Buffer.prototype.compare.call(a, b, bStart + from, bStart + bLength, aStart + from, aStart + aLength);
  }
  for (let i = from; i < common; i++) {
    const difference = a[aStart + i]! - b[bStart + i]!;
    if (difference !== 0) return difference;
  }
  return aLength - bLength;
};

/** Compares two keys: negative, 0 or positive. */
export const compareKeys = (a: Uint8Array, b: Uint8Array): number => compareRange(a, 0, a.length, b, 0, b.length, 0);

/**
 * Bytes 0 to 3 of a key, zero-padded, as a signed word that sorts like the bytes. Keys with different prefix words sort
 * by those words. If both words are equal, so are the first `min(8, lengths)` bytes.
 */
export const prefixHigh = (key: Uint8Array, start: number, length: number): number => {
  if (length >= 4) {
    return ((key[start]! << 24) | (key[start + 1]! << 16) | (key[start + 2]! << 8) | key[start + 3]!) ^ SIGN;
  }
  return paddedWord(key, start, length);
};

/** Bytes 4 to 7 of a key, as {@link prefixHigh}. */
export const prefixLow = (key: Uint8Array, start: number, length: number): number => {
  if (length >= 8) {
    return ((key[start + 4]! << 24) | (key[start + 5]! << 16) | (key[start + 6]! << 8) | key[start + 7]!) ^ SIGN;
  }
  return paddedWord(key, start + 4, length - 4);
};

const paddedWord = (key: Uint8Array, start: number, length: number): number => {
  let word = 0;
  if (length > 0) word |= key[start]! << 24;
  if (length > 1) word |= key[start + 1]! << 16;
  if (length > 2) word |= key[start + 2]! << 8;
  return word ^ SIGN;
};

/** The smallest key greater than every key with this prefix. Undefined if the prefix is empty or all 0xff. */
export const prefixEnd = (prefix: Uint8Array): Uint8Array | undefined => {
  let length = prefix.length;
  while (length > 0 && prefix[length - 1] === 0xff) length--;
  if (length === 0) return undefined;
  const end = new Uint8Array(length);
  copyBytes(prefix, 0, length, end, 0);
  end[length - 1]!++;
  return end;
};

/** The smallest key greater than `key`. */
export const keyAfter = (key: Uint8Array): Uint8Array => {
  const after = new Uint8Array(key.length + 1);
  after.set(key);
  return after;
};

/**
 * Encodes a string as UTF-8. Bytes are returned without a copy.
 * @throws LsmError `LSM_INVALID_ARGUMENT` for a lone surrogate, which would be stored as another character
 */
export const toBytes = (bytes: Bytes, what: 'key' | 'value' = 'key'): Uint8Array => {
  if (typeof bytes !== 'string') return bytes;
  const utf8 = encoder.encode(bytes);
  if (utf8.length !== bytes.length && LONE_SURROGATE.test(bytes)) {
    throw invalid(
      `The ${what} contains a lone surrogate, which UTF-8 cannot encode. Split ` +
        'strings between characters, call toWellFormed(), or pass bytes',
    );
  }
  return utf8;
};

/**
 * @throws LsmError `LSM_INVALID_ARGUMENT` unless `bytes` is a Uint8Array whose buffer is attached. A detached one would
 *   read as the empty key or value.
 */
export const checkBytes = (bytes: unknown, what: string, allowed = 'a Uint8Array or a string'): Uint8Array => {
  if (!isBytes(bytes)) throw invalid(`${what} must be ${allowed}`);
  if (bytes.length === 0 && isTaken(bytes)) {
    throw invalid(`${what} is detached: its memory was transferred to a stream or a thread. Transfer a copy instead`);
  }
  return bytes;
};

/** Copies bytes. Avoids `slice`, which does not copy a Buffer. */
export const copyOf = (bytes: Uint8Array): Uint8Array<ArrayBuffer> => new Uint8Array(bytes.subarray());

/** Copies `source[start, start + length)` to `at` of `target`. */
export const copyBytes = (source: Uint8Array, start: number, length: number, target: Uint8Array, at: number): void => {
  if (length > COPY_LOOP_MAX) {
    target.set(length === source.length ? source : source.subarray(start, start + length), at);
    return;
  }
  for (let i = 0; i < length; i++) target[at + i] = source[start + i]!;
};

// Encodes the keys of all keyspaces into one key order (docs/formats/manifest.md, "Keys"). The results are stored keys.
//
//   default keyspace, k does not start with 0xFF   k
//   default keyspace, k starts with 0xFF           FF 00, then k without its first byte
//   keyspace n                                     FF 01, n (2 bytes, big-endian), k
//
// The encoding preserves order within a keyspace. The default keyspace comes first, then the others by ID. A database
// created before keyspaces existed stores its keys unchanged.

import { LsmError } from './errors.js';
import type { KeyRange } from './key-range.js';
import { KEY_BYTES_MAX } from './limits.js';

const ESCAPE = 0xff;
const NAMED = 1;
/** Length of the prefix of a named keyspace. */
export const KEYSPACE_PREFIX_BYTES = 4;
/** Largest keyspace ID. */
export const KEYSPACE_ID_MAX = 0xffff;
/** Exclusive upper bound of the default keyspace. */
const DEFAULT_END = Uint8Array.of(ESCAPE, NAMED);

/** Converts between the caller's keys and the stored keys of one keyspace. */
export interface KeyCodec {
  /** Keyspace ID. 0: the default keyspace. -1: a database without keyspaces. */
  readonly id: number;
  /** @throws LsmError `LSM_KEY_TOO_LARGE` */
  toStored(key: Uint8Array): Uint8Array;
  /** As `toStored`, for a bound, which may exceed the key size limit. */
  toBound(key: Uint8Array): Uint8Array;
  /** Decodes the first `length` bytes of `stored` into a new array. */
  toKey(stored: Uint8Array, length: number): Uint8Array;
  toStoredRange(range: KeyRange): KeyRange;
}

/** Keys of a database without keyspaces. */
export const PLAIN_KEYS: KeyCodec = {
  id: -1,
  toStored: (key) => key,
  toBound: (key) => key,
  toKey: (stored, length) => stored.slice(0, length),
  toStoredRange: (range) => range,
};

/** Keys of the default keyspace. */
export const DEFAULT_KEYS: KeyCodec = {
  id: 0,
  toStored: (key) => (key[0] === ESCAPE ? escaped(fitting(key, 1)) : key),
  toBound: (key) => (key[0] === ESCAPE ? escaped(key) : key),
  toKey: (stored, length) => {
    if (length === 0 || stored[0] !== ESCAPE) return stored.slice(0, length);
    const key = stored.slice(1, length);
    key[0] = ESCAPE;
    return key;
  },
  toStoredRange: ({ lower, upper }) => ({
    lower: lower[0] === ESCAPE ? escaped(lower) : lower,
    upper: upper === undefined ? DEFAULT_END : upper[0] === ESCAPE ? escaped(upper) : upper,
  }),
};

/** Keys of the named keyspace `id`, which is at least 1. */
export const namedKeys = (id: number): KeyCodec => {
  const prefix = Uint8Array.of(ESCAPE, NAMED, id >>> 8, id & 0xff);
  const end =
    id === KEYSPACE_ID_MAX
      ? Uint8Array.of(ESCAPE, NAMED + 1)
      : Uint8Array.of(ESCAPE, NAMED, (id + 1) >>> 8, (id + 1) & 0xff);
  const prefixed = (key: Uint8Array): Uint8Array => {
    const stored = new Uint8Array(KEYSPACE_PREFIX_BYTES + key.length);
    stored.set(prefix);
    stored.set(key, KEYSPACE_PREFIX_BYTES);
    return stored;
  };
  return {
    id,
    toStored: (key) => prefixed(fitting(key, KEYSPACE_PREFIX_BYTES)),
    toBound: prefixed,
    toKey: (stored, length) => stored.slice(KEYSPACE_PREFIX_BYTES, length),
    toStoredRange: ({ lower, upper }) => ({
      lower: prefixed(lower),
      upper: upper === undefined ? end : prefixed(upper),
    }),
  };
};

/** The codec with this {@link KeyCodec.id}. */
export const keyCodecOf = (id: number): KeyCodec => (id < 0 ? PLAIN_KEYS : id === 0 ? DEFAULT_KEYS : namedKeys(id));

/** The keyspace ID of a stored key, in a database with keyspaces. */
export const keyspaceOf = (stored: Uint8Array, start: number, length: number): number =>
  length >= KEYSPACE_PREFIX_BYTES && stored[start] === ESCAPE && stored[start + 1] === NAMED
    ? (stored[start + 2]! << 8) | stored[start + 3]!
    : 0;

/** @throws LsmError `LSM_KEY_TOO_LARGE` if `bytes` more would exceed the key size limit */
const fitting = (key: Uint8Array, bytes: number): Uint8Array => {
  const most = KEY_BYTES_MAX - bytes;
  if (key.length <= most) return key;
  const message = `The key has ${key.length} bytes. Its limit is ${most}, because it is stored with ${bytes} more.`;
  throw new LsmError('LSM_KEY_TOO_LARGE', message);
};

const escaped = (key: Uint8Array): Uint8Array => {
  const stored = new Uint8Array(key.length + 1);
  stored[0] = ESCAPE;
  stored.set(key.subarray(1), 2);
  return stored;
};

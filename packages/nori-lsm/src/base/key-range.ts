import { isBytes } from 'nori-io';
import type { Bytes } from './bytes.js';
import { checkBytes, compareKeys, copyOf, keyAfter, prefixEnd, toBytes } from './bytes.js';
import type { KeyBounds } from './read-types.js';

/** A half-open range of keys. */
export interface KeyRange {
  /** Inclusive. Empty: from the first key. */
  readonly lower: Uint8Array;
  /** Exclusive. Undefined: no upper bound. */
  readonly upper: Uint8Array | undefined;
}

const NO_BYTES = new Uint8Array(0);

export const BOUND_NAMES = ['gte', 'gt', 'lte', 'lt', 'prefix'] as const;

export const EVERY_KEY: KeyRange = { lower: NO_BYTES, upper: undefined };

/**
 * Intersects the bounds and the prefix.
 * @throws LsmError `LSM_INVALID_ARGUMENT`
 */
export const rangeOf = (options: KeyBounds): KeyRange => {
  let lower: Uint8Array = options.gte === undefined ? NO_BYTES : copyOf(boundOf(options.gte));
  let upper: Uint8Array | undefined = options.lt === undefined ? undefined : copyOf(boundOf(options.lt));
  if (options.gt !== undefined) lower = higherOf(lower, keyAfter(boundOf(options.gt)));
  if (options.lte !== undefined) upper = lowerOf(upper, keyAfter(boundOf(options.lte)));
  if (options.prefix !== undefined) {
    const prefix = boundOf(options.prefix);
    lower = higherOf(lower, copyOf(prefix));
    upper = lowerOf(upper, prefixEnd(prefix));
  }
  return { lower, upper };
};

const higherOf = (a: Uint8Array, b: Uint8Array): Uint8Array => (compareKeys(a, b) < 0 ? b : a);

/** Undefined is no bound. */
const lowerOf = (a: Uint8Array | undefined, b: Uint8Array | undefined): Uint8Array | undefined =>
  a === undefined || (b !== undefined && compareKeys(b, a) < 0) ? b : a;

/**
 * Validates and encodes a bound or seek key.
 * @throws LsmError `LSM_INVALID_ARGUMENT`
 */
export const boundOf = (bound: Bytes): Uint8Array => checkBytes(toBytes(bound), 'A range bound or seek key');

/** Copies the options and their bounds, for a scan that reads them after the call has returned. */
export const withOwnBounds = <T extends KeyBounds>(options: T): T => {
  const own: { -readonly [Name in keyof KeyBounds]: KeyBounds[Name] } = { ...options };
  // A spread omits inherited bounds.
  for (const name of BOUND_NAMES) if (name in options) own[name] = ownBound(options[name]!);
  return own as T;
};

/** Invalid and detached bounds are rejected later, when the scan starts. */
const ownBound = (bound: Bytes): Bytes => (isBytes(bound) && bound.length > 0 ? copyOf(bound) : bound);

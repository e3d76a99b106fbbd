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
 * Converts bounds and prefix to a range.
 * @throws LsmError `LSM_INVALID_ARGUMENT`
 */
export const rangeOf = (options: KeyBounds): KeyRange => {
  let lower = NO_BYTES;
  let upper: Uint8Array | undefined;
  if (options.gte !== undefined) lower = copyOf(boundOf(options.gte));
  else if (options.gt !== undefined) lower = keyAfter(boundOf(options.gt)) as Uint8Array<ArrayBuffer>;
  if (options.lte !== undefined) upper = keyAfter(boundOf(options.lte));
  else if (options.lt !== undefined) upper = copyOf(boundOf(options.lt));
  if (options.prefix !== undefined) {
    const prefix = boundOf(options.prefix);
    if (compareKeys(prefix, lower) > 0) lower = copyOf(prefix);
    const end = prefixEnd(prefix);
    if (end !== undefined && (upper === undefined || compareKeys(end, upper) < 0)) upper = end;
  }
  return { lower, upper };
};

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

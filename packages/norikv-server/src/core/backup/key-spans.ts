// The bounds of a `KeySpan`. An undefined end lies after every key.
import { compareKeys } from '../../domain/kv/scan-range.js';

type End = Uint8Array | undefined;

export const isBefore = (key: Uint8Array, end: End): boolean => end === undefined || compareKeys(key, end) < 0;

export const earlierEnd = (a: End, b: End): End => (a !== undefined && isBefore(a, b) ? a : b);

/** The least key that is greater. */
export const keyAfter = (key: Uint8Array): Uint8Array => Uint8Array.of(...key, 0);

// Keeps the reads of a snapshot within its prefix. Undefined stands for a snapshot of all keys.
import type { ScanRange } from '../../domain/kv/read.js';
import { compareKeys } from '../../domain/kv/scan-range.js';
import { NodeError } from '../../domain/node-error.js';
import { prefixEnd } from '../scan/scan-range.js';

const hasPrefix = (key: Uint8Array, prefix: Uint8Array): boolean => prefix.every((byte, at) => key[at] === byte);

/** @throws NodeError `INVALID_ARGUMENT` */
export const checkKeysIn = (prefix: Uint8Array | undefined, keys: readonly Uint8Array[]): void => {
  if (prefix === undefined || keys.every((key) => hasPrefix(key, prefix))) return;
  const message = "A key is outside the snapshot's prefix. To read it, open a snapshot with a shorter prefix, or none.";
  throw new NodeError('INVALID_ARGUMENT', message);
};

/** @throws NodeError `INVALID_ARGUMENT` */
export const checkRangeIn = (prefix: Uint8Array | undefined, { lower, upper, upperExclusive }: ScanRange): void => {
  if (prefix === undefined) return;
  const end = prefixEnd(prefix);
  const startsInside = lower !== undefined && compareKeys(lower, prefix) >= 0;
  const endsInside = end === undefined || (upper !== undefined && compareKeys(upper, end) < (upperExclusive ? 1 : 0));
  if (startsInside && endsInside) return;
  const message =
    "The range reaches outside the snapshot's prefix. Give the scan that prefix, or open a wider snapshot.";
  throw new NodeError('INVALID_ARGUMENT', message);
};

// Size limits and entry kinds.
import { compareKeys, prefixEnd } from './bytes.js';
import { LsmError } from './errors.js';

/** Longest key in bytes. */
export const KEY_BYTES_MAX = 65_535;
/** Longest value in bytes. */
export const VALUE_BYTES_MAX = 64 * 1024 * 1024;
/** Largest batch: sum of its keys and values in bytes. */
export const BATCH_BYTES_MAX = 512 * 1024 * 1024;
/** Most operations in a batch. */
export const BATCH_OPERATIONS_MAX = 4_000_000;
/** Largest WAL record in bytes. */
export const LOG_RECORD_BYTES_MAX = 2 ** 30;
/** Levels of tables, L0 included. */
export const LEVELS = 7;

/** Entry kinds, as stored in tables and WAL records. */
export const KIND_PUT = 1;
export const KIND_TOMBSTONE = 2;
/** Not stored in tables. The key is the start of the range and the value its exclusive end (empty: unbounded). */
export const KIND_RANGE_TOMBSTONE = 3;

/**
 * Shortens the bounds of a range to the key size limit without changing which keys it contains. An empty `end` means
 * unbounded. Returns undefined if the range is empty.
 */
export const clampRange = (
  start: Uint8Array,
  end: Uint8Array,
): readonly [start: Uint8Array, end: Uint8Array] | undefined => {
  const fittedStart = fitted(start);
  const fittedEnd = fitted(end) ?? new Uint8Array(0);
  if (fittedStart === undefined) return undefined;
  return fittedEnd.length === 0 || compareKeys(fittedStart, fittedEnd) < 0 ? [fittedStart, fittedEnd] : undefined;
};

const fitted = (bound: Uint8Array): Uint8Array | undefined =>
  bound.length <= KEY_BYTES_MAX ? bound : prefixEnd(bound.subarray(0, KEY_BYTES_MAX));

/** Throws if a key or value exceeds its size limit. */
export const checkEntrySize = (keyBytes: number, valueBytes: number): void => {
  if (keyBytes > KEY_BYTES_MAX) {
    throw new LsmError('LSM_KEY_TOO_LARGE', `The key has ${keyBytes} bytes; the limit is ${KEY_BYTES_MAX}.`);
  }
  if (valueBytes > VALUE_BYTES_MAX) {
    throw new LsmError('LSM_VALUE_TOO_LARGE', `The value has ${valueBytes} bytes; the limit is ${VALUE_BYTES_MAX}.`);
  }
};

/** @throws LsmError `LSM_BATCH_TOO_LARGE` */
export const checkBatchSize = (count: number, bytes: number): void => {
  if (count <= BATCH_OPERATIONS_MAX && bytes <= BATCH_BYTES_MAX) return;
  throw new LsmError(
    'LSM_BATCH_TOO_LARGE',
    `The batch has ${count} operations and ${bytes} bytes; the limits are ` +
      `${BATCH_OPERATIONS_MAX} and ${BATCH_BYTES_MAX}.`,
  );
};

/** The deepest level. */
export const LAST_LEVEL = LEVELS - 1;

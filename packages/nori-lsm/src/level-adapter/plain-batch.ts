// The fast path for batches without hooks, listeners, sublevels or per-operation encodings. abstract-level would clone
// each operation twice to support those.

import type { BatchOperation } from '../base/write-types.js';
import { keyOf, type Stored, storedValueOf } from './encoding.js';
import { checkWrite } from './guarded-level.js';

/** The part of an abstract-level encoding that is used here. */
interface Encoder {
  encode(data: unknown): Stored;
}

/** An operation before validation. */
interface GivenOperation {
  readonly type: unknown;
  readonly key: unknown;
  readonly value?: unknown;
  readonly ttlMs?: number;
}

const OTHERS = ['sublevel', 'keyEncoding', 'valueEncoding'] as const;

/** True if the options name no sublevel or encoding. */
export const arePlainOptions = (options: object): boolean => !OTHERS.some((name) => name in options);

/** Converts the operations. Returns undefined if any is invalid or not plain; abstract-level then handles the batch. */
export const plainBatch = (
  operations: readonly unknown[],
  keyEncoding: Encoder,
  valueEncoding: Encoder,
): BatchOperation[] | undefined => {
  const batch: BatchOperation[] = [];
  for (const given of operations) {
    if (typeof given !== 'object' || given === null || !arePlainOptions(given)) return undefined;
    checkWrite(given);
    const { type, key, value, ttlMs } = given as GivenOperation;
    if (key === null || key === undefined) return undefined;
    if (type === 'put') {
      if (value === null || value === undefined) return undefined;
      batch.push(putOf(keyEncoding.encode(key), valueEncoding.encode(value), ttlMs));
    } else if (type === 'del') batch.push(deletionOf(keyEncoding.encode(key)));
    else return undefined;
  }
  return batch;
};

/** Builds a put from known fields only, so that a caller's extra fields are not read as nori-lsm options. */
export const putOf = (key: Stored, value: Stored, ttlMs: number | undefined): BatchOperation => {
  const put = { type: 'put', key: keyOf(key), value: storedValueOf(value) } as const;
  return ttlMs === undefined ? put : { ...put, ttlMs };
};

/** Builds a delete; see {@link putOf}. */
export const deletionOf = (key: Stored): BatchOperation => ({ type: 'delete', key: keyOf(key) });

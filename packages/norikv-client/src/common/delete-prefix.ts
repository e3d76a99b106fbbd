// Deletes the keys of a scan in batches of ordinary deletes. Each is deduplicated, so retries keep the count exact.
import { LIMITS } from 'norikv-protocol';
import { checkFlag } from './checks.js';
import { invalidArgument, NoriError } from './errors.js';
import type { Bytes, DeleteResult, ScanKey } from './types.js';

interface PendingLimits {
  readonly pendingOperationsMax: number;
  readonly pendingBytesMax: number;
}

/** The size of a batch: up to `max`, but leaving half of the client's pending limits to its other callers. */
export const deleteBatchSize = (max: number, { pendingOperationsMax, pendingBytesMax }: PendingLimits): number =>
  Math.max(1, Math.floor(Math.min(max, pendingOperationsMax / 2, pendingBytesMax / LIMITS.keyBytesMax / 2)));

/** An unset variable must not empty the store. @throws NoriError `INVALID_ARGUMENT` */
export const checkDeletePrefix = (prefix: Bytes, all: boolean | undefined): void => {
  if (checkFlag('all', all) || prefix.length > 0) return;
  throw invalidArgument("The prefix is empty. To delete all keys, use deletePrefix('', { all: true })");
};

/**
 * Returns the number of keys that existed. A batch settles before the next one starts: a Raft group keeps only 1,024
 * outcomes per client, so later deletes could otherwise evict the outcome of one that is being retried.
 *
 * @throws NoriError with `details.deleted`, once no delete is in flight
 */
export const deleteKeys = async (
  keys: AsyncIterable<ScanKey>,
  deleteKey: (key: Uint8Array) => Promise<DeleteResult>,
  batchSize: number,
  signal: AbortSignal | undefined,
): Promise<number> => {
  let deleted = 0;
  const batch: Uint8Array[] = [];
  const flush = async (): Promise<void> => {
    const errors: NoriError[] = [];
    for (const result of await Promise.allSettled(batch.splice(0).map((key) => deleteKey(key)))) {
      if (result.status === 'rejected') errors.push(result.reason);
      else if (result.value.deleted) deleted++;
    }
    if (errors.length > 0) throw errors.find(({ code }) => code === 'OUTCOME_UNKNOWN') ?? errors[0];
  };
  try {
    for await (const { key } of keys) if (batch.push(key) === batchSize) await flush();
    await flush();
    return deleted;
  } catch (cause) {
    const { code, message, details } = cause as NoriError;
    const count = `${code === 'OUTCOME_UNKNOWN' ? 'at least ' : ''}${deleted} ${deleted === 1 ? 'key' : 'keys'}`;
    const text = `deletePrefix stopped after deleting ${count}: ${message}`;
    throw new NoriError(signal?.aborted ? 'CANCELLED' : code, text, { ...details, deleted }, { cause });
  }
};

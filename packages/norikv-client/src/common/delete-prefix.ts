// Deletes the keys of a scan in batches of ordinary deletes. Each is deduplicated, so retries keep the count exact.
import { NOT_FOR_DELETE } from 'nori-observe/option-names';
import { LIMITS } from 'norikv-protocol';
import { checkFlag } from './checks.js';
import { detailsOf, invalidArgument, NoriError } from './errors.js';
import type { Bytes, DeleteResult, KeyRange, ScanKey } from './types.js';

export interface PendingLimits {
  readonly pendingOperationsMax: number;
  readonly pendingBytesMax: number;
}

const BATCH_KEYS = 256;
/** A Raft group keeps 1,024 outcomes per client for retries, and other callers need some. */
const IN_FLIGHT_MAX = 3 * BATCH_KEYS;

/** The deletes of one call leave half of the client's pending limits to its other callers. */
export const deletesInFlightMax = ({ pendingOperationsMax, pendingBytesMax }: PendingLimits): number =>
  Math.max(1, Math.floor(Math.min(IN_FLIGHT_MAX, pendingOperationsMax / 2, pendingBytesMax / LIMITS.keyBytesMax / 2)));

/** An unset variable must not empty the store. @throws NoriError `INVALID_ARGUMENT` */
export const checkDeletePrefix = (prefix: Bytes, all: boolean | undefined): void => {
  if (checkFlag('all', all) || prefix.length > 0) return;
  throw invalidArgument("The prefix is empty. To delete all keys, use deletePrefix('', { all: true })");
};

/** An unset variable must not widen the range. @throws NoriError `INVALID_ARGUMENT` */
export const checkDeleteRange = (range: KeyRange): void => {
  const problem = (range as { readonly [NOT_FOR_DELETE]?: string })[NOT_FOR_DELETE];
  if (problem !== undefined) throw invalidArgument(problem);
  const given = (['prefix', 'gte', 'gt', 'lte', 'lt'] as const).filter((name) => name in range);
  const unset = given.find((name) => range[name] === undefined || range[name]?.length === 0);
  if (unset) throw invalidArgument(`${unset} is undefined or empty, so nothing was deleted. For an open end, omit it`);
  if (!(range.prefix ?? ((range.gte ?? range.gt) && (range.lte ?? range.lt))))
    throw invalidArgument('deleteRange needs a prefix or both bounds. For all keys, use deletePrefix');
};

/**
 * Returns the number of keys that existed. Batches overlap, but none starts more than `inFlightMax` keys after the
 * oldest unsettled one: later deletes could otherwise evict the outcome of one that is being retried.
 *
 * @throws NoriError with `details.deleted`, once no delete is in flight
 */
export const deleteKeys = async (
  method: string,
  keys: AsyncIterable<ScanKey>,
  deleteKey: (key: Uint8Array) => Promise<DeleteResult>,
  inFlightMax: number,
  signal: AbortSignal | undefined,
): Promise<number> => {
  const batchSize = Math.min(BATCH_KEYS, inFlightMax);
  const batch: Uint8Array[] = [];
  const inFlight: Promise<void>[] = [];
  const errors: NoriError[] = [];
  let deleted = 0;
  const send = async (): Promise<void> => {
    for (const result of await Promise.allSettled(batch.splice(0).map((key) => deleteKey(key)))) {
      if (result.status === 'rejected') errors.push(result.reason);
      else if (result.value.deleted) deleted++;
    }
  };
  const fail = (error: NoriError): void => void errors.push(error);
  try {
    for await (const { key } of keys) {
      if (errors.length > 0) break;
      if (batch.push(key) < batchSize) continue;
      inFlight.push(send().catch(fail));
      if ((inFlight.length + 1) * batchSize > inFlightMax) await inFlight.shift();
      if (errors.length > 0) break;
    }
    if (errors.length === 0) await send();
  } catch (error) {
    fail(error as NoriError);
  }
  await Promise.all(inFlight);
  const cause = errors.find(({ code }) => code === 'OUTCOME_UNKNOWN') ?? errors[0];
  if (cause === undefined) return deleted;
  const { code, message } = cause;
  const count = `${code === 'OUTCOME_UNKNOWN' ? 'at least ' : ''}${deleted} ${deleted === 1 ? 'key' : 'keys'}`;
  const text = `${method} stopped after deleting ${count}: ${message}`;
  throw new NoriError(signal?.aborted ? 'CANCELLED' : code, text, { ...detailsOf(cause), deleted }, { cause });
};

// The read-modify-write loop behind `update` and `updateJson`.
import { AbortRegistry } from './abort-registry.js';
import { checkSignal, checkTimeout, toExpiresAt, toKeepTtl, toMaxAttempts, toTtl, toTxnConsistency } from './checks.js';
import type { ClientScope } from './client-scope.js';
import { invalidArgument, NoriError } from './errors.js';
import { backoffMs } from './retry.js';
import { unpooledRows } from './rows.js';
import type {
  ActionUpdater,
  Bytes,
  DeleteOptions,
  GetOptions,
  GetResult,
  PutOptions,
  PutResult,
  ResultBytes,
  UpdateAction,
  UpdateOptions,
} from './types.js';
import { decodeValue, encodeJson, keyDetail } from './values.js';

const BACKOFF_MIN_MS = 4;
const BACKOFF_MAX_MS = 100;

/** Return it from the function of `update` or `updateJson` to delete the key. */
export const DELETE = Symbol.for('norikv.delete') as UpdateAction;
/** Return it from the function of `update` or `updateJson` to write nothing. */
export const KEEP = Symbol.for('norikv.keep') as UpdateAction;

type Updater = ActionUpdater<GetResult, Bytes>;

const aborts = new AbortRegistry<() => void>((abort) => abort());

/** The operations that the loop needs from a client. */
export interface UpdateHost {
  get(key: Uint8Array, options: GetOptions): Promise<GetResult | undefined>;
  put(key: Uint8Array, value: Uint8Array, options: PutOptions): Promise<PutResult>;
  delete(key: Uint8Array, options: DeleteOptions): Promise<unknown>;
}

/**
 * Reads the key, calls `updater`, and writes its result on the condition that the key is unchanged or still absent.
 * Only a failed condition starts another round, so the update is applied at most once. One deadline covers all rounds,
 * including the time spent in `updater`.
 */
export const runUpdate = async (
  { clock, guard, timeoutMs: defaultTimeoutMs }: ClientScope,
  host: UpdateHost,
  givenKey: Bytes,
  updater: Updater,
  { ttlMs, expiresAtMs, keepTtl, maxAttempts, consistency, timeoutMs = defaultTimeoutMs, signal }: UpdateOptions,
): Promise<GetResult | undefined> => {
  const { key } = unpooledRows.getRow(givenKey);
  if (typeof updater !== 'function') throw invalidArgument('update takes a function: update(key, (entry) => value)');
  toTtl(ttlMs ?? undefined);
  toExpiresAt({ expiresAtMs, ttlMs, keepTtl });
  const keepsTtl = toKeepTtl(keepTtl ?? (ttlMs === undefined && expiresAtMs === undefined), ttlMs);
  toTxnConsistency(consistency);
  checkSignal(signal);
  const deadlineMs = clock.now() + checkTimeout(timeoutMs);
  const attemptsMax = toMaxAttempts(maxAttempts);
  let conflicts = 0;

  const timedOut = (): NoriError =>
    new NoriError(
      'DEADLINE_EXCEEDED',
      `The update was not applied within ${timeoutMs} ms; other writes changed the key ${conflicts} times`,
      keyDetail(key),
    );
  const timeLeft = (neededMs = 0): number => {
    const leftMs = Math.ceil(deadlineMs - clock.now());
    if (leftMs <= neededMs) throw timedOut();
    return Math.min(leftMs, timeoutMs);
  };
  /** Waits for `work` until the deadline or an abort. */
  const bounded = <T>(work: T | PromiseLike<T>): Promise<T> => {
    let release: () => void;
    return new Promise<T>((resolve, reject) => {
      const abort = (): void =>
        reject(new NoriError('CANCELLED', 'The update was cancelled and not applied', {}, { cause: signal?.reason }));
      const stopTimer = clock.after(Math.max(0, deadlineMs - clock.now()), () => reject(timedOut()));
      release = () => {
        stopTimer();
        if (signal !== undefined) aborts.remove(signal, abort);
      };
      if (signal?.aborted) abort();
      else if (signal !== undefined) aborts.add(signal, abort);
      Promise.resolve(work).then(resolve, reject);
    }).finally(() => release());
  };

  for (;;) {
    const entry = await host.get(key, { consistency, timeoutMs: timeLeft(), signal });
    // Copied first, because the function may modify the entry.
    const condition = entry === undefined ? { ifAbsent: true } : { ifVersion: { ...entry.version } };
    const result = await bounded(guard.run('update', () => updater(entry)));
    if (result === undefined) {
      throw invalidArgument(
        'The update function returned nothing, so nothing was written. Return the new value, KEEP or DELETE',
      );
    }
    if (result === KEEP || (result === DELETE && entry === undefined)) return entry;
    const value = result === DELETE ? undefined : unpooledRows.toValue(result as Bytes, key);
    const sentMs = clock.now();
    try {
      if (value === undefined) {
        await host.delete(key, { ifVersion: condition.ifVersion!, timeoutMs: timeLeft(), signal });
        return undefined;
      }
      // A touch keeps the version, so even a key that was read without an expiry may have one by now.
      const expiry = { ttlMs: ttlMs ?? undefined, expiresAtMs, keepTtl: keepsTtl && entry !== undefined };
      const { version } = await host.put(key, value, { ...condition, ...expiry, timeoutMs: timeLeft(), signal });
      return { value: value as ResultBytes, version };
    } catch (error) {
      const { code } = error as NoriError;
      if (code !== 'VERSION_MISMATCH' && code !== 'ALREADY_EXISTS') throw error;
    }
    if (++conflicts === attemptsMax) {
      const message = `The update was not applied in ${conflicts} attempts (maxAttempts): other writes changed the key`;
      throw new NoriError('CONFLICT', message, keyDetail(key));
    }
    // Every other round starts at once. A conflict is reported just after the winner's commit, which is the best moment
    // to read; a caller that always backed off would starve beside one that updates in a loop.
    const delayMs = conflicts % 2 === 1 ? 0 : backoffMs(conflicts / 2, BACKOFF_MIN_MS, BACKOFF_MAX_MS, clock.random);
    // A put that the deadline interrupts has an unknown outcome, so stop while the outcome is certain.
    timeLeft(delayMs + 2 * (clock.now() - sentMs));
    if (delayMs > 0) await bounded(new Promise<void>((resolve) => clock.after(delayMs, resolve)));
  }
};

/** Adapts the function of `updateJson`. Anything else is passed on for {@link runUpdate} to reject. */
export const jsonUpdater = <T>(key: Bytes, updater: ActionUpdater<T, T>): Updater => {
  if (typeof updater !== 'function') return updater;
  return async (entry) => {
    const current = entry && (decodeValue(key, entry.value, 'json') as T);
    const value = await updater(current);
    // The loop explains a missing result.
    if (value === KEEP || value === DELETE || value === undefined) return value as UpdateAction;
    return encodeJson(key, value);
  };
};

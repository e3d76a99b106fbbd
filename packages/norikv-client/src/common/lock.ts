import { checkInteger, checkSignal, checkTimeout, TIMEOUT_MAX_MS } from './checks.js';
import { NoriError } from './errors.js';
import { HeldLock, type Lease, LOST_AFTER, RENEW_AFTER, release, renew } from './held-lock.js';
import type { Lock, LockOptions } from './lock-types.js';
import { RECIPE_PROGRESS_MS, type RecipeClient } from './recipe-client.js';
import { backoffMs, isTransient } from './retry.js';
import { unpooledRows } from './rows.js';
import type { Bytes } from './types.js';
import { Wait } from './wait.js';

const TTL_MIN_MS = 1_000;
const TTL_DEFAULT_MS = 10_000;
/** The shortest time between two gets of a waiter. */
const POLL_MIN_MS = 100;
const RETRY_MAX_MS = 1_000;

/**
 * One call of `lock` or `tryLock`, following the protocol in docs/locks.md.
 *
 * 1. Claim the key with a transaction. If that took more than a third of the TTL, renew it.
 * 2. If the key exists, watch it until it is deleted, or until a get finds that it has expired. The holder's expiry
 *    only says when to get the key, because the local clock may be wrong.
 * 3. Repeat, also after a transient error.
 *
 * A wait that ends does not abort a claim in flight, which would leave its outcome unknown and block the lock for a
 * TTL. It releases that claim instead. Nothing renews a claim until the caller gets the lock.
 */
export class LockAcquisition {
  readonly #client: RecipeClient;
  readonly #key: Bytes;
  readonly #value: Uint8Array;
  readonly #ttlMs: number;
  readonly #wait: Wait;
  /** Aborts the watch and the gets. */
  readonly #ended = new AbortController();
  /** The claim that has not been handed to the caller. */
  #lease: Lease | undefined;
  #isWatching = false;
  /** What the watch has reported since the last claim was sent. */
  #isFree = false;
  #expiresAtMs = Number.POSITIVE_INFINITY;
  #failure: NoriError | undefined;

  /** @throws NoriError `INVALID_ARGUMENT` */
  constructor(client: RecipeClient, key: Bytes, { ttlMs = TTL_DEFAULT_MS, value = '' }: LockOptions) {
    const bytes = unpooledRows.toKey(key);
    this.#client = client;
    this.#key = typeof key === 'string' ? key : bytes;
    this.#value = unpooledRows.toValue(value);
    this.#ttlMs = checkInteger('ttlMs', ttlMs, TTL_MIN_MS, TIMEOUT_MAX_MS);
    this.#wait = new Wait(client.scope.clock);
  }

  lock({ timeoutMs, signal }: LockOptions): Promise<Lock> {
    return this.#bounded(timeoutMs, signal, async () => {
      for (let failures = 0; ; ) {
        try {
          const lock = await this.#attempt();
          if (lock !== undefined) return lock;
          failures = 0;
          this.#failure = undefined;
          await this.#untilFree();
        } catch (error) {
          const { code } = error as NoriError;
          if (this.#wait.error !== undefined) throw this.#wait.error;
          if (!isTransient(code) && code !== 'OUTCOME_UNKNOWN') throw error;
          this.#failure = error as NoriError;
          await this.#wait.sleep(backoffMs(++failures, POLL_MIN_MS, RETRY_MAX_MS, this.#client.scope.clock.random));
        }
      }
    });
  }

  tryLock({ timeoutMs = this.#client.scope.timeoutMs, signal }: LockOptions): Promise<Lock | undefined> {
    return this.#bounded(timeoutMs, signal, () => this.#attempt());
  }

  /** Runs `task` until the deadline, an abort or the end of the client, and then cleans up. */
  async #bounded<T>(
    timeoutMs: number | undefined,
    signal: AbortSignal | undefined,
    task: () => Promise<T>,
  ): Promise<T> {
    const { scope } = this.#client;
    if (timeoutMs !== undefined) checkTimeout(timeoutMs);
    const leave = scope.join('wait for the lock', checkSignal(signal), (error) => this.#wait.stop(error));
    const timeOut = (): void => {
      const why = this.#failure?.message ?? (this.#isWatching ? 'it is held' : 'no response');
      this.#wait.stop(new NoriError('DEADLINE_EXCEEDED', `The lock was not acquired within ${timeoutMs} ms: ${why}`));
    };
    const stopTimer = timeoutMs === undefined ? undefined : scope.clock.after(timeoutMs, timeOut);
    try {
      return await task();
    } finally {
      stopTimer?.();
      leave();
      this.#ended.abort();
      this.#abandon();
    }
  }

  /** Returns undefined if another holder has the lock. */
  async #attempt(): Promise<Lock | undefined> {
    const { clock } = this.#client.scope;
    const isOlder = ({ sentMs }: Lease, part: number): boolean => clock.now() - sentMs > this.#ttlMs * part;
    this.#isFree = false;
    if (this.#lease === undefined) await this.#wait.for(this.#claim());
    // The margin is for the first renewal. On a slow link, one renewal here is enough if the lease has not ended.
    for (let part = RENEW_AFTER; this.#lease !== undefined && isOlder(this.#lease, part); part = LOST_AFTER) {
      this.#lease = await this.#wait.for(renew(this.#client, this.#lease, this.#ended.signal));
    }
    if (this.#wait.error !== undefined) throw this.#wait.error;
    const lease = this.#lease;
    this.#lease = undefined;
    // The compiler cannot see that the computed method is `Symbol.asyncDispose`.
    return lease && (new HeldLock(this.#client, lease) as unknown as Lock);
  }

  async #claim(): Promise<void> {
    const [key, value, ttlMs] = [this.#key, this.#value, this.#ttlMs];
    const sentMs = this.#client.scope.clock.now();
    const txn = { checks: [{ key, absent: true }], writes: [{ type: 'put', key, value, ttlMs }] } as const;
    const result = await this.#client.txn(txn, {});
    if (result.ok) this.#lease = { key, token: result.writes[0]!.version, ttlMs, sentMs };
    if (this.#ended.signal.aborted) this.#abandon();
  }

  /** Releases a claim that the caller will not get. If that fails, the claim expires. */
  #abandon(): void {
    if (this.#lease !== undefined) release(this.#client, this.#lease).catch(() => {});
    this.#lease = undefined;
  }

  async #untilFree(): Promise<void> {
    const { clock } = this.#client.scope;
    if (!this.#isWatching) this.#watch().catch((error: NoriError) => this.#wait.stop(error));
    for (let polledMs = clock.now(); !this.#isFree; ) {
      const sinceMs = clock.now() - polledMs;
      const hintMs = this.#expiresAtMs - clock.wallNow();
      const delayMs = Math.min(Math.max(hintMs, POLL_MIN_MS - sinceMs), this.#ttlMs - sinceMs);
      if (delayMs > 0) {
        await this.#wait.sleep(Math.ceil(delayMs));
        continue;
      }
      const entry = await this.#wait.for(this.#client.get(this.#key, { signal: this.#ended.signal }));
      if (entry === undefined) return;
      this.#expiresAtMs = entry.expiresAtMs ?? Number.POSITIVE_INFINITY;
      polledMs = clock.now();
    }
  }

  /** Starts with the key's state, so it cannot miss a release that follows the failed claim. */
  async #watch(): Promise<void> {
    this.#isWatching = true;
    const options = {
      key: this.#key,
      initial: true,
      progressIntervalMs: RECIPE_PROGRESS_MS,
      signal: this.#ended.signal,
    };
    let isAbsent = false;
    for await (const { changes, cursor, reset } of this.#client.watch(options, { reloads: true, isPatient: true })) {
      const last = changes.at(-1);
      if (reset) isAbsent = true;
      if (last !== undefined) {
        isAbsent = last.kind === 'delete';
        this.#isFree = false;
        this.#expiresAtMs = last.expiresAtMs ?? Number.POSITIVE_INFINITY;
      }
      // Until there is a cursor, the key may still arrive. Each absence causes one claim.
      if (isAbsent && cursor !== undefined) [this.#isFree, isAbsent] = [true, false];
      this.#wait.wake();
    }
  }
}

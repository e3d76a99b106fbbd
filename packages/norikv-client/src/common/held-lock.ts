import type { ClientScope } from './client-scope.js';
import { NoriError } from './errors.js';
import type { RecipeClient } from './recipe-client.js';
import { backoffMs } from './retry.js';
import type { Bytes, Version } from './types.js';

/** The parts of the TTL after which a lock is renewed, and after which its holder must assume that it is lost. */
export const RENEW_AFTER = 1 / 3;
export const LOST_AFTER = 0.9;
const RETRY_MIN_MS = 20;
const RETRY_MAX_MS = 250;

/** A lock's key with the version of one holder, and when the request that last set its TTL was sent. */
export interface Lease {
  readonly key: Bytes;
  readonly token: Version;
  readonly ttlMs: number;
  readonly sentMs: number;
}

/** Returns the renewed lease, or undefined if the key no longer has its token. */
export const renew = async (client: RecipeClient, lease: Lease, signal?: AbortSignal): Promise<Lease | undefined> => {
  const { key, token, ttlMs } = lease;
  const sentMs = client.scope.clock.now();
  const txn = { checks: [{ key, version: token }], writes: [{ type: 'touch', key, ttlMs }] } as const;
  return (await client.txn(txn, { signal })).ok ? { ...lease, sentMs } : undefined;
};

/** Deletes the key unless another holder has it. */
export const release = async (client: RecipeClient, { key, token }: Lease): Promise<void> => {
  try {
    await client.delete(key, { ifVersion: token });
  } catch (error) {
    if ((error as NoriError).code !== 'VERSION_MISMATCH') throw error;
  }
};

/**
 * A lock from its acquisition until it is released or lost.
 *
 * Invariants:
 *
 * - The lease counts from when a request was sent, so it ends before the key expires.
 * - The timer that ends the lease is independent of the renewals, so a renewal that hangs cannot delay it.
 * - A lost lock stays lost, even if a late renewal succeeds. It holds no timer.
 */
export class HeldLock {
  readonly token: Version;
  readonly check: { readonly key: Bytes; readonly version: Version };
  readonly #client: RecipeClient;
  readonly #scope: ClientScope;
  readonly #ended = new AbortController();
  readonly #leave: () => void;
  #lease: Lease;
  #stopLeaseTimer: (() => void) | undefined;
  #stopRenewalTimer: (() => void) | undefined;
  /** Why the latest renewal failed, until one succeeds. */
  #failure: unknown;
  #released: Promise<void> | undefined;

  /** @throws NoriError `CLIENT_CLOSED` */
  constructor(client: RecipeClient, lease: Lease) {
    this.#client = client;
    this.#scope = client.scope;
    this.#lease = lease;
    this.token = Object.freeze(lease.token);
    this.check = Object.freeze({ key: lease.key, version: lease.token });
    this.#leave = this.#scope.join('lock', undefined, (error) => this.#end(error));
    this.#schedule();
  }

  get signal(): AbortSignal {
    this.#endIfOverdue();
    return this.#ended.signal;
  }

  async release(): Promise<void> {
    if (this.#released !== undefined) return this.#released;
    const wasLost = this.signal.aborted;
    const deleted = this.#scope.isClosed ? Promise.resolve() : release(this.#client, this.#lease);
    this.#released = deleted.catch(() => {});
    // Synchronous, so the holder's work is aborted before the delete is sent.
    this.#end(new NoriError('CANCELLED', 'The lock was released'));
    // The outage that lost the lock probably fails the delete too, and the key is about to expire anyway.
    return wasLost ? this.#released : deleted;
  }

  /** The fallback is the symbol that compilers use for `await using` where the runtime has none. */
  [Symbol.asyncDispose ?? Symbol.for('Symbol.asyncDispose')](): Promise<void> {
    return this.release();
  }

  /** Milliseconds until this part of the TTL has passed. */
  #leftMs(part: number): number {
    return Math.ceil(this.#lease.sentMs + this.#lease.ttlMs * part - this.#scope.clock.now());
  }

  #schedule(): void {
    const { clock } = this.#scope;
    this.#stopLeaseTimer?.();
    this.#stopLeaseTimer = clock.after(Math.max(0, this.#leftMs(LOST_AFTER)), () => this.#lapse());
    this.#stopRenewalTimer = clock.after(Math.max(0, this.#leftMs(RENEW_AFTER)), () => void this.#renew(1));
  }

  async #renew(attempt: number): Promise<void> {
    if (this.signal.aborted) return;
    try {
      const lease = await renew(this.#client, this.#lease, this.signal);
      if (this.signal.aborted) return;
      if (lease === undefined) {
        this.#end(new NoriError('VERSION_MISMATCH', 'The lock was lost: its key has expired or was changed'));
        return;
      }
      this.#lease = lease;
      this.#failure = undefined;
      this.#schedule();
    } catch (error) {
      if (this.signal.aborted) return;
      this.#failure = error;
      const delayMs = backoffMs(attempt, RETRY_MIN_MS, RETRY_MAX_MS, this.#scope.clock.random);
      this.#stopRenewalTimer = this.#scope.clock.after(delayMs, () => void this.#renew(attempt + 1));
    }
  }

  #endIfOverdue(): void {
    if (!this.#ended.signal.aborted && this.#leftMs(LOST_AFTER) <= 0) this.#lapse();
  }

  #lapse(): void {
    const message = `The lock was lost: it was not renewed within ${Math.round(this.#lease.ttlMs * LOST_AFTER)} ms`;
    this.#end(new NoriError('DEADLINE_EXCEEDED', message, {}, { cause: this.#failure }));
  }

  #end(reason: NoriError): void {
    this.#stopLeaseTimer?.();
    this.#stopRenewalTimer?.();
    this.#leave();
    this.#ended.abort(reason);
  }
}

import type { ClientScope } from './client-scope.js';
import { NoriError } from './errors.js';
import { HELD_AFTER, type Lease, LOST_AFTER, RENEW_AFTER, release, renew } from './lock-lease.js';
import { untilLost } from './lock-watches.js';
import type { RecipeClient } from './recipe-client.js';
import { backoffMs } from './retry.js';
import type { Bytes, Version } from './types.js';
import { keyDetail } from './values.js';

const RETRY_MIN_MS = 20;
const RETRY_MAX_MS = 250;
/** How often the clocks are read, because timers stop during a suspend. A lock that is held for less needs no watch. */
const TICK_MS = 250;

/** Calls `refresh` before each read of the signal's state, so that the state is right before any timer has run. */
const refreshOnRead = (signal: AbortSignal, refresh: () => void): void => {
  for (const name of ['aborted', 'reason', 'throwIfAborted']) {
    // Older Cloudflare Workers have these on the instance.
    if (Object.hasOwn(signal, name)) continue;
    const get = (): unknown => {
      refresh();
      return Reflect.get(Object.getPrototypeOf(signal), name, signal);
    };
    Reflect.defineProperty(signal, name, { get, configurable: true });
  }
};

/**
 * A lock from its acquisition until it is released or lost.
 *
 * The holder must stop before the cluster gives the lock to another, even if it can no longer reach the cluster.
 * Counting the TTL from a response would be too late. For example, a renewal with a TTL of 10 s is applied at once, but
 * its response takes 4 s. The key expires 6 s after that response, not 10.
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
  #isRenewing = false;
  #isWatching = false;
  #isEnded = false;
  #stopTimer: (() => void) | undefined;
  #stopRetryTimer: (() => void) | undefined;
  #releaseTime: (() => void) | undefined;
  /** Why the latest renewal failed, until one succeeds. */
  #failure: unknown;
  #released: Promise<void> | undefined;

  /** @throws NoriError `CLIENT_CLOSED` */
  constructor(client: RecipeClient, lease: Lease, key: Bytes) {
    this.#client = client;
    this.#scope = client.scope;
    this.#lease = lease;
    this.token = Object.freeze(lease.token);
    this.check = Object.freeze({ key, version: lease.token });
    this.#leave = this.#scope.join('lock', undefined, (error) => this.#end(error));
    refreshOnRead(this.#ended.signal, () => this.#endIfOverdue());
    this.#holdTime();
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
    return Math.ceil(this.#lease.ttlMs * part - this.#lease.ageMs());
  }

  /** A node in this process is blocked whenever the holder is, so it must not expire the key meanwhile. */
  #holdTime(): void {
    const { sinceMs, ttlMs } = this.#lease;
    const releaseEarlier = this.#releaseTime;
    this.#releaseTime = this.#scope.clock.timeHolds?.add(sinceMs + Math.floor(ttlMs * HELD_AFTER));
    releaseEarlier?.();
  }

  #schedule(): void {
    const delayMs = Math.min(TICK_MS, this.#leftMs(this.#isRenewing ? LOST_AFTER : RENEW_AFTER));
    this.#stopTimer?.();
    this.#stopTimer = this.#scope.clock.after(Math.max(0, delayMs), () => this.#tick());
  }

  #tick(): void {
    if (this.signal.aborted) return;
    const isDue = !this.#isRenewing && this.#leftMs(RENEW_AFTER) <= 0;
    this.#isRenewing ||= isDue;
    this.#schedule();
    if (isDue) void this.#renew(1);
    if (this.#isWatching || this.#isEnded) return;
    this.#isWatching = true;
    this.#client.locks.transport.prepare?.();
    untilLost(this.#client, this.#lease, this.#ended.signal).then(
      () => this.#loseKey(),
      () => {},
    );
  }

  async #renew(attempt: number): Promise<void> {
    if (this.signal.aborted) return;
    try {
      const lease = await renew(this.#client, this.#lease, this.signal);
      if (this.signal.aborted) return;
      if (lease === undefined) {
        this.#loseKey();
        return;
      }
      this.#lease = lease;
      this.#failure = undefined;
      this.#isRenewing = false;
      this.#holdTime();
      this.#schedule();
    } catch (error) {
      if (this.signal.aborted) return;
      this.#failure = error;
      this.#releaseTime?.();
      const delayMs = backoffMs(attempt, RETRY_MIN_MS, RETRY_MAX_MS, this.#scope.clock.random);
      this.#stopRetryTimer = this.#scope.clock.after(delayMs, () => void this.#renew(attempt + 1));
    }
  }

  #endIfOverdue(): void {
    if (!this.#isEnded && this.#leftMs(LOST_AFTER) <= 0) this.#lapse();
  }

  #loseKey(): void {
    this.#end(
      new NoriError(
        'VERSION_MISMATCH',
        'The lock was lost: its key has expired or was changed',
        keyDetail(this.check.key),
      ),
    );
  }

  #lapse(): void {
    const message = `The lock was lost: it was not renewed within ${Math.round(this.#lease.ttlMs * LOST_AFTER)} ms`;
    this.#end(new NoriError('DEADLINE_EXCEEDED', message, keyDetail(this.check.key), { cause: this.#failure }));
  }

  #end(reason: NoriError): void {
    this.#isEnded = true;
    this.#stopTimer?.();
    this.#stopRetryTimer?.();
    this.#releaseTime?.();
    this.#leave();
    // The listeners are no part of a transaction's function that has released the lock or read its signal.
    this.#scope.guard.outside(() => this.#ended.abort(reason));
  }
}

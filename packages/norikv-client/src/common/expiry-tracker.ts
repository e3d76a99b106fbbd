import { RECIPE_PROGRESS_MS, type RecipeClient } from './recipe-client.js';
import { backoffMs } from './retry.js';
import type { GetResult } from './types.js';

/** The gets in flight. */
const GETS_MAX = 16;
/** The shortest time between two sweeps, and the longest between two that find nothing although a key is due. */
const SWEEP_MIN_MS = 100;
const RETRY_MAX_MS = 1_000;
/** The longest time between two sweeps. It bounds the delay that a slow local clock causes. */
const SWEEP_MAX_MS = 5_000;
/** The time that the watch gets to deliver a deletion. After that much silence, the map is stale. */
const DELETION_WAIT_MS = 4 * RECIPE_PROGRESS_MS;

/** Each change of a key replaces its record, which tells a get that its result is outdated. */
interface Expiry {
  readonly key: string;
  atMs: number;
  /** When a get first found the key absent although it was not due, in monotonic milliseconds. */
  absentSinceMs?: number;
}

const byTime = (a: Expiry, b: Expiry): number => a.atMs - b.atMs;

/**
 * Finds the keys of a live map that have expired. One timer starts a sweep, which gets keys in the order of their
 * expiry until it finds one that still exists. A key counts as expired only if a get says so, and the local clock only
 * schedules the sweeps. A clock that is behind delays an expiry by up to ten seconds, and one that is ahead costs a
 * few gets per second.
 */
export class ExpiryTracker {
  readonly #client: RecipeClient;
  readonly #onExpired: (key: string) => void;
  readonly #expiries = new Map<string, Expiry>();
  readonly #closed = new AbortController();
  #stopTimer: (() => void) | undefined;
  /** In monotonic milliseconds: when the timer fires, and the earliest start of the next sweep. */
  #dueMs = Number.POSITIVE_INFINITY;
  #notBeforeMs = Number.NEGATIVE_INFINITY;
  #isSweeping = false;
  /** Consecutive sweeps that found a due key still present. */
  #misses = 0;

  constructor(client: RecipeClient, onExpired: (key: string) => void) {
    this.#client = client;
    this.#onExpired = onExpired;
  }

  /** Records a change of the key. `expiresAtMs` is undefined if it no longer exists or does not expire. */
  set(key: string, expiresAtMs: number | undefined): void {
    if (expiresAtMs === undefined) {
      this.#expiries.delete(key);
      return;
    }
    this.#expiries.set(key, { key, atMs: expiresAtMs });
    this.#schedule(expiresAtMs);
  }

  clear(): void {
    this.#expiries.clear();
  }

  close(): void {
    this.clear();
    this.#stopTimer?.();
    this.#closed.abort();
  }

  #schedule(expiresAtMs: number): void {
    if (this.#isSweeping) return;
    const { clock } = this.#client.scope;
    const nowMs = clock.now();
    const delayMs = Math.max(Math.min(expiresAtMs - clock.wallNow(), SWEEP_MAX_MS), this.#notBeforeMs - nowMs, 0);
    // The margin keeps rounding from restarting the timer.
    if (nowMs + delayMs + 1 >= this.#dueMs) return;
    this.#dueMs = nowMs + delayMs;
    this.#stopTimer?.();
    this.#stopTimer = clock.after(Math.ceil(delayMs), () => void this.#sweep());
  }

  async #sweep(): Promise<void> {
    const { clock } = this.#client.scope;
    this.#isSweeping = true;
    const wallMs = clock.wallNow();
    const due = [...this.#expiries.values()].filter(({ atMs }) => atMs <= wallMs).sort(byTime);
    const isEarly = await this.#confirm(due);
    if (!isEarly) await this.#probe(wallMs);
    this.#misses = isEarly ? this.#misses + 1 : 0;
    const pauseMs = Math.max(SWEEP_MIN_MS, backoffMs(this.#misses, SWEEP_MIN_MS, RETRY_MAX_MS, clock.random));
    this.#notBeforeMs = clock.now() + pauseMs;
    this.#dueMs = Number.POSITIVE_INFINITY;
    this.#isSweeping = false;
    const next = this.#earliest(Number.NEGATIVE_INFINITY);
    if (next !== undefined) this.#schedule(next.atMs);
  }

  /**
   * Gets the first key that is not due. If it is gone, it has probably been deleted, and dropping it ahead of the watch
   * would show a part of a transaction. If the watch reports nothing, the local clock is behind, and others may be gone
   * too.
   */
  async #probe(wallMs: number): Promise<void> {
    const next = this.#earliest(wallMs);
    if (next === undefined) return;
    const { clock } = this.#client.scope;
    if (next.absentSinceMs === undefined) {
      if ((await this.#get(next)) === undefined) next.absentSinceMs = clock.now();
      return;
    }
    if (clock.now() - next.absentSinceMs < DELETION_WAIT_MS || (await this.#check(next)) !== 'absent') return;
    await this.#confirm([...this.#expiries.values()].filter(({ atMs }) => atMs > wallMs).sort(byTime));
  }

  #earliest(afterMs: number): Expiry | undefined {
    let earliest: Expiry | undefined;
    for (const expiry of this.#expiries.values()) {
      if (expiry.atMs > afterMs && (earliest === undefined || expiry.atMs < earliest.atMs)) earliest = expiry;
    }
    return earliest;
  }

  /** Gets the keys in order, until one has not expired yet. Returns whether that happened or a get failed. */
  async #confirm(sorted: readonly Expiry[]): Promise<boolean> {
    let [at, isEarly, hasFailed] = [0, false, false];
    const work = async (): Promise<void> => {
      while (at < sorted.length && !isEarly) {
        const outcome = await this.#check(sorted[at++]!);
        if (outcome === 'present') isEarly = true;
        // The keys of other Raft groups may still be readable.
        else if (outcome === 'failed') hasFailed = true;
      }
    };
    await Promise.all(Array.from({ length: Math.min(GETS_MAX, sorted.length) }, work));
    return isEarly || hasFailed;
  }

  #get({ key }: Expiry): Promise<GetResult | undefined | 'failed'> {
    return this.#client.get(key, { signal: this.#closed.signal }).catch(() => 'failed' as const);
  }

  async #check(expiry: Expiry): Promise<'absent' | 'present' | 'changed' | 'failed'> {
    const { key } = expiry;
    const isCurrent = (): boolean => this.#expiries.get(key) === expiry;
    if (!isCurrent()) return 'changed';
    const entry = await this.#get(expiry);
    if (entry === 'failed') return entry;
    if (!isCurrent()) return 'changed';
    if (entry?.expiresAtMs === expiry.atMs) return 'present';
    // If the key has changed, the watch has yet to deliver that. Only the schedule follows the get.
    if (entry?.expiresAtMs !== undefined) expiry.atMs = entry.expiresAtMs;
    else this.#expiries.delete(key);
    if (entry !== undefined) return 'changed';
    this.#onExpired(key);
    return 'absent';
  }
}

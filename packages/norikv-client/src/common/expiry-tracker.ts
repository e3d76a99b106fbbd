import type { RecipeClient } from './recipe-client.js';
import { backoffMs } from './retry.js';
import type { GetResult } from './types.js';

/** The gets in flight. */
const GETS_MAX = 16;
/** The shortest time between two sweeps, and the longest between two that find nothing although a key is due. */
const SWEEP_MIN_MS = 100;
const RETRY_MAX_MS = 1_000;
/** The longest time between two sweeps. It bounds the delay that a slow local clock causes. */
const SWEEP_MAX_MS = 5_000;
/** The shortest time after a sweep that has found absent keys, because each such sweep opens a stream. */
const CATCH_UP_MIN_MS = 500;
/** A sweep that has keys to confirm or to drop for longer than this makes the map stale. */
const LATE_MS = 1_000;

/** A live map, as its tracker sees it. */
export interface TrackedMap {
  /** Resolves when the map has all changes that were applied before this call. */
  catchUp(): Promise<void>;
  /** Drops the keys, and records whether the map may still have others that have expired. */
  update(expired: readonly string[], isLate: boolean): void;
}

/** Each change of a key replaces its record, which tells a get that its result is outdated. */
interface Expiry {
  readonly key: string;
  atMs: number;
}

const byTime = (a: Expiry, b: Expiry): number => a.atMs - b.atMs;

/**
 * Finds the expired keys of a live map whose cluster has no expiry events. One timer starts a sweep:
 *
 * 1. Get keys in the order of their expiry, until one still exists.
 * 2. Let the map catch up. An absent key may have been deleted, and dropping it ahead of the watch would show a part of
 *    a transaction.
 * 3. Drop the absent keys that the watch has not changed.
 *
 * The local clock only schedules the sweeps. A clock that is behind delays an expiry by up to five seconds, and one
 * that is ahead costs a few gets per second.
 */
export class ExpiryTracker {
  readonly #client: RecipeClient;
  readonly #map: TrackedMap;
  readonly #expiries = new Map<string, Expiry>();
  readonly #closed = new AbortController();
  /** What the current sweep has found absent. */
  readonly #absent: Expiry[] = [];
  #stopLateTimer: (() => void) | undefined;
  #stopTimer: (() => void) | undefined;
  /** In monotonic milliseconds: when the timer fires, and the earliest start of the next sweep. */
  #dueMs = Number.POSITIVE_INFINITY;
  #notBeforeMs = Number.NEGATIVE_INFINITY;
  #isSweeping = false;
  /** Consecutive sweeps that found a due key still present. */
  #misses = 0;

  constructor(client: RecipeClient, map: TrackedMap) {
    this.#client = client;
    this.#map = map;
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
    this.#stopLateTimer?.();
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
    if (due.length > 0) this.#startLateTimer();
    const outcome = await this.#confirm(due);
    if (outcome === 'done') await this.#probe(wallMs);
    const absent = this.#absent.splice(0).filter(this.#isCurrent);
    if (absent.length > 0) await this.#map.catchUp();
    this.#stopLateTimer?.();
    this.#stopLateTimer = undefined;
    if (this.#closed.signal.aborted) return;
    const expired = absent.filter(this.#isCurrent).map(({ key }) => key);
    for (const key of expired) this.#expiries.delete(key);
    this.#map.update(expired, outcome === 'failed' && this.#expiries.size > 0);
    this.#misses = outcome === 'done' ? 0 : this.#misses + 1;
    const retryMs = backoffMs(this.#misses, SWEEP_MIN_MS, RETRY_MAX_MS, clock.random);
    this.#notBeforeMs = clock.now() + Math.max(absent.length > 0 ? CATCH_UP_MIN_MS : SWEEP_MIN_MS, retryMs);
    this.#dueMs = Number.POSITIVE_INFINITY;
    this.#isSweeping = false;
    const next = this.#earliest(Number.NEGATIVE_INFINITY);
    if (next !== undefined) this.#schedule(next.atMs);
  }

  #startLateTimer(): void {
    this.#stopLateTimer ??= this.#client.scope.clock.after(LATE_MS, () => this.#map.update([], true));
  }

  readonly #isCurrent = (expiry: Expiry): boolean => this.#expiries.get(expiry.key) === expiry;

  /** Gets the first key that is not due. If it is gone, the local clock may be behind, and others may be gone too. */
  async #probe(wallMs: number): Promise<void> {
    const next = this.#earliest(wallMs);
    if (next === undefined || (await this.#get(next)) !== undefined || !this.#isCurrent(next)) return;
    this.#startLateTimer();
    await this.#confirm([...this.#expiries.values()].filter(({ atMs }) => atMs > wallMs).sort(byTime));
  }

  #earliest(afterMs: number): Expiry | undefined {
    let earliest: Expiry | undefined;
    for (const expiry of this.#expiries.values()) {
      if (expiry.atMs > afterMs && (earliest === undefined || expiry.atMs < earliest.atMs)) earliest = expiry;
    }
    return earliest;
  }

  /** Gets the keys in order, until one has not expired yet. */
  async #confirm(sorted: readonly Expiry[]): Promise<'done' | 'early' | 'failed'> {
    let at = 0;
    let isEarly = false;
    let hasFailed = false;
    const work = async (): Promise<void> => {
      while (at < sorted.length && !isEarly) {
        const outcome = await this.#check(sorted[at++]!);
        if (outcome === 'present') isEarly = true;
        // The keys of other Raft groups may still be readable.
        else if (outcome === 'failed') hasFailed = true;
      }
    };
    await Promise.all(Array.from({ length: Math.min(GETS_MAX, sorted.length) }, work));
    return hasFailed ? 'failed' : isEarly ? 'early' : 'done';
  }

  #get({ key }: Expiry): Promise<GetResult | undefined | 'failed'> {
    return this.#client.get(key, { signal: this.#closed.signal }).catch(() => 'failed' as const);
  }

  async #check(expiry: Expiry): Promise<'absent' | 'present' | 'changed' | 'failed'> {
    if (!this.#isCurrent(expiry)) return 'changed';
    const entry = await this.#get(expiry);
    if (entry === 'failed') return entry;
    if (!this.#isCurrent(expiry)) return 'changed';
    if (entry?.expiresAtMs === expiry.atMs) return 'present';
    if (entry === undefined) this.#absent.push(expiry);
    // If the key has changed, the watch has yet to deliver that. Only the schedule follows the get.
    else if (entry.expiresAtMs !== undefined) expiry.atMs = entry.expiresAtMs;
    else this.#expiries.delete(expiry.key);
    return entry === undefined ? 'absent' : 'changed';
  }
}

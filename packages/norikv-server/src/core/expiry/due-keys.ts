import type { Clock } from 'nori-io';
import type { GroupId } from '../../domain/cluster/groups.js';
import { keyFingerprint } from '../../domain/codec/byte-text.js';
import { type ExpiryIndex, startOf } from '../../ports/expiry-index.js';
import type { PendingFilter } from '../state-machine/entry-expiries.js';
import { sleepUnref } from '../time/waiting.js';

/** How far ahead keys are loaded. It spans several refreshes, so that a late one leaves no gap. */
const AHEAD_MS = 3_000;
const PAGE_ENTRIES = 256;
/** A refresh loads this many entries, and some more for each recent write. Beyond that, lookups are cheaper. */
const LOAD_ENTRIES_MIN = 32;
const LOAD_ENTRIES_PER_WRITE = 4;
/** About what the map needs for a key. */
const KEY_BYTES = 64;

export interface DueKeysContext {
  readonly index: ExpiryIndex;
  readonly clock: Clock;
  /** The memory that the replicas of a node share for these keys. */
  readonly memory: { freeBytes: number };
}

/**
 * The keys of one replica that expire soon, so that a put of any other key needs no lookup.
 *
 * Invariant: the map has every stored key whose expiry is after the horizon, and not after `#coveredToMs`.
 */
export class DueKeys implements PendingFilter {
  readonly #group: GroupId;
  readonly #context: DueKeysContext;
  /** How many keys applies have asked about since the last refresh. */
  asked = 0;
  /** By the hash of a key: the latest expiry with which it was added. A collision only costs a lookup. */
  readonly #expiriesMs = new Map<number, number>();
  #coveredToMs = 0;
  /** Puts that expire up to this time were added since the last load began. A load cannot cover more. */
  #trackedToMs = 0;
  #wantedToMs = 0;
  #prunedToMs = 0;
  #isLoading = false;
  #isClosed = false;

  constructor(group: GroupId, context: DueKeysContext) {
    this.#group = group;
    this.#context = context;
  }

  mayBePending(key: Uint8Array, timeMs: number): boolean {
    this.asked++;
    return timeMs > this.#coveredToMs || (this.#expiriesMs.size > 0 && this.#expiriesMs.has(keyFingerprint(key)));
  }

  rulesOut(keys: number, timeMs: number): boolean {
    if (timeMs > this.#coveredToMs || this.#expiriesMs.size > 0) return false;
    this.asked += keys;
    return true;
  }

  onIndexed(key: Uint8Array, expiresAtMs: number): void {
    if (expiresAtMs > this.#trackedToMs) return;
    if (expiresAtMs <= this.#wantedToMs && this.#context.memory.freeBytes > 0) this.#add(key, expiresAtMs);
    else {
      this.#trackedToMs = expiresAtMs - 1;
      this.#coveredToMs = Math.min(this.#coveredToMs, this.#trackedToMs);
    }
  }

  /** Drops the keys up to the horizon, and loads those that have come near. To be called about once a second. */
  refresh(horizonMs: number, nowMs: number): void {
    const entriesMax = LOAD_ENTRIES_MIN + LOAD_ENTRIES_PER_WRITE * this.asked;
    this.asked = 0;
    this.#prune(horizonMs);
    this.#wantedToMs = nowMs + AHEAD_MS;
    if (this.#isLoading || this.#coveredToMs >= this.#wantedToMs) return;
    this.#isLoading = true;
    const done = (): void => {
      this.#isLoading = false;
      this.#trackedToMs = this.#coveredToMs;
    };
    // The storage reports its own failures. Applies look keys up until a later load succeeds.
    this.#load(horizonMs, entriesMax).then(done, done);
  }

  close(): void {
    this.#isClosed = true;
    this.#coveredToMs = 0;
    this.#trackedToMs = 0;
    this.#prune(Number.POSITIVE_INFINITY);
  }

  async #load(horizonMs: number, entriesMax: number): Promise<void> {
    const { index, memory, clock } = this.#context;
    this.#trackedToMs = Number.POSITIVE_INFINITY;
    let from = startOf(Math.max(this.#coveredToMs, horizonMs) + 1);
    for (let left = entriesMax; left > 0; left -= PAGE_ENTRIES) {
      const limit = memory.freeBytes > 0 ? Math.min(left, PAGE_ENTRIES) : 0;
      const { entries, next } = await index.read(this.#group, from, this.#wantedToMs, limit);
      if (this.#isClosed) return;
      for (const { key, expiresAtMs } of entries) this.#add(key, expiresAtMs);
      this.#coveredToMs = Math.min(this.#trackedToMs, next.expiresAtMs - 1);
      if (entries.length < PAGE_ENTRIES) return;
      from = next;
      await sleepUnref(clock, 1);
    }
  }

  #add(key: Uint8Array, expiresAtMs: number): void {
    const hash = keyFingerprint(key);
    const knownMs = this.#expiriesMs.get(hash);
    if (knownMs === undefined) this.#context.memory.freeBytes -= KEY_BYTES;
    this.#expiriesMs.set(hash, Math.max(knownMs ?? 0, expiresAtMs));
  }

  #prune(horizonMs: number): void {
    if (horizonMs <= this.#prunedToMs) return;
    this.#prunedToMs = horizonMs;
    for (const [hash, expiresAtMs] of this.#expiriesMs) {
      if (expiresAtMs > horizonMs) continue;
      this.#expiriesMs.delete(hash);
      this.#context.memory.freeBytes += KEY_BYTES;
    }
  }
}

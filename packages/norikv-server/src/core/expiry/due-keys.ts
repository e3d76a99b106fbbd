import type { Clock } from 'nori-io';
import type { GroupId } from '../../domain/cluster/groups.js';
import { keyText } from '../../domain/codec/byte-text.js';
import { type ExpiryIndex, startOf } from '../../ports/expiry-index.js';
import type { PendingFilter } from '../store/entry-expiries.js';
import { sleepUnref } from '../time/waiting.js';

/** How far ahead keys are loaded. It spans several refreshes, so that a late one leaves no gap. */
const AHEAD_MS = 3_000;
const PAGE_ENTRIES = 256;
/** About what the map needs for a key besides its bytes. */
const KEY_OVERHEAD_BYTES = 96;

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
  /** The latest expiry with which each key was added. */
  readonly #expiriesMs = new Map<string, number>();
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
    return timeMs > this.#coveredToMs || (this.#expiriesMs.size > 0 && this.#expiriesMs.has(keyText(key)));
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
    this.#prune(horizonMs);
    this.#wantedToMs = nowMs + AHEAD_MS;
    if (this.#isLoading || this.#coveredToMs >= this.#wantedToMs) return;
    this.#isLoading = true;
    const done = (): void => {
      this.#isLoading = false;
      this.#trackedToMs = this.#coveredToMs;
    };
    // The storage reports its own failures. Applies look keys up until a later load succeeds.
    this.#load(horizonMs).then(done, done);
  }

  close(): void {
    this.#isClosed = true;
    this.#coveredToMs = 0;
    this.#trackedToMs = 0;
    this.#prune(Number.POSITIVE_INFINITY);
  }

  async #load(horizonMs: number): Promise<void> {
    const { index, memory, clock } = this.#context;
    this.#trackedToMs = Number.POSITIVE_INFINITY;
    for (let from = startOf(Math.max(this.#coveredToMs, horizonMs) + 1); ; ) {
      const limit = memory.freeBytes > 0 ? PAGE_ENTRIES : 0;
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
    const text = keyText(key);
    const knownMs = this.#expiriesMs.get(text);
    if (knownMs === undefined) this.#context.memory.freeBytes -= text.length + KEY_OVERHEAD_BYTES;
    this.#expiriesMs.set(text, Math.max(knownMs ?? 0, expiresAtMs));
  }

  #prune(horizonMs: number): void {
    if (horizonMs <= this.#prunedToMs) return;
    this.#prunedToMs = horizonMs;
    for (const [text, expiresAtMs] of this.#expiriesMs) {
      if (expiresAtMs > horizonMs) continue;
      this.#expiriesMs.delete(text);
      this.#context.memory.freeBytes += text.length + KEY_OVERHEAD_BYTES;
    }
  }
}

// The filters that decide which entries a flush or compaction keeps.

import { compareKeys } from '../base/bytes.js';
import type { InternalIterator } from '../base/internal-iterator.js';
import { FragmentedRangeTombstones, type RangeTombstone, RangeTombstoneCursor } from '../base/range-tombstones.js';
import { stripeOf } from '../base/snapshot-stripes.js';

/** What to do with an entry. */
export const DECISION = { keep: 0, drop: 1, makeTombstone: 2 } as const;

/**
 * Keeps the one version of each key that is visible to each snapshot and to current readers. Entries must arrive by key
 * ascending, then sequence number descending.
 *
 * Snapshots divide the sequence numbers into stripes. Within a stripe only the newest entry of a key is visible. A
 * tombstone in the oldest stripe is needed only to cover older tables, so it is dropped if none can hold the key.
 */
export class SnapshotStripeFilter {
  readonly #snapshots: readonly number[];
  /** Stripe of the previous entry of the current key; -1 before its first entry. */
  #stripe = -1;

  /** @param snapshots sequence numbers of open snapshots, ascending */
  constructor(snapshots: readonly number[]) {
    this.#snapshots = snapshots;
  }

  /** Starts the next key. */
  nextKey(): void {
    this.#stripe = -1;
  }

  /** True if the entry is the first of its key and no snapshot sees it. */
  isNewestUnpinned(seq: number): boolean {
    return this.#stripe === -1 && stripeOf(this.#snapshots, seq) === this.#snapshots.length;
  }

  /**
   * @param isExpired the entry is a put that is past the expiry horizon, or that the compaction filter dropped
   * @param isBottommost no older table can hold this key
   */
  decide(seq: number, isTombstone: boolean, isExpired: boolean, isBottommost: boolean): number {
    const stripe = stripeOf(this.#snapshots, seq);
    if (stripe === this.#stripe) return DECISION.drop;
    this.#stripe = stripe;
    if (!isTombstone && !isExpired) return DECISION.keep;
    if (isBottommost && stripe === 0) return DECISION.drop;
    return isTombstone ? DECISION.keep : DECISION.makeTombstone;
  }
}

/**
 * Drops entries that a range tombstone covers for every reader. Entries must arrive in key order. The tombstones
 * themselves stay in the manifest until they are obsolete (`LiveRangeTombstones`).
 */
export class RangeTombstoneFilter {
  readonly #set: FragmentedRangeTombstones;
  readonly #probe: RangeTombstoneCursor;
  readonly #snapshots: readonly number[];
  #cleanSeq: number;

  /**
   * @param ranges all tombstones up to `rangesSeq` that may overlap the entries
   * @param snapshots sequence numbers of the open snapshots, ascending
   */
  constructor(ranges: readonly RangeTombstone[], rangesSeq: number, snapshots: readonly number[]) {
    this.#set = FragmentedRangeTombstones.of(ranges, snapshots);
    this.#probe = new RangeTombstoneCursor(this.#set);
    this.#snapshots = snapshots;
    this.#cleanSeq = rangesSeq;
  }

  /** No range tombstone up to this sequence number covers an entry that was kept. */
  get cleanSeq(): number {
    return this.#cleanSeq;
  }

  /** True if no reader can see the current entry. */
  drops({ keyBytes, keyStart, keyLength, seq }: InternalIterator): boolean {
    if (seq >= this.#set.newestSeq) return false;
    const hiddenFrom = this.#set.oldestAbove(this.#probe.moveTo(keyBytes, keyStart, keyLength), seq);
    if (hiddenFrom === 0) return false;
    // No snapshot lies between the entry and the tombstone.
    if (stripeOf(this.#snapshots, seq) === stripeOf(this.#snapshots, hiddenFrom)) return true;
    this.#cleanSeq = Math.min(this.#cleanSeq, hiddenFrom - 1);
    return false;
  }
}

/** A union of inclusive key ranges, queried with ascending keys. */
export class KeyRanges {
  readonly #smallest: Uint8Array[] = [];
  readonly #largest: Uint8Array[] = [];
  #at = 0;

  constructor(ranges: readonly (readonly [smallest: Uint8Array, largest: Uint8Array])[]) {
    const sorted = [...ranges].sort((a, b) => compareKeys(a[0], b[0]));
    for (const [smallest, largest] of sorted) {
      const last = this.#largest.length - 1;
      if (last >= 0 && compareKeys(smallest, this.#largest[last]!) <= 0) {
        if (compareKeys(largest, this.#largest[last]!) > 0) this.#largest[last] = largest;
      } else {
        this.#smallest.push(smallest);
        this.#largest.push(largest);
      }
    }
  }

  /** True if a range contains `key`; keys must come in ascending order. */
  mayHold(key: Uint8Array): boolean {
    while (this.#at < this.#largest.length && compareKeys(this.#largest[this.#at]!, key) < 0) this.#at++;
    return this.#at < this.#smallest.length && compareKeys(this.#smallest[this.#at]!, key) <= 0;
  }
}

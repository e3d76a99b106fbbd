// Decides which versions of a key a flush or compaction keeps. Fed with entries in order (key ascending, sequence number
// descending), it keeps, for each open snapshot and for the present, the one version that is visible to it.
//
// Sequence numbers fall into stripes, divided by the snapshots: a stripe holds what one more snapshot than the next can
// see. Of each stripe only the newest entry of a key can ever be seen. A tombstone in the oldest stripe hides only
// what lies in older tables: where there is none, it goes, and with it everything it hid.

import { compareKeys } from '../base/bytes.js';
import type { InternalIterator } from '../base/internal-iterator.js';
import { FragmentedRangeTombstones, type RangeTombstone, RangeTombstoneCursor } from '../base/range-tombstones.js';
import { stripeOf } from '../base/snapshot-stripes.js';

/** What to do with an entry. */
export const DECISION = { keep: 0, drop: 1, makeTombstone: 2 } as const;

/** See the top of the file. */
export class SnapshotStripeFilter {
  readonly #snapshots: readonly number[];
  /** Stripe of the entry of the current key that was last kept or dropped as its stripe's newest; -1: none yet. */
  #stripe = -1;

  /** @param snapshots sequence numbers of open snapshots, ascending */
  constructor(snapshots: readonly number[]) {
    this.#snapshots = snapshots;
  }

  /** Begins the next key. */
  nextKey(): void {
    this.#stripe = -1;
  }

  /** True if the next entry is the newest of its key here, and no snapshot sees it. */
  isNewestUnpinned(seq: number): boolean {
    return this.#stripe === -1 && stripeOf(this.#snapshots, seq) === this.#snapshots.length;
  }

  /**
   * @param isTombstone the entry is a tombstone
   * @param isExpired the entry is a put that expired for good
   * @param isBottom nothing older than these entries can hold this key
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

/** Fed with entries in key order; see the top of the file. */
export class RangeTombstoneFilter {
  readonly #set: FragmentedRangeTombstones;
  readonly #probe: RangeTombstoneCursor;
  readonly #snapshots: readonly number[];
  #cleanSeq: number;

  /**
   * @param ranges all that may concern the entries, up to sequence number `rangesSeq`
   * @param snapshots sequence numbers of open snapshots, ascending
   */
  constructor(ranges: readonly RangeTombstone[], rangesSeq: number, snapshots: readonly number[]) {
    this.#set = FragmentedRangeTombstones.of(ranges, snapshots);
    this.#probe = new RangeTombstoneCursor(this.#set);
    this.#snapshots = snapshots;
    this.#cleanSeq = rangesSeq;
  }

  /** Nothing that was kept is hidden by a range tombstone up to this sequence number. */
  get cleanSeq(): number {
    return this.#cleanSeq;
  }

  /** True if nobody can see the current entry. */
  drops({ keyBytes, keyStart, keyLength, seq }: InternalIterator): boolean {
    if (seq >= this.#set.newestSeq) return false;
    const hiddenFrom = this.#set.oldestAbove(this.#probe.moveTo(keyBytes, keyStart, keyLength), seq);
    if (hiddenFrom === 0) return false;
    // No snapshot lies between the entry and what hides it.
    if (stripeOf(this.#snapshots, seq) === stripeOf(this.#snapshots, hiddenFrom)) return true;
    this.#cleanSeq = Math.min(this.#cleanSeq, hiddenFrom - 1);
    return false;
  }
}

/** A set of inclusive key ranges, merged and ordered. */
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

import type { Origin } from '../history/key-event.js';
import type { TxnSets } from './txn-sets.js';

interface Requests {
  /** A member of the set of the selected ones. 0: none is selected. */
  txn: number;
  hasFirst: boolean;
  hasLast: boolean;
  hasUnselected: boolean;
}

/**
 * Keeps the transactions whole in an undo of an undo.
 *
 * The earlier undo has set back a large set with several requests, possibly in several runs. They share no key, so each
 * would be a set of its own, and leaving one of them would tear the original transactions. Their set ID joins them.
 */
export class EarlierUndos {
  readonly #sets: TxnSets;
  readonly #bySetId = new Map<number, Requests>();

  constructor(sets: TxnSets) {
    this.#sets = sets;
  }

  /** Call it for each change. @param role `reversal` if it sets back selected writes, whose set it belongs to */
  add({ undo, setId, txn }: Origin, role: 'selected' | 'reversal' | 'other'): void {
    if (setId === 0) return;
    let requests = this.#bySetId.get(setId);
    if (requests === undefined) {
      requests = { txn: 0, hasFirst: false, hasLast: false, hasUnselected: false };
      this.#bySetId.set(setId, requests);
    }
    requests.hasFirst ||= undo === 'first';
    requests.hasLast ||= undo === 'last';
    requests.hasUnselected ||= role === 'other';
    if (role === 'selected') requests.txn = this.#sets.join(requests.txn, txn);
  }

  /**
   * Marks the sets of which only some requests are selected. Returns the roots of those whose undo has not finished.
   * @param outside the IDs of the sets with writes that the history lacks
   */
  end(outside: ReadonlySet<number>): Set<number> {
    const unfinished = new Set<number>();
    for (const [setId, { txn, hasFirst, hasLast, hasUnselected }] of this.#bySetId) {
      if (txn === 0) continue;
      if (!hasFirst || hasUnselected || outside.has(setId)) this.#sets.mark(txn, 'outside');
      if (!hasLast && !outside.has(setId)) unfinished.add(this.#sets.rootOf(txn));
    }
    return unfinished;
  }
}

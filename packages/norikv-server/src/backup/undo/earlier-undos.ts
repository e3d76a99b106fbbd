import type { History, KeyChange } from '../history/history.js';
import type { TxnSets } from './txn-sets.js';

interface Requests {
  /** A member of the set of the selected ones. 0: none is selected. */
  txn: number;
  hasFirst: boolean;
  hasUnselected: boolean;
  firstMs: number;
  /** One for each run. */
  readonly clients: Set<string>;
}

/**
 * Keeps the transactions whole in an undo of an undo.
 *
 * The earlier undo has set back a large set with several requests, possibly in several runs. They share no key, so each
 * would be a set of its own, and leaving one of them would tear the original transactions. Their set ID joins them. The
 * undo of release 0.6.0 has none, so all transactions of its client form one set.
 */
export class EarlierUndos {
  readonly #history: History;
  readonly #sets: TxnSets;
  readonly #bySetId = new Map<number, Requests>();
  readonly #unmarked = new Map<string, number>();

  constructor(history: History, sets: TxnSets) {
    this.#history = history;
    this.#sets = sets;
  }

  /** Call it for each change. @param isReversal it sets back selected writes, whose set it belongs to */
  add(change: KeyChange, isSelected: boolean, isReversal: boolean): void {
    const isTarget = isSelected && !isReversal;
    const { undo, setId, txn, clientId, timeMs } = change.origin;
    if (undo === 'maybe' && isTarget && this.#history.mayShareId(change))
      this.#unmarked.set(clientId, this.#sets.join(this.#unmarked.get(clientId) ?? 0, txn));
    if (setId === 0) return;
    let requests = this.#bySetId.get(setId);
    if (requests === undefined) {
      requests = { txn: 0, hasFirst: false, hasUnselected: false, firstMs: timeMs, clients: new Set() };
      this.#bySetId.set(setId, requests);
    }
    requests.clients.add(clientId);
    requests.firstMs = Math.min(requests.firstMs, timeMs);
    requests.hasFirst ||= undo === 'first';
    requests.hasUnselected ||= !isSelected;
    if (isTarget) requests.txn = this.#sets.join(requests.txn, txn);
  }

  requestsOf(setId: number): Readonly<Pick<Requests, 'clients' | 'firstMs'>> {
    return this.#bySetId.get(setId)!;
  }

  /** Marks the sets of which only some requests are selected. Returns the roots of the torn ones. */
  end(): number[] {
    const torn: number[] = [];
    for (const [setId, { txn, hasFirst, hasUnselected }] of this.#bySetId) {
      if (txn === 0) continue;
      if (!hasFirst || hasUnselected || this.#history.setsOutside.has(setId)) this.#sets.mark(txn, 'outside');
      const isUnfinished = this.#history.isUnfinished(setId) && this.#sets.has(txn, 'kept');
      // That undo has gone on while its selected requests were taken back.
      const isOverlapped = hasUnselected && this.#sets.has(txn, 'undone');
      if (isUnfinished || isOverlapped) torn.push(this.#sets.rootOf(txn));
    }
    return torn;
  }
}

import type { History } from '../history/history.js';
import type { Damage } from './damage.js';
import type { TxnSets } from './txn-sets.js';

/**
 * Finds the sets of transactions of which an earlier undo in several requests has set back only a part.
 *
 * The keys arrive one by one, and a later key may still join two sets. So this class first records what has become of
 * each key, and looks at the sets once all keys are known. A set is torn if its undo has no last request while a key
 * still has its selected writes, or if an undo of that undo has redone some keys and not others.
 */
export class TornSearch {
  /** A transaction of each set that an undo has begun, by set ID. */
  readonly begun = new Map<number, number>();
  /** For each key on which a gap may hide an undo's write, its transaction. */
  readonly hiddenInGaps: number[] = [];
  readonly #history: History;
  readonly #sets: TxnSets;
  /** The sets of the keys that an unfinished undo has written, by its set ID. */
  readonly #unfinished = new Map<number, Set<number>>();
  /** The set IDs of the undos of which a key has been redone. */
  readonly #redone = new Set<number>();

  constructor(history: History, sets: TxnSets) {
    this.#history = history;
    this.#sets = sets;
  }

  /** Records in the key's set what has become of the selected writes. */
  add(damage: Damage, isKeyLeft: boolean): void {
    const sets = this.#sets;
    const { txn, undone, isInDoubt, setId, setBackId, firstSetBackId } = damage;
    if (txn === 0) return;
    if (isKeyLeft && !damage.isUndone) sets.mark(txn, 'left');
    if (damage.isNil) return;
    if (damage.mayHideUndo) this.hiddenInGaps.push(txn);
    if (setBackId !== 0 && damage.isUndone) this.begun.set(setBackId, txn);
    else if (setBackId !== 0 && !isInDoubt) this.#redone.add(setBackId);
    for (const id of isInDoubt ? [] : [setId, damage.isUndone ? firstSetBackId : 0]) {
      if (this.#history.isUnfinished(id))
        this.#unfinished.set(id, (this.#unfinished.get(id) ?? new Set<number>()).add(sets.rootOf(txn)));
    }
    if (undone === 'all') sets.mark(txn, isInDoubt ? 'maybeUndone' : 'undone');
    else if (isInDoubt) sets.mark(txn, 'maybeRedone');
    else if (!damage.mayHideUndo) sets.mark(txn, 'kept');
  }

  /** A transaction of each torn set, with the set ID of the undo that has torn it. */
  *torn(): Generator<{ txn: number; setId: number }, void> {
    for (const [setId, txns] of this.#unfinished) {
      for (const txn of txns) if (this.#sets.has(txn, 'kept')) yield { txn, setId };
    }
    for (const [setId, txn] of this.begun) if (this.#redone.has(setId)) yield { txn, setId };
  }
}

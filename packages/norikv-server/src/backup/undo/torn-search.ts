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
  readonly #begun = new Map<number, number>();
  /** For each key on which a gap may hide an undo's write, its transaction. */
  readonly hiddenInGaps: number[] = [];
  /** The transactions with a key that an unfinished undo of another selection has written, and its set ID. */
  readonly underOtherUndo = new Map<number, number>();
  readonly #history: History;
  readonly #sets: TxnSets;
  /** The sets with a key that an unfinished undo has written. Another undo may have set that key back again since. */
  readonly #unfinished = new Map<string, { setId: number; againId: number; txn: number }>();
  /** The undos that were the first to set a key back. Any other has only repeated an earlier one's requests. */
  readonly #firstSetBackIds = new Set<number>();
  /** The transactions with a key that an unmarked write has set back. That does not finish a marked undo. */
  readonly #loggedDoubts = new Set<number>();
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
    if ((isKeyLeft && !damage.isUndone) || damage.mayBeOtherUndo) sets.mark(txn, 'left');
    if (isKeyLeft && !damage.isUndone) {
      if (!damage.isFollowerUnlogged) sets.mark(txn, 'leftInLog');
      const other = damage.otherSetIds.find((id) => this.#history.isUnfinished(id));
      if (other !== undefined) this.underOtherUndo.set(sets.rootOf(txn), other);
    }
    if (damage.isBuiltUpon) sets.mark(txn, 'builtUpon');
    // Its value is right with and without the transactions, so only an undo's write says anything about the set.
    if (damage.isNil && (isInDoubt || (undone === 'none' && setId === 0))) return;
    if (damage.mayHideUndo) this.hiddenInGaps.push(txn);
    if (setBackId !== 0 && damage.isUndone) this.#begun.set(setBackId, txn);
    else if (setBackId !== 0 && !isInDoubt) this.#redone.add(setBackId);
    if (firstSetBackId !== 0) this.#firstSetBackIds.add(firstSetBackId);
    if (!isInDoubt) this.#addUnfinished(setId, 0, txn);
    if (damage.isUndone && firstSetBackId !== setId) this.#addUnfinished(firstSetBackId, setId, txn);
    if (isInDoubt && undone === 'all') {
      if (damage.isUnlogged) sets.mark(txn, 'unlogged');
      else this.#loggedDoubts.add(sets.rootOf(txn));
    }
    if (undone === 'all') sets.mark(txn, isInDoubt ? 'maybeUndone' : 'undone');
    else if (isInDoubt) sets.mark(txn, 'maybeRedone');
    else if (!damage.mayHideUndo) sets.mark(txn, 'kept');
  }

  #addUnfinished(setId: number, againId: number, txn: number): void {
    if (!this.#history.isUnfinished(setId)) return;
    this.#unfinished.set(`${setId} ${againId} ${this.#sets.rootOf(txn)}`, { setId, againId, txn });
  }

  /** The undos whose set ID a run must use, each with a transaction. That of a complete one would hide an interruption. */
  toContinue(): [setId: number, txn: number][] {
    return [...this.#begun].filter(([setId]) => this.#history.isUnfinished(setId) || this.#redone.has(setId));
  }

  /** A transaction of each torn set, with the set ID of the undo that has torn it. */
  *torn(): Generator<{ txn: number; setId: number }, void> {
    const sets = this.#sets;
    const inDoubt = new Set([...this.#loggedDoubts].map((txn) => sets.rootOf(txn)));
    for (const { setId, againId, txn } of this.#unfinished.values()) {
      if (this.#firstSetBackIds.has(againId)) continue;
      // With a narrower prefix, the remaining keys lie outside the selection.
      const isCut = againId === 0 && sets.has(txn, 'outside') && sets.has(txn, 'undone');
      if (sets.has(txn, 'kept') || isCut || inDoubt.has(sets.rootOf(txn))) yield { txn, setId };
    }
    for (const [setId, txn] of this.#begun) if (this.#redone.has(setId)) yield { txn, setId };
  }
}

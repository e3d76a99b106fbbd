import type { StoredValue } from '../../ports/stored-value.js';
import { type KeyChange, liveAt } from '../history/history.js';
import type { KeyState } from '../history/key-event.js';
import { isUndo } from '../history/undo-mark.js';

type Stored = StoredValue | undefined;

export const areAlike = (a: Stored, b: Stored): boolean => mayBeRestored(a, b) && a?.expiresAtMs === b?.expiresAtMs;

/** Whether an undo that set a key back to `goal` may have left `state`. Up to release 0.8.0, it shifted the expiry. */
export const mayBeRestored = (state: Stored, goal: Stored): boolean =>
  state === undefined || goal === undefined
    ? state === goal
    : (state.expiresAtMs === 0) === (goal.expiresAtMs === 0) && Buffer.compare(state.value, goal.value) === 0;

/**
 * The selected writes of one key since the last other write that replaced it, and the writes after them.
 *
 * An application may pay 10 into an account that was wrongly charged 10. The key then has its old value, but undoing the
 * rest of the charge would lose that payment. So a write sets a key back only if it has an undo's mark.
 */
export class Damage {
  /** The key before the first selected write. */
  readonly target: KeyState | undefined;
  /** A member of their set of transactions, or 0. */
  txn = 0;
  /** What applications have done to the key since. An increment or a touch has `extended` the damaged value. */
  later: 'nothing' | 'extended' | 'replaced' = 'nothing';
  /** The key was absent throughout a gap, or written and deleted there. */
  wasAbsentInGap = false;
  /** Whether all selected writes are an undo's. */
  isOfUndo = true;
  /** The set ID of the last write that an undo has made since. */
  setId = 0;
  /** The writes of undos since, except each that the next has taken back. */
  readonly undos: KeyChange[] = [];

  constructor(target: KeyState | undefined) {
    this.target = target;
  }

  isUndone(nowMs: number): boolean {
    return this.undos.length === 1 && restores(this.undos[0]!, this.target, nowMs);
  }

  /** Call it for each later change that is not selected. */
  follow(change: KeyChange, nowMs: number): void {
    const { undos } = this;
    if (isUndo(change.origin)) {
      this.setId = change.origin.setId;
      // An undo has seen every earlier delete of the keys that it has written.
      this.wasAbsentInGap = false;
    }
    if (this.later === 'nothing' && isUndo(change.origin)) {
      if (undos.length > 0 && restores(change, undos.at(-1)!.before, nowMs)) undos.pop();
      else undos.push(change);
    } else if (this.later !== 'replaced') {
      // The delete of an absent key counts too: without the damage, it would have deleted the old value.
      this.later = change.kind === 'put' || change.kind === 'delete' ? 'replaced' : 'extended';
    }
  }
}

/** An undo removes a key whose old TTL has ended. */
const restores = ({ after }: KeyChange, state: KeyState | undefined, nowMs: number): boolean =>
  mayBeRestored(after, after === undefined ? liveAt(state, nowMs) : state);

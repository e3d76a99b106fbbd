import { type KeyChange, liveAt } from '../history/history.js';
import type { KeyState } from '../history/key-event.js';
import { isUndo } from '../history/undo-mark.js';

/** A put takes a TTL, so the expiry that an undo restores is off by its latency and by the skew of its clock. */
export const RESTORED_EXPIRY_TOLERANCE_MS = 60_000;

export const areAlike = (a: KeyState | undefined, b: KeyState | undefined, toleranceMs: number): boolean =>
  a === undefined || b === undefined
    ? a === b
    : Math.abs(a.expiresAtMs - b.expiresAtMs) <= toleranceMs && Buffer.compare(a.value, b.value) === 0;

/**
 * The selected writes of one key since the last other write that replaced it, and what has happened to them since.
 *
 * A later write may return the key to its old value for two reasons. An earlier undo has set it back, and the rest of
 * its transaction must follow. Or an application has paid 10 into an account that was wrongly charged 10, and undoing
 * the rest of the charge would lose that payment. So a write counts as an undo's only by its mark. If the history does
 * not show who made it, the key is in doubt.
 */
export class Damage {
  /** The key before the first selected write. */
  readonly target: KeyState | undefined;
  /** A member of their set of transactions, or 0. */
  txn = 0;
  /** What other writes have done to the key since. An increment or a touch has `extended` the damaged value. */
  later: 'nothing' | 'extended' | 'replaced' = 'nothing';
  /** It changed in a gap, possibly by a selected write. */
  isUnattributed = false;
  /** It was absent throughout a gap, or written and deleted there. */
  wasAbsentInGap = false;
  /** Which selected writes an undo has set back. One with a narrower selection sets back only `some`. */
  undone: 'none' | 'some' | 'all' = 'none';
  /** Whether {@link undone} holds only if a write of unknown origin was an undo's. */
  isInDoubt = false;
  /** Whether a gap may hide an undo's write, because another followed it there. */
  mayHideUndo = false;
  /** An undo has restored the key over another client's touch or delete, and has not made that change again. */
  isOvertaken = false;
  /** The overtaken put and delete may be another incident's, whose undo has restored an equal value. */
  mayBeOtherUndo = false;
  /** Whether only the watch has reported the write that is in doubt. */
  isUnlogged = false;
  /** An application has written the key since an undo set it back. */
  isBuiltUpon = false;
  /** Of the latest undo that has set back, or redone, the selected writes. */
  setId = 0;
  /** Of the latest undo in several requests that has set them all back, and of the first that has set any back. */
  setBackId = 0;
  firstSetBackId = 0;
  /** Of the last selected write, if that is an undo's. */
  selectedSetId = 0;
  /** Whether the last selected write is an undo's. */
  isOfUndo = false;
  /** Of the undos that have set back other writes of the key than the selected ones, and were not taken back. */
  readonly otherSetIds: number[] = [];
  /** Whether only the watch has reported the first write after the selected ones. */
  isFollowerUnlogged = false;
  readonly #nowMs: number;
  #undoClient = '';
  /** The key after the last selected write, or after an undo that brought that state back. */
  #end: KeyState | undefined;
  /** The key as an undo has found it. A touch may have given it another expiry than that of `#end`. */
  #found: KeyState | undefined;
  /** Whether another client's write lies between two selected ones. */
  #isMixed = false;
  #hasFollower = false;
  /** The last change is that of the last of {@link otherSetIds}, so an undo that follows takes it back. */
  #isAtOtherUndo = false;
  /** Since the undo, an application has written the damaged value. An undo that restores it then redoes nothing. */
  #isRewritten = false;
  /** What {@link later} was before an undo set back `some`, while nothing else has followed. */
  #laterAtUndo: Damage['later'] | undefined;

  constructor(target: KeyState | undefined, nowMs: number) {
    this.target = target;
    this.#nowMs = nowMs;
  }

  /** Later writes then build on the right value, so they do not concern the transactions. */
  get isUndone(): boolean {
    return this.undone === 'all' && !this.isInDoubt;
  }

  /** Whether the selected writes cancel each other. */
  get isNil(): boolean {
    return !this.#isMixed && areAlike(liveAt(this.#end, this.#nowMs), liveAt(this.target, this.#nowMs), 0);
  }

  addSelected({ after, origin }: KeyChange): void {
    this.setId = this.setBackId = this.firstSetBackId = 0;
    this.selectedSetId = origin.setId;
    this.isOfUndo = isUndo(origin);
    this.undone = 'none';
    this.#laterAtUndo = undefined;
    this.isInDoubt =
      this.isOvertaken =
      this.mayBeOtherUndo =
      this.isBuiltUpon =
      this.#hasFollower =
      this.#isRewritten =
        false;
    this.#undoClient = isUndo(origin) ? origin.clientId : '';
    this.#end = after;
    this.#isMixed ||= this.later !== 'nothing';
  }

  /** Call it for each later change, selected or not. Returns whether an undo has set back, or redone, the writes. */
  follow({ kind, before, after, origin, isInGap }: KeyChange): boolean {
    const isNext = !this.#hasFollower;
    const laterAtUndo = this.#laterAtUndo;
    this.#hasFollower = true;
    if (isNext) this.isFollowerUnlogged = origin.source === 'cluster';
    this.#laterAtUndo = undefined;
    this.isOvertaken = false;
    if (this.#isAtOtherUndo && isUndo(origin)) this.otherSetIds.pop();
    this.#isAtOtherUndo = false;
    const isUnknown = isInGap || (origin.undo === 'maybe' && kind !== 'increment');
    if (!isUnknown && !isUndo(origin)) {
      this.isBuiltUpon ||= this.undone !== 'none' && !this.isInDoubt;
      this.#isRewritten ||= this.isUndone && before !== after && this.#isDamaged(after);
      return false;
    }
    // An undo writes a key again to repeat a touch or a delete that it has overtaken.
    if (!isUnknown && origin.clientId === this.#undoClient) {
      this.mayBeOtherUndo = false;
      return this.undone !== 'none';
    }
    // An undo's condition is the version, so a touch may precede its write.
    const isAtEnd = isNext || before?.index === liveAt(this.#end, before === undefined ? this.#nowMs : 0)?.index;
    if (this.undone !== 'none' && !this.#isRewritten && this.#isDamaged(after)) {
      this.undone = 'none';
      this.#end = after;
      this.#hasFollower = false;
      if (!isUnknown) this.later = laterAtUndo ?? this.later;
    } else if (this.undone === 'none' && isAtEnd && !this.#isMixed && this.#restores(after, this.target)) {
      this.undone = 'all';
      this.isOvertaken = !isNext && !isUnknown && after !== undefined;
      this.mayBeOtherUndo = this.isOvertaken && before === undefined;
      this.#found = before;
    } else if (this.undone === 'none' && isNext && !isUnknown) {
      this.undone = 'some';
      this.#laterAtUndo = this.later;
    } else {
      this.mayHideUndo ||= isInGap;
      this.#isAtOtherUndo = !isUnknown && origin.setId !== 0;
      if (this.#isAtOtherUndo) this.otherSetIds.push(origin.setId);
      return false;
    }
    this.isInDoubt = isUnknown;
    this.isUnlogged = origin.source === 'cluster';
    if (isUnknown) return false;
    this.#undoClient = origin.clientId;
    this.setId = origin.setId;
    if (this.undone === 'all' && origin.setId !== 0) this.setBackId = origin.setId;
    if (this.undone !== 'none') this.firstSetBackId ||= origin.setId;
    return true;
  }

  #isDamaged(state: KeyState | undefined): boolean {
    return this.#restores(state, this.#end) || (this.undone === 'all' && this.#restores(state, this.#found));
  }

  #restores(after: KeyState | undefined, state: KeyState | undefined): boolean {
    return areAlike(after, after === undefined ? liveAt(state, this.#nowMs) : state, RESTORED_EXPIRY_TOLERANCE_MS);
  }
}

import { live } from '../../core/state-machine/txn-evaluation.js';
import { keyText } from '../../domain/codec/byte-text.js';
import type { Version } from '../../domain/kv/version.js';
import type { History, KeyChange } from '../history/history.js';
import type { ScratchSpace } from '../history/scratch-space.js';
import { isUndo } from '../history/undo-mark.js';
import type { UndoJournal } from '../repository/undo-journal.js';
import { areAlike, mayBeRestored } from './damage.js';
import { type ForcedSets, UndoPlan } from './plan.js';
import { actionAt, isLeft, type LeftReason, type Step } from './step.js';
import { type PlanHeader, readPlan, type StoredKey } from './stored-plan.js';

/** What the history shows of a key after the period. */
interface Sequel {
  last?: KeyChange | undefined;
  /** The last write of an undo, unless a change of unknown origin has followed. */
  undo?: KeyChange | undefined;
  isChangedByOthers?: boolean;
}

const isUnknown = ({ isInGap, origin }: KeyChange): boolean => isInGap || origin.source === 'cluster';
const isSame = (a: Version | undefined, b: Version | undefined): boolean =>
  a?.term === b?.term && a?.index === b?.index;

/**
 * What remains of a stored plan, or of its inverse (docs/rules.md, 26).
 *
 * The journal lacks the outcome of the requests that were in flight, and all that other clients have done since. So:
 *
 *  1. Read the steps and the history side by side, in the order of the keys.
 *  2. A request in doubt was applied if the log has its mark. Where the log is missing, its keys' states decide,
 *     but a key that merely has its planned value is never written again.
 *  3. Leave a key that another client has changed, and an absent one that it may have deleted unseen.
 */
export class Remainder {
  readonly plan: UndoPlan;
  /** A key of each set that was undone in part before the plan, and is again after going back. */
  readonly tornBefore = new Map<number, Uint8Array>();
  readonly #isBack: boolean;
  readonly #nowMs: number;
  /** Compares a key that the plan has written with its goal. */
  readonly #isRestored: typeof areAlike;
  /** The requests in doubt of which a key is unchanged, and those of which one has its new value. */
  readonly #unapplied: Set<string>;
  readonly #guessed = new Set<string>();

  private constructor(plan: UndoPlan, header: PlanHeader, isBack: boolean, nowMs: number, unapplied: Set<string>) {
    this.#isRestored = header.hasExactExpiries ? areAlike : mayBeRestored;
    this.#unapplied = unapplied;
    this.plan = plan;
    this.#isBack = isBack;
    this.#nowMs = nowMs;
  }

  /** @param history must reach the present. Without one, only the plan's torn sets are of use. */
  static async of(
    { journal, header }: { readonly journal: UndoJournal; readonly header: PlanHeader },
    history: History | undefined,
    scratch: ScratchSpace,
    { isBack, forces }: { readonly isBack: boolean; readonly forces: ForcedSets },
    unapplied: Set<string> = new Set(),
  ): Promise<Remainder> {
    const plan = await UndoPlan.open(scratch, header.txnCount);
    const remainder = new Remainder(plan, header, isBack, scratch.environment.clock.now(), unapplied);
    const keys = await readPlan(journal, scratch);
    let next = keys.next().value;
    let text = '';
    let sequel: Sequel | undefined;
    const addKeysBefore = (end?: string): void => {
      for (; next !== undefined && (end === undefined || next.text < end); next = keys.next().value) {
        remainder.#add(next, next.text === text ? sequel : undefined);
        if (isBack && header.torn.includes(next.step.txn))
          remainder.tornBefore.set(next.step.txn, next.step.key.slice());
      }
    };
    const visit = (change: KeyChange): void => {
      if (keyText(change.key) !== text) {
        addKeysBefore(keyText(change.key));
        text = keyText(change.key);
        sequel = {};
      }
      if (change.origin.phase === 'after') follow(sequel!, change);
    };
    await history?.forEachChange(visit, ({ phase }) => phase === 'after');
    addKeysBefore();
    // An application has written the new value of a key, which only a later key of that request has shown.
    if (!remainder.#guessed.isDisjointFrom(unapplied))
      return Remainder.of({ journal, header }, history, scratch, { isBack, forces }, unapplied);
    for (const txn of isBack ? [] : header.torn) plan.sets.mark(txn, 'undone');
    await plan.end(forces);
    return remainder;
  }

  /** @param sequel undefined if the history lacks the key, as after a prune */
  #add({ step, progress, record }: StoredKey, sequel: Sequel | undefined): void {
    const { plan } = this;
    if (isLeft(step.action)) {
      if (!this.#isBack) plan.add({ ...step, txn: 0 });
      return;
    }
    const { last, undo } = sequel ?? {};
    let { isUndone, version } = progress ?? { isUndone: false, version: step.expected };
    let isReplaced = false;
    let isInDoubt = progress !== undefined && progress.doubt !== 'no';
    if (isInDoubt && sequel !== undefined) {
      const request = `${step.txn} ${record}`;
      const mayBeApplied = !this.#unapplied.has(request);
      const hasMoved = mayBeApplied && last !== undefined && isUnknown(last) && !isSame(last.after, version);
      const isAtGoal = hasMoved && this.#isRestored(last.after, isUndone ? step.expected : step.target);
      // An application may have written the same value, so such a key counts as done, but is never written again.
      const isOwn = isAtGoal && isUndone === this.#isBack;
      const own = undo !== undefined && !isSame(undo.after, version) ? undo : isOwn ? last : undefined;
      // A key that is absent on both sides of a gap may have been restored and deleted in it.
      const mayHideWrite = mayBeApplied && !!last?.isInGap && last.after === undefined && step.action !== 'rewrite';
      isInDoubt = own === undefined && (hasMoved || mayHideWrite);
      isReplaced = hasMoved && !isAtGoal;
      if (isAtGoal) this.#guessed.add(request);
      if (step.txn !== 0 && version !== undefined && (last === undefined || isSame(last.after, version)))
        this.#unapplied.add(request);
      if (own !== undefined) {
        isUndone = !isUndone;
        version = own.after;
      }
    }
    const { txn } = step;
    plan.sets.mark(txn, 'unfinished');
    plan.sets.mark(txn, 'hasEffect');
    // The delete of an absent key leaves no trace in a gap, and gives the same state either way.
    const isVoid = step.expected === undefined && step.target === undefined;
    // A single request tears no set, whatever has become of its keys.
    if (!isVoid && progress?.doubt !== 'key') {
      if (isUndone || isInDoubt) plan.sets.mark(txn, 'undone');
      if (!isUndone || isInDoubt) plan.sets.mark(txn, 'kept');
    }
    const [state, other] = isUndone ? [step.target, step.expected] : [step.expected, step.target];
    const expected = version && state && { ...state, term: version.term, index: version.index };
    const write: Step = { ...step, action: step.action === 'rewrite' ? 'rewrite' : 'restore', expected, target: other };
    const areSame = isSame(version, step.expected) ? areAlike : this.#isRestored;
    const reason = isInDoubt ? (isReplaced ? 'changed' : 'gap') : this.#reasonToLeave(write, sequel, areSame);
    if (isInDoubt || isUndone === this.#isBack) plan.add({ ...write, action: reason ?? actionAt(write, this.#nowMs) });
    else plan.add({ ...write, txn: 0, action: 'undone' });
  }

  #reasonToLeave(
    { expected, target }: Step,
    sequel: Sequel | undefined,
    areSame: typeof areAlike,
  ): LeftReason | undefined {
    const last = sequel?.last;
    const mayBeUnseen = last === undefined ? sequel === undefined : last.isInGap;
    const current = last?.after;
    if (sequel?.isChangedByOthers) return 'changed';
    if (
      current !== undefined &&
      isUnknown(last!) &&
      (last!.kind === 'touch' || !isSame(current, expected) || !areSame(current, expected))
    )
      return 'changed';
    if (live(expected, this.#nowMs)) return last !== undefined && current === undefined ? 'changed' : undefined;
    return mayBeUnseen && live(target, this.#nowMs) ? 'gap' : undefined;
  }
}

const follow = (sequel: Sequel, change: KeyChange): void => {
  sequel.last = change;
  if (isUndo(change.origin)) sequel.undo = change;
  else if (!isUnknown(change)) sequel.isChangedByOthers = true;
  else if (change.before !== change.after) sequel.undo = undefined;
};

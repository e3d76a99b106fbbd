import { clientOf, mayBeSelected } from '../history/change-counts.js';
import { type History, type KeyChange, liveAt } from '../history/history.js';
import type { ScratchSpace } from '../history/scratch-space.js';
import { isUndo } from '../history/undo-mark.js';
import { areAlike, Damage } from './damage.js';
import { type ForcedSets, UndoPlan } from './plan.js';
import { type Action, isWrite } from './step.js';

const CLIENTS_MAX = 1000;

export interface UndoChoices {
  /** The beginnings of client IDs. Empty: all clients. */
  readonly clients: readonly string[];
  readonly forces: ForcedSets;
  readonly includesLocks: boolean;
}

/**
 * Makes a new plan from the selected writes of a history.
 *
 *  1. For each key, find the selected writes at the end of its history ({@link Damage}). The state before them is its
 *     target. If an undo has set them back, the key is done. If another write follows them, the key is left.
 *  2. Join the transactions among those writes into sets. The requests with which an earlier undo has set back one large
 *     set share no key, so their set ID joins them.
 */
export class Selection {
  readonly plan: UndoPlan;
  /** The number of selected writes by client. Beyond a limit, further clients count as `others`. */
  readonly clients = new Map<string, number>();
  /** The keys of which a gap may hide a write that decides their step. If there are any, the plan must not be used. */
  hiddenKeys = 0;
  /** Whether a write that only the watch has reported may have taken back an unfinished undo. */
  needsMarks = false;
  hasIncrements = false;
  /** Whether a key is left because an undo with another selection has written it. */
  meetsOtherUndo = false;
  readonly #history: History;
  readonly #choices: UndoChoices;
  readonly #nowMs: number;
  /** A selected transaction of each earlier undo, by set ID. */
  readonly #undos = new Map<number, number>();
  /** By set ID: whether an earlier undo's requests are selected from the first one on, and without exception. */
  readonly #isWhollySelected = new Map<number, boolean>();
  /** A transaction of each key that has changed in a gap, where an undo may have begun. */
  readonly #changedInGaps: number[] = [];
  #last: KeyChange | undefined;
  #damage: Damage | undefined;
  #isHidden = false;

  private constructor(plan: UndoPlan, history: History, choices: UndoChoices, nowMs: number) {
    this.plan = plan;
    this.#history = history;
    this.#choices = choices;
    this.#nowMs = nowMs;
  }

  /** @param history must reach the present */
  static async of(history: History, scratch: ScratchSpace, choices: UndoChoices): Promise<Selection> {
    const plan = await UndoPlan.open(scratch, history.txnCount);
    const selection = new Selection(plan, history, choices, scratch.environment.clock.now());
    await history.forEachChange(
      (change) => selection.#addChange(change),
      (origin) => !mayBeSelected({ origin, isInGap: false }, choices.clients),
    );
    selection.#endKey();
    for (const [id, txn] of selection.#undos) {
      if (!selection.#isWhollySelected.get(id) || history.isSetOutside(id)) plan.sets.mark(txn, 'outside');
    }
    if (choices.forces !== 'all')
      selection.hiddenKeys += selection.#changedInGaps.filter((txn) => plan.sets.isLarge(txn)).length;
    await plan.end(choices.forces);
    return selection;
  }

  #addChange(change: KeyChange): void {
    if (change.key !== this.#last?.key) this.#endKey();
    this.#last = change;
    const { before, after, origin, isInGap } = change;
    const { clients } = this.#choices;
    const damage = this.#damage;
    const isSelected = mayBeSelected(change, clients);
    if (isInGap && (isSelected || before === after)) {
      if (before !== after) this.#isHidden = true;
      else if (damage !== undefined && (origin.phase !== 'within' || clients.length > 0)) damage.wasAbsentInGap = true;
      return;
    }
    if (origin.setId !== 0 && (!isSelected || (origin.undo === 'first' && !this.#isWhollySelected.has(origin.setId))))
      this.#isWhollySelected.set(origin.setId, isSelected);
    if (isSelected && (before !== after || isUndo(origin))) this.#addSelected(change);
    if (isSelected || damage === undefined) return;
    if (damage.txn !== 0 && damage.later === 'nothing') {
      if (isInGap) this.#changedInGaps.push(damage.txn);
      this.needsMarks ||= origin.source === 'cluster' && this.#history.isUnfinished(damage.setId);
    }
    damage.follow(change, this.#nowMs);
  }

  #addSelected(change: KeyChange): void {
    const { sets } = this.plan;
    const { kind, before, origin } = change;
    let damage = this.#damage;
    if (damage === undefined || damage.later === 'replaced' || damage.undos.length > 0) {
      if (damage !== undefined && !this.#markSet(damage)) sets.mark(damage.txn, 'left');
      damage = new Damage(before);
      this.#damage = damage;
    }
    damage.isOfUndo &&= isUndo(origin);
    damage.txn = sets.join(damage.txn, origin.txn);
    if (origin.isPartial) sets.mark(origin.txn, 'outside');
    // The requests of an unfinished undo are a part of a set, until all of them have been taken back.
    if (this.#history.isUnfinished(origin.setId))
      for (const mark of ['unfinished', 'undone'] as const) sets.mark(origin.txn, mark);
    const { setId } = origin;
    if (setId !== 0) this.#undos.set(setId, sets.join(this.#undos.get(setId) ?? 0, origin.txn));
    this.hasIncrements ||= kind === 'increment';
    const client = this.clients.size < CLIENTS_MAX || this.clients.has(clientOf(change)) ? clientOf(change) : 'others';
    this.clients.set(client, (this.clients.get(client) ?? 0) + 1);
  }

  /** Returns whether the key is undone. */
  #markSet(damage: Damage): boolean {
    if (this.#history.isUnfinished(damage.setId)) this.plan.sets.mark(damage.txn, 'unfinished');
    this.plan.sets.mark(damage.txn, damage.undos.length > 0 ? 'undone' : 'kept');
    return damage.isUndone(this.#nowMs);
  }

  #endKey(): void {
    const damage = this.#damage;
    const isHidden = this.#isHidden;
    this.#damage = undefined;
    this.#isHidden = false;
    if (isHidden) this.hiddenKeys++;
    if (isHidden || damage === undefined) return;
    const { key, after: expected } = this.#last!;
    const { txn, target } = damage;
    const action = this.#markSet(damage) ? 'undone' : this.#actionFor(damage);
    if (action === 'restore' && damage.wasAbsentInGap) this.hiddenKeys++;
    if (action === 'rewrite' ? damage.isOfUndo : isWrite(action)) this.plan.sets.mark(txn, 'hasEffect');
    this.meetsOtherUndo ||= action === 'changed' && damage.undos.length > 0;
    this.plan.add({ key, action, txn, expected, target });
  }

  #actionFor(damage: Damage): Action {
    const { later, txn, undos } = damage;
    const current = liveAt(this.#last!.after, this.#nowMs);
    const target = liveAt(damage.target, this.#nowMs);
    // An increment that happens to give the old value has still built on the bad one.
    if (later === 'extended' || undos.length > 0) return 'changed';
    const holdsUpSet = txn !== 0 && this.#choices.forces !== 'all';
    if (later === 'replaced') return !holdsUpSet && areAlike(current, target) ? 'none' : 'changed';
    const isLock = !this.#choices.includesLocks && (current?.lock === 'yes' || target?.lock === 'yes');
    if (areAlike(current, target)) return !isLock && (txn !== 0 || damage.isOfUndo) ? 'rewrite' : 'none';
    if (isLock) return 'lock';
    return target === undefined ? 'remove' : 'restore';
  }
}

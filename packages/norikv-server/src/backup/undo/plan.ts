import { clientOf, mayBeSelected } from '../history/change-counts.js';
import { type History, type KeyChange, liveAt } from '../history/history.js';
import type { KeyState } from '../history/key-event.js';
import type { ScratchSpace } from '../history/scratch-space.js';
import { isUndo } from '../history/undo-mark.js';
import { areAlike, Damage, RESTORED_EXPIRY_TOLERANCE_MS } from './damage.js';
import { EarlierUndos } from './earlier-undos.js';
import { OtherUndos } from './other-undos.js';
import { type Action, isLeft, isWrite, noCounts, type Step, StepList } from './step.js';
import { TornSearch } from './torn-search.js';
import { TxnSets } from './txn-sets.js';

const CLIENTS_MAX = 1000;

export interface UndoChoices {
  /** The beginnings of client IDs. Empty: all clients. */
  readonly clients: readonly string[];
  readonly splitsTxns: boolean;
  /** Like `splitsTxns`, but only for the sets that are undone in part. */
  readonly finishesTxns?: boolean;
  readonly includesLocks: boolean;
  /** The plan only checks the result of a run that has left no set torn. */
  readonly isAfterRun?: boolean;
  /** Only the watch continues the history from the latest backup. */
  readonly lacksLogs?: boolean;
}

/** A set with a transaction that is undone in part. */
export interface TornSet {
  /** False if that depends on writes of unknown origin. */
  isCertain: boolean;
  /** One of its keys. */
  key?: Uint8Array;
}

/**
 * Decides what an undo does to each key (docs/rules.md, 26).
 *
 *  1. For each key, find the selected writes at the end of its history ({@link Damage}). The state before them is its
 *     target. If an undo has set them back, the key is done. If another write follows them, the key is left.
 *  2. Join the transactions among those writes into sets ({@link TxnSets}).
 *  3. When all keys are known, leave every set that has a key which is left, or which is outside the selection, or that
 *     would take back a part of another undo ({@link OtherUndos}). Find the transactions of which an earlier undo has
 *     set back only a part ({@link TornSearch}).
 *
 * The plan has no state outside the backups and the cluster: the log shows which writes are an undo's.
 */
export class UndoPlan {
  /** The keys to write, and those that a transaction only checks. */
  readonly steps: StepList;
  readonly left: StepList;
  readonly sets: TxnSets;
  readonly counts: Record<Action, number> = noCounts();
  /** The number of selected writes by client. Beyond a limit, further clients count as `others`. */
  readonly clients = new Map<string, number>();
  /** The keys whose step rests on an assumption about a gap. */
  guessedKeys = 0;
  /** The keys to write whose transactions are too large to be undone atomically. */
  nonAtomicKeys = 0;
  hasIncrements = false;
  /** Whether a selected write has a client ID that several programs may share. */
  mayShareIds = false;
  /** By root. The run keeps it current. */
  readonly torn = new Map<number, TornSet>();
  /** The ID of each set that an undo in several requests has begun, by root. */
  readonly setIds = new Map<number, number>();
  /** The sets that are undone as far as possible on the operator's word. Their undo stays unfinished. */
  readonly forced = new Set<number>();
  /** The sets that are only a part of what an earlier undo has selected. */
  readonly partOfEarlier = new Set<number>();
  /** The clients of the undos that have torn a set. */
  readonly undoClients = new Set<string>();
  /** Whether the selection has an undo that the history shows as unfinished. */
  selectsUnfinishedUndo = false;
  restoresDeletedKeys = false;
  leavesTxns = false;
  /** Whether a key is left because an undo with another selection has written it. */
  meetsOtherUndo = false;
  /** Whether an undo that has written a key which is left is unfinished. */
  meetsUnfinishedUndo = false;
  /** When an unfinished undo of another selection began, whose remaining keys may be among those of the steps. */
  foreignUndoMs: number | undefined;
  /** An unfinished undo has written under another prefix, perhaps the other keys of the selected transactions. */
  readonly hasUnfinishedOutside: boolean;
  /** The time of the first write of {@link undoClients} in those sets. */
  undoSinceMs = Number.POSITIVE_INFINITY;
  readonly #history: History;
  readonly #earlier: EarlierUndos;
  readonly #search: TornSearch;
  readonly #others: OtherUndos;
  readonly #choices: UndoChoices;
  readonly #nowMs: number;
  /** The steps that wait for step 3. */
  readonly #ofTxns: StepList;
  #last: KeyChange | undefined;
  #damage: Damage | undefined;
  #hasChangedInGap = false;
  #firstSelectedMs = Number.POSITIVE_INFINITY;

  private constructor(
    history: History,
    choices: UndoChoices,
    nowMs: number,
    lists: readonly [StepList, StepList, StepList],
  ) {
    this.#history = history;
    this.#choices = choices;
    this.#nowMs = nowMs;
    this.sets = new TxnSets(history.txnCount);
    this.#earlier = new EarlierUndos(history, this.sets);
    this.hasUnfinishedOutside = [...history.setsOutside].some((setId) => history.isUnfinished(setId));
    this.#others = new OtherUndos(history, this.sets);
    this.#search = new TornSearch(history, this.sets);
    [this.steps, this.left, this.#ofTxns] = lists;
  }

  /** @param history must reach the present */
  static async make(history: History, scratch: ScratchSpace, choices: UndoChoices): Promise<UndoPlan> {
    const list = async (): Promise<StepList> => new StepList(await scratch.newSort());
    const lists = [await list(), await list(), await list()] as const;
    const plan = new UndoPlan(history, choices, scratch.environment.clock.now(), lists);
    await history.forEachChange((change) => plan.#addChange(change));
    plan.#endKey();
    plan.#endSets();
    await scratch.forEach(plan.#ofTxns, (step) => plan.#addStepOfSet(step));
    return plan;
  }

  /** Whether the requests for a set go one by one, with its set ID. */
  isInParts(txn: number): boolean {
    return txn !== 0 && (this.sets.isLarge(txn) || this.setIds.has(txn) || this.forced.has(txn));
  }

  #addChange(change: KeyChange): void {
    const previous = change.key === this.#last?.key ? this.#last.origin : undefined;
    if (previous === undefined) this.#endKey();
    this.#last = change;
    const { kind, before, after, origin, isInGap } = change;
    const { clients } = this.#choices;
    const damage = this.#damage;
    const isAttributed = !isInGap || (origin.phase === 'within' && clients.length === 0);
    if (isInGap && before === after) {
      if (damage !== undefined && !isAttributed) damage.wasAbsentInGap = true;
      return;
    }
    const isReversal = damage?.follow(change) ?? false;
    const isSelected = mayBeSelected(change, clients);
    this.#earlier.add(change, isSelected, isReversal);
    if (isSelected && (before !== after || isUndo(origin))) this.#addSelected(change, isAttributed, isReversal);
    if (isUndo(origin)) this.#others.add(change, isSelected || isReversal);
    if (isSelected) {
      // It has taken back an unfinished undo, so undoing it would tear the transactions again.
      if (damage === undefined && isUndo(origin) && this.#history.isUnfinished(previous?.setId ?? 0))
        this.sets.mark(origin.txn, 'outside');
    } else if (damage !== undefined && damage.later !== 'replaced') {
      // The writes of an undo, and of an undo of that, are no later writes. But those of a new undo of the same
      // keys belong to a set of their own.
      const isNewUndo = damage.undone === 'none' && damage.selectedSetId !== 0 && damage.selectedSetId !== origin.setId;
      if (isReversal && damage.undone !== 'some' && !isNewUndo) return;
      // That includes the delete of an absent key: without the damage, it would have deleted the old value.
      damage.later = kind === 'put' || kind === 'delete' ? 'replaced' : 'extended';
    }
  }

  #addSelected(change: KeyChange, isAttributed: boolean, isReversal: boolean): void {
    const { kind, before, origin, isInGap } = change;
    const earlier = this.#damage;
    const isNew = earlier === undefined || earlier.later === 'replaced' || (earlier.isUndone && !isReversal);
    if (isNew && earlier !== undefined) {
      this.#search.add(earlier, true);
      this.#others.endDamage(earlier.txn);
    }
    this.#firstSelectedMs = Math.min(this.#firstSelectedMs, origin.timeMs);
    const damage = isNew ? new Damage(before, this.#nowMs) : earlier;
    this.#damage = damage;
    if (isNew || !isReversal) damage.addSelected(change);
    damage.isUnattributed ||= !isAttributed;
    this.#hasChangedInGap ||= isInGap;
    this.hasIncrements ||= kind === 'increment';
    this.mayShareIds ||= this.#history.mayShareId(change);
    damage.txn = this.sets.join(damage.txn, origin.txn);
    if (origin.isPartial) this.sets.mark(origin.txn, 'outside');
    const client = this.clients.size < CLIENTS_MAX || this.clients.has(clientOf(change)) ? clientOf(change) : 'others';
    this.clients.set(client, (this.clients.get(client) ?? 0) + 1);
  }

  #endKey(): void {
    const damage = this.#damage;
    this.#others.endKey();
    if (damage === undefined) return;
    const { key, after: expected, origin } = this.#last!;
    const action = this.#actionFor(damage, liveAt(expected, this.#nowMs), liveAt(damage.target, this.#nowMs));
    // A key without a transaction still needs a set if it takes back an undo of several keys.
    if (isWrite(action)) damage.txn ||= this.#others.txnOfDamage;
    const { txn, target } = damage;
    this.#others.endDamage(txn);
    const isInDoubt = damage.later === 'nothing' && this.#hasChangedInGap;
    if (isInDoubt || (damage.wasAbsentInGap && action === 'restore')) this.guessedKeys++;
    this.meetsOtherUndo ||= action === 'changed' && isUndo(origin);
    this.#damage = undefined;
    this.#hasChangedInGap = false;
    const step = { key, action, txn, expected, target };
    if (txn === 0) {
      this.#addStep(step);
      return;
    }
    if (action === 'rewrite' ? damage.isOfUndo : isWrite(action)) this.sets.mark(txn, 'hasEffect');
    this.#search.add(damage, isLeft(action) || damage.later !== 'nothing');
    if (!damage.isUndone) this.sets.addStep(step);
    this.#ofTxns.add(action === 'none' && damage.later !== 'nothing' ? { ...step, action: 'returned' } : step);
  }

  /** Finds the torn sets. One that fits into a request is undone atomically, so it is torn only on purpose. */
  #endSets(): void {
    const { sets, torn } = this;
    const { splitsTxns, finishesTxns } = this.#choices;
    const { hiddenInGaps } = this.#search;
    for (const [setId, txn] of this.#search.toContinue()) this.setIds.set(sets.rootOf(txn), setId);
    this.#leavePartsOfEarlier();
    if (!splitsTxns) this.guessedKeys += hiddenInGaps.filter((txn) => this.isInParts(sets.rootOf(txn))).length;
    for (const root of this.#earlier.end()) {
      this.selectsUnfinishedUndo = true;
      torn.set(root, { isCertain: true });
    }
    for (const { txn, setId } of this.#search.torn()) this.#addTorn(txn, setId, true);
    for (const root of sets.rootsInDoubt(this.#choices.isAfterRun === true)) {
      // The plan knows the size neither of a redo, which writes the bad values, nor of what lies outside.
      const mayBeLarge =
        this.isInParts(root) || (!splitsTxns && (sets.has(root, 'maybeRedone') || sets.has(root, 'outside')));
      if (mayBeLarge) torn.set(root, { isCertain: false });
    }
    if (splitsTxns || finishesTxns) this.#forceTorn();
    if (!splitsTxns) this.#addOtherUndos();
  }

  #leavePartsOfEarlier(): void {
    const { sets } = this;
    const { splitsTxns, finishesTxns } = this.#choices;
    const { overlapping, foreign } = this.#others.end();
    for (const [root, reason] of overlapping) {
      this.partOfEarlier.add(root);
      if (!sets.has(root, 'hasEffect')) continue;
      this.meetsOtherUndo ||= sets.reasonToLeave(root) === undefined && !splitsTxns;
      sets.mark(root, reason);
      sets.mark(root, 'leftInLog');
    }
    if (splitsTxns || finishesTxns) return;
    // An undo has selected only writes that preceded it.
    const startsMs = foreign.map((setId) => this.#earlier.requestsOf(setId).firstMs);
    this.foreignUndoMs = startsMs.find((startMs) => startMs >= this.#firstSelectedMs);
  }

  #forceTorn(): void {
    const { sets, torn } = this;
    const { splitsTxns } = this.#choices;
    for (const [root, { isCertain }] of torn) {
      const reason = sets.reasonToLeave(root);
      // It may be whole, which a backup would show.
      if (!isCertain && !splitsTxns && sets.has(root, 'unlogged')) continue;
      // The plan cannot list what lies outside the selection.
      if (reason === undefined || (reason === 'outside' && !splitsTxns)) continue;
      sets.release(root);
      this.forced.add(root);
      torn.delete(root);
    }
  }

  /** An undo of a wider or narrower period restores other values, so any write that may be its own may tear a set. */
  #addOtherUndos(): void {
    const isUnreported = (root: number): boolean => !this.torn.has(root) && !this.forced.has(root);
    for (const [txn, setId] of this.#search.underOtherUndo) {
      if (!isUnreported(this.sets.rootOf(txn))) continue;
      this.meetsUnfinishedUndo = true;
      this.#addTorn(txn, setId, false);
    }
    if (!this.#choices.lacksLogs || this.#choices.isAfterRun) return;
    for (const root of this.sets.rootsWith('left')) {
      if (this.sets.isLarge(root) && !this.sets.has(root, 'leftInLog') && isUnreported(root))
        this.torn.set(root, { isCertain: false });
    }
  }

  #addTorn(txn: number, setId: number, isCertain: boolean): void {
    const { clients, firstMs } = this.#earlier.requestsOf(setId);
    this.torn.set(this.sets.rootOf(txn), { isCertain });
    for (const client of clients) this.undoClients.add(client);
    this.undoSinceMs = Math.min(this.undoSinceMs, firstMs);
  }

  #addStepOfSet(given: Step): void {
    const root = this.sets.rootOf(given.txn);
    const step: Step = { ...given, action: this.#actionInSet(given.action, root) };
    const torn = this.torn.get(root);
    if (torn !== undefined) torn.key ??= step.key.slice();
    else if (this.#choices.splitsTxns && !this.forced.has(root)) {
      this.#addStep({ ...step, txn: 0 });
      return;
    }
    const reason = this.sets.reasonToLeave(root);
    const writes = isWrite(step.action);
    if (torn === undefined && reason === 'outside' && this.hasUnfinishedOutside)
      this.torn.set(root, { isCertain: false, key: step.key.slice() });
    if (writes && reason === undefined && this.sets.isLarge(root)) this.nonAtomicKeys++;
    const action = !writes || reason === undefined ? step.action : step.action === 'rewrite' ? 'none' : reason;
    const isChecked = action === 'none' && reason === undefined && !this.forced.has(root);
    this.#addStep({ ...step, txn: isWrite(action) || isLeft(action) || isChecked ? root : 0, action });
  }

  #actionInSet(action: Action, root: number): Action {
    if (action === 'returned') return this.forced.has(root) ? 'changed' : 'none';
    const isUnwritten = !this.sets.has(root, 'hasEffect') && !this.setIds.has(root);
    return action === 'rewrite' && isUnwritten ? 'none' : action;
  }

  #actionFor(damage: Damage, current: KeyState | undefined, target: KeyState | undefined): Action {
    const { later, isUnattributed } = damage;
    if (damage.isUndone) return damage.isOvertaken ? 'overtaken' : 'undone';
    // The operator must see which key keeps the transaction from being undone.
    const holdsUpSet = damage.txn !== 0 && !this.#choices.splitsTxns && !damage.isInDoubt && !damage.isNil;
    // An increment that happens to give the old value has still built on the bad one.
    if (later === 'extended' || (later === 'replaced' && holdsUpSet)) return 'changed';
    if (later !== 'nothing') return areAlike(current, target, RESTORED_EXPIRY_TOLERANCE_MS) ? 'none' : 'changed';
    if (isUnattributed) return 'gap';
    const isLock = !this.#choices.includesLocks && (current?.lock === 'yes' || target?.lock === 'yes');
    if (areAlike(current, target, 0)) return !isLock && (damage.txn !== 0 || damage.isOfUndo) ? 'rewrite' : 'none';
    if (isLock) return 'lock';
    return target === undefined ? 'remove' : 'restore';
  }

  #addStep(step: Step): void {
    this.counts[step.action]++;
    this.restoresDeletedKeys ||= step.action === 'restore' && step.expected === undefined;
    this.leavesTxns ||= step.txn !== 0 && isLeft(step.action);
    if (isLeft(step.action)) this.left.add(step);
    else if (isWrite(step.action) || step.txn !== 0) this.steps.add(step);
  }
}

import { clientOf, mayBeSelected } from '../history/change-counts.js';
import { type History, type KeyChange, liveAt } from '../history/history.js';
import type { KeyState } from '../history/key-event.js';
import type { ScratchSpace } from '../history/scratch-space.js';
import { type Action, isLeft, noCounts, type Step, StepList } from './step.js';
import { TxnSets } from './txn-sets.js';

/** A put takes a TTL, so the expiry that an undo restores is off by its latency and by the skew of its clock. */
const RESTORED_EXPIRY_TOLERANCE_MS = 60_000;
const CLIENTS_MAX = 1000;

export interface UndoChoices {
  /** The beginnings of client IDs. Empty: all clients. */
  readonly clients: readonly string[];
  readonly splitsTxns: boolean;
  readonly includesLocks: boolean;
}

/** The selected writes of one key, since the last other write that replaced it. */
interface Damage {
  /** The key before the first of them. */
  readonly target: KeyState | undefined;
  txn: number;
  /** What other writes have done to it since. An increment or a touch has `extended` the damaged value. */
  later: 'nothing' | 'extended' | 'replaced';
  /** It changed in a gap, possibly by a selected write. */
  isUnattributed: boolean;
  /** It was absent throughout a gap, or written and deleted there. */
  wasAbsentInGap: boolean;
}

/**
 * Decides what an undo does to each key (docs/rules.md, 26).
 *
 *  1. For each key, find the selected writes at the end of its history. The state before them is its target. If another
 *     write follows them, the key is left.
 *  2. Join the transactions among those writes into sets ({@link TxnSets}).
 *  3. When all keys are known, leave every set that has a key which is left, or which is outside the selection.
 *
 * The plan has no state outside the backups and the cluster. When an undo is repeated, its own writes are later writes.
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
  readonly #choices: UndoChoices;
  readonly #nowMs: number;
  /** The steps that wait for step 3. */
  readonly #ofTxns: StepList;
  #last: KeyChange | undefined;
  #damage: Damage | undefined;
  #hasChangedInGap = false;

  private constructor(
    choices: UndoChoices,
    nowMs: number,
    sets: TxnSets,
    lists: readonly [StepList, StepList, StepList],
  ) {
    this.#choices = choices;
    this.#nowMs = nowMs;
    this.sets = sets;
    [this.steps, this.left, this.#ofTxns] = lists;
  }

  /** @param history must reach the present */
  static async make(history: History, scratch: ScratchSpace, choices: UndoChoices): Promise<UndoPlan> {
    const list = async (): Promise<StepList> => new StepList(await scratch.newSort());
    const lists = [await list(), await list(), await list()] as const;
    const sets = new TxnSets(history.txnCount);
    const plan = new UndoPlan(choices, scratch.environment.clock.now(), sets, lists);
    await history.forEachChange((change) => plan.#addChange(change));
    plan.#endKey();
    await scratch.forEach(plan.#ofTxns, (step) => {
      const reason = sets.reasonToLeave(step.txn);
      const isWrite = step.action === 'restore' || step.action === 'remove';
      if (isWrite && reason === undefined && sets.isLarge(step.txn)) plan.nonAtomicKeys++;
      const txn = reason !== undefined && step.action === 'none' ? 0 : sets.rootOf(step.txn);
      plan.#addStep({ ...step, txn, action: (isWrite && reason) || step.action });
    });
    return plan;
  }

  #addChange(change: KeyChange): void {
    if (change.key !== this.#last?.key) this.#endKey();
    this.#last = change;
    const { kind, before, after, origin, isInGap } = change;
    const { clients } = this.#choices;
    const damage = this.#damage;
    const isAttributed = !isInGap || (origin.phase === 'within' && clients.length === 0);
    if (isInGap && before === after) {
      if (damage !== undefined && !isAttributed) damage.wasAbsentInGap = true;
    } else if (mayBeSelected(change, clients)) {
      if (before !== after) this.#addSelected(change, isAttributed);
    } else if (damage !== undefined && damage.later !== 'replaced') {
      // That includes the delete of an absent key: without the damage, it would have deleted the old value.
      damage.later = kind === 'put' || kind === 'delete' ? 'replaced' : 'extended';
    }
  }

  #addSelected(change: KeyChange, isAttributed: boolean): void {
    const { kind, before, origin, isInGap } = change;
    if (this.#damage?.later === 'replaced') {
      this.sets.mark(this.#damage.txn, 'left');
      this.#damage = undefined;
    }
    this.#damage ??= { target: before, txn: 0, later: 'nothing', isUnattributed: false, wasAbsentInGap: false };
    this.#damage.isUnattributed ||= !isAttributed;
    this.#hasChangedInGap ||= isInGap;
    this.hasIncrements ||= kind === 'increment';
    if (!this.#choices.splitsTxns) this.#damage.txn = this.sets.join(this.#damage.txn, origin.txn);
    if (origin.isPartial) this.sets.mark(origin.txn, 'outside');
    const client = this.clients.size < CLIENTS_MAX || this.clients.has(clientOf(change)) ? clientOf(change) : 'others';
    this.clients.set(client, (this.clients.get(client) ?? 0) + 1);
  }

  #endKey(): void {
    const damage = this.#damage;
    if (damage === undefined) return;
    const { key, after: expected } = this.#last!;
    const { txn, target } = damage;
    const action = this.#actionFor(damage, liveAt(expected, this.#nowMs), liveAt(target, this.#nowMs));
    const isInDoubt = damage.later === 'nothing' && this.#hasChangedInGap;
    if (isInDoubt || (damage.wasAbsentInGap && action === 'restore')) this.guessedKeys++;
    this.#damage = undefined;
    this.#hasChangedInGap = false;
    const step = { key, action, txn, expected, target };
    if (txn === 0) {
      this.#addStep(step);
      return;
    }
    if (isLeft(action)) this.sets.mark(txn, 'left');
    else if (damage.later !== 'nothing') this.sets.mark(txn, 'reverted');
    this.sets.addStep(step);
    this.#ofTxns.add(step);
  }

  #actionFor({ later, isUnattributed }: Damage, current: KeyState | undefined, target: KeyState | undefined): Action {
    if (later !== 'nothing') return areAlike(current, target, RESTORED_EXPIRY_TOLERANCE_MS) ? 'none' : 'changed';
    if (isUnattributed) return 'gap';
    if (areAlike(current, target, 0)) return 'none';
    if (!this.#choices.includesLocks && (current?.lock === 'yes' || target?.lock === 'yes')) return 'lock';
    return target === undefined ? 'remove' : 'restore';
  }

  #addStep(step: Step): void {
    this.counts[step.action]++;
    if (isLeft(step.action)) this.left.add(step);
    else if (step.action !== 'none' || step.txn !== 0) this.steps.add(step);
  }
}

const areAlike = (a: KeyState | undefined, b: KeyState | undefined, toleranceMs: number): boolean =>
  a === undefined || b === undefined
    ? a === b
    : Math.abs(a.expiresAtMs - b.expiresAtMs) <= toleranceMs && Buffer.compare(a.value, b.value) === 0;

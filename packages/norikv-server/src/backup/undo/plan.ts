import { live } from '../../core/state-machine/txn-evaluation.js';
import type { ScratchSpace } from '../history/scratch-space.js';
import { isLeft, isWrite, noCounts, type Step, StepList } from './step.js';
import { TxnSets } from './txn-sets.js';

/** The sets whose keys are undone although others of them are left. */
export type ForcedSets = 'none' | 'torn' | 'all';

/**
 * What one run of an undo does (docs/rules.md, 26).
 *
 * The steps arrive key by key, from the history or from a stored plan. But a transaction must stay whole, and a later
 * key may still join two sets of transactions, or give a reason to leave one. So:
 *
 *  1. Keep the steps of transactions in a temporary file, and note in {@link sets} what each says about its set.
 *  2. When all keys are known, leave every set that has a key which is left or outside the selection.
 */
export class UndoPlan {
  readonly steps: StepList;
  readonly left: StepList;
  readonly sets: TxnSets;
  readonly counts = noCounts();
  /** A key of each set that is undone in part, by root. The run keeps it current. */
  readonly torn = new Map<number, Uint8Array>();
  /** A key of each torn set that is finished on the operator's word, without the keys that are left. */
  readonly forced = new Map<number, Uint8Array>();
  /** The keys to write whose transactions are too large to be undone atomically. */
  nonAtomicKeys = 0;
  /** Whether a key gets back a value with an expiry. */
  restoresExpiry = false;
  /** The earliest time at which a key to restore is absent, perhaps by its expiry. */
  absentFromMs = Number.POSITIVE_INFINITY;
  readonly #scratch: ScratchSpace;
  readonly #ofTxns: StepList;
  readonly #nowMs: number;

  private constructor(scratch: ScratchSpace, txnCount: number, lists: readonly [StepList, StepList, StepList]) {
    this.#scratch = scratch;
    this.#nowMs = scratch.environment.clock.now();
    this.sets = new TxnSets(txnCount);
    [this.steps, this.left, this.#ofTxns] = lists;
  }

  static async open(scratch: ScratchSpace, txnCount: number): Promise<UndoPlan> {
    const list = async (): Promise<StepList> => new StepList(await scratch.newSort());
    return new UndoPlan(scratch, txnCount, [await list(), await list(), await list()]);
  }

  add(step: Step): void {
    if (step.txn === 0) {
      this.#addFinal(step);
      return;
    }
    if (isLeft(step.action)) this.sets.mark(step.txn, 'left');
    if (step.action !== 'undone') this.sets.addStep(step);
    this.#ofTxns.add(step);
  }

  end(forces: ForcedSets): Promise<void> {
    const { sets } = this;
    return this.#scratch.forEach(this.#ofTxns, (step) => {
      const root = sets.rootOf(step.txn);
      const isTorn = sets.isTorn(root);
      let reason = sets.reasonToLeave(root);
      // The plan cannot list the keys outside the selection, so finishing does not cover them.
      const isForced =
        reason !== undefined && (forces === 'all' || (forces === 'torn' && isTorn && reason !== 'outside'));
      const named = isForced ? this.forced : this.torn;
      if (isTorn && !named.has(root)) named.set(root, step.key.slice());
      if (isForced) reason = undefined;
      const txn = forces === 'all' && !isTorn ? 0 : root;
      let { action } = step;
      if (action === 'rewrite' && (reason !== undefined || !(isTorn || sets.has(root, 'hasEffect')))) action = 'none';
      if (isWrite(action) && reason !== undefined) action = reason;
      if (isWrite(action) && txn !== 0 && sets.isLarge(root)) this.nonAtomicKeys++;
      this.#addFinal({ ...step, txn, action });
    });
  }

  #addFinal(step: Step): void {
    this.counts[step.action]++;
    if (isWrite(step.action) && live(step.target, this.#nowMs)?.expiresAtMs) this.restoresExpiry = true;
    if (isWrite(step.action) && live(step.target, this.#nowMs) && step.expected?.expiresAtMs !== 0)
      this.absentFromMs = Math.min(this.absentFromMs, step.expected?.expiresAtMs ?? 0);
    if (isLeft(step.action)) this.left.add(step);
    else if (isWrite(step.action)) this.steps.add(step);
  }
}

import { LIMITS } from 'norikv-protocol';
import type { Step } from './step.js';

/** What one request can carry, in the units of {@link weightOf}. */
export const REQUEST_WEIGHT = LIMITS.requestBytesMax - 1024;
/** Each key takes a check and a write. */
const WEIGHT_MIN = Math.floor(REQUEST_WEIGHT / (LIMITS.txnOperationsMax / 2));
const STEP_OVERHEAD_BYTES = 64;

export const weightOf = ({ key, target }: Step): number =>
  Math.max(WEIGHT_MIN, STEP_OVERHEAD_BYTES + 2 * key.length + (target?.value.length ?? 0));

/** `outside`: it wrote outside the selection. `left`: a key has a later write, or is left for another reason. */
const MARKS = { outside: 1, left: 2 } as const;

/** What has become of a transaction's writes. */
const FATES = { undone: 1, kept: 2, maybeUndone: 4, maybeKept: 8 } as const;
export type Fate = keyof typeof FATES;

/**
 * The selected transactions, in disjoint sets (union-find). Setting a key back undoes all its selected writes, so the
 * transactions that share a key are undone together or not at all. Takes 10 bytes for each.
 */
export class TxnSets {
  /** 0 for the root of a set. */
  readonly #parents: Uint32Array;
  readonly #marks: Uint8Array;
  readonly #weights: Float32Array;
  /** By transaction, not by set: an undo of fewer transactions may have been complete. */
  readonly #fates: Uint8Array;

  constructor(txnCount: number) {
    this.#parents = new Uint32Array(txnCount + 1);
    this.#marks = new Uint8Array(txnCount + 1);
    this.#weights = new Float32Array(txnCount + 1);
    this.#fates = new Uint8Array(txnCount + 1);
  }

  rootOf(txn: number): number {
    const parents = this.#parents;
    let at = txn;
    for (; parents[at] !== 0; at = parents[at]!) parents[at] = parents[parents[at]!] || parents[at]!;
    return at;
  }

  /** Returns a member of the joined set. 0 stands for no transaction. */
  join(a: number, b: number): number {
    if (a === 0 || b === 0) return a || b;
    const root = this.rootOf(a);
    const other = this.rootOf(b);
    if (root === other) return root;
    this.#parents[other] = root;
    this.#marks[root]! |= this.#marks[other]!;
    this.#weights[root]! += this.#weights[other]!;
    return root;
  }

  mark(txn: number, mark: keyof typeof MARKS): void {
    if (txn !== 0) this.#marks[this.rootOf(txn)]! |= MARKS[mark];
  }

  addStep(step: Step): void {
    this.#weights[this.rootOf(step.txn)]! += weightOf(step);
  }

  /** Whether undoing the set takes several requests. */
  isLarge(txn: number): boolean {
    return this.#weights[this.rootOf(txn)]! > REQUEST_WEIGHT;
  }

  reasonToLeave(txn: number): 'outside' | 'transaction' | undefined {
    const marks = this.#marks[this.rootOf(txn)]!;
    if (marks & MARKS.outside) return 'outside';
    return marks & MARKS.left ? 'transaction' : undefined;
  }

  addFate(txn: number, fate: Fate): void {
    if (txn !== 0) this.#fates[txn]! |= FATES[fate];
  }

  /** Visits the set of each transaction that has, or may have, both writes that are undone and writes that are not. */
  forEachTorn(visit: (root: number, isCertain: boolean) => void): void {
    for (let txn = 1; txn < this.#fates.length; txn++) {
      const fates = this.#fates[txn]!;
      if (!(fates & (FATES.undone | FATES.maybeUndone) && fates & (FATES.kept | FATES.maybeKept))) continue;
      visit(this.rootOf(txn), (fates & FATES.undone) !== 0 && (fates & FATES.kept) !== 0);
    }
  }
}

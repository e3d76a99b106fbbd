import { LIMITS } from 'norikv-protocol';
import type { Step } from './step.js';

/** What one request can carry, in the units of {@link weightOf}. */
export const REQUEST_WEIGHT = LIMITS.requestBytesMax - 1024;
/** Each key takes a range, which has its bytes twice, and a write. */
const WEIGHT_MIN = Math.floor(REQUEST_WEIGHT / (LIMITS.txnOperationsMax / 2));
const STEP_OVERHEAD_BYTES = 64;

export const weightOf = ({ key, target }: Step): number =>
  Math.max(WEIGHT_MIN, STEP_OVERHEAD_BYTES + 3 * key.length + (target?.value.length ?? 0));

const MARKS = {
  /** A transaction wrote outside the selection. */
  outside: 1,
  /** A key has a later write, or is left for another reason. */
  left: 2,
  /** Undoing it changes a key, or takes back an undo. */
  hasEffect: 4,
  /** An undo has written a key, and has not been taken back. */
  undone: 8,
  /** A key still has its selected writes. */
  kept: 16,
  /** An undo may have sent only some of its requests for the set. */
  unfinished: 32,
} as const;

/**
 * The selected transactions, in disjoint sets (union-find). Setting a key back undoes all its selected writes, so the
 * transactions that share a key are undone together or not at all. Takes 9 bytes for each.
 */
export class TxnSets {
  /** 0 for the root of a set. */
  readonly #parents: Uint32Array;
  readonly #marks: Uint8Array;
  readonly #weights: Float32Array;

  constructor(txnCount: number) {
    this.#parents = new Uint32Array(txnCount + 1);
    this.#marks = new Uint8Array(txnCount + 1);
    this.#weights = new Float32Array(txnCount + 1);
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

  has(txn: number, mark: keyof typeof MARKS): boolean {
    return (this.#marks[this.rootOf(txn)]! & MARKS[mark]) !== 0;
  }

  /** Whether some keys of the set are undone and others are not. Those may lie outside the selection. */
  isTorn(txn: number): boolean {
    return (
      this.has(txn, 'unfinished') && this.has(txn, 'undone') && (this.has(txn, 'kept') || this.has(txn, 'outside'))
    );
  }
}

import { LIMITS } from 'norikv-protocol';
import type { Step } from './step.js';

/** What one request can carry, in the units of {@link weightOf}. */
export const REQUEST_WEIGHT = LIMITS.requestBytesMax - 1024;
/** Each key takes a check and a write. */
const WEIGHT_MIN = Math.floor(REQUEST_WEIGHT / (LIMITS.txnOperationsMax / 2));
const STEP_OVERHEAD_BYTES = 64;

export const weightOf = ({ key, target }: Step): number =>
  Math.max(WEIGHT_MIN, STEP_OVERHEAD_BYTES + 2 * key.length + (target?.value.length ?? 0));

/** `outside`: it wrote outside the selection. `left`: a key is left. `reverted`: a later write has set a key back. */
const MARKS = { outside: 1, left: 2, reverted: 4 } as const;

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
    // Only in a large set can an interrupted undo have set back some of the keys.
    return marks & MARKS.left || (marks & MARKS.reverted && !this.isLarge(txn)) ? 'transaction' : undefined;
  }
}

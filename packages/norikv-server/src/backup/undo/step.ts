// What an undo does to one key, and its encoding in a temporary file.
import { live } from '../../core/state-machine/txn-evaluation.js';
import { ByteReader } from '../../domain/codec/byte-reader.js';
import { ByteWriter } from '../../domain/codec/byte-writer.js';
import { NO_VALUE } from '../../domain/kv/read.js';
import type { StoredValue } from '../../ports/stored-value.js';
import type { ExternalSort } from '../history/external-sort.js';

/**
 * Why a key is left:
 * - `changed`: it has a later write.
 * - `outside`: its transaction also wrote keys outside the selection.
 * - `transaction`: another key of its transaction is left.
 * - `lock`: it is a lock whose TTL has not ended.
 * - `gap`: it changed in a gap, and that change may not belong to the selection.
 * - `overtaken`: an earlier undo has restored it over a touch or a delete, and has not made that change again.
 */
export const LEFT_REASONS = ['changed', 'outside', 'transaction', 'lock', 'gap', 'overtaken'] as const;
export type LeftReason = (typeof LEFT_REASONS)[number];

/**
 * `none`: the key is as it was before already. `undone`: an earlier undo has set it back. `returned`: a later write has,
 * which the plan lists if the rest of its transaction is undone on the operator's word. `rewrite`: the selected writes
 * cancel each other, and the undo writes the same state again. Without that mark, a narrower undo would set back a part
 * of them a second time.
 */
const ACTIONS = ['restore', 'remove', 'rewrite', 'none', 'undone', 'returned', ...LEFT_REASONS] as const;
export type Action = (typeof ACTIONS)[number];

export const isLeft = (action: Action): action is LeftReason => LEFT_REASONS.includes(action as LeftReason);

export const isWrite = (action: Action): boolean => action === 'restore' || action === 'remove' || action === 'rewrite';

export const writeCount = ({ restore, remove, rewrite }: Readonly<Record<Action, number>>): number =>
  restore + remove + rewrite;

export const noCounts = (): Record<Action, number> => ({
  restore: 0,
  remove: 0,
  rewrite: 0,
  none: 0,
  undone: 0,
  returned: 0,
  changed: 0,
  outside: 0,
  transaction: 0,
  lock: 0,
  gap: 0,
  overtaken: 0,
});

export interface Step {
  readonly key: Uint8Array;
  readonly action: Action;
  /** The steps with one number are applied together. 0: on its own. */
  readonly txn: number;
  /** What the cluster must still have. Only its version and expiry are kept. */
  readonly expected: StoredValue | undefined;
  readonly target: StoredValue | undefined;
}

/** What a step that is not left does at a time, by which either state may have expired. */
export const actionAt = ({ action, txn, expected, target }: Step, nowMs: number): Action => {
  if (action === 'none' || action === 'rewrite') return action;
  if (live(target, nowMs)) return 'restore';
  return live(expected, nowMs) ? 'remove' : txn === 0 ? 'none' : 'rewrite';
};

const writeState = (state: StoredValue | undefined, value: Uint8Array | undefined, to: ByteWriter): void => {
  to.u8(Number(state !== undefined));
  if (state === undefined) return;
  to.varint(state.term);
  to.varint(state.index);
  to.varint(state.expiresAtMs);
  to.blob(value ?? NO_VALUE);
};

const readState = (from: ByteReader): StoredValue | undefined =>
  from.u8() === 0
    ? undefined
    : { term: from.varint(), index: from.varint(), expiresAtMs: from.varint(), value: from.blob() };

/** Steps on disk. Those of one transaction are adjacent. */
export class StepList implements Iterable<Step> {
  readonly #sort: ExternalSort;
  readonly #to = new ByteWriter();
  readonly #order = Buffer.alloc(4);

  constructor(sort: ExternalSort) {
    this.#sort = sort;
  }

  add({ key, action, txn, expected, target }: Step): void {
    const to = this.#to;
    to.reset();
    to.blob(key);
    to.u8(ACTIONS.indexOf(action));
    to.varint(txn);
    writeState(expected, undefined, to);
    writeState(target, isWrite(action) ? target?.value : undefined, to);
    this.#order.writeUInt32BE(txn);
    this.#sort.add(txn === 0 ? NO_VALUE : this.#order, to.view());
  }

  *[Symbol.iterator](): Generator<Step, undefined> {
    for (const { data } of this.#sort.sorted()) {
      const from = new ByteReader(data);
      yield {
        key: from.blob(),
        action: ACTIONS[from.u8()]!,
        txn: from.varint(),
        expected: readState(from),
        target: readState(from),
      };
    }
  }
}

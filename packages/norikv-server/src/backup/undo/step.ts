// What an undo does to one key, and its encoding (docs/formats/undo-plan.md).
import { live } from '../../core/state-machine/txn-evaluation.js';
import { ByteReader } from '../../domain/codec/byte-reader.js';
import { ByteWriter } from '../../domain/codec/byte-writer.js';
import { NO_VALUE } from '../../domain/kv/read.js';
import type { StoredValue } from '../../ports/stored-value.js';
import type { ExternalSort } from '../history/external-sort.js';

/** Why a key is left. `cli/history/undo-report.ts` explains each reason. */
export const LEFT_REASONS = ['changed', 'outside', 'transaction', 'lock', 'gap'] as const;
export type LeftReason = (typeof LEFT_REASONS)[number];

/**
 * Stored plans have the positions in this list.
 * - `rewrite`: the selected writes cancel each other, and the undo writes the same state again. Without that write, a
 *   narrower undo would set back a part of them a second time.
 * - `none`: the key is as it was before already. `undone`: an undo has set it back.
 */
const ACTIONS = ['restore', 'remove', 'rewrite', 'none', 'undone', ...LEFT_REASONS] as const;
export type Action = (typeof ACTIONS)[number];
export type Counts = Record<Action, number>;

export const isLeft = (action: Action): action is LeftReason => LEFT_REASONS.includes(action as LeftReason);
export const isWrite = (action: Action): boolean => action === 'restore' || action === 'remove' || action === 'rewrite';
export const writeCount = ({ restore, remove, rewrite }: Readonly<Counts>): number => restore + remove + rewrite;
export const noCounts = (): Counts => Object.fromEntries(ACTIONS.map((action) => [action, 0])) as Counts;

export interface Step {
  readonly key: Uint8Array;
  readonly action: Action;
  /** The steps with one number are applied together. 0: on its own. */
  readonly txn: number;
  /** What the cluster must still have. Going back restores it. */
  readonly expected: StoredValue | undefined;
  readonly target: StoredValue | undefined;
}

/** What a write does at a time, by which either state may have expired. */
export const actionAt = ({ action, expected, target }: Step, nowMs: number): Action => {
  if (action === 'rewrite') return action;
  return live(target, nowMs) ? 'restore' : live(expected, nowMs) ? 'remove' : 'rewrite';
};

export const writeStep = ({ key, action, txn, expected, target }: Step, to: ByteWriter): void => {
  to.blob(key);
  to.u8(ACTIONS.indexOf(action));
  to.varint(txn);
  for (const state of isWrite(action) ? [expected, target] : [undefined, undefined]) {
    to.u8(Number(state !== undefined));
    if (state === undefined) continue;
    to.varint(state.term);
    to.varint(state.index);
    to.varint(state.expiresAtMs);
    to.blob(state.value);
  }
};

const readState = (from: ByteReader): StoredValue | undefined =>
  from.u8() === 0
    ? undefined
    : { term: from.varint(), index: from.varint(), expiresAtMs: from.varint(), value: from.blob() };

export const readStep = (from: ByteReader): Step => ({
  key: from.blob(),
  action: ACTIONS[from.u8()]!,
  txn: from.varint(),
  expected: readState(from),
  target: readState(from),
});

/** Steps in a temporary file. Those of one transaction are adjacent. */
export class StepList implements Iterable<Step> {
  readonly #sort: ExternalSort;
  readonly #to = new ByteWriter();
  readonly #order = Buffer.alloc(4);

  constructor(sort: ExternalSort) {
    this.#sort = sort;
  }

  add(step: Step): void {
    this.#to.reset();
    writeStep(step, this.#to);
    this.#order.writeUInt32BE(step.txn);
    this.#sort.add(step.txn === 0 ? NO_VALUE : this.#order, this.#to.view());
  }

  *encoded(): Generator<Uint8Array, undefined> {
    for (const { data } of this.#sort.sorted()) yield data;
  }

  *[Symbol.iterator](): Generator<Step, undefined> {
    for (const data of this.encoded()) yield readStep(new ByteReader(data));
  }
}

// The outcome of an applied write, and its encoding in the applied state (docs/formats/applied-state.md).
import type { ByteReader } from '../codec/byte-reader.js';
import type { ByteWriter } from '../codec/byte-writer.js';

/** The result of a write's first application. Versions are (term, index); zero where the key had none. */
export interface Outcome {
  readonly status: 'done' | 'version_mismatch' | 'already_exists';
  /** On success, the write's version. Otherwise the key's version that failed the condition. */
  readonly term: number;
  readonly index: number;
  /** On success, whether each operation found its key; those beyond the end did. Empty on failure. */
  readonly existed: readonly boolean[];
  /** On failure, the position of the operation whose condition did not hold. */
  readonly failedOperation: number;
  /** The entry's time. */
  readonly timeMs: number;
}

const STATUSES = ['done', 'version_mismatch', 'already_exists'] as const;

export const encodeOutcome = (outcome: Outcome, to: ByteWriter): void => {
  to.u8(STATUSES.indexOf(outcome.status));
  to.varint(outcome.term);
  to.varint(outcome.index);
  to.varint(outcome.timeMs);
  to.varint(outcome.failedOperation);
  to.varint(outcome.existed.length);
  for (const existed of outcome.existed) to.u8(existed ? 1 : 0);
};

/** @throws RangeError if the bytes are not what {@link encodeOutcome} writes. */
export const decodeOutcome = (from: ByteReader): Outcome => {
  const status = STATUSES[from.u8()];
  if (status === undefined) throw new RangeError('an outcome has an unknown status');
  const term = from.varint();
  const index = from.varint();
  const timeMs = from.varint();
  const failedOperation = from.varint();
  const count = from.varint();
  if (count > from.remaining) throw new RangeError('an outcome claims more operations than it has bytes');
  const existed: boolean[] = [];
  for (let i = 0; i < count; i++) existed.push(from.u8() === 1);
  return { status, term, index, existed, failedOperation, timeMs };
};

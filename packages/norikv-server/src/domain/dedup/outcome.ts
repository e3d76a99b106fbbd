// The outcome of an applied write, and its encoding in the applied state (docs/formats/applied-state.md).
import type { ByteReader } from '../codec/byte-reader.js';
import type { ByteWriter } from '../codec/byte-writer.js';
import type { TxnVerdict } from '../kv/txn.js';
import { decodeVerdict, encodeVerdict } from '../kv/txn-codec.js';
import type { AttemptId } from '../txn/step.js';

/** The result of a write's first application. Versions are (term, index); zero where the key had none. */
export interface Outcome {
  /** With `txn`, only `timeMs` and `verdict` have a meaning. */
  readonly status: 'done' | 'version_mismatch' | 'already_exists' | 'txn';
  /** On success, the write's version. Otherwise the key's version that failed the condition. */
  readonly term: number;
  readonly index: number;
  /** On success, whether each operation found its key; those beyond the end did. Empty on failure. */
  readonly existed: readonly boolean[];
  /** On failure, the position of the operation whose condition did not hold. */
  readonly failedOperation: number;
  /** The entry's time. */
  readonly timeMs: number;
  /** Set if the status is `txn`. */
  readonly verdict?: TxnVerdict;
  /**
   * The hash of the request's keys, or the attempt that has decided it (core/proposals/outcome-guard.ts).
   * It is not stored, and differs between replicas.
   */
  origin?: number | AttemptId;
}

const STATUSES = ['done', 'version_mismatch', 'already_exists', 'txn'] as const;
const NONE: readonly boolean[] = [];
/** Approximate bytes of memory. They decide evictions, so they are part of applied state format 5. */
const VERDICT_BYTES = 128;
const WRITE_RESULT_BYTES = 64;
const READ_BYTES = 256;
/** Unlike the rest of an outcome, a value is as large when encoded, and a flush holds several copies of that. */
const VALUE_WEIGHT = 8;

/** The outcome of a transaction. It copies the values read, which as views would keep their whole buffers alive. */
export const txnOutcome = (original: TxnVerdict, timeMs: number): Outcome => {
  let verdict = original;
  if (original.ok && original.reads.length > 0) {
    const reads = original.reads.map((read) => read && { ...read, value: new Uint8Array(read.value) });
    verdict = { ok: true, reads, writes: original.writes };
  }
  return { status: 'txn', term: 0, index: 0, existed: NONE, failedOperation: 0, timeMs, verdict };
};

/** The memory that a transaction's outcome takes beyond that of other outcomes. 0 for those. */
export const verdictBytes = ({ verdict }: Outcome): number => {
  if (verdict === undefined) return 0;
  if (!verdict.ok) return VERDICT_BYTES;
  let bytes = VERDICT_BYTES + verdict.writes.length * WRITE_RESULT_BYTES;
  for (const read of verdict.reads) bytes += READ_BYTES + VALUE_WEIGHT * (read?.value.length ?? 0);
  return bytes;
};

/** The approximate memory of a whole outcome, with values at their real size. */
export const memoryBytes = (outcome: Outcome): number => {
  let bytes = VERDICT_BYTES + 8 * outcome.existed.length + verdictBytes(outcome);
  for (const read of outcome.verdict?.ok ? outcome.verdict.reads : []) {
    bytes -= (VALUE_WEIGHT - 1) * (read?.value.length ?? 0);
  }
  return bytes;
};

export const encodeOutcome = (outcome: Outcome, to: ByteWriter): void => {
  to.u8(STATUSES.indexOf(outcome.status));
  if (outcome.verdict !== undefined) {
    to.varint(outcome.timeMs);
    encodeVerdict(outcome.verdict, to);
    return;
  }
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
  if (status === 'txn') {
    const timeMs = from.varint();
    return txnOutcome(decodeVerdict(from), timeMs);
  }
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

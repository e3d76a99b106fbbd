// Decodes a `TxnRequest` that uses a view. Only this file knows which of its fields may be combined.
import { LIMITS } from 'norikv-protocol';
import type { KeyRange } from '../../domain/kv/scan-range.js';
import type { TxnMessage, ViewOperation } from '../../domain/kv/txn-message.js';
import type { NodeError } from '../../domain/node-error.js';
import { listProblem } from './txn-validation.js';
import { invalid, keyProblem } from './validation.js';

/** The bound after a key is that key and a zero byte. */
const BOUND_BYTES_MAX = LIMITS.keyBytesMax + 1;

const rangeProblem = ({ start, end }: KeyRange): NodeError | undefined => {
  const bytes = Math.max(start.length, end.length);
  return bytes > BOUND_BYTES_MAX ? invalid(`A bound has ${bytes} bytes; the limit is ${BOUND_BYTES_MAX}.`) : undefined;
};

const prefixProblem = (prefix: Uint8Array | undefined): NodeError | undefined =>
  prefix !== undefined && prefix.length > LIMITS.keyBytesMax ? keyProblem(prefix) : undefined;

/** Its checks, reads and writes have passed `txnProblem`. @throws NodeError `INVALID_ARGUMENT` */
export const decodeViewOperation = (message: TxnMessage): ViewOperation => {
  const { checks, reads, writes, lock, view, unchanged, openView, closeView, scanPrefix, snapshotPrefix } = message;
  const isCommit = checks.length + writes.length > 0;
  if (lock !== undefined) throw invalid('A transaction with lock cannot use a view.');
  if (openView && (isCommit || view !== undefined || unchanged !== undefined)) {
    throw invalid('A transaction that opens a view may have only reads. Send the rest with the view that it returns.');
  }
  if (closeView && (isCommit || view === undefined || reads.length > 0)) {
    throw invalid('A request that closes a view must have that view and nothing else.');
  }
  if (openView === 'transaction' && snapshotPrefix !== undefined) {
    throw invalid('Only a snapshot can have a prefix. Omit it for a transaction view.');
  }
  const longPrefix = prefixProblem(scanPrefix) ?? prefixProblem(snapshotPrefix);
  if (longPrefix !== undefined) throw longPrefix;

  if (openView === 'snapshot') return { kind: 'openSnapshot', prefix: snapshotPrefix, implicit: message.implicit };
  if (openView === 'transaction') {
    const { run, contended, hasWritten, pool } = message;
    return { kind: 'openTransactionView', reads, scanPrefix, run, contended, hasWritten, pool };
  }

  if (isCommit && reads.length > 0) {
    throw invalid('A transaction in a view cannot have reads beside checks or writes. Read first, and then commit.');
  }
  if (view === undefined) throw invalid('Unchanged ranges need the transaction view in which they were read.');
  if (isCommit) {
    const longBound = unchanged && listProblem('Range', unchanged, rangeProblem);
    if (longBound !== undefined) throw longBound;
    return { kind: 'commit', view };
  }
  if (unchanged !== undefined) throw invalid('A transaction with unchanged ranges needs at least one check or write.');
  return { kind: closeView ? 'close' : 'read', view };
};

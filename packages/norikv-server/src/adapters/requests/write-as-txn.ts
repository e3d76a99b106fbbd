// Runs the puts and deletes that need a transaction, for every transport.
import { LIMITS } from 'norikv-protocol';
import { keptTtlOfAbsentKey } from '../../core/proposals/txn-result.js';
import { conditionFailed, invalid, operationProblem } from '../../core/requests/validation.js';
import { type BatchWrite, batchTxn } from '../../domain/kv/batch-txn.js';
import type { Txn, TxnResult } from '../../domain/kv/txn.js';
import { NodeError } from '../../domain/node-error.js';
import type { ResultSink } from '../../ports/kv.js';

/** Reports each write to the sink, as an atomic batch does. Rejects with the error that fails all writes. */
export const writeAsTxn = async (
  writes: readonly BatchWrite[],
  sink: ResultSink,
  run: (txn: Txn) => Promise<TxnResult>,
): Promise<void> => {
  for (const write of writes) {
    const problem = operationProblem(write);
    if (problem !== undefined) throw problem;
  }
  const { txn, positionOf, resultsOf } = batchTxn(writes);
  const count = txn.checks.length + txn.reads.length + txn.writes.length;
  if (count > LIMITS.txnOperationsMax) {
    throw invalid(
      `The batch has ${count} writes and conditions. With several hash tags, or a put that keeps its TTL or has an ` +
        `absolute expiry, the limit is ${LIMITS.txnOperationsMax}. Split the batch, or send independent writes.`,
    );
  }
  const result = await run(txn).catch((error: unknown) => {
    if (!(error instanceof NodeError) || error.writeIndex === undefined) throw error;
    throw error.atWrite(positionOf({ reason: 'absent', index: error.writeIndex }));
  });
  if (!result.ok) {
    const at = positionOf(result);
    const { ifAbsent, ifVersion } = writes[at]!;
    if (!ifAbsent && ifVersion === undefined) throw keptTtlOfAbsentKey(at);
    throw conditionFailed(ifAbsent, result.current, at, writes.length);
  }
  for (const [at, { version, existed }] of resultsOf(result).entries()) {
    sink.written(writes[at]!.tag, version.term, version.index, existed);
  }
};

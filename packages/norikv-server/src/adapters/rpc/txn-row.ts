// The transaction rows of an operation frame.
import { decodeTxnRequest, isWritingTxn, OPERATION_KIND, type OperationReader } from 'norikv-protocol';
import { isWaiter } from '../../core/admission/admitted-reads.js';
import type { TxnMessage } from '../../domain/kv/txn-message.js';
import { NodeError } from '../../domain/node-error.js';
import type { TxnRequest, WriteIdentity } from '../../ports/kv.js';
import type { Trace } from '../../ports/trace.js';
import { toNodeError } from './error-details.js';
import type { Cancellable } from './operation-slots.js';

/** Returns the transaction of the reader's row, or the error that fails only this row. */
export const txnOfRow = ({ kind, txn: message }: OperationReader): TxnMessage | NodeError => {
  let txn: TxnMessage;
  try {
    txn = decodeTxnRequest(message);
    // Views of the frame would keep all of it in memory during the wait.
    if (isWaiter(txn)) txn = decodeTxnRequest(new Uint8Array(message));
  } catch (error) {
    return toNodeError(error);
  }
  // A client retries such a row without a sequence, so its writes could be applied twice.
  if (kind === OPERATION_KIND.readTxn && isWritingTxn(txn)) {
    return new NodeError('INVALID_ARGUMENT', 'A row of kind 6 (read-only transaction) has writes: send it as kind 5');
  }
  return txn;
};

/** `RESOURCE_EXHAUSTED` would mean that nothing was written. Clients retry this code with the same sequence. */
export const undeliverableResult = (): NodeError =>
  new NodeError(
    'COMMIT_TIMEOUT',
    'The transaction was executed, but its result does not fit into the response of this batch. ' +
      'Retry it with the same sequence in a smaller batch to receive the result',
  );

export class RunningTxn implements TxnRequest<TxnMessage>, Cancellable {
  cancelled = false;
  onCancel: (() => void) | undefined;

  constructor(
    readonly txn: TxnMessage,
    readonly identity: WriteIdentity | undefined,
    readonly deadlineMs: number,
    readonly trace: Trace | undefined,
  ) {}

  cancel(): void {
    this.cancelled = true;
    this.onCancel?.();
  }
}

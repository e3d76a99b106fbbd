// Turns the state machine's results into responses on a request's sink.
import type { Sweep } from '../../domain/kv/command.js';
import { NodeError } from '../../domain/node-error.js';
import type { WriteRequest } from '../../ports/kv.js';
import type { ApplyResult } from './group-state-machine.js';
import { sequenceReused, TxnWriteRequest } from './txn-write.js';

/** A write without operations. It advances its group's time, may carry a sweep, and then calls `settled`. */
export interface TimeRequest extends WriteRequest {
  readonly sweep?: Sweep | undefined;
  settled(error: NodeError | undefined): void;
}

export const isTimeRequest = (request: WriteRequest): request is TimeRequest =>
  request.operations.length === 0 && !(request instanceof TxnWriteRequest);

/** Fails every operation of a request with the same error. */
export const failRequest = (request: WriteRequest, error: NodeError): void => {
  if (request instanceof TxnWriteRequest) request.fail(error);
  else if (isTimeRequest(request)) request.settled(error);
  for (const operation of request.operations) request.sink.failed(operation.tag, error);
};

/** Reports the result of an applied request. */
export const respond = (request: WriteRequest, result: ApplyResult): void => {
  const { operations, sink } = request;
  if (isTimeRequest(request)) {
    request.settled(result instanceof NodeError ? result : undefined);
    return;
  }
  if (result instanceof NodeError) {
    failRequest(request, result);
    return;
  }
  if (result === 'below_floor' || result === 'unknown') {
    failRequest(request, result === 'unknown' ? outcomeUnknown() : staleSequence());
    return;
  }
  if (operations.length === 0) {
    (request as TxnWriteRequest).settle(result);
    return;
  }
  if (result.status === 'done') {
    for (let i = 0; i < operations.length; i++) {
      sink.written(operations[i]!.tag, result.term, result.index, result.existed[i] ?? true);
    }
    return;
  }
  if (result.status === 'txn') {
    failRequest(request, sequenceReused());
    return;
  }
  const current = result.index === 0 ? undefined : { term: result.term, index: result.index };
  const at = operations.length === 1 ? '' : ` (operation ${result.failedOperation} of the batch; nothing was written)`;
  const error =
    result.status === 'already_exists'
      ? new NodeError('ALREADY_EXISTS', `The key exists${at}.`, { current })
      : new NodeError(
          'VERSION_MISMATCH',
          `The key ${current === undefined ? 'does not exist' : 'has a different version'}${at}.`,
          { current },
        );
  failRequest(request, error);
};

const outcomeUnknown = () =>
  new NodeError(
    'OUTCOME_UNKNOWN',
    'The result of this write is no longer in the deduplication table, so it is unknown whether an earlier attempt ' +
      'was applied. This attempt was not applied. Read the key to find out.',
  );

const staleSequence = () =>
  new NodeError(
    'STALE_SEQUENCE',
    "The sequence is below the client's floor (its lowest unacknowledged sequence). The write was not applied.",
  );

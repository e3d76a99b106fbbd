// Turns the state machine's results into responses on a request's sink.
import type { Sweep } from '../../domain/kv/command.js';
import { NodeError } from '../../domain/node-error.js';
import type { ForgetStep, ResolveStep } from '../../domain/txn/step.js';
import type { PreparedPart } from '../../domain/txn/txn-table.js';
import type { WriteRequest } from '../../ports/kv.js';
import type { ApplyResult } from '../state-machine/group-state-machine.js';
import { sequenceReused, TxnWriteRequest } from './txn-result.js';

const RETRY_AFTER_MS = 50;

/** The upkeep that a time entry may carry. Like that entry, it is exempt from the limits that clients' writes have. */
export interface Upkeep {
  readonly sweep?: Sweep | undefined;
  readonly step?: ResolveStep | ForgetStep | undefined;
  /** The part that a resolve is expected to end, so that the packer knows its keys and its size. */
  readonly part?: PreparedPart | undefined;
}

/** A write without operations. It advances its group's time, and then calls `settled`. */
export interface TimeRequest extends WriteRequest, Upkeep {
  settled(error: NodeError | undefined): void;
}

export const isTimeRequest = (request: WriteRequest): request is TimeRequest =>
  request.operations.length === 0 && !(request instanceof TxnWriteRequest);

/** Whether reads may wait for a request: it only advances the time, or it unlocks the keys of a prepared part. */
export const unblocksReads = (request: WriteRequest): boolean =>
  isTimeRequest(request) && request.sweep === undefined && (request.step === undefined || request.part !== undefined);

/** Fails every operation of a request with the same error. */
export const failRequest = (request: WriteRequest, error: NodeError): void => {
  if (request instanceof TxnWriteRequest) request.fail(error);
  else if (isTimeRequest(request)) request.settled(error);
  for (const operation of request.operations) request.sink.failed(operation.tag, error);
};

/** Reports the result of an applied request. */
export const respond = (request: WriteRequest, result: Exclude<ApplyResult, 'locked'>): void => {
  const { operations, sink } = request;
  if (isTimeRequest(request)) {
    request.settled(result instanceof NodeError ? result : undefined);
    return;
  }
  if (result instanceof NodeError) {
    failRequest(request, result);
    return;
  }
  if (typeof result === 'string') {
    failRequest(request, REFUSALS[result]());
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

export const tooManyPrepared = (where: string): NodeError =>
  new NodeError(
    'RESOURCE_EXHAUSTED',
    `Too many transactions over several Raft groups are in progress ${where}. This one was not applied. Retry later.`,
    { retryAfterMs: RETRY_AFTER_MS },
  );

const REFUSALS = {
  unknown: outcomeUnknown,
  below_floor: staleSequence,
  full: () => tooManyPrepared('in one of its groups'),
  void: () =>
    new NodeError('UNAVAILABLE', 'The leader changed during the transaction. It was not applied. Retry it.', {
      retryAfterMs: RETRY_AFTER_MS,
    }),
};

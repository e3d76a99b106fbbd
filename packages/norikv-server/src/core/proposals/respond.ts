// Turns the state machine's results into responses to the proposers.

import type { Outcome } from '../../domain/dedup/outcome.js';
import { NodeError } from '../../domain/node-error.js';
import type { Refusals } from '../admission/refusals.js';
import { conditionFailed } from '../requests/validation.js';
import type { ApplyResult } from '../state-machine/group-state-machine.js';
import type { OutcomeGuard } from './outcome-guard.js';
import { isInternal, isWrite, type Proposal, type WriteProposal } from './proposal.js';
import { sequenceReused } from './txn-result.js';

const RETRY_AFTER_MS = 50;

/** Fails a proposal. Every operation of a write gets the same error. */
export const failRequest = (proposal: Proposal, error: NodeError): void => {
  if (isWrite(proposal)) for (const { tag } of proposal.operations) proposal.sink.failed(tag, error);
  else if (isInternal(proposal)) proposal.settled(error);
  else proposal.fail(error);
};

/** Reports the result of an applied proposal. */
export const respond = (
  proposal: Proposal,
  result: Exclude<ApplyResult, 'locked' | 'full'>,
  guard: OutcomeGuard,
): void => {
  if (result instanceof NodeError) failRequest(proposal, result);
  else if (isInternal(proposal)) proposal.settled(undefined);
  else if (typeof result === 'string') failRequest(proposal, REFUSALS[result]());
  else {
    const refusal = guard.refusalOfProposal(proposal, result);
    if (refusal !== undefined) failRequest(proposal, refusal);
    else if (isWrite(proposal)) respondToWrite(proposal, result);
    else proposal.onOutcome(result);
  }
};

const respondToWrite = (request: WriteProposal, result: Outcome): void => {
  const { operations, sink } = request;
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
  const exists = result.status === 'already_exists';
  failRequest(request, conditionFailed(exists, current, result.failedOperation, operations.length));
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

export const tooManyPrepared = (refusals: Refusals, where: string): NodeError =>
  refusals.full(
    `Too many transactions over several Raft groups are in progress ${where}. This one was not applied. Retry later.`,
  );

export const REFUSALS = {
  unknown: outcomeUnknown,
  below_floor: staleSequence,
  void: () =>
    new NodeError('UNAVAILABLE', 'The leader changed during the transaction. It was not applied. Retry it.', {
      retryAfterMs: RETRY_AFTER_MS,
    }),
};

// Everything that a leader can propose to a data group. Each proposal becomes one `Command` of a log entry.
//
// To add a kind, add a member to `ClientProposal` or `InternalCommand`. The compiler then asks for its row in
// `IS_INTERNAL`, and for its case in `unblocksReads` and in the packer's `footprintOf`.

import type { Outcome } from '../../domain/dedup/outcome.js';
import type { Holder } from '../../domain/holders.js';
import { type Command, NO_OPERATIONS, type RangeRecord, type Sweep } from '../../domain/kv/command.js';
import { withPresenceChecks } from '../../domain/kv/keep-ttl.js';
import { type Txn, type TxnResult, txnBytes } from '../../domain/kv/txn.js';
import { NodeError } from '../../domain/node-error.js';
import type { DecideStep, ForgetStep, PrepareStep, ResolveStep } from '../../domain/txn/step.js';
import type { PreparedPart } from '../../domain/txn/txn-table.js';
import type { TxnRequest, WriteRequest } from '../../ports/kv.js';
import type { Trace } from '../../ports/trace.js';
import { resultOfOutcome } from './txn-result.js';

interface Queued extends Command {
  /** On the monotonic clock. The command is not proposed after it. */
  readonly deadlineMs: number;
  readonly trace?: Trace | undefined;
  /** The request that the proposal serves, if its caller can cancel it. */
  readonly caller?: { readonly cancelled: boolean; readonly holder?: Holder };
  /**
   * Must hold when the command enters the log: the packer tests it in the same synchronous step that proposes the
   * entry. Otherwise the proposal fails with `CANCELLED`. It may be called any number of times.
   */
  readonly precondition?: () => boolean;
  /** Directly precedes a reissued write in its entry (overtaken-writes.ts). */
  readonly marker?: InternalProposal;
}

/** Puts and deletes. The transport's request is the proposal, so that queueing allocates nothing, and has no tag. */
export interface WriteProposal extends Queued, WriteRequest {
  readonly kind?: undefined;
}

interface WithTxn extends Queued {
  readonly txn: Txn;
  /** Receives the outcome of this attempt, or the stored one of its sequence. */
  readonly onOutcome: (outcome: Outcome) => void;
  readonly fail: (error: NodeError) => void;
}

/** A transaction with writes whose keys are all in one group. */
export interface TxnProposal extends WithTxn {
  readonly kind: 'txn';
}

/** Evaluates and locks a participant's part of a transaction over several groups. */
export interface PrepareProposal extends WithTxn {
  readonly kind: 'prepare';
  readonly step: PrepareStep;
  /** The prepare has met a lock. It has a place among the waiters already, so the store does not queue it. */
  readonly onLocked: () => void;
}

/** The home's part of a transaction over several groups, with the participants' votes. */
export interface DecideProposal extends WithTxn {
  readonly kind: 'decide';
  readonly step: DecideStep;
  /** The transaction with all its parts. */
  readonly whole: Txn;
  /** The decision has begun or ceased to wait for locked keys. While it waits, it is not on its way to the log. */
  readonly onWaiting?: ((isWaiting: boolean) => void) | undefined;
}

/** Proposed for a client. It keeps its place in the queue, and is subject to pacing and to the queue's byte limit. */
export type ClientProposal = WriteProposal | TxnProposal | PrepareProposal | DecideProposal;

/** What a leader proposes for itself. It goes to the front of the queue, and is exempt from those limits. */
export type InternalCommand =
  /** An empty command. Once it is applied, so is every entry that was in the log before it. */
  | { readonly kind: 'barrier' }
  /** An empty command in an entry of at least this time. */
  | { readonly kind: 'time'; readonly timeMs: number }
  /** An empty command in an entry of the format that raises the group's limits. */
  | { readonly kind: 'raise-limits' }
  /** An empty command in an entry of the format after which the group's decisions have their participants' changes. */
  | { readonly kind: 'log-copies' }
  | { readonly kind: 'sweep'; readonly timeMs: number; readonly sweep: Sweep }
  | { readonly kind: 'range'; readonly range: RangeRecord }
  /** `part` is the one that the resolve is expected to end, so that the packer knows its keys and its size. */
  | { readonly kind: 'resolve'; readonly step: ResolveStep; readonly part: PreparedPart | undefined }
  | { readonly kind: 'forget'; readonly step: ForgetStep };

/** Called once, without an error if the command was applied. */
export type Settled = (error: NodeError | undefined) => void;

export type InternalProposal = Queued & (InternalCommand | { readonly kind: 'marker' }) & { readonly settled: Settled };

export type Proposal = ClientProposal | InternalProposal;

const IS_INTERNAL: {
  readonly [Kind in Proposal['kind'] & string]: Kind extends InternalProposal['kind'] ? true : false;
} = {
  txn: false,
  prepare: false,
  decide: false,
  barrier: true,
  time: true,
  'raise-limits': true,
  'log-copies': true,
  sweep: true,
  range: true,
  resolve: true,
  forget: true,
  marker: true,
};

export const isWrite = (proposal: Proposal): proposal is WriteProposal => proposal.kind === undefined;

export const isInternal = (proposal: Proposal): proposal is InternalProposal =>
  !isWrite(proposal) && IS_INTERNAL[proposal.kind];

/** Whether reads may wait for a proposal, so that it must pass even while the node refuses writes. */
export const unblocksReads = (proposal: Proposal): boolean => {
  if (!isInternal(proposal)) return false;
  switch (proposal.kind) {
    case 'barrier':
    case 'time':
    case 'log-copies':
      return true;
    case 'resolve':
      return proposal.part !== undefined;
    case 'raise-limits':
    case 'sweep':
    case 'range':
    case 'forget':
    case 'marker':
      return false;
  }
};

/** Whether a proposal must stay out of the log, because its caller has cancelled it or its precondition is false. */
export const isWithdrawn = (proposal: Proposal): boolean =>
  (isWrite(proposal) && proposal.cancelled) ||
  proposal.caller?.cancelled === true ||
  proposal.precondition?.() === false;

export const holderOf = (proposal: Proposal): Holder => (isWrite(proposal) ? proposal.sink : proposal.caller)?.holder;

/** The total size of a proposal's keys and values. An internal one has none. */
export const proposalBytes = ({ txn, operations, step }: Proposal): number => {
  let bytes = 0;
  if (txn !== undefined) {
    if (step?.kind !== 'decide' || step.changes === undefined) return txnBytes(txn);
    for (const changes of step.changes) for (const { key, value } of changes) bytes += key.length + value.length;
    return bytes + txnBytes(txn);
  }
  for (const { key, value } of operations) bytes += key.length + value.length;
  return bytes;
};

export const txnProposal = (
  request: TxnRequest,
  resolve: (result: TxnResult) => void,
  fail: (error: NodeError) => void,
): TxnProposal => {
  const { identity, deadlineMs, trace } = request;
  const txn = withPresenceChecks(request.txn);
  const onOutcome = (outcome: Outcome): void => {
    const result = resultOfOutcome(request.txn, outcome);
    if (result instanceof NodeError) fail(result);
    else resolve(result);
  };
  return { kind: 'txn', operations: NO_OPERATIONS, txn, identity, deadlineMs, trace, caller: request, onOutcome, fail };
};

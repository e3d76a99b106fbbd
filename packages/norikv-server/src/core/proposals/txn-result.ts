// A transaction with writes on its way through the log, and the result that its caller receives.
import { LIMITS } from 'norikv-protocol';
import type { Outcome } from '../../domain/dedup/outcome.js';
import { NO_OPERATIONS } from '../../domain/kv/command.js';
import { isTxnError, type Txn, type TxnError, type TxnResult, type TxnVerdict } from '../../domain/kv/txn.js';
import { NodeError } from '../../domain/node-error.js';
import type { DecideStep, PrepareStep } from '../../domain/txn/step.js';
import type { ResultSink, TxnRequest, WriteIdentity, WriteRequest } from '../../ports/kv.js';
import type { Trace } from '../../ports/trace.js';

/** The sink of a request that has no operations. */
export const NO_SINK: ResultSink = { value() {}, absent() {}, written() {}, failed() {} };

/** Has the form of a write without operations, so that it shares the queues and the log entries of other writes. */
export class TxnWriteRequest implements WriteRequest {
  readonly operations = NO_OPERATIONS;
  readonly sink = NO_SINK;
  readonly txn: Txn;
  readonly identity: WriteIdentity | undefined;
  readonly deadlineMs: number;
  readonly trace: Trace | undefined;
  readonly fail: (error: NodeError) => void;
  readonly resolve: (result: TxnResult) => void;
  readonly #request: TxnRequest;

  constructor(request: TxnRequest, resolve: (result: TxnResult) => void, fail: (error: NodeError) => void) {
    this.txn = request.txn;
    this.identity = request.identity;
    this.deadlineMs = request.deadlineMs;
    this.trace = request.trace;
    this.fail = fail;
    this.#request = request;
    this.resolve = resolve;
  }

  get cancelled(): boolean {
    return this.#request.cancelled;
  }

  /** Reports the outcome of this attempt, or the stored one of its sequence. */
  settle(outcome: Outcome): void {
    const result = resultOfOutcome(this.txn, outcome);
    if (result instanceof NodeError) this.fail(result);
    else this.resolve(result);
  }
}

/** The prepare or the decision of one group's part. Its sender interprets the outcome. */
export class StepRequest extends TxnWriteRequest {
  readonly step: PrepareStep | DecideStep;
  readonly onOutcome: (outcome: Outcome) => void;
  /** Set for a prepare, which has a place among the waiters already. */
  onLocked: (() => void) | undefined;

  constructor(
    request: TxnRequest,
    step: PrepareStep | DecideStep,
    onOutcome: (outcome: Outcome) => void,
    fail: (error: NodeError) => void,
  ) {
    super(request, () => {}, fail);
    this.step = step;
    this.onOutcome = onOutcome;
  }

  override settle(outcome: Outcome): void {
    this.onOutcome(outcome);
  }
}

/** What the caller receives for the outcome of its sequence. */
export const resultOfOutcome = (txn: Txn, { verdict }: Outcome): TxnResult | NodeError =>
  verdict && fits(verdict, txn) ? resultOfVerdict(txn, verdict) : sequenceReused();

/** The transaction of a queued request, if it is one. */
export const txnOf = (request: WriteRequest): Txn | undefined =>
  request.operations.length === 0 && request instanceof TxnWriteRequest ? request.txn : undefined;

/** The error for a request whose sequence has the outcome of a different request. */
export const sequenceReused = (): NodeError =>
  new NodeError(
    'INVALID_ARGUMENT',
    'The client has already used this sequence for a different request. This one was not applied. ' +
      'Give each request its own sequence.',
  );

/** Whether the verdict can be that of this transaction. Callers index the request with the positions of the result. */
const fits = (verdict: TxnVerdict, { checks, reads, writes }: Txn): boolean => {
  if (verdict.ok) return verdict.reads.length === reads.length && verdict.writes.length === writes.length;
  if (verdict.reason === 'check') return verdict.index < checks.length;
  return verdict.index < (verdict.reason === 'reads_too_large' ? reads : writes).length;
};

const ERRORS: Readonly<Record<TxnError['reason'], (index: number, txn: Txn) => NodeError>> = {
  not_a_number: (index) =>
    new NodeError(
      'NOT_A_NUMBER',
      `The key of the increment (write ${index}) does not hold a 64-bit integer as decimal text. ` +
        'Nothing was written. Put a number there, or delete the key.',
    ),
  overflow: (index) =>
    new NodeError('OUT_OF_RANGE', `The increment (write ${index}) would overflow 64 bits. Nothing was written.`),
  touches_too_large: () =>
    new NodeError(
      'INVALID_ARGUMENT',
      `The transaction and the values that it touches exceed ${LIMITS.requestBytesMax} bytes. ` +
        'Nothing was written. Touch fewer keys at once.',
    ),
  reads_too_large: (_index, { writes }) =>
    new NodeError(
      'INVALID_ARGUMENT',
      writes.length === 0
        ? `The values that the transaction reads exceed ${LIMITS.txnReadBytesMax} bytes. Read fewer keys at once.`
        : `The values that the transaction reads exceed ${LIMITS.txnStoredReadBytesMax} bytes, the limit for one ` +
            'that also writes. Nothing was written. Read them first, and check their versions instead.',
    ),
};

/** What the caller receives for a verdict. */
export const resultOfVerdict = (txn: Txn, verdict: TxnVerdict): TxnResult | NodeError =>
  isTxnError(verdict) ? ERRORS[verdict.reason](verdict.index, txn) : verdict;

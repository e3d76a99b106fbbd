import {
  decodeTxnResponse,
  type ErrorDetail,
  errorCodeName,
  OPERATION_KIND,
  ProtocolError,
  PUT_KIND,
  RESULT_STATUS,
  type ResultColumns,
  ResultFrameDecoder,
  ResultReader,
  type RowKind,
  ScanResponseDecoder,
  validateResultFrame,
} from 'norikv-protocol';
import { withOwnValues } from '../common/transactions.js';
import type { BatchResult, Version } from '../common/types.js';
import { toEntry } from '../common/values.js';
import { type AttemptFailure, type Operation, STATE } from '../operation.js';
import type { InFlight } from './in-flight.js';

/** What a node says about itself on a stream. An undefined part has not changed. */
export type Notice = Pick<ResultColumns, 'noQuorum' | 'role' | 'upgradeOffer'>;

const NO_BYTES = new Uint8Array(0);

/** Receives the outcome of each attempt. */
export interface ResultListener {
  succeeded(operation: Operation, result: unknown, nowMs: number): void;
  failed(operation: Operation, failure: AttemptFailure): void;
}

const readFailure = (error: ErrorDetail): AttemptFailure => ({
  code: errorCodeName(error.code),
  message: error.message,
  current:
    error.current === undefined ? undefined : { term: Number(error.current.term), index: Number(error.current.index) },
  writeIndex: error.writeIndex,
  leaderAddress: error.leaderAddress,
  leaderTerm: Number(error.leaderTerm),
  retryAfterMs: error.retryAfterMs,
});

const unreadableResult = (kind: number): ProtocolError =>
  new ProtocolError('PROTOCOL_MALFORMED', `Cannot decode the result of an operation of kind ${kind}`);

/** Decodes the result frames of one stream and delivers each result to its operation. */
export class FrameReader {
  readonly #inFlight: InFlight;
  readonly #listener: ResultListener;
  readonly #decoder = new ResultFrameDecoder();
  readonly #scanDecoder = new ScanResponseDecoder();
  readonly #rows = new ResultReader();

  constructor(inFlight: InFlight, listener: ResultListener) {
    this.#inFlight = inFlight;
    this.#listener = listener;
  }

  /**
   * Retains no reference to `message`.
   *
   * @returns the frame's notice, if it is one
   * @throws ProtocolError `PROTOCOL_MALFORMED` if the frame is invalid or has a result for an unknown ID
   */
  read(message: Uint8Array, nowMs: number): Notice | undefined {
    const frame = this.#decoder.decode(message);
    const wrong = validateResultFrame(frame);
    if (wrong !== undefined) throw new ProtocolError('PROTOCOL_MALFORMED', `A result frame is inconsistent: ${wrong}`);
    const rows = this.#rows;
    rows.reset(frame);
    while (rows.next()) {
      const operation = this.#inFlight.take(rows.id);
      if (operation === undefined) {
        throw new ProtocolError('PROTOCOL_MALFORMED', `Received a result for unknown operation ${rows.id}`);
      }
      if (rows.status === RESULT_STATUS.failed) this.#readFailed(operation);
      else this.#readSucceeded(operation, nowMs);
    }
    const { noQuorum, role, upgradeOffer } = frame;
    this.#decoder.clear();
    return (noQuorum ?? role ?? upgradeOffer) === undefined ? undefined : { noQuorum, role, upgradeOffer };
  }

  #readFailed(operation: Operation): void {
    const error = this.#rows.takeError();
    if (operation.state !== STATE.sent) return;
    // The other rows of an atomic batch fail with the same error.
    if (operation.rows !== undefined) this.#inFlight.abandon(operation);
    this.#listener.failed(operation, readFailure(error));
  }

  #readSucceeded(operation: Operation, nowMs: number): void {
    const { rule } = operation;
    const isAbsent = rule.hasKey && this.#rows.status === RESULT_STATUS.notFound;
    // Take the value even if nobody waits for it, or the next row would receive it.
    const value = rule.returnsValue && !isAbsent ? this.#takeValue() : NO_BYTES;
    if (operation.state !== STATE.sent) return;
    if (operation.rows === undefined) {
      this.#listener.succeeded(operation, this.#resultOf(operation, value, isAbsent), nowMs);
      return;
    }
    const row = this.#rows.id - operation.id;
    const result = this.#writeResultOf(operation.rows[row]!.kind);
    if (operation.takeRow(row, result)) this.#listener.succeeded(operation, operation.results, nowMs);
  }

  /**
   * What the promise of an operation resolves to.
   * @param value valid only until this returns
   * @param isAbsent the operation's key does not exist, so there is no value
   */
  #resultOf({ kind }: Operation, value: Uint8Array, isAbsent: boolean): unknown {
    switch (kind) {
      case OPERATION_KIND.get:
        // Copy into its own buffer: the caller may transfer it, which would detach the other results too.
        return isAbsent ? undefined : toEntry(new Uint8Array(value), this.#version(), this.#rows.expiresAtMs);
      case OPERATION_KIND.put:
      case PUT_KIND.keepTtl:
      case PUT_KIND.expiresAt:
      case OPERATION_KIND.delete:
        return this.#writeResultOf(kind);
      case OPERATION_KIND.txn:
      case OPERATION_KIND.readTxn:
        return withOwnValues(decodeTxnResponse(value));
      case OPERATION_KIND.scan:
        return this.#scanDecoder.decode(value);
      default:
        throw unreadableResult(kind satisfies never);
    }
  }

  #writeResultOf(kind: RowKind): BatchResult {
    if (kind !== OPERATION_KIND.delete) return { version: this.#version() };
    return { deleted: this.#rows.status === RESULT_STATUS.done, version: this.#version() };
  }

  #takeValue(): Uint8Array {
    const value = this.#rows.takeValue();
    if (value === undefined) throw new ProtocolError('PROTOCOL_MALFORMED', 'A result frame lacks a value');
    return value;
  }

  #version(): Version {
    return { term: this.#rows.term, index: this.#rows.index };
  }
}

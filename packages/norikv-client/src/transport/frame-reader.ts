import {
  decodeTxnResponse,
  type ErrorDetail,
  errorCodeName,
  OPERATION_KIND,
  ProtocolError,
  RESULT_STATUS,
  ResultFrameDecoder,
  ResultReader,
  ScanResponseDecoder,
  validateResultFrame,
} from 'norikv-protocol';
import { withOwnValues } from '../common/transactions.js';
import type { BatchResult, Version } from '../common/types.js';
import { toEntry } from '../common/values.js';
import { type AttemptFailure, type Operation, STATE } from '../operation.js';
import type { InFlight } from './in-flight.js';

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
  leaderAddress: error.leaderAddress,
  leaderTerm: Number(error.leaderTerm),
  retryAfterMs: error.retryAfterMs,
});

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
   * @returns the frame's notice of whether the node lacks a quorum, if it has one
   * @throws ProtocolError `PROTOCOL_MALFORMED` if the frame is invalid or has a result for an unknown ID
   */
  read(message: Uint8Array, nowMs: number): boolean | undefined {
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
      else if (operation.kind === OPERATION_KIND.get) this.#readGet(operation, nowMs);
      else if (operation.kind === OPERATION_KIND.scan) this.#readScan(operation, nowMs);
      else if (operation.isTxn) this.#readTxn(operation, nowMs);
      else if (operation.state === STATE.sent) this.#readWritten(operation, nowMs);
    }
    const { noQuorum } = frame;
    this.#decoder.clear();
    return noQuorum;
  }

  #readFailed(operation: Operation): void {
    const error = this.#rows.takeError();
    if (operation.state !== STATE.sent) return;
    // The other rows of an atomic batch fail with the same error.
    if (operation.rows !== undefined) this.#inFlight.abandon(operation);
    this.#listener.failed(operation, readFailure(error));
  }

  #readGet(operation: Operation, nowMs: number): void {
    const rows = this.#rows;
    if (rows.status === RESULT_STATUS.notFound) {
      if (operation.state === STATE.sent) this.#listener.succeeded(operation, undefined, nowMs);
      return;
    }
    const value = this.#takeValue();
    if (operation.state !== STATE.sent) return;
    // Copy into its own buffer: the caller may transfer it, which would detach the other results too.
    this.#listener.succeeded(operation, toEntry(new Uint8Array(value), this.#version(), rows.expiresAtMs), nowMs);
  }

  #readScan(operation: Operation, nowMs: number): void {
    const value = this.#takeValue();
    if (operation.state !== STATE.sent) return;
    this.#listener.succeeded(operation, this.#scanDecoder.decode(value), nowMs);
  }

  #readTxn(operation: Operation, nowMs: number): void {
    const value = this.#takeValue();
    if (operation.state !== STATE.sent) return;
    this.#listener.succeeded(operation, withOwnValues(decodeTxnResponse(value)), nowMs);
  }

  #takeValue(): Uint8Array {
    const value = this.#rows.takeValue();
    if (value === undefined) throw new ProtocolError('PROTOCOL_MALFORMED', 'A result frame lacks a value');
    return value;
  }

  #readWritten(operation: Operation, nowMs: number): void {
    const rows = this.#rows;
    const version = this.#version();
    const found = rows.status === RESULT_STATUS.done;
    if (operation.rows === undefined) {
      const result = operation.kind === OPERATION_KIND.put ? { version } : { deleted: found, version };
      this.#listener.succeeded(operation, result, nowMs);
      return;
    }
    const row = rows.id - operation.id;
    const put = operation.rows[row]!.kind === OPERATION_KIND.put;
    const result: BatchResult = put ? { version } : { deleted: found, version };
    if (operation.takeRow(row, result)) this.#listener.succeeded(operation, operation.results, nowMs);
  }

  #version(): Version {
    return { term: this.#rows.term, index: this.#rows.index };
  }
}

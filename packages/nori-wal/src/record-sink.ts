// The `onRecords` callback. Errors that it throws reach the caller unchanged, not wrapped in a WalError.
import type { WalRecord } from './log-reader.js';
import { asWalError, WalError } from './wal-error.js';

/** Receives verified records in order. A returned promise is awaited. */
export type RecordSink = (records: WalRecord[]) => void | Promise<void>;

/** @throws WalError `WAL_INVALID_OPTION` */
export function checkSink(onRecords: RecordSink | undefined): void {
  if (!onRecords || typeof onRecords === 'function') return;
  throw new WalError('WAL_INVALID_OPTION', `onRecords must be a function, not ${typeof onRecords}`);
}

/** Wraps an error thrown by the callback. */
class SinkFailure {
  readonly cause: unknown;

  constructor(cause: unknown) {
    this.cause = cause;
  }
}

/** Wraps `sink` so that {@link failureOf} can distinguish its errors from I/O errors. */
export function guardedSink(sink: RecordSink): RecordSink {
  return async (records) => {
    try {
      await sink(records);
    } catch (error) {
      throw new SinkFailure(error);
    }
  };
}

/** Returns the error for the caller: the callback's own error, or a WalError. */
export function failureOf(error: unknown): unknown {
  return error instanceof SinkFailure ? error.cause : asWalError(error);
}

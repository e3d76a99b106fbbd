import { IoError } from 'nori-io';

/** Stable codes of {@link WalError}. */
export type WalErrorCode =
  /** A synced record, or a record in a segment other than the last, is corrupt. */
  | 'WAL_CORRUPT_RECORD'
  /** A segment header is corrupt or inconsistent with the adjacent segments. */
  | 'WAL_CORRUPT_HEADER'
  /** A segment is missing from the sequence, or is shorter than its successor's header states. */
  | 'WAL_MISSING_SEGMENT'
  /** The path is not a directory, or a segment file was not written by nori-wal. */
  | 'WAL_NOT_A_LOG'
  /** Written by a newer nori-wal. */
  | 'WAL_UNSUPPORTED_VERSION'
  /** A segment is encrypted with a key that was not given. The message names its ID. */
  | 'WAL_KEY_MISSING'
  /** A live process, or this one, has the log open. */
  | 'WAL_LOCKED'
  /** The disk is full. Nothing was appended, and the append can be retried. */
  | 'WAL_NO_SPACE'
  /** A write or sync failed, so the state on disk is unknown. Close the log, check the disk and reopen it. */
  | 'WAL_POISONED'
  /** The log is closed. */
  | 'WAL_CLOSED'
  /** A record, or a batch, is larger than the limit. */
  | 'WAL_RECORD_TOO_LARGE'
  /** No record begins at this position. */
  | 'WAL_INVALID_POSITION'
  /** `dropSegmentsBefore` or `truncateFrom` removed the position. */
  | 'WAL_TRUNCATED'
  /** The writer removed or recycled a file while `readLog` was reading it. */
  | 'WAL_CHANGED'
  /** This runtime does not support the compression. */
  | 'WAL_UNSUPPORTED_COMPRESSION'
  /** An option is out of range. */
  | 'WAL_INVALID_OPTION'
  /** Any other file system error. See `cause`. */
  | 'WAL_IO_FAILED';

/** Optional fields of a {@link WalError}. */
export interface WalErrorDetails {
  /** Path of the affected file. */
  readonly file?: string;
  /** Byte offset in that file. */
  readonly offset?: number;
  /** What to do. It is appended to the message. */
  readonly remedy?: string;
  readonly cause?: unknown;
}

/** A failed operation on the log. */
export class WalError extends Error {
  override readonly name = 'WalError';
  readonly code: WalErrorCode;
  readonly file?: string;
  readonly offset?: number;
  /** The message without `remedy`. */
  declare readonly diagnosis: string;
  /** What the message advises for a damaged or missing file. Undefined for other errors. */
  declare readonly remedy: string | undefined;

  constructor(code: WalErrorCode, diagnosis: string, details: WalErrorDetails = {}) {
    const { remedy, cause } = details;
    super(remedy === undefined ? diagnosis : `${diagnosis}. ${remedy}`, cause === undefined ? undefined : { cause });
    // Not enumerable, like `message`, so that loggers do not repeat the text.
    Object.defineProperties(this, { diagnosis: { value: diagnosis }, remedy: { value: remedy } });
    this.code = code;
    if (details.file !== undefined) this.file = details.file;
    if (details.offset !== undefined) this.offset = details.offset;
  }
}

export function corruptRecord(file: string, offset: number, what: string): WalError {
  return new WalError('WAL_CORRUPT_RECORD', `The log file ${file} is damaged at offset ${offset}: ${what}`, {
    file,
    offset,
    remedy: 'Restore the file from a backup',
  });
}

/** Converts a file system error to a {@link WalError}. Returns a WalError unchanged. */
export function asWalError(error: unknown): WalError {
  if (error instanceof WalError) return error;
  if (!(error instanceof IoError))
    return new WalError('WAL_IO_FAILED', `Write-ahead log failed: ${String(error)}`, { cause: error });
  const details = { file: error.path, cause: error };
  if (error.code === 'IO_KEY_MISSING') return new WalError('WAL_KEY_MISSING', error.message, details);
  if (error.code === 'IO_UNSUPPORTED') return new WalError('WAL_UNSUPPORTED_VERSION', error.message, details);
  if (error.code === 'IO_CORRUPT') {
    return new WalError('WAL_CORRUPT_HEADER', error.message, {
      ...details,
      offset: 0,
      remedy: 'Restore it from a backup',
    });
  }
  if (error.isDamaged) return new WalError('WAL_LOCKED', error.message, details);
  if (error.code === 'IO_LOCKED') return new WalError('WAL_LOCKED', `The log is in use. ${error.message}`, details);
  if (error.code === 'IO_NO_SPACE')
    return new WalError('WAL_NO_SPACE', `Cannot extend the log. ${error.message}`, details);
  return new WalError('WAL_IO_FAILED', `Log I/O failed. ${error.message}`, details);
}

export const isNoSpace = (error: unknown): boolean => error instanceof IoError && error.code === 'IO_NO_SPACE';

/** True if the operation changed nothing, because another program has the file open on Windows. */
export const isBusy = (error: unknown): boolean => error instanceof IoError && error.isBusy === true;

/** True if the operation never started because the process ran out of file descriptors. */
export const isTooManyFiles = (error: unknown): boolean =>
  error instanceof IoError && error.code === 'IO_TOO_MANY_FILES';

export function invalidPosition(position: unknown, why: string): WalError {
  return new WalError('WAL_INVALID_POSITION', `The log has no record at position ${String(position)}: ${why}`);
}

export function truncated(position: number): WalError {
  return new WalError(
    'WAL_TRUNCATED',
    `Position ${position} was removed by log truncation. Continue from a position that is still in the log`,
  );
}

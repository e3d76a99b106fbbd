// Converts log failures to RaftErrors.
import { IoError } from 'nori-io';
import { WalError, type WalErrorCode } from 'nori-wal';
import { corruptState, RaftError, type RaftErrorCode } from '../errors.js';

const CODES: Partial<Record<WalErrorCode, RaftErrorCode>> = {
  WAL_CORRUPT_RECORD: 'RAFT_CORRUPT_STATE',
  WAL_CORRUPT_HEADER: 'RAFT_CORRUPT_STATE',
  WAL_MISSING_SEGMENT: 'RAFT_CORRUPT_STATE',
  WAL_NOT_A_LOG: 'RAFT_UNSUPPORTED_FORMAT',
  WAL_UNSUPPORTED_VERSION: 'RAFT_UNSUPPORTED_FORMAT',
  WAL_UNSUPPORTED_COMPRESSION: 'RAFT_UNSUPPORTED_FORMAT',
  WAL_KEY_MISSING: 'RAFT_KEY_MISSING',
  WAL_LOCKED: 'RAFT_STORAGE_LOCKED',
  WAL_NO_SPACE: 'RAFT_NO_SPACE',
  WAL_INVALID_OPTION: 'RAFT_INVALID_OPTION',
  WAL_CLOSED: 'RAFT_CLOSED',
};

/** Wraps an error of nori-wal in a new RaftError, with the original as its cause. */
export function asRaftError(error: unknown): RaftError {
  if (error instanceof RaftError) return error;
  const code = (error instanceof WalError && CODES[error.code]) || 'RAFT_STORAGE_FAILED';
  if (error instanceof WalError && error.remedy !== undefined) {
    return new RaftError(code, { diagnosis: `${error.diagnosis}.`, remedy: `${error.remedy}.` }, 0, error);
  }
  return new RaftError(code, asSentence(error instanceof Error ? error.message : String(error)), 0, error);
}

/** Ends foreign text, such as the message of an injected file system, with a full stop. */
function asSentence(text: string): string {
  return text.endsWith('.') ? text : `${text}.`;
}

/** RAFT_NO_SPACE if the write stored nothing and may be retried: the disk is full, or a file cannot be opened. */
export function noSpace(cause: unknown): RaftError | undefined {
  if (!(cause instanceof WalError)) return undefined;
  const isFileMissing =
    cause.cause instanceof IoError && (cause.cause.code === 'IO_TOO_MANY_FILES' || cause.cause.isBusy);
  if (cause.code !== 'WAL_NO_SPACE' && !(cause.code === 'WAL_IO_FAILED' && isFileMissing)) return undefined;
  return new RaftError('RAFT_NO_SPACE', asRaftError(cause).message, 0, cause);
}

/** The log is inconsistent or incomplete. */
export function corrupt(what: string, position: number): RaftError {
  return corruptState(
    `The Raft log is damaged at position ${position}: ${what}.`,
    'Restore its files from a backup, or replace the replicas of this node.',
  );
}

export function misuse(what: string): RaftError {
  return new RaftError('RAFT_MISUSE', what);
}

export function unknownGroup(groupId: number): RaftError {
  return new RaftError('RAFT_UNKNOWN_GROUP', `This node has no replica of group ${groupId}. Create it first.`);
}

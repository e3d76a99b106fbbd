import { asSentence } from '../../domain/punctuation.js';
import { BackupError } from '../backup-error.js';

/**
 * Converts a failure of the local disk or storage to `RESTORE_FAILED`. A `BackupError` and the reason of an abort are
 * returned unchanged.
 * @param what the clause that the message begins with
 * @param outcome a sentence about what was or was not changed
 */
export const asRestoreError = (error: unknown, what: string, signal?: AbortSignal, outcome = ''): unknown => {
  if (error instanceof BackupError || (signal?.aborted === true && error === signal.reason)) return error;
  const { code, message = String(error) } = error as { readonly code?: unknown; readonly message?: string };
  // The storage's own message promises to resume.
  const why = code === 'LSM_NO_SPACE' ? 'The disk is full. Free some space.' : asSentence(message);
  return new BackupError('RESTORE_FAILED', `${what}: ${why} ${outcome}`.trimEnd(), { cause: error });
};

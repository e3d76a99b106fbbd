// Translates errors for users of abstract-level. Uses the code of classic-level if there is one, else that of nori-lsm.
import type { LsmErrorCode } from '../base/errors.js';
import { LsmError } from '../base/errors.js';

const CODES: Partial<Record<LsmErrorCode, string>> = {
  LSM_LOCKED: 'LEVEL_LOCKED',
  LSM_CORRUPT_MANIFEST: 'LEVEL_CORRUPTION',
  LSM_CORRUPT_TABLE: 'LEVEL_CORRUPTION',
  LSM_CORRUPT_LOG: 'LEVEL_CORRUPTION',
  LSM_MISSING_TABLE: 'LEVEL_CORRUPTION',
  LSM_IO_FAILED: 'LEVEL_IO_ERROR',
  LSM_NO_SPACE: 'LEVEL_IO_ERROR',
  LSM_LOG_FAILED: 'LEVEL_IO_ERROR',
  LSM_READ_ONLY: 'LEVEL_READONLY',
  LSM_CLOSED: 'LEVEL_DATABASE_NOT_OPEN',
};

/** An error with a `LEVEL_` code. Its `cause` is the original {@link LsmError}, if any. */
class LevelError extends Error {
  readonly code: string;

  constructor(code: string, message: string, options?: { readonly cause?: unknown }) {
    super(message, options);
    this.code = code;
  }
}

/** Has the same name as the platform's abort error. */
class AbortError extends LevelError {
  constructor(cause: unknown) {
    super('LEVEL_ABORTED', 'Operation has been aborted', { cause });
    this.name = 'AbortError';
  }
}

export const levelError = (code: string, message: string, cause?: unknown): Error =>
  new LevelError(code, message, cause === undefined ? undefined : { cause });

/** The error of an aborted operation. */
export const abortError = (signal: AbortSignal): Error => new AbortError(signal.reason);

/** Translates an `LsmError`. Other values are returned unchanged. */
export const levelErrorOf = (thrown: unknown): unknown => {
  if (!(thrown instanceof LsmError)) return thrown;
  return new LevelError(CODES[thrown.code] ?? thrown.code, thrown.message, { cause: thrown });
};

/** Calls `read`, and translates an `LsmError` that it throws. */
export const asLevelSync = <T>(read: () => T): T => {
  try {
    return read();
  } catch (error) {
    throw levelErrorOf(error);
  }
};

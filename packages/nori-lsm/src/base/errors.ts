/** Stable codes of {@link LsmError}. REFERENCE.md lists the cause and remedy of each. */
export type LsmErrorCode =
  | 'LSM_INVALID_ARGUMENT'
  | 'LSM_INVALID_OPTIONS'
  | 'LSM_KEY_TOO_LARGE'
  | 'LSM_VALUE_TOO_LARGE'
  | 'LSM_BATCH_TOO_LARGE'
  | 'LSM_CLOSED'
  | 'LSM_LOCKED'
  | 'LSM_BUSY'
  | 'LSM_UNKNOWN_KEYSPACE'
  | 'LSM_NOT_A_DATABASE'
  | 'LSM_NOT_FOUND'
  | 'LSM_EXISTS'
  | 'LSM_UNSUPPORTED_VERSION'
  | 'LSM_KEY_MISSING'
  | 'LSM_CORRUPT_MANIFEST'
  | 'LSM_CORRUPT_TABLE'
  | 'LSM_CORRUPT_LOG'
  | 'LSM_MISSING_TABLE'
  | 'LSM_INVALID_TABLE'
  | 'LSM_TABLES_OVERLAP'
  | 'LSM_NO_SPACE'
  | 'LSM_IO_FAILED'
  | 'LSM_LOG_FAILED'
  | 'LSM_DIRECTORY_LOST'
  | 'LSM_BACKGROUND_ERROR'
  | 'LSM_READ_ONLY'
  | 'LSM_CONDITION_FAILED'
  | 'LSM_CHANGED'
  | 'LSM_CANCELLED'
  | 'LSM_INTERNAL';

/** Location and cause of an error. */
export interface LsmErrorDetails {
  readonly file?: string | undefined;
  /** Byte offset in `file`. */
  readonly offset?: number | undefined;
  /** The key concerned. */
  readonly key?: Uint8Array | undefined;
  readonly cause?: unknown;
}

/** A message and its parts. */
export type ErrorText = Pick<LsmError, 'message' | 'diagnosis' | 'remedy'>;

/**
 * The error class of nori-lsm. Match on `code`, which is stable, and not on the message. Corruption errors include
 * `file` and `offset` where they are known.
 */
export class LsmError extends Error {
  override readonly name = 'LsmError';
  readonly file: string | undefined;
  readonly offset: number | undefined;
  /**
   * The key whose condition did not hold, or that could not be decoded or encoded. A key may be a secret, so no message
   * quotes it, and this property is not enumerable.
   */
  declare readonly key: Uint8Array | undefined;
  /** The message without `remedy`. */
  declare readonly diagnosis: string;
  /** What the message advises for a damaged or missing file. Undefined for other errors. */
  declare readonly remedy: string | undefined;

  constructor(
    readonly code: LsmErrorCode,
    text: string | ErrorText,
    details: LsmErrorDetails = {},
  ) {
    const { message, diagnosis, remedy } = textOf(text);
    super(message, details.cause === undefined ? undefined : { cause: details.cause });
    // Not enumerable, like `message`, so that loggers do not repeat the text.
    Object.defineProperties(this, { diagnosis: { value: diagnosis }, remedy: { value: remedy } });
    this.file = details.file;
    this.offset = details.offset;
    Object.defineProperty(this, 'key', { value: details.key });
  }
}

/** The text of any thrown value. The errors of nori-wal and nori-sstable have the same parts as an `LsmError`. */
export const textOf = (thrown: unknown): ErrorText => {
  const { message = String(thrown), diagnosis = message, remedy } = (thrown ?? {}) as Partial<ErrorText>;
  return { message, diagnosis, remedy };
};

/** Joins what went wrong and what to do. Both are whole sentences. */
export const withRemedy = (diagnosis: string, remedy: string): ErrorText => ({
  message: `${diagnosis} ${remedy}`,
  diagnosis,
  remedy,
});

/** The text of `thrown`, preceded by the operation or place in which it occurred. The remedy stays separate. */
export const withContext = (context: string, thrown: unknown): ErrorText => {
  const { message, diagnosis, remedy } = textOf(thrown);
  return { message: `${context}: ${message}`, diagnosis: `${context}: ${diagnosis}`, remedy };
};

/** The text of `thrown` with another remedy, because the advice of a lower layer knows only one file. */
export const replacingRemedy = (thrown: unknown, remedy: string): ErrorText => {
  const { diagnosis } = textOf(thrown);
  return { message: `${diagnosis.replace(/\.$/, '')}. ${remedy}`, diagnosis, remedy };
};

const OR_REPAIR = 'or salvage the closed database with `nori-lsm repair DIR` or repair() of nori-lsm/repair.';
/** The remedy for one damaged or missing file. */
export const RESTORE_FILE = `Restore the file from a backup, ${OR_REPAIR}`;
/** The remedy for a WAL that is damaged or does not match the tables. */
export const RESTORE_DATABASE = `Restore all files from a backup, ${OR_REPAIR}`;

/** The error for a table file that was removed or replaced while the database was open. */
export const missingTableError = (file: string, cause: unknown): LsmError => {
  const what = withRemedy(`${file} was removed or replaced while the database was open.`, RESTORE_FILE);
  return new LsmError('LSM_MISSING_TABLE', what, { file, cause });
};

/** An `LSM_INVALID_ARGUMENT` error. `what` names the argument and its allowed values. */
export const invalid = (what: string): LsmError => new LsmError('LSM_INVALID_ARGUMENT', `${what}.`);

/** @throws LsmError `LSM_INVALID_ARGUMENT` unless `value` is an object */
export const assertObject = (value: unknown, name: string): void => {
  if (typeof value !== 'object' || value === null) throw invalid(`${name} must be an object, not ${String(value)}`);
};

/** The `code` of any thrown value, or `''`. */
export const codeOf = (error: unknown): string => {
  const code = (error as { code?: unknown } | undefined)?.code;
  return typeof code === 'string' ? code : '';
};

/** Converts an error of a lower layer to an {@link LsmError}. An `LsmError` is returned unchanged. */
export const toLsmError = (error: unknown, operation: string): LsmError => {
  if (error instanceof LsmError) return error;
  const code = codeOf(error);
  const { file, path, offset } = error as { file?: string; path?: string; offset?: number };
  const details: LsmErrorDetails = { cause: error, file: file ?? path, offset };
  const text = textOf(error);
  const inContext = withContext(operation, text);
  if (code.startsWith('LSM_')) return new LsmError(code as LsmErrorCode, text, details);
  if (code.endsWith('_KEY_MISSING')) return new LsmError('LSM_KEY_MISSING', `${inContext.message}.`, details);
  if (code === 'IO_UNSUPPORTED') return new LsmError('LSM_UNSUPPORTED_VERSION', text, details);
  if (code.startsWith('SSTABLE_UNSUPPORTED')) return new LsmError('LSM_UNSUPPORTED_VERSION', text, details);
  // A scan index is a cache, which needs no repair.
  if (code === 'SSTABLE_INVALID_KEY_FILE') return new LsmError('LSM_CORRUPT_TABLE', inContext, details);
  if (code.startsWith('SSTABLE_'))
    return new LsmError('LSM_CORRUPT_TABLE', replacingRemedy(inContext, RESTORE_FILE), details);
  if (code === 'WAL_NO_SPACE' || code === 'IO_NO_SPACE') {
    return new LsmError(
      'LSM_NO_SPACE',
      `${operation}: no space is left on the device. Free disk space; the database resumes automatically.`,
      details,
    );
  }
  // A missing segment, or one with an invalid header, also counts as corruption.
  if (code.startsWith('WAL_CORRUPT') || code === 'WAL_MISSING_SEGMENT' || code === 'WAL_NOT_A_LOG') {
    return new LsmError('LSM_CORRUPT_LOG', replacingRemedy(inContext, RESTORE_DATABASE), details);
  }
  if (code === 'WAL_CHANGED') return new LsmError('LSM_CHANGED', `${inContext.message}.`, details);
  if (code.startsWith('WAL_UNSUPPORTED')) return new LsmError('LSM_UNSUPPORTED_VERSION', text, details);
  if (code.startsWith('WAL_')) return new LsmError('LSM_LOG_FAILED', inContext, details);
  if (code.startsWith('IO_')) return new LsmError('LSM_IO_FAILED', inContext, details);
  return new LsmError(
    'LSM_INTERNAL',
    `${inContext.message}. This is a bug in nori-lsm; please report it with the error's cause.`,
    details,
  );
};

/** Wraps an error thrown by one of the caller's callbacks. */
export const callbackError = (name: string, thrown: unknown): LsmError =>
  new LsmError('LSM_INTERNAL', `The ${name} callback threw: ${(thrown as Error)?.message ?? thrown}`, {
    cause: thrown,
  });

/** True for errors that may be transient (no space, I/O), false for corruption and programming errors. */
export const isRetryable = (error: LsmError): boolean =>
  error.code === 'LSM_NO_SPACE' || error.code === 'LSM_IO_FAILED';

export const closedError = (): LsmError => new LsmError('LSM_CLOSED', 'The database is closed.');

/** A certificate directory or a secret file cannot be changed as requested. No file was changed. */
export class PkiError extends Error {
  override readonly name = 'PkiError';

  constructor(
    readonly code: 'ALREADY_EXISTS' | 'FAILED_PRECONDITION' | 'INVALID_ARGUMENT',
    message: string,
  ) {
    super(message);
  }
}

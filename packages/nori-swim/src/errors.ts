/** Stable codes of {@link SwimError}. The README explains each one. */
export type SwimErrorCode =
  | 'SWIM_ADDRESS_IN_USE'
  | 'SWIM_BAD_PACKET'
  | 'SWIM_BAD_KEY'
  | 'SWIM_CLOSED'
  | 'SWIM_CORRUPT_STATE'
  | 'SWIM_ID_CONFLICT'
  | 'SWIM_INVALID_OPTION'
  | 'SWIM_JOIN_FAILED'
  | 'SWIM_LISTEN_FAILED'
  | 'SWIM_MESSAGE_TOO_LARGE'
  | 'SWIM_METADATA_TOO_LARGE'
  | 'SWIM_NOT_ENCRYPTED'
  | 'SWIM_OTHER_CLUSTER'
  | 'SWIM_QUEUE_FULL'
  | 'SWIM_SEED_UNREACHABLE'
  | 'SWIM_SEED_UNRESOLVED'
  | 'SWIM_STATE_FAILED'
  | 'SWIM_UNKNOWN_KEY'
  | 'SWIM_WIRE_VERSION';

/** An error from nori-swim. The message starts with the stable `code`. */
export class SwimError extends Error {
  override readonly name = 'SwimError';
  readonly code: SwimErrorCode;

  constructor(code: SwimErrorCode, message: string, options?: { readonly cause?: unknown }) {
    super(`${code}: ${message}`, options);
    this.code = code;
  }
}

/** Formats a caller's value for an error message. Only strings use JSON, which cannot represent every value. */
export const shown = (value: unknown): string => (typeof value === 'string' ? JSON.stringify(value) : String(value));

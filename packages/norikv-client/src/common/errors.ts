import type { ErrorCodeName } from 'norikv-protocol';
import type { BatchResult, Bytes, Version } from './types.js';

/** The error codes of the protocol, plus two that only the client produces. */
export type NoriErrorCode =
  | ErrorCodeName
  /** The client was closed before the operation completed. */
  | 'CLIENT_CLOSED'
  /** A node belongs to another cluster, or uses a key hash that this client does not support. */
  | 'CLUSTER_MISMATCH';

/** One failed attempt of an operation. */
export interface Attempt {
  /** The node's ID, or an empty string if unknown. */
  readonly node: string;
  /** `host:port`, or an empty string if no node was chosen. */
  readonly address: string;
  /** -1 if the operation is not limited to one shard. */
  readonly shard: number;
  /** The epoch of the cluster map that routed the attempt. */
  readonly epoch: number;
  /** Unix time in milliseconds. */
  readonly startedMs: number;
  readonly durationMs: number;
  readonly code: NoriErrorCode;
  readonly message: string;
}

/** Structured details of a {@link NoriError}. */
export interface NoriErrorDetails {
  /**
   * The key that the error concerns: a string, or bytes if it is not valid UTF-8. For a conflict on a range, its prefix
   * or lower bound. A key may be a secret, so no message quotes it, and this property is not enumerable.
   */
  readonly key?: Bytes | undefined;
  /** For `VERSION_MISMATCH` and `ALREADY_EXISTS`: the key's current version. Absent if the key does not exist. */
  readonly current?: Version | undefined;
  /** Failed attempts, oldest first. Beyond 32, only the first and the last 31 are kept. */
  readonly attempts: readonly Attempt[];
  /** The retry delay that the node requested. For `OUT_OF_RANGE`: the time until `expiresAtMs`. */
  readonly retryAfterMs?: number | undefined;
  /** For `OUT_OF_RANGE`: when the counter expires, in Unix milliseconds. Absent if it does not. */
  readonly expiresAtMs?: number | undefined;
  /** For `batch` with `atomic: false`: the result or error of each operation. */
  readonly results?: readonly (BatchResult | NoriError)[] | undefined;
  /** For a scan that has lost its snapshot: the last key that it delivered. It is not enumerable. */
  readonly lastKey?: Uint8Array | undefined;
  /** For a delete of many keys: the number deleted. A lower bound after `OUTCOME_UNKNOWN` and `CANCELLED`. */
  readonly deleted?: number | undefined;
  /**
   * The position of the failed write in its request, by which the sender finds `key`. It is not enumerable.
   * @internal
   */
  readonly writeIndex?: number | undefined;
}

const BRAND = Symbol.for('norikv.error');

/**
 * The error type of this package. Match on `code`, which is stable, rather than on `message`. `instanceof` also accepts
 * the errors of another copy of the package, as bundlers create.
 */
export class NoriError extends Error {
  override readonly name = 'NoriError';
  /** The kind of failure. It is stable across releases. */
  readonly code: NoriErrorCode;
  /** The failed attempts, and data that depends on `code`. */
  readonly details: NoriErrorDetails;

  constructor(
    code: NoriErrorCode,
    message: string,
    details: Partial<NoriErrorDetails> = {},
    options?: { readonly cause?: unknown },
  ) {
    super(message, options);
    this.code = code;
    const { key, lastKey, writeIndex, ...shown } = details;
    this.details = { attempts: [], ...shown };
    // Loggers print what is enumerable.
    if (key !== undefined) Object.defineProperty(this.details, 'key', { value: key });
    if (lastKey !== undefined) Object.defineProperty(this.details, 'lastKey', { value: lastKey });
    if (writeIndex !== undefined) Object.defineProperty(this.details, 'writeIndex', { value: writeIndex });
  }
}

Object.defineProperty(NoriError.prototype, BRAND, { value: true });
Object.defineProperty(NoriError, Symbol.hasInstance, {
  value(this: typeof NoriError, value: unknown): boolean {
    // A subclass inherits this method, but is only its own.
    return this === NoriError
      ? (value as { [BRAND]?: true } | undefined)?.[BRAND] === true
      : Object.prototype.isPrototypeOf.call(this.prototype, value as object);
  },
});

/**
 * Creates an error without a stack trace, which takes 1 microsecond instead of 8. An overloaded client rejects tens of
 * thousands of operations per second, and most traces would show only this package's callbacks.
 */
export const withoutStack = (...args: ConstructorParameters<typeof NoriError>): NoriError => {
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit = 0;
  try {
    return new NoriError(...args);
  } finally {
    Error.stackTraceLimit = stackTraceLimit;
  }
};

/** A copy of an error's details that can be spread into those of another. */
export const detailsOf = ({ details }: NoriError): NoriErrorDetails => ({
  ...details,
  key: details.key,
  lastKey: details.lastKey,
});

const ATTEMPTS_KEPT = 32;

/** Appends to the bounded attempt history of a {@link NoriError}. */
export const keepAttempt = (attempts: Attempt[], attempt: Attempt): void => {
  attempts.push(attempt);
  if (attempts.length > ATTEMPTS_KEPT) attempts.splice(1, 1);
};

export const invalidArgument = (message: string): NoriError => new NoriError('INVALID_ARGUMENT', message);

/** Longer values are truncated so that they do not bury the message. */
const TEXT_LENGTH_MAX = 200;

/** Does not split a surrogate pair. */
const shortened = (text: string, lengthMax: number): string =>
  text.length > lengthMax ? `${text.slice(0, lengthMax).replace(/[\ud800-\udbff]$/, '')}…` : text;

/** Formats any value for a message, including a bigint or an object without `toString`. */
export const valueText = (value: unknown): string => {
  if (typeof value === 'bigint') return `${value}n`;
  if (typeof value === 'number' || typeof value === 'symbol' || value === undefined) return String(value);
  let text: string | undefined;
  try {
    text = JSON.stringify(value);
  } catch {
    // The value contains a bigint or a cycle.
  }
  text ??= Object.prototype.toString.call(value);
  // JSON leaves some characters unescaped that terminals and log viewers interpret.
  const escapeUnit = (found: string): string => `\\u${found.charCodeAt(0).toString(16).padStart(4, '0')}`;
  return shortened(
    shortened(text, TEXT_LENGTH_MAX).replace(/[\x7f-\x9f\u2028-\u202e\u2066-\u2069]/g, escapeUnit),
    TEXT_LENGTH_MAX,
  );
};

/** The message of a thrown value, including its cause. */
export const errorText = (error: unknown): string => {
  if (!(error instanceof Error)) return String(error);
  const inner = error instanceof AggregateError ? error.errors[0] : error.cause;
  const text = error.message || (error as { code?: string }).code || error.name;
  return inner instanceof Error && inner.message !== '' && !text.includes(inner.message)
    ? `${text}: ${inner.message}`
    : text;
};

import type { ErrorCodeName } from 'norikv-protocol';
import { excerpt } from './excerpt.js';
import type { Version } from './kv/version.js';

/** The leader of a Raft group. */
export interface LeaderHint {
  readonly id: string;
  readonly address: string;
  /** The term in which it leads. Missing: it is only the expected leader. */
  readonly term?: number;
}

/** What an error may carry besides its code and message. */
export interface NodeErrorDetails {
  /** The key's current version, for `VERSION_MISMATCH` and `ALREADY_EXISTS`. */
  readonly current?: Version | undefined;
  /** For `NOT_LEADER`. */
  readonly leader?: LeaderHint | undefined;
  /** How long to wait before trying again, for `RESOURCE_EXHAUSTED` and `UNAVAILABLE`. */
  readonly retryAfterMs?: number | undefined;
  /** The position of the write that the error concerns, in its batch or transaction. */
  readonly writeIndex?: number | undefined;
  /** A call to another node got no response, so it may have been executed. */
  readonly isLost?: boolean;
  readonly cause?: unknown;
}

/** A message may quote a field of a request, which can have megabytes, and gRPC sends it as a header. */
const MESSAGE_LENGTH_MAX = 2000;

/** A failed operation, as every transport reports it. The code is from norikv-protocol's table and is stable. */
export class NodeError extends Error {
  override readonly name = 'NodeError';
  readonly current: Version | undefined;
  readonly leader: LeaderHint | undefined;
  readonly retryAfterMs: number | undefined;
  readonly writeIndex: number | undefined;
  readonly isLost: boolean;

  constructor(
    readonly code: ErrorCodeName,
    message: string,
    details: NodeErrorDetails = {},
  ) {
    const { stackTraceLimit } = Error;
    // Only a defect needs a stack. Capturing one takes as long as an operation, so refusals would add to an overload.
    if (code !== 'INTERNAL') Error.stackTraceLimit = 0;
    super(excerpt(message, MESSAGE_LENGTH_MAX), details.cause === undefined ? undefined : { cause: details.cause });
    Error.stackTraceLimit = stackTraceLimit;
    this.current = details.current;
    this.leader = details.leader;
    this.retryAfterMs = details.retryAfterMs;
    this.writeIndex = details.writeIndex;
    this.isLost = details.isLost ?? false;
  }

  /** The same error, for the write at this position. */
  atWrite(writeIndex: number): NodeError {
    return new NodeError(this.code, this.message, { ...this, writeIndex });
  }
}

/** Returns a `NodeError` unchanged, and wraps anything else as `INTERNAL` with the same message. */
export const asNodeError = (error: unknown): NodeError =>
  error instanceof NodeError
    ? error
    : new NodeError('INTERNAL', error instanceof Error ? error.message : String(error), { cause: error });

/** Tells a transaction to ask for its turn again. It reports contention, and no overload. */
export class NotYetAdmitted extends NodeError {
  constructor(retryAfterMs: number) {
    const message = 'Other transactions that begin with the same key are taking turns, so this one must ask again';
    super('RESOURCE_EXHAUSTED', message, { retryAfterMs });
  }
}

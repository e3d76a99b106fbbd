// The error codes shared by the SDKs and every server transport. Names and numbers are those of `norikv.v1.ErrorCode`
// and never change their meaning.
import { ErrorCode } from './gen/norikv/v1/types_pb.js';

/** The name of an error code: the protobuf enum value without its prefix. */
export type ErrorCodeName = Exclude<keyof typeof ErrorCode, 'UNSPECIFIED'>;

/** How an error code maps to each transport, and whether clients retry it. */
export interface ErrorCodeRow {
  /** Number in `norikv.v1.ErrorCode`. */
  readonly number: number;
  /** Name of the Connect code. */
  readonly connectCode: string;
  /** Number of the same code in gRPC and in Connect's `Code` enum. */
  readonly grpcStatus: number;
  /** Status of the REST endpoints. */
  readonly httpStatus: number;
  /** Whether the same request may succeed later, in its deadline. "Retries" in the README says what the SDKs do. */
  readonly retryable: boolean;
}

/** The annotations keep the table out of the web client's bundle. */
/* @__NO_SIDE_EFFECTS__ */
const row = (
  code: ErrorCode,
  connectCode: string,
  grpcStatus: number,
  httpStatus: number,
  kind: 'retryable' | 'final',
): ErrorCodeRow =>
  Object.freeze({ number: code, connectCode, grpcStatus, httpStatus, retryable: kind === 'retryable' });

/** Every error code with its Connect, gRPC and HTTP status. */
export const ERROR_TABLE: Readonly<Record<ErrorCodeName, ErrorCodeRow>> = /* @__PURE__ */ Object.freeze({
  INVALID_ARGUMENT: row(ErrorCode.INVALID_ARGUMENT, 'invalid_argument', 3, 400, 'final'),
  VERSION_MISMATCH: row(ErrorCode.VERSION_MISMATCH, 'failed_precondition', 9, 412, 'final'),
  ALREADY_EXISTS: row(ErrorCode.ALREADY_EXISTS, 'already_exists', 6, 409, 'final'),
  CROSS_SHARD: row(ErrorCode.CROSS_SHARD, 'invalid_argument', 3, 400, 'final'),
  NOT_LEADER: row(ErrorCode.NOT_LEADER, 'unavailable', 14, 503, 'retryable'),
  QUORUM_UNAVAILABLE: row(ErrorCode.QUORUM_UNAVAILABLE, 'unavailable', 14, 503, 'retryable'),
  COMMIT_TIMEOUT: row(ErrorCode.COMMIT_TIMEOUT, 'deadline_exceeded', 4, 504, 'retryable'),
  DEADLINE_EXCEEDED: row(ErrorCode.DEADLINE_EXCEEDED, 'deadline_exceeded', 4, 504, 'final'),
  CANCELLED: row(ErrorCode.CANCELLED, 'canceled', 1, 499, 'final'),
  RESOURCE_EXHAUSTED: row(ErrorCode.RESOURCE_EXHAUSTED, 'resource_exhausted', 8, 429, 'retryable'),
  OUTCOME_UNKNOWN: row(ErrorCode.OUTCOME_UNKNOWN, 'unknown', 2, 500, 'final'),
  STALE_SEQUENCE: row(ErrorCode.STALE_SEQUENCE, 'failed_precondition', 9, 409, 'final'),
  UNAVAILABLE: row(ErrorCode.UNAVAILABLE, 'unavailable', 14, 503, 'retryable'),
  CORRUPTION: row(ErrorCode.CORRUPTION, 'data_loss', 15, 500, 'final'),
  INTERNAL: row(ErrorCode.INTERNAL, 'internal', 13, 500, 'final'),
  UNIMPLEMENTED: row(ErrorCode.UNIMPLEMENTED, 'unimplemented', 12, 501, 'final'),
  UNAUTHENTICATED: row(ErrorCode.UNAUTHENTICATED, 'unauthenticated', 16, 401, 'final'),
  PERMISSION_DENIED: row(ErrorCode.PERMISSION_DENIED, 'permission_denied', 7, 403, 'final'),
  NOT_A_NUMBER: row(ErrorCode.NOT_A_NUMBER, 'failed_precondition', 9, 409, 'final'),
  OUT_OF_RANGE: row(ErrorCode.OUT_OF_RANGE, 'out_of_range', 11, 409, 'final'),
  COMPACTED: row(ErrorCode.COMPACTED, 'out_of_range', 11, 410, 'final'),
  CONFLICT: row(ErrorCode.CONFLICT, 'aborted', 10, 409, 'final'),
});

export const errorCodeName = (code: number): ErrorCodeName =>
  ((code > 0 && ErrorCode[code]) || 'INTERNAL') as ErrorCodeName;

export type ProtocolErrorCode =
  /** The length prefix of a message exceeds the limit. */
  | 'PROTOCOL_MESSAGE_TOO_LARGE'
  /** The peer sent a compressed message; NoriKV streams are not compressed. */
  | 'PROTOCOL_COMPRESSED'
  /** The first byte of a message is neither 0 nor 1, so this is not a gRPC stream. */
  | 'PROTOCOL_NOT_GRPC'
  /** A message cannot be decoded, or its columns are inconsistent. */
  | 'PROTOCOL_MALFORMED';

/** A protocol violation by the peer. The connection must be closed. */
export class ProtocolError extends Error {
  override readonly name = 'ProtocolError';

  readonly code: ProtocolErrorCode;

  constructor(code: ProtocolErrorCode, message: string) {
    super(message);
    this.code = code;
  }
}

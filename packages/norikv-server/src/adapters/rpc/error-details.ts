// Converts node errors for clients: to an `ErrorDetail` in frames, and to a `ConnectError` with that detail in calls.
import { create } from '@bufbuild/protobuf';
import { type Code, ConnectError } from '@connectrpc/connect';
import {
  ERROR_TABLE,
  type ErrorCode,
  type ErrorCodeName,
  type ErrorDetail,
  ErrorDetailSchema,
  ProtocolError,
} from 'norikv-protocol';
import { NodeError } from '../../domain/node-error.js';

const RETRY_AFTER_MS_MAX = 0xffffffff;

export const errorDetail = (error: NodeError): ErrorDetail =>
  create(ErrorDetailSchema, {
    code: ERROR_TABLE[error.code].number as ErrorCode,
    message: error.message,
    leaderId: error.leader?.id ?? '',
    leaderAddress: error.leader?.address ?? '',
    leaderTerm: BigInt(error.leader?.term ?? 0),
    retryAfterMs: Math.min(RETRY_AFTER_MS_MAX, Math.ceil(error.retryAfterMs ?? 0)),
    writeIndex: error.writeIndex,
    ...(error.current === undefined
      ? {}
      : { current: { term: BigInt(error.current.term), index: BigInt(error.current.index) } }),
  });

/** Converts a thrown value to a `NodeError`. Unexpected errors become `INTERNAL`. */
export const toNodeError = (reason: unknown): NodeError => {
  if (reason instanceof NodeError) return reason;
  if (reason instanceof ProtocolError) {
    // gRPC specifies INTERNAL for a compressed message without `grpc-encoding`.
    const code = reason.code === 'PROTOCOL_COMPRESSED' ? 'INTERNAL' : 'INVALID_ARGUMENT';
    return new NodeError(code, reason.message, { cause: reason });
  }
  const message = reason instanceof Error ? reason.message : String(reason);
  return new NodeError('INTERNAL', `Internal error: ${message}`, { cause: reason });
};

/** Converts a thrown value to a `ConnectError` with an `ErrorDetail`. A `ConnectError` is returned unchanged. */
export const toConnectError = (reason: unknown): ConnectError => {
  if (reason instanceof ConnectError) return reason;
  const error = toNodeError(reason);
  return new ConnectError(
    error.message,
    ERROR_TABLE[error.code].grpcStatus as Code,
    undefined,
    [{ desc: ErrorDetailSchema, value: errorDetail(error) }],
    error,
  );
};

/** An error raised by the transport itself. */
export const connectError = (code: ErrorCodeName, message: string): ConnectError =>
  toConnectError(new NodeError(code, message));

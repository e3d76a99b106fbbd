// Converts node errors to the `ErrorDetail` that clients get.
import { create } from '@bufbuild/protobuf';
import { ERROR_TABLE, type ErrorCode, type ErrorDetail, ErrorDetailSchema, ProtocolError } from 'norikv-protocol';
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

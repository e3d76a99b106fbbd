import { type Code, ConnectError } from '@connectrpc/connect';
import { ERROR_TABLE, type ErrorCodeName, ErrorDetailSchema } from 'norikv-protocol';
import { NodeError } from '../../domain/node-error.js';
import { errorDetail, toNodeError } from './error-details.js';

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

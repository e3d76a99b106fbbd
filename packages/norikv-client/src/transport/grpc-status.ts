// Reads the error with which a gRPC stream ended.
import { fromBinary } from '@bufbuild/protobuf';
import { AnySchema } from '@bufbuild/protobuf/wkt';
import { type ErrorCodeName, ErrorDetailSchema, errorCodeName, FieldReader } from 'norikv-protocol';
import { NoriError } from '../common/errors.js';

/** The permanent errors among the statuses that a proxy sends without details. */
const PERMANENT: Readonly<Record<string, ErrorCodeName>> = {
  3: 'INVALID_ARGUMENT',
  7: 'PERMISSION_DENIED',
  12: 'UNIMPLEMENTED',
  16: 'UNAUTHENTICATED',
};

/** Decodes a `google.rpc.Status`, whose field 3 holds the details. */
class StatusReader extends FieldReader {
  constructor() {
    super('status', []);
  }

  code(status: Uint8Array): ErrorCodeName | undefined {
    this.begin(status);
    while (this.hasMore) {
      const tag = this.tag();
      if (tag >>> 3 !== 3) {
        this.skip(tag & 7);
        continue;
      }
      const { typeUrl, value } = fromBinary(AnySchema, this.bytes(tag & 7));
      if (typeUrl.endsWith(ErrorDetailSchema.typeName)) return errorCodeName(fromBinary(ErrorDetailSchema, value).code);
    }
    return undefined;
  }
}

const detailCode = (header: unknown): ErrorCodeName | undefined => {
  try {
    return new StatusReader().code(Buffer.from(String(header ?? ''), 'base64'));
  } catch {
    return undefined;
  }
};

/** The text of the `grpc-message` header, which is percent-encoded. */
export const statusMessage = (headers: Readonly<Record<string, unknown>>): string => {
  const text = String(headers['grpc-message'] ?? '');
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
};

/** Returns the error in these headers or trailers, if they have one. */
export const statusError = (headers: Readonly<Record<string, unknown>>): NoriError | undefined => {
  const status = String(headers['grpc-status'] ?? 0);
  if (status === '0') return undefined;
  const code = detailCode(headers['grpc-status-details-bin']) ?? PERMANENT[status] ?? 'UNAVAILABLE';
  return new NoriError(code, statusMessage(headers) || `The stream ended with gRPC status ${status}`);
};

// Converts scan requests and pages, for both the `Scan` call and the scan rows of an operation frame.
import { create, fromBinary } from '@bufbuild/protobuf';
import {
  encodeScanResponse,
  type ScanRequest,
  ScanRequestSchema,
  type ScanResponse,
  ScanResponseSchema,
} from 'norikv-protocol';
import { NodeError } from '../../domain/node-error.js';
import type { ScanPage, ScanQuery } from '../../ports/kv.js';
import { fromVersion, toFreshness } from './request-fields.js';

/** @throws NodeError `INVALID_ARGUMENT` */
export const toScanQuery = (request: ScanRequest, deadlineMs: number, signal: AbortSignal): ScanQuery => ({
  prefix: request.prefix,
  start: request.start,
  startExclusive: request.startExclusive,
  end: request.end,
  endInclusive: request.endInclusive,
  reverse: request.reverse,
  limit: request.limit,
  ...toFreshness(request),
  token: request.token,
  withExpiry: request.withExpiry,
  deadlineMs,
  signal,
});

/** @throws NodeError `INVALID_ARGUMENT` if the bytes are not a `ScanRequest` */
export const decodeScanRequest = (bytes: Uint8Array): ScanRequest => {
  try {
    return fromBinary(ScanRequestSchema, bytes);
  } catch (cause) {
    throw new NodeError('INVALID_ARGUMENT', 'The scan row is not a valid ScanRequest', { cause });
  }
};

export const fromScanPage = ({ entries, nextToken }: ScanPage): ScanResponse =>
  create(ScanResponseSchema, {
    entries: entries.map(({ key, value, version, expiresAtMs }) =>
      expiresAtMs === undefined
        ? { key, value, version: fromVersion(version) }
        : { key, value, version: fromVersion(version), expiresAtMs: BigInt(expiresAtMs) },
    ),
    nextToken,
  });

export const encodeScanPage = (page: ScanPage): Uint8Array => encodeScanResponse(page, Buffer.allocUnsafe);

// Converts scan requests and pages, for both the `Scan` call and the scan rows of an operation frame.
import { create } from '@bufbuild/protobuf';
import { type ScanResponse, ScanResponseSchema } from 'norikv-protocol';
import { NodeError } from '../../domain/node-error.js';
import type { ScanPage, ScanQuery, ScanSignal } from '../../ports/kv.js';
import { fromVersion, toConsistency } from './request-fields.js';
import { requests, type ScanFields } from './unary-codecs.js';

/** @throws NodeError `INVALID_ARGUMENT` */
export const toScanQuery = (request: ScanFields, deadlineMs: number, signal: ScanSignal): ScanQuery => ({
  prefix: request.prefix,
  start: request.start,
  startExclusive: request.startExclusive,
  end: request.end,
  endInclusive: request.endInclusive,
  reverse: request.reverse,
  limit: request.limit,
  consistency: toConsistency(request.consistency),
  maxStalenessMs: request.maxStalenessMs,
  token: request.token,
  withExpiry: request.withExpiry,
  keysOnly: request.keysOnly,
  countOnly: request.countOnly,
  forDelete: request.forDelete,
  view: request.view.length > 0 ? request.view : undefined,
  openSnapshot: request.openSnapshot,
  limitIsTotal: request.limitIsTotal,
  cursor: request.cursor,
  addedKeys: request.addedKeys,
  removedKeys: request.removedKeys,
  deadlineMs,
  signal,
});

/** @throws NodeError `INVALID_ARGUMENT` if the bytes are not a `ScanRequest` */
export const decodeScanRequest = (bytes: Uint8Array): ScanFields => {
  try {
    return requests.scan(bytes);
  } catch (cause) {
    throw new NodeError('INVALID_ARGUMENT', 'The scan row is not a valid ScanRequest', { cause });
  }
};

export const fromScanPage = ({ entries, count = 0, cursor = '', previous = '', ...others }: ScanPage): ScanResponse =>
  create(ScanResponseSchema, {
    entries: entries.map(({ key, value, version, expiresAtMs }) => ({
      key,
      value,
      version: version.index === 0 ? undefined : fromVersion(version),
      expiresAtMs: expiresAtMs === undefined ? undefined : BigInt(expiresAtMs),
    })),
    count: BigInt(count),
    cursor,
    previous,
    ...others,
  });

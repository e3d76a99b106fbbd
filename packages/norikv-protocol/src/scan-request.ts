// Encodes `ScanRequest` without reflection, for both TypeScript clients.
import { encodeFields, type FieldWriter } from './field-writer.js';

/** The fields of a `ScanRequest` that all pages of a scan share. */
export interface ScanRequestFields {
  readonly prefix: Uint8Array;
  /** Undefined if unbounded. */
  readonly start?: Uint8Array | undefined;
  readonly startExclusive: boolean;
  /** Undefined if unbounded. */
  readonly end?: Uint8Array | undefined;
  readonly endInclusive: boolean;
  readonly reverse: boolean;
  /** A value of `Consistency`. */
  readonly consistency: number;
  readonly maxStalenessMs: number;
  readonly withExpiry: boolean;
  readonly keysOnly: boolean;
  readonly countOnly: boolean;
  readonly view?: Uint8Array | undefined;
  /** Only for the first page. */
  readonly openSnapshot?: boolean | undefined;
  /** With `openSnapshot`: no page follows one that reaches its limit. */
  readonly limitIsTotal?: boolean | undefined;
  /** Selects a page of a listing. Empty for its first page. */
  readonly cursor?: Uint8Array | undefined;
  /** In a transaction view: the keys that the transaction has written, and those that it has deleted. */
  readonly addedKeys?: readonly Uint8Array[] | undefined;
  readonly removedKeys?: readonly Uint8Array[] | undefined;
}

/** Encodes the request for the page that follows `token`, to the same bytes as protobuf-es. */
export const encodeScanRequest = (fields: ScanRequestFields, token: Uint8Array, limit: number): Uint8Array =>
  encodeFields(fields, (scan: ScanRequestFields, to: FieldWriter): void => {
    to.bytes(1, scan.prefix);
    if (scan.start !== undefined) to.element(2, scan.start);
    to.integer(3, Number(scan.startExclusive));
    if (scan.end !== undefined) to.element(4, scan.end);
    to.integer(5, Number(scan.endInclusive));
    to.integer(6, Number(scan.reverse));
    to.integer(7, limit);
    to.integer(8, scan.consistency);
    to.bytes(9, token);
    to.integer(10, scan.maxStalenessMs);
    to.integer(11, Number(scan.withExpiry));
    to.integer(12, Number(scan.keysOnly));
    to.integer(13, Number(scan.countOnly));
    if (scan.view !== undefined) to.bytes(15, scan.view);
    if (scan.openSnapshot) to.integer(16, 1);
    if (scan.limitIsTotal) to.integer(17, 1);
    if (scan.cursor !== undefined) to.element(18, scan.cursor);
    for (const key of scan.addedKeys ?? []) to.element(19, key);
    for (const key of scan.removedKeys ?? []) to.element(20, key);
  });

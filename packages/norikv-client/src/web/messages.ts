// Hand-written codecs for the messages of norikv/v1/kv.proto and norikv/v1/types.proto. With protobuf-es the bundle
// would be several times larger. A property test compares the two.
import {
  type ErrorCodeName,
  encodeScanRequest,
  errorCodeName,
  FieldReader,
  OPERATION_KIND,
  PUT_KIND,
  ScanResponseDecoder,
} from 'norikv-protocol';
import type { ScanPage, ScanRange } from '../common/scan-pages.js';
import type { DeleteResult, GetResult, Version } from '../common/types.js';
import { toEntry } from '../common/values.js';
import type { WatchRequest } from '../common/watch-request.js';
import type { OperationRow } from '../operation.js';

const NO_BYTES = new Uint8Array(0);

/** The idempotency key of one attempt of a write. See write-identity.ts. */
export interface Identity {
  readonly clientId: Uint8Array;
  readonly sequence: number;
  readonly floor: number;
  readonly ageMs: number;
}

/** Part of a message. */
type Piece = Uint8Array | readonly number[];

export const join = (pieces: readonly Piece[]): Uint8Array<ArrayBuffer> => {
  const joined = new Uint8Array(pieces.reduce((length, piece) => length + piece.length, 0));
  let at = 0;
  for (const piece of pieces) {
    joined.set(piece, at);
    at += piece.length;
  }
  return joined;
};

/** For integers below 2^53. */
const varint = (value: number): number[] => {
  const bytes: number[] = [];
  let rest = value;
  for (; rest >= 0x80; rest = Math.floor(rest / 0x80)) bytes.push((rest % 0x80) | 0x80);
  bytes.push(rest);
  return bytes;
};

/** Encodes a number or boolean field. 0 and false are omitted. */
const scalar = (field: number, value: number | boolean): Piece[] =>
  Number(value) === 0 ? [] : [[field << 3, ...varint(Number(value))]];

/** Encodes a bytes or message field. Undefined is omitted. */
const bytes = (field: number, value: Uint8Array | undefined): Piece[] =>
  value === undefined ? [] : [[...varint((field << 3) | 2), ...varint(value.length)], value];

const version = (value: Version | undefined): Uint8Array | undefined =>
  value && join([...scalar(1, value.term), ...scalar(2, value.index)]);

const identity = ({ clientId, sequence, floor, ageMs }: Identity): Uint8Array =>
  join([...bytes(1, clientId), ...scalar(2, sequence), ...scalar(3, floor), ...scalar(4, ageMs)]);

/** A `GetRequest`. */
export const getRequest = (key: Uint8Array, consistency: number, maxStalenessMs: number) =>
  join([...bytes(1, key), ...scalar(2, consistency), ...scalar(3, maxStalenessMs)]);

/** A `PutRequest`. */
export const putRequest = (row: OperationRow, writer: Identity) =>
  join([
    ...bytes(1, row.key),
    ...bytes(2, row.value),
    ...scalar(3, row.kind === OPERATION_KIND.put && row.ttlMs),
    ...scalar(4, row.ifAbsent),
    ...bytes(5, version(row.ifVersion)),
    ...bytes(6, identity(writer)),
    ...scalar(7, row.kind === PUT_KIND.keepTtl),
    ...scalar(8, row.kind === PUT_KIND.expiresAt && row.ttlMs),
  ]);

/** A `DeleteRequest`. */
export const deleteRequest = (row: OperationRow, writer: Identity) =>
  join([...bytes(1, row.key), ...bytes(2, version(row.ifVersion)), ...bytes(3, identity(writer))]);

/** A get, put or delete in a batch. */
export interface BatchRow extends OperationRow {
  readonly consistency?: number;
  readonly maxStalenessMs?: number;
}

const varints = (field: number, values: readonly number[]): Piece[] =>
  bytes(field, Uint8Array.from(values.flatMap(varint)));

const littleEndian = (values: readonly number[]): Uint8Array => {
  const view = new DataView(new ArrayBuffer(8 * values.length));
  for (const [at, value] of values.entries()) view.setFloat64(8 * at, value, true);
  return new Uint8Array(view.buffer);
};

const doubles = (field: number, values: readonly number[]): Piece[] => bytes(field, littleEndian(values));

/** An `OperationFrame` of gets, or of writes, whose sequences count up from that of `writer`. */
export const batchRequest = (rows: readonly BatchRow[], writer: Identity | undefined) => {
  const column = (of: (row: BatchRow, at: number) => number | false | undefined): number[] =>
    rows.map(of).filter((value) => typeof value === 'number');
  return join([
    ...varints(
      2,
      column(({ kind }) => kind),
    ),
    ...rows.flatMap(({ key }) => bytes(3, key)),
    ...rows.flatMap(({ kind, value }) =>
      bytes(4, kind === OPERATION_KIND.get || kind === OPERATION_KIND.delete ? undefined : value),
    ),
    ...varints(
      5,
      column(({ consistency }) => consistency),
    ),
    ...(writer === undefined
      ? []
      : [
          ...bytes(7, writer.clientId),
          ...doubles(
            8,
            column((_, at) => writer.sequence + at),
          ),
          [(9 << 3) | 1],
          littleEndian([writer.floor]),
          ...varints(
            10,
            column(() => writer.ageMs),
          ),
        ]),
    ...varints(
      11,
      column(({ ttlMs }, at) => ttlMs > 0 && at),
    ),
    ...doubles(
      12,
      column(({ ttlMs }) => ttlMs > 0 && ttlMs),
    ),
    ...varints(
      13,
      column(({ ifAbsent }, at) => ifAbsent && at),
    ),
    ...varints(
      14,
      column(({ ifVersion }, at) => ifVersion && at),
    ),
    ...doubles(
      15,
      column(({ ifVersion }) => ifVersion?.term),
    ),
    ...doubles(
      16,
      column(({ ifVersion }) => ifVersion?.index),
    ),
    ...varints(
      22,
      column(({ maxStalenessMs }) => maxStalenessMs),
    ),
  ]);
};

/** Completes an encoded `TxnRequest`. A transaction without writes has no identity. */
export const txnRequest = (txn: Uint8Array, writer: Identity | undefined) =>
  join([txn, ...bytes(4, writer && identity(writer))]);

/** A `ScanRequest`. */
export const scanRequest = (range: ScanRange, token: Uint8Array, limit: number) =>
  encodeScanRequest(range, token, limit) as Uint8Array<ArrayBuffer>;

/** A `WatchRequest`. */
export const watchRequest = (request: WatchRequest) =>
  join([
    ...request.keys.flatMap((key) => bytes(1, key)),
    ...request.prefixes.flatMap((prefix) => bytes(2, prefix)),
    ...scalar(3, request.initial),
    ...bytes(4, new TextEncoder().encode(request.cursor)),
    ...scalar(5, request.progressIntervalMs),
    ...scalar(6, request.expiries),
    ...scalar(7, request.partial),
  ]);

/** The fields of an `ErrorDetail` that callers see. */
export interface ErrorFields {
  readonly code: number;
  readonly message: string;
  readonly current: Version | undefined;
  readonly retryAfterMs: number;
  readonly writeIndex: number | undefined;
}

/** The result of the row at position `at` of a batch. */
interface RowResult {
  readonly at: number;
  readonly failure:
    | (Omit<ErrorFields, 'code'> & { readonly code: ErrorCodeName; readonly isFromNode: true })
    | undefined;
  readonly isFound: boolean;
  readonly value: Uint8Array;
  readonly version: Version;
  readonly expiresAtMs: number;
}

/** Values of `ResultFrame.statuses`. The protocol's constants would add its generated code to the bundle. */
const DONE = 0;
const FAILED = 2;

/** Decodes responses and skips unknown fields. */
class ResponseReader extends FieldReader {
  readonly #scanDecoder = new ScanResponseDecoder();

  constructor() {
    super('response', []);
  }

  /** Calls `take` for each field, and skips the field if it returns false. */
  #each(message: Uint8Array, take: (field: number, wire: number) => boolean): void {
    this.begin(message);
    while (this.hasMore) {
      const tag = this.tag();
      if (!take(tag >>> 3, tag & 7)) this.skip(tag & 7);
    }
  }

  #version(message: Uint8Array): Version {
    let term = 0;
    let index = 0;
    this.#each(message, (field, wire) => {
      if (field === 1) term = this.integer(wire);
      else if (field === 2) index = this.integer(wire);
      return field <= 2;
    });
    return { term, index };
  }

  /** Decodes a message that has a version field, and returns the version. `take` reads the other fields. */
  #found(message: Uint8Array, versionField: number, take: (field: number, wire: number) => boolean): Version {
    let found = NO_BYTES as Uint8Array;
    this.#each(message, (field, wire) => {
      if (field !== versionField) return take(field, wire);
      found = this.bytes(wire);
      return true;
    });
    return this.#version(found);
  }

  get(message: Uint8Array): GetResult<Uint8Array> | undefined {
    let isFound = 0;
    let value = NO_BYTES as Uint8Array;
    let expiresAtMs = 0;
    const of = this.#found(message, 3, (field, wire) => {
      if (field === 1) isFound = this.integer(wire);
      else if (field === 2) value = this.bytes(wire);
      else if (field === 4) expiresAtMs = this.integer(wire);
      return field <= 4;
    });
    return isFound === 0 ? undefined : toEntry(value, of, expiresAtMs);
  }

  put(message: Uint8Array): { readonly version: Version } {
    return { version: this.#found(message, 1, () => false) };
  }

  delete(message: Uint8Array): DeleteResult {
    let deleted = 0;
    const of = this.#found(message, 2, (field, wire) => {
      if (field === 1) deleted = this.integer(wire);
      return field === 1;
    });
    return { deleted: deleted !== 0, version: of };
  }

  /** Decodes the `ResultFrame` that has one result for each of the rows. */
  batch(message: Uint8Array, rows: readonly BatchRow[]): RowResult[] {
    const numbers: number[][] = Array.from({ length: 10 }, () => []);
    this.#each(message, (field, wire) => {
      if (field === 1 || field === 4 || field === 8) this.addUint32s(numbers[field]!, wire);
      else if (field === 5 || field === 6 || field === 9) this.addDoubles(numbers[field]!, wire);
      else return false;
      return true;
    });
    const [, ids = [], , , term = [], terms = [], indexes = [], , expiryRows = [], expiriesMs = []] = numbers;
    const [statuses = NO_BYTES] = this.#fields(message, 2);
    const values = this.#fields(message, 3);
    const errors = this.#fields(message, 7);
    const open = new Set(rows.keys());
    if (ids.length !== rows.length || statuses.length !== rows.length || !ids.every((id) => open.delete(id)))
      this.fail('does not have one result for each row');
    const take = (column: Uint8Array[]): Uint8Array => column.shift() ?? this.fail('lacks a value or an error');
    return ids.map((at, i) => {
      const error = statuses[i] === FAILED ? this.error(take(errors)) : undefined;
      const isFound = statuses[i] === DONE;
      return {
        at,
        failure: error && { ...error, code: errorCodeName(error.code), isFromNode: true },
        isFound,
        value: isFound && rows[at]!.kind === OPERATION_KIND.get ? take(values) : NO_BYTES,
        version: { term: terms[i] ?? term[0] ?? 0, index: indexes[i] ?? 0 },
        expiresAtMs: expiriesMs[expiryRows.indexOf(i)] ?? 0,
      };
    });
  }

  scan(message: Uint8Array): ScanPage {
    return this.#scanDecoder.decode(message) as ScanPage;
  }

  #fields(message: Uint8Array, wanted: number): Uint8Array[] {
    const found: Uint8Array[] = [];
    this.#each(message, (field, wire) => field === wanted && found.push(this.bytes(wire)) > 0);
    return found;
  }

  error(message: Uint8Array): ErrorFields {
    let code = 0;
    let text = NO_BYTES as Uint8Array;
    let retryAfterMs = 0;
    let writeIndex: number | undefined;
    let current: Uint8Array | undefined;
    this.#each(message, (field, wire) => {
      if (field === 1) code = this.integer(wire);
      else if (field === 2) text = this.bytes(wire);
      else if (field === 3) current = this.bytes(wire);
      else if (field === 6) retryAfterMs = this.integer(wire);
      else if (field === 8) writeIndex = this.integer(wire);
      else return false;
      return true;
    });
    return {
      code,
      message: new TextDecoder().decode(text),
      current: current && this.#version(current),
      retryAfterMs,
      writeIndex,
    };
  }
}

/** Decoded bytes are views of the input. Methods throw `PROTOCOL_MALFORMED` for invalid input. */
export const responses = new ResponseReader();

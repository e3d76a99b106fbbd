// The columns of an outgoing `norikv.v1.ResultFrame`. They are filled row by row, then encoded directly as a gRPC
// message or converted to a message object for connect-node.
import { create, toBinary } from '@bufbuild/protobuf';
import { varintSize, writeVarint } from 'nori-io';
import {
  type ErrorDetail,
  ErrorDetailSchema,
  encodeScanResponse,
  MESSAGE_PREFIX_BYTES,
  type ResultFrame,
  ResultFrameSchema,
  type ScanResponsePage,
  writeMessagePrefix,
  writeScanResponse,
} from 'norikv-protocol';
import type { MessageBuffers } from './message-buffers.js';

/** `statuses` of a row. */
export const RESULT = Object.freeze({ done: 0, notFound: 1, failed: 2 } as const);

const UINT32_MAX = 0xffffffff;
const ROWS_AT_FIRST = 256;
/** An upper bound on the encoded size of an error, without its strings. */
const ERROR_BYTES = 64;

/** Protobuf tags: field number << 3 | wire type. All wire types here are 2 but that of `term`. */
const TAG = {
  ids: 0x0a,
  statuses: 0x12,
  values: 0x1a,
  term: 0x20,
  terms: 0x2a,
  indexes: 0x32,
  errors: 0x3a,
  expiryRows: 0x42,
  expiries: 0x4a,
} as const;

/** A page of a scan and its encoded size. It is encoded with the frame, so that its values are copied only once. */
interface PendingPage {
  readonly page: ScanResponsePage;
  readonly length: number;
}

export type ResultValue = Uint8Array | PendingPage;

/** Results of one frame. Rows are added with {@link add}; {@link clear} starts the next frame. */
export class ResultColumns {
  #capacity = ROWS_AT_FIRST;
  #ids = new Uint32Array(ROWS_AT_FIRST);
  #statuses = new Uint8Array(ROWS_AT_FIRST);
  #terms = new Float64Array(ROWS_AT_FIRST);
  #indexes = new Float64Array(ROWS_AT_FIRST);
  readonly #values: ResultValue[] = [];
  readonly #errors: ErrorDetail[] = [];
  /** The rows that have an expiry. The expiries are the first elements of `#expiriesMs`. */
  readonly #expiryRows: number[] = [];
  #expiriesMs = new Float64Array(ROWS_AT_FIRST);
  #expiryRowBytes = 0;
  #count = 0;
  #idBytes = 0;
  /** Bytes of the encoded `values`. */
  #valueBytes = 0;
  /** The approximate size of the encoded `errors`. */
  #errorBytes = 0;
  /** The common term of the rows with a version; -1 if they differ, 0 if there are none. */
  #term = 0;

  /** The number of rows. */
  get count(): number {
    return this.#count;
  }

  /** The approximate encoded size. */
  get bytes(): number {
    return this.#valueBytes + this.#errorBytes + (this.#count + this.#expiryRows.length) * 12;
  }

  clear(): void {
    this.#count = this.#idBytes = this.#valueBytes = this.#errorBytes = this.#term = 0;
    this.#values.length = 0;
    this.#errors.length = 0;
    if (this.#expiryRowBytes > 0) this.#expiryRows.length = this.#expiryRowBytes = 0;
  }

  /** Adds a row; `term` and `index` are 0 where there is no version. */
  add(id: number, status: number, term: number, index: number): void {
    if (this.#count === this.#capacity) this.#grow();
    const row = this.#count++;
    this.#ids[row] = id;
    this.#idBytes += varintSize(id);
    this.#statuses[row] = status;
    this.#terms[row] = term;
    this.#indexes[row] = index;
    if (term !== this.#term && index !== 0) this.#term = this.#term === 0 && term <= UINT32_MAX ? term : -1;
  }

  /** Adds the row of a get that found `value`. An expiry of 0 is none. */
  addValue(id: number, value: ResultValue, term: number, index: number, expiresAtMs: number): void {
    this.add(id, RESULT.done, term, index);
    if (expiresAtMs > 0) {
      this.#expiriesMs[this.#expiryRows.length] = expiresAtMs;
      this.#expiryRows.push(this.#count - 1);
      this.#expiryRowBytes += varintSize(this.#count - 1);
    }
    this.#values.push(value);
    this.#valueBytes += 1 + varintSize(value.length) + value.length;
  }

  /** Adds the row of an operation that failed. */
  addError(id: number, error: ErrorDetail): void {
    this.add(id, RESULT.failed, 0, 0);
    this.#errors.push(error);
    this.#errorBytes += ERROR_BYTES + error.message.length + error.leaderId.length + error.leaderAddress.length;
  }

  #grow(): void {
    this.#capacity *= 2;
    const grown = <T extends { set(from: T): void }>(to: T, from: T): T => {
      to.set(from);
      return to;
    };
    this.#ids = grown(new Uint32Array(this.#capacity), this.#ids);
    this.#statuses = grown(new Uint8Array(this.#capacity), this.#statuses);
    this.#terms = grown(new Float64Array(this.#capacity), this.#terms);
    this.#indexes = grown(new Float64Array(this.#capacity), this.#indexes);
    this.#expiriesMs = grown(new Float64Array(this.#capacity), this.#expiriesMs);
  }

  /** The frame as a protobuf-es message. */
  toMessage(): ResultFrame {
    const count = this.#count;
    return create(ResultFrameSchema, {
      ids: Array.from(this.#ids.subarray(0, count)),
      statuses: this.#statuses.slice(0, count),
      values: this.#values.map((value) => (ArrayBuffer.isView(value) ? value : encodeScanResponse(value.page))),
      term: Math.max(0, this.#term),
      terms: this.#term === -1 ? Array.from(this.#terms.subarray(0, count)) : [],
      indexes: Array.from(this.#indexes.subarray(0, count)),
      errors: this.#errors.slice(),
      expiryRows: this.#expiryRows.slice(),
      expiriesMs: Array.from(this.#expiriesMs.subarray(0, this.#expiryRows.length)),
    });
  }

  /** Encodes the frame as a prefixed gRPC message in a buffer from `buffers`. Each value is copied once. */
  toGrpcMessage(buffers: Pick<MessageBuffers, 'take'>): Buffer {
    const count = this.#count;
    const errors = this.#errors.map((error) => toBinary(ErrorDetailSchema, error));
    let length = this.#valueBytes;
    length += 1 + varintSize(this.#idBytes) + this.#idBytes;
    length += 1 + varintSize(count) + count;
    length += 1 + varintSize(count * 8) + count * 8;
    if (this.#term > 0) length += 1 + varintSize(this.#term);
    if (this.#term < 0) length += 1 + varintSize(count * 8) + count * 8;
    for (const error of errors) length += 1 + varintSize(error.length) + error.length;
    const expiries = this.#expiryRows.length;
    if (expiries > 0) {
      length += 1 + varintSize(this.#expiryRowBytes) + this.#expiryRowBytes;
      length += 1 + varintSize(expiries * 8) + expiries * 8;
    }
    const target = buffers.take(MESSAGE_PREFIX_BYTES + length);
    writeMessagePrefix(target, 0, length);
    let at = this.#writeIds(target, MESSAGE_PREFIX_BYTES);
    at = writeBytes(target, at, TAG.statuses, this.#statuses.subarray(0, count));
    for (const value of this.#values) at = writeValue(target, at, value);
    if (this.#term > 0) {
      target[at++] = TAG.term;
      at = writeVarint(target, at, this.#term);
    }
    if (this.#term < 0) at = writeDoubles(target, at, TAG.terms, this.#terms, count);
    at = writeDoubles(target, at, TAG.indexes, this.#indexes, count);
    for (const error of errors) at = writeBytes(target, at, TAG.errors, error);
    if (expiries > 0) this.#writeExpiries(target, at);
    return target;
  }

  #writeExpiries(target: Uint8Array, offset: number): void {
    target[offset] = TAG.expiryRows;
    let at = writeVarint(target, offset + 1, this.#expiryRowBytes);
    for (const row of this.#expiryRows) at = writeVarint(target, at, row);
    writeDoubles(target, at, TAG.expiries, this.#expiriesMs, this.#expiryRows.length);
  }

  #writeIds(target: Uint8Array, offset: number): number {
    target[offset] = TAG.ids;
    let at = writeVarint(target, offset + 1, this.#idBytes);
    const ids = this.#ids;
    for (let i = 0; i < this.#count; i++) at = writeVarint(target, at, ids[i]!);
    return at;
  }
}

const writeBytes = (target: Uint8Array, offset: number, tag: number, bytes: Uint8Array): number => {
  target[offset] = tag;
  const at = writeVarint(target, offset + 1, bytes.length);
  target.set(bytes, at);
  return at + bytes.length;
};

const writeValue = (target: Uint8Array, offset: number, value: ResultValue): number => {
  if (ArrayBuffer.isView(value)) return writeBytes(target, offset, TAG.values, value);
  target[offset] = TAG.values;
  return writeScanResponse(value.page, target, writeVarint(target, offset + 1, value.length));
};

/** Doubles are little-endian on the wire, as on every machine that Node runs on. */
const writeDoubles = (target: Uint8Array, offset: number, tag: number, numbers: Float64Array, count: number): number =>
  writeBytes(target, offset, tag, new Uint8Array(numbers.buffer, 0, count * 8));

// Encodes operation and result frames as complete gRPC messages, in one buffer of the exact size with each key and
// value copied once. The bytes equal those of protobuf-es, which a property test checks. Avoiding its growing buffer
// and the copy after the prefix saves about two thirds of the time for frames with values (bench/frames.mjs).
import { toBinary } from '@bufbuild/protobuf';
import { varintSize } from './field-writer.js';
import { MESSAGE_PREFIX_BYTES, writeMessagePrefix } from './framing.js';
import { type ErrorDetail, ErrorDetailSchema } from './gen/norikv/v1/types_pb.js';
import type { OperationColumns } from './operation-frame.js';

/** The fields of `norikv.v1.ResultFrame`; the generated message has this shape too. */
export interface ResultColumns {
  ids: number[];
  statuses: Uint8Array;
  values: Uint8Array[];
  term: number;
  terms: number[];
  indexes: number[];
  errors: ErrorDetail[];
  /** Absent if no row has an expiry. */
  expiryRows?: number[] | undefined;
  expiriesMs?: number[] | undefined;
  /** Present only in a notice, which has no rows. {@link encodeResultFrame} ignores it. */
  noQuorum?: boolean | undefined;
  /** Likewise. A `NodeRole`. */
  role?: number | undefined;
  /** Likewise. */
  upgradeOffer?: number | undefined;
}

const DELIMITED = 2;
const FIXED64 = 1;

const delimitedSize = (tagBytes: number, length: number): number =>
  length === 0 ? 0 : tagBytes + varintSize(length) + length;

const uint32sBytes = (numbers: readonly number[]): number => {
  let bytes = 0;
  for (let i = 0; i < numbers.length; i++) bytes += varintSize(numbers[i]!);
  return bytes;
};

const repeatedBytesSize = (tagBytes: number, items: readonly Uint8Array[]): number => {
  let size = 0;
  for (let i = 0; i < items.length; i++) {
    const length = items[i]!.length;
    size += tagBytes + varintSize(length) + length;
  }
  return size;
};

const ownBytes = (size: number): Uint8Array => new Uint8Array(size);

/** Writes one message. A single instance is reused, since encoding is synchronous. */
class Writer {
  #bytes: Uint8Array = new Uint8Array(0);
  #at = 0;

  begin(messageBytes: number, allocate = ownBytes): void {
    this.#bytes = allocate(MESSAGE_PREFIX_BYTES + messageBytes);
    writeMessagePrefix(this.#bytes, 0, messageBytes);
    this.#at = MESSAGE_PREFIX_BYTES;
  }

  end(): Uint8Array {
    const bytes = this.#bytes;
    this.#bytes = EMPTY;
    return bytes;
  }

  varint(value: number): void {
    const bytes = this.#bytes;
    let n = value >>> 0;
    let at = this.#at;
    while (n > 0x7f) {
      bytes[at++] = (n & 0x7f) | 0x80;
      n >>>= 7;
    }
    bytes[at++] = n;
    this.#at = at;
  }

  tag(field: number, wireType: number): void {
    this.varint((field << 3) | wireType);
  }

  uint32(field: number, value: number): void {
    if (value === 0) return;
    this.tag(field, 0);
    this.varint(value);
  }

  double(field: number, value: number): void {
    if (value === 0) return;
    this.tag(field, FIXED64);
    this.#float64(value);
  }

  bytes(field: number, value: Uint8Array): void {
    if (value.length > 0) this.#delimited(field, value);
  }

  repeatedBytes(field: number, values: readonly Uint8Array[]): void {
    for (let i = 0; i < values.length; i++) this.#delimited(field, values[i]!);
  }

  #delimited(field: number, value: Uint8Array): void {
    const length = value.length;
    this.tag(field, DELIMITED);
    this.varint(length);
    const bytes = this.#bytes;
    const at = this.#at;
    // For a few dozen bytes, a loop is faster than set().
    if (length <= 32) for (let i = 0; i < length; i++) bytes[at + i] = value[i]!;
    else bytes.set(value, at);
    this.#at = at + length;
  }

  packedUint32(field: number, values: readonly number[], byteLength: number): void {
    if (values.length === 0) return;
    this.tag(field, DELIMITED);
    this.varint(byteLength);
    for (let i = 0; i < values.length; i++) this.varint(values[i]!);
  }

  packedDouble(field: number, values: readonly number[]): void {
    if (values.length === 0) return;
    this.tag(field, DELIMITED);
    this.varint(values.length * 8);
    for (let i = 0; i < values.length; i++) this.#float64(values[i]!);
  }

  /** A view of each message would cost a small one as much as its encoding. */
  #float64(value: number): void {
    DOUBLE_VIEW.setFloat64(0, value, true);
    const bytes = this.#bytes;
    const at = this.#at;
    for (let i = 0; i < 8; i++) bytes[at + i] = DOUBLE_VIEW.getUint8(i);
    this.#at = at + 8;
  }
}

const EMPTY = /* @__PURE__ */ new Uint8Array(0);
const NO_ROWS: readonly Uint8Array[] = [];
const NO_NUMBERS: readonly number[] = [];
const utf8 = /* @__PURE__ */ new TextEncoder();
const DOUBLE_VIEW = /* @__PURE__ */ new DataView(/* @__PURE__ */ new ArrayBuffer(8));
const writer = /* @__PURE__ */ new Writer();

/** Encodes a frame as a length-prefixed gRPC message. @param allocate may return uninitialized bytes */
export const encodeOperationFrame = (
  frame: OperationColumns,
  allocate: (size: number) => Uint8Array = ownBytes,
): Uint8Array => {
  const timeouts = uint32sBytes(frame.timeoutsMs);
  const ages = uint32sBytes(frame.agesMs);
  const ttlRows = uint32sBytes(frame.ttlRows);
  const ifAbsentRows = uint32sBytes(frame.ifAbsentRows);
  const ifVersionRows = uint32sBytes(frame.ifVersionRows);
  const atomicStarts = uint32sBytes(frame.atomicStarts);
  const atomicCounts = uint32sBytes(frame.atomicCounts);
  const cancels = uint32sBytes(frame.cancels);
  const maxStalenesses = uint32sBytes(frame.maxStalenessesMs);
  const traces = frame.traceparents === undefined ? NO_ROWS : frame.traceparents.map((text) => utf8.encode(text));
  const traceRows = frame.traceRows === undefined ? 0 : uint32sBytes(frame.traceRows);
  const txns = frame.txns ?? NO_ROWS;
  writer.begin(
    (frame.firstId === 0 ? 0 : 1 + varintSize(frame.firstId)) +
      delimitedSize(1, frame.kinds.length) +
      repeatedBytesSize(1, frame.keys) +
      repeatedBytesSize(1, frame.values) +
      delimitedSize(1, frame.consistencies.length) +
      delimitedSize(1, timeouts) +
      delimitedSize(1, frame.clientId.length) +
      delimitedSize(1, frame.sequences.length * 8) +
      (frame.floor === 0 ? 0 : 9) +
      delimitedSize(1, ages) +
      delimitedSize(1, ttlRows) +
      delimitedSize(1, frame.ttlsMs.length * 8) +
      delimitedSize(1, ifAbsentRows) +
      delimitedSize(1, ifVersionRows) +
      delimitedSize(1, frame.ifVersionTerms.length * 8) +
      delimitedSize(2, frame.ifVersionIndexes.length * 8) +
      delimitedSize(2, atomicStarts) +
      delimitedSize(2, atomicCounts) +
      delimitedSize(2, cancels) +
      delimitedSize(2, maxStalenesses) +
      repeatedBytesSize(2, frame.scans) +
      delimitedSize(2, traceRows) +
      repeatedBytesSize(2, traces) +
      repeatedBytesSize(2, txns),
    allocate,
  );
  writer.uint32(1, frame.firstId);
  writer.bytes(2, frame.kinds);
  writer.repeatedBytes(3, frame.keys);
  writer.repeatedBytes(4, frame.values);
  writer.bytes(5, frame.consistencies);
  writer.packedUint32(6, frame.timeoutsMs, timeouts);
  writer.bytes(7, frame.clientId);
  writer.packedDouble(8, frame.sequences);
  writer.double(9, frame.floor);
  writer.packedUint32(10, frame.agesMs, ages);
  writer.packedUint32(11, frame.ttlRows, ttlRows);
  writer.packedDouble(12, frame.ttlsMs);
  writer.packedUint32(13, frame.ifAbsentRows, ifAbsentRows);
  writer.packedUint32(14, frame.ifVersionRows, ifVersionRows);
  writer.packedDouble(15, frame.ifVersionTerms);
  writer.packedDouble(16, frame.ifVersionIndexes);
  writer.packedUint32(17, frame.atomicStarts, atomicStarts);
  writer.packedUint32(18, frame.atomicCounts, atomicCounts);
  writer.packedUint32(19, frame.cancels, cancels);
  writer.packedUint32(22, frame.maxStalenessesMs, maxStalenesses);
  writer.repeatedBytes(23, frame.scans);
  if (frame.traceRows !== undefined) writer.packedUint32(24, frame.traceRows, traceRows);
  writer.repeatedBytes(25, traces);
  writer.repeatedBytes(26, txns);
  return writer.end();
};

/** Encodes a frame as a length-prefixed gRPC message. */
export const encodeResultFrame = (frame: ResultColumns): Uint8Array => {
  const ids = uint32sBytes(frame.ids);
  const errors = frame.errors.length === 0 ? [] : frame.errors.map((error) => toBinary(ErrorDetailSchema, error));
  const { expiryRows = NO_NUMBERS, expiriesMs = NO_NUMBERS } = frame;
  const expiryRowBytes = uint32sBytes(expiryRows);
  writer.begin(
    delimitedSize(1, ids) +
      delimitedSize(1, frame.statuses.length) +
      repeatedBytesSize(1, frame.values) +
      (frame.term === 0 ? 0 : 1 + varintSize(frame.term)) +
      delimitedSize(1, frame.terms.length * 8) +
      delimitedSize(1, frame.indexes.length * 8) +
      repeatedBytesSize(1, errors) +
      delimitedSize(1, expiryRowBytes) +
      delimitedSize(1, expiriesMs.length * 8),
  );
  writer.packedUint32(1, frame.ids, ids);
  writer.bytes(2, frame.statuses);
  writer.repeatedBytes(3, frame.values);
  writer.uint32(4, frame.term);
  writer.packedDouble(5, frame.terms);
  writer.packedDouble(6, frame.indexes);
  writer.repeatedBytes(7, errors);
  writer.packedUint32(8, expiryRows, expiryRowBytes);
  writer.packedDouble(9, expiriesMs);
  return writer.end();
};

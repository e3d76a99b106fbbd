// Writes protobuf messages with nested fields into one buffer of the exact size, and copies each value once.
import { type VersionFields, WIRE } from './field-reader.js';

/** Returns a buffer of exactly that size, which need not be zeroed. */
export type Allocate = (size: number) => Uint8Array;

/** The encoded size of a non-negative integer. */
export const varintSize = (n: number): number =>
  n < 0x80 ? 1 : n < 0x4000 ? 2 : n < 0x200000 ? 3 : n < 0x10000000 ? 4 : 4 + varintSize(n / 0x10000000);

/**
 * The output of {@link encodeFields}, which passes over a message twice: the first pass only measures it, and the
 * second fills the buffer. The number of a `sint64` field must be below 16.
 */
export class FieldWriter {
  /** Undefined in the first pass. */
  #target: Uint8Array | undefined;
  #at = 0;
  /** The lengths of the nested messages, in the order in which they begin. */
  readonly #lengths: number[] = [];
  #nested = 0;

  /** Ends the first pass. @returns the buffer that the second pass fills */
  allocate(allocate: Allocate): Uint8Array {
    this.#target = allocate(this.#at);
    this.#at = this.#nested = 0;
    return this.#target;
  }

  /** A varint below 2^53. 0 is omitted. */
  integer(field: number, value: number): void {
    if (value !== 0) this.#head(field, WIRE.varint, value);
  }

  /** Also writes 0, as an optional field must. */
  sint64(field: number, value: bigint): void {
    this.#byte(field << 3);
    let rest = BigInt.asUintN(64, (value << 1n) ^ (value >> 63n));
    for (; rest >= 0x80n; rest >>= 7n) this.#byte(Number(rest & 0x7fn) | 0x80);
    this.#byte(Number(rest));
  }

  /** Empty bytes are omitted. */
  bytes(field: number, value: Uint8Array): void {
    if (value.length > 0) this.element(field, value);
  }

  /** One element of a repeated `bytes` field, which may be empty. */
  element(field: number, value: Uint8Array): void {
    this.#head(field, WIRE.bytes, value.length);
    this.#target?.set(value, this.#at);
    this.#at += value.length;
  }

  /** A packed column with one double per row. */
  doubles<Row>(field: number, rows: readonly Row[], numberOf: (row: Row) => number): void {
    if (rows.length === 0) return;
    this.#head(field, WIRE.bytes, rows.length * 8);
    if (this.#target !== undefined) {
      const view = new DataView(this.#target.buffer, this.#target.byteOffset + this.#at);
      for (let i = 0; i < rows.length; i++) view.setFloat64(i * 8, numberOf(rows[i]!), true);
    }
    this.#at += rows.length * 8;
  }

  version(field: number, { term, index }: VersionFields): void {
    const nested = this.enter(field);
    this.integer(1, term);
    this.integer(2, index);
    this.leave(nested);
  }

  /** Begins a nested message. @returns the argument for {@link FieldWriter.leave} */
  enter(field: number): number {
    if (this.#target === undefined) this.#lengths.push((this.#at += varintSize(field << 3)));
    else this.#head(field, WIRE.bytes, this.#lengths[this.#nested]!);
    return this.#nested++;
  }

  leave(nested: number): void {
    if (this.#target !== undefined) return;
    // Until now the element held the position at which the message begins.
    const length = this.#at - this.#lengths[nested]!;
    this.#lengths[nested] = length;
    this.#varint(length);
  }

  #head(field: number, wire: number, value: number): void {
    if (field < 16) this.#byte((field << 3) | wire);
    else this.#varint((field << 3) | wire);
    this.#varint(value);
  }

  #varint(value: number): void {
    let rest = value;
    for (; rest >= 0x80; rest = Math.floor(rest / 0x80)) this.#byte((rest & 0x7f) | 0x80);
    this.#byte(rest);
  }

  #byte(byte: number): void {
    if (this.#target !== undefined) this.#target[this.#at] = byte;
    this.#at++;
  }
}

/** Encodes a message with `write`, which is called twice. */
export const encodeFields = <Message>(
  message: Message,
  write: (message: Message, to: FieldWriter) => void,
  allocate: Allocate = (size) => new Uint8Array(size),
): Uint8Array => {
  const to = new FieldWriter();
  write(message, to);
  const bytes = to.allocate(allocate);
  write(message, to);
  return bytes;
};

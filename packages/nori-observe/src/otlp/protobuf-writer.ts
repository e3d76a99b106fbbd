// The subset of the protobuf encoding that OTLP needs. Callers omit fields that have their default value.

const VARINT = 0;
const FIXED64 = 1;
const BYTES = 2;
const utf8 = new TextEncoder();

export class ProtobufWriter {
  #bytes = new Uint8Array(1024);
  #view = new DataView(this.#bytes.buffer);
  #length = 0;

  /** The output so far. Valid until the next write. */
  get bytes(): Uint8Array {
    return this.#bytes.subarray(0, this.#length);
  }

  varint(field: number, value: number): void {
    this.#tag(field, VARINT);
    this.#number(value);
  }

  double(field: number, value: number): void {
    this.#tag(field, FIXED64);
    this.#double(value);
  }

  fixed64(field: number, value: bigint): void {
    this.#tag(field, FIXED64);
    this.#fixed64(value);
  }

  /** Writes a packed repeated field. */
  doubles(field: number, values: readonly number[]): void {
    this.#tag(field, BYTES);
    this.#number(values.length * 8);
    for (const value of values) this.#double(value);
  }

  fixed64s(field: number, values: readonly number[]): void {
    this.#tag(field, BYTES);
    this.#number(values.length * 8);
    for (const value of values) this.#fixed64(BigInt(value));
  }

  data(field: number, value: Uint8Array): void {
    this.#tag(field, BYTES);
    this.#number(value.length);
    this.#reserve(value.length);
    this.#bytes.set(value, this.#length);
    this.#length += value.length;
  }

  text(field: number, value: string): void {
    this.data(field, utf8.encode(value));
  }

  /** Writes a nested message whose fields `write` produces. */
  message(field: number, write: (to: ProtobufWriter) => void): void {
    this.#tag(field, BYTES);
    const start = this.#length;
    write(this);
    // Shift the message to make room for its length prefix.
    const length = this.#length - start;
    const room = varintSize(length);
    this.#reserve(room);
    this.#bytes.copyWithin(start + room, start, this.#length);
    this.#length = start;
    this.#number(length);
    this.#length = start + room + length;
  }

  #tag(field: number, type: number): void {
    this.#number(field * 8 + type);
  }

  #number(value: number): void {
    this.#reserve(10);
    let rest = value;
    for (; rest > 127; rest = Math.floor(rest / 128)) this.#bytes[this.#length++] = (rest % 128) | 128;
    this.#bytes[this.#length++] = rest;
  }

  #double(value: number): void {
    this.#reserve(8);
    this.#view.setFloat64(this.#length, value, true);
    this.#length += 8;
  }

  #fixed64(value: bigint): void {
    this.#reserve(8);
    this.#view.setBigUint64(this.#length, value, true);
    this.#length += 8;
  }

  #reserve(bytes: number): void {
    if (this.#length + bytes <= this.#bytes.length) return;
    const grown = new Uint8Array(Math.max(2 * this.#bytes.length, this.#length + bytes));
    grown.set(this.#bytes);
    this.#bytes = grown;
    this.#view = new DataView(grown.buffer);
  }
}

const varintSize = (value: number): number => {
  let size = 1;
  for (let rest = value; rest > 127; rest = Math.floor(rest / 128)) size++;
  return size;
};

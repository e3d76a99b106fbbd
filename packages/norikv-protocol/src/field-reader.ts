import { ProtocolError } from './errors.js';

/** Protobuf wire types. */
export const WIRE = Object.freeze({ varint: 0, fixed64: 1, bytes: 2, fixed32: 5 } as const);

/** A `norikv.v1.Version` whose parts are numbers. */
export interface VersionFields {
  readonly term: number;
  readonly index: number;
}

/** A `norikv.v1.KeyRange`: from `start` up to, but not including, `end`. An empty bound is open. */
export interface KeyRangeFields {
  readonly start: Uint8Array;
  readonly end: Uint8Array;
}

const NO_BYTES = new Uint8Array(0);

/**
 * The base class of hand-written protobuf decoders. It reads fields in one pass without reflection, and returns bytes
 * as views of the message. Like protobuf-es, it accepts fields in any order, packed and unpacked numbers, unknown
 * fields, and a repeated scalar (the last value wins).
 */
export abstract class FieldReader {
  readonly #message: string;
  readonly #fieldNames: readonly string[];
  #bytes: Uint8Array = NO_BYTES;
  /** Created for the first double of a message. */
  #view: DataView | undefined;
  #at = 0;
  #end = 0;
  #field = 0;

  /**
   * @param message the name of the message, for errors
   * @param fieldNames field names, indexed by field number
   */
  protected constructor(message: string, fieldNames: readonly string[]) {
    this.#message = message;
    this.#fieldNames = fieldNames;
  }

  protected begin(message: Uint8Array): void {
    this.#bytes = message;
    this.#view = undefined;
    this.#at = 0;
    this.#end = message.length;
  }

  protected get hasMore(): boolean {
    return this.#at < this.#end;
  }

  /** Reads the next tag. @returns the field's number times 8, plus its {@link WIRE} type */
  protected tag(): number {
    this.#field = 0;
    const tag = this.#varint();
    this.#field = tag >>> 3;
    return tag;
  }

  /**
   * @param name what is wrong. Default: the field of the last tag
   * @throws ProtocolError `PROTOCOL_MALFORMED`
   */
  protected fail(
    what: string,
    name = this.#field === 0 ? 'a field number' : (this.#fieldNames[this.#field] ?? `field ${this.#field}`),
  ): never {
    throw new ProtocolError('PROTOCOL_MALFORMED', `Malformed ${this.#message} at byte ${this.#at}: ${name} ${what}`);
  }

  /** The low 32 bits of a varint, unsigned. */
  protected uint32(wire: number): number {
    this.#expect(wire, WIRE.varint);
    return this.#varint();
  }

  /** A varint below 2^53. @param name of a nested field, for the error about a larger number */
  protected integer(wire: number, name?: string): number {
    this.#expect(wire, WIRE.varint);
    let result = 0;
    for (let factor = 1; ; factor *= 0x80) {
      if (this.#at >= this.#end) this.fail('is cut off');
      const byte = this.#bytes[this.#at++]!;
      result += (byte & 0x7f) * factor;
      if (byte < 0x80) return result <= Number.MAX_SAFE_INTEGER ? result : this.fail('is not below 2^53', name);
      if (result > Number.MAX_SAFE_INTEGER) this.fail('is not below 2^53', name);
    }
  }

  protected sint64(wire: number): bigint {
    this.#expect(wire, WIRE.varint);
    const start = this.#at;
    this.#varint();
    let zigzag = 0n;
    for (let at = this.#at - 1; at >= start; at--) zigzag = (zigzag << 7n) | BigInt(this.#bytes[at]! & 0x7f);
    return BigInt.asUintN(63, zigzag >> 1n) ^ -(zigzag & 1n);
  }

  /** A nested `Version`. @param earlier a previous occurrence of the field, which protobuf merges */
  protected version(wire: number, earlier?: VersionFields): VersionFields {
    const outerEnd = this.enter(wire);
    let term = earlier?.term ?? 0;
    let index = earlier?.index ?? 0;
    while (this.hasMore) {
      const tag = this.tag();
      if (tag >>> 3 === 1) term = this.integer(tag & 7, 'version.term');
      else if (tag >>> 3 === 2) index = this.integer(tag & 7, 'version.index');
      else this.skip(tag & 7);
    }
    this.leave(outerEnd);
    return { term, index };
  }

  /** A nested `KeyRange`, whose bounds are copies. @param earlier as for {@link FieldReader.version} */
  protected keyRange(wire: number, earlier?: KeyRangeFields): KeyRangeFields {
    const outerEnd = this.enter(wire);
    let start = earlier?.start ?? NO_BYTES;
    let end = earlier?.end ?? NO_BYTES;
    while (this.hasMore) {
      const tag = this.tag();
      if (tag >>> 3 === 1) start = this.bytes(tag & 7).slice();
      else if (tag >>> 3 === 2) end = this.bytes(tag & 7).slice();
      else this.skip(tag & 7);
    }
    this.leave(outerEnd);
    return { start, end };
  }

  protected double(wire: number): number {
    this.#expect(wire, WIRE.fixed64);
    return this.#double();
  }

  /** A view of the message. */
  protected bytes(wire: number): Uint8Array {
    this.#expect(wire, WIRE.bytes);
    const length = this.#length();
    const bytes = this.#bytes;
    const view = new Uint8Array(bytes.buffer, bytes.byteOffset + this.#at, length);
    this.#at += length;
    return view;
  }

  /** A copy with its own buffer. The message must not be a `Buffer`, whose `slice` returns a view. */
  protected ownBytes(wire: number): Uint8Array {
    this.#expect(wire, WIRE.bytes);
    const length = this.#length();
    this.#at += length;
    return this.#bytes.slice(this.#at - length, this.#at);
  }

  /** Limits reading to the nested message that follows. @returns the argument for {@link FieldReader.leave} */
  protected enter(wire: number): number {
    this.#expect(wire, WIRE.bytes);
    const length = this.#length();
    const outerEnd = this.#end;
    this.#end = this.#at + length;
    return outerEnd;
  }

  /** Continues after a nested message that has been read to its end. */
  protected leave(outerEnd: number): void {
    this.#end = outerEnd;
  }

  /** Appends one number or a packed column. */
  protected addUint32s(numbers: number[], wire: number): void {
    if (wire === WIRE.varint) {
      numbers.push(this.#varint());
      return;
    }
    this.#expect(wire, WIRE.bytes);
    const length = this.#length();
    const messageEnd = this.#end;
    this.#end = this.#at + length;
    while (this.#at < this.#end) numbers.push(this.#varint());
    this.#end = messageEnd;
  }

  /** Appends one number or a packed column. */
  protected addDoubles(numbers: number[], wire: number): void {
    if (wire === WIRE.fixed64) {
      numbers.push(this.#double());
      return;
    }
    this.#expect(wire, WIRE.bytes);
    const length = this.#length();
    if (length % 8 !== 0) this.fail(`has ${length} bytes, expected a multiple of 8`);
    for (let i = 0; i < length; i += 8) numbers.push(this.#double());
  }

  protected skip(wire: number): void {
    switch (wire) {
      case WIRE.varint:
        this.#varint();
        return;
      case WIRE.fixed64:
      case WIRE.fixed32: {
        const size = wire === WIRE.fixed64 ? 8 : 4;
        if (this.#end - this.#at < size) this.fail('is cut off');
        this.#at += size;
        return;
      }
      case WIRE.bytes: {
        const length = this.#length();
        this.#at += length;
        return;
      }
      default:
        this.fail(`has wire type ${wire}`);
    }
  }

  #expect(wire: number, expected: number): void {
    if (wire !== expected) this.fail(`has wire type ${wire}, expected ${expected}`);
  }

  #varint(): number {
    const bytes = this.#bytes;
    if (this.#at < this.#end && bytes[this.#at]! < 0x80) return bytes[this.#at++]!;
    let result = 0;
    for (let shift = 0; shift < 70; shift += 7) {
      if (this.#at >= this.#end) this.fail('is cut off');
      const byte = bytes[this.#at++]!;
      if (shift < 32) result |= (byte & 0x7f) << shift;
      if (byte < 0x80) return result >>> 0;
    }
    return this.fail('has a number of more than 10 bytes');
  }

  /** Reads a length prefix and checks that it fits in the message. */
  #length(): number {
    const length = this.#varint();
    if (length > this.#end - this.#at) this.fail(`announces ${length} bytes, ${this.#end - this.#at} are left`);
    return length;
  }

  #double(): number {
    if (this.#end - this.#at < 8) this.fail('is cut off');
    this.#view ??= new DataView(this.#bytes.buffer, this.#bytes.byteOffset, this.#bytes.length);
    const value = this.#view.getFloat64(this.#at, true);
    this.#at += 8;
    return value;
  }
}

// Protobuf without reflection, for the peer calls that every transaction makes. It reads and writes the same bytes and
// objects as protobuf-es, in under half the time. It drops unknown fields, and supports only the field types of those
// calls, with integers below 2^53.
import {
  type DescField,
  type DescMessage,
  type MessageInitShape,
  type MessageShape,
  ScalarType,
} from '@bufbuild/protobuf';
import { ByteReader } from '../../domain/codec/byte-reader.js';
import { readText, writeText } from '../../domain/codec/byte-text.js';
import { ByteWriter } from '../../domain/codec/byte-writer.js';

const WIRE = { varint: 0, fixed64: 1, bytes: 2, fixed32: 5 } as const;
/** The number of the feature `field_presence` for a field whose default is not sent. */
const IMPLICIT_PRESENCE = 2;
const SCRATCH_BYTES_MAX = 64 * 1024;

type Fields = Record<string, unknown>;

/** One value, without its tag. */
interface ValueCodec<T = unknown> {
  readonly wire: number;
  /** Absent for a message. */
  readonly zero?: T;
  write(value: T, to: ByteWriter): void;
  read(from: ByteReader): T;
}

interface Field {
  readonly name: string;
  readonly number: number;
  readonly value: ValueCodec;
  readonly isList: boolean;
  /** Whether its default is omitted. */
  readonly isImplicit: boolean;
}

const fixedBytes = new Uint8Array(8);
const fixed = new DataView(fixedBytes.buffer);

const writeFixed = (count: number, to: ByteWriter): void => {
  for (let i = 0; i < count; i++) to.u8(fixedBytes[i]!);
};

const readFixed = (count: number, from: ByteReader): DataView => {
  for (let i = 0; i < count; i++) fixedBytes[i] = from.u8();
  return fixed;
};

const writeInteger = (value: number, to: ByteWriter): void => {
  if (!Number.isSafeInteger(value) || value < 0) throw new RangeError(`${value} is not an unsigned integer`);
  to.varint(value);
};

const INTEGER: ValueCodec<number> = { wire: WIRE.varint, zero: 0, write: writeInteger, read: (from) => from.varint() };

const SCALARS: Readonly<Partial<Record<ScalarType, ValueCodec>>> = {
  [ScalarType.UINT32]: INTEGER,
  [ScalarType.UINT64]: {
    wire: WIRE.varint,
    zero: 0n,
    write: (value, to) => writeInteger(Number(value), to),
    read: (from) => BigInt(from.varint()),
  },
  [ScalarType.BOOL]: {
    wire: WIRE.varint,
    zero: false,
    write: (value, to) => to.u8(value ? 1 : 0),
    read: (from) => from.varint() !== 0,
  },
  [ScalarType.DOUBLE]: {
    wire: WIRE.fixed64,
    zero: 0,
    write(value: number, to) {
      fixed.setFloat64(0, value, true);
      writeFixed(8, to);
    },
    read: (from) => readFixed(8, from).getFloat64(0, true),
  },
  [ScalarType.FIXED32]: {
    wire: WIRE.fixed32,
    zero: 0,
    write(value: number, to) {
      fixed.setUint32(0, value, true);
      writeFixed(4, to);
    },
    read: (from) => readFixed(4, from).getUint32(0, true),
  },
  [ScalarType.STRING]: { wire: WIRE.bytes, zero: '', write: writeText, read: readText },
  [ScalarType.BYTES]: {
    wire: WIRE.bytes,
    zero: new Uint8Array(0),
    write: (value: Uint8Array, to) => to.blob(value),
    read: (from) => from.blob(),
  },
};

const valueCodecOf = (field: DescField): ValueCodec => {
  const isPlain = field.fieldKind !== 'map' && field.oneof === undefined;
  const value = field.message ? codecOf(field.message) : field.enum ? INTEGER : SCALARS[field.scalar];
  if (!isPlain || value === undefined) throw new TypeError(`The type of the ${field} is not supported.`);
  return value;
};

const skip = (wire: number, from: ByteReader): void => {
  if (wire === WIRE.varint) while (from.u8() >= 0x80);
  else if (wire === WIRE.bytes) from.blob();
  else if (wire === WIRE.fixed64 || wire === WIRE.fixed32) from.bytes(wire === WIRE.fixed64 ? 8 : 4);
  else throw new RangeError(`unknown wire type ${wire}`);
};

/** A message must not contain its own type, because each type has one scratch buffer. */
export class MessageCodec<Desc extends DescMessage = DescMessage> implements ValueCodec<Fields> {
  readonly wire = WIRE.bytes;
  readonly #fields: readonly Field[];
  readonly #byNumber: (Field | undefined)[] = [];
  readonly #lists: readonly string[];
  readonly #empty: Fields;
  readonly #scratch = new ByteWriter(256);
  readonly #packed = new ByteWriter(256);

  constructor({ typeName, fields }: Desc) {
    this.#fields = fields
      .toSorted((a, b) => a.number - b.number)
      .map((field) => ({
        name: field.localName,
        number: field.number,
        value: valueCodecOf(field),
        isList: field.fieldKind === 'list',
        isImplicit: field.presence === IMPLICIT_PRESENCE,
      }));
    for (const field of this.#fields) this.#byNumber[field.number] = field;
    this.#lists = this.#fields.filter(({ isList }) => isList).map(({ name }) => name);
    const defaults = this.#fields.map(({ name, value, isImplicit }) => [name, isImplicit ? value.zero : undefined]);
    this.#empty = Object.fromEntries([['$typeName', typeName], ...defaults]);
  }

  /** The result is valid until the next call. @throws RangeError */
  encode(message: MessageInitShape<Desc>): Uint8Array {
    const to = this.#scratch;
    to.reset(SCRATCH_BYTES_MAX);
    for (const field of this.#fields) {
      const given = (message as Fields)[field.name];
      if (given === undefined) continue;
      const { number, value } = field;
      if (field.isList) this.#writeList(field, given as readonly unknown[], to);
      else if (!field.isImplicit || (given !== value.zero && (given as Uint8Array).length !== 0)) {
        to.varint(number * 8 + value.wire);
        value.write(given, to);
      }
    }
    return to.view();
  }

  #writeList({ number, value }: Field, items: readonly unknown[], to: ByteWriter): void {
    if (value.wire === WIRE.bytes) {
      for (const item of items) {
        to.varint(number * 8 + WIRE.bytes);
        value.write(item, to);
      }
    } else if (items.length > 0) {
      this.#packed.reset(SCRATCH_BYTES_MAX);
      for (const item of items) value.write(item, this.#packed);
      to.varint(number * 8 + WIRE.bytes);
      to.blob(this.#packed.view());
    }
  }

  /** Bytes are views of the input. @throws RangeError */
  decode(bytes: Uint8Array): MessageShape<Desc> {
    const from = new ByteReader(bytes);
    const message = { ...this.#empty };
    for (const name of this.#lists) message[name] = [];
    while (from.remaining > 0) {
      const tag = from.varint();
      const wire = tag % 8;
      const field = this.#byNumber[(tag - wire) / 8];
      if (field === undefined) skip(wire, from);
      else if (wire === field.value.wire) {
        if (field.isList) (message[field.name] as unknown[]).push(field.value.read(from));
        else message[field.name] = field.value.read(from);
      } else if (field.isList && wire === WIRE.bytes) {
        const packed = new ByteReader(from.blob());
        while (packed.remaining > 0) (message[field.name] as unknown[]).push(field.value.read(packed));
      } else throw new RangeError(`${field.name} has the wire type ${wire}`);
    }
    return message as MessageShape<Desc>;
  }

  write(message: Fields, to: ByteWriter): void {
    to.blob(this.encode(message as MessageInitShape<Desc>));
  }

  read(from: ByteReader): Fields {
    return this.decode(from.blob());
  }
}

const codecs = new Map<DescMessage, MessageCodec>();

/** @throws TypeError if the message has a field of an unsupported type */
export const codecOf = <Desc extends DescMessage>(desc: Desc): MessageCodec<Desc> =>
  codecs.getOrInsertComputed(desc, () => new MessageCodec(desc)) as MessageCodec<Desc>;

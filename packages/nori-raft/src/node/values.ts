// Encodes commands and snapshots as MessagePack, so that they return unchanged or are refused. Plain MessagePack would
// turn a Map into `{}` and undefined into null. Extension types carry those (docs/formats/raft-node.md).
import { Buffer } from 'node:buffer';
import { isDeepStrictEqual } from 'node:util';
import {
  Decoder,
  Encoder,
  EXT_TIMESTAMP,
  ExtData,
  ExtensionCodec,
  encodeDateToTimeSpec,
  encodeTimeSpecToTimestamp,
} from '@msgpack/msgpack';
import { RaftError } from '../errors.js';
import { isBytes } from '../realms.js';
import { type CommandCodec, messageOf } from './machine.js';
import { aliasingKeyDecoder, keyRestorer, withFinalKeys } from './reserved-keys.js';

export const COMMAND_BYTES_MAX = 4 * 1024 * 1024;
const COMMAND_DEPTH_MAX = 100;
/** A state may hold commands at any of its levels. */
const STATE_DEPTH_MAX = 500;
/** UTF-8 has no lone surrogates, and decoders drop a leading byte order mark. */
const CHANGED_BY_UTF8 = /^\uFEFF|\p{Surrogate}/u;

type Pairs = [string, unknown][];
/** The position is the extension type, so append only. Each restores a value from its decoded payload. */
const EXTENSIONS = {
  undefined: (): undefined => undefined,
  minusZero: (): number => -0,
  bigint: (digits: string): bigint => BigInt(digits),
  text: (json: string): string => JSON.parse(json),
  // Copies, because a view would let the machine modify the log's entry.
  Uint8Array: (bytes: Uint8Array): Uint8Array => new Uint8Array(bytes),
  Buffer: (bytes: Uint8Array): Uint8Array => Buffer.from(bytes),
  Map: (pairs: Pairs): unknown => new Map(pairs),
  Set: (elements: unknown[]): unknown => new Set(elements),
  object: (pairs: Pairs): unknown => withFinalKeys(Object.fromEntries(pairs)),
  nullPrototype: (pairs: Pairs): unknown => Object.setPrototypeOf(Object.fromEntries(pairs), null),
};
const EXTENSION_NAMES = Object.keys(EXTENSIONS);

const extensionCodec = new ExtensionCodec();
Object.entries(EXTENSIONS).forEach(([name, restore], type) => {
  const isRaw = name === 'Uint8Array' || name === 'Buffer';
  const decodeData = (data: Uint8Array): unknown => restore((isRaw ? data : decodeValue(data)) as never);
  extensionCodec.register({ type, encode: () => null, decode: decodeData });
});

/** Why a value cannot be encoded. The path grows while this passes the enclosing values. */
class Unencodable extends Error {
  path = '';
}

/** Adds the key of an enclosing value to the path of an error. */
export function within(key: unknown, error: unknown): unknown {
  const shown = typeof key === 'string' || typeof key === 'number' ? JSON.stringify(key) : '…';
  if (error instanceof Unencodable) error.path = `[${shown}]${error.path}`;
  return error;
}

/** The name of an object's class, which also works across realms. Undefined: it has no prototype. */
export function kindOf(value: object): string | undefined {
  const prototype: object | null = Object.getPrototypeOf(value);
  if (prototype === null) return undefined;
  return Object.hasOwn(prototype, 'constructor') ? prototype.constructor.name : '';
}

export const hasSpecialKey = (keys: readonly string[]): boolean =>
  keys.some((key) => key === '__proto__' || CHANGED_BY_UTF8.test(key));

export const extensionType = (name: keyof typeof EXTENSIONS): number => EXTENSION_NAMES.indexOf(name);

class ValueEncoder {
  readonly #encoder = new Encoder({ maxDepth: Number.POSITIVE_INFINITY });
  readonly #name: string;
  readonly #depthMax: number;

  constructor(name: string, depthMax: number) {
    this.#name = name;
    this.#depthMax = depthMax;
  }

  encode(value: unknown): Uint8Array {
    try {
      return this.bytesOf(this.prepare(value, 0));
    } catch (error) {
      throw this.explain(error);
    }
  }

  /** The error to report for one that `prepare` has thrown. */
  explain(error: unknown): unknown {
    if (!(error instanceof Unencodable)) return error;
    return new TypeError(`${this.#name}${error.path.slice(0, 200)} ${error.message}`);
  }

  checkDepth(depth: number): void {
    if (depth > this.#depthMax) throw new Unencodable(`is circular, or nested more than ${this.#depthMax} levels deep`);
  }

  /** A copy in which extensions replace whatever MessagePack would change. */
  prepare(value: unknown, depth: number): unknown {
    switch (typeof value) {
      case 'string':
        return CHANGED_BY_UTF8.test(value) ? this.#extension('text', JSON.stringify(value)) : value;
      case 'number':
        return Object.is(value, -0) ? this.#extension('minusZero', null) : value;
      case 'boolean':
        return value;
      case 'undefined':
        return this.#extension('undefined', null);
      case 'bigint':
        return this.#extension('bigint', String(value));
      case 'object':
        return value === null ? null : this.#prepareObject(value, depth + 1);
      default:
        throw new Unencodable(`is a ${typeof value}`);
    }
  }

  #prepareObject(value: object, depth: number): unknown {
    this.checkDepth(depth);
    const kind = kindOf(value);
    if (kind === undefined) return this.#extension('nullPrototype', this.#pairs(Object.entries(value), depth));
    switch (kind) {
      case 'Object':
        return this.#prepareFields(value as Record<string, unknown>, depth);
      case 'Array':
        return this.#elements(value as unknown[], depth);
      case 'Uint8Array':
      case 'Buffer':
        return this.#extension(kind, value);
      case 'Map':
        return this.#extension(kind, this.#pairs(value as Map<unknown, unknown>, depth));
      case 'Set':
        return this.#extension(kind, this.#elements(value as Set<unknown>, depth));
      case 'Date':
        if (Number.isNaN(Number(value))) throw new Unencodable('is an invalid Date');
        return new ExtData(EXT_TIMESTAMP, encodeTimeSpecToTimestamp(encodeDateToTimeSpec(value as never)));
      default:
        throw new Unencodable(`is not plain data: it is ${kind === '' ? String(value) : `an instance of ${kind}`}`);
    }
  }

  #prepareFields(fields: Record<string, unknown>, depth: number): unknown {
    const keys = Object.keys(fields);
    if (hasSpecialKey(keys)) {
      return this.#extension('object', this.#pairs(Object.entries(fields), depth));
    }
    const copy: Record<string, unknown> = {};
    for (const key of keys) copy[key] = this.child(key, fields[key], depth);
    return copy;
  }

  #elements(elements: Iterable<unknown>, depth: number): unknown[] {
    const copy: unknown[] = [];
    for (const element of elements) copy.push(this.child(copy.length, element, depth));
    return copy;
  }

  #pairs(pairs: Iterable<readonly [unknown, unknown]>, depth: number): unknown[] {
    const copy: unknown[] = [];
    for (const [key, value] of pairs) copy.push([this.prepare(key, depth), this.child(key, value, depth)]);
    return copy;
  }

  child(key: unknown, value: unknown, depth: number): unknown {
    try {
      return this.prepare(value, depth);
    } catch (error) {
      throw within(key, error);
    }
  }

  #extension(name: keyof typeof EXTENSIONS, payload: unknown): ExtData {
    return new ExtData(extensionType(name), isBytes(payload) ? payload : this.bytesOf(payload));
  }

  /** Small Buffers share a pool, which saves an allocation outside the heap for each command. */
  bytesOf(prepared: unknown): Uint8Array {
    return Buffer.from(this.#encoder.encodeSharedRef(prepared));
  }
}

export const stateValueEncoder = (): ValueEncoder => new ValueEncoder('state', STATE_DEPTH_MAX);

/** @throws TypeError, which names the part that is not plain data */
export const encodeState = (state: unknown): Uint8Array => stateValueEncoder().encode(state);

/** The encoder has limited the depth. */
const newDecoder = (): Decoder =>
  new Decoder({ extensionCodec, keyDecoder: aliasingKeyDecoder, maxDepth: Number.MAX_SAFE_INTEGER });

export const decodeValue = (bytes: Uint8Array, decoder: Decoder = newDecoder()): unknown => {
  const restoreKeys = keyRestorer();
  return restoreKeys(decoder.decode(bytes));
};

/** Decodes consecutive values, which may span chunks. */
export async function* decodeValues(chunks: AsyncIterable<Uint8Array>): AsyncIterable<unknown> {
  let restoreKeys = keyRestorer();
  for await (const value of newDecoder().decodeStream(chunks)) {
    yield restoreKeys(value);
    restoreKeys = keyRestorer();
  }
}

/** Whether two encoded values are equal. The order of keys may differ. */
export function isSameValue(a: Uint8Array, b: Uint8Array): boolean {
  return Buffer.compare(a, b) === 0 || isDeepStrictEqual(decodeValue(a), decodeValue(b));
}

/** The codec of a node. Its `encode` throws RAFT_INVALID_COMMAND or RAFT_ENTRY_TOO_LARGE. */
export function commandCodec(given: CommandCodec<unknown> | undefined): CommandCodec<unknown> {
  const codec = given === undefined ? messagePack() : verified(given);
  const encode = (command: unknown): Uint8Array => {
    let bytes: Uint8Array;
    try {
      if (command === undefined) throw new TypeError('it is undefined');
      bytes = codec.encode(command);
    } catch (error) {
      const message = `The command cannot be encoded: ${messageOf(error)}. It was not applied.`;
      throw new RaftError('RAFT_INVALID_COMMAND', message, 0, error);
    }
    if (bytes.length <= COMMAND_BYTES_MAX) return bytes;
    const message = `A command of ${bytes.length} bytes exceeds the limit of 4 MiB. It was not applied. Split it.`;
    throw new RaftError('RAFT_ENTRY_TOO_LARGE', message);
  };
  return { encode, decode: codec.decode };
}

function messagePack(): CommandCodec<unknown> {
  const encoder = new ValueEncoder('command', COMMAND_DEPTH_MAX);
  const decoder = newDecoder();
  return { encode: (command) => encoder.encode(command), decode: (bytes) => decodeValue(bytes, decoder) };
}

/** Decodes each command before it is proposed, because one that cannot be decoded would stop every member. */
function verified(codec: CommandCodec<unknown>): CommandCodec<unknown> {
  const decodeCopy = (bytes: Uint8Array): unknown => codec.decode(Buffer.from(bytes));
  const encode = (command: unknown): Uint8Array => {
    const encoded = codec.encode(command);
    if (!isBytes(encoded)) throw new TypeError('codec.encode must return a Uint8Array');
    const bytes = Buffer.from(encoded);
    const decoded = decodeCopy(bytes);
    if (codec.equals?.(command, decoded) ?? isEqual(command, decoded)) return bytes;
    throw new TypeError('codec.decode returns another value for it. If that is intended, define codec.equals');
  };
  return { encode, decode: decodeCopy };
}

function isEqual(a: unknown, b: unknown): boolean {
  return isBytes(a) && isBytes(b) ? Buffer.compare(a, b) === 0 : isDeepStrictEqual(a, b);
}

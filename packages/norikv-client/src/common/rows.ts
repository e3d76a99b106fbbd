// Converts keys, values and conditions to rows: encodes strings, copies bytes and checks sizes. Invalid arguments fail
// here, with an error that names the field, the limit and the value.
import { LIMITS, OPERATION_KIND, PUT_KIND } from 'norikv-protocol';
import type { OperationRow } from '../operation.js';
import { toExpiresAt, toKeepTtl, toTtl, toVersion } from './checks.js';
import { invalidArgument, NoriError } from './errors.js';
import type { Bytes, VersionLike } from './types.js';
import { invalidKey } from './values.js';

const NO_BYTES = new Uint8Array(0);
const LONE_SURROGATE = /\p{Surrogate}/u;

/** Allocates the copies of keys and values. */
export interface Memory {
  copy(source: Uint8Array): Uint8Array;
  /** Encodes `text` as UTF-8. */
  encode(text: string): Uint8Array;
}

/** Conditions and expiry of a put. */
export interface PutConditions {
  readonly ttlMs?: number | undefined;
  readonly expiresAtMs?: number | undefined;
  readonly keepTtl?: boolean | undefined;
  readonly ifAbsent?: boolean | undefined;
  readonly ifVersion?: VersionLike | undefined;
}

/** Also accepts arrays from another realm, as in jest. */
const isUint8Array = (bytes: unknown): boolean =>
  ArrayBuffer.isView(bytes) && (bytes as Uint8Array)[Symbol.toStringTag] === 'Uint8Array';

/** Reports the type of an invalid argument, never its content, and suggests a conversion. */
const notBytes = (name: string, given: unknown): NoriError => {
  const kind = given === null ? 'null' : typeof given;
  let hint = '';
  if (/ArrayBuffer\]$/.test(Object.prototype.toString.call(given))) hint = '; wrap it in new Uint8Array(…)';
  else if (kind === 'number' || kind === 'bigint') hint = `; use String(${name})`;
  else if (name === 'value' && (kind === 'object' || kind === 'boolean' || kind === 'null')) {
    hint = "; use putJson, or in a batch or txn type: 'putJson', and read it with getJson";
  }
  return invalidArgument(`${name} must be a string or a Uint8Array, not ${kind}${hint}`);
};

/** Far above the limit, a key or value is refused before it is copied. A string has at least one byte per code unit. */
const refuseHuge = (name: string, given: Bytes, limit: number, key?: Bytes): void => {
  if (!(given?.length > 2 * limit)) return;
  const size = `${typeof given === 'string' ? 'at least ' : ''}${given.length}`;
  throw invalidKey(`The ${name} has ${size} bytes; the limit is ${limit}`, key);
};

/** Returns row builders that allocate from `memory`. */
export const rowBuilders = (memory: Memory) => {
  /** Copies, because the caller may reuse or transfer its buffer before the row is sent or retried. */
  const copyOf = (name: string, bytes: Uint8Array): Uint8Array => {
    if (!isUint8Array(bytes)) throw notBytes(name, bytes);
    try {
      return memory.copy(bytes);
    } catch (cause) {
      throw new NoriError('INVALID_ARGUMENT', `${name} is backed by a detached ArrayBuffer`, {}, { cause });
    }
  };

  /** Converts a key, a value or a scan bound. */
  const toBytes = (name: string, bytes: Bytes): Uint8Array => {
    if (typeof bytes !== 'string') return copyOf(name, bytes);
    const utf8 = memory.encode(bytes);
    if (utf8.length === bytes.length || !LONE_SURROGATE.test(bytes)) return utf8;
    // UTF-8 encodes every lone surrogate as the same replacement character.
    throw invalidArgument(
      `${name} contains a lone surrogate, as in a string truncated inside an emoji. ` +
        'UTF-8 cannot encode it, so nothing was sent. To replace it, call toWellFormed()',
    );
  };

  const toKey = (key: Bytes): Uint8Array => {
    refuseHuge('key', key, LIMITS.keyBytesMax);
    const bytes = toBytes('key', key);
    if (bytes.length < LIMITS.keyBytesMin) throw invalidArgument('The key is empty; it must have at least 1 byte');
    if (bytes.length > LIMITS.keyBytesMax) {
      throw invalidKey(`The key has ${bytes.length} bytes; the limit is ${LIMITS.keyBytesMax}`, key);
    }
    return bytes;
  };

  const toValue = (value: Bytes, key?: Bytes): Uint8Array => {
    refuseHuge('value', value, LIMITS.valueBytesMax, key);
    const bytes = toBytes('value', value);
    if (bytes.length > LIMITS.valueBytesMax) {
      const message = `The value has ${bytes.length} bytes; the limit is ${LIMITS.valueBytesMax}`;
      throw invalidKey(message, key);
    }
    return bytes;
  };

  const getRow = (key: Bytes): OperationRow => ({
    kind: OPERATION_KIND.get,
    key: toKey(key),
    value: NO_BYTES,
    ttlMs: 0,
    ifAbsent: false,
    ifVersion: undefined,
  });

  const putRow = (key: Bytes, value: Bytes, conditions: PutConditions): OperationRow => {
    const { ttlMs, keepTtl, ifAbsent, ifVersion } = conditions;
    if (ifAbsent !== undefined && typeof ifAbsent !== 'boolean')
      throw invalidArgument('ifAbsent must be true or false');
    if (ifAbsent && ifVersion !== undefined) throw invalidArgument('ifAbsent and ifVersion are mutually exclusive');
    if (ifAbsent && keepTtl) throw invalidArgument('ifAbsent and keepTtl are mutually exclusive; use ttlMs');
    const row: OperationRow = {
      kind: OPERATION_KIND.put,
      key: toKey(key),
      value: toValue(value, key),
      ttlMs: toTtl(ttlMs),
      ifAbsent: ifAbsent ?? false,
      ifVersion: toVersion(ifVersion),
    };
    const expiresAtMs = toExpiresAt(conditions);
    if (toKeepTtl(keepTtl, ttlMs)) return { ...row, kind: PUT_KIND.keepTtl };
    return expiresAtMs === undefined ? row : { ...row, kind: PUT_KIND.expiresAt, ttlMs: expiresAtMs };
  };

  const deleteRow = (key: Bytes, ifVersion: VersionLike | undefined): OperationRow => ({
    kind: OPERATION_KIND.delete,
    key: toKey(key),
    value: NO_BYTES,
    ttlMs: 0,
    ifAbsent: false,
    ifVersion: toVersion(ifVersion),
  });

  return { toBytes, toKey, toValue, getRow, putRow, deleteRow };
};

export type RowBuilders = ReturnType<typeof rowBuilders>;

const encoder = new TextEncoder();

/** Row builders that give each key and value its own buffer. */
export const unpooledRows = rowBuilders({
  copy: (source) => new Uint8Array(source),
  encode: (text) => encoder.encode(text),
});

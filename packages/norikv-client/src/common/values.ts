// Converts values and keys to and from text and JSON.

import { parseJson, stringifyJson } from 'nori-observe/json';
import { detailsOf, errorText, invalidArgument, NoriError, valueText } from './errors.js';
import type { Bytes, Format, GetResult, PutValue, Version } from './types.js';

/** @param expiresAtMs 0 if the key does not expire */
export const toEntry = <Value>(value: Value, version: Version, expiresAtMs: number): GetResult<Value> =>
  expiresAtMs === 0 ? { value, version } : { value, version, expiresAtMs };

const UTF8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** Returns undefined if the bytes are not valid UTF-8. */
export const toText = (bytes: Uint8Array): string | undefined => {
  try {
    return UTF8.decode(bytes);
  } catch {
    return undefined;
  }
};

/** For the details of an error about one key. */
export const keyDetail = (key: Bytes): { key: Bytes } => ({
  key: ArrayBuffer.isView(key) ? (toText(key) ?? new Uint8Array(key)) : key,
});

/** An `INVALID_ARGUMENT` about one key. */
export const invalidKey = (message: string, key: Bytes | undefined): NoriError =>
  new NoriError('INVALID_ARGUMENT', message, key === undefined ? {} : keyDetail(key));

/**
 * The {@link keyDetail} of a failed request. A node names no key, but gives the position of the write that has failed.
 * Without one, an error about several keys has none.
 *
 * @param keys those of the request, starting with its writes
 */
export const failedKey = (keys: readonly Bytes[], writeIndex: number | undefined): { key?: Bytes } => {
  const failed = keys[writeIndex ?? (keys.every((key) => `${key}` === `${keys[0]}`) ? 0 : -1)];
  return failed === undefined ? {} : keyDetail(failed);
};

/** Returns a copy of a request's error with its {@link failedKey}. */
export const withKey = (error: NoriError, keys: readonly Bytes[]): NoriError => {
  const { code, message, cause } = error;
  const details = { ...detailsOf(error), ...failedKey(keys, error.details.writeIndex) };
  return new NoriError(code, message, details, cause === undefined ? {} : { cause });
};

/** Returns a function that rethrows an error {@link withKey}. `transact` itself finds the key of a conflict. */
export const namingKeys =
  (keys: readonly Bytes[]) =>
  (error: unknown): never => {
    throw error instanceof NoriError && error.code !== 'CONFLICT' ? withKey(error, keys) : error;
  };

/** Checks the option `as`. Returns undefined for bytes. */
export const toFormat = (as: unknown): Format | undefined => {
  if (as === undefined || as === 'bytes') return undefined;
  if (as === 'json' || as === 'text') return as;
  throw invalidArgument(`as is ${valueText(as)}; expected 'json', 'text' or 'bytes'`);
};

/** Text keeps a byte order mark, and JSON ignores it. @throws NoriError `INVALID_ARGUMENT` */
export const decodeValue = (key: Bytes, value: Uint8Array, format: Format | undefined): unknown => {
  if (format === undefined) return value;
  let text: string | undefined;
  try {
    text = UTF8.decode(value);
    return format === 'text' ? text : parseJson(text[0] === '\ufeff' ? text.slice(1) : text);
  } catch {
    // The parser's own error quotes the value.
    throw invalidKey(`The value is not valid ${text === undefined ? 'UTF-8' : 'JSON'}; read it as bytes`, key);
  }
};

/** An entry of a scan, or a change. */
interface Keyed {
  readonly key: Uint8Array;
  readonly value?: Uint8Array | undefined;
}

/**
 * Decodes the key, and the value if there is one. An empty value is null as JSON, so that a lock among the records does
 * not end their scan or watch.
 *
 * @throws NoriError `INVALID_ARGUMENT`
 */
export const decodeKeyed = (entry: Keyed, format: Format | undefined): { readonly key: Bytes } => {
  if (format === undefined) return entry;
  const key = toText(entry.key);
  if (key === undefined) throw invalidKey('The key is not valid UTF-8; read it as bytes', entry.key);
  const { value } = entry;
  const isNull = format === 'json' && value?.length === 0;
  return { ...entry, key, ...(value && { value: isNull ? null : decodeValue(key, value, format) }) };
};

/** Encodes the value of every JSON write. @throws NoriError `INVALID_ARGUMENT` */
export const encodeJson = (key: Bytes, value: unknown): string => {
  try {
    return stringifyJson(value);
  } catch (cause) {
    const message = `The value has no JSON form (${errorText(cause)}); it was not written`;
    throw new NoriError('INVALID_ARGUMENT', message, keyDetail(key), { cause });
  }
};

/** The bytes or text that a put in a batch or transaction stores. */
export const valueOfPut = (put: PutValue & { readonly key: Bytes }): Bytes =>
  put.type === 'put' ? put.value : encodeJson(put.key, put.value);

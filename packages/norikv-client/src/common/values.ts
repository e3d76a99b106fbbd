// Converts values and keys to and from text and JSON.

import { parseJson, stringifyJson } from 'nori-observe/json';
import { errorText, invalidArgument, NoriError, shortened, valueText } from './errors.js';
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

const KEY_TEXT_MAX = 100;
const KEYS_NAMED_MAX = 3;

/** Quotes, escapes and shortens a key for a message. One that is not UTF-8 is shown in hex. */
export const keyText = (key: Bytes): string => {
  const text = ArrayBuffer.isView(key) ? toText(key) : key;
  if (text !== undefined || !ArrayBuffer.isView(key)) return shortened(valueText(text), KEY_TEXT_MAX);
  const digits = Array.from(key.subarray(0, KEY_TEXT_MAX), (byte) => byte.toString(16).padStart(2, '0'));
  return shortened(`0x${digits.join('')}`, KEY_TEXT_MAX);
};

/**
 * A node names no key, because its logs must not contain any. It gives the position of the write that has failed, if
 * there are several.
 */
const failedKeys = (message: string, keys: readonly Bytes[]): readonly Bytes[] => {
  const failed = keys[Number(/\((?:write|operation) (\d+)/.exec(message)?.[1])];
  return failed ? [failed] : keys;
};

/** For the details of an error about one key. */
export const keyDetail = (key: Bytes): { key: Bytes } => ({
  key: typeof key === 'string' ? key : (toText(key) ?? new Uint8Array(key)),
});

const CONDITION_CODES = ['VERSION_MISMATCH', 'ALREADY_EXISTS', 'OUT_OF_RANGE', 'NOT_A_NUMBER'];

/** The {@link keyDetail} of a node's error, if a condition or increment has failed. `keys` are as in {@link withKeys}. */
export const conditionKey = (code: string, message: string, keys: readonly Bytes[]): { key?: Bytes } =>
  CONDITION_CODES.includes(code) && keys.length > 0 ? keyDetail(failedKeys(message, keys)[0]!) : {};

/**
 * Appends the key of a failed request to its message.
 *
 * @param keys those of the request, starting with its writes
 */
export const withKeys = (message: string, keys: readonly Bytes[]): string => {
  const named = failedKeys(message, keys);
  const texts = [...new Set(named.slice(0, KEYS_NAMED_MAX).map(keyText))];
  if (named.length > KEYS_NAMED_MAX) texts.push('…');
  return texts.length === 0
    ? message
    : `${message.replace(/\.$/, '')}. Key${texts.length > 1 ? 's' : ''}: ${texts.join(', ')}`;
};

/** Returns a function that rethrows an error {@link withKeys}. `transact` itself names the key of a conflict. */
export const namingKeys =
  (keys: readonly Bytes[]) =>
  (error: unknown): never => {
    if (!(error instanceof NoriError) || error.code === 'CONFLICT') throw error;
    const { code, message, details, cause } = error;
    throw new NoriError(
      code,
      withKeys(message, keys),
      { ...details, ...conditionKey(code, message, keys) },
      cause === undefined ? {} : { cause },
    );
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
  } catch (cause) {
    const what = `The value is not valid ${text === undefined ? 'UTF-8' : 'JSON'} at key ${keyText(key)}`;
    throw new NoriError('INVALID_ARGUMENT', `${what} (${errorText(cause)}); read it as bytes`, {}, { cause });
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
  if (key === undefined) throw invalidArgument(`The key ${keyText(entry.key)} is not valid UTF-8; read it as bytes`);
  const { value } = entry;
  const isNull = format === 'json' && value?.length === 0;
  return { ...entry, key, ...(value && { value: isNull ? null : decodeValue(key, value, format) }) };
};

/** Encodes the value of every JSON write. @throws NoriError `INVALID_ARGUMENT` */
export const encodeJson = (key: Bytes, value: unknown): string => {
  const entry = value as Partial<GetResult> | null | undefined;
  if (entry?.version?.term !== undefined && entry.version.index !== undefined && 'value' in entry) {
    throw invalidArgument(
      `The value for key ${keyText(key)} is an entry, and was not written. Pass its value, or wrap it as { entry }`,
    );
  }
  try {
    return stringifyJson(value);
  } catch (cause) {
    const message = `The value for key ${keyText(key)} has no JSON form (${errorText(cause)}); it was not written`;
    throw new NoriError('INVALID_ARGUMENT', message, {}, { cause });
  }
};

/** The bytes or text that a put in a batch or transaction stores. */
export const valueOfPut = (put: PutValue & { readonly key: Bytes }): Bytes =>
  put.type === 'put' ? put.value : encodeJson(put.key, put.value);

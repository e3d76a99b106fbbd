// Validates the fields of one row of an import.
import { isUtf8 } from 'node:buffer';
import { LIMITS } from 'norikv-protocol';
import { shown } from '../../config/text.js';
import { InputError, type TextPosition } from './input-error.js';
import type { JsonObject, JsonValue } from './json-reader.js';

export interface ImportRow {
  /** A string exactly if the key is valid UTF-8, so that each key has one representation. */
  readonly key: string | Buffer;
  readonly value: string | Buffer;
  /** Unix time. 0: never. */
  readonly expiresAtMs: number;
  readonly line: number;
}

/**
 * `version` is ignored, because the cluster assigns a new one. So is the `found` of `get -o json`.
 * `readRows` checks `more`.
 */
const FIELDS: ReadonlySet<string> = new Set([
  'key',
  'keyBase64',
  'value',
  'valueBase64',
  'version',
  'expiresAtMs',
  'more',
  'found',
]);
/** March 1973. A smaller number is a duration, or a time in seconds before the year 5138. */
const EXPIRY_MS_MIN = 1e11;
const LONE_SURROGATE = /\p{Surrogate}/u;
/** The standard and the URL-safe alphabet. */
const BASE64 = /^[\w+/-]*={0,2}$/;

const kindOf = (value: JsonValue): string => {
  if (typeof value !== 'object') return `a ${typeof value}`;
  return Array.isArray(value) ? 'an array' : 'an object';
};

const unknownField = (name: string): string => {
  if (name === 'incompleteExport')
    return 'the export that wrote this input has failed; export again, or remove this line';
  if (name === 'flags')
    return "unknown field 'flags'; for an export of Consul, rename its value to valueBase64, and remove flags";
  const hint = /ttl|expir/i.test(name)
    ? 'give the expiry as expiresAtMs, in Unix milliseconds'
    : `the fields are ${[...FIELDS].join(', ')}`;
  return `unknown field ${shown(name)}; ${hint}`;
};

/** Accepts line breaks, which the `base64` command inserts, and missing padding. */
const fromBase64 = (wrapped: string): Buffer | undefined => {
  // Node's decoder skips invalid characters. For canonical text, encoding again is a much faster check than a pattern.
  const bytes = Buffer.from(wrapped, 'base64');
  if (bytes.toString('base64') === wrapped) return bytes;
  const text = wrapped.replace(/[\r\n]/g, '');
  const isWhole = text.endsWith('=') ? text.length % 4 === 0 : text.length % 4 !== 1;
  return isWhole && BASE64.test(text) ? Buffer.from(text, 'base64') : undefined;
};

const BYTES_FIELDS = {
  key: { name: 'key', base64Name: 'keyBase64', bytesMax: LIMITS.keyBytesMax },
  value: { name: 'value', base64Name: 'valueBase64', bytesMax: LIMITS.valueBytesMax },
} as const;

/** A null field counts as absent, because tools that work with tables write all columns in every row. */
const readBytes = (
  fields: JsonObject,
  { name, base64Name, bytesMax }: (typeof BYTES_FIELDS)['key' | 'value'],
  at: TextPosition,
): string | Buffer => {
  const text = fields.get(name) ?? undefined;
  const base64 = fields.get(base64Name) ?? undefined;
  const given = text ?? base64;
  if (given === undefined) {
    throw new InputError(fields.has(name) ? `${name} is null` : `the row has no ${name} or ${base64Name}`, at);
  }
  if (text !== undefined && base64 !== undefined)
    throw new InputError(`the row has both ${name} and ${base64Name}`, at);
  if (typeof given !== 'string') {
    if (text === undefined) throw new InputError(`${base64Name} is ${kindOf(given)}, but must be a string`, at);
    // jq may round a long integer, or turn 2.10 into 2.1.
    const isExact = typeof given !== 'number' || Number.isSafeInteger(given);
    const jq = `jq -c '(arrays[], objects) | (.${name} | values) |= tostring'`;
    const hint = isExact
      ? `convert it with \`${jq}\`, but not with jq before 1.7, which rounds long numbers`
      : 'put it in quotes';
    throw new InputError(`${name} is ${kindOf(given)}, but must be a string; ${hint}`, at);
  }
  const bytes = text === undefined ? fromBase64(given) : given;
  if (bytes === undefined) throw new InputError(`${base64Name} is not valid base64`, at);
  // A UTF-16 code unit takes at most three bytes, so most strings need no count.
  if (3 * bytes.length > bytesMax && Buffer.byteLength(bytes) > bytesMax) {
    throw new InputError(`the ${name} has ${Buffer.byteLength(bytes)} bytes; the limit is ${bytesMax}`, at);
  }
  if (text !== undefined && LONE_SURROGATE.test(given)) {
    throw new InputError(`${name} has a lone surrogate, which UTF-8 cannot encode; use ${base64Name}`, at);
  }
  return bytes;
};

/** Accepts digits in a string, which is how protobuf's JSON and some databases write a 64-bit integer. */
const readExpiry = (field: JsonValue, at: TextPosition): number => {
  const given = typeof field === 'string' && /^\d+$/.test(field) ? Number(field) : field;
  if (given === null || given === 0) return 0;
  if (typeof given === 'number' && given >= EXPIRY_MS_MIN && given <= LIMITS.expiresAtMsMax) return Math.ceil(given);
  let what = kindOf(given);
  if (typeof given === 'number') {
    const guess = given < EXPIRY_MS_MIN ? 'seconds or a duration' : 'microseconds or nanoseconds';
    what = given < 0 ? 'negative' : `${given}, which looks like ${guess}`;
  }
  throw new InputError(`expiresAtMs is ${what}; it must be a number of Unix milliseconds, or absent for no expiry`, at);
};

/** @throws InputError */
export const toImportRow = (fields: JsonObject, at: TextPosition): ImportRow => {
  for (const name of fields.keys()) if (!FIELDS.has(name)) throw new InputError(unknownField(name), at);
  const key = readBytes(fields, BYTES_FIELDS.key, at);
  if (key.length === 0) throw new InputError('the key is empty', at);
  return {
    key: typeof key !== 'string' && isUtf8(key) ? key.toString() : key,
    value: readBytes(fields, BYTES_FIELDS.value, at),
    expiresAtMs: readExpiry(fields.get('expiresAtMs') ?? null, at),
    line: at.line,
  };
};

/** The key of a row that may be invalid. */
export const keyOfRow = (fields: JsonObject): Buffer | undefined => {
  const text = fields.get('key');
  const base64 = fields.get('keyBase64');
  if (typeof text === 'string') return Buffer.from(text);
  return typeof base64 === 'string' ? fromBase64(base64) : undefined;
};

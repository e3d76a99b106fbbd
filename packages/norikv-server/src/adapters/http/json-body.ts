// The parts that the parsers of JSON request bodies share. All failures are a `NodeError` with `INVALID_ARGUMENT`.
import { invalid } from '../../core/requests/validation.js';
import { excerpt } from '../../domain/excerpt.js';
import { NodeError } from '../../domain/node-error.js';
import { allowedNames } from './query.js';

/** The fields of an object, by their names in JSON style. */
export type Fields = ReadonlyMap<string, unknown>;

/** Converts `ttl_ms` to `ttlMs`. */
export const jsonName = (name: string): string =>
  name.replace(/_([a-z])/g, (_, letter: string) => letter.toUpperCase());

const SHOWN_LENGTH_MAX = 40;

/** The type of a JSON value that may be or contain a key or a stored value, which no message quotes. */
export const kindOf = (value: unknown): string => {
  if (value === null) return 'null';
  if (typeof value !== 'object') return `a ${typeof value}`;
  return Array.isArray(value) ? 'an array' : 'an object';
};

/** The start of a parameter's value, as JSON. */
export const shown = (value: unknown): string => {
  if (typeof value === 'object') return kindOf(value);
  const text = JSON.stringify(value);
  return text.length > SHOWN_LENGTH_MAX ? `${text.slice(0, SHOWN_LENGTH_MAX)}…` : text;
};

const decoder = new TextDecoder('utf-8', { fatal: true });

/** Decodes UTF-8, without a byte order mark. */
export const decodeBody = (body: Uint8Array): string => {
  try {
    return decoder.decode(body);
  } catch (cause) {
    const advice = 'encode text as UTF-8, and send binary data as keyBase64 and valueBase64';
    throw new NodeError('INVALID_ARGUMENT', `The body is not UTF-8; ${advice}`, { cause });
  }
};

/** Explains the usual mistakes of hand-written JSON. V8's message has either a position or the unexpected token. */
const adviceFor = (text: string, message: string): string => {
  const position = /at position (\d+)/.exec(message)?.[1];
  const found = position === undefined ? /token '(.)'/.exec(message)?.[1] : text[Number(position)];
  if (found === '/' || found === '#') return '. JSON has no comments';
  if (found === '`') return '. Remove the Markdown fences';
  return (found === '}' || found === ']') && /,\s*[}\]]/.test(text) ? `. Remove any comma before ${found}` : '';
};

/** @param subject of the error message */
const parseJson = (text: string, subject: string): unknown => {
  try {
    return JSON.parse(text);
  } catch (cause) {
    const { message } = cause as Error;
    // V8 may quote the text around the error, which has keys and values.
    const problem = message.replace(/(, )?(\.\.\.)?".* is not valid JSON$/s, '') || 'Unexpected text';
    throw invalid(`${subject} is not JSON: ${text.trim() === '' ? 'it is empty' : problem + adviceFor(text, message)}`);
  }
};

/** Deeper than any request. */
const DEPTH_MAX = 16;
/** About ten times as many as the largest transaction has. */
const VALUES_MAX = 100_000;

/** Counts without parsing, because a parsed `{}` takes twenty times the memory of its text. */
const hasTooManyValues = (text: string): boolean => {
  if (text.length <= VALUES_MAX) return false;
  let values = 0;
  for (let at = 0; at < text.length && values <= VALUES_MAX; at++) {
    const character = text[at];
    if (character === ',' || character === '[' || character === '{') values++;
    else if (character === '"') at = endOfString(text, at);
  }
  return values > VALUES_MAX;
};

/** The offset of the quote that closes the one at `start`, or an offset past the text. */
const endOfString = (text: string, start: number): number => {
  let at = start + 1;
  for (; at < text.length && text[at] !== '"'; at++) if (text[at] === '\\') at++;
  return at;
};

/** Like `parseJson`, but refuses a repeated field. `JSON.parse` keeps the last one, which could drop a condition. */
export const parseStrictJson = (text: string, subject: string): unknown => {
  if (hasTooManyValues(text)) throw invalid(`${subject} has too many JSON values: the limit is ${VALUES_MAX}`);
  const value = parseJson(text, subject);
  const objects: Set<string>[] = [];
  let start = 0;
  let end = 0;
  for (let at = 0; at < text.length; at++) {
    const character = text[at];
    if (character === '"') {
      start = at;
      at = endOfString(text, at);
      end = at + 1;
    } else if (character === ':') {
      const name = JSON.parse(text.slice(start, end)) as string;
      if (objects.at(-1)!.has(name)) throw invalid(`${subject} has the field '${excerpt(name)}' twice in one object`);
      objects.at(-1)!.add(name);
    } else if (character === '}') objects.pop();
    else if (character === '{' && objects.push(new Set()) > DEPTH_MAX) throw invalid(`${subject} is nested too deeply`);
  }
  return value;
};

export const isObject = (value: unknown): value is object =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/** Field names may be in JSON style (ttlMs) or URL style (ttl_ms). */
export const fieldsOf = (given: object): Fields => {
  const fields = new Map<string, unknown>();
  for (const [written, value] of Object.entries(given)) {
    const name = jsonName(written);
    if (fields.has(name)) throw invalid(`'${excerpt(name)}' is given twice`);
    fields.set(name, value);
  }
  return fields;
};

/** The fields of an object that may have only those in `allowed`. */
export const knownFields = (given: unknown, allowed: readonly string[]): Fields => {
  if (!isObject(given)) throw invalid(`${kindOf(given)} must be an object with the fields ${allowed.join(', ')}`);
  const fields = fieldsOf(given);
  const unknown = fields.keys().find((name) => !allowed.includes(name));
  if (unknown !== undefined) throw invalid(`Unknown field '${excerpt(unknown)}': ${allowedNames(unknown, allowed)}`);
  return fields;
};

/** Converts the elements of an array, and adds their position to errors. A missing or null array is empty. */
export const listOf = <T>(fields: Fields, name: string, lengthMax: number, convert: (given: unknown) => T): T[] => {
  const list = fields.get(name) ?? [];
  if (!Array.isArray(list)) throw invalid(`${name} is ${kindOf(list)}: must be an array`);
  if (list.length > lengthMax) throw invalid(`${name} has ${list.length} elements: the limit is ${lengthMax}`);
  return list.map((given, at) => {
    try {
      return convert(given);
    } catch (error) {
      throw error instanceof NodeError ? invalid(`${name}[${at}]: ${error.message}`) : error;
    }
  });
};

/** Reads a positive integer, which may be a decimal string. Returns 0 if the field is missing. */
export const durationOf = (fields: Fields, name: string): number => {
  const given = fields.get(name);
  if (given === undefined) return 0;
  const value = typeof given === 'string' && /^\d+(\.\d+)?$/.test(given) ? Number(given) : given;
  if (typeof value === 'number' && value > 0 && value <= Number.MAX_SAFE_INTEGER) return Math.ceil(value);
  throw invalid(`${name} is ${shown(given)}: must be whole milliseconds from 1 to 2^53 - 1`);
};

/** Reads the field `name` as text, or `nameBase64` as base64. */
export const bytesOf = (fields: Fields, name: string): Uint8Array => {
  const text = fields.get(name);
  const base64 = fields.get(`${name}Base64`);
  if (text !== undefined && base64 !== undefined) throw invalid(`${name} and ${name}Base64 are mutually exclusive`);
  if (text === undefined && base64 === undefined) throw invalid(`${name} or ${name}Base64 is required`);
  if (text !== undefined) {
    if (typeof text === 'string' && !/\p{Surrogate}/u.test(text)) return new Uint8Array(Buffer.from(text));
    throw invalid(
      `${name} ${typeof text === 'string' ? 'has a lone surrogate' : `is ${kindOf(text)}`}: must be a string of valid Unicode`,
    );
  }
  if (typeof base64 === 'string' && /^[\w+/-]*={0,2}$/.test(base64) && base64.replace(/=+$/, '').length % 4 !== 1) {
    return new Uint8Array(Buffer.from(base64, 'base64'));
  }
  throw invalid(`${name}Base64 must be a string of base64`);
};

/** Refuses the empty prefix, which would select all keys. */
export const nonEmptyPrefix = (prefix: Uint8Array): Uint8Array => {
  if (prefix.length > 0) return prefix;
  throw invalid('prefix is empty, and would select all keys');
};

/** Reads an element of a list of keys or prefixes: a string, or an object with the field `name` or `nameBase64`. */
export const bytesElement = (given: unknown, name: string): Uint8Array =>
  bytesOf(isObject(given) ? knownFields(given, [name, `${name}Base64`]) : new Map([[name, given]]), name);

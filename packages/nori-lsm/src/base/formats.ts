// Converts keys and values to and from text and JSON, by the rules of norikv-client.
import { parseJson, stringifyJson } from 'nori-observe/json';
import { type Bytes, copyOf, toBytes } from './bytes.js';
import { invalid, LsmError } from './errors.js';
import { quote } from './quote.js';
import type { Format } from './read-types.js';

let decoder: InstanceType<typeof TextDecoder> | undefined;

/** @throws TypeError unless the bytes are valid UTF-8 */
const toText = (bytes: Uint8Array): string =>
  (decoder ??= new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })).decode(bytes);

const invalidAt = (key: Bytes, message: string, cause?: unknown): LsmError =>
  new LsmError('LSM_INVALID_ARGUMENT', message, { key: copyOf(toBytes(key)), cause });

/** Checks the option `as`. Returns undefined for bytes. */
export const toFormat = (as: unknown): Format | undefined => {
  if (as === undefined || as === 'bytes') return undefined;
  if (as === 'json' || as === 'text') return as;
  throw invalid(`as must be 'json', 'text' or 'bytes', not ${typeof as === 'string' ? quote(as) : typeof as}`);
};

/** @throws LsmError `LSM_INVALID_ARGUMENT` */
export const decodeKey = (key: Uint8Array): string => {
  try {
    return toText(key);
  } catch (cause) {
    throw invalidAt(key, 'The key is not valid UTF-8. Read it as bytes.', cause);
  }
};

/** Text keeps a byte order mark, and JSON ignores it. @throws LsmError `LSM_INVALID_ARGUMENT` */
export const decodeValue = (key: Bytes, value: Uint8Array, format: Format): unknown => {
  let text: string | undefined;
  try {
    text = toText(value);
    return format === 'text' ? text : parseJson(text[0] === '\ufeff' ? text.slice(1) : text);
  } catch {
    // The parser's own error quotes the value.
    const [wanted, instead] = text === undefined ? ['UTF-8', 'bytes'] : ['JSON', 'text or bytes'];
    throw invalidAt(key, `The value is not valid ${wanted}. Read it as ${instead}.`);
  }
};

/** An empty value is null as JSON, so that a marker among the records does not end their scan. */
export const decodeEntry = (key: Uint8Array, value: Uint8Array, format: Format): [key: string, value: unknown] => [
  decodeKey(key),
  format === 'json' && value.length === 0 ? null : decodeValue(key, value, format),
];

/** @throws LsmError `LSM_INVALID_ARGUMENT` */
export const encodeJson = (key: Uint8Array, value: unknown): string => {
  try {
    return stringifyJson(value);
  } catch (cause) {
    const why = (cause as Error | undefined)?.message ?? String(cause);
    throw invalidAt(key, `The value has no JSON form (${why}). Nothing was written.`, cause);
  }
};

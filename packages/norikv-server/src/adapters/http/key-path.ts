// Percent-encoding of binary keys and values, for paths, parameters and the text format of scans.
import { isUtf8 } from 'node:buffer';
import { NodeError } from '../../domain/node-error.js';

const PERCENT = 0x25;

const hexDigit = (code: number): number => {
  if (code >= 0x30 && code <= 0x39) return code - 0x30;
  const lower = code | 0x20;
  return lower >= 0x61 && lower <= 0x66 ? lower - 0x57 : -1;
};

/**
 * Decodes percent-encoded bytes.
 *
 * @param path one character per byte, as Node.js provides it
 * @param name the subject of the error message
 * @throws NodeError `INVALID_ARGUMENT` if a % is not followed by two hex digits
 */
export const decodeKey = (path: string, name = 'The key'): Uint8Array => {
  const key = new Uint8Array(path.length);
  let length = 0;
  for (let i = 0; i < path.length; i++) {
    const code = path.charCodeAt(i);
    if (code !== PERCENT) {
      key[length++] = code;
      continue;
    }
    const high = hexDigit(path.charCodeAt(i + 1));
    const low = hexDigit(path.charCodeAt(i + 2));
    if (high < 0 || low < 0) {
      throw new NodeError('INVALID_ARGUMENT', `${name} has a % at ${i} without two hex digits; write %25 for %`);
    }
    key[length++] = high * 16 + low;
    i += 2;
  }
  return key.subarray(0, length);
};

/** A table of the bytes that need no escaping. */
const plainBytes = (isPlain: (code: number) => boolean): readonly boolean[] =>
  Array.from({ length: 256 }, (_, code) => isPlain(code));

const PLAIN_IN_URL = plainBytes((code) => /[\w.~:@,-]/.test(String.fromCharCode(code)));
const PLAIN_IN_TEXT = plainBytes((code) => code >= 0x20 && code !== 0x7f && code !== PERCENT);
const PLAIN_IN_BINARY = plainBytes((code) => code >= 0x20 && code < 0x7f && code !== PERCENT);
const HEX = Buffer.from('0123456789ABCDEF');

const percentEncode = (bytes: Uint8Array, isPlain: readonly boolean[]): Buffer => {
  let length = bytes.length;
  for (const byte of bytes) if (!isPlain[byte]) length += 2;
  const escaped = Buffer.allocUnsafe(length);
  let at = 0;
  for (const byte of bytes) {
    if (isPlain[byte]) escaped[at++] = byte;
    else {
      escaped[at++] = PERCENT;
      escaped[at++] = HEX[byte >> 4]!;
      escaped[at++] = HEX[byte & 15]!;
    }
  }
  return escaped;
};

/** Encodes a key for use anywhere in a URL. */
export const encodeKey = (key: Uint8Array): Buffer => percentEncode(key, PLAIN_IN_URL);

/** Whether UTF-8 has one of the control characters U+0080 to U+009F. */
const hasC1Control = (utf8: Uint8Array): boolean => {
  for (let at = utf8.indexOf(0xc2); at >= 0; at = utf8.indexOf(0xc2, at + 2)) if (utf8[at + 1]! < 0xa0) return true;
  return false;
};

/** Encodes a value for a line of text. Escapes % and control characters, and in binary data all that is not ASCII. */
export const encodeLine = (bytes: Uint8Array): Buffer =>
  percentEncode(bytes, isUtf8(bytes) && !hasC1Control(bytes) ? PLAIN_IN_TEXT : PLAIN_IN_BINARY);

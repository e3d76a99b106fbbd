// Converts keys and values to and from single-line text: hex, base64, or UTF-8 with escapes.
//
// UTF-8 escapes are \t, \n, \r and \\. \xHH stands for each byte of invalid UTF-8 and of any other control character,
// including U+0080 to U+009F, U+2028 and U+2029. Input may also have \uHHHH, which output.ts prints on a terminal.
import { usageFailure } from './failure.js';

/** How bytes are printed. */
export type TextEncoding = 'utf8' | 'hex' | 'base64';

const ESCAPED = /[\\\p{Cc}\u2028\u2029]/u;
const ALL_ESCAPED = /[\\\p{Cc}\u2028\u2029]/gu;
const SHORT: Readonly<Record<string, string>> = { '\t': '\\t', '\n': '\\n', '\r': '\\r', '\\': '\\\\' };
const LONG: Readonly<Record<string, number>> = { t: 9, n: 10, r: 13, '\\': 92 };

const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });
const encoder = new TextEncoder();

/** @throws UsageFailure for an unknown encoding */
export const encodingOf = (name: string | undefined): TextEncoding => {
  if (name === undefined) return 'utf8';
  if (name === 'utf8' || name === 'hex' || name === 'base64') return name;
  throw usageFailure(`--encoding must be utf8, hex or base64, not ${name}`);
};

/** Formats bytes as text without line breaks or tabs. */
export const show = (bytes: Uint8Array, encoding: TextEncoding): string => {
  if (encoding !== 'utf8') return asBuffer(bytes).toString(encoding);
  const text = decode(bytes);
  if (text !== undefined) return escaped(text);
  let shown = '';
  for (let at = 0; at < bytes.length;) {
    const length = characterBytes(bytes, at);
    shown += length === 0 ? hexEscape(bytes[at]!) : escaped(decode(bytes.subarray(at, at + length))!);
    at += length || 1;
  }
  return shown;
};

/**
 * The inverse of {@link show}.
 * @throws UsageFailure
 */
export const read = (text: string, encoding: TextEncoding): Uint8Array => {
  if (encoding === 'utf8') return unescaped(text);
  const bytes = Buffer.from(text, encoding);
  const isWhole =
    bytes.toString(encoding).replace(/=+$/, '') === (encoding === 'hex' ? text.toLowerCase() : text.replace(/=+$/, ''));
  if (!isWhole) throw usageFailure(`${text} is not ${encoding}`);
  return bytes;
};

const asBuffer = (bytes: Uint8Array): Buffer => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);

const decode = (bytes: Uint8Array): string | undefined => {
  try {
    return decoder.decode(bytes);
  } catch {
    return undefined;
  }
};

const escaped = (text: string): string =>
  ESCAPED.test(text)
    ? text.replace(ALL_ESCAPED, (found) => SHORT[found] ?? Array.from(encoder.encode(found), hexEscape).join(''))
    : text;

const hexEscape = (byte: number): string => `\\x${byte.toString(16).padStart(2, '0')}`;

/** Length of the UTF-8 character at `at`; 0 if the bytes are invalid. */
const characterBytes = (bytes: Uint8Array, at: number): number => {
  const lead = bytes[at]!;
  const length = lead < 0x80 ? 1 : lead >= 0xf0 ? 4 : lead >= 0xe0 ? 3 : 2;
  return at + length <= bytes.length && decode(bytes.subarray(at, at + length)) !== undefined ? length : 0;
};

const unescaped = (text: string): Uint8Array => {
  const parts: Uint8Array[] = [];
  for (const part of text.split(/(\\x[0-9a-fA-F]{2}|\\u(?![dD][89a-fA-F])[0-9a-fA-F]{4}|\\.|\\$)/)) {
    if (!part.startsWith('\\')) parts.push(encoder.encode(part));
    else if (part.length === 4) parts.push(Uint8Array.of(Number.parseInt(part.slice(2), 16)));
    else if (part.length === 6) parts.push(encoder.encode(JSON.parse(`"${part}"`) as string));
    else if (LONG[part[1] ?? ''] !== undefined) parts.push(Uint8Array.of(LONG[part[1]!]!));
    else throw usageFailure(`${text}: a backslash must start one of \\t, \\n, \\r, \\\\, \\xHH or \\uHHHH`);
  }
  return Buffer.concat(parts);
};

// Text in the node's formats is length-prefixed UTF-8.
import type { ByteReader } from './byte-reader.js';
import type { ByteWriter } from './byte-writer.js';

const encoder = new TextEncoder();
const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** Names and IDs are short ASCII, for which a loop is faster than a call of the runtime. */
const SHORT_TEXT_MAX = 64;

const isShortAscii = (text: string): boolean => {
  if (text.length > SHORT_TEXT_MAX) return false;
  for (let i = 0; i < text.length; i++) if (text.charCodeAt(i) >= 0x80) return false;
  return true;
};

export const writeText = (text: string, to: ByteWriter): void => {
  if (!isShortAscii(text)) {
    to.blob(encoder.encode(text));
    return;
  }
  to.varint(text.length);
  for (let i = 0; i < text.length; i++) to.u8(text.charCodeAt(i));
};

/** @throws RangeError if the bytes are truncated or not valid UTF-8 */
export const readText = (from: ByteReader): string => {
  const bytes = from.blob();
  let isAscii = bytes.length <= SHORT_TEXT_MAX;
  for (let i = 0; isAscii && i < bytes.length; i++) isAscii = bytes[i]! < 0x80;
  if (isAscii) return keyText(bytes);
  try {
    return decoder.decode(bytes);
  } catch (cause) {
    throw new RangeError('invalid UTF-8', { cause });
  }
};

/** Up to this length, V8 keeps a copied key in its heap, and would allocate memory outside it for `key.buffer`. */
const SHORT_KEY_BYTES_MAX = 64;
const codesByLength = Array.from({ length: SHORT_KEY_BYTES_MAX + 1 }, (_, length) => new Array<number>(length).fill(0));

/** One character per byte, so that a key can index a map or a set. */
export const keyText = (key: Uint8Array): string => {
  if (key.length > SHORT_KEY_BYTES_MAX) return Buffer.from(key.buffer, key.byteOffset, key.length).toString('latin1');
  const codes = codesByLength[key.length]!;
  for (let i = 0; i < codes.length; i++) codes[i] = key[i]!;
  return String.fromCharCode.apply(undefined, codes);
};

/** The {@link keyFingerprint} of a key that is given as {@link keyText}. */
export const textFingerprint = (text: string): number => {
  let hash = 0x811c9dc5 | 0;
  for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ text.charCodeAt(i), 0x01000193);
  return hash & 0x3fffffff;
};

/** FNV-1a, cut to the integers that V8 stores without allocating. Different keys can have the same. */
export const keyFingerprint = (key: Uint8Array): number => {
  let hash = 0x811c9dc5 | 0;
  for (let i = 0; i < key.length; i++) hash = Math.imul(hash ^ key[i]!, 0x01000193);
  return hash & 0x3fffffff;
};

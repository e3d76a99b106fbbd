// The header of an encrypted file, little-endian. See docs/formats/encrypted-file.md.
//
//   0   8  magic           12  16  key ID         60  4  CRC32C of bytes 0 to 59
//   8   4  format (1)      28  32  salt
import { correctByte, crc32c } from '../crc32c.js';
import { readU32LE, writeU32LE } from '../fixed.js';
import { IoError } from '../io-error.js';
import { KEY_ID_BYTES, type Keyring } from './keyring.js';

export const HEADER_BYTES = 64;
export const SALT_BYTES = 32;
/** "NORIENCR" with the high bits set. It is neither UTF-8 nor a varint, with which plaintext tables begin. */
const MAGIC = Uint8Array.of(0xce, 0xcf, 0xd2, 0xc9, 0xc5, 0xce, 0xc3, 0xd2);
/** A magic with up to this many wrong bytes is damaged, and not the start of a plaintext file. */
const MAGIC_ERRORS_MAX = 2;
const FORMAT = 1;
const FORMAT_OFFSET = 8;
const KEY_ID_OFFSET = 12;
const SALT_OFFSET = KEY_ID_OFFSET + KEY_ID_BYTES;
const CRC_OFFSET = 60;

export interface Header {
  readonly keyId: string;
  readonly salt: Uint8Array;
}

export const hexOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex');

export function encodeHeader({ keyId, salt }: Header): Uint8Array {
  const bytes = new Uint8Array(HEADER_BYTES);
  bytes.set(MAGIC);
  writeU32LE(bytes, FORMAT_OFFSET, FORMAT);
  bytes.set(Buffer.from(keyId, 'hex'), KEY_ID_OFFSET);
  bytes.set(salt, SALT_OFFSET);
  writeU32LE(bytes, CRC_OFFSET, crc32c(bytes, 0, CRC_OFFSET));
  return bytes;
}

/**
 * Classifies a file by its first 64 bytes, or all of a shorter file. `torn` is a file that ends within its header.
 * @throws IoError `IO_UNSUPPORTED` for an intact header of a newer format
 */
export function decodeHeader(
  bytes: Uint8Array,
  path: string,
  keys?: Keyring,
): Header | 'plaintext' | 'torn' | 'damaged' {
  const errors = MAGIC.filter((byte, at) => at < bytes.length && bytes[at] !== byte).length;
  if (bytes.length < HEADER_BYTES) return bytes.length > 0 && errors === 0 ? 'torn' : 'plaintext';
  const keyId = hexOf(bytes.subarray(KEY_ID_OFFSET, SALT_OFFSET));
  if (errors > MAGIC_ERRORS_MAX) {
    // While new files are plaintext, a stored value could put a key's ID at this offset.
    return keys?.current !== undefined && keys.find(keyId) !== undefined ? 'damaged' : 'plaintext';
  }
  if (errors > 0 || crc32c(bytes, 0, CRC_OFFSET) !== readU32LE(bytes, CRC_OFFSET)) return 'damaged';
  const format = readU32LE(bytes, FORMAT_OFFSET);
  if (format !== FORMAT) {
    const message = `${path} has encryption format ${format}; the newest supported is ${FORMAT}. Use a newer version`;
    throw new IoError('IO_UNSUPPORTED', message, { path });
  }
  return { keyId, salt: Uint8Array.from(bytes.subarray(SALT_OFFSET, CRC_OFFSET)) };
}

/**
 * Reconstructs a header that {@link decodeHeader} does not accept. Only the salt is irreplaceable, so this survives any
 * one damaged byte, and wider damage that spares the salt and either the key ID or the CRC. A wrong result decrypts to
 * noise, which the checksums of the file's content reject.
 */
export function correctHeader(stored: Uint8Array, path: string, keys: Keyring): Header | undefined {
  if (stored.length < HEADER_BYTES) return undefined;
  const salt = Uint8Array.from(stored.subarray(SALT_OFFSET, CRC_OFFSET));
  const crc = readU32LE(stored, CRC_OFFSET);
  const isDamaged = decodeHeader(stored, path, keys) === 'damaged';
  // While new files are plaintext, a stored value could imitate the rest of a header.
  if (!isDamaged && keys.current === undefined) return undefined;
  const key = keys.keys.find(({ id }) => readU32LE(encodeHeader({ keyId: id, salt }), CRC_OFFSET) === crc);
  if (key !== undefined) return { keyId: key.id, salt };
  if (!isDamaged) return undefined;
  const corrected = Uint8Array.from(stored);
  const header = correctByte(corrected, CRC_OFFSET) ? decodeHeader(corrected, path) : undefined;
  if (typeof header === 'object') return header;
  const keyId = hexOf(stored.subarray(KEY_ID_OFFSET, SALT_OFFSET));
  return keys.find(keyId) && { keyId, salt };
}

/**
 * The ID of the key that a file needs, given its first 64 stored bytes. Undefined unless they are an intact header.
 * @throws IoError `IO_UNSUPPORTED`
 */
export function keyIdInHeader(bytes: Uint8Array, path: string): string | undefined {
  const header = decodeHeader(bytes, path);
  return typeof header === 'object' ? header.keyId : undefined;
}

// Per-record compression. The stored form is the uncompressed size as a varint, then the compressed bytes. Flag bits
// 4-5 name the codec. A record that shrinks by less than an eighth is stored uncompressed.
import {
  type Codec,
  type Compression,
  codecFor,
  compressWithSize,
  decompressWithSize,
  IoError,
  isBytes,
  readVarint,
  VarintCursor,
} from 'nori-io';
import { COMPRESSION_SHIFT } from './record-format.js';
import { WalError } from './wal-error.js';

/** A record's payload: one array, or several that are concatenated. */
export type RecordParts = Uint8Array | readonly Uint8Array[];

/** Smaller records are never compressed. */
const COMPRESSED_BYTES_MIN = 64;

const cursor = new VarintCursor();

/** Returns the codec, or undefined for `none`. @throws WalError `WAL_UNSUPPORTED_COMPRESSION` */
export function writingCodec(compression: Compression): Codec | undefined {
  return compression === 'none' ? undefined : knownCodec(compression, 'Cannot open the log');
}

/** Returns the stored form, or undefined if compression saves too little or runs out of memory. */
export function compressRecord(codec: Codec, record: RecordParts, bytes: number): Uint8Array | undefined {
  if (bytes < COMPRESSED_BYTES_MIN) return undefined;
  try {
    const whole = isBytes(record) ? record : joined(record, bytes);
    return compressWithSize(codec, whole, 0, bytes);
  } catch {
    return undefined;
  }
}

/** The record flags that name `codec`. */
export function compressionFlags(codec: Codec): number {
  return codec.id << COMPRESSION_SHIFT;
}

/** Returns the uncompressed size that a record declares, or a description of why that size is invalid. */
export function claimedBytes(stored: Uint8Array, start: number, end: number, bytesMax: number): number | string {
  if (readVarint(stored, start, cursor, end) < 0) return `its uncompressed size is ${cursor.problem}`;
  if (cursor.value <= bytesMax) return cursor.value;
  return `it declares ${cursor.value} uncompressed bytes; the limit is ${bytesMax} (recordBytesMax)`;
}

/** Returns the uncompressed payload, or a description of the corruption. */
export function decompressRecord(codec: Codec, stored: Uint8Array, bytesMax: number): Uint8Array | string {
  try {
    return decompressWithSize(codec, stored, 0, stored.length, bytesMax);
  } catch (error) {
    if (error instanceof IoError && error.code === 'IO_CORRUPT') return error.message;
    throw error;
  }
}

/** Looks up a codec by name or stored ID. @throws WalError `WAL_UNSUPPORTED_COMPRESSION` */
export function knownCodec(compression: Compression | number, what: string, file?: string, offset = 0): Codec {
  try {
    return codecFor(compression);
  } catch (error) {
    const message = `${what}: ${(error as Error).message}. Use a runtime that supports this compression`;
    throw new WalError(
      'WAL_UNSUPPORTED_COMPRESSION',
      message,
      file ? { file, offset, cause: error } : { cause: error },
    );
  }
}

function joined(parts: readonly Uint8Array[], bytes: number): Uint8Array {
  if (parts.length === 1) return parts[0]!;
  const whole = new Uint8Array(bytes);
  let at = 0;
  for (const part of parts) {
    whole.set(part, at);
    at += part.length;
  }
  return whole;
}

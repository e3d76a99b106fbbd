// Verifies and decompresses stored blocks.
//
//   contents (`size` bytes) | compression type: u8 | CRC32C: u32
//   compressed contents: uncompressed size as a varint | compressed bytes
import types from 'node:util/types';
import { codecFor, crc32c, decompressWithSize, IoError, readU32LE } from 'nori-io';
import { SSTableError } from '../errors.js';
import { BLOCK_TRAILER_BYTES, COMPRESSION_NAMES, DATA_BLOCK_BYTES_MAX } from './constants.js';

/** Verifies the checksum of the block at `at`. Returns a description of the problem, or undefined. */
export function checkBlock(bytes: Uint8Array, at: number, size: number): string | undefined {
  const end = at + size;
  if (end + BLOCK_TRAILER_BYTES > bytes.length) return 'the file ends inside it';
  if (readU32LE(bytes, end + 1) !== crc32c(bytes, at, end + 1)) return 'its checksum does not match';
  return undefined;
}

/**
 * Decompresses the data block stored at `at`. Returns its contents, or a description of the corruption.
 * @throws SSTableError `SSTABLE_UNSUPPORTED_COMPRESSION`
 */
export function decompressBlock(
  bytes: Uint8Array,
  at: number,
  size: number,
  type: number,
  file: string,
  offset: number,
  allocate?: (bytes: number) => Uint8Array,
): Uint8Array | string {
  try {
    return decompressWithSize(codecFor(type), bytes, at, at + size, DATA_BLOCK_BYTES_MAX, allocate);
  } catch (error) {
    if (!(error instanceof IoError)) throw error;
    if (error.code === 'IO_UNSUPPORTED') throw unsupportedCompression(type, file, offset, error);
    return `it cannot be decompressed (${error.message})`;
  }
}

/** The error for a codec that this version or runtime does not support. */
export function unsupportedCompression(
  compression: string | number,
  file: string,
  offset: number,
  cause?: unknown,
): SSTableError {
  const name =
    typeof compression === 'string' ? compression : (COMPRESSION_NAMES[compression] ?? 'an unknown algorithm');
  const reason = types.isNativeError(cause) ? `: ${cause.message}` : '';
  const message = `A block is compressed with ${name} (type ${compression}), which is not supported here${reason}`;
  return new SSTableError('SSTABLE_UNSUPPORTED_COMPRESSION', message, { file, offset, cause });
}

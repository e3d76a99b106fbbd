// Segment file names and headers, little-endian. See docs/formats/wal.md.
//
//   0  8  magic "NORIWAL\0"          32  8  end position of the previous segment
//   8  4  format version (1 or 2)    40  8  created, milliseconds since the epoch
//  12  4  header size (64)           48  8  id of the previous segment (version 2; 0 in version 1)
//  16  8  segment id                 56  4  hints: bit 0 recycled
//  24  8  base: position of byte 0   60  4  CRC32C of bytes 0 to 59
//
// Only `truncateFrom` writes version 2. It drops the segments between the previous ID and its own.
import { crc32c, readU32LE, readU64LE, writeU32LE, writeU64LE } from 'nori-io';
import { WalError } from './wal-error.js';

/** Size of a segment's header in bytes. */
export const HEADER_BYTES = 64;
/** Version of a segment that continues the one before it. */
const VERSION_PLAIN = 1;
/** Version of a segment created by `truncateFrom`, and the newest supported version. */
const VERSION_CUT = 2;
const HINT_RECYCLED = 1;

const MAGIC = Uint8Array.of(0x4e, 0x4f, 0x52, 0x49, 0x57, 0x41, 0x4c, 0);
const ID_DIGITS = 12;
const NAME = /^(\d{12,15})\.wal$/;
const SPARE_NAME = /^\d{12,15}\.spare$/;
const CRC_OFFSET = 60;

export interface SegmentHeader {
  readonly id: number;
  /** Position of the file's first byte. */
  readonly base: number;
  /** Position at which the previous segment ended, or 0 in the first segment. */
  readonly previousEnd: number;
  readonly createdMs: number;
  /** ID of the previous segment. Segments with IDs in between were dropped by `truncateFrom`. */
  readonly previousId: number;
  /** The file held another segment before, so arbitrary bytes may follow the last record. */
  readonly recycled: boolean;
}

/** A decoded header, or the reason there is none: never fully written, corrupt, or another program's file. */
export type HeaderVerdict = SegmentHeader | 'unwritten' | 'damaged' | 'foreign';

/** File name of a segment. */
export function segmentName(id: number): string {
  return `${String(id).padStart(ID_DIGITS, '0')}.wal`;
}

/** Returns the segment ID in a file name, or undefined for other names. */
export function parseSegmentName(name: string): number | undefined {
  const digits = NAME.exec(name)?.[1];
  if (digits === undefined) return undefined;
  const id = Number(digits);
  return id > 0 && segmentName(id) === name ? id : undefined;
}

/** Name of a spare file that was, or is about to become, segment `id`. */
export function spareName(id: number): string {
  return `${String(id).padStart(ID_DIGITS, '0')}.spare`;
}

export const isSpareName = (name: string): boolean => SPARE_NAME.test(name);

/** True if `truncateFrom` created the segment, so that it does not continue from the previous end of the log. */
export function beginsAtCut(header: SegmentHeader): boolean {
  return header.previousId !== header.id - 1 || header.base !== header.previousEnd;
}

export function encodeHeader(header: SegmentHeader): Uint8Array {
  const bytes = new Uint8Array(HEADER_BYTES);
  const atCut = beginsAtCut(header);
  bytes.set(MAGIC);
  writeU32LE(bytes, 8, atCut ? VERSION_CUT : VERSION_PLAIN);
  writeU32LE(bytes, 12, HEADER_BYTES);
  writeU64LE(bytes, 16, header.id);
  writeU64LE(bytes, 24, header.base);
  writeU64LE(bytes, 32, header.previousEnd);
  writeU64LE(bytes, 40, header.createdMs);
  if (atCut) writeU64LE(bytes, 48, header.previousId);
  if (header.recycled) writeU32LE(bytes, 56, HINT_RECYCLED);
  writeU32LE(bytes, CRC_OFFSET, crc32c(bytes, 0, CRC_OFFSET));
  return bytes;
}

/**
 * Decodes a segment header. `bytes` holds the first 64 bytes of the file, or all of a shorter file.
 * @throws WalError `WAL_UNSUPPORTED_VERSION` for a valid header of a newer format
 */
export function decodeHeader(bytes: Uint8Array, file: string): HeaderVerdict {
  if (bytes.every((byte) => byte === 0)) return 'unwritten';
  for (let at = 0; at < MAGIC.length && at < bytes.length; at++) if (bytes[at] !== MAGIC[at]) return 'foreign';
  if (bytes.length < HEADER_BYTES) return 'unwritten';
  if (crc32c(bytes, 0, CRC_OFFSET) !== readU32LE(bytes, CRC_OFFSET)) return 'damaged';
  const version = readU32LE(bytes, 8);
  if (version !== VERSION_PLAIN && version !== VERSION_CUT) {
    throw new WalError(
      'WAL_UNSUPPORTED_VERSION',
      `The log file ${file} has format ${version}; the newest supported is ${VERSION_CUT}. Use a newer nori-wal`,
      { file, offset: 8 },
    );
  }
  const id = readU64LE(bytes, 16);
  const header = {
    id,
    base: readU64LE(bytes, 24),
    previousEnd: readU64LE(bytes, 32),
    createdMs: readU64LE(bytes, 40),
    previousId: version === VERSION_CUT ? readU64LE(bytes, 48) : id - 1,
    recycled: (readU32LE(bytes, 56) & HINT_RECYCLED) !== 0,
  };
  const isValid =
    Number.isSafeInteger(id) &&
    Number.isSafeInteger(header.base) &&
    header.previousEnd <= header.base &&
    header.previousId < id &&
    readU32LE(bytes, 12) === HEADER_BYTES;
  return isValid ? header : 'damaged';
}

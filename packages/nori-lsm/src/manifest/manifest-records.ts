// The framing of the manifest file.
//
//   header, 32 bytes:  "NORILSMM" | version u32 | flags u32 | number u64 | 4 zero bytes | CRC32C of bytes 0–27
//   record:            kind u8 | 3 zero bytes | payload length u32 | payload CRC32C | header CRC32C | payload
//
// Record checksums are salted with the manifest's number and the record's offset. Each record is synced before it takes
// effect, and is followed by an unsynced acknowledgement record. So an invalid record that is followed by a valid one
// was once durable, and is corruption. An invalid record with no valid one after it is treated as a torn write and
// discarded.
import { crc32c, readU32LE, readU64LE, writeU32LE, writeU64LE } from 'nori-io';
import { LsmError, RESTORE_FILE, withRemedy } from '../base/errors.js';

/** Format version of manifest and directory. */
export const FORMAT_VERSION = 1;
export const FILE_HEADER_BYTES = 32;
export const RECORD_HEADER_BYTES = 16;

/** Record kinds: a version edit; the whole state; "all earlier records are durable"; the same, on a clean close. */
export const RECORD = { edit: 1, snapshot: 2, acknowledged: 3, closed: 4 } as const;
const KIND_MAX = 4;

const MAGIC = new TextEncoder().encode('NORILSMM');
const NO_PAYLOAD = new Uint8Array(0);

export const encodeFileHeader = (number: number): Uint8Array => {
  const header = new Uint8Array(FILE_HEADER_BYTES);
  header.set(MAGIC);
  writeU32LE(header, 8, FORMAT_VERSION);
  writeU64LE(header, 16, number);
  writeU32LE(header, 28, crc32c(header, 0, 28));
  return header;
};

const checkFileHeader = (bytes: Uint8Array, number: number, file: string): void => {
  const isMagic = bytes.length >= FILE_HEADER_BYTES && MAGIC.every((byte, i) => bytes[i] === byte);
  if (!isMagic || crc32c(bytes, 0, 28) !== readU32LE(bytes, 28) || readU64LE(bytes, 16) !== number) {
    throw corrupt(file, 0, 'its header is invalid');
  }
  const version = readU32LE(bytes, 8);
  if (version !== FORMAT_VERSION || readU32LE(bytes, 12) !== 0) {
    throw new LsmError(
      'LSM_UNSUPPORTED_VERSION',
      `${file} has format version ${version}; this version reads ${FORMAT_VERSION}. Open it with a newer version.`,
      { file, offset: 8 },
    );
  }
};

/** Encodes a record for `offset` in manifest `number`. */
export const encodeRecord = (
  number: number,
  offset: number,
  kind: number,
  payload: Uint8Array = NO_PAYLOAD,
): Uint8Array => {
  const record = new Uint8Array(RECORD_HEADER_BYTES + payload.length);
  const salt = saltOf(number, offset);
  record[0] = kind;
  writeU32LE(record, 4, payload.length);
  writeU32LE(record, 8, crc32c(payload, 0, payload.length, salt));
  writeU32LE(record, 12, crc32c(record, 0, 12, salt));
  record.set(payload, RECORD_HEADER_BYTES);
  return record;
};

/** One valid record. */
export interface ManifestRecord {
  readonly kind: number;
  readonly offset: number;
  readonly payload: Uint8Array;
}

/** The records of a manifest file. */
export interface ManifestScan {
  readonly records: readonly ManifestRecord[];
  /** Where the valid records end. */
  readonly end: number;
  /** Length of the torn tail after `end`. */
  readonly tornBytes: number;
  /** True if the last record marks a clean close. */
  readonly isClosed: boolean;
}

/** Reads all records. @throws LsmError `LSM_CORRUPT_MANIFEST`, `LSM_UNSUPPORTED_VERSION` */
export const scanManifest = (bytes: Uint8Array, number: number, file: string): ManifestScan => {
  checkFileHeader(bytes, number, file);
  const scan = scanRecords(bytes, number, FILE_HEADER_BYTES, file);
  if (scan.records[0]?.kind !== RECORD.snapshot) throw corrupt(file, FILE_HEADER_BYTES, 'its first record is invalid');
  return scan;
};

/**
 * Reads the records from `from`, which must be a record boundary.
 * @throws LsmError `LSM_CORRUPT_MANIFEST`
 */
export const scanRecords = (bytes: Uint8Array, number: number, from: number, file: string): ManifestScan => {
  const records: ManifestRecord[] = [];
  let offset = from;
  while (offset < bytes.length) {
    const record = recordAt(bytes, number, offset);
    if (record === undefined) {
      if (isLostAcknowledgement(bytes, number, offset)) {
        offset += RECORD_HEADER_BYTES;
        continue;
      }
      refuseIfAcknowledged(bytes, number, offset, file);
      break;
    }
    records.push(record);
    offset += RECORD_HEADER_BYTES + record.payload.length;
  }
  return { records, end: offset, tornBytes: bytes.length - offset, isClosed: records.at(-1)?.kind === RECORD.closed };
};

const recordAt = (bytes: Uint8Array, number: number, offset: number): ManifestRecord | undefined => {
  if (bytes.length - offset < RECORD_HEADER_BYTES) return undefined;
  const kind = bytes[offset]!;
  if (kind === 0 || kind > KIND_MAX) return undefined;
  const salt = saltOf(number, offset);
  if (crc32c(bytes, offset, offset + 12, salt) !== readU32LE(bytes, offset + 12)) return undefined;
  const start = offset + RECORD_HEADER_BYTES;
  const end = start + readU32LE(bytes, offset + 4);
  if (end > bytes.length || crc32c(bytes, start, end, salt) !== readU32LE(bytes, offset + 8)) return undefined;
  return { kind, offset, payload: bytes.subarray(start, end) };
};

/**
 * Acknowledgements are not synced. If one spans two pages, a crash can keep only the part that shares a page with the
 * next record. Skipping it is safe, because it has no payload.
 */
const isLostAcknowledgement = (bytes: Uint8Array, number: number, offset: number): boolean =>
  offset > FILE_HEADER_BYTES && recordAt(bytes, number, offset + RECORD_HEADER_BYTES) !== undefined;

const refuseIfAcknowledged = (bytes: Uint8Array, number: number, bad: number, file: string): void => {
  for (let offset = bad + 1; offset + RECORD_HEADER_BYTES <= bytes.length; offset++) {
    if (recordAt(bytes, number, offset) !== undefined) {
      throw corrupt(file, bad, `the record is invalid, but a valid record follows at offset ${offset}`);
    }
  }
};

const saltBytes = new Uint8Array(16);

const saltOf = (number: number, offset: number): number => {
  writeU64LE(saltBytes, 0, number);
  writeU64LE(saltBytes, 8, offset);
  return crc32c(saltBytes, 0, 16);
};

const corrupt = (file: string, offset: number, what: string): LsmError =>
  new LsmError('LSM_CORRUPT_MANIFEST', withRemedy(`${file} is corrupt at offset ${offset}: ${what}.`, RESTORE_FILE), {
    file,
    offset,
  });

// Identifies the table of a scan index. A name and a size do not: a restore can give both to another table.
import { writeU32LE, writeU64LE } from 'nori-io';
import { SSTableError } from '../errors.js';
import { hashKey, KeyHash } from '../format/key-hash.js';
import type { TableFile } from '../read/table-file.js';
import type { MetadataChecksums } from '../read/table-metadata.js';
import type { ReadSteps } from './read-steps.js';

export const FINGERPRINT_BYTES = 28;
/** A table property: the CRC of the CRCs of all data blocks. The CRC of the properties then covers every entry. */
export const DATA_DIGEST = 'nori.data_digest';
const SAMPLES_AT = 20;
const SAMPLE_BYTES = 32 * 1024;

/** The fingerprint of a table that has a {@link DATA_DIGEST}. */
export function encodeFingerprint(fileBytes: number, { index, properties, filter }: MetadataChecksums): Uint8Array {
  const bytes = new Uint8Array(FINGERPRINT_BYTES);
  writeU64LE(bytes, 0, fileBytes);
  writeU32LE(bytes, 8, index);
  writeU32LE(bytes, 12, properties);
  writeU32LE(bytes, 16, filter);
  return bytes;
}

/** The fingerprint of any table. Without a digest, it includes hashes of both ends of the data. */
export function* fingerprintOf(table: TableFile): ReadSteps<Uint8Array> {
  const { properties, checksums } = table.metadata;
  if (checksums === undefined) {
    throw new SSTableError('SSTABLE_INVALID_OPTION', 'A table that was opened with layout cannot have a scan index');
  }
  const bytes = encodeFingerprint(properties.fileBytes, checksums);
  if (properties.extra.has(DATA_DIGEST)) return bytes;
  const length = Math.min(SAMPLE_BYTES, properties.dataBytes);
  for (const [n, offset] of [0, properties.dataBytes - length].entries()) {
    // Not a CRC, which is the same for all blocks of one size that end with their own CRC.
    const { h1 } = hashKey(yield { file: table, offset, into: new Uint8Array(length) }, new KeyHash());
    writeU32LE(bytes, SAMPLES_AT + 4 * n, h1 >>> 0);
  }
  return bytes;
}

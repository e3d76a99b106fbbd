// Encodes a scan index, and decodes the part that a reader pins. See docs/formats/scan-index.md.
//
//   key blocks | index | partition starts: u32 x n | footer
import { crc32c, readU32LE, writeU32LE } from 'nori-io';
import { compareRanges } from '../compare.js';
import { SSTableError } from '../errors.js';
import { BLOCK_TRAILER_BYTES } from '../format/constants.js';
import { IndexBlock, IndexBuilder } from '../format/index-block.js';
import type { TableFile } from '../read/table-file.js';
import { FINGERPRINT_BYTES, fingerprintOf } from './fingerprint.js';
import { HEADER_BYTES } from './key-block.js';
import { KeyBlockBuilder, type KeyEntry } from './key-block-builder.js';
import type { ReadSteps } from './read-steps.js';
import type { ScanIndexHandle } from './scan-index-handle.js';

/** The scan index version that this package writes, and the only one it reads. */
export const KEY_FILE_VERSION = 1;

const MAGIC = Uint8Array.of(0x4e, 0x4f, 0x52, 0x49, 0x4b, 0x45, 0x59, 0x00);
const INDEX_SIZE_AT = FINGERPRINT_BYTES;
const VERSION_AT = 32;
const CRC_AT = 36;
const MAGIC_AT = 40;
const FOOTER_BYTES = 48;
const BLOCK_BYTES_MAX = 2 * 1024 * 1024;

/** Builds a scan index in memory, because its checksums depend on the finished table. */
export class ScanIndexEncoder {
  /** Fill this in before each {@link ScanIndexEncoder.add}. */
  readonly entry: KeyEntry = { seq: 0, kind: 0, expiresAtMs: 0, valueLength: 0, dataBlock: 0, entryOffset: 0 };
  readonly #block = new KeyBlockBuilder();
  readonly #index = new IndexBuilder(Number.POSITIVE_INFINITY);
  readonly #blockSizes: number[] = [];
  #bytes = new Uint8Array(0);
  #length = 0;

  add(key: Uint8Array, keyLength: number): void {
    const block = this.#block;
    const shared = block.sharedWithLast(key, keyLength);
    if (block.endsBefore(shared)) this.#endBlock(key, Math.min(keyLength, shared + 1));
    block.add(key, keyLength, this.entry);
  }

  /** Returns the file. @param partStarts the number of the first data block of each part of the table's index */
  finish(fingerprint: Uint8Array, partStarts: readonly number[]): Uint8Array {
    if (this.#block.count > 0) this.#endBlock(this.#block.lastKey, this.#block.lastKey.length);
    const index = this.#index.build();
    const footer = index.length + 4 * partStarts.length;
    const tail = this.#room(footer + FOOTER_BYTES);
    tail.set(index);
    for (const [p, start] of partStarts.entries()) writeU32LE(tail, index.length + 4 * p, start);
    tail.set(fingerprint, footer);
    writeU32LE(tail, footer + INDEX_SIZE_AT, index.length);
    writeU32LE(tail, footer + VERSION_AT, KEY_FILE_VERSION);
    const salt = crc32c(tail, 0, footer + CRC_AT);
    writeU32LE(tail, footer + CRC_AT, salt);
    tail.set(MAGIC, footer + MAGIC_AT);
    let offset = 0;
    for (const size of this.#blockSizes) {
      writeU32LE(this.#bytes, offset + size + 1, keyBlockChecksum(this.#bytes, offset, size, salt + offset));
      offset += size + BLOCK_TRAILER_BYTES;
    }
    return this.#bytes.subarray(0, this.#length + tail.length);
  }

  #endBlock(separator: Uint8Array, separatorLength: number): void {
    const size = this.#block.encode(this.#room(this.#block.encodedBytesMax + BLOCK_TRAILER_BYTES));
    this.#index.add(separator, separatorLength, 0, this.#length, size);
    this.#blockSizes.push(size);
    this.#length += size + BLOCK_TRAILER_BYTES;
  }

  /** The next `length` bytes of the file, which are zero. */
  #room(length: number): Uint8Array {
    const end = this.#length + length;
    if (end > this.#bytes.length) {
      const grown = new Uint8Array(2 * end);
      grown.set(this.#bytes);
      this.#bytes = grown;
    }
    return this.#bytes.subarray(this.#length, end);
  }
}

/**
 * The CRC in a key block's trailer. A scan index is never synced, so after a power loss it may hold blocks of an
 * earlier file. The seed, which is the file's salt plus the block's offset, exposes them.
 */
export function keyBlockChecksum(bytes: Uint8Array, at: number, size: number, seed: number): number {
  return crc32c(bytes, at, at + size + 1, seed >>> 0);
}

/** What an open scan index keeps in memory. */
export interface ScanIndexMetadata {
  readonly fileBytes: number;
  readonly index: IndexBlock;
  /** The number of the first data block of each part of the table's index. */
  readonly partStarts: Uint32Array;
  readonly salt: number;
}

/** Reads the footer and the index, and checks that they belong to `table`. */
export function* loadScanIndexMetadata(file: ScanIndexHandle, table: TableFile): ReadSteps<ScanIndexMetadata> {
  const fileBytes = file.sizeSync();
  const footerAt = Math.max(0, fileBytes - FOOTER_BYTES);
  const invalid = (problem: string): SSTableError => invalidScanIndex(file.path, footerAt, problem);
  const footer = yield { file, offset: footerAt, into: new Uint8Array(FOOTER_BYTES) };
  if (MAGIC.some((byte, i) => footer[MAGIC_AT + i] !== byte)) throw invalid('it has no footer');
  const version = readU32LE(footer, VERSION_AT);
  if (version !== KEY_FILE_VERSION) throw invalid(`it has format version ${version}, not ${KEY_FILE_VERSION}`);
  const fingerprint = yield* fingerprintOf(table);
  if (compareRanges(footer, 0, FINGERPRINT_BYTES, fingerprint, 0, FINGERPRINT_BYTES) !== 0) {
    throw invalid('it belongs to another table');
  }
  const indexSize = readU32LE(footer, INDEX_SIZE_AT);
  const end = footerAt - 4 * table.partCount - indexSize;
  if (end < 0) throw invalid('its index is larger than the file');
  const tail = yield { file, offset: end, into: new Uint8Array(footerAt - end) };
  const salt = crc32c(footer, 0, CRC_AT, crc32c(tail));
  if (salt !== readU32LE(footer, CRC_AT)) throw invalid('its checksum does not match');
  const bounds = { start: 0, end, isPart: false, sizeMin: HEADER_BYTES, sizeMax: BLOCK_BYTES_MAX };
  const index = IndexBlock.decode(tail.subarray(0, indexSize), bounds);
  if (index === undefined) throw invalid('an index entry is invalid');
  const partStarts = Uint32Array.from({ length: table.partCount }, (_, p) => readU32LE(tail, indexSize + 4 * p));
  return { fileBytes, index, partStarts, salt };
}

export function invalidScanIndex(file: string, offset: number, problem: string): SSTableError {
  const remedy = 'Delete it and build it again from its table';
  return new SSTableError('SSTABLE_INVALID_KEY_FILE', `A scan index is invalid: ${problem}`, { file, offset, remedy });
}

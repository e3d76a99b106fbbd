import { type Codec, crc32c, type File, readU32LE, readVarint, VarintCursor } from 'nori-io';
import { claimedBytes, decompressRecord, knownCodec } from './record-compression.js';
import {
  COMPRESSION_MASK,
  COMPRESSION_SHIFT,
  FLAGS_AND_CRC_BYTES,
  KIND_DATA,
  KIND_MARKER,
  KIND_MASK,
  MARKER_BYTES,
  RECORD_OVERHEAD_MAX,
  readMarker,
  UNKNOWN_FLAGS,
} from './record-format.js';
import { corruptRecord, WalError } from './wal-error.js';

export type ScanStep = 'record' | 'more' | 'end' | 'bad';

export type ReadableFile = Pick<File, 'path' | 'read' | 'encryption'>;
export type SizedFile = Pick<File, 'path' | 'read' | 'sizeSync' | 'close' | 'encryption'>;

/** Reads bytes as they are stored. Space that was never written is zeros there, but decrypts to noise. */
export function readStored(file: ReadableFile, buffer: Uint8Array, position: number): Promise<number> {
  return file.encryption ? file.encryption.readStored(buffer, position) : file.read(buffer, position);
}

/** The part of a segment to scan. */
export interface ScanRange {
  readonly file: ReadableFile;
  readonly salt: number;
  /** Position of the file's first byte. */
  readonly base: number;
  /** File offset of the first record. */
  readonly from: number;
  /** File offset where the records end. */
  readonly to: number;
  /** Size of one read. */
  readonly chunkBytes: number;
  /** If true, each read allocates a new chunk and payloads stay valid. If false, the next `fill` overwrites them. */
  readonly keepPayloads: boolean;
  /** A compressed record that declares a larger size is corrupt. */
  readonly recordBytesMax: number;
}

/**
 * Decodes the records of one segment, for recovery and for readers. Holds one chunk in memory, or one record if that is
 * larger. `step` is synchronous and returns:
 *
 * - `record`: `flags`, `offset`, `nextOffset` and `data()` describe the next record.
 * - `more`: the chunk is exhausted. Await `fill()` and step again.
 * - `end`: the scan reached the end of the range exactly.
 * - `bad`: there is no valid record at `offset`. `problem` gives the reason.
 */
export class RecordScanner {
  readonly #range: ScanRange;
  readonly #cursor = new VarintCursor();
  #chunk = new Uint8Array(0);
  /** File offset of the chunk's first byte. */
  #chunkOffset: number;
  /** Number of valid bytes in the chunk. */
  #filled = 0;
  /** Bytes from `nextOffset` on that the next step needs in the chunk. */
  #wanted = 1;
  #payloadStart = 0;
  #payloadEnd = 0;
  #dataBytes = 0;

  /** File offset of the current record, or of the invalid bytes. */
  offset: number;
  /** File offset after the current record. */
  nextOffset: number;
  flags = 0;
  /** For a marker: the position up to which the log was synced when it was written. */
  synced = 0;
  problem = '';

  constructor(range: ScanRange) {
    this.#range = range;
    this.#chunkOffset = range.from;
    this.offset = range.from;
    this.nextOffset = range.from;
  }

  get isMarker(): boolean {
    return (this.flags & KIND_MASK) === KIND_MARKER;
  }

  /** True if `offset` is the start of the range. */
  get isFirst(): boolean {
    return this.offset === this.#range.from;
  }

  /** Uncompressed size of the current record. */
  get dataBytes(): number {
    return this.#dataBytes;
  }

  /** The current payload, uncompressed. @throws WalError `WAL_CORRUPT_RECORD` if decompression fails */
  data(): Uint8Array {
    const payload = this.#chunk.subarray(this.#payloadStart, this.#payloadEnd);
    const compression = (this.flags >> COMPRESSION_SHIFT) & COMPRESSION_MASK;
    if (compression === 0) return payload;
    const data = decompressRecord(this.#codec(compression), payload, this.#range.recordBytesMax);
    if (typeof data === 'string') throw corruptRecord(this.#range.file.path, this.offset, data);
    return data;
  }

  /** Moves to the next record. */
  step(): ScanStep {
    const { to, base, salt } = this.#range;
    const left = to - this.nextOffset;
    this.offset = this.nextOffset;
    if (left === 0) return 'end';
    const start = this.nextOffset - this.#chunkOffset;
    const available = this.#filled - start;
    if (available < RECORD_OVERHEAD_MAX && available < left) return this.#want(Math.min(RECORD_OVERHEAD_MAX, left));
    const chunk = this.#chunk;
    const flagsAt = readVarint(chunk, start, this.#cursor, this.#filled);
    if (flagsAt < 0) return this.#bad(`its length is ${this.#cursor.problem}`);
    const length = this.#cursor.value;
    const payloadAt = flagsAt + FLAGS_AND_CRC_BYTES;
    const bytes = payloadAt - start + length;
    if (bytes > left) return this.#bad('it extends past the end of the file');
    const flags = chunk[flagsAt]!;
    const kind = flags & KIND_MASK;
    if (kind !== KIND_DATA && kind !== KIND_MARKER) return this.#bad('its record type is unknown');
    if (bytes > available) return this.#want(bytes);
    const seed = crc32c(chunk, start, flagsAt + 1, salt);
    if (crc32c(chunk, payloadAt, payloadAt + length, seed) !== readU32LE(chunk, flagsAt + 1)) {
      return this.#bad('its checksum does not match');
    }
    if ((flags & UNKNOWN_FLAGS) !== 0) this.#rejectFlags(flags);
    if (kind === KIND_MARKER) {
      this.synced = bytes === MARKER_BYTES ? readMarker(chunk, start, salt, base + this.offset) : -1;
      if (this.synced < 0) return this.#bad('it is not a valid marker for this position');
    }
    this.flags = flags;
    this.#payloadStart = payloadAt;
    this.#payloadEnd = payloadAt + length;
    this.#dataBytes = flags >> COMPRESSION_SHIFT === 0 ? length : this.#claimed(flags);
    this.nextOffset = this.offset + bytes;
    return 'record';
  }

  /** Reads the next chunk. @throws IoError; WalError `WAL_CORRUPT_RECORD` if the file has shrunk */
  async fill(): Promise<void> {
    const { file, to, chunkBytes, keepPayloads } = this.#range;
    const start = this.nextOffset - this.#chunkOffset;
    // The chunk is detached if the caller transferred a payload or enqueued one in a byte stream.
    const restBytes = this.#chunk.length === 0 ? 0 : this.#filled - start;
    const size = Math.min(Math.max(this.#wanted, chunkBytes), to - this.nextOffset);
    if (keepPayloads || this.#chunk.length < size) {
      const chunk = new Uint8Array(size);
      if (restBytes > 0) chunk.set(this.#chunk.subarray(start, this.#filled));
      this.#chunk = chunk;
    } else {
      this.#chunk.copyWithin(0, start, this.#filled);
    }
    this.#chunkOffset = this.nextOffset;
    const read = await file.read(this.#chunk.subarray(restBytes, size), this.nextOffset + restBytes);
    this.#filled = restBytes + read;
    if (this.#filled < size) {
      throw new WalError(
        'WAL_CORRUPT_RECORD',
        `The log file ${file.path} ends unexpectedly at offset ${this.nextOffset + this.#filled}`,
        {
          file: file.path,
          offset: this.nextOffset + this.#filled,
        },
      );
    }
  }

  #want(bytes: number): 'more' {
    this.#wanted = bytes;
    return 'more';
  }

  #bad(problem: string): 'bad' {
    this.problem = problem;
    return 'bad';
  }

  /**
   * Returns the uncompressed size that a record declares. The checksum has matched, so an invalid size is corruption,
   * not a torn write.
   * @throws WalError `WAL_CORRUPT_RECORD`, `WAL_UNSUPPORTED_COMPRESSION`
   */
  #claimed(flags: number): number {
    const { file, recordBytesMax } = this.#range;
    this.#codec((flags >> COMPRESSION_SHIFT) & COMPRESSION_MASK);
    const claimed = claimedBytes(this.#chunk, this.#payloadStart, this.#payloadEnd, recordBytesMax);
    if (typeof claimed === 'string') throw corruptRecord(file.path, this.offset, claimed);
    return claimed;
  }

  #codec(compression: number): Codec {
    const { path } = this.#range.file;
    const what = `Cannot read the record at offset ${this.offset} of ${path}`;
    return knownCodec(compression, what, path, this.offset);
  }

  #rejectFlags(flags: number): never {
    const file = this.#range.file.path;
    throw new WalError(
      'WAL_UNSUPPORTED_VERSION',
      `The record at offset ${this.offset} of ${file} has unknown flags (${flags}). Use a newer nori-wal`,
      { file, offset: this.offset },
    );
  }
}

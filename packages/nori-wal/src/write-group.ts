import { type Codec, crc32c, isBytes, isTaken, readVarint, VarintCursor, writeU32LE } from 'nori-io';
import { compressionFlags, compressRecord, type RecordParts } from './record-compression.js';
import {
  beginRecord,
  finishRecord,
  MARKER_BYTES,
  RECORD_OVERHEAD_MAX,
  segmentSalt,
  writeMarker,
} from './record-format.js';
import { CHUNK_BYTES_MAX, CHUNK_BYTES_MIN, type StagingPool } from './staging-pool.js';

/** Payloads of at least this size are written from the caller's buffer instead of being copied. */
const UNCOPIED_BYTES_MIN = 64 * 1024;

export class Deferred<T> {
  readonly promise: Promise<T>;
  resolve!: (value: T) => void;
  reject!: (error: unknown) => void;

  constructor() {
    this.promise = new Promise((resolve, reject) => {
      this.resolve = resolve;
      this.reject = reject;
    });
  }
}

/** Payload size of a record, or NaN if it has the wrong type or a detached buffer. */
export function recordBytes(record: RecordParts): number {
  if (isBytes(record)) return partBytes(record);
  if (!Array.isArray(record)) return Number.NaN;
  let bytes = 0;
  for (const part of record) bytes += isBytes(part) ? partBytes(part) : Number.NaN;
  return bytes;
}

const partBytes = (part: Uint8Array): number => (part.length === 0 && isTaken(part) ? Number.NaN : part.length);

/**
 * The records of one group commit: a marker followed by records, staged in pooled chunks. Each record is optionally
 * compressed, copied once and checksummed. Large records are referenced instead of copied.
 *
 * Positions are relative until {@link seal}, because an earlier group may fail and leave its position to this one. Call
 * order: {@link add}, {@link seal}, write {@link pieces}, {@link WriteGroup.settle} or {@link fail}, {@link release}.
 */
export class WriteGroup {
  /** Can be raised before {@link seal}. */
  segmentId: number;
  /** The segment for which the records are checksummed. */
  #saltedId: number;
  #salt: number;
  readonly #pool: StagingPool;
  readonly #codec: Codec | undefined;
  readonly #chunks: Uint8Array[];
  readonly #pieces: Uint8Array[] = [];
  #chunk: Uint8Array;
  /** Start of the staged bytes that are not in `#pieces` yet. */
  #pieceStart = 0;
  #chunkEnd = MARKER_BYTES;
  #written: Deferred<void> | undefined;
  #synced: Deferred<void> | undefined;

  /** Size in the file, including the marker. */
  bytes = MARKER_BYTES;
  records = 0;
  /** Bytes of the records, uncompressed. */
  payloadBytes = 0;
  /** Position of the group's first byte; known once it is sealed. */
  position = 0;
  /** Write the marker even if no record follows it. */
  closing = false;

  constructor(segmentId: number, pool: StagingPool, codec: Codec | undefined) {
    this.segmentId = this.#saltedId = segmentId;
    this.#codec = codec;
    this.#salt = segmentSalt(segmentId);
    this.#pool = pool;
    this.#chunk = pool.take(CHUNK_BYTES_MIN);
    this.#chunks = [this.#chunk];
  }

  /** Adds a record and returns its offset within the group. */
  add(record: RecordParts, recordBytes: number, flags: number): number {
    this.records += 1;
    this.payloadBytes += recordBytes;
    const codec = this.#codec;
    const stored = codec && compressRecord(codec, record, recordBytes);
    if (codec && stored) return this.#stage(stored, stored.length, flags | compressionFlags(codec));
    return this.#stage(record, recordBytes, flags);
  }

  #stage(record: RecordParts, payloadBytes: number, flags: number): number {
    const relative = this.bytes;
    const copied = payloadBytes < UNCOPIED_BYTES_MIN;
    this.#makeRoom(RECORD_OVERHEAD_MAX + (copied ? payloadBytes : 0));
    const start = this.#chunkEnd;
    const crcAt = beginRecord(this.#chunk, start, payloadBytes, flags);
    if (copied) this.#copy(record, start, crcAt, payloadBytes);
    else this.#refer(record, start, crcAt);
    this.bytes += crcAt + 4 - start + payloadBytes;
    return relative;
  }

  /** Sets the group's position and fills in its marker. */
  seal(position: number, syncedPosition: number): void {
    this.position = position;
    if (this.#saltedId !== this.segmentId) this.#resalt();
    writeMarker(this.#chunks[0]!, 0, this.#salt, position, syncedPosition);
  }

  /** The buffers to write, in order. */
  pieces(): readonly Uint8Array[] {
    this.#cutPiece();
    return this.#pieces;
  }

  get wantsWritten(): boolean {
    return this.#written !== undefined;
  }

  get wantsSync(): boolean {
    return this.#synced !== undefined;
  }

  /** Resolves when the group is written. */
  whenWritten(): Promise<void> {
    this.#written ??= new Deferred();
    return this.#written.promise;
  }

  /** Requests a sync, and resolves when the group is durable. */
  whenSynced(): Promise<void> {
    this.#synced ??= new Deferred();
    return this.#synced.promise;
  }

  settleWritten(): void {
    this.#written?.resolve();
  }

  settle(): void {
    this.#written?.resolve();
    this.#synced?.resolve();
  }

  /** Rejects whatever has not been resolved. */
  fail(error: unknown): void {
    this.#written?.reject(error);
    this.#synced?.reject(error);
  }

  /** Returns the chunks to the pool. No write from them may be in flight. */
  release(): void {
    for (const chunk of this.#chunks) this.#pool.give(chunk);
    this.#chunks.length = 0;
    this.#pieces.length = 0;
  }

  /** Checksums the records again, in a copy, for another segment. The marker stays in the first chunk. */
  #resalt(): void {
    this.#saltedId = this.segmentId;
    this.#salt = segmentSalt(this.segmentId);
    const staged = Buffer.concat(this.pieces().filter((piece) => piece.length > 0));
    // A buffer was detached, which the write reports.
    if (staged.length !== this.bytes) return;
    const length = new VarintCursor();
    for (let start = MARKER_BYTES; start < staged.length;) {
      const crcAt = readVarint(staged, start, length) + 1;
      finishRecord(staged, start, crcAt, length.value, this.#salt);
      start = crcAt + 4 + length.value;
    }
    this.#pieces.length = 0;
    this.#pieces.push(this.#chunks[0]!.subarray(0, MARKER_BYTES), staged.subarray(MARKER_BYTES));
  }

  #copy(record: RecordParts, start: number, crcAt: number, payloadBytes: number): void {
    const chunk = this.#chunk;
    let at = crcAt + 4;
    if (isBytes(record)) {
      chunk.set(record, at);
    } else {
      for (const part of record) {
        chunk.set(part, at);
        at += part.length;
      }
    }
    finishRecord(chunk, start, crcAt, payloadBytes, this.#salt);
    this.#chunkEnd = crcAt + 4 + payloadBytes;
  }

  #refer(record: RecordParts, start: number, crcAt: number): void {
    let crc = crc32c(this.#chunk, start, crcAt, this.#salt);
    const parts = isBytes(record) ? [record] : record;
    for (const part of parts) crc = crc32c(part, 0, part.length, crc);
    writeU32LE(this.#chunk, crcAt, crc);
    this.#chunkEnd = crcAt + 4;
    this.#cutPiece();
    for (const part of parts) if (part.length > 0) this.#pieces.push(part);
  }

  #makeRoom(bytes: number): void {
    if (this.#chunkEnd + bytes <= this.#chunk.length) return;
    this.#cutPiece();
    this.#chunk = this.#pool.take(Math.min(CHUNK_BYTES_MAX, Math.max(bytes, this.#chunk.length * 2)));
    this.#chunks.push(this.#chunk);
    this.#pieceStart = 0;
    this.#chunkEnd = 0;
  }

  /** Moves the bytes staged since the last piece into `#pieces`. */
  #cutPiece(): void {
    if (this.#chunkEnd > this.#pieceStart) this.#pieces.push(this.#chunk.subarray(this.#pieceStart, this.#chunkEnd));
    this.#pieceStart = this.#chunkEnd;
  }
}

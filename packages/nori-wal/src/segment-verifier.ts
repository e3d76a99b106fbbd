import type { File } from 'nori-io';
import type { WalRecord } from './log-reader.js';
import {
  BATCH_CONTINUES,
  BATCH_ENDS,
  MARKER_BYTES,
  MARKER_MAGIC,
  MARKER_MAGIC_OFFSET,
  readMarker,
  segmentSalt,
} from './record-format.js';
import { RecordScanner, readStored } from './record-scanner.js';
import type { RecordSink } from './record-sink.js';
import { HEADER_BYTES, type SegmentHeader } from './segment-format.js';
import { corruptRecord, WalError } from './wal-error.js';

const CHUNK_BYTES = 1024 * 1024;
/** A chunk can hold tens of thousands of small records, which would all survive minor garbage collections. */
const DELIVERED_RECORDS_MAX = 1024;
const SEEK_CHUNK_BYTES = 64 * 1024;
const PAGE_BYTES = 4096;
const zeroPage = new Uint8Array(PAGE_BYTES);
/** Maximum number of attempts to read a segment that a concurrent writer keeps trimming. */
const TRIMS_MAX = 100;

/** What follows an invalid record: see `#searchRest`. */
interface Rest {
  readonly synced: number;
  readonly markersEnd: number;
  readonly usedEnd: number;
}

const NO_REST: Rest = { synced: 0, markersEnd: 0, usedEnd: 0 };

/** The torn tail that recovery truncated: its file, offset and length. */
export interface RecoveryCut {
  readonly file: string;
  readonly offset: number;
  readonly bytes: number;
}

export interface ScanOptions {
  readonly recordBytesMax: number;
  /** Receives the records from position `sinkFrom` on. */
  readonly sink?: RecordSink | undefined;
  readonly sinkFrom?: number | undefined;
  /** True if the records before `sinkFrom` need no verification. The result then cannot be used for repairs. */
  readonly skipsEarlier?: boolean;
  /** True if another process may be writing the last segment. See read-log.ts. */
  readonly hasConcurrentWriter?: boolean;
}

/**
 * Verifies every record of one segment during recovery. Counts the records, finds where they end, distinguishes a torn
 * tail from corruption, and passes complete batches to the sink.
 */
export class SegmentVerifier {
  readonly #file: File;
  readonly #base: number;
  readonly #salt: number;
  readonly #recycled: boolean;
  readonly #options: ScanOptions;
  /** Records not yet delivered. The first `#complete` of them belong to complete batches. */
  #batch: WalRecord[] = [];
  #complete = 0;
  records = 0;
  /** Uncompressed payload bytes of the records. */
  bytes = 0;
  endOffset = HEADER_BYTES;
  syncedOffset = HEADER_BYTES;
  /** True if the file extends past `endOffset`. */
  hasTail = false;
  cut: RecoveryCut | undefined;
  #problem = '';
  /** File offset of the invalid record. If it is part of a batch, `endOffset` is the start of that batch. */
  #badOffset = 0;
  #endsWithClosingMarker = false;

  constructor(file: File, header: SegmentHeader, options: ScanOptions) {
    this.#file = file;
    this.#base = header.base;
    this.#salt = segmentSalt(header.id);
    this.#recycled = header.recycled;
    this.#options = options;
  }

  /**
   * Lets the scan start at the synced position of the last marker before `position`. A write group starts there, and
   * no torn write lies before it. Neither is certain of `position` itself.
   */
  async skipTowards(position: number): Promise<void> {
    const chunk = new Uint8Array(SEEK_CHUNK_BYTES);
    let to = Math.min(Math.floor(position) - this.#base, this.#file.sizeSync());
    while (to >= HEADER_BYTES + MARKER_BYTES) {
      const from = Math.max(HEADER_BYTES, to - chunk.length);
      const filled = await this.#file.read(chunk.subarray(0, to - from), from);
      for (let at = filled - MARKER_BYTES; at >= 0; at--) {
        const synced = readMarker(chunk, at, this.#salt, this.#base + from + at);
        if (synced < 0) continue;
        this.endOffset = Math.max(HEADER_BYTES, synced - this.#base);
        return;
      }
      to = from + MARKER_BYTES - 1;
    }
  }

  /**
   * Verifies a segment whose successor's header gives its end. `cutThere` means that `truncateFrom` set that end,
   * which may then lie inside a batch.
   */
  async whole(endOffset: number, cutThere: boolean): Promise<void> {
    const path = this.#file.path;
    const sizeBytes = this.#file.sizeSync();
    if (sizeBytes < endOffset) {
      throw new WalError(
        'WAL_MISSING_SEGMENT',
        `The log file ${path} ends at offset ${sizeBytes} instead of ${endOffset}`,
        { file: path, offset: sizeBytes, remedy: 'Restore it from a backup' },
      );
    }
    if (!(await this.#walk(endOffset, { cutThere }))) throw corruptRecord(path, this.#badOffset, this.#problem);
    this.endOffset = endOffset;
    this.hasTail = sizeBytes > endOffset;
  }

  /**
   * Verifies the last segment. Bytes after the valid records are preallocated space or a torn tail, unless a marker
   * proves that they had been synced.
   */
  async tail(): Promise<void> {
    const { hasConcurrentWriter = false } = this.#options;
    const { path } = this.#file;
    let isValid = await this.#walkToEnd({ hasConcurrentWriter });
    const rest = isValid ? NO_REST : await this.#searchRest(this.#file.sizeSync());
    const isProven = (): boolean => this.syncedOffset > this.endOffset || rest.synced > this.#base + this.#badOffset;
    // Data is written before the marker that declares it synced. If it was only incomplete, it is valid by now.
    if (!isValid && hasConcurrentWriter && isProven()) isValid = await this.#walkToEnd({ hasConcurrentWriter: true });
    if (isValid) {
      // The next group overwrites a closing marker.
      if (this.#endsWithClosingMarker) this.endOffset -= MARKER_BYTES;
      return;
    }
    if (isProven()) throw corruptRecord(path, this.#badOffset, `${this.#problem}, although it had been synced`);
    this.hasTail = true;
    const tornEnd = Math.max(this.#badOffset, this.#recycled ? rest.markersEnd : rest.usedEnd);
    if (tornEnd > this.endOffset) this.cut = { file: path, offset: this.endOffset, bytes: tornEnd - this.endOffset };
  }

  /** Scans from `endOffset` to the end of the file, and retries if a concurrent writer trims the file. */
  async #walkToEnd({ hasConcurrentWriter }: { readonly hasConcurrentWriter: boolean }): Promise<boolean> {
    for (let attempt = 1; ; attempt++) {
      const sizeBytes = this.#file.sizeSync();
      try {
        return await this.#walk(sizeBytes, { cutThere: false });
      } catch (error) {
        const isShorter = hasConcurrentWriter && error instanceof WalError && this.#file.sizeSync() < sizeBytes;
        if (!isShorter || attempt === TRIMS_MAX) throw error;
      }
    }
  }

  /** Returns true if the range from `endOffset` to `to` holds only valid records and complete batches. */
  async #walk(to: number, { cutThere }: { readonly cutThere: boolean }): Promise<boolean> {
    const { sink, recordBytesMax } = this.#options;
    this.#batch = [];
    this.#complete = 0;
    const scanner = new RecordScanner({
      file: this.#file,
      salt: this.#salt,
      base: this.#base,
      from: this.endOffset,
      to,
      chunkBytes: CHUNK_BYTES,
      keepPayloads: sink !== undefined,
      recordBytesMax,
    });
    let batchRecords = 0;
    let batchBytes = 0;
    for (;;) {
      const step = scanner.step();
      if (step === 'record') {
        const { flags } = scanner;
        if (scanner.isMarker) {
          if (batchRecords > 0) return this.#stop(scanner.offset, 'a batch is incomplete');
          this.syncedOffset = Math.max(this.syncedOffset, scanner.synced - this.#base);
          this.endOffset = scanner.nextOffset;
          this.#endsWithClosingMarker = scanner.synced === this.#base + scanner.offset;
          continue;
        }
        this.#endsWithClosingMarker = false;
        batchRecords += 1;
        batchBytes += scanner.dataBytes;
        if (sink) this.#keep(scanner);
        if ((flags & BATCH_CONTINUES) !== 0) continue;
        if (batchRecords > 1 && (flags & BATCH_ENDS) === 0) return this.#stop(scanner.offset, 'a batch is incomplete');
        this.#count(batchRecords, batchBytes, scanner.nextOffset);
        batchRecords = 0;
        batchBytes = 0;
        if (this.#complete >= DELIVERED_RECORDS_MAX) await this.#deliver();
      } else if (step === 'more') {
        await this.#deliver();
        await scanner.fill();
      } else if (step === 'end') {
        if (batchRecords > 0 && !cutThere) return this.#stop(to, 'a batch is incomplete');
        if (batchRecords > 0) this.#count(batchRecords, batchBytes, to);
        await this.#deliver();
        return true;
      } else {
        return this.#stop(scanner.offset, scanner.problem);
      }
    }
  }

  #count(records: number, bytes: number, endOffset: number): void {
    this.records += records;
    this.bytes += bytes;
    this.endOffset = endOffset;
    this.#complete = this.#batch.length;
  }

  #keep(scanner: RecordScanner): void {
    const position = this.#base + scanner.offset;
    if (position < (this.#options.sinkFrom ?? 0)) return;
    this.#batch.push({ position, next: this.#base + scanner.nextOffset, data: scanner.data() });
  }

  /** Delivers the records of complete batches, which recovery will keep. */
  async #deliver(): Promise<void> {
    if (this.#complete === 0) return;
    const complete = this.#batch;
    // Copy the remaining records, because the sink may detach the chunk that they share.
    this.#batch = complete.splice(this.#complete).map((record) => ({ ...record, data: record.data.slice() }));
    this.#complete = 0;
    await this.#options.sink!(complete);
  }

  /** Ends the scan at an invalid record or incomplete batch, and delivers the complete batches before it. */
  async #stop(offset: number, problem: string): Promise<false> {
    this.#badOffset = offset;
    this.#problem = problem;
    await this.#deliver();
    return false;
  }

  /**
   * Scans past the invalid record. Returns the highest synced position in a valid marker (0 if none), the end offset of
   * the last valid marker, and the end offset of the last non-zero byte.
   */
  async #searchRest(sizeBytes: number): Promise<Rest> {
    let synced = 0;
    let markersEnd = 0;
    let usedEnd = 0;
    const chunk = new Uint8Array(Math.min(CHUNK_BYTES, Math.max(0, sizeBytes - this.#badOffset)));
    const view = Buffer.from(chunk.buffer);
    for (let from = this.#badOffset; from < sizeBytes; from += CHUNK_BYTES - MARKER_BYTES + 1) {
      const filled = await readStored(this.#file, chunk, from);
      const used = usedBytes(view, filled);
      if (used === 0) continue;
      usedEnd = from + used;
      if (this.#file.encryption) await this.#file.read(chunk, from);
      let at = view.indexOf(MARKER_MAGIC, MARKER_MAGIC_OFFSET);
      while (at >= 0 && at - MARKER_MAGIC_OFFSET + MARKER_BYTES <= filled) {
        const start = at - MARKER_MAGIC_OFFSET;
        const stated = readMarker(chunk, start, this.#salt, this.#base + from + start);
        if (stated >= 0) markersEnd = from + start + MARKER_BYTES;
        synced = Math.max(synced, stated);
        at = view.indexOf(MARKER_MAGIC, at + 1);
      }
    }
    return { synced, markersEnd, usedEnd };
  }
}

/** Length of the first `filled` bytes without their trailing zeros. */
function usedBytes(chunk: Buffer, filled: number): number {
  let end = filled;
  while (end > 0) {
    const start = Math.max(0, end - PAGE_BYTES);
    if (chunk.compare(zeroPage, 0, end - start, start, end) !== 0) break;
    end = start;
  }
  while (end > 0 && chunk[end - 1] === 0) end -= 1;
  return end;
}

// Read-only salvage of a corrupt log, for repair tools. After an invalid record, reading resumes:
//
// 1. at the end of that record, if a valid record starts there;
// 2. otherwise at the next valid marker, found by its magic;
// 3. otherwise at the next segment.
//
// Unreadable disk pages count as corruption (see `BadPageTolerantFile`).

import {
  type EncryptionKeys,
  type File,
  type FileEncryption,
  type FileSystem,
  IoError,
  readU64LE,
  readVarint,
  VarintCursor,
  withCorrectedHeaders,
} from 'nori-io';
import { checkOptions } from './check-options.js';
import { fileSystemOf } from './encryption.js';
import type { WalRecord } from './log-reader.js';
import {
  FLAGS_AND_CRC_BYTES,
  MARKER_BYTES,
  MARKER_MAGIC,
  MARKER_MAGIC_OFFSET,
  RECORD_OVERHEAD_MAX,
  readMarker,
  segmentSalt,
} from './record-format.js';
import { type ReadableFile, RecordScanner, readStored, type SizedFile } from './record-scanner.js';
import { checkSink, type RecordSink } from './record-sink.js';
import { type ReadableHeader, readHeader, segmentIds } from './recovery.js';
import { segmentPath } from './segment.js';
import { HEADER_BYTES, type SegmentHeader } from './segment-format.js';
import { asWalError, corruptRecord, WalError } from './wal-error.js';

const CHUNK_BYTES = 1024 * 1024;
const PAGE_BYTES = 4096;
const RECORD_BYTES_MAX = 64 * 1024 * 1024;

/** Options of {@link salvageLog}. */
export interface LogSalvageOptions {
  readonly dir: string;
  /** Default: `nodeFileSystem`. */
  readonly fs?: FileSystem;
  /** As passed to `Wal.open`. */
  readonly encryptionKeys?: EncryptionKeys | undefined;
  /** Maximum record size in bytes, as passed to `Wal.open`. Default: 64 MiB. */
  readonly recordBytesMax?: number;
  /** Receives the records in order, in arrays. A returned promise is awaited. */
  readonly onRecords?: RecordSink;
}

/** Result of {@link salvageLog}. */
export interface LogSalvage {
  readonly segments: number;
  readonly records: number;
  /** Base position of the first segment. Undefined if its header is invalid; 0 if there are no segments. */
  readonly start: number | undefined;
  /** One error per corrupt range, with file and offset, in log order. */
  readonly problems: readonly WalError[];
}

/**
 * Reads the valid records of a corrupt log, skipping the corrupt ranges. Modifies nothing. Unlike with `readLog`, the
 * result can have gaps. An unacknowledged torn tail is reported as corruption.
 * @throws WalError `WAL_UNSUPPORTED_VERSION`, `WAL_UNSUPPORTED_COMPRESSION`, `WAL_IO_FAILED` if a file cannot be opened
 */
export async function salvageLog(options: LogSalvageOptions): Promise<LogSalvage> {
  checkOptions('salvageLog', options, ['dir', 'fs', 'encryptionKeys', 'recordBytesMax', 'onRecords']);
  const { dir, recordBytesMax = RECORD_BYTES_MAX, onRecords } = options;
  const fs = withCorrectedHeaders(fileSystemOf(options));
  checkSink(onRecords);
  try {
    const salvage = new Salvage(recordBytesMax, onRecords);
    const found = (await fs.stat(dir)) === undefined ? [] : await readSegments(fs, dir);
    for (const [index, segment] of found.entries()) await salvage.segment(fs, segment, found[index + 1]);
    const first = found[0];
    return {
      segments: found.length,
      records: salvage.records,
      start: first === undefined ? 0 : first.header?.base,
      problems: salvage.problems,
    };
  } catch (error) {
    throw error instanceof IoError ? asWalError(error) : error;
  }
}

interface FoundSegment {
  readonly id: number;
  readonly path: string;
  /** Undefined if the header is invalid. */
  readonly header: SegmentHeader | undefined;
  readonly verdict: ReadableHeader['verdict'] | 'undecryptable';
  readonly sizeBytes: number;
  /** The segment's encryption header is damaged, and was reconstructed. */
  readonly isCorrected: boolean;
}

/** A segment whose encryption header is unreadable or damaged beyond repair. None of its bytes can be read. */
const UNDECRYPTABLE = { verdict: 'undecryptable', sizeBytes: 0 } as const;

/** Lists the segments in order, without those dropped by `truncateFrom`. */
async function readSegments(fs: FileSystem, dir: string): Promise<FoundSegment[]> {
  const found: FoundSegment[] = [];
  for (const id of segmentIds(await fs.readdir(dir))) {
    const path = segmentPath(dir, id);
    const file = await fs.open(path, 'read').catch((error: unknown) => {
      if (fs.encryption && error instanceof IoError && ['IO_CORRUPT', 'IO_FAILED'].includes(error.code))
        return undefined;
      throw error;
    });
    const { verdict, sizeBytes } = file ? await readHeader(new BadPageTolerantFile(file)) : UNDECRYPTABLE;
    const header = typeof verdict === 'object' && verdict.id === id ? verdict : undefined;
    while (header !== undefined && found.length > 0 && found.at(-1)!.id > header.previousId) found.pop();
    found.push({ id, path, header, verdict, sizeBytes, isCorrected: file?.encryption?.isCorrected === true });
  }
  return found;
}

class Salvage {
  readonly problems: WalError[] = [];
  records = 0;
  readonly #recordBytesMax: number;
  readonly #sink: RecordSink | undefined;

  constructor(recordBytesMax: number, sink: RecordSink | undefined) {
    this.#recordBytesMax = recordBytesMax;
    this.#sink = sink;
  }

  async segment(fs: FileSystem, segment: FoundSegment, next: FoundSegment | undefined): Promise<void> {
    const { id, path, header, verdict, sizeBytes } = segment;
    if (segment.isCorrected) {
      const message = `The log file ${path} is damaged at offset 0: its encryption header is invalid`;
      this.problems.push(new WalError('WAL_CORRUPT_HEADER', message, { file: path, offset: 0 }));
    } else if (verdict === 'foreign') {
      const message = `The file ${path} was not written by nori-wal, or its header is damaged`;
      this.problems.push(new WalError('WAL_NOT_A_LOG', message, { file: path, offset: 0 }));
    } else if (
      header === undefined &&
      (next !== undefined || sizeBytes > HEADER_BYTES || verdict === 'undecryptable')
    ) {
      const message = `The log file ${path} is damaged at offset 0: its header is invalid`;
      this.problems.push(new WalError('WAL_CORRUPT_HEADER', message, { file: path, offset: 0 }));
    }
    if (sizeBytes <= HEADER_BYTES && header === undefined) return;
    const file = new BadPageTolerantFile(await fs.open(path, 'read'));
    try {
      const base = header?.base ?? (await baseFromMarker(file, segmentSalt(id)));
      const end = endOf(segment, next);
      if (end !== undefined && end > sizeBytes) {
        const message = `The log file ${path} ends at offset ${sizeBytes} instead of ${end}`;
        this.problems.push(new WalError('WAL_MISSING_SEGMENT', message, { file: path, offset: sizeBytes }));
      }
      checkGap(segment, next, this.problems);
      await this.#walk(file, segmentSalt(id), base, Math.min(end ?? sizeBytes, sizeBytes));
    } finally {
      await file.close();
    }
  }

  /** Reads from the header to offset `to`, skipping corrupt ranges. */
  async #walk(file: ReadableFile, salt: number, base: number, to: number): Promise<void> {
    let from = HEADER_BYTES;
    while (from < to) {
      const range = { file, salt, base, to, chunkBytes: CHUNK_BYTES, keepPayloads: true };
      const scanner = new RecordScanner({ ...range, from, recordBytesMax: this.#recordBytesMax });
      const problem = await this.#run(scanner, base);
      if (problem === undefined) return;
      const bad = scanner.offset;
      from = await this.#resume(file, salt, base, bad, to);
      if (from < to || !(await isAllZeros(file, bad, to))) this.problems.push(corruptRecord(file.path, bad, problem));
    }
  }

  /** Delivers records up to the end or the first invalid record. Returns the problem with that record, if any. */
  async #run(scanner: RecordScanner, base: number): Promise<string | undefined> {
    let batch: WalRecord[] = [];
    const deliver = async (): Promise<void> => {
      this.records += batch.length;
      if (batch.length > 0) await this.#sink?.(batch);
      batch = [];
    };
    for (;;) {
      try {
        const step = scanner.step();
        if (step === 'record' && !scanner.isMarker) {
          batch.push({ position: base + scanner.offset, next: base + scanner.nextOffset, data: scanner.data() });
        } else if (step === 'end' || step === 'bad') {
          await deliver();
          return step === 'end' ? undefined : scanner.problem;
        } else if (step === 'more') {
          await deliver();
          await scanner.fill();
        }
      } catch (error) {
        if (!isDamage(error)) throw error;
        await deliver();
        return (error as Error).message;
      }
    }
  }

  /** Returns the offset at which to resume after the invalid record at `bad`, or `to` if nothing valid follows. */
  async #resume(file: ReadableFile, salt: number, base: number, bad: number, to: number): Promise<number> {
    const behind = await endByLength(file, bad);
    if (behind === to) return to;
    const marker = await findMarker(file, salt, base, bad + 1, to);
    if (behind === undefined || behind > Math.min(marker, to)) return marker;
    const range = { file, salt, base, from: behind, to, chunkBytes: RECORD_OVERHEAD_MAX, keepPayloads: false };
    const scanner = new RecordScanner({ ...range, recordBytesMax: this.#recordBytesMax });
    try {
      let step = scanner.step();
      for (; step === 'more'; step = scanner.step()) await scanner.fill();
      return step === 'record' ? behind : marker;
    } catch (error) {
      if (!isDamage(error)) throw error;
      return marker;
    }
  }
}

/** True for record corruption, which salvage skips. Other errors abort it. */
const isDamage = (error: unknown): boolean => (error as { code?: string }).code === 'WAL_CORRUPT_RECORD';

/** Reads unreadable pages as 0xff bytes, which never start a valid record. */
class BadPageTolerantFile implements SizedFile {
  readonly path: string;
  readonly encryption?: FileEncryption;
  readonly #file: File;

  constructor(file: File) {
    this.path = file.path;
    this.#file = file;
    if (file.encryption) this.encryption = file.encryption;
  }

  async read(buffer: Uint8Array, position: number): Promise<number> {
    try {
      return await this.#file.read(buffer, position);
    } catch (error) {
      if (!(error instanceof IoError) || error.code !== 'IO_FAILED') throw error;
    }
    const end = position + buffer.length;
    // Bisect at page boundaries, so that a large read loses only the bad pages.
    let middle = Math.floor((position + end) / 2 / PAGE_BYTES) * PAGE_BYTES;
    if (middle <= position) middle += PAGE_BYTES;
    if (middle >= end) {
      buffer.fill(0xff);
      return buffer.length;
    }
    const read = await this.read(buffer.subarray(0, middle - position), position);
    if (position + read < middle) return read;
    return read + (await this.read(buffer.subarray(read), middle));
  }

  sizeSync(): number {
    return this.#file.sizeSync();
  }

  close(): Promise<void> {
    return this.#file.close();
  }
}

/** File offset at which a segment ends, according to its successor's header. */
function endOf({ id, header }: FoundSegment, next: FoundSegment | undefined): number | undefined {
  if (header === undefined || next?.header?.previousId !== id) return undefined;
  const end = next.header.previousEnd - header.base;
  return end >= HEADER_BYTES ? end : undefined;
}

function checkGap({ id, path }: FoundSegment, next: FoundSegment | undefined, problems: WalError[]): void {
  const previous = next === undefined ? undefined : (next.header?.previousId ?? next.id - 1);
  if (previous === undefined || previous === id) return;
  const message = `At least one log file that followed ${path} is missing`;
  problems.push(new WalError('WAL_MISSING_SEGMENT', message, { file: path, offset: 0 }));
}

/** Offset at which the record at `offset` ends, assuming its length field is intact. */
async function endByLength(file: ReadableFile, offset: number): Promise<number | undefined> {
  const head = await readSome(file, offset, RECORD_OVERHEAD_MAX);
  const length = new VarintCursor();
  const at = readVarint(head, 0, length);
  return at < 0 ? undefined : offset + at + FLAGS_AND_CRC_BYTES + length.value;
}

/** File offset of the first valid marker at or after `from`, or `to` if there is none. */
async function findMarker(file: ReadableFile, salt: number, base: number, from: number, to: number): Promise<number> {
  for (let start = from; start < to; start += CHUNK_BYTES - MARKER_BYTES + 1) {
    const chunk = Buffer.from(await readSome(file, start, Math.min(CHUNK_BYTES, to - start)));
    for (const at of magicsIn(chunk)) if (readMarker(chunk, at, salt, base + start + at) >= 0) return start + at;
  }
  return to;
}

/** Derives a segment's base position from its first valid marker. Returns 0 if there is none. */
async function baseFromMarker(file: SizedFile, salt: number): Promise<number> {
  const to = file.sizeSync();
  for (let start = HEADER_BYTES; start < to; start += CHUNK_BYTES - MARKER_BYTES + 1) {
    const chunk = Buffer.from(await readSome(file, start, Math.min(CHUNK_BYTES, to - start)));
    for (const at of magicsIn(chunk)) {
      const position = readU64LE(chunk, at + MARKER_MAGIC_OFFSET + MARKER_MAGIC.length);
      if (readMarker(chunk, at, salt, position) >= 0 && position >= start + at) return position - start - at;
    }
  }
  return 0;
}

/** Yields the offsets of candidate markers that lie entirely within the chunk. */
function* magicsIn(chunk: Buffer): Generator<number> {
  for (let at = chunk.indexOf(MARKER_MAGIC); at >= 0; at = chunk.indexOf(MARKER_MAGIC, at + 1)) {
    const start = at - MARKER_MAGIC_OFFSET;
    if (start >= 0 && start + MARKER_BYTES <= chunk.length) yield start;
  }
}

async function isAllZeros(file: ReadableFile, from: number, to: number): Promise<boolean> {
  for (let start = from; start < to; start += CHUNK_BYTES) {
    const length = Math.min(CHUNK_BYTES, to - start);
    const chunk = new Uint8Array(length);
    const count = await readStored(file, chunk, start).catch(() => 0);
    if (count < length || chunk.some((byte) => byte !== 0)) return false;
  }
  return true;
}

async function readSome(file: ReadableFile, offset: number, length: number): Promise<Uint8Array> {
  const bytes = new Uint8Array(length);
  return bytes.subarray(0, await file.read(bytes, offset));
}

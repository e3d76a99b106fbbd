// Reads a log without locking, repairing or modifying it. Torn tails and corruption are classified as in `Wal.open`. A
// writer in another process may do any of the following meanwhile:
//
// - Append. A half-written group looks like a torn tail, and the read ends there. The writer may then add a marker that
//   declares those bytes synced, which would look like data loss. Bytes are always written before the marker that
//   covers them, so they are read again and count as corrupt only if still invalid (`SegmentVerifier.tail`).
// - Trim. Preallocated space disappears during the read. The segment is read up to its new size.
// - Rotate. The read ends in the segment that was last when the directory was listed.
// - Truncate. A segment removed before it is opened causes `WAL_CHANGED`. An open segment stays readable, but its file
//   may be recycled. A segment with a successor has a known end and salted checksums, so it is read correctly or not at
//   all. The last segment could appear to end early. Files are renamed before they are overwritten, so the last segment
//   was intact if it still has its name after the read.
//
// This relies on POSIX read-after-write consistency on one machine. Corruption is reported only if a second pass finds
// it at the same offset.

import type { EncryptionKeys, FileSystem } from 'nori-io';
import { checkOptions } from './check-options.js';
import { fileSystemOf } from './encryption.js';
import { checkSink, failureOf, guardedSink, type RecordSink } from './record-sink.js';
import { type Inspection, inspect } from './recovery.js';
import { segmentEnd } from './segment.js';
import { parseSegmentName } from './segment-format.js';
import type { RecoveryCut } from './segment-verifier.js';
import { WalError } from './wal-error.js';

const MIB = 1024 * 1024;

/** Options of {@link readLog}. */
export interface ReadLogOptions {
  /** The log directory. A missing directory is an empty log. */
  readonly dir: string;
  /** Default: `nodeFileSystem`. */
  readonly fs?: FileSystem;
  /** As passed to `Wal.open`. */
  readonly encryptionKeys?: EncryptionKeys | undefined;
  /** Maximum record size in bytes, as passed to `Wal.open`. Default: 64 MiB. */
  readonly recordBytesMax?: number;
  /**
   * Position of the first record passed to `onRecords`. Reading starts at a sync shortly before it, and the records
   * before that are neither verified nor counted. Default: the start of the log.
   */
  readonly from?: number;
  /**
   * Receives the records in order, in arrays. A returned promise is awaited. If the callback throws, `readLog` rejects
   * with that error. If `readLog` rejects, discard the records received.
   */
  readonly onRecords?: RecordSink;
}

/** Result of {@link readLog}. */
export interface LogReading {
  readonly segments: number;
  readonly records: number;
  /** Uncompressed payload bytes of the records. */
  readonly bytes: number;
  /** Position of the start of the log. */
  readonly start: number;
  /** Position after the last record. */
  readonly end: number;
  /** What `Wal.open` would truncate, if anything: a torn tail, or a write in progress. */
  readonly cut?: RecoveryCut;
}

/**
 * Reads and verifies a log without locking or modifying it. Another process may be writing the log. The result is the
 * log as of one moment during the call, and may include records that are written but not yet acknowledged.
 * @throws WalError `WAL_CHANGED` (the writer removed or recycled a file; retry), `WAL_CORRUPT_RECORD`,
 * `WAL_CORRUPT_HEADER`, `WAL_MISSING_SEGMENT`, `WAL_NOT_A_LOG`, `WAL_UNSUPPORTED_VERSION`,
 * `WAL_UNSUPPORTED_COMPRESSION`, `WAL_IO_FAILED`
 */
export async function readLog(options: ReadLogOptions): Promise<LogReading> {
  checkOptions('readLog', options, ['dir', 'fs', 'encryptionKeys', 'recordBytesMax', 'from', 'onRecords']);
  const { dir, recordBytesMax = 64 * MIB, from: sinkFrom = 0, onRecords } = options;
  const fs = fileSystemOf(options);
  checkSink(onRecords);
  const scan = async (sink?: RecordSink): Promise<LogReading> => {
    const directory = await fs.stat(dir);
    if (directory === undefined) return { segments: 0, records: 0, bytes: 0, start: 0, end: 0 };
    if (directory.kind !== 'directory') {
      throw new WalError('WAL_NOT_A_LOG', `Cannot read the log: ${dir} is not a directory`, { file: dir });
    }
    const found = await inspect(fs, dir, {
      recordBytesMax,
      sink,
      sinkFrom,
      skipsEarlier: true,
      hasConcurrentWriter: true,
    });
    await checkStillThere(fs, dir, found);
    return readingOf(found);
  };
  try {
    return await scan(onRecords && guardedSink(onRecords));
  } catch (error) {
    const failure = failureOf(error);
    if (!(failure instanceof WalError)) throw failure;
    if (isMissingFile(failure)) throw changed(failure);
    if (isDamage(failure) && !(await isReproducible(failure, scan))) throw changed(failure);
    throw failure;
  }
}

/** @throws WalError `WAL_CHANGED` if the last segment may have been recycled during the read */
async function checkStillThere(fs: FileSystem, dir: string, { segments, unwritten }: Inspection): Promise<void> {
  const last = segments.at(-1);
  if (last !== undefined) {
    if ((await fs.stat(last.path)) === undefined) throw changed();
    return;
  }
  // If the writer rotates and truncates during the listing, the listing can miss both segments.
  const isEmpty = unwritten || !(await fs.readdir(dir)).some((name) => parseSegmentName(name) !== undefined);
  if (!isEmpty) throw changed();
}

function readingOf({ segments, records, bytes, cut }: Inspection): LogReading {
  const last = segments.at(-1);
  const start = segments[0]?.base ?? 0;
  const end = last ? segmentEnd(last) : 0;
  return Object.freeze({ segments: segments.length, records, bytes, start, end, ...(cut && { cut }) });
}

function isMissingFile({ cause }: WalError): boolean {
  return (cause as { code?: unknown } | undefined)?.code === 'IO_NOT_FOUND';
}

function isDamage({ code }: WalError): boolean {
  return code.startsWith('WAL_CORRUPT') || code === 'WAL_MISSING_SEGMENT' || code === 'WAL_NOT_A_LOG';
}

/** Checks whether a second pass finds the same corruption. */
async function isReproducible(damage: WalError, scan: () => Promise<unknown>): Promise<boolean> {
  try {
    await scan();
    return false;
  } catch (error) {
    const again = failureOf(error) as WalError;
    return again.code === damage.code && again.file === damage.file && again.offset === damage.offset;
  }
}

function changed(cause?: unknown): WalError {
  const message = 'The writer removed or replaced a log segment during the read. Read the log again';
  return new WalError('WAL_CHANGED', message, cause === undefined ? {} : { cause });
}

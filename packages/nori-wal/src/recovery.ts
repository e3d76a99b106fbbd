// Crash recovery.
//
// An invalid record has two possible causes. A *torn tail* is a write that a crash interrupted: it was never
// acknowledged as durable, and must be cut off. Corruption is damage to synced data: cutting there would silently lose
// acknowledged records. A checksum cannot tell the two apart, and neither can valid records that follow, because a disk
// may store unsynced blocks in any order. So the writer adds *markers*, which state how far the log was synced. For
// example, record 8 is invalid. If a later marker says that it was synced, the log is corrupt. Otherwise the log ends
// after record 7.
//
// Recovery has two phases:
//
// 1. `inspect` verifies every record of every segment without writing. It either throws or lists the repairs needed.
// 2. `repair` applies them. A log that fails inspection is therefore never modified.
//
// A segment is fully synced before the next one is created, so only the last can have a torn tail.
//
// - A segment that a later header skips was dropped by `truncateFrom`. It is ignored and removed.
// - A segment with a successor needs a valid header that matches its neighbours, and valid records up to the end given
//   in the successor's header.
// - A last segment without a header holds nothing acknowledged. It is removed.
// - An invalid record in the last segment is corruption if a later valid marker declares it synced.
// - Any other invalid record or incomplete batch there is a torn tail or preallocated space. It is truncated.
//
// Data that no marker declares synced is rewritten in place and synced before it counts as recovered. After a failed
// fdatasync the kernel marks such pages clean, so another sync alone would not write them.
import { type File, type FileSystem, keyIdInHeader, keyMissing } from 'nori-io';
import { readStored, type SizedFile } from './record-scanner.js';
import { inDirectory, type Segment, segmentPath } from './segment.js';
import {
  beginsAtCut,
  decodeHeader,
  HEADER_BYTES,
  type HeaderVerdict,
  isSpareName,
  parseSegmentName,
  type SegmentHeader,
  segmentName,
} from './segment-format.js';
import { type RecoveryCut, type ScanOptions, SegmentVerifier } from './segment-verifier.js';
import { isBusy, WalError } from './wal-error.js';

const CHUNK_BYTES = 1024 * 1024;

/** Result of {@link inspect}. */
export interface Inspection {
  /** In log order. */
  readonly segments: Segment[];
  readonly records: number;
  /** Uncompressed payload bytes of the records. */
  readonly bytes: number;
  readonly cut: RecoveryCut | undefined;
  /** Files to remove: a last segment without a header, segments dropped by `truncateFrom`, and spares. */
  readonly obsolete: readonly string[];
  /** True if the last segment file has no header. */
  readonly unwritten: boolean;
  /** Segments whose files extend past their last record. */
  readonly overlong: readonly Segment[];
  /** File offset up to which markers prove that the last segment was synced. */
  readonly syncedOffset: number;
}

/** Reads and verifies a log. @throws WalError */
export async function inspect(fs: FileSystem, dir: string, options: ScanOptions): Promise<Inspection> {
  const names = await fs.readdir(dir);
  const found = await readHeaders(fs, dir, segmentIds(names));
  const { headers, unwritten } = found;
  checkNeighbours(dir, headers);
  const segments: Segment[] = [];
  const overlong: Segment[] = [];
  const from = options.skipsEarlier ? (options.sinkFrom ?? 0) : 0;
  let records = 0;
  let bytes = 0;
  let cut: RecoveryCut | undefined;
  let syncedOffset = HEADER_BYTES;
  for (const [index, header] of headers.entries()) {
    const path = segmentPath(dir, header.id);
    const { id, base, previousEnd } = header;
    const segment = { id, path, base, previousEnd, endOffset: 0, readers: 0, leaving: false };
    segments.push(segment);
    const next = headers[index + 1];
    if (next && next.previousEnd <= from) {
      segment.endOffset = next.previousEnd - base;
      continue;
    }
    const file = await fs.open(path, 'read');
    try {
      const scan = new SegmentVerifier(file, header, options);
      if (from > base) await scan.skipTowards(from);
      if (next) await scan.whole(next.previousEnd - header.base, beginsAtCut(next));
      else await scan.tail();
      segment.endOffset = scan.endOffset;
      if (scan.hasTail) overlong.push(segment);
      records += scan.records;
      bytes += scan.bytes;
      cut = scan.cut;
      syncedOffset = scan.syncedOffset;
    } finally {
      await file.close();
    }
  }
  if (unwritten) cut ??= unwritten.bytes > 0 ? { file: unwritten.path, offset: 0, bytes: unwritten.bytes } : undefined;
  const obsolete = [...found.dropped, ...names.filter(isSpareName).map((name) => inDirectory(dir, name))];
  if (unwritten) obsolete.push(unwritten.path);
  return { segments, records, bytes, cut, obsolete, unwritten: unwritten !== undefined, overlong, syncedOffset };
}

/** Applies the repairs and makes all retained data durable. Returns whether the last segment can be appended to. */
export async function repair(
  fs: FileSystem,
  dir: string,
  found: Inspection,
): Promise<{ readonly appendable: boolean }> {
  const { segments, overlong, syncedOffset } = found;
  const last = segments.at(-1);
  for (const segment of overlong) if (segment !== last) await trim(fs, segment);
  let appendable = last !== undefined && !found.unwritten;
  if (last) {
    const clean = !overlong.includes(last) && last.endOffset === syncedOffset;
    if (!clean || last.endOffset === HEADER_BYTES) {
      await makeDurable(fs, last, last.endOffset === HEADER_BYTES ? 0 : syncedOffset);
      appendable &&= last.endOffset === HEADER_BYTES;
    }
  }
  for (const path of found.obsolete) {
    try {
      await fs.unlink(path);
    } catch (error) {
      // A spare only takes space. A segment that stayed would look like a gap once its successors are truncated.
      if (!isBusy(error) || !path.endsWith('.spare')) throw error;
    }
  }
  if (segments.length > 0 || found.obsolete.length > 0) await fs.syncDir(dir);
  return { appendable };
}

/** Truncates the last segment after its last record, then rewrites and syncs it from offset `from`. */
async function makeDurable(fs: FileSystem, segment: Segment, from: number): Promise<void> {
  const file = await fs.open(segment.path, 'write');
  try {
    if (file.sizeSync() > segment.endOffset) await file.truncate(segment.endOffset);
    await rewrite(file, from, segment.endOffset);
    await file.datasync();
  } finally {
    await file.close();
  }
}

async function trim(fs: FileSystem, segment: Segment): Promise<void> {
  const file = await fs.open(segment.path, 'write');
  await file.truncate(segment.endOffset).finally(() => file.close());
}

/** Rewrites a byte range in place, to make its pages dirty. */
async function rewrite(file: File, from: number, to: number): Promise<void> {
  if (file.encryption) return file.encryption.rewrite(from, to);
  for (let at = from; at < to; at += CHUNK_BYTES) {
    const chunk = new Uint8Array(Math.min(CHUNK_BYTES, to - at));
    await file.read(chunk, at);
    await file.write([chunk], at);
  }
}

/** Returns the segment IDs among these file names, ascending. */
export function segmentIds(names: readonly string[]): number[] {
  const ids: number[] = [];
  for (const name of names) {
    const id = parseSegmentName(name);
    if (id !== undefined) ids.push(id);
  }
  return ids.sort((a, b) => a - b);
}

interface Headers {
  /** In ID order, without dropped segments. */
  readonly headers: SegmentHeader[];
  readonly unwritten: { readonly path: string; readonly bytes: number } | undefined;
  /** Paths of segments dropped by `truncateFrom`. */
  readonly dropped: string[];
}

/** Reads headers from last to first, because each header names its predecessor. */
async function readHeaders(fs: FileSystem, dir: string, ids: readonly number[]): Promise<Headers> {
  const headers: SegmentHeader[] = [];
  const dropped: string[] = [];
  let unwritten: Headers['unwritten'];
  let expected: number | undefined;
  for (let index = ids.length - 1; index >= 0; index--) {
    const id = ids[index]!;
    const path = segmentPath(dir, id);
    if (expected !== undefined && id > expected) {
      dropped.push(path);
      continue;
    }
    if (expected !== undefined && id < expected) {
      const missing = segmentPath(dir, expected);
      throw new WalError('WAL_MISSING_SEGMENT', `The log file ${missing} is missing`, {
        file: missing,
        remedy: 'Restore it from a backup',
      });
    }
    const { verdict, sizeBytes } = await readHeader(await fs.open(path, 'read'));
    const header = checkHeader(verdict, path, id, index === ids.length - 1 && sizeBytes <= HEADER_BYTES);
    if (header) headers.unshift(header);
    else unwritten = { path, bytes: sizeBytes };
    expected = header ? header.previousId : id - 1;
  }
  return { headers, unwritten, dropped };
}

/** Returns the header, or undefined if it was never written. Only an empty last segment may lack one. */
function checkHeader(
  verdict: HeaderVerdict,
  path: string,
  id: number,
  mayBeUnwritten: boolean,
): SegmentHeader | undefined {
  if (typeof verdict === 'object') {
    if (verdict.id === id) return verdict;
    throw corruptHeader(path, 16, `its header names segment ${segmentName(verdict.id)}`);
  }
  if (verdict === 'foreign') {
    const message = `The file ${path} was not written by nori-wal. Move it out of the log directory`;
    throw new WalError('WAL_NOT_A_LOG', message, { file: path, offset: 0 });
  }
  // Records are written only after the header is durable, so a longer file once had a valid header.
  if (verdict === 'damaged' || !mayBeUnwritten) throw corruptHeader(path, 0, 'its header is damaged');
  return undefined;
}

/** A segment's decoded header and its file size. */
export interface ReadableHeader {
  readonly verdict: HeaderVerdict;
  readonly sizeBytes: number;
}

/** Reads the header of a segment, and closes its file. @throws WalError `WAL_UNSUPPORTED_VERSION` */
export async function readHeader(file: SizedFile): Promise<ReadableHeader> {
  try {
    const bytes = new Uint8Array(HEADER_BYTES);
    const read = await readStored(file, bytes, 0);
    if (file.encryption && bytes.some((byte) => byte !== 0)) await file.read(bytes, 0);
    const keyId = keyIdInHeader(bytes.subarray(0, read), file.path);
    if (keyId !== undefined) throw keyMissing(keyId, file.path);
    return { verdict: decodeHeader(bytes.subarray(0, read), file.path), sizeBytes: file.sizeSync() };
  } finally {
    await file.close();
  }
}

function checkNeighbours(dir: string, headers: readonly SegmentHeader[]): void {
  for (let index = 1; index < headers.length; index++) {
    const { id, previousEnd } = headers[index]!;
    const before = headers[index - 1]!;
    if (previousEnd < before.base + HEADER_BYTES) {
      throw corruptHeader(segmentPath(dir, id), 24, 'it does not continue the segment before it');
    }
  }
}

function corruptHeader(file: string, offset: number, what: string): WalError {
  const diagnosis = `The log file ${file} is damaged at offset ${offset}: ${what}`;
  return new WalError('WAL_CORRUPT_HEADER', diagnosis, { file, offset, remedy: 'Restore it from a backup' });
}

// Resolves the position passed to `truncateFrom` to a segment and a file offset.
import type { FileSystem } from 'nori-io';
import { segmentSalt } from './record-format.js';
import { RecordScanner } from './record-scanner.js';
import { type Segment, segmentEnd } from './segment.js';
import { HEADER_BYTES } from './segment-format.js';
import { asWalError, invalidPosition, truncated } from './wal-error.js';

const CHUNK_BYTES = 64 * 1024;

/** Where the log's tail is cut off: the segment's index in the segment list, and an offset in its file. */
export interface TruncationPoint {
  readonly index: number;
  readonly offset: number;
}

/**
 * Finds the point at which to drop everything from `position` on, or undefined if there is nothing to drop. A position
 * before the start of the log means the start.
 * @throws WalError `WAL_INVALID_POSITION`, `WAL_TRUNCATED`
 */
export async function findTruncationPoint(
  fs: FileSystem,
  segments: readonly Segment[],
  position: number,
  recordBytesMax: number,
): Promise<TruncationPoint | undefined> {
  const last = segments.at(-1);
  const end = last ? segmentEnd(last) : 0;
  if (!(position >= 0 && position <= end)) throw invalidPosition(position, `the log ends at ${end}`);
  const index = Math.max(
    0,
    segments.findLastIndex(({ base }) => base <= position),
  );
  const segment = segments[index];
  // A record's number, taken for its position, would otherwise drop the whole log.
  if ([position, position - (segment?.base ?? 0)].some((at) => at > 0 && at < HEADER_BYTES))
    throw invalidPosition(position, 'no record starts there. Pass a position that an append or a read has returned');
  if (!segment || (segment === last && position <= end && isEmptyAfter(segment, position))) return undefined;
  const offset = Math.max(position - segment.base, HEADER_BYTES);
  if (offset > segment.endOffset) throw truncated(position);
  if (offset > HEADER_BYTES && offset < segment.endOffset) {
    await checkRecord(fs, segment, offset, recordBytesMax).catch((error) => {
      throw asWalError(error);
    });
  }
  return { index, offset };
}

const isEmptyAfter = ({ base, endOffset }: Segment, position: number): boolean =>
  Math.max(position - base, HEADER_BYTES) >= endOffset;

/** Throws unless a valid record starts at `offset`. */
async function checkRecord(fs: FileSystem, segment: Segment, offset: number, recordBytesMax: number): Promise<void> {
  const { base, endOffset } = segment;
  const file = await fs.open(segment.path, 'read');
  try {
    const scanner = new RecordScanner({
      file,
      salt: segmentSalt(segment.id),
      base,
      from: offset,
      to: endOffset,
      chunkBytes: CHUNK_BYTES,
      keepPayloads: false,
      recordBytesMax,
    });
    let step = scanner.step();
    for (; step === 'more'; step = scanner.step()) await scanner.fill();
    if (step === 'bad') throw invalidPosition(base + offset, `no valid record starts there (${scanner.problem})`);
  } finally {
    await file.close();
  }
}

import type { File } from 'nori-io';
import { segmentName } from './segment-format.js';

/** In-memory state of a segment. `endOffset` grows while it is the last one, and shrinks on tail truncation. */
export interface Segment {
  readonly id: number;
  readonly path: string;
  /** Position of the file's first byte. */
  readonly base: number;
  /** Position at which the previous segment ended. Less than `base` after a tail truncation. */
  readonly previousEnd: number;
  /** File offset after the last record. */
  endOffset: number;
  /** Number of readers that have the file open. The file is recycled only if there are none. */
  readers: number;
  /** True once removal of the file has started. */
  leaving: boolean;
  /** True while the file awaits its copy under the current encryption key. */
  hasOldKey?: boolean;
  /** Handle for `readSync`, opened on first use. */
  reading?: File | undefined;
  /** The sequence number of the last read through that handle. */
  lastRead?: number;
}

/** Path of a segment in a log's directory. */
export function segmentPath(dir: string, id: number): string {
  return inDirectory(dir, segmentName(id));
}

/** Path of a name in a log's directory. */
export function inDirectory(dir: string, name: string): string {
  return dir.endsWith('/') ? `${dir}${name}` : `${dir}/${name}`;
}

/** Closes the `readSync` handle, before the file is removed or the log is closed. */
export function closeReadHandle(segment: Segment): void {
  const { reading } = segment;
  segment.reading = undefined;
  reading?.closeSync();
}

/** Position after the last record of a segment. */
export function segmentEnd(segment: Segment): number {
  return segment.base + segment.endOffset;
}

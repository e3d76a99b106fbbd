// Where the history of a split group ends and those of the new groups begin (docs/rules.md, 23).
import type { ByteReader } from '../codec/byte-reader.js';
import type { ByteWriter } from '../codec/byte-writer.js';
import type { TimedPosition } from '../kv/timed-position.js';
import type { Version } from '../kv/version.js';

/** Two positions between which no key changes. */
export interface SplitBoundary {
  /** The last entry that the old group has applied. */
  readonly end: Version;
  /** The initial position of every new group. */
  readonly start: Version;
  /** The groups' time at both. */
  readonly timeMs: number;
}

/** The time must match too, because a rollback repeats terms and indexes. */
export const isAtEnd = ({ end, timeMs }: SplitBoundary, position: TimedPosition): boolean =>
  position.term === end.term && position.index === end.index && position.timeMs === timeMs;

/** It is optional, so it must be the last field. */
export const writeBoundary = (boundary: SplitBoundary | undefined, to: ByteWriter): void => {
  if (boundary === undefined) return;
  const { end, start, timeMs } = boundary;
  for (const number of [end.term, end.index, start.term, start.index, timeMs]) to.varint(number);
};

/** @throws RangeError if the bytes are malformed */
export const readBoundary = (from: ByteReader): { readonly boundary?: SplitBoundary } => {
  if (from.remaining === 0) return {};
  const position = (): Version => ({ term: from.varint(), index: from.varint() });
  return { boundary: { end: position(), start: position(), timeMs: from.varint() } };
};

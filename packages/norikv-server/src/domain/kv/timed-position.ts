// What identifies a history. Term and index identify an entry only while no quorum forgets its log: after a rollback to
// copied data directories, a group reaches the same positions again with other entries. Those have other timestamps.
import { ByteReader } from '../codec/byte-reader.js';
import type { Version } from './version.js';

export interface TimedPosition extends Version {
  /**
   * The group's time at this position: the latest timestamp up to here. It is the same on all replicas, is part of
   * every snapshot, and carries over Raft's own entries. Undefined if the position comes from an older release.
   */
  readonly timeMs?: number | undefined;
}

/** What is known of a group's time at some position. Both ends are included. */
export interface TimeRange {
  readonly minMs: number;
  readonly maxMs: number;
}

export const ANY_TIME: TimeRange = { minMs: 0, maxMs: Number.MAX_SAFE_INTEGER };

export const exactly = (timeMs: number): TimeRange => ({ minMs: timeMs, maxMs: timeMs });

export const exactTimeOf = ({ minMs, maxMs }: TimeRange): number | undefined => (minMs === maxMs ? minMs : undefined);

/** Whether two ranges for one position must be from different histories. */
export const areDisjoint = (a: TimeRange, b: TimeRange): boolean => a.maxMs < b.minMs || b.maxMs < a.minMs;

/** Copies only the position, so that it keeps no entry alive. */
export const positionOf = ({ term, index, timeMs }: TimedPosition): TimedPosition => ({ term, index, timeMs });

/** The timestamp of an entry (docs/formats/log-entry.md), or 0 for one of Raft's own. @throws RangeError */
export const timestampOf = (data: Uint8Array): number => (data.length === 0 ? 0 : new ByteReader(data).varint());

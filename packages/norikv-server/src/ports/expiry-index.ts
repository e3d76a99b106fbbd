// The index by expiry time that each replica keeps of its keys (docs/rules.md, 16).
import type { GroupId } from '../domain/cluster/groups.js';

/** A key that was written with this expiry. It may have changed since. Entries sort by expiry, then by key. */
export interface IndexEntry {
  readonly expiresAtMs: number;
  readonly key: Uint8Array;
}

export interface IndexPage {
  readonly entries: readonly IndexEntry[];
  /** The page has all entries before this position. Its time is infinite at the end of a complete index. */
  readonly next: IndexEntry;
}

const NO_KEY = new Uint8Array(0);

/** The position before all entries of a time. */
export const startOf = (expiresAtMs: number): IndexEntry => ({ expiresAtMs, key: NO_KEY });

export interface ExpiryIndex {
  /**
   * Indexes the group's staged puts from now on, and reports each that has an expiry. That ends when a snapshot
   * replaces the group, or when it is dropped.
   */
  open(group: GroupId, onIndexed: (key: Uint8Array, expiresAtMs: number) => void): void;
  /** The index lacks no key that expires up to this time. It is infinite unless the index needs a build. */
  completeToMs(group: GroupId): number;
  /**
   * Reads up to `limit` entries from a position up to a time, both inclusive, as they are at the moment of the call.
   * @throws NodeError
   */
  read(group: GroupId, from: IndexEntry, toMs: number, limit: number): Promise<IndexPage>;
  /** Completes the index from the group's keys that expire after `horizonMs`, in time slices. @throws NodeError */
  build(group: GroupId, horizonMs: number, signal: AbortSignal): Promise<void>;
  /** Deletes the entries up to the horizon, if there are enough of them. */
  trim(group: GroupId, horizonMs: number): Promise<void>;
  /** Deletes the entries after a time if they have outgrown the group's keys. The index takes no such entry until a build. */
  shrink(group: GroupId, afterMs: number): void;
  /** Whether the group has grown so much since a shrink that its build should not wait. As of the last `shrink` call. */
  isOutgrown(group: GroupId): boolean;
}

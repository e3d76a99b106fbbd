// The interface to corruption in a node's tables: what has been found, and the scrub that looks for more.
import type { GroupId } from '../domain/cluster/groups.js';
import type { KeySpan } from './salvage.js';

/** An unreadable part of a table. */
export interface TableDamage {
  readonly file: string;
  /** What is wrong with the file, and at which offset. */
  readonly reason: string;
  /** The local groups that may have keys in that part and have not been replaced since. Ascending, not empty. */
  readonly groups: readonly GroupId[];
}

/** Awaited after each read of a scrub, with its size and the share of the pass that is done. */
export type ScrubPace = (bytes: number, progress: number) => Promise<void>;

/**
 * Reads, compactions, exports, the scrub and the start of the node all record the corruption that they find. No
 * result depends on that record: the table stays in the tree, so every read that depends on the unreadable part fails
 * and none returns an older value. Once all its groups are replaced or dropped, compaction removes the table.
 */
export interface StorageIntegrity {
  /** The known corruption. It is recorded before the read that found it fails. */
  damage(): readonly TableDamage[];
  /** The keys of a group that the known corruption spans. The spans are in no order, and may overlap. */
  unreadable(group: GroupId): readonly KeySpan[];
  /**
   * Calls `listener` after each change of {@link StorageIntegrity.damage}, and possibly without one. It may run inside
   * a read that is about to fail, so it must not read or write keys synchronously.
   */
  onChange(listener: () => void): void;
  /**
   * Verifies the checksums of all current tables once, reading from the files.
   * @param start where in the list of tables the pass starts, from 0 to below 1
   * @throws the signal's reason, if it is aborted
   */
  scrub(pace: ScrubPace, signal: AbortSignal, start?: number): Promise<void>;
  /** Verifies the tables with these file names at full speed, as far as they exist. */
  verify(files: readonly string[]): Promise<void>;
}

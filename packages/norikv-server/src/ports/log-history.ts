// Read access to the entries that the local replicas' Raft logs retain, whether or not they are applied.
import type { GroupId } from '../domain/cluster/groups.js';
import type { LogEntry, LogPosition } from './backup.js';

/** Keeps a log from being truncated. The limits on retained log and a full disk override it. */
export interface LogPin {
  /** False once it is released, the replica has stopped, or a Raft snapshot has begun to replace the replica. */
  readonly isActive: boolean;
  /** Retains only the entries from `index` on. */
  advance(index: number): void;
  release(): void;
}

export interface LogHistory {
  /** The last entry of the local replica's log, stored or not. Undefined: no replica is running. */
  lastPosition(group: GroupId): LogPosition | undefined;
  /**
   * Resolves when every proposal that the log has been given for these groups is covered by `lastPosition`, or will
   * never be appended. It does not wait for the disk.
   */
  whenAppended(groups: readonly GroupId[]): Promise<void>;
  /** Undefined: no replica is running. */
  commitIndex(group: GroupId): number | undefined;
  /**
   * Keeps this node from committing entries as the leader of these groups, until the returned function is called.
   * @param onDelay called for each group when its first entry has to wait
   */
  holdCommits(groups: readonly GroupId[], onDelay: () => void): () => void;
  /** The term of an entry. Also known for the entry before the first retained one. Undefined for any other index. */
  termAt(group: GroupId, index: number): number | undefined;
  /**
   * Retains the entries from `index` on. Undefined: no replica is running.
   * @param options a reserved pin has the higher limits of a moving replica
   */
  pin(group: GroupId, index: number, options?: { readonly isReserved: boolean }): LogPin | undefined;
  /**
   * The entries from `fromIndex` to `toIndex`, both included: about `bytesMax` of data, but at least one entry.
   * Fewer if the log ends or changes meanwhile. Undefined: the log does not have the entry at `fromIndex`.
   * @throws NodeError
   */
  read(group: GroupId, fromIndex: number, toIndex: number, bytesMax: number): Promise<readonly LogEntry[] | undefined>;
}

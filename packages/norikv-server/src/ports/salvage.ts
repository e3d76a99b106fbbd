// What a member offers to `norikv export --salvage`: the keys of its own replicas, also of damaged ones.
import type { GroupId } from '../domain/cluster/groups.js';
import type { Version } from '../domain/kv/version.js';

/** The keys from `start` up to `end`, which is excluded. */
export interface KeySpan {
  /** Empty: from the first key. */
  readonly start: Uint8Array;
  /** Undefined: through the last key. */
  readonly end: Uint8Array | undefined;
}

export interface ReplicaRead extends KeySpan {
  readonly group: GroupId;
  /** The number of groups that the caller knows. After a split, group 1 has only some of its former keys. */
  readonly groupCount: number;
  readonly bytesMax: number;
}

export interface ReplicaRow {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly version: Version;
  /** Unix time. 0: never. */
  readonly expiresAtMs: number;
}

/** The first part of the requested span. */
export interface ReplicaPage {
  readonly kind: 'page';
  /** No row is older than the replica's state at this position. */
  readonly applied: Version;
  /** Ascending, without expired keys. */
  readonly rows: readonly ReplicaRow[];
  /** Where the page ends, as in {@link KeySpan}. */
  readonly end: Uint8Array | undefined;
  /** An unreadable part of a table spans the whole page, so keys may be missing. The rows are still right. */
  readonly isDamaged: boolean;
  /** The page's keys that a prepared transaction writes, each with the index of its prepare. */
  readonly prepared: readonly { readonly key: Uint8Array; readonly index: number }[];
}

/**
 * - `unused`: the member has never stored an entry of the group.
 * - `no-state`: its replica is new, emptied, being replaced or gone.
 * - `diverged`: a check has found that it differs from the others.
 */
export type ReplicaReadResult = ReplicaPage | { readonly kind: 'unused' | 'no-state' | 'diverged' };

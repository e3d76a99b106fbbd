// The cluster's users, as access control reads them and as admins manage them.
import type { User, UserCommand } from '../domain/users/user.js';
import type { UserTable } from '../domain/users/user-table.js';

/** This node's copy of the users. Every member has one, and loads it from its disk when it starts. */
export interface UserDirectory {
  /** Immutable, and replaced by each change. Empty until the node has loaded its meta state. */
  readonly table: UserTable;
  /**
   * Whether a `refresh` has succeeded since this node started. Until then `table` may still have a token that was
   * dropped while the node was down. Later changes normally arrive within a heartbeat, but not during a partition.
   */
  readonly isCaughtUp: boolean;
  /** Calls `listener` after `table` was replaced. Returns the function that unsubscribes. */
  onChange(listener: () => void): () => void;
  /**
   * Resolves with true once `table` has every change that was acknowledged before the call. Resolves with false after
   * at most 3 s if the node cannot confirm that: it is starting, far behind, or cut off from the meta group's quorum.
   * Never rejects. Concurrent callers share one request to the leader, and a node sends at most ten a second, so it is
   * safe to call for every unknown token.
   */
  refresh(): Promise<boolean>;
}

/** A user without the hashes of its tokens. */
export interface UserSummary extends Omit<User, 'tokens'> {
  readonly tokens: readonly { readonly id: string; readonly createdMs: number }[];
}

export interface UserListing {
  readonly revision: number;
  /** Sorted by name. */
  readonly users: readonly UserSummary[];
}

/** The operations of `norikv.v1.Users`. They check no permissions. All fail with a `NodeError`. */
export interface UserAdmin {
  /** Includes every change that was acknowledged before the call. */
  list(): Promise<UserListing>;
  /** Commits a change and returns its revision. A token whose `createdMs` is 0 gets the current time. */
  change(command: UserCommand): Promise<number>;
  /** Waits a few seconds for all members to store `revision`. Returns the IDs of those that did not confirm it. */
  awaitRevision(revision: number): Promise<readonly string[]>;
}

/** Both exist from the moment the node listens. */
export interface NodeUsers {
  readonly directory: UserDirectory;
  readonly admin: UserAdmin;
}

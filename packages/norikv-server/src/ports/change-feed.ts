// A watch as the transports see it (docs/watch.md). The fields are those of the protocol's messages.
import type { Holder } from '../domain/holders.js';
import type { NodeError } from '../domain/node-error.js';
import type { Change } from '../domain/watch/change.js';

export interface WatchQuery {
  readonly keys: readonly Uint8Array[];
  readonly prefixes: readonly Uint8Array[];
  readonly initial: boolean;
  /** Empty: none. */
  readonly cursor: string;
  /** 0 selects the default. */
  readonly progressIntervalMs: number;
  /** An expiry has the kind `expire`, instead of `delete`. */
  readonly expiries?: boolean;
  /** No group waits for another, so transactions may arrive in parts. */
  readonly partial?: boolean;
  readonly holder?: Holder;
}

export interface ChangeBatch {
  /** The changes fit into one response. The bytes must not be modified. */
  readonly changes: readonly Change[];
  /** Empty until the initial state is complete. */
  readonly cursor: string;
  readonly synced: boolean;
  readonly reset: boolean;
  readonly unreachableGroups: number;
  /** Confirms the query's `expiries`, without which the Java SDK of 0.8.0 would skip them. */
  readonly expiries?: boolean;
  /** This node cannot reach a majority of the nodes. */
  readonly noQuorum?: boolean;
  /** Continues the initial state, if it is passed as a cursor. Only a batch without a cursor has it. */
  readonly resume?: string;
  /** Transactions arrive whole. */
  readonly whole?: boolean;
}

/** The feed reads only as fast as its consumer calls `next`, so a transport calls it when its output has drained. */
export interface ChangeFeed {
  /**
   * Resolves with the next changes, or without any after the progress interval. Only one call may be pending.
   * @throws NodeError why the feed has ended
   */
  next(): Promise<ChangeBatch>;
  /** Ends the feed and releases its resources. Idempotent. @param reason for `next`. Default: `CANCELLED` */
  close(reason?: NodeError): void;
}

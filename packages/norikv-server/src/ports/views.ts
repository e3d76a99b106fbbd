// The two kinds of views, to which core/service/view-dispatcher.ts hands requests. By then the grants, the feature
// level, the envelope and the combination of fields are checked. Every method rejects with a `NodeError`. Any node
// serves a read, so only `commit` may fail with `NOT_LEADER`.

import type { GroupId } from '../domain/cluster/groups.js';
import type { TxnResult, TxnSuccess } from '../domain/kv/txn.js';
import type { OpenTransactionView } from '../domain/kv/txn-message.js';
import type { View } from '../domain/kv/view.js';
import type { ReadConsistency, ScanPage, ScanQuery, TxnRequest } from './kv.js';
import type { LastWriteCursor } from './storage-changes.js';

/** Looks for changes since a baseline among the keys that a page's own cursor passes. */
export interface ChangeWitness {
  /** The cursor must show the deletes after this sequence number. */
  readonly seq: number;
  /** The cursor must show the keys that expire after this time. */
  timeMsOf(group: GroupId): number;
  /** To be called at each entry of the cursor. */
  see(group: GroupId, cursor: LastWriteCursor): void;
}

interface ViewReader {
  /** Gets `request.txn.reads`, which may be empty. The transaction has no checks or writes. */
  read(view: View, request: TxnRequest): Promise<TxnSuccess>;
  /** Reads a page. The query has no `view`, and the dispatcher adds `covered` to the page. */
  scan(view: View, query: ScanQuery): Promise<ScanPage>;
}

export interface SnapshotOptions {
  /** The snapshot serves one scan, and may be ended early to make room for another. */
  readonly implicit?: boolean | undefined;
  /** The snapshot has only these keys. Default: all. */
  readonly prefix?: Uint8Array | undefined;
  /** The snapshot is *partial*: it need serve only the keys of these groups. A read that it cannot serve is `COMPACTED`. */
  readonly groups?: readonly GroupId[] | undefined;
  /** With `groups`: it should also have every other group that has a leader. */
  readonly wantsAll?: boolean | undefined;
  /** With `lease`, the leaders may skip their read barriers. */
  readonly consistency?: ReadConsistency | undefined;
}

/** Reads at one instant. Each read renews the snapshot, even one without keys. */
export interface SnapshotViews extends ViewReader {
  /**
   * @param user see {@link View.user}
   * @returns the {@link View.state} of a new view
   */
  open(user: string, deadlineMs: number, options: SnapshotOptions): Promise<Uint8Array>;
  /** Runs a transaction without writes in the snapshot. */
  evaluate(view: View, request: TxnRequest): Promise<TxnResult>;
  /** Idempotent. */
  close(view: View, deadlineMs: number): Promise<void>;
}

/** Reads of current data, which fail with `CONFLICT` if it has changed since the view was opened. */
export interface TransactionViews extends ViewReader {
  /** Opens a view and gets the reads, if any, in it. The result's `view` is the {@link View.state}. */
  openAndRead(open: OpenTransactionView, request: TxnRequest): Promise<TxnSuccess & { readonly view: Uint8Array }>;
  /**
   * Runs a transaction without writes on keys of any groups. Undefined: the keys keep changing, so the caller should use
   * a snapshot.
   * @param waitsForLocks whether to wait until the deadline for a locked key, instead of a few round trips
   */
  readUnchanged(request: TxnRequest, waitsForLocks: boolean): Promise<TxnResult | undefined>;
  /**
   * Returns the page that `read` takes from this member's replicas of all groups, if its range has not changed there
   * since this call. While most pages do change, it seldom calls `read`.
   */
  pageIfUnchanged(
    query: ScanQuery,
    read: (witness: ChangeWitness) => Promise<ScanPage | undefined>,
  ): Promise<ScanPage | undefined>;
  /**
   * Runs a transaction that has at least one check or write, and no reads. After `NOT_LEADER` it is forwarded
   * to the leader of its home.
   */
  commit(view: View, request: TxnRequest): Promise<TxnResult>;
}

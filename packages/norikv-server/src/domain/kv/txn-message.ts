// The protocol's `TxnRequest` carries more than transactions. Opening, reading and closing a view were added to it as
// optional fields, so that they fit into the released frames. This file has that message, and what it can mean.
import type { DeleteRangeFields } from 'norikv-protocol';
import type { PooledCaller, Txn } from './txn.js';
import type { ViewKind } from './view.js';

/**
 * A `TxnRequest` as a transport has received it, with the fields of kv.proto in any combination. Access control and
 * forwarding pass it on as it is. `KvService` then runs it as a plain {@link Txn}, or has it decoded into a
 * {@link ViewOperation}, so nothing behind that service sees these fields. None of them enters the log.
 */
export interface TxnMessage extends Txn {
  /** An encoded view (view.ts). */
  readonly view?: Uint8Array | undefined;
  readonly openView?: ViewKind | undefined;
  readonly closeView?: boolean | undefined;
  readonly scanPrefix?: Uint8Array | undefined;
  readonly implicit?: boolean | undefined;
  readonly run?: number | undefined;
  readonly contended?: Uint8Array | undefined;
  readonly hasWritten?: boolean | undefined;
  readonly snapshotPrefix?: Uint8Array | undefined;
  readonly getMany?: 'keep' | 'last' | undefined;
  readonly deleteRange?: DeleteRangeFields | undefined;
  /** Not a field of the protocol: the transport adds it to `openView`. */
  readonly pool?: PooledCaller | undefined;
}

/** Opens a snapshot, and gets the request's reads in it. */
export interface OpenSnapshot {
  readonly kind: 'openSnapshot';
  /** The snapshot has only these keys. Undefined: all. */
  readonly prefix: Uint8Array | undefined;
  /** It serves one scan, and may be ended early to make room for another. */
  readonly implicit: boolean | undefined;
}

/** Opens the view for one run of a callback transaction, and gets the reads in it. */
export interface OpenTransactionView {
  readonly kind: 'openTransactionView';
  readonly reads: readonly Uint8Array[];
  /** If the run begins with a scan instead: its prefix, or else its start. */
  readonly scanPrefix: Uint8Array | undefined;
  /** Which run of the function it is, from 1. Undefined or 0: the client does not count them. */
  readonly run: number | undefined;
  /** The key or prefix on which the previous run has conflicted. In a first run: that of another, recent call. */
  readonly contended: Uint8Array | undefined;
  /** An earlier run has made a write. */
  readonly hasWritten: boolean | undefined;
  readonly pool: PooledCaller | undefined;
}

/** Gets the request's reads in a view of either kind. Without reads, it only renews a snapshot. */
export interface ReadView {
  readonly kind: 'read';
  readonly view: Uint8Array;
}

/** Runs the request's checks and writes, provided that its `unchanged` ranges have not changed in the view. */
export interface CommitView {
  readonly kind: 'commit';
  readonly view: Uint8Array;
}

export interface CloseView {
  readonly kind: 'close';
  readonly view: Uint8Array;
}

/** What a message that {@link usesView | uses a view} asks for. See core/requests/view-operation.ts. */
export type ViewOperation = OpenSnapshot | OpenTransactionView | ReadView | CommitView | CloseView;

/** False for a plain transaction. */
export const usesView = ({ view, unchanged, openView, closeView }: TxnMessage): boolean =>
  view !== undefined || unchanged !== undefined || openView !== undefined || closeView === true;

/** Whether a message may need a snapshot that its caller has not asked for. The node turns it into further messages. */
export const isComposite = ({ getMany, deleteRange }: TxnMessage): boolean =>
  getMany !== undefined || deleteRange !== undefined;

/** Whether the receiving node serves a message itself: a composite one, or one that only opens, reads or closes a view. */
export const isNeverForwarded = (message: TxnMessage): boolean =>
  isComposite(message) || (usesView(message) && message.checks.length + message.writes.length === 0);

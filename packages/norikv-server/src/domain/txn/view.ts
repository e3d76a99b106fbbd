// The view in which a callback transaction reads (docs/rules.md, 21).
import type { MemberId } from '../cluster/hosts.js';

/** A moment in the applied state of one member. Only the process that has issued it can interpret it. */
export interface Baseline {
  readonly member: MemberId;
  /** Names the anchor that keeps later changes detectable. */
  readonly anchor: number;
  /** The storage's last sequence number. */
  readonly seq: number;
  /** Counts the baselines of the process. */
  readonly serial: number;
}

/** A transaction's place among its rivals, on the member that has opened its view. */
export interface Turn {
  /** A hash of the key or prefix by which it is paced. */
  readonly queue: number;
  /** The length of that prefix. 0: it is a key. */
  readonly prefixBytes: number;
  /** Its slot in that queue. 0: it has none. */
  readonly permit: number;
  /** On that member's monotonic clock. */
  readonly openedMs: number;
  /** It may have rivals with slots in other queues, so its commit first gives way to them. */
  readonly givesWay: boolean;
}

/**
 * All but `conflict` are commits. A `write` has written the key of its queue, or a key with that prefix. A `bystander`
 * has written nothing that transactions compete for.
 */
export type TurnEnd = 'conflict' | 'commit' | 'write' | 'bystander';

export type TurnReport = Pick<Turn, 'queue' | 'permit' | 'openedMs'>;

export interface TxnView {
  /** Of the member that has opened the view, and then of other leaders. */
  readonly baselines: readonly Baseline[];
  /** Only a *partial* view has one. It has the baselines for its first read, and the members keep any further ones. */
  readonly id?: Uint8Array;
  readonly turn: Turn;
}

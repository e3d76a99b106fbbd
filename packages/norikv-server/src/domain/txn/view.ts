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

export interface TxnView {
  /** Of the member that has opened the view, and then of the others that led groups. */
  readonly baselines: readonly Baseline[];
  /** A hash of the transaction's first key or prefix, by which its rivals are paced. */
  readonly queue: number;
  /** Its slot in that queue. 0: it has none. */
  readonly permit: number;
}

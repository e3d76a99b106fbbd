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

/** How one run of a transaction has passed admission control (core/views/admission-control.ts). */
export interface Admission {
  /** The name of its contention queue: a hash of a key or prefix. */
  readonly queue: number;
  /** The length of that prefix. 0: it is a key. */
  readonly prefixBytes: number;
  /** The member that has the queue. */
  readonly owner: MemberId;
  /** 0: the run has none. */
  readonly permit: number;
  /** When the view was opened, on the opener's wall clock. Release 0.4.0 uses its monotonic clock. */
  readonly openedMs: number;
  /** The client names the key of a conflict in its rerun. Other clients queue by their first read. */
  readonly namesConflicts: boolean;
  /** Only beside release 0.4.0, which announces no queues: the commit must first give way on the opener. */
  readonly givesWay: boolean;
}

/**
 * How a run has ended, for one queue.
 *
 *  - `conflict`: it must run again.
 *  - `overtaken`: the same, and the reporting member has seen another transaction write the queue's key during the run.
 *  - `write`: it has committed a write of the queue's key, or of a key with its prefix.
 *  - `commit`: it has committed a write of another contended key, or into a range that it has read.
 *  - `unrelated`: it has committed, and written nothing that transactions compete for.
 */
export type RunEnd = 'conflict' | 'overtaken' | 'write' | 'commit' | 'unrelated';

export type RunReport = Pick<Admission, 'queue' | 'permit' | 'openedMs'>;

export interface QueueStatus {
  readonly name: number;
  /** Whether the queue limits how many transactions run at once. Otherwise it only counts conflicts and commits. */
  readonly isLimiting: boolean;
}

export interface TxnView {
  /** Of the member that has opened the view, and then of other leaders. */
  readonly baselines: readonly Baseline[];
  /** Only a *partial* view has one. It has the baselines for its first read, and the members keep any further ones. */
  readonly id?: Uint8Array;
  readonly admission: Admission;
}

import { mustAscend, mustHold } from 'nori-observe/invariants';
import { RaftError } from '../errors.js';
import type { ProgressState, ProgressStatus } from '../types.js';

/** Limits of the appends in flight to one replica. */
export interface InflightLimits {
  readonly appendsMax: number;
  /** A soft limit: the append that crosses it is still sent. */
  readonly bytesMax: number;
}

/** A live, read-only view of a replica's progress. */
export type FollowerProgress = Readonly<
  Pick<
    Progress,
    'id' | 'match' | 'next' | 'state' | 'learner' | 'recentActive' | 'wasActive' | 'inflightBytes' | 'ackedRound'
  >
>;

/** Whether the leader has heard from a replica within the last one to two election timeouts. */
export function isResponding({ recentActive, wasActive }: FollowerProgress): boolean {
  return recentActive || wasActive;
}

// Initial size of the ring, and the most that an empty ring keeps. Powers of two.
const RING_SLOTS_MIN = 4;
const RING_SLOTS_KEPT_MAX = 32;

/**
 * The leader's view of one replica, and the flow control towards it.
 *
 *                 rejected, unreachable                 log compacted below `next`
 *      replicate ------------------------> probe ----------------------------------> snapshot
 *          ^                                | ^                                         |
 *          |        acknowledged            | |      snapshot reported as sent or lost  |
 *          +--------------------------------+ +-----------------------------------------+
 *          ^                 an acknowledgement at or beyond the log's start            |
 *          +----------------------------------------------------------------------------+
 *
 * - probe: one small append, then a pause until it or a heartbeat is acknowledged.
 * - replicate: appends are pipelined, up to a window of messages and bytes.
 * - snapshot: nothing is sent until the snapshot has arrived.
 *
 * Invariant: 0 <= match < next. The entries between the two are in flight.
 */
export class Progress {
  readonly id: number;
  /** The replica's log is known to match up to here. */
  match: number;
  /** The next entry to send. */
  next: number;
  /** The greatest commit index sent. It is lowered when that message may have been lost. */
  sentCommit = 0;
  state: ProgressState = 'probe';
  /** Index of the snapshot in flight in state `snapshot`; otherwise 0. */
  pendingSnapshot = 0;
  /** Whether the replica has responded since the last quorum check. */
  recentActive = false;
  /** Whether it responded between the last two checks. */
  wasActive = false;
  /** A probe is in flight or the window is full. A heartbeat response clears this. */
  paused = false;
  learner: boolean;
  /** The latest heartbeat round that the replica acknowledged. */
  ackedRound = 0;
  /** `match` at the time of its last heartbeat response. */
  matchAtHeartbeat = 0;
  readonly #limits: InflightLimits;
  // The window: a ring of (last index, bytes) pairs, allocated by the first append in state `replicate`.
  #ring: number[] | undefined = undefined;
  #start = 0;
  #count = 0;
  #bytes = 0;

  constructor(id: number, match: number, next: number, learner: boolean, limits: InflightLimits) {
    this.id = id;
    this.match = match;
    this.next = next;
    this.learner = learner;
    this.#limits = limits;
  }

  /** Resets for a new term. */
  reset(match: number, next: number): void {
    this.#become('probe');
    this.match = match;
    this.next = next;
    this.sentCommit = 0;
    this.recentActive = false;
    this.wasActive = false;
    this.ackedRound = 0;
    this.matchAtHeartbeat = 0;
  }

  /** Probes for the last matching index, starting after `match` or after the pending snapshot. */
  becomeProbe(): void {
    const after = Math.max(this.match, this.state === 'snapshot' ? this.pendingSnapshot : 0);
    this.#become('probe');
    this.next = after + 1;
    this.sentCommit = Math.min(this.sentCommit, after);
  }

  /** Starts pipelining from `match`. */
  becomeReplicate(): void {
    this.#become('replicate');
    this.next = this.match + 1;
  }

  /** A snapshot at `index` is being sent. */
  becomeSnapshot(index: number): void {
    this.#become('snapshot');
    this.pendingSnapshot = index;
    this.next = index + 1;
    this.sentCommit = index;
  }

  #become(state: ProgressState): void {
    this.paused = false;
    this.pendingSnapshot = 0;
    this.state = state;
    this.#ring = undefined;
    this.#start = 0;
    this.#count = 0;
    this.#bytes = 0;
  }

  /** Records an append of `count` entries from `next` on, with `bytes` of data. */
  sentEntries(count: number, bytes: number): void {
    globalThis.NORI_CHECKS && mustAscend('match < next', this.match + 1, this.next);
    if (this.state === 'replicate') {
      if (count > 0) {
        this.next += count;
        this.#addInflight(this.next - 1, bytes);
      }
      // An append that fills the window, or an empty one sent while it is full, acts as a probe.
      this.paused = this.inflightFull;
    } else if (this.state === 'probe') {
      if (count > 0) this.paused = true;
    } else {
      throw new RaftError('RAFT_MISUSE', `No append may be sent to replica ${this.id}, which awaits a snapshot.`);
    }
  }

  /** Whether sending commit index `index` could advance the replica's. */
  canBumpCommit(index: number): boolean {
    return index > this.sentCommit && this.sentCommit < this.next - 1;
  }

  /** Records an acknowledgement up to `index`. Returns false if it is stale. */
  maybeUpdate(index: number): boolean {
    if (index <= this.match) return false;
    this.match = index;
    if (this.next <= index) this.next = index + 1;
    this.paused = false;
    return true;
  }

  /**
   * Whether an acknowledgement that does not advance `match` ends a probe. One from below the probe's index does not:
   * it is the response to a leader of an earlier term, which may have been this replica. etcd accepts it, and sends a
   * needless snapshot.
   */
  isProbeAnswered(index: number): boolean {
    return this.state === 'probe' && index === this.match && index === this.next - 1;
  }

  /**
   * Records that the replica rejected the append after index `rejected`; the logs may match at `matchHint`. Returns
   * false if the rejection is stale.
   */
  maybeDecrementTo(rejected: number, matchHint: number): boolean {
    if (this.state === 'replicate') {
      if (rejected <= this.match) return false;
      this.next = this.match + 1;
    } else {
      // Only one probe is in flight, so a rejection of any other index is stale.
      if (this.next - 1 !== rejected) return false;
      this.next = Math.max(Math.min(rejected, matchHint + 1), this.match + 1);
      this.paused = false;
    }
    this.sentCommit = Math.min(this.sentCommit, this.next - 1);
    return true;
  }

  /** No append may be sent now. */
  get isPaused(): boolean {
    return this.paused || this.state === 'snapshot';
  }

  get inflightCount(): number {
    return this.#count;
  }

  /** Bytes of entry data in flight. */
  get inflightBytes(): number {
    return this.#bytes;
  }

  get inflightFull(): boolean {
    return this.#count >= this.#limits.appendsMax || this.#bytes >= this.#limits.bytesMax;
  }

  /** Frees the appends that end at or before `index`. */
  freeInflightsTo(index: number): void {
    const ring = this.#ring;
    if (ring === undefined) return;
    const mask = ring.length - 1;
    while (this.#count > 0 && ring[this.#start]! <= index) {
      this.#bytes -= ring[this.#start + 1]!;
      this.#start = (this.#start + 2) & mask;
      this.#count--;
    }
    globalThis.NORI_CHECKS &&
      mustHold('an empty window has no bytes', this.#count > 0 || this.#bytes === 0, this.#bytes);
    if (this.#count === 0 && ring.length > 2 * RING_SLOTS_KEPT_MAX) {
      // Shrink after a burst, so that an idle group holds little memory.
      this.#ring = undefined;
      this.#start = 0;
    }
  }

  #addInflight(index: number, bytes: number): void {
    if (this.inflightFull) {
      throw new RaftError('RAFT_MISUSE', `The window of appends to replica ${this.id} is full; check isPaused first.`);
    }
    if (this.#ring === undefined || 2 * this.#count === this.#ring.length) this.#grow();
    const ring = this.#ring!;
    const at = (this.#start + 2 * this.#count) & (ring.length - 1);
    ring[at] = index;
    ring[at + 1] = bytes;
    this.#count++;
    this.#bytes += bytes;
  }

  #grow(): void {
    const old = this.#ring;
    const ring = new Array<number>(old === undefined ? 2 * RING_SLOTS_MIN : 2 * old.length).fill(0);
    for (let i = 0; old !== undefined && i < old.length; i++) ring[i] = old[(this.#start + i) & (old.length - 1)]!;
    this.#ring = ring;
    this.#start = 0;
  }

  /** A deep copy. */
  clone(): Progress {
    const copy = new Progress(this.id, this.match, this.next, this.learner, this.#limits);
    copy.sentCommit = this.sentCommit;
    copy.state = this.state;
    copy.pendingSnapshot = this.pendingSnapshot;
    copy.recentActive = this.recentActive;
    copy.wasActive = this.wasActive;
    copy.paused = this.paused;
    copy.ackedRound = this.ackedRound;
    copy.#ring = this.#ring?.slice();
    copy.#start = this.#start;
    copy.#count = this.#count;
    copy.#bytes = this.#bytes;
    return copy;
  }

  status(): ProgressStatus {
    return {
      id: this.id,
      match: this.match,
      next: this.next,
      state: this.state,
      learner: this.learner,
      recentActive: this.recentActive,
      paused: this.isPaused,
      pendingSnapshot: this.pendingSnapshot,
      inflight: this.#count,
      inflightFull: this.inflightFull,
      ackedRound: this.ackedRound,
    };
  }
}

import { mustAscend, mustHold } from 'nori-observe/invariants';
import type { RaftCore } from '../../core/raft-core.js';
import type { QuiescibleCore } from '../quiescence/quiescible-core.js';
import type { LeaseClock } from './lease-clock.js';

/**
 * Tracks how stale a replica's state is.
 *
 * A *current* heartbeat (docs/formats/raft-frame.md) carries an index that covers every write acknowledged before it
 * was sent. A follower that receives none for a while requests a read index instead. A leader relies on its lease.
 */
export class Freshness {
  readonly #quiescence: QuiescibleCore;
  readonly #clock: LeaseClock;
  /** Once this index is applied, the replica has all writes acknowledged before `#dueMs`. 0: nothing is pending. */
  #dueIndex = 0;
  #dueMs = 0;
  readonly #requestAfterMs: number;
  readonly #sinceMs: number;
  /** When a read index was last requested, or this object was created. */
  #requestedMs: number;

  /** @param requestAfterMs how long to wait for a current heartbeat before requesting a read index */
  constructor(quiescence: QuiescibleCore, clock: LeaseClock, requestAfterMs: number) {
    this.#quiescence = quiescence;
    this.#clock = clock;
    this.#requestAfterMs = requestAfterMs;
    this.#sinceMs = clock.leaseNowMs();
    this.#requestedMs = this.#sinceMs;
  }

  /** Records that all writes acknowledged before `ms`, on the lease clock, are at or before `index`. */
  note(index: number, ms: number): void {
    this.#settle();
    // Keep the pending index: replacing it with later ones could postpone it forever.
    if (this.#dueIndex !== 0) return;
    this.#dueIndex = index;
    this.#dueMs = ms;
    this.#settle();
  }

  /**
   * Records a heartbeat that was not current. Under steady writes, a follower that is further away than the others
   * always lacks the latest commit, so it may never receive a current one.
   * @returns whether to request a read index
   */
  missed(nowMs: number): boolean {
    if (nowMs - Math.max(this.asOfMs, this.#requestedMs) < this.#requestAfterMs) return false;
    this.#requestedMs = nowMs;
    return true;
  }

  /** The replica has all writes acknowledged before this time. -Infinity: unknown. */
  get asOfMs(): number {
    this.#settle();
    return this.#quiescence.asOfMs;
  }

  /** See {@link RaftGroup.stalenessMs}. */
  get stalenessMs(): number {
    if (this.#quiescence.hasAppliedAll && this.#clock.holds(this.#quiescence.leaseExpiresAtMs)) return 0;
    return this.#clock.leaseLatestMs() - this.asOfMs;
  }

  /** Staleness for metrics. If it is unknown, this is the time since the replica was opened. */
  behindMs(nowMs: number): number {
    // A leader without followers sends no heartbeats, so nothing else would record this.
    if (this.#clock.holds(this.#quiescence.leaseExpiresAtMs)) this.note(this.#quiescence.peek.commitIndex, nowMs);
    return nowMs - Math.max(this.asOfMs, this.#sinceMs);
  }

  /** Whether every write acknowledged so far is at or before `commit`. */
  isCurrent(commit: number): boolean {
    const core = this.#quiescence.peek;
    if (commit !== core.commitIndex || !this.#clock.holds(core.leaseExpiresAtMs)) return false;
    this.note(commit, this.#clock.leaseNowMs());
    return true;
  }

  /** Whether the lease proves that the replica has all writes acknowledged up to `latestMs` on the lease clock. */
  hadLeaseAt(latestMs: number): boolean {
    return this.#quiescence.hasAppliedAll && latestMs < this.#quiescence.leaseExpiresAtMs;
  }

  /** See {@link RaftGroup.leaseRead}. It does not wake a quiesced group. */
  leaseRead<T>(read: () => T): { readonly value: T } | undefined {
    const expiresAtMs = this.#quiescence.leaseExpiresAtMs;
    if (!this.#quiescence.hasAppliedAll || !this.#clock.holds(expiresAtMs)) return undefined;
    globalThis.NORI_CHECKS && mustBeCurrent(this.#quiescence.peek);
    const value = read();
    // The process may have been paused during the read.
    return this.#clock.holds(expiresAtMs) ? { value } : undefined;
  }

  #settle(): void {
    if (this.#dueIndex === 0 || this.#quiescence.peek.appliedIndex < this.#dueIndex) return;
    this.#quiescence.setAsOf(this.#dueMs);
    this.#dueIndex = 0;
  }
}

function mustBeCurrent(core: RaftCore): void {
  const { role, term, appliedIndex, commitIndex } = core;
  mustHold('only a leader reads by its lease', role === 'leader', term);
  mustAscend('a lease read sees all committed entries', commitIndex, appliedIndex);
  mustHold('a lease read follows an entry of its term', core.termAt(appliedIndex) === term, appliedIndex, term);
}

// What a replica has applied, in terms of time: heartbeats that are current (docs/formats/raft-frame.md) say up to which index everything is
// there that was acknowledged before they were sent. Where none is for a while, the leader is asked. A leader knows it by its lease.

import type { QuiescibleCore } from '../quiescence/quiescible-core.js';
import type { LeaseClock } from './lease-clock.js';

export class Freshness {
  readonly #quiescence: QuiescibleCore;
  readonly #clock: LeaseClock;
  /** Once this is applied, the replica has all from before `#dueMs`; 0: there is nothing to wait for. */
  #dueIndex = 0;
  #dueMs = 0;
  readonly #requestAfterMs: number;
  readonly #sinceMs: number;
  /** When the leader was asked last, or this began. */
  #requestedMs: number;

  /** @param askAfterMs how long nothing may be known before the leader is asked */
  constructor(quiescence: QuiescibleCore, clock: LeaseClock, requestAfterMs: number) {
    this.#quiescence = quiescence;
    this.#clock = clock;
    this.#requestAfterMs = requestAfterMs;
    this.#sinceMs = clock.leaseNowMs();
    this.#requestedMs = this.#sinceMs;
  }

  /** Everything that was acknowledged before `ms`, on the clock of leases, is at `index` or before. */
  note(index: number, ms: number): void {
    this.#settle();
    // What is waited for stays: later heartbeats with later indexes would put it off for ever.
    if (this.#dueIndex !== 0) return;
    this.#dueIndex = index;
    this.#dueMs = ms;
    this.#settle();
  }

  /**
   * A heartbeat has come that is not current. Under steady writes none may ever be, for a follower that is further away than others: it
   * always lacks what was committed just now.
   * @returns whether the leader is to be asked how far everything is
   */
  missed(nowMs: number): boolean {
    if (nowMs - Math.max(this.asOfMs, this.#requestedMs) < this.#requestAfterMs) return false;
    this.#requestedMs = nowMs;
    return true;
  }

  /** The replica has all that was acknowledged before this time; -Infinity: unknown. */
  get asOfMs(): number {
    this.#settle();
    return this.#quiescence.asOfMs;
  }

  /** As {@link RaftGroup.stalenessMs}. */
  get stalenessMs(): number {
    if (this.#quiescence.hasAppliedAll && this.#clock.holds(this.#quiescence.leaseExpiresAtMs)) return 0;
    return this.#clock.leaseLatestMs() - this.asOfMs;
  }

  /** For metrics: how long the replica has been behind for all that is known; if nothing is, since it was taken up. */
  behindMs(nowMs: number): number {
    // A leader that is alone sends no heartbeats that would tell it.
    if (this.#clock.holds(this.#quiescence.leaseExpiresAtMs)) this.note(this.#quiescence.peek.commitIndex, nowMs);
    return nowMs - Math.max(this.asOfMs, this.#sinceMs);
  }

  /** Whether everything that is acknowledged so far is committed at `commit`, or before it. */
  isCurrent(commit: number): boolean {
    const core = this.#quiescence.peek;
    if (commit !== core.commitIndex || !this.#clock.holds(core.leaseExpiresAtMs)) return false;
    this.note(commit, this.#clock.leaseNowMs());
    return true;
  }

  /** Whether the replica has all that was acknowledged up to then on the clock of leases, as far as is known without asking anyone. */
  hadLeaseAt(latestMs: number): boolean {
    return this.#quiescence.hasAppliedAll && latestMs < this.#quiescence.leaseExpiresAtMs;
  }

  /** As {@link RaftGroup.leaseRead}. A group at rest is not woken: what its followers have answered meanwhile is known. */
  leaseRead<T>(read: () => T): { readonly value: T } | undefined {
    const expiresAtMs = this.#quiescence.leaseExpiresAtMs;
    if (!this.#quiescence.hasAppliedAll || !this.#clock.holds(expiresAtMs)) return undefined;
    const value = read();
    // The process may have been held up meanwhile.
    return this.#clock.holds(expiresAtMs) ? { value } : undefined;
  }

  #settle(): void {
    if (this.#dueIndex === 0 || this.#quiescence.peek.appliedIndex < this.#dueIndex) return;
    this.#quiescence.setAsOf(this.#dueMs);
    this.#dueIndex = 0;
  }
}

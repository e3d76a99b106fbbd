import { mustAscend } from 'nori-observe/invariants';
import type { LeaseOptions } from './options.js';

/**
 * Enforces the promise on which leases depend (SPEC.md, 32): after hearing from a leader, a replica does not vote for
 * the time that the leader asked for, by default `electionTimeoutMinMs`, even if its term or role has changed since. So
 * no other leader can be elected while a lease holds. Nothing but the leader's consent shortens a promise.
 *
 * A leadership transfer overrides the promise with the leader's consent. The leader drops its lease and tells the
 * target to campaign, and the vote requests carry the transfer's number. If the leader aborts the transfer, its later
 * heartbeats carry the count of aborted transfers, so followers reject delayed vote requests for it. The lease returns
 * with the first such round.
 */
export class VoteGuard {
  readonly #minMs: number;
  readonly #leaseMs: number;
  /** No votes before this time, because promises made before a restart are unknown. */
  readonly #closedUntilMs: number;
  readonly #leaseEndMs: LeaseOptions['leaseEndMs'];
  #promisedUntilMs = -Infinity;
  #heardTerm = 0;
  #heardTransfers = 0;

  /** @param restarted whether this replica may have made promises before */
  constructor(lease: LeaseOptions | undefined, restarted: boolean) {
    this.#minMs = lease === undefined ? 0 : lease.electionTimeoutMinMs;
    this.#leaseMs = lease === undefined ? 0 : lease.electionTimeoutMinMs * (1 - lease.maxClockDrift);
    this.#leaseEndMs = lease?.leaseEndMs;
    this.#closedUntilMs = lease !== undefined && restarted ? lease.nowMs + lease.electionTimeoutMaxMs : -Infinity;
  }

  /** The longest duration of a lease from the start of its round; 0 if leases are off. */
  get leaseMs(): number {
    return this.#leaseMs;
  }

  /** When the lease of a round that starts at `startMs` ends. */
  leaseEndMs(startMs: number): number {
    return this.#leaseEndMs === undefined ? startMs + this.#leaseMs : this.#leaseEndMs(startMs);
  }

  /** Records a message from the leader of `term`. */
  heard(term: number, transfers: number, nowMs: number, promiseMs: number | undefined): void {
    this.promise(nowMs, promiseMs);
    globalThis.NORI_CHECKS && mustAscend('no promise goes to the leader of an earlier term', this.#heardTerm, term);
    if (term !== this.#heardTerm) {
      this.#heardTerm = term;
      this.#heardTransfers = transfers;
    } else if (transfers > this.#heardTransfers) {
      this.#heardTransfers = transfers;
    }
  }

  /** Extends the promise. A late message may ask for less than an earlier one. */
  promise(nowMs: number, promiseMs: number = this.#minMs): void {
    this.#promisedUntilMs = Math.max(this.#promisedUntilMs, nowMs + promiseMs);
  }

  /** Whether a vote for `term` belongs to a transfer (0: none) that is not known to be aborted. */
  isConsented(term: number, transfer: number): boolean {
    if (transfer === 0) return false;
    return this.#heardTerm !== term - 1 || transfer > this.#heardTransfers;
  }

  /**
   * Whether voting now would break the promise.
   * @param consented see {@link VoteGuard.isConsented}
   */
  forbids(consented: boolean, nowMs: number): boolean {
    if (nowMs < this.#closedUntilMs) return true;
    return !consented && nowMs < this.#promisedUntilMs;
  }
}

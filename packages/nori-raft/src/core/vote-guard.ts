import type { LeaseOptions } from './options.js';

/**
 * Enforces the promise on which leases depend (SPEC.md, 32): a replica does not vote within `electionTimeoutMinMs` of
 * hearing from a leader, even if its term or role has changed since. So no other leader can be elected while a lease
 * holds.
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
  #heardAtMs = -Infinity;
  #heardTerm = 0;
  #heardTransfers = 0;

  /** @param restarted whether this replica may have made promises before */
  constructor(lease: LeaseOptions | undefined, restarted: boolean) {
    this.#minMs = lease === undefined ? 0 : lease.electionTimeoutMinMs;
    this.#leaseMs = lease === undefined ? 0 : lease.electionTimeoutMinMs * (1 - lease.maxClockDrift);
    this.#closedUntilMs = lease !== undefined && restarted ? lease.nowMs + lease.electionTimeoutMaxMs : -Infinity;
  }

  /** The duration of a lease from the start of its round; 0 if leases are off. */
  get leaseMs(): number {
    return this.#leaseMs;
  }

  /** Records a message from the leader of `term`. */
  heard(term: number, transfers: number, nowMs: number): void {
    this.#heardAtMs = nowMs;
    if (term !== this.#heardTerm) {
      this.#heardTerm = term;
      this.#heardTransfers = transfers;
    } else if (transfers > this.#heardTransfers) {
      this.#heardTransfers = transfers;
    }
  }

  /** Records a repetition of the last message. */
  heardAgain(nowMs: number): void {
    this.#heardAtMs = nowMs;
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
    return !consented && nowMs - this.#heardAtMs < this.#minMs;
  }
}

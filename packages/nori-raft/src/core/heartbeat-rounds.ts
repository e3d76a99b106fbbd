import { mustAscend } from 'nori-observe/invariants';
import { none, withLast, withoutFirst } from '../short-list.js';

/** Reads requested before a round started. They complete when a quorum acknowledges it. */
export interface ReadBatch {
  readonly round: number;
  readonly index: number;
  /** Tokens of local reads. */
  readonly tokens: readonly number[];
  /** Reads forwarded by followers. */
  readonly remote: readonly { readonly from: number; readonly token: number }[];
}

/** Limit of lease ends kept for unacknowledged rounds. */
const ENDS_MAX = 64;

/**
 * A leader's heartbeat rounds, numbered from 1 in each term. A round that a quorum acknowledges proves that this
 * replica was still the leader when the round started. ReadIndex reads wait for such a round, and leases run from its
 * start (SPEC.md, 32). The acknowledgement of a round counts for all earlier ones, so lease ends must never fall.
 */
export class HeartbeatRounds {
  /** The last round started; 0: none. */
  last = 0;
  /** The lease end of that round, or of an earlier one. */
  lastEndMs = 0;
  /** Last round that a quorum has acknowledged. */
  confirmed = 0;
  /** Lease end of that round, or of the nearest earlier one that was kept. Undefined until a round is confirmed. */
  confirmedEndMs: number | undefined;
  /**
   * (round, lease end) pairs after `confirmed`, oldest first. With frequent reads and high latency many rounds are in
   * flight, and only multiples of `#stride` are kept.
   */
  #ends: readonly number[] = none();
  #stride = 1;
  #batches: readonly ReadBatch[] = none();

  begin(leaseEndMs: number): number {
    globalThis.NORI_CHECKS && this.last > 0 && mustAscend('lease ends never fall', this.lastEndMs, leaseEndMs);
    this.last++;
    this.lastEndMs = leaseEndMs;
    if (this.last % this.#stride === 0) {
      const isFirst = this.#ends.length === 0;
      this.#ends = isFirst ? [this.last, leaseEndMs] : withLast(withLast(this.#ends, this.last), leaseEndMs);
    }
    if (this.#ends.length > 2 * ENDS_MAX) this.#thin();
    return this.last;
  }

  /** Counts rounds whose lease ends were not kept. Acknowledging one confirms an earlier round's lease. */
  skip(count: number): void {
    this.last += count;
  }

  /** Drops every other lease end. Using an earlier one in its place only shortens the lease. */
  #thin(): void {
    this.#stride *= 2;
    const ends = this.#ends;
    this.#ends = ends.filter((_, i) => ends[i - (i % 2)]! % this.#stride === 0);
  }

  /** Queues reads until their round is confirmed. */
  wait(batch: ReadBatch): void {
    globalThis.NORI_CHECKS && mustAscend('a read waits for a round that begins after it', this.last + 1, batch.round);
    this.#batches = withLast(this.#batches, batch);
  }

  /** Whether any reads are waiting for a round. */
  get waiting(): boolean {
    return this.#batches.length > 0;
  }

  /**
   * Records that a quorum has acknowledged `round`.
   * @returns the reads that this confirms
   */
  confirm(round: number): readonly ReadBatch[] {
    if (round <= this.confirmed) return none();
    globalThis.NORI_CHECKS && mustAscend('only a round that has begun is confirmed', round, this.last);
    this.confirmed = round;
    const ends = this.#ends;
    let known = 0;
    while (known < ends.length && ends[known]! <= round) known += 2;
    if (known > 0) this.confirmedEndMs = ends[known - 1]!;
    this.#ends = known === ends.length ? none() : ends.slice(known);
    if (this.#stride > 1 && this.#ends.length < ENDS_MAX / 2) this.#stride /= 2;
    let confirmed: readonly ReadBatch[] = none();
    while (this.#batches.length > 0 && this.#batches[0]!.round <= round) {
      confirmed = withLast(confirmed, this.#batches[0]!);
      this.#batches = withoutFirst(this.#batches);
    }
    return confirmed;
  }

  /**
   * Resets for a new term.
   * @returns tokens of the local reads that will not complete
   */
  reset(): readonly number[] {
    const lost = this.#batches.flatMap((batch) => batch.tokens);
    this.last = 0;
    this.lastEndMs = 0;
    this.confirmed = 0;
    this.confirmedEndMs = undefined;
    this.#ends = none();
    this.#stride = 1;
    this.#batches = none();
    return lost;
  }
}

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

/** Limit of start times kept for unacknowledged rounds. */
const STARTS_MAX = 64;

/**
 * A leader's heartbeat rounds, numbered from 1 in each term. A round that a quorum acknowledges proves that this
 * replica was still the leader when the round started. ReadIndex reads wait for such a round, and leases run from its
 * start (SPEC.md, 32).
 */
export class HeartbeatRounds {
  /** The last round started; 0: none. */
  last = 0;
  /** Last round that a quorum has acknowledged. */
  confirmed = 0;
  /** Start time of that round, or of the nearest earlier one that was kept. Undefined until a round is confirmed. */
  confirmedStartMs: number | undefined;
  /**
   * (round, start time) pairs after `confirmed`, oldest first. With frequent reads and high latency many rounds are in
   * flight, and only multiples of `#stride` are kept.
   */
  #starts: readonly number[] = none();
  #stride = 1;
  #batches: readonly ReadBatch[] = none();

  begin(nowMs: number): number {
    this.last++;
    if (this.last % this.#stride === 0) {
      const isFirst = this.#starts.length === 0;
      this.#starts = isFirst ? [this.last, nowMs] : withLast(withLast(this.#starts, this.last), nowMs);
    }
    if (this.#starts.length > 2 * STARTS_MAX) this.#thin();
    return this.last;
  }

  /** Counts rounds whose start times were not kept. Acknowledging one confirms an earlier start time. */
  skip(count: number): void {
    this.last += count;
  }

  /** Drops every other start time. Using an earlier one in its place only shortens the lease. */
  #thin(): void {
    this.#stride *= 2;
    const starts = this.#starts;
    this.#starts = starts.filter((_, i) => starts[i - (i % 2)]! % this.#stride === 0);
  }

  /** Queues reads until their round is confirmed. */
  wait(batch: ReadBatch): void {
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
    this.confirmed = round;
    const starts = this.#starts;
    let known = 0;
    while (known < starts.length && starts[known]! <= round) known += 2;
    if (known > 0) this.confirmedStartMs = starts[known - 1]!;
    this.#starts = known === starts.length ? none() : starts.slice(known);
    if (this.#stride > 1 && this.#starts.length < STARTS_MAX / 2) this.#stride /= 2;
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
    this.confirmed = 0;
    this.confirmedStartMs = undefined;
    this.#starts = none();
    this.#stride = 1;
    this.#batches = none();
    return lost;
  }
}

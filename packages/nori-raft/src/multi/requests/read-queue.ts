import type { RaftError } from '../../errors.js';
import { none, withLast } from '../../short-list.js';
import type { ReadState } from '../../types.js';
import { timedOut } from './request-errors.js';
import { rejectExpired, unexpired, type Waiter } from './waiter.js';

interface Reader {
  readonly waiter: Waiter<number>;
}

interface ReadIndexRequest {
  readonly readers: readonly Reader[];
  readonly sentAtMs: number;
}

/** A group's ReadIndex reads. Each waits for a confirmation or a heartbeat round, then for its index to be applied. */
export class ReadQueue {
  /** By read token. All reads of one confirmation batch or Ready cycle share a request. */
  readonly #inflight = new Map<number, ReadIndexRequest>();
  #inflightCount = 0;
  #unsent: readonly Reader[] = none();
  #waiting: readonly (Reader & { readonly index: number })[] = none();

  get size(): number {
    return this.#unsent.length + this.#waiting.length + this.#inflightCount;
  }

  get isEmpty(): boolean {
    return this.#unsent.length === 0 && this.#waiting.length === 0 && this.#inflightCount === 0;
  }

  get hasUnsent(): boolean {
    return this.#unsent.length > 0;
  }

  push(waiter: Waiter<number>): void {
    this.#unsent = withLast(this.#unsent, { waiter });
  }

  /** Requests a read index for all unsent reads. `readIndex` returns a token or throws. */
  send(readIndex: () => number, nowMs: number): void {
    const readers = this.#unsent;
    this.#unsent = none();
    this.#request(readers, readIndex, nowMs);
  }

  /** Like {@link ReadQueue.send}, for the reads of a request that is abandoned. */
  resend(token: number, readIndex: () => number, nowMs: number): void {
    this.#request(this.#take(token), readIndex, nowMs);
  }

  #request(readers: readonly Reader[], readIndex: () => number, nowMs: number): void {
    if (readers.length === 0) return;
    try {
      this.#inflight.set(readIndex(), { readers, sentAtMs: nowMs });
      this.#inflightCount += readers.length;
    } catch (error) {
      for (const { waiter } of readers) waiter.reject(error);
    }
  }

  confirmed(states: readonly ReadState[]): void {
    for (const { token, index } of states) {
      for (const { waiter } of this.#take(token)) this.#waiting = withLast(this.#waiting, { waiter, index });
    }
  }

  /** Requeues reads whose request failed because the leader changed. */
  failed(tokens: readonly number[]): void {
    for (const token of tokens) this.#requeue(this.#take(token));
  }

  #requeue(readers: readonly Reader[]): void {
    for (const reader of readers) this.#unsent = withLast(this.#unsent, reader);
  }

  /** Removes a request and returns its reads. */
  #take(token: number): readonly Reader[] {
    const readers = this.#inflight.get(token)?.readers ?? none();
    this.#inflight.delete(token);
    this.#inflightCount -= readers.length;
    return readers;
  }

  applied(index: number): void {
    if (this.#waiting.length === 0) return;
    const waiting = this.#waiting;
    this.#waiting = none();
    for (const reader of waiting) {
      if (reader.index > index) this.#waiting = withLast(this.#waiting, reader);
      else reader.waiter.resolve(reader.index);
    }
  }

  /** Rejects reads that are past their deadline. Requeues requests older than `retryAfterMs`, assuming message loss. */
  expire(nowMs: number, retryAfterMs: number): void {
    const error = () => timedOut('The read');
    for (const [token, { readers, sentAtMs }] of this.#inflight) {
      const kept = unexpired(readers, nowMs);
      if (kept !== readers) {
        this.#inflight.set(token, { readers: kept, sentAtMs });
        this.#inflightCount += kept.length - readers.length;
        rejectExpired(readers, nowMs, error);
      }
      if (kept.length === 0 || nowMs - sentAtMs >= retryAfterMs) this.#requeue(this.#take(token));
    }
    const unsent = this.#unsent;
    const waiting = this.#waiting;
    this.#unsent = unexpired(unsent, nowMs);
    this.#waiting = unexpired(waiting, nowMs);
    rejectExpired(unsent, nowMs, error);
    rejectExpired(waiting, nowMs, error);
  }

  fail(error: RaftError): void {
    const all = [...this.#unsent, ...this.#waiting, ...[...this.#inflight.values()].flatMap(({ readers }) => readers)];
    this.#unsent = none();
    this.#waiting = none();
    this.#inflight.clear();
    this.#inflightCount = 0;
    for (const { waiter } of all) waiter.reject(error);
  }
}

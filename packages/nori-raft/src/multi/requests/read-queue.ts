// Reads of one group that wait: for a round of heartbeats first, then until their index is applied.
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

export class ReadQueue {
  /** By the token of the core. All reads of a turn share one. */
  readonly #inflight = new Map<number, ReadIndexRequest>();
  #inflightCount = 0;
  #unsent: readonly Reader[] = none();
  #waiting: readonly (Reader & { readonly index: number })[] = none();

  /** Reads that wait. */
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

  /** Asks for a read point, by way of `readIndex`, which returns a token or throws. */
  send(readIndex: () => number, nowMs: number): void {
    const readers = this.#unsent;
    this.#unsent = none();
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

  /** Leadership changed: ask again. */
  failed(tokens: readonly number[]): void {
    for (const token of tokens) this.#requeue(this.#take(token));
  }

  #requeue(readers: readonly Reader[]): void {
    for (const reader of readers) this.#unsent = withLast(this.#unsent, reader);
  }

  /** Those whose question this is, which is asked no longer. */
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

  /** Gives up what is past its deadline, and lets that be asked again which was asked `againAfterMs` ago: a message was lost. */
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

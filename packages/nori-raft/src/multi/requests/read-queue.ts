// Reads of one group that wait: for a round of heartbeats first, then until their index is applied.
import type { RaftError } from '../../errors.js';
import { none, withLast } from '../../short-list.js';
import type { ReadState } from '../../types.js';
import { inTime, rejectLate, timedOut, type Waiter } from './waiter.js';

interface Reader {
  readonly waiter: Waiter<number>;
}

interface Question {
  readonly readers: readonly Reader[];
  readonly askedAtMs: number;
}

export class ReadQueue {
  /** By the token of the core. All reads of a turn share one. */
  readonly #asked = new Map<number, Question>();
  #askedCount = 0;
  #unasked: readonly Reader[] = none();
  #waiting: readonly (Reader & { readonly index: number })[] = none();

  /** Reads that wait. */
  get size(): number {
    return this.#unasked.length + this.#waiting.length + this.#askedCount;
  }

  get isEmpty(): boolean {
    return this.#unasked.length === 0 && this.#waiting.length === 0 && this.#askedCount === 0;
  }

  get hasUnasked(): boolean {
    return this.#unasked.length > 0;
  }

  push(waiter: Waiter<number>): void {
    this.#unasked = withLast(this.#unasked, { waiter });
  }

  /** Asks for a read point, by way of `readIndex`, which returns a token or throws. */
  ask(readIndex: () => number, nowMs: number): void {
    const readers = this.#unasked;
    this.#unasked = none();
    try {
      this.#asked.set(readIndex(), { readers, askedAtMs: nowMs });
      this.#askedCount += readers.length;
    } catch (error) {
      for (const { waiter } of readers) waiter.reject(error);
    }
  }

  answered(states: readonly ReadState[]): void {
    for (const { token, index } of states) {
      for (const { waiter } of this.#take(token)) this.#waiting = withLast(this.#waiting, { waiter, index });
    }
  }

  /** Leadership changed: ask again. */
  failed(tokens: readonly number[]): void {
    for (const token of tokens) this.#askAgain(this.#take(token));
  }

  #askAgain(readers: readonly Reader[]): void {
    for (const reader of readers) this.#unasked = withLast(this.#unasked, reader);
  }

  /** Those whose question this is, which is asked no longer. */
  #take(token: number): readonly Reader[] {
    const readers = this.#asked.get(token)?.readers ?? none();
    this.#asked.delete(token);
    this.#askedCount -= readers.length;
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
  expire(nowMs: number, againAfterMs: number): void {
    const error = () => timedOut('The read');
    for (const [token, { readers, askedAtMs }] of this.#asked) {
      const kept = inTime(readers, nowMs);
      if (kept !== readers) {
        this.#asked.set(token, { readers: kept, askedAtMs });
        this.#askedCount += kept.length - readers.length;
        rejectLate(readers, nowMs, error);
      }
      if (kept.length === 0 || nowMs - askedAtMs >= againAfterMs) this.#askAgain(this.#take(token));
    }
    const unasked = this.#unasked;
    const waiting = this.#waiting;
    this.#unasked = inTime(unasked, nowMs);
    this.#waiting = inTime(waiting, nowMs);
    rejectLate(unasked, nowMs, error);
    rejectLate(waiting, nowMs, error);
  }

  fail(error: RaftError): void {
    const all = [...this.#unasked, ...this.#waiting, ...[...this.#asked.values()].flatMap(({ readers }) => readers)];
    this.#unasked = none();
    this.#waiting = none();
    this.#asked.clear();
    this.#askedCount = 0;
    for (const { waiter } of all) waiter.reject(error);
  }
}

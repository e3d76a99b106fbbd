// Calls of one group that wait for their configuration change to be applied.
import type { RaftError } from '../../errors.js';
import { none, withLast } from '../../short-list.js';
import type { ConfState, EntryId } from '../../types.js';
import { outcomeUnknown, proposalLost } from './request-errors.js';
import { rejectExpired, unexpired, type Waiter } from './waiter.js';

/** One of them. */
interface Call {
  readonly id: EntryId;
  readonly waiter: Waiter<ConfState>;
}

export class ConfChangeQueue {
  #waiting: readonly Call[] = none();

  get isEmpty(): boolean {
    return this.#waiting.length === 0;
  }

  /** Waits for the change that was proposed as entry `id`. */
  push(id: EntryId, waiter: Waiter<ConfState>): void {
    this.#waiting = withLast(this.#waiting, { id, waiter });
  }

  /** Everything up to (term, index) is applied; `config`: what a change at that index has led to. */
  applied(term: number, index: number, config: ConfState | undefined): void {
    if (this.#waiting.length === 0) return;
    const waiting = this.#waiting;
    this.#waiting = none();
    for (const call of waiting) {
      const { id, waiter } = call;
      if (id.index > index) this.#waiting = withLast(this.#waiting, call);
      else if (id.index === index && id.term === term && config !== undefined) waiter.resolve(config);
      else waiter.reject(proposalLost());
    }
  }

  /** A snapshot stands for everything up to `index`: what became of the changes among it, it does not say. */
  skippedTo(index: number): void {
    for (const { id, waiter } of this.#waiting) if (id.index <= index) waiter.reject(outcomeUnknown());
  }

  /** Gives up what is past its deadline. */
  expire(nowMs: number): void {
    const waiting = this.#waiting;
    this.#waiting = unexpired(waiting, nowMs);
    rejectExpired(waiting, nowMs, outcomeUnknown);
  }

  /** The end. */
  fail(error: RaftError): void {
    const waiting = this.#waiting;
    this.#waiting = none();
    for (const { waiter } of waiting) waiter.reject(outcomeUnknown(error));
  }
}

import type { RaftError } from '../../errors.js';
import { none, withLast } from '../../short-list.js';
import type { ConfState, EntryId } from '../../types.js';
import { outcomeUnknown, proposalLost } from './request-errors.js';
import { rejectExpired, unexpired, type Waiter } from './waiter.js';

interface Call {
  readonly id: EntryId;
  readonly waiter: Waiter<ConfState>;
}

/** A group's proposed configuration changes, waiting to be applied. */
export class ConfChangeQueue {
  #waiting: readonly Call[] = none();

  get isEmpty(): boolean {
    return this.#waiting.length === 0;
  }

  /** Waits for the change that was proposed as entry `id`. */
  push(id: EntryId, waiter: Waiter<ConfState>): void {
    this.#waiting = withLast(this.#waiting, { id, waiter });
  }

  /** Entries up to (term, index) are applied. `config` is the result of a change at that index. */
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

  /** A snapshot replaces the entries up to `index`, so the outcome of changes among them is unknown. */
  skippedTo(index: number): void {
    for (const { id, waiter } of this.#waiting) if (id.index <= index) waiter.reject(outcomeUnknown());
  }

  /** Rejects changes that are past their deadline. */
  expire(nowMs: number): void {
    const waiting = this.#waiting;
    this.#waiting = unexpired(waiting, nowMs);
    rejectExpired(waiting, nowMs, outcomeUnknown);
  }

  fail(error: RaftError): void {
    const waiting = this.#waiting;
    this.#waiting = none();
    for (const { waiter } of waiting) waiter.reject(outcomeUnknown(error));
  }
}

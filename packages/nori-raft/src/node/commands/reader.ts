import type { Waiter } from '../../multi/requests/waiter.js';
import type { Deadline, Waits } from '../waits.js';
import type { ProposerHost } from './proposer.js';

/** Linearizable reads that wait through a failover. */
export class Reader {
  readonly #host: ProposerHost;
  readonly #waits: Waits;
  /** A ReadIndex read that has not begun. One that has could miss a command which completed before a later call. */
  #next: Promise<unknown> | undefined;

  constructor(host: ProposerHost, waits: Waits) {
    this.#host = host;
    this.#waits = waits;
  }

  /** Calls `query` between two commands, once the state has all that were acknowledged before this call. */
  read<T>(query: () => T, deadline: Deadline): Promise<T> {
    let isAsking = false;
    const ask = (waiter: Waiter<T>): void => {
      if (isAsking || !this.#host.group?.leader) return;
      isAsking = true;
      const run = (): void => {
        try {
          if (!waiter.settled) waiter.resolve(query());
        } catch (error) {
          waiter.reject(error);
        }
      };
      this.#next ??= Promise.resolve().then(this.#begin);
      this.#next.then(
        () => this.#host.runner.betweenCommands(run),
        () => (isAsking = false),
      );
    };
    return this.#waits.poll(deadline, ask, this.#onTimeout);
  }

  readonly #begin = (): Promise<unknown> => {
    this.#next = undefined;
    return this.#host.group!.read();
  };

  readonly #onTimeout = (): string => `The call timed out, and changed nothing.${this.#host.explain()}`;
}

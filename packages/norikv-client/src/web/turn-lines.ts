import { binaryText } from '../common/key-order.js';

/**
 * Lines up a page's transactions that a node has told to ask for their turn again. Only the first of each key asks, so
 * the others keep their order and take no connection from the commits. Edge functions cannot wait for each other, and
 * follow the node's delays instead.
 */
export class TurnLines {
  /** How many commits of this client have ended. */
  commits = 0;
  /** By key: resolves when the last call of the line has settled. */
  readonly #tails = new Map<string, Promise<unknown>>();
  /** By call. */
  readonly #sleepers = new Map<Promise<unknown>, () => void>();

  /** Returns what the call must wait for, unless it is the first. */
  join(key: Uint8Array, call: Promise<unknown>): Promise<unknown> | undefined {
    const name = binaryText(key);
    const ahead = this.#tails.get(name);
    // Without a value, which would retain the results of all calls since the line was last empty.
    const tail = Promise.allSettled([ahead, call]).then(() => {});
    this.#tails.set(name, tail);
    void tail.then(() => this.#tails.get(name) === tail && this.#tails.delete(name));
    return ahead;
  }

  /** Resolves when a commit has ended, which probably frees the turn. @param seen an earlier value of `commits` */
  async afterCommit(seen: number, call: Promise<unknown>): Promise<void> {
    if (seen === this.commits) await new Promise<void>((resolve) => this.#sleepers.set(call, resolve));
  }

  /** Forgets a call that has ended. */
  leave(call: Promise<unknown>): void {
    this.#sleepers.delete(call);
  }

  onCommit(): void {
    this.commits++;
    for (const wake of this.#sleepers.values()) wake();
    this.#sleepers.clear();
  }
}

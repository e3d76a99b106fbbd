// For any number of Raft groups: transfers between accounts without a hash tag, and a consumer that keeps a copy of
// them. The copy's total must be 0 after every batch with a cursor, and the copy must end as the store's.
import { type Rng, sleep } from 'nori-testkit';
import { expect } from 'vitest';
import { FINAL_READ, type Part, SdkPart, textOf } from './part.js';

export class WatchedTotal extends SdkPart implements Part {
  readonly progress = { transfers: 0, batches: 0 };
  readonly quota = { transfers: 5, batches: 3 };
  readonly #prefix = `${this.name} total/`;
  readonly #accounts = Array.from({ length: 12 }, (_, i) => this.#prefix + i);
  readonly #copy = new Map<string, number>();
  readonly #abort = new AbortController();
  readonly #problems: unknown[] = [];

  async run(isDone: () => boolean): Promise<void> {
    void this.#consume();
    await Promise.all([0, 1].map(() => this.#transfer(this.rng.fork(), isDone)));
  }

  async #consume(): Promise<void> {
    const { signal } = this.#abort;
    while (!signal.aborted) {
      try {
        for await (const batch of this.db.watch({ prefix: this.#prefix, initial: true, as: 'text', signal })) {
          if (batch.reset) this.#copy.clear();
          for (const { key, value } of batch.changes) this.#copy.set(key, Number(value));
          if (batch.cursor === undefined || batch.changes.length === 0) continue;
          this.progress.batches++;
          if ([...this.#copy.values()].reduce((sum, each) => sum + each) !== 0) this.#problems.push([...this.#copy]);
        }
      } catch (error) {
        if (!signal.aborted && error.code !== 'COMPACTED')
          await this.attempt(Promise.reject(error)).catch((unexplained) => this.#problems.push(unexplained));
        await sleep(100);
      }
    }
  }

  async #transfer(rng: Rng, isDone: () => boolean): Promise<void> {
    for (; !isDone(); await sleep(rng.int(100))) {
      const [from, ...to] = rng.shuffle(this.#accounts).slice(0, rng.range(2, 4));
      const writes = [from, ...to].map(
        (key) => ({ type: 'increment', key, by: key === from ? -to.length : 1 }) as const,
      );
      if (typeof (await this.attempt(this.db.txn({ writes }))) !== 'string') this.progress.transfers++;
      expect(this.#problems, 'Watch: copies with part of a transaction').toEqual([]);
    }
  }

  async verify(): Promise<void> {
    const isCurrent = async (key: string): Promise<boolean> => {
      const { value } = await this.db.get(key, FINAL_READ);
      return this.#copy.get(key) === (value ? Number(textOf(value)) : undefined);
    };
    const areCurrent = async () => (await Promise.all(this.#accounts.map(isCurrent))).every(Boolean);
    await expect.poll(areCurrent, { timeout: FINAL_READ.timeoutMs, interval: 250 }).toBe(true);
    expect(this.#problems, 'Watch: copies with part of a transaction').toEqual([]);
  }

  override async close(): Promise<void> {
    this.#abort.abort();
    await super.close();
  }
}

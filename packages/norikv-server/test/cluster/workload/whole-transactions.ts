// For one Raft group: callback transactions, half of them with a range, write one value to keys of several shards. A
// live map must never show two values, and ends with the store's.
import { type Rng, sleep } from 'nori-testkit';
import type { LiveMap } from 'norikv-client';
import { expect } from 'vitest';
import { freshValue } from '../store-client.js';
import { FINAL_READ, type Part, SdkPart, textOf } from './part.js';

export class WholeTransactions extends SdkPart implements Part {
  readonly progress = { commits: 0, changes: 0 };
  readonly quota = { commits: 5, changes: 3 };
  readonly #prefix = `${this.name} whole/`;
  readonly #keys = [0, 1, 2, 3].map((i) => this.#prefix + i);
  readonly #split: unknown[] = [];
  #map!: LiveMap<string>;

  override async connect(): Promise<void> {
    await super.connect();
    const onChange = (): void => {
      if (new Set(this.#values()).size > 1) this.#split.push(this.#values());
      this.progress.changes++;
    };
    this.#map = await this.db.liveMap({ prefix: this.#prefix, as: 'text', onChange });
  }

  #values(): (string | undefined)[] {
    return this.#keys.map((key) => this.#map.get(key)?.value);
  }

  async run(isDone: () => boolean): Promise<void> {
    await Promise.all([false, true].map((hasRange) => this.#write(this.rng.fork(), hasRange, isDone)));
  }

  async #write(rng: Rng, hasRange: boolean, isDone: () => boolean): Promise<void> {
    for (; !isDone(); await sleep(rng.int(200))) {
      const commit = this.db.transact(async (tx) => {
        if (hasRange) await tx.count({ prefix: `${this.name} empty/` });
        const value = freshValue();
        for (const key of this.#keys) tx.put(key, value);
      });
      if ((await this.attempt(commit)) === undefined) this.progress.commits++;
      expect(this.#split, 'Live map: states with part of a transaction').toEqual([]);
    }
  }

  async verify(): Promise<void> {
    const isCurrent = async () => textOf((await this.db.get(this.#keys[0], FINAL_READ)).value) === this.#values()[0];
    await expect.poll(isCurrent, { timeout: FINAL_READ.timeoutMs, interval: 250 }).toBe(true);
    expect(this.#split, 'Live map: states with part of a transaction').toEqual([]);
  }
}

// Reads the keys of a history through a snapshot or a callback's `tx`, and records what the reads show.
import type { Rng } from 'nori-testkit';
import { type TextWrite, textOf } from '../../clients/txn-requests.js';
import type { History, Sight } from '../transactions/txn-histories.js';

export interface TextRange {
  readonly prefix: string;
  readonly gte?: string;
  readonly gt?: string;
  readonly lte?: string;
  readonly lt?: string;
}

const covers = ({ prefix, gte = '', gt = '', lte = '\uffff', lt = '\uffff' }: TextRange, key: string): boolean =>
  key.startsWith(prefix) && key >= gte && key > gt && key <= lte && key < lt;

const sightOf = (key: string, entry): Sight =>
  entry?.value === undefined
    ? { keys: [key], count: entry === undefined ? 0 : 1 }
    : { key, value: textOf(entry.value), version: entry.version, expiresAtMs: entry.expiresAtMs };

export class ViewReader {
  readonly sees: Sight[] = [];
  /** The keys of its gets, which a commit checks. */
  readonly checked: string[] = [];
  /** When the last result arrived. */
  readAt: number;
  hasScanned = false;
  /** A callback's puts and deletes so far. Reads must show them, and say nothing about those keys in the store. */
  readonly own = new Map<string, TextWrite>();
  readonly #view;
  readonly #history: History;
  readonly #now: () => number;

  /** @param view has the `get`, `getMany`, `scan` and `count` of norikv-client */
  constructor(view, history: History, now: () => number) {
    this.#view = view;
    this.#history = history;
    this.#now = now;
    this.readAt = now();
  }

  #see(sight: Sight): void {
    const keys = 'key' in sight ? [sight.key] : sight.keys;
    const own = keys.flatMap((key) => this.own.get(key) ?? []);
    if (own.length > 0) {
      const others = keys.filter((key) => !this.own.has(key));
      const count = ('key' in sight ? 1 : sight.count) - own.filter(({ kind }) => kind === 'put').length;
      if (count < 0 || count > others.length || ('key' in sight && sight.value !== own[0].value)) {
        throw new Error(`A callback sees ${JSON.stringify(sight)} after its own ${JSON.stringify(own)}`);
      }
      if (others.length > 0) this.#see({ keys: others, count });
      return;
    }
    this.sees.push(sight);
    this.readAt = this.#now();
  }

  async get(...keys: readonly string[]): Promise<void> {
    const entries = keys.length === 1 ? [await this.#view.get(keys[0])] : await this.#view.getMany(keys);
    this.checked.push(...keys.filter((key) => !this.own.has(key)));
    for (const [at, key] of keys.entries()) this.#see(sightOf(key, entries[at]));
  }

  async count(range: TextRange = { prefix: this.#history.prefix }): Promise<number> {
    this.hasScanned = true;
    const count = await this.#view.count(range);
    this.#see({ keys: this.#history.keys.filter((key) => covers(range, key)), count });
    return count;
  }

  /** Each entry also shows that the keys before it are absent, even if a later page fails. */
  async scan(
    options: TextRange & { reverse?: boolean; keysOnly?: boolean; limit?: number } = { prefix: this.#history.prefix },
  ): Promise<void> {
    this.hasScanned = true;
    const ahead = this.#history.keys.filter((key) => covers(options, key));
    if (options.reverse) ahead.reverse();
    let entries = 0;
    for await (const entry of this.#view.scan(options)) {
      const key = textOf(entry.key);
      const at = ahead.indexOf(key);
      if (at < 0) throw new Error(`A scan of ${JSON.stringify(options)} returns ${key} out of its order or range`);
      if (at > 0) this.#see({ keys: ahead.splice(0, at), count: 0 });
      this.#see(sightOf(ahead.shift()!, entry));
      entries++;
    }
    if (entries !== options.limit && ahead.length > 0) this.#see({ keys: ahead, count: 0 });
  }

  /** Enough pages for a node to build a mirror of the snapshot, and to read from it. */
  async scanOften(times: number): Promise<void> {
    for (let left = times; left > 0; left--) await this.scan({ prefix: this.#history.prefix, reverse: left % 2 === 0 });
  }

  anyGet(rng: Rng): Promise<void> {
    return this.get(...rng.shuffle(this.#history.keys).slice(0, rng.pick([1, 1, 2, 3])));
  }

  /** A scan or count of the whole history, of its hash tag, or between bounds. */
  async anyRange(rng: Rng): Promise<void> {
    const { prefix, tag, keys } = this.#history;
    const [low, high] = rng.shuffle(keys).slice(0, 2).sort();
    const bounded = { prefix, [rng.pick(['gte', 'gt'])]: low, [rng.pick(['lte', 'lt'])]: high };
    const range = rng.pick([{ prefix }, { prefix }, { prefix: tag }, bounded]);
    const limit = rng.chance(0.2) ? rng.range(1, 2) : undefined;
    if (rng.chance(0.3)) await this.count(range);
    else await this.scan({ ...range, reverse: rng.chance(0.5), keysOnly: rng.chance(0.2), limit });
  }

  any(rng: Rng): Promise<void> {
    return rng.chance(0.5) ? this.anyGet(rng) : this.anyRange(rng);
  }
}

import { compareKeys, compareRange, prefixHigh } from '../base/bytes.js';
import type { Table } from './table.js';

/**
 * The disjoint, ordered tables of a level below L0, or of one run in L0. The search for a key's table compares the four
 * bytes that follow the common prefix of the tables' largest keys, and rarely whole keys.
 */
export class SortedRun {
  readonly tables: readonly Table[];
  /** The common prefix of the largest keys. */
  readonly #common: Uint8Array;
  /** The next four bytes of each largest key; see `prefixHigh`. */
  readonly #words: Int32Array;

  /** @param tables at least one */
  constructor(tables: readonly Table[]) {
    this.tables = tables;
    const first = tables[0]!.largestKey;
    const last = tables.at(-1)!.largestKey;
    let common = 0;
    // The keys are sorted, so all share the common prefix of the first and the last.
    while (common < first.length && common < last.length && first[common] === last[common]) common++;
    this.#common = first.subarray(0, common);
    this.#words = Int32Array.from(tables, ({ largestKey }) =>
      prefixHigh(largestKey, common, largestKey.length - common),
    );
  }

  /** The only table that may hold `key`: the first whose largest key is not before it; undefined if there is none. */
  tableFor(key: Uint8Array): Table | undefined {
    return this.tables[this.indexFor(key)];
  }

  /** The index of {@link tableFor}, or the number of tables. */
  indexFor(key: Uint8Array): number {
    const { tables } = this;
    const common = this.#common.length;
    if (common > 0) {
      const head = key.length < common ? key.length : common;
      const order = compareRange(key, 0, head, this.#common, 0, common, 0);
      if (order !== 0) return order < 0 ? 0 : tables.length;
    }
    const words = this.#words;
    const word = prefixHigh(key, common, key.length - common);
    let low = 0;
    let high = words.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const other = words[middle]!;
      if (other < word || (other === word && compareKeys(tables[middle]!.largestKey, key) < 0)) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

import type { RunItem } from './scan-merge.js';
import { compareKeys } from './scan-range.js';

/**
 * The first keys in scan order among all that were read so far. Once there are enough to fill the page, no key after
 * the last of them matters.
 */
export class NearestKeys {
  readonly #count: number;
  readonly #sign: number;
  /** In scan order, at most `count`. */
  readonly #keys: Uint8Array[] = [];

  constructor(count: number, reverse: boolean) {
    this.#count = count;
    this.#sign = reverse ? -1 : 1;
  }

  /** Undefined while there are fewer than `count` keys. */
  get last(): Uint8Array | undefined {
    return this.#keys[this.#count - 1];
  }

  /** Adds items that are in scan order. Expired keys and placeholders do not count. */
  add(items: readonly RunItem[]): void {
    const keys = this.#keys;
    for (const { key, isExpired, isSkipped } of items) {
      if (isExpired || isSkipped) continue;
      const at = this.#insertionPoint(key);
      if (at === this.#count) return;
      if (keys.length === this.#count) keys.pop();
      keys.splice(at, 0, key);
    }
  }

  #insertionPoint(key: Uint8Array): number {
    let low = 0;
    let high = this.#keys.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (compareKeys(this.#keys[middle]!, key) * this.#sign < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

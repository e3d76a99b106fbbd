// Decides whether a user's prefix grants cover a key or a range.
import type { Permissions } from '../../domain/users/user.js';
import type { ScanQuery } from '../../ports/kv.js';
import { compareKeys, NO_TOKEN, rangeOf } from '../scan/scan-range.js';

const NO_BYTES = new Uint8Array(0);

/** 0 if `key` starts with `prefix`. Otherwise negative if it sorts before all keys that do, and positive if after. */
const compareToPrefix = (key: Uint8Array, prefix: Uint8Array): number => {
  const length = Math.min(key.length, prefix.length);
  for (let i = 0; i < length; i++) if (key[i] !== prefix[i]) return key[i]! - prefix[i]!;
  return length - prefix.length;
};

/** Sorted prefixes, none of which starts with another. They cover disjoint ranges, so a binary search finds a key's. */
class PrefixSet {
  readonly #prefixes: Uint8Array[] = [];

  constructor(prefixes: readonly Uint8Array[]) {
    for (const prefix of prefixes.toSorted(compareKeys)) {
      const last = this.#prefixes.at(-1);
      if (last === undefined || compareToPrefix(prefix, last) !== 0) this.#prefixes.push(prefix);
    }
  }

  /** The prefix that `key` starts with. */
  find(key: Uint8Array): Uint8Array | undefined {
    let low = 0;
    let high = this.#prefixes.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const prefix = this.#prefixes[middle]!;
      const order = compareToPrefix(key, prefix);
      if (order === 0) return prefix;
      if (order < 0) high = middle;
      else low = middle + 1;
    }
    return undefined;
  }
}

/** The least key that is greater than `key`. */
const successor = (key: Uint8Array): Uint8Array => {
  const next = new Uint8Array(key.length + 1);
  next.set(key);
  return next;
};

/** The keys that one user may read and write. Checking a key allocates nothing. */
export class Grants {
  readonly #readable: PrefixSet;
  readonly #writable: PrefixSet;

  constructor({ isAdmin, grants }: Permissions) {
    const all = isAdmin ? [{ prefix: NO_BYTES, canWrite: true }] : grants;
    this.#readable = new PrefixSet(all.map(({ prefix }) => prefix));
    this.#writable = new PrefixSet(all.filter(({ canWrite }) => canWrite).map(({ prefix }) => prefix));
  }

  canRead(key: Uint8Array): boolean {
    return this.#readable.find(key) !== undefined;
  }

  canWrite(key: Uint8Array): boolean {
    return this.#writable.find(key) !== undefined;
  }

  /**
   * Whether one grant covers every key that the page could hold: a write grant with `forDelete`. An empty range needs
   * none.
   * @throws NodeError `INVALID_ARGUMENT`
   */
  canScan(query: ScanQuery): boolean {
    const { lower, lowerExclusive, upper, upperExclusive } = rangeOf(query);
    const first = lower !== undefined && lowerExclusive ? successor(lower) : (lower ?? NO_BYTES);
    const end = upper === undefined || upperExclusive ? upper : successor(upper);
    if (end !== undefined && compareKeys(first, end) >= 0) return true;
    const prefix = (query.forDelete ? this.#writable : this.#readable).find(first);
    if (prefix === undefined) return false;
    const granted = rangeOf({ ...query, prefix, start: undefined, end: undefined, token: NO_TOKEN }).upper;
    return granted === undefined || (end !== undefined && compareKeys(end, granted) <= 0);
  }
}

// Decides whether a user's prefix grants cover a key or a range.

import type { KeyRange } from '../../domain/kv/scan-range.js';
import { compareKeys } from '../../domain/kv/scan-range.js';
import type { Permissions } from '../../domain/users/user.js';
import type { ScanQuery } from '../../ports/kv.js';
import { coveredRange, isEmptyRange } from '../scan/covered-range.js';
import { NO_TOKEN, prefixEnd } from '../scan/scan-range.js';

const NO_BYTES = new Uint8Array(0);

/** 0 if `key` starts with `prefix`. Otherwise negative if it sorts before all keys that do, and positive if after. */
const compareToPrefix = (key: Uint8Array, prefix: Uint8Array): number => {
  const length = Math.min(key.length, prefix.length);
  for (let i = 0; i < length; i++) if (key[i] !== prefix[i]) return key[i]! - prefix[i]!;
  return length - prefix.length;
};

/** Sorted prefixes, none of which starts with another. They cover disjoint ranges, so a binary search finds a key's. */
class PrefixSet {
  readonly prefixes: Uint8Array[] = [];

  constructor(prefixes: readonly Uint8Array[]) {
    for (const prefix of prefixes.toSorted(compareKeys)) {
      const last = this.prefixes.at(-1);
      if (last === undefined || compareToPrefix(prefix, last) !== 0) this.prefixes.push(prefix);
    }
  }

  /** The prefix that `key` starts with. */
  find(key: Uint8Array): Uint8Array | undefined {
    let low = 0;
    let high = this.prefixes.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const prefix = this.prefixes[middle]!;
      const order = compareToPrefix(key, prefix);
      if (order === 0) return prefix;
      if (order < 0) high = middle;
      else low = middle + 1;
    }
    return undefined;
  }

  /** Whether the range is empty, or all its keys start with one of the prefixes. */
  covers(range: KeyRange): boolean {
    if (isEmptyRange(range)) return true;
    const prefix = this.find(range.start);
    if (prefix === undefined) return false;
    const granted = prefixEnd(prefix);
    return granted === undefined || (range.end.length > 0 && compareKeys(range.end, granted) <= 0);
  }
}

/** The keys that one user may read and write. Checking a key allocates nothing. */
export class Grants {
  readonly isEmpty: boolean;
  readonly #readable: PrefixSet;
  readonly #writable: PrefixSet;

  constructor({ isAdmin, grants }: Permissions) {
    const all = isAdmin ? [{ prefix: NO_BYTES, canWrite: true }] : grants;
    this.isEmpty = all.length === 0;
    this.#readable = new PrefixSet(all.map(({ prefix }) => prefix));
    this.#writable = new PrefixSet(all.filter(({ canWrite }) => canWrite).map(({ prefix }) => prefix));
  }

  get readable(): readonly Uint8Array[] {
    return this.#readable.prefixes;
  }

  canRead(key: Uint8Array): boolean {
    return this.#readable.find(key) !== undefined;
  }

  canWrite(key: Uint8Array): boolean {
    return this.#writable.find(key) !== undefined;
  }

  /**
   * Whether one grant covers every key that the page could hold: a write grant with `forDelete`. An empty range needs
   * none, unless the scan has an effect. A view then needs any grant, and a delete one for its prefix or start.
   * @throws NodeError `INVALID_ARGUMENT`
   */
  canScan(query: ScanQuery): boolean {
    const range = coveredRange(query, NO_TOKEN);
    if (!isEmptyRange(range)) return (query.forDelete ? this.#writable : this.#readable).covers(range);
    if (query.forDelete) return this.canWrite(query.prefix) || this.canWrite(query.start ?? NO_BYTES);
    return !this.isEmpty || (query.view === undefined && !query.openSnapshot);
  }

  /** The same for a range that a transaction requires to be unchanged. */
  canReadRange(range: KeyRange): boolean {
    return this.#readable.covers(range);
  }
}

// The keys and prefixes of a watch. They are held as text with one character per byte (`keyText`), which sorts as the
// bytes do, can index a map, and takes a fraction of the memory of a typed array.

/** A summary has at most this many keys and prefixes, each of at most this length. */
const SUMMARY_COUNT_MAX = 64;
const SUMMARY_LENGTH_MAX = 128;
const NONE: readonly string[] = [];

/** Compares the first `length` bytes of a key with a text. */
const compare = (key: Uint8Array, length: number, text: string): number => {
  const common = Math.min(length, text.length);
  for (let i = 0; i < common; i++) {
    const order = key[i]! - text.charCodeAt(i);
    if (order !== 0) return order;
  }
  return length - text.length;
};

/** A binary search for the key itself, or for one of its prefixes. */
const search = (sorted: readonly string[], key: Uint8Array, match: 'as-prefix' | 'exact'): boolean => {
  let low = 0;
  let high = sorted.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    const text = sorted[middle]!;
    const order = compare(key, match === 'as-prefix' ? Math.min(key.length, text.length) : key.length, text);
    if (order === 0) return true;
    if (order < 0) high = middle;
    else low = middle + 1;
  }
  return false;
};

const commonLength = (a: string, b: string): number => {
  let length = 0;
  while (length < a.length && a[length] === b[length]) length++;
  return length;
};

/** The inverse of `keyText`. */
export const keyBytes = (text: string): Uint8Array => Buffer.from(text, 'latin1');

/** A normalized set of keys and prefixes: both are sorted, and none is covered by another. */
export class KeyRanges {
  readonly keys: readonly string[];
  readonly prefixes: readonly string[];

  constructor(keys: readonly string[], prefixes: readonly string[]) {
    const outermost: string[] = [];
    for (const prefix of prefixes.toSorted()) {
      if (outermost.length === 0 || !prefix.startsWith(outermost.at(-1)!)) outermost.push(prefix);
    }
    const uncovered = [...new Set(keys)].filter((key) => !search(outermost, keyBytes(key), 'as-prefix'));
    // The copies have no spare capacity.
    this.keys = uncovered.length === 0 ? NONE : uncovered.toSorted();
    this.prefixes = outermost.length === 0 ? NONE : outermost.slice();
  }

  static union(all: readonly KeyRanges[]): KeyRanges {
    return new KeyRanges(
      all.flatMap(({ keys }) => keys),
      all.flatMap(({ prefixes }) => prefixes),
    );
  }

  has(key: Uint8Array): boolean {
    return search(this.prefixes, key, 'as-prefix') || search(this.keys, key, 'exact');
  }

  /** Whether this has every key that `other` has. */
  covers(other: KeyRanges): boolean {
    return (
      other.keys.every((key) => this.has(keyBytes(key))) &&
      other.prefixes.every((prefix) => search(this.prefixes, keyBytes(prefix), 'as-prefix'))
    );
  }

  /** Ranges of bounded size that cover these. If there are too many, all are shortened to common prefixes. */
  summary(): KeyRanges {
    const all = [...this.keys, ...this.prefixes].sort();
    if (all.length <= SUMMARY_COUNT_MAX && all.every((each) => each.length <= SUMMARY_LENGTH_MAX)) return this;
    // Two neighbours stay distinct only if they differ before the cut. Half of the room is left for later additions.
    const common = Uint16Array.from(all.slice(1), (each, at) => commonLength(all[at]!, each)).sort();
    const length = Math.min(common[SUMMARY_COUNT_MAX / 2] ?? SUMMARY_LENGTH_MAX, SUMMARY_LENGTH_MAX);
    const shortened = all.map((each) => each.slice(0, length));
    return new KeyRanges(NONE, shortened);
  }
}

export const NO_RANGES = new KeyRanges(NONE, NONE);

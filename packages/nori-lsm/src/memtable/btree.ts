import { compareRange, prefixHigh, prefixLow } from '../base/bytes.js';
import { END, ENTRY_WORDS, type Grow, PADDING_BYTES } from './arena.js';
import { BTreeNodes, COLUMNS_WORDS, prefetchLines, SKIP, SLOTS } from './btree-nodes.js';

const HALF = SLOTS / 2;
/** Maximum distance of a split point from the middle of a leaf. */
const SPLIT_RANGE = SLOTS / 4;
/** Key bytes in a pair of prefix words. */
const WORD_PAIR_BYTES = 8;

// Header words, other than END.
const ROOT = 1;
const LEVELS = 2;
const LAST_LEAF = 3;
const COUNT = 4;
const FIRST_LEAF = 8;

// Word offsets in nodes.
const NEXT = 3;
const PREVIOUS = 4;
const LEAF_COLUMNS = 5;
const LEAF_WORDS = LEAF_COLUMNS + COLUMNS_WORDS;
const INNER_COLUMNS = 3;
const CHILDREN = INNER_COLUMNS + COLUMNS_WORDS;
const INNER_WORDS = CHILDREN + SLOTS + 1;
/** Words that a leaf split allocates, excluding inner nodes: the new leaf and a separator. */
const SPLIT_WORDS = LEAF_WORDS + ENTRY_WORDS;
/** Maximum levels of inner nodes, enough for 2^32 entries. */
const LEVELS_MAX = 8;

/** Bytes an empty tree uses. */
export const EMPTY_BYTES = (FIRST_LEAF + LEAF_WORDS) * 4;
/**
 * Estimated bytes per entry beyond its key and value: its own words, plus its share of a leaf that is a third full.
 * Random inserts leave leaves two thirds full. The arena grows if the estimate is too low.
 */
export const ENTRY_OVERHEAD = (ENTRY_WORDS + 2) * 4 + 3 + PADDING_BYTES + Math.ceil((LEAF_WORDS * 4 * 3) / SLOTS);

/** A position in the tree. Any insert or removal invalidates it; see {@link BTree.changes}. */
export class BTreePosition {
  leaf = 0;
  slot = 0;
  /** The current entry; 0 past either end. */
  entry = 0;
}

/**
 * The index of a memtable: a B+ tree in the same arena as its entries. Random inserts and lookups take half as long as
 * in a skip list, and ascending inserts slightly longer. Worker threads read the arena without copying. Entries are
 * ordered by key ascending, then by sequence number descending.
 *
 *   header  1 root   2 levels of inner nodes   3 last leaf   4 entry count   5 first free word   8 first leaf
 *   leaf    +0 count   +1 skip   +2 prefix   +3 next leaf   +4 previous leaf   then the columns
 *   inner   +0 count   +1 skip   +2 prefix   then the columns and count + 1 children
 *
 * `BTreeNodes` describes the columns. Inner nodes hold the shortest separators. A leaf is split where neighbouring keys
 * share the least, so keys with a common prefix get leaves of their own, in which the prefix words distinguish them. A
 * leaf can be empty after a rollback.
 *
 * Only one thread writes, and only while no other thread reads. A sealed tree is immutable.
 */
export class BTree extends BTreeNodes {
  /** Incremented by each insert and removal, which invalidate positions. */
  changes = 0;
  /** The path of the last descent: inner nodes and slots by level, then the leaf and slot. */
  readonly #path = new Int32Array(LEVELS_MAX);
  readonly #pathSlots = new Int32Array(LEVELS_MAX);
  #leaf = 0;
  #slot = 0;
  #lastInserted = 0;
  /** The last insert was at the end, so the next one probably is too. */
  #isAscending = false;

  /** Creates an empty tree. `memory` need not be zeroed. */
  static create(memory: SharedArrayBuffer, grow: Grow): BTree {
    const tree = new BTree(memory, grow);
    const { words } = tree;
    words.fill(0, 0, FIRST_LEAF + LEAF_COLUMNS);
    words[ROOT] = words[LAST_LEAF] = FIRST_LEAF;
    words[END] = FIRST_LEAF + LEAF_WORDS;
    return tree;
  }

  /** Attaches to a sealed tree from another thread, for reading only. */
  static attach(memory: SharedArrayBuffer): BTree {
    return new BTree(memory, () => {
      throw new Error('An attached tree cannot grow.');
    });
  }

  /** Entries in the tree. */
  get count(): number {
    return this.words[COUNT]!;
  }

  /**
   * Inserts an entry with the highest `seq` so far. If the key's previous version is newer than `pinnedSeq`, no reader
   * can need it, so it is overwritten in place where possible. An overwrite keeps positions valid.
   */
  put(key: Uint8Array, seq: number, kind: number, expiresAtMs: number, value: Uint8Array, pinnedSeq: number): void {
    this.#findPlace(key, 0, key.length, seq);
    const before = this.#entryHere();
    if (before !== 0 && this.seqOf(before) > pinnedSeq && this.keyEquals(before, key)) {
      if (this.overwrite(before, key, seq, kind, expiresAtMs, value)) return;
    }
    this.#insertHere(this.addEntry(this.copyPairIn(key, value), key.length, seq, kind, expiresAtMs, value.length));
  }

  /**
   * Inserts an entry whose key and value are already in the arena at `dataStart`. `key` is another copy of the key,
   * used for the search. No other entry may have the same key and `seq`.
   */
  insertAt(
    dataStart: number,
    key: Uint8Array,
    keyStart: number,
    keyLength: number,
    seq: number,
    kind: number,
    expiresAtMs: number,
    valueLength: number,
  ): void {
    this.#findPlace(key, keyStart, keyLength, seq);
    this.#insertHere(this.addEntry(dataStart, keyLength, seq, kind, expiresAtMs, valueLength));
  }

  /** Finds the insert position of a key. */
  #findPlace(key: Uint8Array, keyStart: number, keyLength: number, seq: number): void {
    if (this.#isAscending && this.#findEnd(key, keyStart, keyLength)) return;
    this.#descend(key, keyStart, keyLength, seq, 'insert');
  }

  /** Inserts an entry where the last descent ended. */
  #insertHere(entry: number): void {
    if (this.words[this.#leaf] === SLOTS) this.reserve(SPLIT_WORDS + (this.words[LEVELS]! + 1) * INNER_WORDS);
    this.#addToLeaf(entry);
    this.#lastInserted = entry;
    this.words[COUNT] = this.words[COUNT]! + 1;
    this.changes++;
  }

  /** Removes version `seq` of a key, if present. Its memory is not reclaimed. */
  remove(key: Uint8Array, keyStart: number, keyLength: number, seq: number): void {
    this.#descend(key, keyStart, keyLength, seq);
    const { words } = this;
    const place = this.#placeHere();
    if (place.entry === 0 || this.seqOf(place.entry) !== seq) return;
    const { leaf, slot } = place;
    const left = words[leaf]! - 1;
    for (let column = leaf + LEAF_COLUMNS, i = 0; i < 3; i++, column += SLOTS) {
      words.copyWithin(column + slot, column + slot + 1, column + left + 1);
    }
    words[leaf] = left;
    words[COUNT] = words[COUNT]! - 1;
    this.#lastInserted = 0;
    this.changes++;
  }

  /** The newest version of `key` at or below `seq`; 0 if there is none. */
  find(key: Uint8Array, seq: number): number {
    if (this.words[COUNT] === 0) return 0;
    this.#descend(key, 0, key.length, seq);
    const entry = this.#entryHere();
    return entry !== 0 && this.keyEquals(entry, key) ? entry : 0;
  }

  /** Moves `position` to the first entry at or after (`key`, `seq`). */
  seek(position: BTreePosition, key: Uint8Array, keyStart: number, keyLength: number, seq: number): void {
    this.#descend(key, keyStart, keyLength, seq);
    const { leaf, slot, entry } = this.#placeHere();
    position.leaf = leaf;
    position.slot = slot;
    position.entry = entry;
  }

  first(position: BTreePosition): void {
    position.leaf = FIRST_LEAF;
    position.slot = -1;
    this.next(position);
  }

  last(position: BTreePosition): void {
    position.leaf = this.words[LAST_LEAF]!;
    position.slot = this.words[position.leaf]!;
    this.previous(position);
  }

  next(position: BTreePosition): void {
    const { words } = this;
    let { leaf } = position;
    let slot = position.slot + 1;
    while (slot >= words[leaf]!) {
      const next = words[leaf + NEXT]!;
      if (next === 0) {
        position.entry = 0;
        return;
      }
      leaf = next;
      slot = 0;
    }
    position.leaf = leaf;
    position.slot = slot;
    position.entry = words[leaf + LEAF_COLUMNS + 2 * SLOTS + slot]!;
  }

  previous(position: BTreePosition): void {
    const { words } = this;
    let { leaf } = position;
    let slot = position.slot - 1;
    while (slot < 0) {
      leaf = words[leaf + PREVIOUS]!;
      if (leaf === 0) {
        position.entry = 0;
        return;
      }
      slot = words[leaf]! - 1;
    }
    position.leaf = leaf;
    position.slot = slot;
    position.entry = words[leaf + LEAF_COLUMNS + 2 * SLOTS + slot]!;
  }

  /** Prefetches the entries of a leaf into the CPU cache. */
  prefetchEntries(leaf: number): void {
    this.prefetchEntriesOf(leaf, leaf + LEAF_COLUMNS);
  }

  /** The first entry at or after the end of the last descent; 0 if there is none. */
  #entryHere(): number {
    const { words } = this;
    let leaf = this.#leaf;
    let slot = this.#slot;
    while (slot >= words[leaf]!) {
      leaf = words[leaf + NEXT]!;
      if (leaf === 0) return 0;
      slot = 0;
    }
    return words[leaf + LEAF_COLUMNS + 2 * SLOTS + slot]!;
  }

  /** As `#entryHere`, but returns the position. */
  #placeHere(): BTreePosition {
    place.leaf = this.#leaf;
    place.slot = this.#slot - 1;
    this.next(place);
    if (place.entry === 0) place.slot = this.words[place.leaf]!;
    return place;
  }

  /** Fast path for ascending inserts: if the key sorts after all entries, sets the descent path to the end. */
  #findEnd(key: Uint8Array, keyStart: number, keyLength: number): boolean {
    const { words } = this;
    const leaf = words[LAST_LEAF]!;
    const count = words[leaf]!;
    if (count === 0) return false;
    const last = words[leaf + LEAF_COLUMNS + 2 * SLOTS + count - 1]!;
    const length = words[last + 2]!;
    if (compareRange(this.bytes, words[last + 4]!, length, key, keyStart, keyLength, 0) >= 0) return false;
    let node = words[ROOT]!;
    for (let level = words[LEVELS]! - 1; level >= 0; level--) {
      this.#path[level] = node;
      this.#pathSlots[level] = words[node]!;
      node = words[node + CHILDREN + words[node]!]!;
    }
    this.#leaf = leaf;
    this.#slot = count;
    const skip = words[leaf + SKIP]!;
    const order = skip === 0 ? 0 : this.comparePrefix(leaf, key, keyStart, keyLength, 0, skip);
    if (order === 0) this.common = -1;
    return true;
  }

  /**
   * Finds the leaf and slot of the first entry at or after (`key`, `seq`). The slot may be one past the leaf's last.
   */
  #descend(
    key: Uint8Array,
    keyStart: number,
    keyLength: number,
    seq: number,
    purpose: 'insert' | 'lookup' = 'lookup',
  ): void {
    const { words } = this;
    let node = words[ROOT]!;
    // matched: key bytes known to be shared by all keys below the node. taken: the offset of `high` and `low`.
    let matched = 0;
    let taken = -1;
    let high = 0;
    let low = 0;
    for (let level = words[LEVELS]!; ; level--) {
      const columns = node + (level > 0 ? INNER_COLUMNS : LEAF_COLUMNS);
      const count = words[node]!;
      const skip = words[node + SKIP]!;
      if (purpose === 'insert') prefetchLines(words, columns);
      this.common = -1;
      let order = 0;
      if (skip > matched) {
        order = this.comparePrefix(node, key, keyStart, keyLength, matched, skip);
      }
      let slot = order < 0 ? 0 : count;
      if (order === 0) {
        if (taken !== skip) {
          taken = skip;
          high = prefixHigh(key, keyStart + skip, keyLength - skip);
          low = prefixLow(key, keyStart + skip, keyLength - skip);
        }
        slot = this.search(columns, count, key, keyStart, keyLength, seq, skip, high, low);
        if (skip > matched && slot > 0 && slot < count) matched = skip;
      }
      if (level === 0) {
        this.#leaf = node;
        this.#slot = slot;
        return;
      }
      this.#path[level - 1] = node;
      this.#pathSlots[level - 1] = slot;
      node = words[node + CHILDREN + slot]!;
    }
  }

  /** Adds an entry to the leaf of the last descent, and splits the leaf if it is full. */
  #addToLeaf(entry: number): void {
    const { words } = this;
    let leaf = this.#leaf;
    let slot = this.#slot;
    if (this.common >= 0) this.takeWords(leaf, leaf + LEAF_COLUMNS, this.common);
    const count = words[leaf]!;
    this.#isAscending = slot === count && leaf === words[LAST_LEAF];
    if (count < SLOTS) {
      this.putIn(leaf, leaf + LEAF_COLUMNS, slot, entry);
      return;
    }
    const right = this.newNode(LEAF_WORDS, leaf);
    // For ascending inserts, leave the old leaf full instead of splitting it in half.
    const isRun =
      slot === count &&
      (this.#isAscending || words[leaf + LEAF_COLUMNS + 2 * SLOTS + count - 1] === this.#lastInserted);
    const middle = isRun ? SLOTS : this.#splitPoint(leaf);
    this.moveColumns(leaf, leaf + LEAF_COLUMNS, middle, right, right + LEAF_COLUMNS);
    this.#link(leaf, right);
    const left = leaf;
    if (slot > middle || isRun) {
      leaf = right;
      slot -= middle;
    }
    this.putIn(leaf, leaf + LEAF_COLUMNS, slot, entry);
    this.chooseSkip(left, left + LEAF_COLUMNS);
    this.chooseSkip(right, right + LEAF_COLUMNS);
    this.#addToParent(this.#separatorOf(left, right), left, right);
  }

  /** Chooses a split point near the middle of a full leaf, where neighbouring keys share the shortest prefix. */
  #splitPoint(leaf: number): number {
    const { words } = this;
    const highs = leaf + LEAF_COLUMNS;
    const lows = highs + SLOTS;
    let best = HALF;
    let least = WORD_PAIR_BYTES + 1;
    for (let distance = 0; distance < SPLIT_RANGE; distance++) {
      for (let side = 0; side < 2; side++) {
        const at = side === 0 ? HALF + distance : HALF - distance;
        const high = words[highs + at - 1]! ^ words[highs + at]!;
        const shared =
          (high !== 0 ? Math.clz32(high) : 32 + Math.clz32(words[lows + at - 1]! ^ words[lows + at]!)) >>> 3;
        if (shared < least) {
          least = shared;
          best = at;
        }
      }
    }
    return best;
  }

  /** Creates the shortest separator between two leaves. Later keys then go to the leaf whose prefix they share. */
  #separatorOf(left: number, right: number): number {
    const { words, bytes } = this;
    const last = words[left + LEAF_COLUMNS + 2 * SLOTS + words[left]! - 1]!;
    const first = words[right + LEAF_COLUMNS + 2 * SLOTS]!;
    const lastStart = words[last + 4]!;
    const firstStart = words[first + 4]!;
    const common = Math.min(words[last + 2]!, words[first + 2]!);
    let shared = 0;
    while (shared < common && bytes[lastStart + shared] === bytes[firstStart + shared]) shared++;
    // Two versions of one key. Only the newest is ever overwritten, so the older one is a stable separator.
    if (shared === words[first + 2]!) return first;
    return this.addEntry(firstStart, shared + 1, Number.MAX_SAFE_INTEGER, 0, 0, 0);
  }

  /** Links a new right sibling into the parent, and splits ancestors that overflow. */
  #addToParent(separator: number, left: number, right: number): void {
    const { words } = this;
    const levels = words[LEVELS]!;
    let entry = separator;
    let child = right;
    for (let level = 0; level < levels; level++) {
      let node = this.#path[level]!;
      let slot = this.#pathSlots[level]!;
      if (words[node]! < SLOTS) {
        this.#putChild(node, slot, entry, child);
        return;
      }
      const next = this.newNode(INNER_WORDS, node);
      if (slot === SLOTS) {
        words[next + SKIP] = 0;
        words[next + CHILDREN] = child;
      } else {
        // Promote the middle separator.
        const promoted = words[node + INNER_COLUMNS + 2 * SLOTS + HALF]!;
        this.moveColumns(node, node + INNER_COLUMNS, HALF + 1, next, next + INNER_COLUMNS);
        words.copyWithin(next + CHILDREN, node + CHILDREN + HALF + 1, node + CHILDREN + SLOTS + 1);
        words[node] = HALF;
        const full = node;
        if (slot > HALF) {
          node = next;
          slot -= HALF + 1;
        }
        this.#putChild(node, slot, entry, child);
        this.chooseSkip(full, full + INNER_COLUMNS);
        this.chooseSkip(next, next + INNER_COLUMNS);
        entry = promoted;
      }
      child = next;
    }
    const root = this.newNode(INNER_WORDS, 0);
    words[root + CHILDREN] = levels === 0 ? left : words[ROOT]!;
    words[ROOT] = root;
    words[LEVELS] = levels + 1;
    this.#putChild(root, 0, entry, child);
  }

  #putChild(node: number, slot: number, entry: number, child: number): void {
    const { words } = this;
    const columns = node + INNER_COLUMNS;
    const count = words[node]!;
    const skip = words[node + SKIP]!;
    if (skip > 0) {
      const start = words[entry + 4]!;
      const order = this.comparePrefix(node, this.bytes, start, words[entry + 2]!, 0, skip);
      if (order !== 0) this.takeWords(node, columns, this.common);
    }
    this.putIn(node, columns, slot, entry);
    words.copyWithin(node + CHILDREN + slot + 2, node + CHILDREN + slot + 1, node + CHILDREN + count + 1);
    words[node + CHILDREN + slot + 1] = child;
    if (count >= 3 && (count & (count + 1)) === 0) this.chooseSkip(node, columns);
  }

  #link(left: number, right: number): void {
    const { words } = this;
    const next = words[left + NEXT]!;
    words[right + NEXT] = next;
    words[right + PREVIOUS] = left;
    words[left + NEXT] = right;
    if (next === 0) words[LAST_LEAF] = right;
    else words[next + PREVIOUS] = right;
  }
}

/** A scratch position, reused to avoid allocation. Its users are not reentrant. */
const place = new BTreePosition();

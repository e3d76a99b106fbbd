// The sorted entries of a memtable: a B+ tree in the memory that they lie in (entry-memory.ts). One thread inserts, and only while no
// other thread reads; a sealed tree is immutable. Why a tree: docs/decisions.md.
//
// The header:
//
//   1 root   2 levels of inner nodes   3 last leaf   4 entries   5 first free word       the first leaf is at word 8
//
//   leaf:   +0 count   +1 skip   +2 prefix   +3 next leaf   +4 previous leaf   then the columns of its entries
//   inner:  +0 count   +1 skip   +2 prefix   then the columns of its entries, and count + 1 children
//
// How entries are found within a node is in tree-nodes.ts. The entries of an inner node part its children: each is between all that was
// to its left and all that was to its right when it was made, and holds no more of a key than that takes. Leaves are split where keys have
// little in common, so that keys that begin alike, as those of a shard do, get leaves of their own whose words tell them apart.
//
// Order: key ascending, then sequence number descending, so that the newest version of a key comes first. A leaf can be
// empty: entries that were taken back leave their nodes behind.
import { compareRange, prefixHigh, prefixLow } from '../base/bytes.js';
import { END, ENTRY_WORDS, type Grow, PADDING_BYTES } from './arena.js';
import { BTreeNodes, COLUMNS_WORDS, prefetchLines, SKIP, SLOTS } from './btree-nodes.js';

const HALF = SLOTS / 2;
/** How far from its middle a leaf may be split. */
const SPLIT_RANGE = SLOTS / 4;
/** Bytes of two keys' words. */
const WORD_PAIR_BYTES = 8;

// The header, but for the first free word.
const ROOT = 1;
const LEVELS = 2;
const LAST_LEAF = 3;
const COUNT = 4;
const FIRST_LEAF = 8;

// Nodes.
const NEXT = 3;
const PREVIOUS = 4;
const LEAF_COLUMNS = 5;
const LEAF_WORDS = LEAF_COLUMNS + COLUMNS_WORDS;
const INNER_COLUMNS = 3;
const CHILDREN = INNER_COLUMNS + COLUMNS_WORDS;
const INNER_WORDS = CHILDREN + SLOTS + 1;
/** What splitting a leaf takes, without inner nodes: the new one, and a separator. */
const SPLIT_WORDS = LEAF_WORDS + ENTRY_WORDS;
/** Levels of inner nodes, at most: more than 2^32 entries need. */
const LEVELS_MAX = 8;

/** Bytes an empty tree uses. */
export const EMPTY_BYTES = (FIRST_LEAF + LEAF_WORDS) * 4;
/**
 * Bytes an entry takes beyond its key and value: its own words, and its share of leaves that are a third full (random
 * inserts leave them two thirds full). An estimate: a tree that runs out of memory asks for more.
 */
export const ENTRY_OVERHEAD = (ENTRY_WORDS + 2) * 4 + 3 + PADDING_BYTES + Math.ceil((LEAF_WORDS * 4 * 3) / SLOTS);

/** A place in a tree: moved by the tree's methods, void once the tree changes (see {@link MemtableTree.changes}). */
export class BTreePosition {
  leaf = 0;
  slot = 0;
  /** The entry there; 0: behind the last, or before the first. */
  entry = 0;
}

/** The tree; see the top of the file. */
export class BTree extends BTreeNodes {
  /** Grows with each change of the tree: positions found before it are void. */
  changes = 0;
  /** The inner nodes and slots of the last descent, by level, and the leaf and slot it ended at. */
  readonly #path = new Int32Array(LEVELS_MAX);
  readonly #pathSlots = new Int32Array(LEVELS_MAX);
  #leaf = 0;
  #slot = 0;
  #lastInserted = 0;
  /** The last insert went behind all entries: the next one is likely to. */
  #isAscending = false;

  /** Makes an empty tree; whatever `memory` held is ignored. */
  static create(memory: SharedArrayBuffer, grow: Grow): BTree {
    const tree = new BTree(memory, grow);
    const { words } = tree;
    words.fill(0, 0, FIRST_LEAF + LEAF_COLUMNS);
    words[ROOT] = words[LAST_LEAF] = FIRST_LEAF;
    words[END] = FIRST_LEAF + LEAF_WORDS;
    return tree;
  }

  /** A tree that another thread has filled and sealed: for reading only. */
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
   * Inserts an entry whose `seq` is the highest there is. The version of the key before it gives up its place if it is newer than `keptSeq`:
   * nobody can ask for it any more. Positions stay good then.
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
   * Inserts an entry whose key, followed by its value, already lies at `dataStart` of the tree's memory; `key` is the same
   * key elsewhere, to search with. No other entry may have both this key and `seq`.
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

  /** Finds where an entry belongs that is to be inserted. */
  #findPlace(key: Uint8Array, keyStart: number, keyLength: number, seq: number): void {
    if (this.#isAscending && this.#findEnd(key, keyStart, keyLength)) return;
    this.#descend(key, keyStart, keyLength, seq, true);
  }

  /** Puts an entry into the tree where the last descent ended. */
  #insertHere(entry: number): void {
    if (this.words[this.#leaf] === SLOTS) this.reserve(SPLIT_WORDS + (this.words[LEVELS]! + 1) * INNER_WORDS);
    this.#addToLeaf(entry);
    this.#lastInserted = entry;
    this.words[COUNT] = this.words[COUNT]! + 1;
    this.changes++;
  }

  /** Takes the version `seq` of a key out again, if it is there; its memory stays used. */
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

  /** The newest version of `key` not above `seq`; 0 if there is none. */
  find(key: Uint8Array, seq: number): number {
    if (this.words[COUNT] === 0) return 0;
    this.#descend(key, 0, key.length, seq);
    const entry = this.#entryHere();
    return entry !== 0 && this.keyEquals(entry, key) ? entry : 0;
  }

  /** Moves `position` to the first entry at or after the key and `seq`: the newest version not above `seq`, or a later key. */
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

  /** For who is going to copy all entries of a leaf. */
  prefetchEntries(leaf: number): void {
    this.prefetchEntriesOf(leaf, leaf + LEAF_COLUMNS);
  }

  /** The entry at which the last descent ended, or the next one there is; 0 if there is none. */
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

  /** Where the last descent ended, moved on to the next leaf if it ended behind a leaf's last entry. */
  #placeHere(): BTreePosition {
    place.leaf = this.#leaf;
    place.slot = this.#slot - 1;
    this.next(place);
    if (place.entry === 0) place.slot = this.words[place.leaf]!;
    return place;
  }

  /** If the key belongs behind all entries, makes that the place of the last descent. */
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

  /** Finds the leaf and slot of the first entry at or after the key and `seq`; the slot may be behind the leaf's last one. */
  #descend(key: Uint8Array, keyStart: number, keyLength: number, seq: number, isInsert = false): void {
    const { words } = this;
    let node = words[ROOT]!;
    // Bytes of the key known to begin every key below the node; where the prefix words were taken.
    let matched = 0;
    let taken = -1;
    let high = 0;
    let low = 0;
    for (let level = words[LEVELS]!; ; level--) {
      const columns = node + (level > 0 ? INNER_COLUMNS : LEAF_COLUMNS);
      const count = words[node]!;
      const skip = words[node + SKIP]!;
      if (isInsert) prefetchLines(words, columns);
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

  /** Puts an entry where the last descent ended. */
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
    // Ascending inserts leave full leaves behind.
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

  /**
   * Where to split a full leaf: near its middle, where neighbours have the least in common. Keys that begin alike then lie in leaves of their own,
   * whose words tell them apart.
   */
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

  /**
   * An entry between two neighbouring leaves, as short as can be: only the bytes that part them. What comes later then goes to where keys begin
   * like it.
   */
  #separatorOf(left: number, right: number): number {
    const { words, bytes } = this;
    const last = words[left + LEAF_COLUMNS + 2 * SLOTS + words[left]! - 1]!;
    const first = words[right + LEAF_COLUMNS + 2 * SLOTS]!;
    const lastStart = words[last + 4]!;
    const firstStart = words[first + 4]!;
    const common = Math.min(words[last + 2]!, words[first + 2]!);
    let shared = 0;
    while (shared < common && bytes[lastStart + shared] === bytes[firstStart + shared]) shared++;
    // Two versions of a key. Only the newest is ever replaced, so that the other one parts them for good.
    if (shared === words[first + 2]!) return first;
    return this.addEntry(firstStart, shared + 1, Number.MAX_SAFE_INTEGER, 0, 0, 0);
  }

  /** Links a new child to the right of the one the last descent went through, all the way up as nodes overflow. */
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
        // The separator in the middle moves up.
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

/** Reused: methods do not call each other while they use it. */
const place = new BTreePosition();

import { compareRange, prefixHigh, prefixLow } from '../base/bytes.js';
import type { InternalIterator } from '../base/internal-iterator.js';
import { type BTree, BTreePosition } from './btree.js';

const NO_BYTES = new Uint8Array(0);
/** Two unneeded versions this far apart are compared. If they have one key, a seek passes its other versions. */
const VERSIONS_MAX = 8;
/** In place of a change count: the next step is such a seek. */
const SKIPS_VERSIONS = -1;

/** Iterates over a memtable. If the memtable changes meanwhile, the iterator seeks back to its current entry. */
export class MemtableIterator implements InternalIterator {
  valid = false;
  high = 0;
  low = 0;
  keyBytes: Uint8Array = NO_BYTES;
  keyStart = 0;
  keyLength = 0;
  seq = 0;
  kind = 0;
  readonly #entries: BTree;
  readonly #readsAhead: boolean;
  readonly #position = new BTreePosition();
  /** The tree's change count when the position was found. */
  #changes = 0;
  #unneeded = 0;
  /** The key of the last unneeded version that was compared. */
  #notedStart = 0;
  #notedLength = -1;
  #readSeq = 0;

  /** @param access `full-scan` prefetches each leaf's entries into the CPU cache */
  constructor(entries: BTree, access: 'full-scan' | 'seeks' = 'seeks') {
    this.#entries = entries;
    this.#readsAhead = access === 'full-scan';
  }

  /** Unbounded, because the memtable may receive writes. */
  readonly newestSeq = Number.POSITIVE_INFINITY;

  get entries(): BTree {
    return this.#entries;
  }

  /** Identifies the current entry in {@link entries}. */
  get entry(): number {
    return this.#position.entry;
  }

  get expiresAtMs(): number {
    return this.#entries.expiresAtOf(this.#position.entry);
  }

  value(): Uint8Array {
    return this.#entries.copyValue(this.#position.entry);
  }

  get valueMemory(): DataView {
    return this.#entries.view;
  }

  get valueStart(): number {
    return this.keyStart + this.keyLength;
  }

  get valueLength(): number {
    return this.#entries.valueLengthOf(this.#position.entry);
  }

  seek(key: Uint8Array, seq: number): void {
    this.#entries.seek(this.#position, key, 0, key.length, seq);
    this.#load();
  }

  seekBefore(key: Uint8Array): void {
    this.seek(key, Number.MAX_SAFE_INTEGER);
    if (this.valid) this.previous();
    else this.last();
  }

  first(): void {
    this.#entries.first(this.#position);
    this.#load();
  }

  last(): void {
    this.#entries.last(this.#position);
    this.#load();
  }

  noteUnneeded(readSeq: number): void {
    if (++this.#unneeded % VERSIONS_MAX !== 0) return;
    const { keyBytes, keyStart, keyLength } = this;
    const isSameKey =
      keyLength === this.#notedLength &&
      compareRange(keyBytes, keyStart, keyLength, keyBytes, this.#notedStart, keyLength, 0) === 0;
    if (isSameKey) this.#changes = SKIPS_VERSIONS;
    this.#notedStart = keyStart;
    this.#notedLength = keyLength;
    this.#readSeq = readSeq;
  }

  next(): void {
    if (this.#changes === SKIPS_VERSIONS) {
      this.#seekVersion(this.seq > this.#readSeq ? this.#readSeq : 0);
      this.#load();
      return;
    }
    const { entry } = this.#position;
    if (this.#changes !== this.#entries.changes) this.#reseek();
    // If the entry was rolled back meanwhile, the seek has already landed on its successor.
    if (this.#position.entry === entry) this.#entries.next(this.#position);
    this.#load();
  }

  previous(): void {
    if (this.#changes === SKIPS_VERSIONS) {
      this.#skipVersionsBackward();
      return;
    }
    if (this.#changes !== this.#entries.changes) this.#reseek();
    this.#entries.previous(this.#position);
    this.#load();
  }

  #reseek(): void {
    // The entry may have been overwritten with a newer version of its key.
    this.#seekVersion(this.#entries.seqOf(this.#position.entry));
  }

  /** Moves to the newest version that the reader sees, or from there on to the previous key. */
  #skipVersionsBackward(): void {
    const { seq, keyStart } = this;
    if (seq > this.#readSeq) this.seekBefore(this.keyBytes.subarray(keyStart, keyStart + this.keyLength));
    else {
      this.#seekVersion(this.#readSeq);
      this.#load();
      if (this.seq === seq) this.previous();
    }
  }

  #seekVersion(seq: number): void {
    this.#entries.seek(this.#position, this.keyBytes, this.keyStart, this.keyLength, seq);
  }

  #load(): void {
    const entries = this.#entries;
    const { entry } = this.#position;
    this.#changes = entries.changes;
    this.valid = entry !== 0;
    if (entry === 0) return;
    if (this.#readsAhead && this.#position.slot === 0) entries.prefetchEntries(this.#position.leaf);
    this.keyBytes = entries.bytes;
    this.keyStart = entries.keyStartOf(entry);
    this.keyLength = entries.keyLengthOf(entry);
    this.high = prefixHigh(this.keyBytes, this.keyStart, this.keyLength);
    this.low = prefixLow(this.keyBytes, this.keyStart, this.keyLength);
    this.seq = entries.seqOf(entry);
    this.kind = entries.kindOf(entry);
  }
}

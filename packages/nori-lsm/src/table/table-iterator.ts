import type { TableCursor, TableCursorOptions } from 'nori-sstable';
import { compareKeys, prefixHigh, prefixLow } from '../base/bytes.js';
import type { InternalIterator } from '../base/internal-iterator.js';

const NO_BYTES = new Uint8Array(0);

/** What an iterator needs from a table. */
export interface IterableTable {
  readonly smallestKey: Uint8Array;
  readonly largestKey: Uint8Array;
  /** See `TableMeta.sequence`. */
  readonly sequence: number;
  /** Sequence number of its newest entry. */
  readonly largestSeq: number;
  /** A new cursor, not yet positioned. */
  openCursor(options?: TableCursorOptions): TableCursor;
}

/**
 * Iterates over one table, or concatenates the disjoint, ordered tables of a level. Opens one table cursor at a time.
 */
export class TableIterator implements InternalIterator {
  valid = false;
  high = 0;
  low = 0;
  keyBytes: Uint8Array = NO_BYTES;
  readonly keyStart = 0;
  keyLength = 0;
  seq = 0;
  kind = 0;
  readonly #tables: readonly IterableTable[];
  readonly #options: TableCursorOptions | undefined;
  /** The `end` of the last seek. Tables that start at or after it are not opened. */
  #end: Uint8Array | undefined;
  #newestSeq = -1;
  #index = -1;
  #cursor: TableCursor | undefined;
  /** The global sequence number of the current table. */
  #sequence = 0;

  constructor(tables: readonly IterableTable[], options?: TableCursorOptions) {
    this.#tables = tables;
    this.#options = options;
  }

  get newestSeq(): number {
    if (this.#newestSeq < 0) {
      for (const { largestSeq } of this.#tables) this.#newestSeq = Math.max(this.#newestSeq, largestSeq);
    }
    return this.#newestSeq;
  }

  get expiresAtMs(): number {
    return this.#cursor!.expiresAtMs;
  }

  value(): Uint8Array {
    return this.#cursor!.value;
  }

  get valueMemory(): DataView {
    return this.#cursor!.valueMemory;
  }

  get valueStart(): number {
    return this.#cursor!.valueStart;
  }

  get valueLength(): number {
    return this.#cursor!.valueLength;
  }

  seek(key: Uint8Array, seq: number, end?: Uint8Array): void {
    this.valid = false;
    this.#end = end;
    const index = firstEndingAtOrAfter(this.#tables, key);
    if (this.#isPastEnd(index)) return;
    const cursor = this.#open(index);
    if (this.#sequence === 0) cursor.seek(key, seq);
    else {
      cursor.seek(key, Number.MAX_SAFE_INTEGER);
      // The key's only version is newer than `seq`.
      if (seq < this.#sequence && cursor.valid && compareKeys(cursor.key, key) === 0) cursor.next();
    }
    this.#skipForward();
  }

  first(): void {
    this.valid = false;
    this.#end = undefined;
    if (this.#tables.length === 0) return;
    this.#open(0).first();
    this.#skipForward();
  }

  last(): void {
    this.valid = false;
    if (this.#tables.length === 0) return;
    this.#open(this.#tables.length - 1).last();
    this.#skipBackward();
  }

  next(): void {
    this.valid = false;
    const cursor = this.#cursor!;
    // The cursor is invalid if this move is repeated after it was deferred at the start of a table.
    if (cursor.valid) cursor.next();
    else cursor.first();
    this.#skipForward();
  }

  previous(): void {
    this.valid = false;
    const cursor = this.#cursor!;
    if (cursor.valid) cursor.prev();
    else cursor.last();
    this.#skipBackward();
  }

  #isPastEnd(index: number): boolean {
    if (index >= this.#tables.length) return true;
    return this.#end !== undefined && compareKeys(this.#tables[index]!.smallestKey, this.#end) >= 0;
  }

  #open(index: number): TableCursor {
    if (this.#index !== index || this.#cursor === undefined) {
      this.#cursor = undefined;
      this.#index = index;
      const table = this.#tables[index]!;
      this.#cursor = table.openCursor(this.#options);
      this.#sequence = table.sequence;
    }
    return this.#cursor;
  }

  #skipForward(): void {
    while (!this.#cursor!.valid) {
      if (this.#isPastEnd(this.#index + 1)) return;
      this.#open(this.#index + 1).first();
    }
    this.#load();
  }

  #skipBackward(): void {
    while (!this.#cursor!.valid) {
      if (this.#index === 0) return;
      this.#open(this.#index - 1).last();
    }
    this.#load();
  }

  #load(): void {
    const cursor = this.#cursor!;
    const key = cursor.key;
    this.valid = true;
    this.keyBytes = key;
    this.keyLength = key.length;
    this.high = prefixHigh(key, 0, key.length);
    this.low = prefixLow(key, 0, key.length);
    this.seq = this.#sequence === 0 ? cursor.seq : this.#sequence;
    this.kind = cursor.kind;
  }
}

/** Index of the first of these disjoint, ordered tables whose largest key is at or after `key`; else their count. */
export const firstEndingAtOrAfter = (tables: readonly IterableTable[], key: Uint8Array): number => {
  let low = 0;
  let high = tables.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (compareKeys(tables[middle]!.largestKey, key) < 0) low = middle + 1;
    else high = middle;
  }
  return low;
};

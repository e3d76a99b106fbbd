/**
 * Iterates over the raw entries of a memtable, table or level, including tombstones and old versions. The order is key
 * ascending, then sequence number descending. The fields describe the current entry while `valid` is true. `keyBytes`
 * may be shared memory, and is valid until the next move.
 *
 * A move of a table's iterator may throw `READ_DEFERRED`, and can then be repeated. See `BlockLoader`.
 */
export interface InternalIterator {
  readonly valid: boolean;
  /** Prefix words of the key, see `prefixHigh`. */
  readonly high: number;
  readonly low: number;
  readonly keyBytes: Uint8Array;
  readonly keyStart: number;
  readonly keyLength: number;
  readonly seq: number;
  readonly kind: number;
  readonly expiresAtMs: number;
  /** The value. It is immutable and not in a SharedArrayBuffer. */
  value(): Uint8Array;
  /** The value without a copy: `valueLength` bytes at `valueStart` of `valueMemory`, which may be shared memory. */
  readonly valueMemory: DataView;
  readonly valueStart: number;
  readonly valueLength: number;
  /** An upper bound of the sequence numbers of its entries. */
  readonly newestSeq: number;
  /** Moves to the first entry at or after (`key`, `seq`). Forward moves may then omit the entries from `end` on. */
  seek(key: Uint8Array, seq: number, end?: Uint8Array): void;
  /** Moves to the last entry whose key is below `key`. */
  seekBefore(key: Uint8Array): void;
  first(): void;
  last(): void;
  next(): void;
  previous(): void;
  /**
   * Reports that the current entry is newer than `readSeq`, or not the first version of its key that the reader meets.
   * The next step may then pass the key's other versions, except the one that the reader sees. Only memtables need
   * this, because a table has at most one version for each snapshot.
   */
  noteUnneeded?(readSeq: number): void;
}

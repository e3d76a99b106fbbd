import type { Bytes } from './bytes.js';

/**
 * A consistent point-in-time view. Close it when done, because it prevents old versions from being reclaimed. A
 * snapshot that is garbage-collected while open is released and reported with the event `lsm.snapshot_leaked`.
 */
export interface Snapshot {
  /** The snapshot sees all writes up to this sequence number. */
  readonly seq: number;
  close(): void;
  [Symbol.dispose](): void;
}

/** Options of a read. */
export interface ReadOptions {
  /** Default: the current state. */
  readonly snapshot?: Snapshot | undefined;
}

/** A key range. A key must satisfy the prefix and every bound. */
export interface KeyBounds {
  readonly gte?: Bytes | undefined;
  readonly gt?: Bytes | undefined;
  readonly lte?: Bytes | undefined;
  readonly lt?: Bytes | undefined;
  readonly prefix?: Bytes | undefined;
}

/** The range and direction of a scan. */
export interface RangeOptions extends ReadOptions, KeyBounds {
  /** From the largest key to the smallest. Default false. */
  readonly reverse?: boolean | undefined;
}

/** Options of {@link Lsm.cursor}. */
export interface CursorOptions extends RangeOptions {
  /**
   * Also return expired entries that are not yet compacted away, for callers that check {@link Cursor.expiresAtMs}
   * against their own fixed read time. Default false.
   */
  readonly showExpired?: boolean | undefined;
  /**
   * Skip the tables in which no entry has an expiry, to find the expiring keys of a large database quickly. The cursor
   * then omits some keys without an expiry, and can return versions that a skipped table replaces. Default false.
   */
  readonly expiringTablesOnly?: boolean | undefined;
  /**
   * Pass over the unreadable parts that {@link Lsm.damage} lists, instead of failing. In their ranges the cursor omits
   * keys, and can return overwritten or deleted versions, so check each key with a get. Default false.
   */
  readonly skipDamage?: boolean | undefined;
  /** Do not position the cursor when opening it. Saves reading the first blocks if you seek at once. Default false. */
  readonly unpositioned?: boolean | undefined;
  /**
   * Maximum number of entries that one move examines. A move that has to skip more deleted entries is suspended; see
   * {@link Cursor.isUnderWay}. Default: unlimited.
   */
  readonly stepsMax?: number | undefined;
  /**
   * Suspend a move instead of blocking while reads are asynchronous; see {@link Cursor.pendingRead} and
   * {@link LsmOptions.diskReads}. Default false.
   */
  readonly asyncReads?: boolean | undefined;
  /** Add the blocks that the cursor reads to the block cache. Use false for a full scan. Default true. */
  readonly fillCache?: boolean | undefined;
}

/** Options of {@link Lsm.scan}. `limit` is the maximum number of entries; -1, the default, means all. */
export interface ScanOptions extends RangeOptions {
  readonly limit?: number | undefined;
  /** Default `bytes`. For strings and JSON, see {@link As}. */
  readonly as?: 'bytes' | undefined;
}

/** How the option `as` decodes values. Keys become strings. */
export type Format = 'json' | 'text';

/** The same options, with `as: 'json'` or `as: 'text'`. */
export type As<Options, F = Format> = Omit<Options, 'as'> & { readonly as: F };

/** A value in a format. Nothing verifies that JSON has the type `T`. */
export type Decoded<F extends Format, T> = F extends 'text' ? string : T;

/**
 * An iterator over a key range, as of the time it was opened. It starts on the first entry in its direction, unless
 * `unpositioned` is set. Close it when done, because it pins tables and memtables.
 */
export interface Cursor {
  /** False past either end, during a suspended move and after closing. The entry's fields require it to be true. */
  readonly valid: boolean;
  /** A copy of the current key. */
  readonly key: Uint8Array;
  /** The current value. It stays valid after a move. Do not modify it, and copy it before transferring it. */
  readonly value: Uint8Array;
  /** Absolute expiry in milliseconds; 0: never. */
  readonly expiresAtMs: number;
  /** As {@link FoundEntry.version}. */
  readonly version: number;
  /** Moves one entry in the cursor's direction. */
  next(): void;
  /** Moves one entry against the cursor's direction. */
  previous(): void;
  /**
   * Moves to the first entry at or after `key` in the cursor's direction, within its range.
   * @param end an exclusive limit in the cursor's direction, which applies until the next `seek`, `first` or `last`. It
   *   makes a seek that finds nothing cheaper. Default: the end of the range.
   */
  seek(key: Bytes, end?: Bytes): void;
  /** True if the last move was suspended by `stepsMax` or `asyncReads`. {@link Cursor.resume} continues it. */
  readonly isUnderWay: boolean;
  /**
   * Set while a suspended move waits for the disk. Await it before {@link Cursor.resume}, which does nothing until
   * then. It never rejects: `resume` throws the error of a failed read.
   */
  readonly pendingRead: Promise<void> | undefined;
  resume(): void;
  /**
   * During a suspended move: the last key that the move has passed entirely, so that a new cursor can continue after
   * it. Undefined if the move has not passed a key yet.
   */
  readonly passedKey: Uint8Array | undefined;
  /** Moves to the first entry in the cursor's direction. */
  first(): void;
  /** Moves to the last entry in the cursor's direction. */
  last(): void;
  /** Releases the cursor's resources. Idempotent. */
  close(): void;
}

/** Options of {@link Lsm.mergedCursor}. Bounds are without the prefixes, and `fillCache` applies only to values. */
export type MergedCursorOptions = Omit<CursorOptions, 'expiringTablesOnly' | 'skipDamage' | 'unpositioned'> & {
  /**
   * Also stops at the keys that a point delete after this sequence number has removed. Their values cannot be kept.
   * Only an open snapshot at or below the number keeps compaction from dropping such deletes. Default: none.
   */
  readonly showDeletedAfter?: number | undefined;
  /** One time for each prefix. Entries that expire at or before it are hidden, even with `showExpired`. Default: none. */
  readonly expiredToMs?: readonly number[] | undefined;
};

/**
 * An iterator over the keys under several prefixes, ordered by key without its prefix, then by `prefixIndex`. It sees
 * the database as of the time it was opened, and is unpositioned until `first`. In tables that have a scan index, it
 * reads only the values that are kept. Each seek of `first` counts towards `stepsMax`. Close it when done.
 */
export interface MergedCursor
  extends Pick<
    Cursor,
    'valid' | 'expiresAtMs' | 'first' | 'next' | 'isUnderWay' | 'pendingRead' | 'resume' | 'passedKey' | 'close'
  > {
  /** False once the cursor or its database is closed. */
  readonly isOpen: boolean;
  /** A copy of the current key, without its prefix. */
  readonly key: Uint8Array;
  /** The position of the current key's prefix in the list of prefixes. */
  readonly prefixIndex: number;
  /** The sequence number of the current key's last write. */
  readonly seq: number;
  readonly valueLength: number;
  /** Remembers the current value without reading it. Returns its number: 0, 1, 2 and so on. */
  keep(): number;
  /**
   * Reads a bounded share of the kept values, and returns true once all are read. Otherwise await `pendingRead`, if
   * any, and call it again. It also works after the last entry, and during a suspended move.
   * @throws LsmError `LSM_CORRUPT_TABLE`, `LSM_IO_FAILED`, `LSM_CLOSED`
   */
  readKept(): boolean;
  /** A value that has been read. It stays valid after `close`. Do not modify it, and copy it before transferring it. */
  keptValue(n: number): Uint8Array;
}

/** Returned by {@link Lsm.getCachedEntry} if the lookup needs a disk read. */
export const NOT_CACHED: unique symbol = Symbol('NOT_CACHED');

/** The result of {@link Lsm.getCachedLastWrite}. */
export interface LastWrite {
  readonly seq: number;
  /** Absolute expiry in milliseconds; 0: never, or the write is a delete. */
  readonly expiresAtMs: number;
}

/** The result of {@link Lsm.getEntry}. */
export interface FoundEntry<Value = Uint8Array> {
  /** A copy, which may share its buffer with others. It is never in a SharedArrayBuffer. */
  readonly value: Value;
  /** Absolute expiry in milliseconds; 0: never. */
  readonly expiresAtMs: number;
  /**
   * Sequence number of the write that created the entry. It is unique, unless a crash loses that write, and survives
   * flushes and compactions. A later put gets a new version even if the value is the same.
   */
  readonly version: number;
}

// Public options, results and interfaces. REFERENCE.md and SERVERS.md explain how they work together.
import type { Clock, Compression, EncryptionKeys, FileSystem } from 'nori-io';
import type { Meter } from 'nori-observe';
import type { Bytes } from './bytes.js';
import type { CompactionFilterOptions } from './compaction-filter.js';
import type { LsmError } from './errors.js';
import type { TaskExecutor } from './task.js';

export type { Bytes } from './bytes.js';

/**
 * When a write is acknowledged.
 * - `sync`: after an fdatasync, without waiting for other writes to join the group commit.
 * - `batch`: after the fdatasync of its group commit. This is the default.
 * - `os`: once the operating system has it. It survives a process crash, but not a power failure.
 * - `none`: immediately. A process crash may lose it.
 *
 * In every mode, the state after a crash is a prefix of the writes issued.
 */
export type Durability = 'sync' | 'batch' | 'os' | 'none';

/**
 * How methods that can wait, such as `get` and `scan`, read a block that is not in the block cache.
 * - `sync`: on the event loop. This is fastest if the operating system's page cache has the block.
 * - `async`: on Node's thread pool, concurrently.
 * - `auto`: like `async` while several reads wait for the device, or the device is slow. Otherwise like `sync`. This is
 *   the default.
 */
export type DiskReadMode = 'auto' | 'sync' | 'async';

/**
 * Which tables get a scan index, from which keys-only and merged cursors read keys without values.
 * - `auto`: new tables whose entries average 256 bytes or more, except those after `splitKey`, and any table that such
 *   cursors read often. This is the default.
 * - `always`: every new table, and any other as soon as such a cursor reads it.
 * - `never`: none. Opening the database for writing deletes existing scan indexes.
 */
export type KeyFileMode = 'auto' | 'always' | 'never';

/** The clock for expiry. Times are milliseconds since the epoch. */
export interface ExpirySource {
  /** The current time for a read of `key`. Entries that expire at or before it are hidden. */
  readNowMs(key: Uint8Array): number;
  /**
   * The expiry horizon: the time up to which expired entries may be dropped permanently. It is sampled when a flush or
   * compaction starts. Return one time, or one per 2-byte big-endian key prefix. Keys whose prefix is beyond the array
   * are never dropped.
   */
  durableNowMs(): number | { readonly prefixBytes: 2; readonly nowMs: Float64Array };
  /**
   * Reports that cursors skip entries of tables which have expired by the clock, but not by the horizon. It is called
   * during a cursor's move, for one entry that stands for `entries` of them. Advancing the horizon lets compaction
   * remove them.
   */
  onSkipped?(key: Uint8Array, expiresAtMs: number, entries: number): void;
}

/** Options of {@link Lsm.open}. Only `dir` is required. */
export interface LsmOptions {
  /** Directory of the database. It is created if missing, and must not contain other data. */
  readonly dir: string;
  /** Default: the real file system. */
  readonly fs?: FileSystem;
  /**
   * Encrypts the files. The first key encrypts and all decrypt, and files of other keys are rewritten. With
   * `'plaintext'` first, they are decrypted. Default: no encryption.
   */
  readonly encryptionKeys?: EncryptionKeys | undefined;
  /** Default: the system clock. */
  readonly clock?: Clock;
  /** Receives metrics and events. Default: none are recorded. */
  readonly meter?: Meter;
  /** Create the database if it does not exist. If false, fail with `LSM_NOT_FOUND`. Default true. */
  readonly createIfMissing?: boolean;
  /** Fail with `LSM_EXISTS` if the database exists. Default false. */
  readonly errorIfExists?: boolean;
  /**
   * Open a read-only, point-in-time view. It takes no lock and changes nothing on disk, and another process may keep
   * writing. Writes fail with `LSM_READ_ONLY`, and a missing database with `LSM_NOT_FOUND`. Cannot be combined with
   * `errorIfExists`, `collectMarks` or `onDurable`. Default false.
   */
  readonly readOnly?: boolean;
  /**
   * For callers that can replace damaged keys; see {@link Lsm.damage}. Opens the database although a table is missing
   * or unreadable, and fails only the reads that need it. Reports a read that the device fails twice as
   * `LSM_CORRUPT_TABLE` instead of `LSM_IO_FAILED`. Has no effect with `readOnly`. Default false.
   */
  readonly tolerateDamage?: boolean;
  /**
   * Called when the result of {@link Lsm.damage} has changed for any keyspace. It may run inside a read that is about
   * to fail, so it must not read or write synchronously.
   */
  readonly onDamageChange?: () => void;
  /** Size of one memtable, in bytes. Default 32 MiB. */
  readonly memtableBytes?: number;
  /** Number of memtables, including the active one, at which writes stall. Default 3. */
  readonly memtablesMax?: number;
  /** Size of the block cache, in bytes. Default 64 MiB. */
  readonly blockCacheBytes?: number;
  /**
   * Limit for the block cache and the pinned indexes and filters together, in bytes. The cache shrinks to fit, down to
   * an eighth of `blockCacheBytes`. Default: no limit.
   */
  readonly tableMemoryBytes?: number;
  /**
   * How much of the operating system's page cache the tables can expect, in bytes. While they fit, a read that reaches
   * the device also brings its surroundings into that cache. Needs `diskReads: 'auto'`. Default 0: never.
   */
  readonly pageCacheBytes?: number;
  /** Whether block cache misses block the event loop. Default `auto`: only while that is cheaper. */
  readonly diskReads?: DiskReadMode;
  /**
   * Maximum number of asynchronous block reads in flight. Default: the size of Node's thread pool
   * (`UV_THREADPOOL_SIZE`) less a quarter, or less 4 from 16 threads on, so that writes find a free thread. On the real
   * file system, all databases of a thread share the default limit.
   */
  readonly concurrentReadsMax?: number;
  /**
   * Whether thousands of overlapping reads a second from a fast device may start six threads, which take about 50 MiB
   * and halve the CPU time of a read. All databases of a thread share them. `concurrentReadsMax` rules them out,
   * and so does a `maxOpenFiles` below 128. Default true.
   */
  readonly readThreads?: boolean;
  /** Number of sorted runs in L0 that triggers a compaction. Each flush adds one. Default 8. */
  readonly l0Trigger?: number;
  /**
   * Number of sorted runs in L0 at which writes stall. Writes are slowed gradually from a third of the way between
   * `l0Trigger` and this. Default 20, or `l0Trigger` + 12 if that is more.
   */
  readonly l0Stop?: number;
  /**
   * Maximum target size of the base level, into which L0 is compacted. Level targets are computed from the last level
   * upwards, dividing by `levelRatio` until one fits in this size. Default: `l0Trigger` x `memtableBytes` (256 MiB).
   */
  readonly levelBytesBase?: number;
  /** Size ratio between adjacent levels. Default 10. */
  readonly levelRatio?: number;
  /** Target size of a table that compaction writes, in bytes. Default 8 MiB. */
  readonly tableBytes?: number;
  /**
   * Flushes and compactions never write a table with keys from both sides of this key of the default keyspace, which
   * itself belongs to the lower side. Use it between two unrelated key ranges, so that writes to one do not rewrite the
   * other. Default: none.
   */
  readonly splitKey?: Uint8Array;
  /** Which tables get a scan index. Default `auto`. */
  readonly keyFiles?: KeyFileMode;
  /** Rate limit for compaction output. Not for flushes, or while writes are slowed or stalled. Default: unlimited. */
  readonly compactionBytesPerSecond?: number;
  /**
   * Pace flushes and compactions for steadier foreground latency. Without pressure they work 20% and 25% of the time,
   * rising to 100% as a write stall approaches. Default false: they run at full speed.
   */
  readonly paceBackground?: boolean;
  /** Size of a table's data blocks in bytes. Default 4 KiB. */
  readonly blockBytes?: number;
  /** Bloom filter bits per key. 0 disables the filter. Default 10. */
  readonly bloomBitsPerKey?: number;
  /**
   * Block compression: `none`, `lz4`, `deflate`, or `zstd` if the runtime supports it (otherwise
   * `LSM_INVALID_OPTIONS`). An array sets it per level, starting at L0, and its last element applies to all deeper
   * levels. Existing tables keep their compression until they are compacted, as by {@link Lsm.compact}. The target
   * sizes of tables and levels apply before compression. Default `none`.
   */
  readonly compression?: Compression | readonly Compression[];
  /** Run compactions automatically. Default true. */
  readonly autoCompact?: boolean;
  /** Keep a write-ahead log (WAL). A database must be opened in the mode it was created with. Default true. */
  readonly wal?: boolean;
  /** Size of a WAL segment, in bytes. Under heavy writes the WAL takes up to three times this. Default 64 MiB. */
  readonly walSegmentBytesMax?: number;
  /**
   * Maximum number of open table files. Others are reopened when they are read. Each background task may open as many
   * again, up to 32. Default on the real file system: all databases in the process share about half of its descriptor
   * limit (480 of 1,024).
   */
  readonly maxOpenFiles?: number;
  /** Default durability of writes. Default `batch`, or `none` without a WAL. */
  readonly durability?: Durability;
  /**
   * Where flushes and compactions run. `'inline'` runs them on the calling thread. Default: worker threads on
   * the real file system, else inline.
   */
  readonly executor?: TaskExecutor | 'inline';
  /**
   * After this long without a write or a read of a table, the database does what `releaseMemory` does. It also empties
   * the block cache, unless you set `blockCacheBytes`. This is checked every five seconds. Default 10,000, and
   * `Infinity` with `wal: false` or your own `fs`.
   */
  readonly idleMs?: number;
  /**
   * Only with `wal: false`. Called synchronously when a memtable is sealed. Returns marks: opaque records of the
   * caller's applied state, such as a Raft log index, that describe exactly the batches applied so far. They are
   * copied, and become durable atomically with the flush. The newest mark for each ID wins. See
   * {@link Lsm.durableMarks}.
   */
  readonly collectMarks?: () => Iterable<readonly [id: number, mark: Uint8Array]>;
  /** Called, in order, when the memtable with this {@link Lsm.sealSequence} and all earlier ones are durable. */
  readonly onDurable?: (sealSequence: number) => void;
  /** Default: the clock's `now()` for every key. */
  readonly expiry?: ExpirySource;
  /** A filter that can drop entries or change their values during compactions. Default: none. */
  readonly compactionFilter?: CompactionFilterOptions;
  /** Take the lock file in `dir`. Set it to false only if the caller locks the directory. Default true. */
  readonly lock?: boolean;
  /** How long `open` waits for another writer to close the database, before it fails with `LSM_LOCKED`. Default 0. */
  readonly lockWaitMs?: number;
}

/** Options of a single write. */
export interface WriteOptions {
  /** Default: the database's `durability`. */
  readonly durability?: Durability;
  /** Time to live in milliseconds, above 0. Default: the keyspace's `ttlMs`, or no expiry. */
  readonly ttlMs?: number;
}

/**
 * A precondition, checked atomically with the write. If it does not hold, the write fails with `LSM_CONDITION_FAILED`
 * and nothing is written. Set at most one of the two fields. Expired entries count as absent.
 */
export interface WriteConditions {
  /** If true, the key must be absent. Default false. */
  readonly ifAbsent?: boolean | undefined;
  /** The key must have this {@link FoundEntry.version}. 0 means that it must be absent. */
  readonly ifVersion?: number;
}

/** Options of `put` and `delete`. */
export interface ConditionalWriteOptions extends WriteOptions, WriteConditions {}

/**
 * One operation of {@link Lsm.batch}. `check` tests a condition and writes nothing. Conditions are evaluated against
 * the state before the batch.
 */
export type BatchOperation = { readonly keyspace?: string | { readonly name: string } | undefined } & (
  | ({ readonly type: 'put'; readonly key: Bytes; readonly value: Bytes; readonly ttlMs?: number } & WriteConditions)
  | ({ readonly type: 'delete'; readonly key: Bytes } & WriteConditions)
  | ({ readonly type: 'check'; readonly key: Bytes } & WriteConditions)
  | ({ readonly type: 'deleteRange' } & KeyBounds)
);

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
  readonly snapshot?: Snapshot | undefined;
}

/** A key range. `prefix` is intersected with the bounds. `gte` overrides `gt`, and `lte` overrides `lt`. */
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
export interface FoundEntry {
  /** Do not modify it, and copy it before transferring it. It is never in a SharedArrayBuffer. */
  readonly value: Uint8Array;
  /** Absolute expiry in milliseconds; 0: never. */
  readonly expiresAtMs: number;
  /**
   * Sequence number of the write that created the entry. It is unique, unless a crash loses that write, and survives
   * flushes and compactions. A later put gets a new version even if the value is the same.
   */
  readonly version: number;
}

/** One level in {@link LsmStats}. */
export interface LevelStats {
  readonly level: number;
  readonly tables: number;
  readonly bytes: number;
  /**
   * Target size before compression. 0: the level should be empty. Infinite for L0, which counts runs, and for the last
   * level.
   */
  readonly targetBytes: number;
  /** Compaction score. The level is due for compaction at 1 or more. */
  readonly score: number;
}

/** The key directories in {@link LsmStats}. */
export interface KeyDirectoryStats {
  /** L0 runs with a directory in use. */
  readonly runs: number;
  /** Their memory, which is part of {@link LsmStats.pinnedBytes}. They take as much on disk. */
  readonly bytes: number;
  readonly built: number;
  readonly failedBuilds: number;
  /** Files that were corrupt, stale or unreadable. */
  readonly discarded: number;
}

/** The scan indexes in {@link LsmStats}. Those on disk are opened and counted shortly after the database has opened. */
export interface KeyFileStats {
  /** Tables with a scan index in use. */
  readonly tables: number;
  /** Their disk space, in addition to `tableBytes`. */
  readonly bytes: number;
  /** Memory of their indexes, which is part of {@link LsmStats.pinnedBytes}. */
  readonly pinnedBytes: number;
  /** Their part of the block cache. */
  readonly cachedBytes: number;
  /** Files built for existing tables. Those that flushes and compactions write are not counted. */
  readonly built: number;
  readonly failedBuilds: number;
  /** Files that were corrupt, stale or unreadable. */
  readonly discarded: number;
}

/** The result of {@link Lsm.stats}. Counters start at 0 when the database is opened. */
export interface LsmStats {
  /** Bytes used in the active memtable. */
  readonly memtableBytes: number;
  readonly memtableEntries: number;
  /** Number of sealed memtables that await a flush. `sealedBytes` is their size. */
  readonly sealedMemtables: number;
  readonly sealedBytes: number;
  readonly levels: readonly LevelStats[];
  /** Number of sorted runs in L0, which `l0Trigger` and `l0Stop` refer to. */
  readonly l0Runs: number;
  /** The level that L0 is compacted into. */
  readonly baseLevel: number;
  /** Bytes of all tables. */
  readonly tableBytes: number;
  /** How much larger the tables would be without compression. */
  readonly savedBytes: number;
  readonly keyFiles: KeyFileStats;
  readonly keyDirectories: KeyDirectoryStats;
  /** Compaction debt: the estimated bytes to write until all levels meet their targets, before compression. */
  readonly pendingCompactionBytes: number;
  /** Size of all tables divided by the size of the deepest level in use. */
  readonly spaceAmplification: number;
  /** Memory beside the block cache: indexes and filters of open tables and scan indexes, and key directories. */
  readonly pinnedBytes: number;
  /** Hits, misses and size of the block cache. */
  readonly cache: { readonly hits: number; readonly misses: number; readonly bytes: number };
  /** Bytes of keys and values that callers wrote. */
  readonly writtenBytes: number;
  readonly flushes: number;
  readonly flushedBytes: number;
  readonly compactions: number;
  readonly compactionReadBytes: number;
  readonly compactionWrittenBytes: number;
  /** (flushed + compacted bytes) / flushed bytes, excluding the WAL. 0 before the first flush. */
  readonly writeAmplification: number;
  /**
   * Tables moved to another level without a rewrite. `droppedTables` counts those deleted unread, because all their
   * entries had expired or were covered by range tombstones.
   */
  readonly movedTables: number;
  readonly droppedTables: number;
  /** The cause of the current write stall, if any. */
  readonly stalled: 'memtables' | 'l0' | 'ingest' | undefined;
  /** Number of write stalls behind flushes or compactions. `stalledMs` is their duration, plus that of ingestions. */
  readonly stalls: number;
  readonly stalledMs: number;
  /** Total duration of the short pauses that slow writes before a stall. They do not count as stalls. */
  readonly delayedMs: number;
  readonly snapshots: number;
  /** Range tombstones whose space is not fully reclaimed yet. */
  readonly rangeTombstones: number;
  /** How long the oldest open snapshot has been open; 0 if none is. */
  readonly oldestSnapshotMs: number;
  readonly lastSequence: number;
  /** The error that currently hinders flushes or compactions, if any. */
  readonly backgroundError: LsmError | undefined;
}

/** Settings of a keyspace, stored in the database. Omitted settings follow the database's options. */
export interface KeyspaceSettings {
  /** Compression of its tables below L0, from their next compaction on. */
  readonly compression?: Compression;
  /** Size of data blocks of its tables below L0, in bytes. */
  readonly blockBytes?: number;
  /** Bloom filter bits per key in its tables below L0. 0 disables the filter. */
  readonly bloomBitsPerKey?: number;
  /** Default time to live of its writes, in milliseconds. Default: no expiry. */
  readonly ttlMs?: number;
}

/** Options of {@link Lsm.openKeyspace}. */
export interface KeyspaceOptions extends KeyspaceSettings {
  /** If false, a missing keyspace fails with `LSM_UNKNOWN_KEYSPACE`. Default true. */
  readonly createIfMissing?: boolean;
}

/** Options of {@link Lsm.ingest}. */
export interface IngestOptions {
  /**
   * The target level, 0 to 6. Fails with `LSM_TABLES_OVERLAP` if existing tables at or above it overlap, except for L0.
   * Default: the deepest possible level for each table.
   */
  readonly level?: number;
  /** A range, or several, that is deleted atomically with the ingestion, so that the tables replace its contents. */
  readonly replace?: KeyBounds | readonly KeyBounds[];
  /** Only with `wal: false`: marks that become durable atomically with the ingestion. */
  readonly marks?: Iterable<readonly [id: number, mark: Uint8Array]>;
  /** Verify every block first. Default false: index, filter and properties are checked now, and blocks when read. */
  readonly verify?: boolean;
  /**
   * Default true. Only with `wal: false` and no tables: false stores the deletion of `replace` and the `marks` without
   * flushing first, so that it can free a full disk. The marks then describe no unflushed write outside of `replace`.
   * Covered tables are dropped at once, and partly covered ones are rewritten once the memtables are flushed.
   * With `tolerateDamage`, if not even the manifest can be written, covered tables are deleted first. A crash in
   * between leaves them reported as damage.
   */
  readonly flush?: boolean;
}

/** The result of {@link Lsm.ingest}. */
export interface IngestReport {
  /** Sequence number of all entries. */
  readonly sequence: number;
  readonly tables: number;
  readonly entries: number;
  readonly bytes: number;
  /** How many tables went to each level. */
  readonly levels: readonly number[];
}

/** Options of {@link Lsm.exportTables}. */
export interface ExportOptions extends KeyBounds, ReadOptions {
  /** Target size of a table before compression, in bytes. Default: the database's `tableBytes`. */
  readonly tableBytes?: number;
  /**
   * Stop after the table that reaches this many bytes in total before compression, or earlier. Continue from
   * {@link ExportReport.next}. Default: unlimited.
   */
  readonly bytesMax?: number;
  /** Whether to make the tables durable. Pass false for temporary ones, which a crash may damage. Default: true. */
  readonly sync?: boolean;
}

/** One table that was exported. */
export interface ExportedTable {
  readonly path: string;
  readonly entries: number;
  readonly bytes: number;
  readonly smallestKey: Uint8Array;
  readonly largestKey: Uint8Array;
}

/** The result of {@link Lsm.exportTables}. */
export interface ExportReport {
  /** The tables hold the entries visible at this sequence number. */
  readonly sequence: number;
  readonly entries: number;
  readonly bytes: number;
  /** In key order, disjoint. */
  readonly tables: readonly ExportedTable[];
  /** With `bytesMax`: the `gte` for the next export. Undefined if the range is complete. */
  readonly next?: Uint8Array | undefined;
}

/** The result of {@link Lsm.verify}. */
export interface VerifyReport {
  readonly tables: number;
  readonly entries: number;
  readonly bytes: number;
  /** Empty if the tables are intact. Each problem names a file and an offset. */
  readonly problems: readonly LsmError[];
}

/** Keys that may be unreadable. It can be passed to `deleteRange`, or to `ingest` as `replace`. */
export interface DamagedRange {
  readonly gte: Uint8Array;
  /** Undefined: to the end of the keyspace. */
  readonly lt: Uint8Array | undefined;
}

/** An element of {@link Lsm.damage}. */
export interface DamagedTable {
  readonly file: string;
  /** The first problem that affects `ranges`: `LSM_CORRUPT_TABLE` or `LSM_MISSING_TABLE`. */
  readonly error: LsmError;
  /** Disjoint and ascending. Not empty. */
  readonly ranges: readonly DamagedRange[];
}

/** Options of {@link Lsm.scrub}. */
export interface ScrubOptions {
  /** Awaited after each read, with its size and the share of the pass that is done. Default: no delay. */
  readonly pace?: ((bytes: number, progress: number) => Promise<void> | void) | undefined;
  readonly signal?: AbortSignal | undefined;
  /** Where in the list of tables the pass starts, from 0 to below 1. It wraps around. Default 0. */
  readonly start?: number | undefined;
}

/** Options of {@link Lsm.compact}. */
export interface CompactOptions {
  /**
   * Awaited before each step. The steps are then smaller, and follow `paceBackground`. Default: full speed.
   */
  readonly pace?: ((progress: CompactProgress) => Promise<void> | void) | undefined;
  /** Ends the compaction after its current step. The finished steps are kept. */
  readonly signal?: AbortSignal | undefined;
  /** How long to wait for older snapshots before the first step, and for open cursors after the last. Default 0. */
  readonly waitMs?: number | undefined;
}

export interface CompactProgress {
  /** The size of the tables that have been rewritten. */
  readonly doneBytes: number;
  /** An estimate, which can change with each step. */
  readonly totalBytes: number;
}

export interface CompactReport {
  /** An open snapshot or cursor may have kept deleted or overwritten values on disk. */
  readonly isHeld: boolean;
}

/** When the bytes of a table expire, estimated from a sample. */
export interface ExpiringTable {
  /** As stored: keys of keyspaces include the keyspace's prefix. */
  readonly smallestKey: Uint8Array;
  readonly largestKey: Uint8Array;
  readonly fileBytes: number;
  /** Ascending. About `bytesPerExpiry` bytes of the table expire at each of these times. */
  readonly expiriesMs: readonly number[];
  readonly bytesPerExpiry: number;
}

// The options of a database and of its keyspaces. REFERENCE.md and SERVERS.md explain how they work together.
import type { Clock, Compression, EncryptionKeys, FileSystem } from 'nori-io';
import type { Meter } from 'nori-observe';
import type { CompactionFilterOptions } from './compaction-filter.js';
import type { TaskExecutor } from './task.js';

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
  /**
   * If false, gets and scans may return views of the block cache, as cursors do. That saves a copy, but modifying a
   * result then changes later reads. Default true.
   */
  readonly copyValues?: boolean;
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
   * Block compression: `none`, `lz4`, `deflate` or `zstd`. An array sets it per level, starting at L0, and its last
   * element applies to all deeper levels. Existing tables keep their compression until they are compacted, as by
   * {@link Lsm.compact}. The target sizes of tables and levels apply before compression. Default `none`.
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

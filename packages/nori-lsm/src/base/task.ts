// Background tasks and their results. They are plain data, without functions or handles, so that they can be posted to
// a worker thread.
import type { Compression, EncryptionKeys } from 'nori-io';
import type { TableLayout } from 'nori-sstable';
import type { CompactionFilterSpec } from './compaction-filter.js';
import type { RangeTombstone } from './range-tombstones.js';
import type { TableMeta } from './table-meta.js';

/** Settings of the tables to write. */
export interface TableSettings {
  readonly blockBytes: number;
  readonly bloomBitsPerKey: number;
  /** Default `none`. */
  readonly compression?: Compression;
}

/** The time up to which expired entries may be dropped: one for all keys, or one per 2-byte key prefix. */
export type ExpiryHorizon = number | Float64Array;

/** Which output tables get a scan index. */
export interface ScanIndexSettings {
  /** Only tables whose entries average at least this size. */
  readonly entryBytesMin: number;
  /** Also the tables after `splitKey`. */
  readonly afterSplitKey: boolean;
  /** None if the disk has less free space at the start of the task. */
  readonly freeBytesMin: number;
}

/** Fields common to all tasks. */
export interface TaskSettings {
  readonly dir: string;
  /** The keys for `encryptedFileSystem`, through which the task must read and write. Absent: no encryption. */
  readonly encryptionKeys?: EncryptionKeys;
  readonly tables: TableSettings;
  /** Whether keys use the keyspace encoding. */
  readonly hasMappedKeys: boolean;
  /** A stored key after which a flush or compaction always ends its table. */
  readonly splitKey?: Uint8Array | undefined;
  /** For flushes and compactions. Absent: no scan indexes are written. */
  readonly keyFiles?: ScanIndexSettings | undefined;
  /** Sequence numbers of the open snapshots, ascending. */
  readonly snapshots: readonly number[];
  readonly horizon: ExpiryHorizon;
  /** Range tombstones that may cover input entries. */
  readonly ranges: readonly RangeTombstone[];
  /** `ranges` is complete up to this sequence number. */
  readonly rangesSeq: number;
  /** A flag in shared memory. A nonzero value stops the task with `LSM_CANCELLED`. */
  readonly cancel: Int32Array;
  /** Sync the output every this many bytes, to keep each sync short. Absent: only at the end of each table. */
  readonly syncStepBytes?: number;
  /** Maximum number of open input files. Absent: unlimited. */
  readonly openFilesMax?: number;
  /** Writes are waiting for this task, or soon will be. It should not run at a lower priority than they do. */
  readonly isUrgent?: boolean;
}

/** Writes one sealed memtable as one sorted run in L0. */
export interface FlushTask extends TaskSettings {
  readonly kind: 'flush';
  /** Duty cycles in percent, in shared memory: flush at index 0, compaction at index 1. Absent: no pacing. */
  readonly shares?: Int32Array;
  /** The memtable's arena. */
  readonly arena: SharedArrayBuffer;
  /** The first file number for the outputs. */
  readonly number: number;
  /** Absent: the output is split only at `splitKey`, which needs one more file number in either case. */
  readonly split?: FlushSplit;
}

/** How to split a flush into tables. */
export interface FlushSplit {
  /** Target size of a table. */
  readonly tableBytes: number;
  /** The maximum number of tables. That many file numbers are reserved. */
  readonly tablesMax: number;
  /** The partition boundaries of the previous flush, ascending, which are kept where possible. */
  readonly boundaries: readonly Uint8Array[];
}

/** An input table. */
export interface TaskInput {
  readonly number: number;
  /** See {@link TableMeta}. */
  readonly sequence: number;
  /** Inputs with the same run are disjoint and ordered, and are read one after another. -1: a run by itself. */
  readonly run: number;
  /** The task fails unless the file is this table. */
  readonly meta?: TableMeta;
  /** Offsets of unreadable blocks whose entries the task does not need. */
  readonly skipped?: readonly number[];
  /** Replaces the metadata in the file, which is damaged. */
  readonly layout?: TableLayout | undefined;
}

/** Merges tables into new tables for one level. */
export interface CompactTask extends TaskSettings {
  readonly kind: 'compact';
  readonly inputs: readonly TaskInput[];
  /** With a single input: tables that are only read. The input's entries that they hide are dropped. */
  readonly newer?: readonly TaskInput[] | undefined;
  /** The task fails with `LSM_NO_SPACE` before its tables exceed about this size. Absent: unlimited. */
  readonly bytesMax?: number | undefined;
  readonly outputLevel: number;
  /** The first file number for the outputs. `numbers` is how many are reserved. */
  readonly firstNumber: number;
  readonly numbers: number;
  /** Target size of an output table. Tables may be smaller or larger in order to end at one of `cuts`. */
  readonly tableBytes: number;
  /** Preferred split points, ascending: the largest keys of the grandparent tables. */
  readonly cuts?: readonly Uint8Array[];
  /** Partition boundaries, ascending. A table of at least `splitBytesMin` (default 0) ends after each of these keys. */
  readonly boundaries?: readonly Uint8Array[];
  readonly splitBytesMin?: number;
  /** Keyspaces with their own table settings. Each gets separate tables. */
  readonly keyspaces: readonly (readonly [id: number, tables: TableSettings])[];
  /** The caller's compaction filter, with the keyspace names by ID. */
  readonly filter?: CompactionFilterSpec & { readonly keyspaces: ReadonlyMap<number, string> };
  /** Rate limit for the output. Absent: unlimited. */
  readonly bytesPerSecond?: number;
  /** Duty cycles in percent, in shared memory: flush at index 0, compaction at index 1. Absent: no pacing. */
  readonly shares?: Int32Array;
  /** A flag in shared memory. It is nonzero while writes are slowed or stalled, which lifts `bytesPerSecond`. */
  readonly hurry?: Int32Array;
  /** Inclusive key ranges of the overlapping tables that may hold older versions, in any order. */
  readonly deeper: readonly (readonly [Uint8Array, Uint8Array])[];
  /** The tables of `deeper`. If given, a tombstone is also dropped if their Bloom filters rule out its key. */
  readonly deeperTables?: readonly TableMeta[];
}

/** Writes the visible entries of a key range as tables in `outputDir`. */
export interface ExportTask extends TaskSettings {
  readonly kind: 'export';
  readonly inputs: readonly TaskInput[];
  /** The output tables are numbered from `firstNumber`. */
  readonly outputDir: string;
  readonly firstNumber: number;
  /** The keyspace ID that input keys are decoded from. Output keys are encoded for `toKeys`. -1: no encoding. */
  readonly fromKeys: number;
  readonly toKeys: number;
  /** Also write tombstones. */
  readonly withTombstones: boolean;
  /** Inclusive. */
  readonly lower: Uint8Array;
  /** Exclusive. Undefined: no upper bound. */
  readonly upper: Uint8Array | undefined;
  /** Entries visible at this sequence number are written. */
  readonly seq: number;
  /** Target size of an output table. */
  readonly tableBytes: number;
  /** Stop after the table that reaches this many bytes in total. Absent: unlimited. */
  readonly bytesMax?: number;
  /** Whether to make the output durable. Absent: true. */
  readonly sync?: boolean;
}

export type Task = FlushTask | CompactTask | ExportTask;

/** Writes the scan index of an existing table. See {@link TaskExecutor.buildKeyFile}. */
export interface KeyFileTask extends Pick<TaskSettings, 'dir' | 'cancel' | 'encryptionKeys'> {
  readonly kind: 'keys';
  readonly meta: TableMeta;
  /** The share of the time that the task works. */
  readonly dutyPercent: number;
}

/** Writes the key directory of an L0 run. See {@link TaskExecutor.buildKeyDirectory}. */
export interface KeyDirectoryTask extends Pick<TaskSettings, 'dir' | 'cancel' | 'encryptionKeys'> {
  readonly kind: 'directory';
  /** The `largestSeq` of the run's tables. */
  readonly runSeq: number;
  /** The numbers of those that have a scan index, in key order. */
  readonly tables: readonly number[];
  /** The leading bytes of a stored key that the directory's order ignores. */
  readonly prefixLength: number;
}

/** The output of a task: zero or more tables in key order. Their data is synced, but the directory is not. */
export interface TaskResult {
  readonly tables: readonly TableMeta[];
  readonly bytesRead: number;
  readonly bytesWritten: number;
  /** The numbers of the tables that got a scan index. Scan indexes are not synced, nor counted in `bytesWritten`. */
  readonly keyFiles?: readonly number[];
  /** If an export stopped at `bytesMax`: the first key that it did not write, in the output encoding. */
  readonly next?: Uint8Array | undefined;
  /** The partition boundaries at which a flush was split. */
  readonly boundaries?: readonly Uint8Array[];
}

/**
 * Runs flushes, compactions and exports: in worker threads (`workerExecutor`) or on the calling thread
 * (`inlineExecutor`). A task writes whole tables and syncs their data. The database syncs the directory.
 */
export interface TaskExecutor {
  /**
   * Runs a task to completion. In `workerExecutor`, tasks of one kind share a thread and interleave only while one is
   * paused, and a flush runs concurrently with a compaction. A task that fails removes its output as far as possible.
   */
  run(task: Task): Promise<TaskResult>;
  /** Without this method, the database builds scan indexes in slices on its own thread. */
  buildKeyFile?(task: KeyFileTask): Promise<TaskResult>;
  /** Without this method, the database builds key directories in slices on its own thread. */
  buildKeyDirectory?(task: KeyDirectoryTask): Promise<TaskResult>;
  /** A hint that a flush is likely soon, so that a thread can be started. `run` must work without it. */
  prepare?(): void;
  /** Frees the memory of idle threads. The next task starts a new thread. */
  releaseMemory?(): void;
  /** Called when a database starts using the executor. Calls are reference-counted. */
  acquire(): void;
  /** The counterpart of {@link TaskExecutor.acquire}. Threads stop when the count reaches zero. */
  release(): void;
}

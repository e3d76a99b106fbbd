import type { LsmError } from './errors.js';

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

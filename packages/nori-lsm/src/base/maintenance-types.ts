import type { LsmError } from './errors.js';
import type { KeyBounds, ReadOptions } from './read-types.js';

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
  /** Absent: to the end of the keyspace. */
  readonly lt?: Uint8Array;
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
  /** Verifies only the tables with these file names, such as `000042.sst`, as far as they exist. Default: all. */
  readonly files?: readonly string[] | undefined;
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

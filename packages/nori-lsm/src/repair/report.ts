// The result types of a repair.
import type { LsmError } from '../base/errors.js';

/** An inclusive key range whose entries are lost. An undefined bound is unknown. */
export interface LostRange {
  readonly from: Uint8Array | undefined;
  readonly to: Uint8Array | undefined;
}

/** A table that was corrupt or missing. */
export interface RepairedTable {
  /** File name. */
  readonly file: string;
  /** Its level; undefined if the manifest was lost. */
  readonly level: number | undefined;
  /**
   * - `rewritten`: its readable entries are in the database, and the original is in the lost folder.
   * - `given-up`: nothing was readable. The file is in the lost folder.
   * - `missing`: the file does not exist.
   */
  readonly outcome: 'rewritten' | 'given-up' | 'missing';
  readonly problems: readonly LsmError[];
  readonly entriesKept: number;
  /** Undefined if the original entry count is unknown. */
  readonly entriesLost: number | undefined;
  readonly blocksLost: number;
  /** Key ranges that may have lost entries. */
  readonly lost: readonly LostRange[];
}

/** What happened to the WAL. */
export interface RepairedLog {
  /**
   * - `none`: the database has no WAL.
   * - `kept`: it is intact and unchanged.
   * - `salvaged`: its readable records are now in tables, and its files are in the lost folder.
   */
  readonly outcome: 'none' | 'kept' | 'salvaged';
  readonly problems: readonly LsmError[];
  /**
   * Writes kept from the WAL: the unflushed ones, plus flushed ones if tables lost entries and replaying is safe.
   * Without a manifest, all of them.
   */
  readonly operationsKept: number;
  /**
   * Sequence numbers missing between the kept writes. These are lost writes, but also ingestions and failed writes.
   * Writes lost from the end cannot be detected.
   */
  readonly operationsMissing: number;
}

/** A keyspace whose name was lost. */
export interface RecoveredKeyspace {
  /** Its ID, found in its stored keys. */
  readonly id: number;
  /** The generated name, `recovered-` followed by the ID. */
  readonly name: string;
}

/** What {@link repair} found and did. */
export interface RepairReport {
  /** False if the database was intact and nothing was changed. */
  readonly damaged: boolean;
  /**
   * - `kept`: CURRENT and the manifest's records were intact. A damaged encryption header was replaced.
   * - `current-mended`: CURRENT was corrupt and now names the newest manifest. This loses no data.
   * - `rebuilt`: all table files and the WAL were merged into one level under a new manifest.
   */
  readonly manifest: 'kept' | 'current-mended' | 'rebuilt';
  /** Every problem found, with file and offset. */
  readonly problems: readonly LsmError[];
  /** Number of intact tables. */
  readonly tablesSound: number;
  /** The corrupt and missing tables. */
  readonly tables: readonly RepairedTable[];
  readonly log: RepairedLog;
  /** Keyspaces that were recovered from their keys alone. They have no settings. */
  readonly recoveredKeyspaces: readonly RecoveredKeyspace[];
  /** The directory that holds the replaced files; undefined if nothing was changed. */
  readonly lostDir: string | undefined;
  /** The files in `lostDir`, as relative paths. */
  readonly moved: readonly string[];
  /** Possible consequences of the data loss for later reads, as text. */
  readonly notes: readonly string[];
}

/** Progress of a repair or verification. */
export interface RepairProgress {
  /** `tables`: checking. `rewrite`: rewriting corrupt tables. `merge`: merging all tables. `log`: salvaging the WAL. */
  readonly phase: 'tables' | 'rewrite' | 'merge' | 'log';
  readonly done: number;
  /** Undefined if not known in advance. */
  readonly total: number | undefined;
}

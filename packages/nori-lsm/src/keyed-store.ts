// Reads and writes of one keyspace: what a database and its keyspaces have in common.
import { isTaken } from 'nori-io';
import { copyBytes } from './base/bytes.js';
import { assertObject, invalid } from './base/errors.js';
import { rangeOf, withOwnBounds } from './base/key-range.js';
import { KIND_PUT, KIND_TOMBSTONE } from './base/limits.js';
import { TimeSlice } from './base/time-slice.js';
import type {
  BatchOperation,
  Bytes,
  ConditionalWriteOptions,
  Cursor,
  CursorOptions,
  ExportOptions,
  ExportReport,
  FoundEntry,
  IngestOptions,
  IngestReport,
  KeyBounds,
  ReadOptions,
  ScanOptions,
  Snapshot,
  WriteOptions,
} from './base/types.js';
import type { Database } from './db/database.js';
import type { KeyspaceState } from './manifest/keyspace-registry.js';
import type { DbCursor } from './read/db-cursor.js';
import type { Reader } from './read/reader.js';
import { scanEntries, scanEntriesSync } from './read/scan.js';
import { checkedKey, checkedValue, NO_VALUE } from './write/operations.js';

/** A sorted set of keys and their values. All methods may be called at any time and concurrently. */
export abstract class KeyedStore {
  readonly #database: Database;
  readonly #reader: Reader;
  readonly #scope: KeyspaceState;

  /** @internal */
  constructor(database: Database, scope: KeyspaceState) {
    this.#database = database;
    this.#reader = database.engine.reader;
    this.#scope = scope;
  }

  // --- Reads.

  /**
   * The value of `key`, or undefined if there is none. It must not be changed, and must be copied (`value.slice()`) before it is transferred or
   * given to a stream of bytes: it may lie in memory that it shares with a cache and with other values.
   */
  async get(key: Bytes, options?: ReadOptions): Promise<Uint8Array | undefined> {
    return this.getSync(key, options);
  }

  /** As {@link get}, on the calling thread: from memory, or with a short read of the disk. */
  getSync(key: Bytes, options?: ReadOptions): Uint8Array | undefined {
    this.#assertOpen();
    const stored = this.#scope.keys.toStored(checkedKey(key));
    return this.#reader.get(stored, this.#reader.seqOf(options?.snapshot))?.value;
  }

  /** As {@link getSync}, with expiry and version. */
  getEntry(key: Bytes, options?: ReadOptions): FoundEntry | undefined {
    this.#assertOpen();
    const stored = this.#scope.keys.toStored(checkedKey(key));
    const found = this.#reader.get(stored, this.#reader.seqOf(options?.snapshot));
    return found && { value: found.value, expiresAtMs: found.expiresAtMs, version: found.seq };
  }

  /** The values of many keys, in their order, all as of one moment. Gives others their turn every few milliseconds. */
  async getMany(keys: readonly Bytes[], options?: ReadOptions): Promise<(Uint8Array | undefined)[]> {
    if (!Array.isArray(keys)) throw invalid('keys must be an array');
    const values: (Uint8Array | undefined)[] = new Array(keys.length);
    const { engine, clock } = this.#database;
    const map = this.#scope.keys;
    const slice = new TimeSlice(clock);
    const seq = this.#reader.seqOf(options?.snapshot) ?? engine.lastSeq;
    const valueNow = (key: Bytes): Uint8Array | undefined =>
      this.#reader.get(map.toStored(checkedKey(key)), seq)?.value;
    let held: Snapshot | undefined;
    let kept: CopiedKeys | undefined;
    try {
      for (let i = 0; i < values.length; i++) {
        this.#assertOpen();
        values[i] = valueNow(kept === undefined ? keys[i]! : kept.at(i));
        if (!slice.isOver()) continue;
        // Within one turn nothing can be written or reclaimed: only who lets others in between needs to hold on to the moment. Also to that
        // of a given snapshot, which its owner may close as soon as this has returned.
        held ??= this.#reader.snapshot(seq);
        kept ??= new CopiedKeys(keys);
        await slice.next();
      }
      // Meanwhile somebody may have transferred the memory that values lie in.
      if (kept !== undefined) {
        for (let i = 0; i < values.length; i++) if (values[i] && isTaken(values[i]!)) values[i] = valueNow(kept.at(i));
      }
      return values;
    } finally {
      held?.close();
    }
  }

  /** Opens a cursor. Close it. @throws LsmError `LSM_CORRUPT_TABLE` with file and offset, here and when it moves */
  cursor(options: CursorOptions = {}): Cursor {
    return this.openCursor(options);
  }

  /** As {@link cursor}, with what only this package needs. @internal */
  openCursor(options: CursorOptions): DbCursor {
    this.#assertOpen();
    assertObject(options, 'options');
    const { stepsMax = 1 } = options;
    // With none it would never arrive.
    if (!(Number.isInteger(stepsMax) && stepsMax > 0))
      throw invalid(`stepsMax must be a whole number above 0, not ${stepsMax}`);
    const { keys } = this.#scope;
    return this.#reader.cursor(options, keys.toStoredRange(rangeOf(options)), keys);
  }

  /**
   * Entries in order, as they were when the iteration began. Gives others their turn every few milliseconds.
   * @throws LsmError from the iteration: `LSM_CORRUPT_TABLE`; `LSM_CLOSED` if the database is closed before its end
   */
  scan(options: ScanOptions = {}): AsyncIterableIterator<[key: Uint8Array, value: Uint8Array]> {
    this.#assertOpen();
    return scanEntries((how) => this.openCursor(how), this.#database.clock, withOwnBounds(options));
  }

  /** As {@link scan}, without giving up the thread. */
  scanSync(options: ScanOptions = {}): IterableIterator<[key: Uint8Array, value: Uint8Array]> {
    this.#assertOpen();
    return scanEntriesSync((how) => this.openCursor(how), withOwnBounds(options));
  }

  /** A consistent view of everything written so far, in all keyspaces. */
  snapshot(): Snapshot {
    this.#database.assertOpen();
    return this.#reader.snapshot();
  }

  // --- Writes.

  /**
   * Writes one entry. Waits while writes are stalled. The bytes are copied before it returns.
   * @throws LsmError `LSM_CONDITION_FAILED` if it was to happen under a condition that did not hold
   */
  put(key: Bytes, value: Bytes, options?: ConditionalWriteOptions): Promise<void> {
    try {
      this.#assertOpen();
      const stored = this.#scope.keys.toStored(checkedKey(key));
      return this.#database.write(KIND_PUT, stored, checkedValue(value), options, this.#scope);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /** Deletes an entry, whether it exists or not, or under a condition as {@link put}. */
  delete(key: Bytes, options?: ConditionalWriteOptions): Promise<void> {
    try {
      this.#assertOpen();
      const stored = this.#scope.keys.toStored(checkedKey(key));
      return this.#database.write(KIND_TOMBSTONE, stored, NO_VALUE, options, this.#scope);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /**
   * Deletes all keys of a range. Costs the same whatever the range holds: the space comes back as tables are compacted, those that lie
   * wholly in the range first and without being read. To delete everything say so: `{ gte: '' }`.
   * @throws LsmError `LSM_INVALID_ARGUMENT` if no bound is given
   */
  deleteRange(range: KeyBounds, options?: WriteOptions): Promise<void> {
    return this.batch([{ ...range, type: 'deleteRange' }], options);
  }

  /**
   * Writes several operations that happen together or not at all, each in the keyspace that it names (default: this one); on one key, the
   * last wins.
   * @throws LsmError `LSM_CONDITION_FAILED` if the condition of any of them did not hold before the batch: then nothing was written;
   * `LSM_UNKNOWN_KEYSPACE`
   */
  batch(operations: readonly BatchOperation[], options?: WriteOptions): Promise<void> {
    try {
      this.#assertOpen();
      return this.#database.writeBatch(operations, options, this.#scope);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  // --- Whole tables.

  /**
   * Takes tables in without writing their entries anew: tables of {@link exportTables}, or of `SSTableWriter` (each key
   * once, tombstones allowed). They become visible and durable together, as if all their entries had been written in this moment. Files
   * are linked, and copied where they cannot be: do not change them afterwards; they may be removed. (For a named keyspace, whose keys
   * are stored in another form, they are written anew, in a thread of its own.)
   * @throws LsmError, and nothing has changed: `LSM_NOT_FOUND`, `LSM_INVALID_TABLE` (no table, or several versions of a key),
   * `LSM_CORRUPT_TABLE`, `LSM_UNSUPPORTED_VERSION`, `LSM_TABLES_OVERLAP` (each other, or older ones at the level asked for),
   * `LSM_KEY_TOO_LARGE`, `LSM_INVALID_ARGUMENT`, `LSM_NO_SPACE`, `LSM_IO_FAILED`. (If it was the manifest that could not be written, a crash
   * before it is written the next time may yet bring the tables about, all or none.)
   */
  async ingest(paths: readonly string[], options: IngestOptions = {}): Promise<IngestReport> {
    this.#assertOpen();
    assertObject(options, 'options');
    return this.#database.ingest(paths, options, this.#scope);
  }

  /**
   * Writes what a range of keys holds as tables of `dir`, which must not exist or be empty: each key once, nothing that is deleted. Works in
   * a thread of its own, while the database is in use.
   * @throws LsmError `LSM_EXISTS` if there is something in `dir`; `LSM_NO_SPACE`, `LSM_IO_FAILED`: what was written is removed again
   */
  async exportTables(dir: string, options: ExportOptions = {}): Promise<ExportReport> {
    this.#assertOpen();
    assertObject(options, 'options');
    const { keys } = this.#scope;
    return this.#database.exportTables(dir, keys.toStoredRange(rangeOf(options)), keys, options);
  }

  /**
   * About how many bytes the tables have of a range of keys, as they are stored: compressed, and with what is overwritten or deleted and not
   * compacted yet. What is only in memory does not count.
   */
  approximateSize(range: KeyBounds = {}): number {
    this.#assertOpen();
    assertObject(range, 'range');
    return this.#database.approximateSize(this.#scope.keys.toStoredRange(rangeOf(range)));
  }

  #assertOpen(): void {
    this.#database.assertOpen();
    this.#database.keyspaces.assertKnown(this.#scope);
  }
}

/** Keys as they were given. Copies lie in one piece of memory, so that many thousands are made in a moment. */
class CopiedKeys {
  readonly #given: readonly Bytes[];
  readonly #bytes: Uint8Array;
  /** Where the copy of each key ends; of text there is none. */
  readonly #ends: Float64Array;

  /** @throws LsmError `LSM_INVALID_ARGUMENT` */
  constructor(keys: readonly Bytes[]) {
    this.#given = keys.slice();
    this.#ends = new Float64Array(keys.length);
    let end = 0;
    for (let i = 0; i < keys.length; i++) {
      const key = keys[i]!;
      if (typeof key !== 'string') end += checkedKey(key).length;
      this.#ends[i] = end;
    }
    this.#bytes = new Uint8Array(end);
    for (let i = 0, at = 0; i < keys.length; at = this.#ends[i++]!) {
      const key = keys[i]!;
      if (typeof key !== 'string') copyBytes(key, 0, key.length, this.#bytes, at);
    }
  }

  at(index: number): Bytes {
    const given = this.#given[index]!;
    if (typeof given === 'string') return given;
    return this.#bytes.subarray(index === 0 ? 0 : this.#ends[index - 1], this.#ends[index]);
  }
}

import type { Bytes } from './base/bytes.js';
import {
  AFTER_RANGE,
  BATCH,
  CURSOR,
  DELETE,
  DELETE_RANGE,
  DELETED_RANGE,
  EXPORT,
  INGEST,
  MERGED_CURSOR,
  noOptions,
  PUT,
  REPLACED_RANGE,
  SCAN,
  SIZE,
  SIZE_RANGE,
} from './base/call-shapes.js';
import { invalid, LsmError, replacingRemedy } from './base/errors.js';
import { decodeValue, encodeJson, toFormat } from './base/formats.js';
import { rangeOf, withOwnBounds } from './base/key-range.js';
import { KIND_PUT, KIND_TOMBSTONE } from './base/limits.js';
import type {
  DamagedTable,
  ExportOptions,
  ExportReport,
  IngestOptions,
  IngestReport,
} from './base/maintenance-types.js';
import { checkOptions, checkRange, checkReadOptions, checkWriteOptions, refuseSurplus } from './base/option-check.js';
import { describeValue } from './base/quote.js';
import type {
  As,
  Cursor,
  CursorOptions,
  Decoded,
  Format,
  FoundEntry,
  KeyBounds,
  LastWrite,
  MergedCursor,
  MergedCursorOptions,
  NOT_CACHED,
  ReadOptions,
  ScanOptions,
  Snapshot,
} from './base/read-types.js';
import type { BatchOperation, ConditionalWriteOptions, WriteOptions } from './base/write-types.js';
import type { Database } from './db/database.js';
import { damageIn } from './db/integrity.js';
import type { KeyspaceState } from './manifest/keyspace-registry.js';
import type { DbCursor } from './read/db-cursor.js';
import { getMany } from './read/get-many.js';
import type { DbMergedCursor } from './read/merged/merged-cursor.js';
import { prefixRanges } from './read/merged/prefix-range.js';
import type { Reader, VisibleEntry } from './read/reader.js';
import { type AnyScanOptions, entryReader, keyReader, scanCursor, scanCursorSync } from './read/scan.js';
import { checkedKey, checkedValue, NO_VALUE } from './write/operations.js';

const foundEntry = (found: VisibleEntry | undefined): FoundEntry | undefined =>
  found && { value: found.value, expiresAtMs: found.expiresAtMs, version: found.seq };

/** @inline */
type PointReadOptions = ReadOptions & Pick<ScanOptions, 'as'>;

const hasFormat = (options: unknown): options is { readonly as: unknown } =>
  typeof options === 'object' && options !== null && 'as' in options;

/** Separates `as` from the other options of a point read. */
const splitFormat = ({ as, ...rest }: { readonly as: unknown }) => {
  const format = toFormat(as);
  const decode = (key: Bytes, value: Uint8Array | undefined): unknown =>
    value && format ? decodeValue(key, value, format) : value;
  return { rest: rest as ReadOptions, decode };
};

const NO_PREFIX: readonly Uint8Array[] = [new Uint8Array(0)];

const checkCursorOptions = (options: CursorOptions): void => {
  const { stepsMax = 1 } = options;
  // With zero steps a move would never finish.
  if (!(Number.isInteger(stepsMax) && stepsMax > 0))
    throw invalid(`stepsMax must be a whole number above 0, not ${describeValue(stepsMax)}`);
};

/**
 * The read and write methods that a database (`Lsm`) and its keyspaces share. Keys are in bytewise order. All methods
 * may be called concurrently.
 */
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
   * Returns a copy of the value of `key`, or undefined if it is absent. Small copies share a pool, as Buffers do, so
   * use `value.slice()` to transfer one or to pass it to a byte stream.
   *
   * The result is the state at the time of the call, even if the read waits for the disk.
   */
  get(key: Bytes, options?: PointReadOptions): Promise<Uint8Array | undefined>;
  /** With `as`, the value is parsed JSON or a string. An invalid one is `LSM_INVALID_ARGUMENT`. */
  get<T = unknown, F extends Format = 'json'>(
    key: Bytes,
    options: As<ReadOptions, F>,
  ): Promise<Decoded<F, T> | undefined>;
  get(key: Bytes, options?: PointReadOptions): Promise<Uint8Array | undefined>;
  async get(key: Bytes, options?: ReadOptions): Promise<unknown> {
    if (hasFormat(options)) {
      const { rest, decode } = splitFormat(options);
      return decode(key, await this.get(key, rest));
    }
    const found = this.#reader.read(this.#storedKey(key), this.#seqOf(options));
    return found instanceof Promise ? found.then((entry) => entry?.value) : found?.value;
  }

  /**
   * Reads a value as text, or undefined if the key is absent.
   * @throws LsmError `LSM_INVALID_ARGUMENT` if the value is not valid UTF-8
   */
  async getString(key: Bytes, options?: ReadOptions): Promise<string | undefined> {
    const value = await this.get(key, options);
    return value && (decodeValue(key, value, 'text') as string);
  }

  /**
   * Reads a value as JSON, or undefined if the key is absent. An integer whose digits a number would lose is a bigint.
   * @throws LsmError `LSM_INVALID_ARGUMENT` if the value is not valid JSON
   */
  async getJson<T = unknown>(key: Bytes, options?: ReadOptions): Promise<T | undefined> {
    const value = await this.get(key, options);
    return value && (decodeValue(key, value, 'json') as T);
  }

  /** As {@link get}, but synchronous. A block cache miss reads from disk on the calling thread. */
  getSync(key: Bytes, options?: PointReadOptions): Uint8Array | undefined;
  /** With `as`, the value is parsed JSON or a string. An invalid one is `LSM_INVALID_ARGUMENT`. */
  getSync<T = unknown, F extends Format = 'json'>(key: Bytes, options: As<ReadOptions, F>): Decoded<F, T> | undefined;
  getSync(key: Bytes, options?: PointReadOptions): Uint8Array | undefined;
  getSync(key: Bytes, options?: ReadOptions): unknown {
    if (hasFormat(options)) {
      const { rest, decode } = splitFormat(options);
      return decode(key, this.getSync(key, rest));
    }
    return this.#reader.get(this.#storedKey(key), this.#seqOf(options))?.value;
  }

  /** As {@link getSync}, with expiry and version. */
  getEntry(key: Bytes, options?: PointReadOptions): FoundEntry | undefined;
  /** With `as`, the value is parsed JSON or a string. An invalid one is `LSM_INVALID_ARGUMENT`. */
  getEntry<T = unknown, F extends Format = 'json'>(
    key: Bytes,
    options: As<ReadOptions, F>,
  ): FoundEntry<Decoded<F, T>> | undefined;
  getEntry(key: Bytes, options?: PointReadOptions): FoundEntry | undefined;
  getEntry(key: Bytes, options?: ReadOptions): unknown {
    if (hasFormat(options)) {
      const { rest, decode } = splitFormat(options);
      const entry = this.getEntry(key, rest);
      return entry && { ...entry, value: decode(key, entry.value) };
    }
    return foundEntry(this.#reader.get(this.#storedKey(key), this.#seqOf(options)));
  }

  /**
   * As {@link getEntry}, but returns a promise if its disk read is asynchronous. The result is the state and the
   * expiry time at the time of the call. The key may be modified as soon as the call returns.
   */
  readEntry(key: Bytes, options?: ReadOptions): FoundEntry | undefined | Promise<FoundEntry | undefined> {
    const found = this.#reader.read(this.#storedKey(key), this.#seqOf(options));
    return found instanceof Promise ? found.then(foundEntry) : foundEntry(found);
  }

  /** As {@link getEntry}, but returns `NOT_CACHED` instead of reading a data block from disk. */
  getCachedEntry(key: Bytes, options?: ReadOptions): FoundEntry | undefined | typeof NOT_CACHED {
    const found = this.#reader.getCached(this.#storedKey(key), this.#seqOf(options));
    return typeof found === 'symbol' ? found : foundEntry(found);
  }

  /**
   * The last put or delete of `key`, even if it has expired. Undefined: there was none, or compaction has dropped it.
   * Returns `NOT_CACHED` instead of reading from disk.
   */
  getCachedLastWrite(key: Bytes): LastWrite | undefined | typeof NOT_CACHED {
    return this.#reader.getCachedLastWrite(this.#storedKey(key));
  }

  /**
   * Returns the values of `keys` in order, from one consistent view. Yields to the event loop every few milliseconds.
   * Reads that wait for the device overlap.
   */
  getMany(keys: readonly Bytes[], options?: PointReadOptions): Promise<(Uint8Array | undefined)[]>;
  /** With `as`, the value is parsed JSON or a string. An invalid one is `LSM_INVALID_ARGUMENT`. */
  getMany<T = unknown, F extends Format = 'json'>(
    keys: readonly Bytes[],
    options: As<ReadOptions, F>,
  ): Promise<(Decoded<F, T> | undefined)[]>;
  getMany(keys: readonly Bytes[], options?: PointReadOptions): Promise<(Uint8Array | undefined)[]>;
  async getMany(keys: readonly Bytes[], options?: ReadOptions): Promise<unknown> {
    if (hasFormat(options)) {
      const { rest, decode } = splitFormat(options);
      return (await this.getMany(keys, rest)).map((value, at) => decode(keys[at]!, value));
    }
    if (!Array.isArray(keys)) throw invalid('keys must be an array');
    const { engine, clock } = this.#database;
    const seq = this.#seqOf(options) ?? engine.lastSeq;
    return getMany(this.#reader, clock, keys, seq, (key) => this.#storedKey(key));
  }

  /**
   * Opens a cursor, which the caller must close.
   * @throws LsmError `LSM_CORRUPT_TABLE` with file and offset, also from later moves
   */
  cursor(options?: CursorOptions): Cursor;
  cursor(options: CursorOptions = {}, extra?: unknown): Cursor {
    checkRange(options, CURSOR);
    checkOptions(extra, AFTER_RANGE);
    return this.openCursor(options);
  }

  /**
   * As {@link cursor}, with the concrete type.
   * @internal
   */
  openCursor(options: CursorOptions): DbCursor {
    this.#assertOpen();
    checkCursorOptions(options);
    const { keys } = this.#scope;
    return this.#reader.cursor(options, keys.toStoredRange(rangeOf(options)), keys);
  }

  /**
   * Opens a cursor over the keys under all `prefixes`, in the order of the keys without them. The caller must close it.
   * @throws LsmError `LSM_INVALID_ARGUMENT` unless the prefixes are distinct and of one length
   */
  mergedCursor(prefixes: readonly Uint8Array[], options: MergedCursorOptions = {}): MergedCursor {
    checkRange(options, MERGED_CURSOR);
    // All prefixes have one length.
    if (prefixes?.[0]?.length === 0) throw invalid('A prefix of mergedCursor is empty. To read all keys, use cursor');
    const { expiredToMs: times } = options;
    if (
      times !== undefined &&
      !(Array.isArray(times) && times.length === prefixes?.length && times.every(Number.isFinite))
    )
      throw invalid('expiredToMs must be an array with one time for each prefix');
    return this.#openMerged(prefixes, options);
  }

  /**
   * Opens an unpositioned cursor that reads no values.
   * @internal
   */
  openKeyCursor(options: MergedCursorOptions): DbMergedCursor {
    return this.#openMerged(NO_PREFIX, options);
  }

  #openMerged(prefixes: readonly Uint8Array[], options: MergedCursorOptions): DbMergedCursor {
    this.#assertOpen();
    checkCursorOptions(options);
    const { keys } = this.#scope;
    return this.#reader.mergedCursor(options, prefixRanges(prefixes, rangeOf(options), keys), keys);
  }

  /**
   * Iterates over entries in order, as of the start of the iteration. Yields to the event loop every few milliseconds.
   * @throws LsmError during the iteration: `LSM_CORRUPT_TABLE`; `LSM_CLOSED` if the database closes
   */
  scan(options?: ScanOptions): AsyncIterableIterator<[key: Uint8Array, value: Uint8Array]>;
  /**
   * With `as`, keys are strings, and values are strings or parsed JSON. An empty value is null as JSON. A binary key or
   * an invalid value is `LSM_INVALID_ARGUMENT`.
   */
  scan<T = unknown, F extends Format = 'json'>(
    options: As<ScanOptions, F>,
  ): AsyncIterableIterator<[key: string, value: Decoded<F, T>]>;
  // Repeated, here and below, because `ReturnType` and `Parameters` see the last overload.
  scan(options?: ScanOptions): AsyncIterableIterator<[key: Uint8Array, value: Uint8Array]>;
  scan(options: AnyScanOptions = {}, extra?: unknown): AsyncIterableIterator<unknown> {
    this.#checkScan(options, extra);
    return scanCursor(
      (how) => this.openCursor(how),
      entryReader(options, this.#database.options.copyValues),
      this.#database.clock,
      withOwnBounds(options),
    );
  }

  /** As {@link scan}, but synchronous. */
  scanSync(options?: ScanOptions): IterableIterator<[key: Uint8Array, value: Uint8Array]>;
  /**
   * With `as`, keys are strings, and values are strings or parsed JSON. An empty value is null as JSON. A binary key or
   * an invalid value is `LSM_INVALID_ARGUMENT`.
   */
  scanSync<T = unknown, F extends Format = 'json'>(
    options: As<ScanOptions, F>,
  ): IterableIterator<[key: string, value: Decoded<F, T>]>;
  scanSync(options?: ScanOptions): IterableIterator<[key: Uint8Array, value: Uint8Array]>;
  scanSync(options: AnyScanOptions = {}, extra?: unknown): IterableIterator<unknown> {
    this.#checkScan(options, extra);
    const itemOf = entryReader(options, this.#database.options.copyValues);
    return scanCursorSync((how) => this.openCursor(how), itemOf, withOwnBounds(options));
  }

  /** As {@link scan}, but yields only the keys. It reads no values from tables that have a scan index. */
  keys(options?: ScanOptions): AsyncIterableIterator<Uint8Array>;
  /** With `as`, the keys are strings. A binary key is `LSM_INVALID_ARGUMENT`. */
  keys(options: As<ScanOptions>): AsyncIterableIterator<string>;
  keys(options?: ScanOptions): AsyncIterableIterator<Uint8Array>;
  keys(options: AnyScanOptions = {}, extra?: unknown): AsyncIterableIterator<unknown> {
    this.#checkScan(options, extra);
    return scanCursor(
      (how) => this.openKeyCursor(how),
      keyReader(options),
      this.#database.clock,
      withOwnBounds(options),
    );
  }

  /** As {@link keys}, but synchronous. */
  keysSync(options?: ScanOptions): IterableIterator<Uint8Array>;
  /** With `as`, the keys are strings. A binary key is `LSM_INVALID_ARGUMENT`. */
  keysSync(options: As<ScanOptions>): IterableIterator<string>;
  keysSync(options?: ScanOptions): IterableIterator<Uint8Array>;
  keysSync(options: AnyScanOptions = {}, extra?: unknown): IterableIterator<unknown> {
    this.#checkScan(options, extra);
    return scanCursorSync((how) => this.openKeyCursor(how), keyReader(options), withOwnBounds(options));
  }

  /** Opens a snapshot of all keyspaces, which the caller must close. Pass it to any read as `{ snapshot }`. */
  snapshot(): Snapshot;
  snapshot(extra?: unknown): Snapshot {
    if (extra !== undefined) checkOptions(extra, noOptions('snapshot'));
    this.#database.assertOpen();
    return this.#reader.snapshot();
  }

  // --- Writes.

  /**
   * Writes one entry. Waits during a write stall. Key and value are copied before the call returns.
   * @throws LsmError `LSM_CONDITION_FAILED` if `ifAbsent` or `ifVersion` does not hold
   */
  put(key: Bytes, value: Bytes, options?: ConditionalWriteOptions, extra?: never): Promise<void> {
    try {
      this.#assertOpen();
      const stored = this.#scope.keys.toStored(checkedKey(key));
      if (options !== undefined) checkWriteOptions(options, PUT);
      if (extra !== undefined) refuseSurplus();
      return this.#database.write(KIND_PUT, stored, checkedValue(value), options, this.#scope);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /**
   * As {@link put}, with the value as JSON. A bigint is written as its digits.
   * @throws LsmError `LSM_INVALID_ARGUMENT` if JSON would lose a part of the value, such as a Map, a Promise or NaN
   */
  putJson(key: Bytes, value: unknown, options?: ConditionalWriteOptions, extra?: never): Promise<void> {
    try {
      const bytes = checkedKey(key);
      return this.put(bytes, encodeJson(bytes, value), options, extra);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /** Deletes a key, which need not exist. Accepts the same conditions as {@link put}. */
  delete(key: Bytes, options?: Omit<ConditionalWriteOptions, 'ttlMs'>, extra?: never): Promise<void> {
    try {
      this.#assertOpen();
      const stored = this.#scope.keys.toStored(checkedKey(key));
      if (options !== undefined) checkWriteOptions(options, DELETE);
      if (extra !== undefined) refuseSurplus();
      return this.#database.write(KIND_TOMBSTONE, stored, NO_VALUE, options, this.#scope);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /**
   * Deletes all keys in a range by writing one range tombstone, so the cost does not depend on the range's size.
   * Compaction frees the space, and drops fully covered tables without reading them.
   * `{ gte: '' }` deletes everything.
   * @throws LsmError `LSM_INVALID_ARGUMENT` if no bound is given, or one is undefined, or the prefix is empty
   */
  deleteRange(range: KeyBounds, options?: Omit<WriteOptions, 'ttlMs'>, extra?: never): Promise<void> {
    try {
      this.#assertOpen();
      checkRange(range, DELETED_RANGE);
      checkOptions(options, DELETE_RANGE);
      if (extra !== undefined) refuseSurplus();
      return this.batch([{ ...withOwnBounds(range), type: 'deleteRange' }], options);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /**
   * Writes operations atomically. Each may name a keyspace; the default is this one. The last operation on a key wins.
   * Conditions are evaluated against the state before the batch.
   * @throws LsmError `LSM_CONDITION_FAILED`, `LSM_UNKNOWN_KEYSPACE`; nothing is written then
   */
  batch(operations: readonly BatchOperation[], options?: WriteOptions, extra?: never): Promise<void> {
    try {
      this.#assertOpen();
      checkOptions(options, BATCH);
      if (extra !== undefined) refuseSurplus();
      return this.#database.writeBatch(operations, options, this.#scope);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  // --- Whole tables.

  /**
   * Adds prebuilt tables from {@link exportTables} or `SSTableWriter`. A table must hold each key once and may hold
   * tombstones. All entries become visible and durable atomically, as if they had been written now.
   *
   * The files are hard-linked, or copied if that fails. Afterwards you may delete them, but must not modify them. For a
   * named keyspace the tables are rewritten in the background, because their keys need a prefix.
   *
   * On failure nothing is ingested, with one exception: if the manifest write failed, a crash before the next manifest
   * write may recover all of the tables.
   * @throws LsmError `LSM_NOT_FOUND`, `LSM_INVALID_TABLE` (not a table, or several versions of a key),
   *   `LSM_CORRUPT_TABLE`, `LSM_UNSUPPORTED_VERSION`, `LSM_TABLES_OVERLAP` (each other, or existing tables at the
   *   requested level), `LSM_KEY_TOO_LARGE`, `LSM_INVALID_ARGUMENT`, `LSM_NO_SPACE`, `LSM_IO_FAILED`
   */
  async ingest(paths: readonly string[], options: IngestOptions = {}): Promise<IngestReport> {
    this.#assertOpen();
    checkOptions(options, INGEST);
    if (options.replace !== undefined) for (const range of [options.replace].flat()) checkRange(range, REPLACED_RANGE);
    return this.#database.ingest(paths, options, this.#scope).catch((error: unknown) => {
      if (!(error instanceof LsmError && error.code === 'LSM_CORRUPT_TABLE')) throw error;
      // The damage is in the input, so repairing the database would not help.
      throw new LsmError(error.code, replacingRemedy(error, 'Export or copy the table again.'), error);
    });
  }

  /**
   * Writes the live entries of a key range as tables in `dir`, which must be empty or not exist. Runs in the background
   * while the database is in use.
   * @throws LsmError `LSM_EXISTS` if `dir` is not empty; `LSM_NO_SPACE` or `LSM_IO_FAILED`, after removing partial
   *   output
   */
  async exportTables(dir: string, options: ExportOptions = {}): Promise<ExportReport> {
    this.#assertOpen();
    checkRange(options, EXPORT);
    const { keys } = this.#scope;
    return this.#database.exportTables(dir, keys.toStoredRange(rangeOf(options)), keys, options);
  }

  /**
   * Estimates the bytes on disk for a key range: after compression, and including overwritten and deleted entries that
   * are not compacted yet. Memtables are not counted. With `uncompressed`, it estimates the size before compression.
   */
  approximateSize(range: KeyBounds = {}, options: { readonly uncompressed?: boolean } = {}): number {
    this.#assertOpen();
    checkRange(range, SIZE_RANGE);
    checkOptions(options, SIZE);
    return this.#database.approximateSize(
      this.#scope.keys.toStoredRange(rangeOf(range)),
      options?.uncompressed === true,
    );
  }

  /**
   * Estimates the share of `approximateSize` that no newer table overwrites or deletes, from up to 512 entries. It errs
   * on the high side by about 4 % of that size. Flush first to count the writes in the memtables.
   */
  async sampleLiveShare(range: KeyBounds = {}): Promise<number> {
    this.#assertOpen();
    checkRange(range, { ...SIZE_RANGE, title: 'sampleLiveShare' });
    return this.#database.sampleLiveShare(this.#scope.keys.toStoredRange(rangeOf(range)));
  }

  /**
   * Estimates the bytes of tables that compaction would free after a deletion of the range, on a disk with `freeBytes`.
   * A table that also holds other keys counts only if it would be rewritten, and the rewrite fits. Does no I/O.
   */
  freeableSize(range: KeyBounds, freeBytes: number): number {
    this.#assertOpen();
    checkRange(range, { ...SIZE_RANGE, title: 'freeableSize' });
    return this.#database.freeableSize(this.#scope.keys.toStoredRange(rangeOf(range)), freeBytes);
  }

  /**
   * Returns the known table corruption that affects this keyspace. Reads, compactions, exports, `verify` and `scrub`
   * record what they find, until the database is closed. A range disappears once it is deleted or replaced, and
   * compaction then removes the table. Does no I/O.
   */
  damage(): DamagedTable[] {
    this.#assertOpen();
    return damageIn(this.#database.engine.background.damage.report, this.#scope.keys);
  }

  /** Checks the options of a point read, and returns the sequence number of its snapshot. */
  #seqOf(options: ReadOptions | undefined): number | undefined {
    if (options === undefined) return undefined;
    checkReadOptions(options);
    return this.#reader.seqOf(options?.snapshot);
  }

  #checkScan(options: KeyBounds, extra: unknown): void {
    this.#assertOpen();
    checkRange(options, SCAN);
    checkOptions(extra, AFTER_RANGE);
  }

  /** Checks that the store is open, and encodes the key of a read. */
  #storedKey(key: Bytes): Uint8Array {
    this.#assertOpen();
    return this.#scope.keys.toStored(checkedKey(key));
  }

  #assertOpen(): void {
    this.#database.assertOpen();
    this.#database.keyspaces.assertKnown(this.#scope);
  }
}

import { copyOf } from './base/bytes.js';
import {
  AFTER_OPEN,
  COMPACT,
  COMPACTION_FILTER,
  EXPIRY,
  KEYSPACE,
  noOptions,
  OPEN,
  OPEN_KEYSPACE,
  SCRUB,
  WRITE_BATCH,
} from './base/call-shapes.js';
import { LsmError, toLsmError } from './base/errors.js';
import { LEVELS } from './base/limits.js';
import type {
  CompactOptions,
  CompactReport,
  ExpiringTable,
  ScrubOptions,
  VerifyReport,
} from './base/maintenance-types.js';
import { checkOptions } from './base/option-check.js';
import type { KeyspaceOptions, LsmOptions } from './base/options.js';
import type { Snapshot } from './base/read-types.js';
import type { LsmStats } from './base/stats.js';
import { sampleExpiries } from './compaction/expiry-sampler.js';
import { retainedBytes } from './compaction/retained-bytes.js';
import type { Database } from './db/database.js';
import { scrubTree } from './db/integrity.js';
import { defaultExecutor } from './default-executor.js';
import { KeyedStore } from './keyed-store.js';
import { Keyspace } from './keyspace.js';
import { databaseBytesByKey } from './manifest/directory-keys.js';
import { checkKeyspaceName, checkKeyspaceSettings, nextKeyspaceId } from './manifest/keyspace-meta.js';
import type { KeyspaceState } from './manifest/keyspace-registry.js';
import { openDatabase } from './recovery/open.js';
import { storedBatch } from './write/operations.js';
import type { WriteBatch } from './write/write-batch.js';

/**
 * An open database. Its read and write methods, from {@link KeyedStore}, use the default keyspace. All methods may be
 * called concurrently. After `close` they fail with `LSM_CLOSED`.
 */
export class Lsm extends KeyedStore {
  readonly #database: Database;
  /** Serializes the creation and dropping of keyspaces. */
  #changing: Promise<unknown> = Promise.resolve();

  private constructor(database: Database) {
    super(database, database.keyspaces.default);
    this.#database = database;
  }

  /**
   * Opens the database in `options.dir` and replays its WAL. With `readOnly`, opens a point-in-time view and changes
   * nothing on disk.
   * @throws LsmError `LSM_INVALID_OPTIONS`, `LSM_LOCKED`, `LSM_NOT_A_DATABASE`, `LSM_NOT_FOUND`, `LSM_EXISTS`,
   *   `LSM_UNSUPPORTED_VERSION`, `LSM_CORRUPT_MANIFEST`, `LSM_CORRUPT_LOG`, `LSM_MISSING_TABLE`, `LSM_NO_SPACE`,
   *   `LSM_IO_FAILED`, `LSM_CHANGED` (with `readOnly`: the writer changed the files during every attempt; retry)
   */
  static open(options: LsmOptions): Promise<Lsm>;
  static async open(options: LsmOptions, extra?: unknown): Promise<Lsm> {
    checkOptions(options, OPEN);
    checkOptions(extra, AFTER_OPEN);
    return Lsm.openChecked(options);
  }

  /**
   * As {@link open}, for a caller that has further options and has checked the names itself.
   * @internal
   */
  static async openChecked(options: LsmOptions): Promise<Lsm> {
    if (options?.compactionFilter) checkOptions(options.compactionFilter, COMPACTION_FILTER);
    // An instance of the caller's class has state of its own.
    if (options?.expiry?.constructor === Object) checkOptions(options.expiry, EXPIRY);
    return new Lsm(await openDatabase(options, defaultExecutor));
  }

  /** True while `get`, `getMany`, `readEntry` and `scan` read asynchronously. See {@link LsmOptions.diskReads}. */
  get readsAreAsync(): boolean {
    return this.#database.engine.reader.isAsync;
  }

  /** True while reads are asynchronous even for a single caller, because the device is slow or `diskReads` says so. */
  get diskIsSlow(): boolean {
    return this.#database.engine.reader.isSlow;
  }

  /** The sequence number of the last visible write. */
  get lastSeq(): number {
    return this.#database.engine.reader.lastSeq;
  }

  // --- Keyspaces.

  /**
   * Opens a keyspace, and creates it if it does not exist. If any settings are given, they replace the stored ones.
   * @throws LsmError `LSM_UNKNOWN_KEYSPACE` if it does not exist and `createIfMissing` is false; `LSM_INVALID_ARGUMENT`
   *   for an invalid name, or a database created before keyspaces existed; `LSM_INVALID_OPTIONS`
   */
  async openKeyspace(name: string, options: KeyspaceOptions = {}): Promise<Keyspace> {
    checkOptions(options, OPEN_KEYSPACE);
    return this.#serialized(() => this.#openKeyspace(checkKeyspaceName(name), options));
  }

  /**
   * Returns an existing keyspace.
   * @throws LsmError `LSM_UNKNOWN_KEYSPACE`
   */
  keyspace(name: string): Keyspace;
  keyspace(name: string, extra?: unknown): Keyspace {
    checkOptions(extra, KEYSPACE);
    this.#database.assertOpen();
    return new Keyspace(this.#database, this.#database.keyspaces.find(name));
  }

  /** The sorted names of the keyspaces, without the default keyspace. */
  keyspaces(): string[] {
    this.#database.assertOpen();
    return this.#database.keyspaces.names;
  }

  /**
   * Drops a keyspace and its data. As with {@link deleteRange}, the cost does not depend on its size, and compaction
   * frees the space. Earlier snapshots can no longer read it.
   *
   * After a failure the keyspace is unchanged. If the manifest cannot be written at all, operations on the keyspace are
   * rejected until this method or {@link openKeyspace} succeeds.
   * @throws LsmError `LSM_UNKNOWN_KEYSPACE`, `LSM_NO_SPACE`, `LSM_IO_FAILED`
   */
  dropKeyspace(name: string): Promise<void>;
  async dropKeyspace(name: string, extra?: unknown): Promise<void> {
    checkOptions(extra, noOptions('dropKeyspace'));
    return this.#serialized(() => this.#dropKeyspace(name));
  }

  // --- For state machines that keep their own log (wal: false).

  /**
   * Applies a batch synchronously and makes it visible. The whole batch goes into one memtable; a full memtable is
   * sealed first. The caller is responsible for checking {@link stalled}: the batch is accepted during a stall, except
   * while tables are being ingested.
   * @throws LsmError `LSM_BUSY` during an ingestion; `LSM_INVALID_ARGUMENT` if the database has a WAL; `LSM_CLOSED`,
   *   `LSM_READ_ONLY`, `LSM_BATCH_TOO_LARGE`
   */
  apply(batch: WriteBatch): void;
  apply(batch: WriteBatch, extra?: unknown): void {
    if (extra !== undefined) checkOptions(extra, WRITE_BATCH);
    this.#database.apply(storedBatch(batch, this.#database.keyspaces.default.keys));
  }

  /**
   * True while writes should wait: during a write stall (too many sealed memtables, too many L0 runs, or an ingestion),
   * and during the short pauses that slow writes as a stall approaches.
   */
  get stalled(): boolean {
    return this.#database.engine.writeController.isStalled;
  }

  /** The error with which `whenWritable` would reject now, because the work that would end the stall is failing. */
  get stallError(): LsmError | undefined {
    return this.#database.engine.writeController.blockingError();
  }

  /**
   * Resolves when writes are not stalled.
   * @throws LsmError `LSM_NO_SPACE` or `LSM_BACKGROUND_ERROR` if the flush or compaction that would end the stall is
   *   failing; `LSM_CLOSED`, `LSM_READ_ONLY`
   */
  whenWritable(): Promise<void> {
    return this.#database.whenWritable();
  }

  /**
   * Returns a copy of the newest durable mark for each ID. A mark is the caller's applied state, such as a Raft log
   * index, as of the data in the tables. See {@link LsmOptions.collectMarks}.
   */
  durableMarks(): ReadonlyMap<number, Uint8Array> {
    // Copy, because a mark that the caller modified or transferred would corrupt the next manifest.
    return new Map(Array.from(this.#database.versions.marks, ([id, mark]) => [id, copyOf(mark)]));
  }

  /** The number of the active memtable. It is 1 at open and increases with each seal. */
  get sealSequence(): number {
    return this.#database.engine.sealSequence;
  }

  /**
   * Estimates when the bytes of tables expire, so that the caller can decide when to advance `expiry.durableNowMs`.
   * Each table is sampled once, by reading up to 64 blocks. Compaction then uses the sample too.
   * @param hasExpired selects the tables by their earliest expiry
   * @throws LsmError `LSM_CLOSED`
   */
  async sampleExpiries(
    hasExpired: (smallestKey: Uint8Array, earliestExpiryMs: number) => boolean,
  ): Promise<ExpiringTable[]> {
    this.#database.assertOpen();
    const { background, compactor } = this.#database.engine;
    return sampleExpiries(background, hasExpired, () => compactor.maybeSchedule());
  }

  /**
   * The key ranges of the tables that may have an entry which expires after `fromMs` and up to `toMs`. Reads nothing.
   * @throws LsmError `LSM_CLOSED`
   */
  expiringRanges(fromMs: number, toMs: number): Pick<ExpiringTable, 'smallestKey' | 'largestKey'>[] {
    this.#database.assertOpen();
    const ranges = [];
    for (let level = 0; level < LEVELS; level++) {
      for (const table of this.#database.engine.background.versions.current.tablesIn(level)) {
        const { expiring, earliestExpiryMs, smallestKey, largestKey } = table.meta;
        if (expiring === 0 || earliestExpiryMs > toMs || table.latestExpiryMs <= fromMs) continue;
        ranges.push({ smallestKey: copyOf(smallestKey), largestKey: copyOf(largestKey) });
      }
    }
    return ranges;
  }

  /**
   * Estimates the table bytes that compaction keeps for this snapshot and newer ones. A caller that holds back
   * `expiry.durableNowMs` for the snapshot passes that period, to include the entries that have expired in it.
   * @throws LsmError `LSM_CLOSED`
   */
  retainedBytes(snapshot: Snapshot, fromMs = 0, toMs = 0): number {
    this.#database.assertOpen();
    return retainedBytes(this.#database.engine.background, snapshot.seq, fromMs, toMs);
  }

  /** The error that currently hinders flushes or compactions, if any. */
  get backgroundError(): LsmError | undefined {
    return this.#database.engine.background.error;
  }

  // --- Maintenance.

  /**
   * Flushes all earlier writes to tables.
   * @throws LsmError the first failure, such as `LSM_NO_SPACE` or `LSM_IO_FAILED`. No data is lost, and the flush is
   *   retried in the background and by the next call.
   */
  flush(): Promise<void> {
    return this.#database.flush();
  }

  /**
   * Frees memory that an idle database does not need: flushes the memtable if its arena has grown to full size,
   * releases pooled arenas and stops idle threads. The block cache is kept. Fails as {@link flush} does.
   */
  releaseMemory(): Promise<void> {
    return this.#database.releaseMemory();
  }

  /**
   * Flushes, then compacts all tables into the last level, which removes deleted, overwritten and expired entries. It
   * works in steps that write at most half of the free disk space, and frees space first where a step might not fit.
   * @throws LsmError `LSM_NO_SPACE` with the space that it needs, the errors of {@link flush}, or the signal's reason
   */
  compact(): Promise<void>;
  compact(options: CompactOptions): Promise<CompactReport>;
  async compact(options?: CompactOptions): Promise<unknown> {
    checkOptions(options, COMPACT);
    const report = await this.#database.compact(options ?? {});
    return options && report;
  }

  /**
   * Builds the missing scan indexes of the current tables now, instead of when scans want them. Tables with known
   * damage get none. A read-only view only opens the existing files. Does nothing with `keyFiles: 'never'`.
   * Also waits for the key directories that cursors have asked for.
   * @throws LsmError `LSM_NO_SPACE`, `LSM_IO_FAILED`, `LSM_CORRUPT_TABLE`; `LSM_CLOSED`, also if the database closes
   *   meanwhile
   */
  async buildKeyFiles(): Promise<void> {
    this.#database.assertOpen();
    const { keyFiles, keyDirectories } = this.#database.engine;
    await keyFiles.buildAll();
    await keyDirectories.settled();
  }

  /**
   * Creates an independent copy of the database in `dir`, which must be empty or not exist. The copy holds every write
   * acknowledged before the call. Writes continue meanwhile. Tables are hard-linked, which takes little time and space,
   * or copied if that fails, for example across file systems.
   * @throws LsmError `LSM_EXISTS` if `dir` is not empty; `LSM_NO_SPACE` or `LSM_IO_FAILED`, after removing partial
   *   output
   */
  checkpoint(dir: string): Promise<void>;
  async checkpoint(dir: string, extra?: unknown): Promise<void> {
    checkOptions(extra, noOptions('checkpoint'));
    return this.#database.checkpoint(dir);
  }

  /**
   * Reads and checks every table while the database is in use. An invalid scan index is discarded, and is not a
   * problem.
   * @throws LsmError `LSM_CLOSED`, also if the database closes meanwhile
   */
  async verify(): Promise<VerifyReport> {
    const report = await this.#database.verify();
    await this.#database.engine.keyDirectories.verify();
    return report;
  }

  /**
   * Verifies the checksums of all tables once, and records what it finds in {@link damage}. It costs less than
   * {@link verify}, because it decodes entries only to compare them with a scan index. Tables that are compacted
   * meanwhile are skipped.
   * @throws LsmError `LSM_CLOSED`, also if the database closes meanwhile; `LSM_IO_FAILED`; the reason of `signal`
   */
  async scrub(options: ScrubOptions = {}): Promise<void> {
    this.#database.assertOpen();
    checkOptions(options, SCRUB);
    await scrubTree(this.#database.engine.background, options);
    await this.#database.engine.keyDirectories.verify();
  }

  /**
   * Bytes on disk by encryption key ID, or `'plaintext'`, read from each file's header. Obsolete files that still exist
   * count too. The directory does not need a key that is absent, but its checkpoints and copies may.
   * @throws LsmError `LSM_CLOSED`, `LSM_IO_FAILED`
   */
  async bytesByKey(): Promise<Record<string, number>> {
    this.#database.assertOpen();
    const { fs, dir, readOnly, openFiles } = this.#database.options;
    try {
      return await databaseBytesByKey(openFiles.withEviction(fs), dir, !readOnly);
    } catch (error) {
      throw toLsmError(error, `Cannot read the files of ${dir}`);
    }
  }

  /** Returns current sizes and counters. */
  stats(): LsmStats {
    return this.#database.engine.stats();
  }

  /**
   * Closes the database. Repeated calls return the same promise. In order, it rejects new calls, settles writes in
   * flight, flushes if the WAL is large, waits for small compactions, stops background work, syncs and closes the WAL,
   * closes cursors and tables, and releases the lock.
   */
  close(): Promise<void> {
    return this.#database.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #openKeyspace(name: string, { createIfMissing = true, ...given }: KeyspaceOptions): Promise<Keyspace> {
    const database = this.#database;
    database.assertOpen();
    const settings = checkKeyspaceSettings(given);
    const { state } = database.versions.manifest;
    const known = database.keyspaces.get(name);
    if (known?.isDropped) await this.#undoDrop(known);
    const isNew = known === undefined;
    if (isNew && !createIfMissing) return this.keyspace(name);
    if (!isNew && Object.keys(settings).length === 0) return new Keyspace(database, known);
    if (!state.mappedKeys) {
      const message = 'This database was created by a version without keyspaces. Copy its entries into a new database.';
      throw new LsmError('LSM_INVALID_ARGUMENT', message);
    }
    const id = isNew ? nextKeyspaceId(state.lastKeyspace) : known.keys.id;
    const meta = { id, name, settings };
    await database.changeManifest({ keyspaces: [meta], ...(isNew ? { lastKeyspace: id } : {}) });
    return new Keyspace(database, database.keyspaces.set(meta));
  }

  async #dropKeyspace(name: string): Promise<void> {
    const database = this.#database;
    database.assertWritable();
    // `get` also finds a keyspace whose earlier drop failed.
    const scope = database.keyspaces.get(name) ?? database.keyspaces.find(name);
    const { id } = scope.keys;
    // Reject new writes. Earlier ones are deleted with the keyspace.
    scope.isDropped = true;
    try {
      await database.settled();
      await database.ingest([], { replace: { gte: new Uint8Array(0) } }, scope, { removedKeyspaces: [id] });
    } finally {
      if (database.versions.manifest.state.keyspaces.has(id)) await this.#undoDrop(scope).catch(() => {});
      else database.keyspaces.forget(scope);
    }
  }

  /**
   * Makes a keyspace usable again after a failed drop. The drop may be on disk, so the manifest is rewritten first.
   * Otherwise a crash could delete later writes with the keyspace.
   */
  async #undoDrop(scope: KeyspaceState): Promise<void> {
    if (this.#database.versions.manifest.isIndeterminate) await this.#database.changeManifest({});
    scope.isDropped = false;
  }

  #serialized<T>(change: () => Promise<T>): Promise<T> {
    const done = this.#changing.then(change);
    this.#changing = done.catch(() => {});
    return done;
  }
}

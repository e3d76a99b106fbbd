// The database: its public surface, with its own log or without. Reads and writes: keyed-store.ts; beneath it: database.ts.
import { copyOf } from './base/bytes.js';
import { LsmError } from './base/errors.js';
import type { ExpiringTable, KeyspaceOptions, LsmOptions, LsmStats, VerifyReport } from './base/types.js';
import { sampleExpiries } from './compaction/expiry-sampler.js';
import type { Database } from './db/database.js';
import { KeyedStore } from './keyed-store.js';
import { Keyspace } from './keyspace.js';
import { checkKeyspaceName, checkKeyspaceSettings, nextKeyspaceId } from './manifest/keyspace-meta.js';
import type { KeyspaceState } from './manifest/keyspace-registry.js';
import { openDatabase } from './recovery/open.js';
import { workerExecutor } from './worker-executor.js';
import { storedBatch } from './write/operations.js';
import type { WriteBatch } from './write/write-batch.js';

/** An open database. All methods may be called at any time and concurrently; after `close` they fail with `LSM_CLOSED`. */
export class Lsm extends KeyedStore {
  readonly #database: Database;
  /** Changes of the list of keyspaces come one after the other. */
  #changing: Promise<unknown> = Promise.resolve();

  private constructor(database: Database) {
    super(database, database.keyspaces.default);
    this.#database = database;
  }

  /**
   * Opens the database in `options.dir`, and replays its log. With `readOnly`: as it is at this moment, changing nothing.
   * @throws LsmError `LSM_INVALID_OPTIONS`, `LSM_LOCKED`, `LSM_NOT_A_DATABASE`, `LSM_NOT_FOUND`, `LSM_EXISTS`,
   * `LSM_UNSUPPORTED_VERSION`, `LSM_CORRUPT_MANIFEST`, `LSM_CORRUPT_LOG`, `LSM_MISSING_TABLE`, `LSM_NO_SPACE`, `LSM_IO_FAILED`,
   * `LSM_CHANGED` (with `readOnly`: its writer was too fast; try again)
   */
  static async open(options: LsmOptions): Promise<Lsm> {
    return new Lsm(await openDatabase(options, workerExecutor));
  }

  // --- Keyspaces.

  /**
   * A keyspace by its name; created if it is not there. Settings that are given replace those it had.
   * @throws LsmError `LSM_UNKNOWN_KEYSPACE` if it is not there and `createIfMissing` is false, `LSM_INVALID_ARGUMENT` (the name, or a database
   * of an earlier version, which has no keyspaces), `LSM_INVALID_OPTIONS`
   */
  openKeyspace(name: string, options: KeyspaceOptions = {}): Promise<Keyspace> {
    return this.#serialized(() => this.#openKeyspace(checkKeyspaceName(name), options));
  }

  /** A keyspace that is there. @throws LsmError `LSM_UNKNOWN_KEYSPACE` */
  keyspace(name: string): Keyspace {
    this.#database.assertOpen();
    return new Keyspace(this.#database, this.#database.keyspaces.find(name));
  }

  /** Names of the keyspaces, sorted; the default one has none. */
  keyspaces(): string[] {
    this.#database.assertOpen();
    return this.#database.keyspaces.names;
  }

  /**
   * Drops a keyspace with all that is in it. Costs the same whatever it holds; its space comes back as by {@link deleteRange}.
   * Snapshots taken before do not show it any more. If it fails, the keyspace is as it was; but while the manifest cannot be written at
   * all, it is refused until a call of this or of {@link openKeyspace} succeeds.
   * @throws LsmError `LSM_UNKNOWN_KEYSPACE`, `LSM_NO_SPACE`, `LSM_IO_FAILED`
   */
  dropKeyspace(name: string): Promise<void> {
    return this.#serialized(() => this.#dropKeyspace(name));
  }

  // --- The surface for state machines that have their own log (wal: false).

  /**
   * Applies a batch to the active memtable, all of it to the same one; a full memtable is sealed before. Synchronous, and
   * visible at once. Takes it even while {@link stalled}, but for the moment in which tables are ingested: whoever applies looks
   * at that first.
   * @throws LsmError `LSM_CLOSED`, `LSM_BUSY`, `LSM_READ_ONLY`, `LSM_BATCH_TOO_LARGE`, `LSM_INVALID_ARGUMENT` if the database has its own log
   */
  apply(batch: WriteBatch): void {
    this.#database.apply(storedBatch(batch, this.#database.keyspaces.default.keys));
  }

  /** True while writers should wait: too many memtables wait for their flush, or too many tables for compaction. */
  get stalled(): boolean {
    return this.#database.engine.writeController.isStalled;
  }

  /**
   * Resolves as soon as writers need not wait.
   * @throws LsmError while flushing or compaction cannot go on: `LSM_NO_SPACE`, `LSM_BACKGROUND_ERROR`; `LSM_CLOSED`, `LSM_READ_ONLY`
   */
  whenWritable(): Promise<void> {
    return this.#database.whenWritable();
  }

  /** The newest durable mark of each id: describes what the tables contain. The marks are the caller's own. */
  durableMarks(): ReadonlyMap<number, Uint8Array> {
    // What came back changed, or not at all, would go into the next manifest.
    return new Map(Array.from(this.#database.versions.marks, ([id, mark]) => [id, copyOf(mark)]));
  }

  /** Number of the active memtable: grows by one with each seal, from 1 at open. */
  get sealSequence(): number {
    return this.#database.engine.sealSequence;
  }

  /**
   * Estimates when the bytes of tables expire, for an owner that decides when to advance `expiry.durableNowMs`.
   * A table is sampled once, by reading up to 64 blocks. From then on compaction judges it by the sample, too.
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

  /** What keeps flushes or compactions from getting on, if anything. */
  get backgroundError(): LsmError | undefined {
    return this.#database.engine.background.error;
  }

  // --- Upkeep.

  /**
   * Makes everything written so far durable in tables.
   * @throws LsmError the first failure on the way (`LSM_NO_SPACE`, `LSM_IO_FAILED`, …); nothing is lost, and it is tried
   * again in the background and by the next call
   */
  flush(): Promise<void> {
    return this.#database.flush();
  }

  /**
   * Gives memory back that a database without writes need not hold: flushes if the memtable takes its full size, lets go of what is kept for the
   * next ones, and ends threads that have nothing to do. The block cache stays. Fails as {@link flush} does.
   */
  releaseMemory(): Promise<void> {
    return this.#database.releaseMemory();
  }

  /** Flushes, then merges everything down to the lowest level in use; what is deleted or expired gives up its space. Fails as {@link flush} does. */
  compact(): Promise<void> {
    return this.#database.compact();
  }

  /**
   * Makes a copy of the database as it is now in `dir`, which must not exist or be empty: a database of its own, that holds
   * everything acknowledged before the call. Writes go on meanwhile. Tables are linked, so that it takes little time and space, and
   * copied where they cannot be, as on another file system.
   * @throws LsmError `LSM_EXISTS` if there is something in `dir`; `LSM_NO_SPACE`, `LSM_IO_FAILED`: what was made is removed again
   */
  checkpoint(dir: string): Promise<void> {
    return this.#database.checkpoint(dir);
  }

  /** Reads and checks every table, while the database is in use. @throws LsmError `LSM_CLOSED`, also if it closes meanwhile */
  async verify(): Promise<VerifyReport> {
    return this.#database.verify();
  }

  /** Sizes and counts. */
  stats(): LsmStats {
    return this.#database.engine.stats();
  }

  /**
   * Closes the database; again gives the same promise. In order: new calls are refused, writes in flight are settled,
   * what a large log holds is flushed, background work stops, the log is synced and closed, cursors and tables are closed, the lock is given up.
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
      const message = 'This database was created by a version without keyspaces. Copy its entries into a new one.';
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
    // Also one of which an earlier drop has failed.
    const scope = database.keyspaces.get(name) ?? database.keyspaces.find(name);
    const { id } = scope.keys;
    // What was written to it before goes with it, and nothing comes after.
    scope.isDropped = true;
    try {
      await database.settled();
      await database.ingest([], { replace: { gte: '' } }, scope, { removedKeyspaces: [id] });
    } finally {
      if (database.versions.manifest.state.keyspaces.has(id)) await this.#undoDrop(scope).catch(() => {});
      else database.keyspaces.forget(scope);
    }
  }

  /** Lets a keyspace be used again whose drop failed. On disk it may be gone: what is written to it from now on must not go with it. */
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

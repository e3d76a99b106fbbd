import type { Clock, DirectoryLock, IoError } from 'nori-io';
import type { Wal } from 'nori-wal';
import { copyOf } from '../base/bytes.js';
import { closedError, invalid, LsmError, toLsmError } from '../base/errors.js';
import { DEFAULT_KEYS, type KeyCodec, PLAIN_KEYS } from '../base/key-codec.js';
import type { KeyRange } from '../base/key-range.js';
import { checkEntrySize, KIND_PUT, LEVELS } from '../base/limits.js';
import type {
  CompactOptions,
  CompactReport,
  ExportOptions,
  ExportReport,
  IngestOptions,
  IngestReport,
  VerifyReport,
} from '../base/maintenance-types.js';
import type { Durability, KeyspaceSettings } from '../base/options.js';
import { FragmentedRangeTombstones } from '../base/range-tombstones.js';
import type { BatchOperation, ConditionalWriteOptions, WriteOptions } from '../base/write-types.js';
import { freedBytesOf } from '../compaction/space-picker.js';
import { absolutePath, checkDurability, type ResolvedOptions } from '../context/options.js';
import { KeyspaceRegistry, type KeyspaceState } from '../manifest/keyspace-registry.js';
import type { VersionEdit } from '../manifest/version-edit.js';
import type { VersionSet } from '../manifest/version-set.js';
import { type Condition, ConditionEvaluator, conditionOf } from '../write/conditions.js';
import { readLogHeader } from '../write/log-record.js';
import { addOperations, sinkOf } from '../write/operations.js';
import { WriteBatch } from '../write/write-batch.js';
import { WritePipeline, type WriteTarget } from '../write/write-pipeline.js';
import { catchUp } from './catch-up.js';
import { writeCheckpoint } from './checkpoint.js';
import type { Engine } from './engine.js';
import { exportTables } from './export.js';
import { IdleSweeper } from './idle-sweeper.js';
import { type IngestTarget, ingest } from './ingest.js';
import { verifyTree } from './verify.js';
import { WalTrimmer } from './wal-trimmer.js';

/** Size limit of a write group. */
const GROUP_BYTES_MAX = 1024 * 1024;
/** `open` does not wait for a larger flush. The default memtables hold less. */
const AWAITED_FLUSH_BYTES_MAX = 128 * 1024 * 1024;

export interface DatabaseDependencies {
  readonly options: ResolvedOptions;
  readonly engine: Engine;
  readonly versions: VersionSet;
  /** Undefined with `wal: false` or `readOnly`. */
  readonly wal: Wal | undefined;
  readonly lock: DirectoryLock;
}

/**
 * An open database behind `Lsm` and its keyspaces. Routes writes through the `WritePipeline`, or straight to the
 * `Engine` if there is no WAL. Coordinates flush, checkpoint, ingestion, export and close. All keys are stored keys.
 */
export class Database {
  readonly options: ResolvedOptions;
  readonly engine: Engine;
  readonly versions: VersionSet;
  readonly keyspaces: KeyspaceRegistry;
  readonly #wal: Wal | undefined;
  readonly #pipeline: WritePipeline | undefined;
  readonly #trimmer: WalTrimmer | undefined;
  readonly #lock: DirectoryLock;
  /** Set once the directory has been removed or replaced. Open files would still accept writes, which would be lost. */
  #directoryLost: IoError | undefined;
  /** The next sequence number for a write through the WAL. */
  #nextSeq: number;
  /** Without a WAL: the chain of writes that wait for a stall to end. */
  #waiting: Promise<void> = Promise.resolve();
  #waitingCount = 0;
  #closing: Promise<void> | undefined;
  /** Checkpoints, exports and other operations in flight. Closing waits for them. */
  readonly #activeOperations = new Set<Promise<unknown>>();
  /** Aborted when the database closes. */
  readonly #closer = new AbortController();
  readonly #unwatch: (() => void) | undefined;

  constructor({ options, engine, versions, wal, lock }: DatabaseDependencies) {
    this.options = options;
    this.engine = engine;
    this.versions = versions;
    this.#wal = wal;
    this.#lock = lock;
    void lock.watch?.lost.then((error) => (this.#directoryLost = error));
    this.#nextSeq = engine.lastSeq + 1;
    this.#pipeline =
      wal && new WritePipeline(wal, this.#writeTarget(), Math.min(GROUP_BYTES_MAX, options.memtableBytes / 8));
    this.#trimmer = wal && new WalTrimmer(wal, this.#pipeline!, engine, options.memtableBytes);
    const { mappedKeys, keyspaces } = versions.manifest.state;
    this.keyspaces = new KeyspaceRegistry(mappedKeys ? DEFAULT_KEYS : PLAIN_KEYS, keyspaces.values());
    if (options.idleMs === Number.POSITIVE_INFINITY) return;
    this.#unwatch = IdleSweeper.watch(options.clock, {
      idleMs: options.idleMs,
      activity: () => engine.activity,
      release: () => this.#releaseIdleMemory(),
      stopIdleThreads: () => options.executor.releaseMemory?.(),
    });
  }

  get clock(): Clock {
    return this.options.clock;
  }

  /** @throws LsmError `LSM_CLOSED` */
  assertOpen(): void {
    if (this.#closing !== undefined) throw closedError();
  }

  /** @throws LsmError `LSM_CLOSED`, `LSM_READ_ONLY`, `LSM_DIRECTORY_LOST` */
  assertWritable(): void {
    if (this.#closing !== undefined) throw closedError();
    if (this.#directoryLost !== undefined) throw lostError(this.options.dir, this.#directoryLost);
    if (!this.options.readOnly) return;
    const { dir } = this.options;
    throw new LsmError('LSM_READ_ONLY', `${dir} is open read-only. Reopen it without readOnly to write.`);
  }

  /** Resolves when writes are not stalled. */
  whenWritable(): Promise<void> {
    try {
      this.assertWritable();
      return this.engine.writeController.wait();
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /** Writes one put or tombstone under a stored key. */
  write(
    kind: number,
    key: Uint8Array,
    value: Uint8Array,
    options: ConditionalWriteOptions | undefined,
    { keys, settings }: KeyspaceState,
  ): Promise<void> {
    this.assertWritable();
    checkEntrySize(key.length, value.length);
    const durability = this.#durability(options);
    const expiresAtMs = kind === KIND_PUT ? this.#expiryOf(options?.ttlMs, settings) : 0;
    const condition = options === undefined ? undefined : conditionOf(key, options, keys);
    const pipeline = this.#pipeline;
    if (pipeline === undefined) {
      const batch = new WriteBatch();
      sinkOf(batch).add(kind, key, value, expiresAtMs);
      return this.#applyWhenWritable(batch, condition && [condition]);
    }
    if (condition === undefined) return pipeline.add(durability, kind, key, value, expiresAtMs);
    const record = pipeline.takeRecord();
    record.add(kind, key, value, expiresAtMs);
    return pipeline.addConditional(durability, record, [condition]);
  }

  /**
   * Writes an atomic batch.
   * @param scope the keyspace of operations that name none
   */
  writeBatch(
    operations: readonly BatchOperation[],
    options: WriteOptions | undefined,
    scope: KeyspaceState,
  ): Promise<void> {
    this.assertWritable();
    if (!Array.isArray(operations)) throw invalid('operations must be an array');
    const durability = this.#durability(options);
    const pipeline = this.#pipeline;
    const context = {
      expiryOf: (ttlMs: number | undefined, settings: KeyspaceSettings) =>
        this.#expiryOf(ttlMs ?? options?.ttlMs, settings),
      scopeOf: (keyspace: BatchOperation['keyspace']) =>
        keyspace === undefined ? scope : this.keyspaces.find(keyspace),
    };
    if (pipeline === undefined) {
      const batch = new WriteBatch();
      const conditions = addOperations(operations, sinkOf(batch), context);
      const isEmpty = batch.count === 0 && conditions === undefined;
      return isEmpty ? Promise.resolve() : this.#applyWhenWritable(batch, conditions);
    }
    // Encode into a separate record, so that an invalid operation leaves the open group untouched. If no group is open,
    // the record becomes the next group's without a copy.
    const record = pipeline.takeRecord();
    try {
      const conditions = addOperations(operations, record, context);
      if (conditions !== undefined) return pipeline.addConditional(durability, record, conditions);
      if (record.count > 0) return pipeline.addRecord(durability, record);
    } catch (error) {
      pipeline.dropRecord(record);
      throw error;
    }
    pipeline.dropRecord(record);
    return Promise.resolve();
  }

  /**
   * Applies a batch of stored keys synchronously.
   * @throws LsmError `LSM_BUSY`; `LSM_INVALID_ARGUMENT` if the database has a WAL
   */
  apply(batch: WriteBatch): void {
    this.assertWritable();
    if (this.#pipeline !== undefined) {
      throw new LsmError('LSM_INVALID_ARGUMENT', 'apply requires a database opened with wal: false. Use batch.');
    }
    if (this.engine.writeController.isHeld) {
      throw new LsmError(
        'LSM_BUSY',
        'The batch was not applied because tables are being ingested. Await whenWritable, then retry.',
      );
    }
    this.engine.apply(batch);
  }

  async flush(): Promise<void> {
    this.assertWritable();
    await this.settled();
    await this.#flush();
  }

  async compact(options: CompactOptions): Promise<CompactReport> {
    this.assertWritable();
    await this.settled();
    return this.engine.compact(options, () => {
      this.assertWritable();
      return this.#flush(true);
    });
  }

  async releaseMemory(): Promise<void> {
    this.assertWritable();
    await this.settled();
    await this.#releaseWriteMemory();
    this.options.executor.releaseMemory?.();
  }

  /** Catches up with what the previous run left undone, and starts background work. Call it once, after opening. */
  async startMaintenance(): Promise<void> {
    const { engine, versions } = this;
    // The flusher reports and retries its own failures.
    const flush = (): void => {
      if (this.#directoryLost === undefined) this.#track(this.#flush()).catch(() => {});
    };
    const trimmer = this.#trimmer;
    const isFlushDue =
      trimmer !== undefined && (trimmer.isDue || (this.options.autoCompact && engine.deletions.shouldFlush()));
    if (isFlushDue && engine.unflushedBytes > AWAITED_FLUSH_BYTES_MAX) flush();
    else if (trimmer !== undefined && (isFlushDue || !versions.manifest.wasClosed)) {
      const hasUnsampledTables =
        versions.current.l0Runs.length > 1 && versions.current.bytesIn(0) > versions.current.bytes / 2;
      await catchUp(engine, { flush: isFlushDue ? () => trimmer.flush() : undefined, hasUnsampledTables });
      engine.compactor.setBudget(Number.POSITIVE_INFINITY);
    }
    engine.compactor.maybeSchedule();
    engine.deletions.begin(flush);
    engine.garbage.begin(flush);
    engine.skips.begin(flush);
  }

  async checkpoint(path: string): Promise<void> {
    const dir = absolutePath(this.options.fs, path);
    await this.flush();
    this.assertOpen();
    const { current } = this.versions;
    const { logPosition: _, logEnd: __, ...edit } = this.versions.snapshotEdit();
    current.retain();
    try {
      await this.#track(writeCheckpoint(this.options.fs, { dir: this.options.dir, edit }, dir));
    } catch (error) {
      throw toLsmError(error, `Cannot create a checkpoint in ${dir}`);
    } finally {
      current.release();
    }
  }

  /**
   * Ingests tables.
   * @param extraEdit further manifest changes that are applied atomically with the ingestion
   */
  async ingest(
    paths: readonly string[],
    options: IngestOptions,
    scope: KeyspaceState,
    extraEdit?: VersionEdit,
  ): Promise<IngestReport> {
    this.assertWritable();
    const { versions, engine } = this;
    const takeSequence = (count: number): number => this.#takeSequence(count);
    const wal = this.#wal;
    const parts = { options: this.options, versions, engine, wal, pipeline: this.#pipeline, takeSequence };
    const assertKeyspaceExists = (): void => this.keyspaces.assertKnown(scope);
    const target: IngestTarget = {
      ...parts,
      keys: scope.keys,
      ...(extraEdit ? { extraEdit } : { assertKeyspaceExists }),
    };
    try {
      return await this.#track(ingest(target, paths, options));
    } catch (error) {
      throw toLsmError(error, 'Cannot ingest tables');
    }
  }

  /** Seals the active memtable only once no other is sealed, because a second sealed one would stall writes. */
  async #flushThrough(seq: number): Promise<void> {
    const { flusher } = this.engine;
    while (seq > this.versions.flushedSeq) {
      await this.settled();
      this.assertWritable();
      const newest = flusher.sealed.at(-1);
      if (newest === undefined) return this.#flush();
      await flusher.whenDurable(newest.memtable.number);
    }
  }

  /** Exports a range of stored keys as tables that hold the caller's keys. */
  async exportTables(path: string, range: KeyRange, keys: KeyCodec, options: ExportOptions): Promise<ExportReport> {
    this.assertWritable();
    const { snapshot: given, tableBytes = this.options.tableBytes, bytesMax = Infinity, sync = true } = options;
    if (typeof sync !== 'boolean') throw invalid(`sync must be true or false, not ${JSON.stringify(sync)}`);
    for (const [name, value] of Object.entries({ tableBytes, bytesMax })) {
      if (typeof value === 'number' && value > 0) continue;
      throw invalid(`${name} must be a number above 0, not ${JSON.stringify(value)}`);
    }
    const dir = absolutePath(this.options.fs, path);
    // Open a separate snapshot, because the caller may close theirs as soon as this method returns.
    const snapshot = this.engine.reader.snapshot(this.engine.reader.seqOf(given));
    try {
      // An export in parts flushes only once: after that, all of its snapshot is in tables.
      await this.#flushThrough(snapshot.seq);
      this.assertOpen();
      const version = this.versions.current;
      version.retain();
      try {
        const { background } = this.engine;
        const ranges = [...this.versions.ranges.values()];
        const source = { background, version, ranges, keys, seq: snapshot.seq, tableBytes, bytesMax, sync };
        const end = version.endOfPart(range, 2 * bytesMax);
        const part = end === undefined ? range : { ...range, upper: end };
        const report = await this.#track(exportTables(this.options.fs, { ...source, range: part }, dir));
        return end === undefined || report.next !== undefined
          ? report
          : { ...report, next: keys.toKey(end, end.length) };
      } finally {
        version.release();
      }
    } catch (error) {
      throw toLsmError(error, `Cannot export to ${dir}`);
    } finally {
      snapshot.close();
    }
  }

  /** Estimates the table bytes in a range of stored keys. */
  approximateSize({ lower, upper }: KeyRange, isUncompressed = false): number {
    this.assertOpen();
    const end = upper ?? new Uint8Array(0);
    let bytes = 0;
    for (let level = 0; level < LEVELS; level++) {
      for (const table of this.versions.current.overlappingRange(level, lower, end)) {
        const { dataBytes, savedBytes } = table;
        const stored =
          (upper === undefined ? dataBytes : table.approximateOffset(upper)) - table.approximateOffset(lower);
        bytes += isUncompressed && savedBytes > 0 ? stored + Math.round((stored * savedBytes) / dataBytes) : stored;
      }
    }
    return bytes;
  }

  async sampleLiveShare(range: KeyRange): Promise<number> {
    this.assertOpen();
    try {
      return await this.#track(this.engine.garbage.liveShare(range));
    } catch (error) {
      throw toLsmError(error, 'Cannot sample the tables');
    }
  }

  freeableSize({ lower, upper }: KeyRange, freeBytes: number): number {
    this.assertOpen();
    const deletion = { seq: this.engine.lastSeq + 1, start: lower, end: upper ?? new Uint8Array(0) };
    const ranges = FragmentedRangeTombstones.of([...this.versions.ranges.values(), deletion], []);
    return freedBytesOf(this.versions.current, ranges, freeBytes);
  }

  /**
   * Verifies every table.
   * @throws LsmError `LSM_CLOSED`, also if the database closes meanwhile
   */
  verify(): Promise<VerifyReport> {
    this.assertOpen();
    return this.#track(verifyTree(this.versions.current, this.engine.background.damage, this.#closer.signal));
  }

  /**
   * Makes a manifest edit durable. If this fails, the edit may still take effect after a crash before the next edit.
   */
  async changeManifest(edit: VersionEdit): Promise<void> {
    this.assertWritable();
    try {
      await this.#track(this.versions.install(edit));
    } catch (error) {
      throw toLsmError(error, 'Cannot write the manifest');
    }
  }

  /** Resolves once all earlier writes have succeeded or failed. */
  async settled(): Promise<void> {
    await this.#pipeline?.settled();
    await this.#waiting;
  }

  /** See `Lsm.close`. */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    this.#unwatch?.();
    this.#closer.abort(closedError());
    try {
      // Closing the pipeline rejects the writes that wait. Those that are merely paused proceed during the next await.
      if (this.#pipeline !== undefined) this.engine.writeController.stopPausing();
      await this.#trimmer?.settled();
      await this.#pipeline?.close();
      await this.#reclaimOnClose();
      await this.engine.stop();
      await Promise.allSettled(this.#activeOperations);
      if (this.#wal !== undefined) await this.#closeLog(this.#wal);
    } catch (error) {
      throw toLsmError(error, `Cannot close ${this.options.dir} cleanly`);
    } finally {
      this.engine.background.metrics.meter.close();
      await this.versions.close();
      this.options.executor.release();
      await this.#lock.release();
    }
  }

  /** Closes the WAL and records its end, by which the next open detects a missing or shortened WAL. */
  async #closeLog(wal: Wal): Promise<void> {
    // Closing appends a marker, which the next open does not count.
    const { end } = wal;
    await wal.close();
    if (this.#directoryLost !== undefined) return;
    const { manifest } = this.versions;
    const logEnd = Math.min(end, wal.stats().synced);
    const hasWrites = this.engine.lastSeq > manifest.state.flushedSeq;
    // A full disk must not fail the close.
    if (hasWrites && logEnd > manifest.state.logEnd) await manifest.append({ logEnd }).catch(() => {});
  }

  /** Reclaims space that is cheap to reclaim before closing. Failures are ignored. */
  async #reclaimOnClose(): Promise<void> {
    const { background, deletions } = this.engine;
    if (this.#trimmer === undefined || this.#directoryLost !== undefined || background.flushError !== undefined) return;
    const isFlushDue = this.#trimmer.isDue || deletions.shouldFlush();
    await catchUp(this.engine, { flush: isFlushDue ? () => this.#flush() : undefined, hasUnsampledTables: false });
  }

  /** Returns the bytes of the arenas that it has released. */
  async #releaseWriteMemory(): Promise<number> {
    const bytes = await this.engine.releaseArenas(() => this.#flush());
    this.#pipeline?.releaseMemory();
    return bytes;
  }

  async #releaseIdleMemory(): Promise<number> {
    const { autoCompact, keepsIdleCache } = this.options;
    // Without compactions, each flush would bring writes closer to a stall.
    const mayFlush = autoCompact && this.#directoryLost === undefined;
    const bytes = mayFlush ? await this.#track(this.#releaseWriteMemory()) : 0;
    return keepsIdleCache ? bytes : bytes + this.engine.releaseCache();
  }

  #flush(force?: boolean): Promise<void> {
    return this.#trimmer === undefined ? this.engine.flush() : this.#trimmer.flush(force);
  }

  async #track<T>(work: Promise<T>): Promise<T> {
    this.#activeOperations.add(work);
    try {
      return await work;
    } finally {
      this.#activeOperations.delete(work);
    }
  }

  #writeTarget(): WriteTarget {
    const engine = this.engine;
    const next = (): number => this.#nextSeq;
    return {
      get nextSequence() {
        return next();
      },
      prefetch: (conditions) => this.#prefetch(conditions),
      versionOf: (key, prefetched) => engine.reader.versionOf(key, prefetched),
      isExpired: (key, expiresAtMs) => engine.reader.isExpired(key, expiresAtMs),
      takeSequence: (count) => this.#takeSequence(count),
      nextTurn: (callback) => void this.clock.nextTurn(callback),
      insertAhead: (record) => engine.insertAhead(record),
      rollBack: (record) => engine.rollBack(record),
      applyRecord: (record, position) => engine.applyRecord(record, readLogHeader(record), position),
      waitWritable: () => (engine.writeController.isStalled ? engine.writeController.wait() : undefined),
      flushApplied: () => engine.flush(),
    };
  }

  /** Allocates `count` sequence numbers and returns the first. */
  #takeSequence(count: number): number {
    if (this.#wal === undefined) return this.engine.lastSeq + 1;
    const first = this.#nextSeq;
    this.#nextSeq += count;
    return first;
  }

  /** See `WriteTarget.prefetch`. */
  #prefetch(conditions: readonly Condition[]): Promise<unknown> | undefined {
    const { reader } = this.engine;
    if (!reader.isAsync) return undefined;
    const reads = conditions.flatMap((condition) => reader.prefetchVersion(condition) ?? []);
    return reads.length > 1 ? Promise.all(reads) : reads[0];
  }

  /** Checks the conditions and applies the batch: immediately, or after a stall and the writes queued behind it. */
  #applyWhenWritable(batch: WriteBatch, conditions: readonly Condition[] | undefined): Promise<void> {
    if (this.#waitingCount === 0 && !this.engine.writeController.isStalled) {
      this.#applyIf(batch, conditions);
      return Promise.resolve();
    }
    // Copy the bytes, because the caller may modify them once this method returns.
    for (let i = 0; i < batch.count; i++) {
      batch.keys[i] = copyOf(batch.keys[i]!);
      batch.values[i] = copyOf(batch.values[i]!);
    }
    const ownConditions = conditions?.map((condition) => ({ ...condition, key: copyOf(condition.key) }));
    this.#waitingCount++;
    const done = this.#waiting.then(async () => {
      try {
        do await this.whenWritable();
        while (this.engine.writeController.isHeld);
        this.#applyIf(batch, ownConditions);
      } finally {
        this.#waitingCount--;
      }
    });
    this.#waiting = done.catch(() => {});
    return done;
  }

  #applyIf(batch: WriteBatch, conditions: readonly Condition[] | undefined): void {
    if (conditions !== undefined) new ConditionEvaluator(this.engine.reader).check(conditions);
    this.apply(batch);
  }

  #durability(options: WriteOptions | undefined): Durability {
    const durability = options?.durability;
    return durability === undefined ? this.options.durability : checkDurability(durability, this.options.wal);
  }

  #expiryOf(given: number | undefined, settings: KeyspaceSettings): number {
    const ttlMs = given ?? settings.ttlMs;
    if (ttlMs === undefined) return 0;
    if (!(typeof ttlMs === 'number' && ttlMs > 0 && ttlMs <= Number.MAX_SAFE_INTEGER)) {
      throw invalid(`ttlMs must be a number above 0, not ${JSON.stringify(ttlMs)}`);
    }
    return Math.min(Math.ceil(this.clock.now() + ttlMs), Number.MAX_SAFE_INTEGER);
  }
}

const lostError = (dir: string, cause: IoError): LsmError =>
  new LsmError(
    'LSM_DIRECTORY_LOST',
    `Writes to ${dir} are disabled: ${cause.message}. Close the database and reopen it.`,
    {
      file: cause.path,
      cause,
    },
  );

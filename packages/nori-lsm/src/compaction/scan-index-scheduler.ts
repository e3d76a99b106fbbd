import { closedError, LsmError, toLsmError } from '../base/errors.js';
import { scanIndexNumber, type TableMeta, tableName } from '../base/table-meta.js';
import type { KeyFileTask } from '../base/task.js';
import type { BackgroundContext } from '../context/background.js';
import { taskKeys } from '../fs/encryption.js';
import type { ScanIndexListener, ScanIndexSet } from '../table/scan-index-set.js';
import type { Table } from '../table/table.js';
import { inlineHost } from '../task/inline-executor.js';
import { runScanIndexTask } from '../task/scan-index-task.js';

/** Leaves half of Node's default thread pool to the WAL and to reads. */
const OPEN_AT_ONCE = 2;
/** A build reads about this much of a table in the time of one seek that misses the block cache. */
const BYTES_PER_SEEK = 32 * 1024;
/** Cursors report one seek per 64 entries, so a scan of half a table is enough. */
const ENTRIES_PER_SEEK = 128;
/** A scan index saves little in a table below this size, unless scans come often. */
const SMALL_TABLE_BYTES = 64 * 1024;
const SMALL_TABLE_SEEKS = 16;
/** The duty cycle with `paceBackground`. It is above that of compactions, because scans are slow meanwhile. */
const PACED_PERCENT = 50;
const MIN_DELAY_MS = 1_000;
const MAX_DELAY_MS = 300_000;

interface Demand {
  /** Seeks that found no scan index. */
  seeks: number;
  /** No build is queued before this monotonic time. */
  notBeforeMs: number;
  /** The backoff after the next failure. */
  delayMs: number;
}

/**
 * Provides the scan indexes that flushes and compactions have not just written.
 *
 * 1. After the database has opened, open the scan indexes on disk. Until then, scans read the tables.
 * 2. Count the seeks of scans in each table that has none. Once they have cost about as much as a build, queue it.
 * 3. Build and open one file at a time.
 * 4. After a failed build or a discarded file, the next scan queues the table again, with exponential backoff.
 *
 * Invariants:
 * - Only scans and `buildAll` start builds, so an idle database does no work and needs no timer.
 * - A table is retained while its scan index is opened or built, so the file is deleted with it.
 * - No failure becomes a background error.
 */
export class ScanIndexScheduler implements ScanIndexListener {
  readonly #background: BackgroundContext;
  readonly #files: ScanIndexSet;
  readonly #demands = new WeakMap<Table, Demand>();
  readonly #queued = new Set<number>();
  /** The end of the queue. It never rejects. */
  #tail: Promise<void> = Promise.resolve();
  #hasBegun = false;

  constructor(background: BackgroundContext) {
    this.#background = background;
    this.#files = background.versions.keyFiles;
    if (background.options.keyFiles !== 'never') this.#files.listener = this;
  }

  /** Starts to open the existing scan indexes. A read-only view leaves this to the first scan that wants one. */
  begin(): void {
    if (this.#hasBegun) return;
    this.#hasBegun = true;
    void this.#enqueue(() => this.#openExisting());
  }

  wanted(table: Table, seeks: number): void {
    const { options, clock, isStopping } = this.#background;
    const { number } = table.meta;
    if (isStopping || this.#queued.has(number)) return;
    this.begin();
    if (options.readOnly) return;
    const demand = this.#demandOf(table);
    demand.seeks += seeks;
    if (options.keyFiles === 'auto' && demand.seeks < seeksWorth(table.meta)) return;
    if (clock.monotonic() < demand.notBeforeMs) return;
    this.#queued.add(number);
    void this.#enqueue(async () => {
      try {
        // Compactions that are behind need the disk, and are about to replace many tables.
        if (options.autoCompact && this.#background.isBehind) return;
        await this.#provide(number, options.paceBackground ? PACED_PERCENT : 100);
      } finally {
        this.#queued.delete(number);
      }
    });
  }

  discarded(table: Table): void {
    const { metrics, versions } = this.#background;
    this.#backOff(table);
    metrics.keyFiles.discarded();
    metrics.keyFiles.record(versions.current);
  }

  /** See `Lsm.buildKeyFiles`. */
  async buildAll(): Promise<void> {
    const { options, versions } = this.#background;
    if (options.keyFiles === 'never') return;
    this.begin();
    const numbers = options.readOnly ? [] : versions.current.levels.flat().map(({ meta }) => meta.number);
    await this.#enqueue(async () => {
      for (const number of numbers) await this.#provide(number, 100);
    });
    if (this.#background.isStopping) throw closedError();
  }

  /** Resolves once nothing is running. Call it after `BackgroundContext.stop`. */
  stopped(): Promise<void> {
    return this.#tail;
  }

  #enqueue(work: () => Promise<void>): Promise<void> {
    const done = this.#tail.then(work);
    this.#tail = done.catch(() => {});
    return done;
  }

  async #openExisting(): Promise<void> {
    const { versions, metrics, options } = this.#background;
    const { readOnly, fs, dir, openFiles } = options;
    if (readOnly) this.#files.add((await fs.readdir(dir)).flatMap((name) => scanIndexNumber(name) ?? []));
    const tables = versions.current.levels.flat().values();
    const openRemaining = async (): Promise<void> => {
      for (const table of tables) {
        // A view must not evict the descriptor of a table, which the writer may delete.
        if (this.#background.isStopping || (readOnly && openFiles.isFull)) return;
        if (!table.isHeld || !this.#files.canOpen(table)) continue;
        table.retain();
        await this.#files.open(table);
        table.release();
      }
    };
    await Promise.all(Array.from({ length: OPEN_AT_ONCE }, openRemaining));
    metrics.keyFiles.record(versions.current);
  }

  /** Builds and opens the scan index of a table, if it still needs one. */
  async #provide(number: number, dutyPercent: number): Promise<void> {
    const { versions, metrics, damage, isStopping } = this.#background;
    const table = versions.isListed(number) ? versions.tableNumbered(number) : undefined;
    if (isStopping || table === undefined || table.keyFile !== undefined || table.isDamaged) return;
    table.retain();
    try {
      await this.#files.settled();
      await this.#build(table.meta, dutyPercent);
      metrics.keyFiles.built();
      this.#files.add([number]);
      await this.#files.open(table);
      metrics.keyFiles.record(versions.current);
    } catch (thrown) {
      if (this.#background.isStopping) return;
      const error = toLsmError(thrown, `Cannot build the scan index of ${tableName(number)}`);
      metrics.keyFiles.buildFailed();
      this.#backOff(table);
      // The task has its own reader, so the table does not know of the corruption yet.
      if (error.code === 'LSM_CORRUPT_TABLE') await damage.scan(table).catch(() => {});
      throw error;
    } finally {
      table.release();
    }
  }

  async #build(meta: TableMeta, dutyPercent: number): Promise<void> {
    const { options, cancel, clock } = this.#background;
    const { fs, dir, executor, openFiles } = options;
    const neededBytes = this.#background.scanIndexHeadroom(meta.fileBytes);
    if ((await fs.freeBytes(dir)) < neededBytes) {
      throw new LsmError('LSM_NO_SPACE', `Building scan indexes needs ${neededBytes} bytes of free space in ${dir}.`);
    }
    const task: KeyFileTask = { kind: 'keys', dir, meta, cancel, dutyPercent };
    await (executor.buildKeyFile?.({ ...task, ...taskKeys(fs) }) ??
      runScanIndexTask(openFiles.withEviction(fs), task, inlineHost(clock)));
  }

  #backOff(table: Table): void {
    const demand = this.#demandOf(table);
    demand.notBeforeMs = this.#background.clock.monotonic() + demand.delayMs;
    demand.delayMs = Math.min(MAX_DELAY_MS, Math.max(MIN_DELAY_MS, 2 * demand.delayMs));
  }

  #demandOf(table: Table): Demand {
    let demand = this.#demands.get(table);
    if (demand === undefined) {
      demand = { seeks: 0, notBeforeMs: Number.NEGATIVE_INFINITY, delayMs: 0 };
      this.#demands.set(table, demand);
    }
    return demand;
  }
}

/** The number of seeks that justifies a build. */
const seeksWorth = ({ fileBytes, entries }: TableMeta): number =>
  fileBytes < SMALL_TABLE_BYTES ? SMALL_TABLE_SEEKS : Math.min(fileBytes / BYTES_PER_SEEK, entries / ENTRIES_PER_SEEK);

// Executes a flush, compaction or export on the current thread: merges the inputs in order, filters each entry and
// writes tables. `writeMerged` is the loop that flushes and compactions share.
import type { FileSystem } from 'nori-io';
import { SSTableReader } from 'nori-sstable';
import { compareRange, copyOf, prefixHigh } from '../base/bytes.js';
import { type CompactionFilterDecision, loadFilter } from '../base/compaction-filter.js';
import { LsmError, missingTableError } from '../base/errors.js';
import { isPastHorizon } from '../base/expiry-horizon.js';
import type { InternalIterator } from '../base/internal-iterator.js';
import { keyCodecOf, keyspaceOf } from '../base/key-codec.js';
import { checkEntrySize, KIND_TOMBSTONE } from '../base/limits.js';
import { FragmentedRangeTombstones, RangeTombstoneCursor } from '../base/range-tombstones.js';
import { isDescribedBy, type TableMeta, tableName } from '../base/table-meta.js';
import type {
  CompactTask,
  ExpiryHorizon,
  ExportTask,
  FlushTask,
  ScanIndexSettings,
  Task,
  TaskResult,
} from '../base/task.js';
import { FileCache } from '../fs/file-cache.js';
import { withIncrementalSync, withoutSync } from '../fs/incremental-sync.js';
import { BTree } from '../memtable/btree.js';
import { MemtableIterator } from '../memtable/memtable-iterator.js';
import { MergingIterator } from '../read/merging-iterator.js';
import { wrongTableError } from '../table/open-table.js';
import { type OutputSettings, OutputWriter } from '../table/output-writer.js';
import { type IterableTable, TableIterator } from '../table/table-iterator.js';
import { DECISION, KeyRanges, RangeTombstoneFilter, SnapshotStripeFilter } from './entry-filters.js';
import { flushBoundaries, flushTablesMax } from './flush-boundaries.js';
import { OlderFilters } from './older-filters.js';
import { DutyCycle, PACED, RateLimiter, type TaskClock } from './pacing.js';

/**
 * Per input table. Small enough that a merge of a dozen tables fits in the CPU cache and disturbs other threads less.
 */
const READ_AHEAD_BYTES = 64 * 1024;
/** Entries between two yield points. */
const STRIDE = 512;
/** Every 2 KiB of a value count as another entry. */
const STRIDE_VALUE_SHIFT = 11;
/** Up to this length a loop copies faster than `set`. */
const SHORT_KEY_BYTES = 24;

/** What the executor provides to a task. */
export interface TaskHost {
  /** Called when the task moves on to an input table, and has dropped the buffers of the previous one. */
  readonly onNextTable?: (() => void) | undefined;
  /** Called at each yield point. The task awaits a returned promise. Absent: the task does not yield. */
  readonly pause?: (() => Promise<void> | undefined) | undefined;
  /** Absent: rate limits and pacing are ignored. */
  readonly clock?: TaskClock | undefined;
}

/** Runs a task to completion. Removes its output on failure. */
export const runTask = async (fs: FileSystem, task: Task, host: TaskHost = {}): Promise<TaskResult> => {
  const files = new FileCache(task.openFilesMax ?? Number.POSITIVE_INFINITY).bounded(fs, missingTableError);
  const target = withSyncPolicy(files, task);
  if (task.kind === 'flush') return runFlush(target, task, host);
  return withInputs(target, task, host, (sources, bytesRead) =>
    task.kind === 'compact'
      ? runCompaction(target, task, host, sources, bytesRead)
      : runExport(target, task, host, new MergingIterator(sources), bytesRead),
  );
};

const withSyncPolicy = (fs: FileSystem, task: Task): FileSystem => {
  if (task.kind === 'export' && task.sync === false) return withoutSync(fs);
  return task.syncStepBytes === undefined ? fs : withIncrementalSync(fs, task.syncStepBytes);
};

/** The task's scan index settings, unless the disk is nearly full. */
const affordableScanIndexes = async (
  fs: FileSystem,
  { dir, keyFiles }: Task,
): Promise<ScanIndexSettings | undefined> =>
  keyFiles !== undefined && (await fs.freeBytes(dir).catch(() => 0)) >= keyFiles.freeBytesMin ? keyFiles : undefined;

const runFlush = async (fs: FileSystem, task: FlushTask, host: TaskHost): Promise<TaskResult> => {
  const source = new MemtableIterator(BTree.attach(task.arena), 'full-scan');
  const merge = new MergingIterator([source]);
  const boundaries = task.split === undefined ? [] : flushBoundaries(source, task.split);
  const settings = {
    ...outputSettings(task),
    level: 0,
    firstNumber: task.number,
    numbers: flushTablesMax(task),
    splitKey: task.splitKey,
    tableBytes: Infinity,
    boundaries,
    keyFiles: await affordableScanIndexes(fs, task),
  };
  const output = new OutputWriter(fs, settings);
  // Older tables may hold any key, so a flush keeps its tombstones.
  const tables = await writeMerged(output, merge, task, () => false, host);
  return { tables, bytesRead: 0, bytesWritten: sumBytes(tables), boundaries, keyFiles: output.keyFiles };
};

/** Opens the input tables of a task for the duration of `work`, which gets an iterator for each run, in their order. */
const withInputs = async (
  fs: FileSystem,
  task: CompactTask | ExportTask,
  host: TaskHost,
  work: (sources: InternalIterator[], bytesRead: number) => Promise<TaskResult>,
): Promise<TaskResult> => {
  const readers: SSTableReader[] = [];
  try {
    const runs = new Map<number, IterableTable[]>();
    let bytesRead = 0;
    const newer = (task.kind === 'compact' && task.newer) || [];
    for (const { number, run, sequence, meta, skipped, layout } of [...task.inputs, ...newer]) {
      const path = `${task.dir}/${tableName(number)}`;
      const reader = SSTableReader.openSync({ fs, path, layout, tolerateDamage: skipped !== undefined });
      readers.push(reader);
      if (meta !== undefined && !isDescribedBy(reader.properties, meta)) throw wrongTableError(path);
      bytesRead += reader.properties.fileBytes;
      const table = asIterableTable(reader, sequence, new Set(skipped), host);
      const key = run < 0 ? -number : run;
      const together = runs.get(key);
      if (together === undefined) runs.set(key, [table]);
      else together.push(table);
    }
    return await work(
      [...runs.values()].map((tables) => new TableIterator(tables)),
      bytesRead,
    );
  } finally {
    for (const reader of readers) reader.closeSync();
  }
};

const runCompaction = async (
  fs: FileSystem,
  task: CompactTask,
  host: TaskHost,
  sources: InternalIterator[],
  bytesRead: number,
): Promise<TaskResult> => {
  const deeper = new KeyRanges(task.deeper);
  const keyFiles = await affordableScanIndexes(fs, task);
  const output = new OutputWriter(fs, { ...outputSettings(task), ...task, level: task.outputLevel, keyFiles });
  const filters = task.deeperTables && new OlderFilters(fs, task.dir, task.deeperTables);
  const isBottommost = (source: InternalIterator): boolean =>
    !deeper.mayHold(keyOf(source)) || filters?.mayHold(keyOf(source)) === false;
  try {
    const only = task.newer === undefined ? undefined : sources[0];
    const tables = await writeMerged(output, new MergingIterator(sources), task, isBottommost, host, only);
    return { tables, bytesRead, bytesWritten: sumBytes(tables), keyFiles: output.keyFiles };
  } finally {
    filters?.close();
  }
};

const runExport = async (
  fs: FileSystem,
  task: ExportTask,
  host: TaskHost,
  merge: MergingIterator,
  bytesRead: number,
): Promise<TaskResult> => {
  const {
    outputDir: dir,
    firstNumber,
    tableBytes,
    bytesMax = Infinity,
    lower,
    upper,
    seq,
    horizon,
    withTombstones,
  } = task;
  const from = keyCodecOf(task.fromKeys);
  const to = keyCodecOf(task.toKeys);
  const output = new OutputWriter(fs, {
    ...outputSettings(task),
    dir,
    tableBytes,
    level: 0,
    firstNumber,
    numbers: Infinity,
  });
  try {
    const ranges = new RangeTombstoneCursor(
      FragmentedRangeTombstones.of(
        task.ranges.filter((range) => range.seq <= task.seq),
        [],
      ),
    );
    const previous = new PreviousKey();
    const yieldPoint = new YieldPoint(output, task, host);
    let untilCheck = STRIDE;
    let next: Uint8Array | undefined;
    for (merge.seek(lower, Number.MAX_SAFE_INTEGER); merge.valid; merge.advance()) {
      untilCheck -= 1 + (merge.top.valueLength >>> STRIDE_VALUE_SHIFT);
      if (untilCheck <= 0) {
        untilCheck = STRIDE;
        const wait = yieldPoint.check();
        if (wait !== undefined) await wait;
      }
      const source = merge.top;
      const { keyBytes, keyStart, keyLength } = source;
      if (upper !== undefined && compareRange(keyBytes, keyStart, keyLength, upper, 0, upper.length, 0) >= 0) break;
      // Only the newest visible version of a key counts.
      if (source.seq > seq || previous.equals(source)) continue;
      previous.set(source);
      const { expiresAtMs } = source;
      const isTombstone = source.kind === KIND_TOMBSTONE;
      if (isTombstone && !withTombstones) continue;
      if (!isTombstone && expiresAtMs !== 0 && hasExpired(source, expiresAtMs, horizon, task.hasMappedKeys)) continue;
      if (ranges.hides(keyBytes, keyStart, keyLength, source.seq, seq)) continue;
      const key = to.toStored(from.toKey(previous.key, keyLength));
      checkEntrySize(key.length, 0);
      output.beginKey(prefixHigh(key, 0, key.length), key, 0, key.length);
      if (output.doneBytes >= bytesMax) {
        next = key;
        break;
      }
      if (isTombstone) output.addTombstone(key, source.seq);
      else output.addPut(key, source, expiresAtMs);
    }
    const tables = output.finish();
    return { tables, bytesRead, bytesWritten: sumBytes(tables), next };
  } catch (error) {
    await output.abandon();
    throw error;
  }
};

/** @param only the source whose entries are written, if the others merely hide some of them */
const writeMerged = async (
  output: OutputWriter,
  merge: MergingIterator,
  task: Task,
  isBottommost: (source: InternalIterator) => boolean,
  host: TaskHost,
  only?: InternalIterator,
): Promise<readonly TableMeta[]> => {
  try {
    const decide = await deciderOf(task);
    const rangeFilter = new RangeTombstoneFilter(task.ranges, task.rangesSeq, task.snapshots);
    const filter = new SnapshotStripeFilter(task.snapshots);
    const previous = new PreviousKey();
    const yieldPoint = new YieldPoint(output, task, host);
    const { horizon } = task;
    const bytesMax = task.kind === 'compact' ? task.bytesMax : undefined;
    let untilCheck = STRIDE;
    only?.first();
    if (only === undefined) merge.first();
    else merge.seek(copyOf(keyOf(only)), Number.MAX_SAFE_INTEGER);
    for (; merge.valid && (only === undefined || only.valid); merge.advance()) {
      untilCheck -= 1 + (merge.top.valueLength >>> STRIDE_VALUE_SHIFT);
      if (untilCheck <= 0) {
        untilCheck = STRIDE;
        const wait = yieldPoint.check();
        if (wait !== undefined) await wait;
      }
      const source = merge.top;
      if (rangeFilter.drops(source)) continue;
      if (!previous.equals(source)) {
        previous.set(source);
        filter.nextKey();
        output.beginKey(source.high, source.keyBytes, source.keyStart, source.keyLength);
      }
      const { seq } = source;
      const isTombstone = source.kind === KIND_TOMBSTONE;
      const expiresAtMs = isTombstone ? 0 : source.expiresAtMs;
      const isExpired = expiresAtMs !== 0 && hasExpired(source, expiresAtMs, horizon, task.hasMappedKeys);
      const isFiltered = decide !== undefined && !isTombstone && !isExpired && filter.isNewestUnpinned(seq);
      const decision = isFiltered ? decide(source) : 'keep';
      const isGone = isExpired || decision === 'drop';
      const action = filter.decide(seq, isTombstone, isGone, (isTombstone || isGone) && isBottommost(source));
      if (action === DECISION.drop || (only !== undefined && source !== only)) continue;
      if (bytesMax !== undefined && output.diskBytes + (action === DECISION.keep ? source.valueLength : 0) > bytesMax) {
        throw new LsmError('LSM_NO_SPACE', 'The compaction would take too much of the free disk space.');
      }
      if (action !== DECISION.keep || isTombstone) output.addTombstone(previous.key, seq);
      else if (typeof decision === 'string') output.addPut(previous.key, source, expiresAtMs);
      else output.addValue(previous.key, seq, expiresAtMs, checkedValue(decision));
    }
    const { cleanSeq } = rangeFilter;
    return output.finish().map((meta) => ({ ...meta, cleanSeq }));
  } catch (error) {
    await output.abandon();
    throw error;
  }
};

/** Loads the caller's compaction filter, if any, and adapts it to stored keys. */
const deciderOf = async (task: Task): Promise<((source: InternalIterator) => CompactionFilterDecision) | undefined> => {
  if (task.kind !== 'compact' || task.filter === undefined) return undefined;
  const filter = await loadFilter(task.filter, task.outputLevel);
  const { hasMappedKeys } = task;
  const { keyspaces } = task.filter;
  return (source) => {
    const stored = keyOf(source);
    const id = hasMappedKeys ? keyspaceOf(stored, 0, stored.length) : 0;
    const keyspace = id === 0 ? '' : keyspaces.get(id);
    // The entry belongs to a dropped keyspace.
    if (keyspace === undefined) return 'drop';
    const key = keyCodecOf(hasMappedKeys ? id : -1).toKey(stored, stored.length);
    return filter({ key, value: source.value(), expiresAtMs: source.expiresAtMs, keyspace });
  };
};

const checkedValue = (value: Uint8Array): Uint8Array => {
  checkEntrySize(0, value.length);
  return value;
};

/** Checked every {@link STRIDE} entries: cancels the task, yields, or pauses for the rate limit and duty cycle. */
class YieldPoint {
  readonly #output: OutputWriter;
  readonly #task: Task;
  readonly #host: TaskHost;
  readonly #rateLimiter: RateLimiter | undefined;
  readonly #dutyCycle: DutyCycle | undefined;

  constructor(output: OutputWriter, task: Task, host: TaskHost) {
    this.#output = output;
    this.#task = task;
    this.#host = host;
    if (task.kind === 'compact' && task.bytesPerSecond !== undefined && host.clock !== undefined) {
      this.#rateLimiter = new RateLimiter(task.bytesPerSecond, task.hurry, host.clock);
    }
    if (task.kind !== 'export' && task.shares !== undefined && host.clock !== undefined) {
      this.#dutyCycle = new DutyCycle(task.shares, PACED[task.kind], host.clock);
    }
  }

  /** @throws LsmError `LSM_CANCELLED` */
  check(): Promise<void> | undefined {
    this.#checkCancelled();
    const dueMs = this.#dueMs();
    return dueMs === 0 ? this.#host.pause?.() : this.#wait(dueMs);
  }

  #dueMs(): number {
    const budgetMs = this.#rateLimiter?.dueMs(this.#output.bytes) ?? 0;
    return Math.max(budgetMs, this.#dutyCycle?.dueMs() ?? 0);
  }

  async #wait(firstMs: number): Promise<void> {
    for (let dueMs = firstMs; dueMs > 0; dueMs = this.#dueMs()) {
      await this.#host.clock!.wait(dueMs);
      this.#checkCancelled();
    }
  }

  #checkCancelled(): void {
    if (Atomics.load(this.#task.cancel, 0) !== 0) throw new LsmError('LSM_CANCELLED', 'The task was cancelled.');
  }
}

const hasExpired = (
  { keyBytes, keyStart, keyLength }: InternalIterator,
  expiresAtMs: number,
  horizon: ExpiryHorizon,
  hasMappedKeys: boolean,
): boolean => isPastHorizon(keyBytes, keyStart, keyLength, expiresAtMs, horizon, hasMappedKeys);

const keyOf = ({ keyBytes, keyStart, keyLength }: InternalIterator): Uint8Array =>
  keyStart === 0 && keyLength === keyBytes.length ? keyBytes : keyBytes.subarray(keyStart, keyStart + keyLength);

const asIterableTable = (
  reader: SSTableReader,
  sequence: number,
  skipped: ReadonlySet<number>,
  host: TaskHost,
): IterableTable => ({
  sequence,
  largestSeq: sequence === 0 ? reader.properties.largestSeq : sequence,
  smallestKey: reader.properties.smallestKey,
  largestKey: reader.properties.largestKey,
  openCursor: () => {
    host.onNextTable?.();
    return reader.cursor({
      fillCache: false,
      readAheadBytes: READ_AHEAD_BYTES,
      reuseMemory: true,
      skipDamage: ({ offset }) => skipped.has(offset),
    });
  },
});

const outputSettings = ({ dir, tables }: Task): Pick<OutputSettings, 'dir' | 'tables'> => ({ dir, tables });

const sumBytes = (tables: readonly { readonly fileBytes: number }[]): number =>
  tables.reduce((sum, { fileBytes }) => sum + fileBytes, 0);

/** Remembers the key last seen. */
class PreviousKey {
  #bytes = new Uint8Array(256);
  /** A view of the key, valid until the next `set`. */
  key = this.#bytes.subarray(0, 0);
  #length = -1;
  #high = 0;
  #low = 0;

  equals(source: InternalIterator): boolean {
    if (source.high !== this.#high || source.low !== this.#low || source.keyLength !== this.#length) return false;
    const { keyBytes, keyStart, keyLength } = source;
    const bytes = this.#bytes;
    // Adjacent keys usually differ near the end.
    for (let i = keyLength - 1; i >= 0; i--) if (bytes[i] !== keyBytes[keyStart + i]) return false;
    return true;
  }

  set(source: InternalIterator): void {
    const { keyBytes, keyStart, keyLength } = source;
    if (keyLength > this.#bytes.length) this.#bytes = new Uint8Array(keyLength * 2);
    const bytes = this.#bytes;
    if (this.#length !== keyLength) this.key = bytes.subarray(0, keyLength);
    if (keyLength > SHORT_KEY_BYTES) bytes.set(keyOf(source));
    else for (let i = 0; i < keyLength; i++) bytes[i] = keyBytes[keyStart + i]!;
    this.#length = keyLength;
    this.#high = source.high;
    this.#low = source.low;
  }
}

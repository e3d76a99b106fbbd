import { mustAscend } from 'nori-observe/invariants';
import type { BlockCache } from 'nori-sstable';
import { compareRange, copyOf } from '../base/bytes.js';
import { callbackError } from '../base/errors.js';
import { checkBatchSize, KIND_RANGE_TOMBSTONE, KIND_TOMBSTONE } from '../base/limits.js';
import type { CompactOptions, CompactReport } from '../base/maintenance-types.js';
import type { RangeTombstone } from '../base/range-tombstones.js';
import type { LsmStats } from '../base/stats.js';
import { Compactor } from '../compaction/compactor.js';
import { GarbageSampler } from '../compaction/garbage-sampler.js';
import { KeyDirectoryScheduler } from '../compaction/key-directory-scheduler.js';
import { levelScores, levelTargets, pendingCompactionBytes, type TreeShape } from '../compaction/level-targets.js';
import { ScanIndexScheduler } from '../compaction/scan-index-scheduler.js';
import { SkipTracker } from '../compaction/skip-tracker.js';
import { BackgroundContext } from '../context/background.js';
import type { LsmMetrics } from '../context/metrics.js';
import type { ResolvedOptions } from '../context/options.js';
import { DeleteFlushTrigger } from '../flush/delete-flush-trigger.js';
import { Flusher, type SealedMemtable } from '../flush/flusher.js';
import type { Version } from '../manifest/version.js';
import { copiedMarks } from '../manifest/version-edit.js';
import type { VersionSet } from '../manifest/version-set.js';
import { ArenaPool } from '../memtable/arena-pool.js';
import { EMPTY_BYTES } from '../memtable/btree.js';
import { batchFootprint, Memtable } from '../memtable/memtable.js';
import { MemtableIterator } from '../memtable/memtable-iterator.js';
import { DeadSpans } from '../read/dead-spans.js';
import { DiskReads } from '../read/disk-reads.js';
import { LiveRangeTombstones } from '../read/live-range-tombstones.js';
import { PinList } from '../read/pins.js';
import { Reader, type ReadState } from '../read/reader.js';
import { SnapshotList } from '../read/snapshots.js';
import {
  applyLogRecord,
  type LogRecordHeader,
  rangesOf,
  readLogHeader,
  rollBackLogRecord,
} from '../write/log-record.js';
import type { WriteBatch } from '../write/write-batch.js';
import { WriteController } from '../write/write-controller.js';

/** The flush thread starts when the first memtable is this full. */
const PREPARED_FILL = 1 / 3;

export interface EngineDependencies {
  readonly options: ResolvedOptions;
  readonly versions: VersionSet;
  readonly cache: BlockCache;
  readonly metrics: LsmMetrics;
}

/**
 * Owns the memtables and connects the subsystems: reader, flusher, compactor and write controller. It does not access
 * the WAL.
 *
 * Updating sorted files in place would cost a random disk write per key. So writes collect in memory, in a *memtable*,
 * and reach the disk as immutable sorted tables, which compaction merges later. A key can then have several versions,
 * and sequence numbers order them. For example, a table has a put of `a` at sequence 5, and the memtable its delete at
 * 9. A get finds the delete first, and reports the key absent. A snapshot at sequence 7 ignores it, and returns the
 * value.
 *
 * A write is inserted into the active memtable and becomes visible when `lastSeq` advances past it. A full memtable is
 * sealed and handed to the flusher. It stays readable until its L0 tables are installed.
 *
 * Invariants:
 * - `lastSeq` only grows, and by whole batches, so readers see all of a batch or none of it.
 * - A batch goes into a single memtable.
 * - Entries above `lastSeq` exist only in the active memtable. Sealing rolls them back first.
 */
export class Engine {
  readonly reader: Reader;
  readonly background: BackgroundContext;
  readonly flusher: Flusher;
  readonly compactor: Compactor;
  readonly keyFiles: ScanIndexScheduler;
  readonly keyDirectories: KeyDirectoryScheduler;
  readonly writeController: WriteController;
  readonly deletions: DeleteFlushTrigger;
  readonly garbage: GarbageSampler;
  readonly skips: SkipTracker;
  readonly #options: ResolvedOptions;
  readonly #versions: VersionSet;
  readonly #cache: BlockCache;
  readonly #metrics: LsmMetrics;
  readonly #pins: PinList;
  readonly #snapshots: SnapshotList;
  readonly #ranges: LiveRangeTombstones;
  readonly #dead: DeadSpans;
  readonly #pool: ArenaPool;
  /** Full size of a memtable's arena. */
  readonly #arenaBytes: number;
  readonly #state: ReadState;
  /** Records that are inserted in the active memtable but not yet visible, oldest first. */
  #ahead: Uint8Array[] = [];
  #logPosition: number | undefined;
  #hasPrepared = false;

  constructor({ options, versions, cache, metrics }: EngineDependencies) {
    this.#options = options;
    this.#versions = versions;
    this.#cache = cache;
    this.#metrics = metrics;
    this.#pins = new PinList(options.clock, (pin, openMs) => metrics.leaked(pin, openMs, options.clock.now()));
    this.#snapshots = new SnapshotList(this.#pins);
    this.#dead = new DeadSpans(this.#snapshots);
    this.#hasPrepared = options.readOnly;
    this.#arenaBytes = EMPTY_BYTES + options.memtableBytes;
    this.#pool = new ArenaPool(this.#arenaBytes, options.memtablesMax);
    this.#state = { active: new Memtable(1, this.#pool, this.#arenaBytes), sealed: [], lastSeq: versions.flushedSeq };
    this.#ranges = new LiveRangeTombstones(versions.ranges.values(), this.#snapshots);
    this.background = new BackgroundContext(options, versions, this.#snapshots, metrics, this.#ranges);
    this.flusher = new Flusher(this.background, () => this.#dropFlushed());
    this.compactor = new Compactor(this.background);
    this.keyFiles = new ScanIndexScheduler(this.background);
    this.keyDirectories = new KeyDirectoryScheduler(this.background, cache);
    const disk = new DiskReads({ ...options, meter: metrics.meter }, () => versions.current.bytes);
    const requestCompaction = (): void => this.compactor.maybeSchedule();
    this.garbage = new GarbageSampler({ background: this.background, state: this.#state, disk, requestCompaction });
    this.skips = new SkipTracker(this.background, this.#state, requestCompaction);
    this.reader = new Reader({
      state: this.#state,
      versions,
      ranges: this.#ranges,
      pins: this.#pins,
      snapshots: this.#snapshots,
      expiry: options.expiry,
      expiresByClock: options.expiresByClock,
      dead: this.#dead,
      clock: options.clock,
      disk,
      skips: this.skips,
      directories: this.keyDirectories,
      onL0Seeks: (count) => this.compactor.recordL0Seeks(count),
      onFailure: (error, version) => this.background.damage.readFailed(error, version),
    });
    this.writeController = new WriteController(this.background, this.flusher, () => this.#state.active.filled);
    this.deletions = new DeleteFlushTrigger(this.background, () => this.#state.active);
    this.background.changed = () => this.#backgroundChanged();
    this.#snapshots.closed = () => {
      this.compactor.snapshotClosed();
      this.garbage.snapshotClosed();
      this.deletions.changed();
    };
    metrics.recordVersion(versions.current);
  }

  /** Sequence number of the last operation applied. */
  get lastSeq(): number {
    return this.#state.lastSeq;
  }

  /** Number of the active memtable. */
  get sealSequence(): number {
    return this.#state.active.number;
  }

  /** Called after WAL replay. Continues after every sequence number that the manifest records as used. */
  replayed(): void {
    this.#state.lastSeq = Math.max(this.#state.lastSeq, this.#versions.manifest.state.usedSeq);
    if (!this.#options.readOnly && this.#hasUnsealedRanges) this.seal();
  }

  /** Applies a batch, giving its operations the next sequence numbers. */
  apply(batch: WriteBatch): void {
    const { keys, values, kinds, expiries, count, bytes } = batch;
    if (count === 0) return;
    checkBatchSize(count, bytes);
    const memtable = this.#memtableFor(batchFootprint(count, bytes));
    const firstSeq = this.#state.lastSeq + 1;
    const pinnedSeq = this.#pins.newestSeq;
    const ranges: RangeTombstone[] = [];
    for (let i = 0; i < count; i++) {
      const seq = firstSeq + i;
      if (kinds[i] !== KIND_RANGE_TOMBSTONE) {
        memtable.entries.put(keys[i]!, seq, kinds[i]!, expiries[i]!, values[i]!, pinnedSeq);
        if (kinds[i] === KIND_TOMBSTONE) memtable.deleted.add(keys[i]!, 0, keys[i]!.length);
        this.#dead.written(keys[i]!, 0, keys[i]!.length);
      } else ranges.push({ seq, start: copyOf(keys[i]!), end: copyOf(values[i]!) });
    }
    if (ranges.length > 0) this.#addRanges(memtable, ranges);
    this.#state.lastSeq = firstSeq + count - 1;
    this.#applied(bytes);
  }

  /** Applies a WAL record, which already has its sequence numbers. */
  applyRecord(record: Uint8Array, header: LogRecordHeader, position: number | undefined): void {
    if (this.#ahead[0] === record) this.#ahead.shift();
    else applyLogRecord(record, header, this.#memtableFor(header.footprint), this.#dead);
    if (header.hasRanges) this.#addRanges(this.#state.active, rangesOf(record, header));
    globalThis.NORI_CHECKS && mustAscend('sequence numbers only grow', this.#state.lastSeq + 1, header.firstSeq);
    this.#state.lastSeq = header.lastSeq;
    if (position !== undefined) this.#logPosition = position;
    this.#applied(record.length);
  }

  /**
   * Inserts the next record invisibly while the WAL writes it. Does nothing if the active memtable is full, because a
   * sealed memtable must not hold unapplied records.
   */
  insertAhead(record: Uint8Array): void {
    const header = readLogHeader(record);
    if (this.#ahead.includes(record) || !this.#state.active.hasRoom(header.footprint)) return;
    this.#reserve(header.footprint);
    this.#ahead.push(record);
    applyLogRecord(record, header, this.#state.active, this.#dead);
  }

  /** Removes a record that was inserted ahead, if it is still in the memtable. */
  rollBack(record: Uint8Array): void {
    const index = this.#ahead.indexOf(record);
    if (index < 0) return;
    this.#ahead.splice(index, 1);
    rollBackLogRecord(record, readLogHeader(record), this.#state.active);
  }

  /** True if a memtable has a key from `start` to `end`, inclusive. An empty `end` means no upper bound. */
  memtablesHold(start: Uint8Array, end: Uint8Array): boolean {
    return [this.#state.active, ...this.#state.sealed].some((memtable) => {
      const source = new MemtableIterator(memtable.entries);
      source.seek(start, Number.MAX_SAFE_INTEGER);
      if (!source.valid) return false;
      return (
        end.length === 0 || compareRange(source.keyBytes, source.keyStart, source.keyLength, end, 0, end.length, 0) <= 0
      );
    });
  }

  /** True if all applied writes are in tables. */
  get isFlushed(): boolean {
    return this.#state.active.isEmpty && this.#state.sealed.length === 0;
  }

  /** Publishes the sequence number and range tombstones of an ingestion, at the moment its tables become visible. */
  ingested(seq: number, ranges: readonly RangeTombstone[]): void {
    globalThis.NORI_CHECKS && mustAscend('sequence numbers only grow', this.#state.lastSeq, seq);
    this.#state.lastSeq = seq;
    this.#dead.clear();
    if (ranges.length > 0) this.#ranges.add(ranges);
    this.background.damage.update();
  }

  /**
   * Seals the active memtable and queues it for flushing. An empty one is queued only to record marks or a WAL segment,
   * or to pass an ingestion without a flush.
   * @param segmentStart position of a WAL segment that was just started, after all applied writes
   * @throws LsmError `LSM_INTERNAL` if `collectMarks` throws; nothing is changed then
   */
  seal(segmentStart?: number): void {
    const memtable = this.#state.active;
    // Do everything that can fail before the first change. collectMarks comes last, because its owner assumes that the
    // marks it returned are kept.
    const next = new Memtable(memtable.number + 1, this.#pool, this.#arenaBytes);
    let marks: SealedMemtable['marks'];
    try {
      marks = this.#collectMarks();
    } catch (error) {
      next.release();
      throw error;
    }
    // Records that are not logged yet must not reach a table. They are inserted again when they are applied.
    for (const record of this.#ahead.splice(0)) rollBackLogRecord(record, readLogHeader(record), memtable);
    if (memtable.isEmpty && marks.length === 0 && segmentStart === undefined && !this.#hasUnsealedRanges) {
      next.release();
      if (!memtable.isUnused) this.#renewActive();
      return;
    }
    if (segmentStart !== undefined) this.#logPosition = segmentStart;
    this.#state.active = next;
    this.#dead.forgetUnused();
    if (!memtable.isEmpty) this.#state.sealed = [memtable, ...this.#state.sealed];
    this.flusher.add({
      memtable,
      sealedAtMs: this.#options.clock.monotonic(),
      lastSeq: this.#state.lastSeq,
      logPosition: this.#logPosition,
      endsSegment: segmentStart !== undefined,
      marks,
    });
    this.#metrics.sealedMemtables.set(this.flusher.sealed.length);
    this.#metrics.memtableBytes.set(0);
    this.writeController.update();
  }

  /**
   * Flushes all applied writes. Rejects when an attempt fails; the flush is then retried in the background.
   * @param segmentStart see {@link Engine.seal}
   */
  async flush(segmentStart?: number): Promise<void> {
    // While flushes fail, repeated calls must not queue up empty memtables.
    const isStuck = this.background.flushError !== undefined && this.flusher.sealed.length > 0;
    if (!isStuck || !this.#state.active.isEmpty) this.seal(segmentStart);
    return this.flusher.whenDurable(this.#state.active.number - 1);
  }

  /**
   * See `Lsm.compact`.
   * @param flush flushes all applied writes
   */
  compact(options: CompactOptions, flush: () => Promise<void>): Promise<CompactReport> {
    const sum = (bytesOf: (memtable: Memtable) => number): number =>
      [this.#state.active, ...this.#state.sealed].reduce(
        (bytes, each) => bytes + (each.isEmpty ? 0 : bytesOf(each)),
        0,
      );
    const memoryBytes = (): number => sum(({ entries }) => entries.usedBytes);
    const tableBytes = (): number =>
      sum((memtable) => flushedBytesOf(memtable, { keepsOlderVersions: this.#snapshots.size > 0 }));
    return this.compactor.compactAll({ memoryBytes, tableBytes, flush }, options);
  }

  /**
   * Releases the full-size arenas, and returns their bytes.
   * @param flush flushes all applied writes
   */
  async releaseArenas(flush: () => Promise<void>): Promise<number> {
    let bytes = this.#pool.clear();
    if (!this.#state.active.isFullSize) return bytes;
    bytes += this.#state.active.entries.memory.byteLength;
    await flush();
    this.#pool.clear();
    // An empty memtable is not flushed, but may have a recycled arena.
    if (this.#state.active.isUnused && this.#state.active.isFullSize) this.#renewActive();
    this.#pool.clear();
    return bytes;
  }

  /** Empties the block cache, and returns the bytes that it held. */
  releaseCache(): number {
    const { bytes } = this.#cache.stats();
    this.#cache.clear();
    return bytes;
  }

  /** Grows with every write, read of a table and compaction. */
  get activity(): number {
    const { hits, misses } = this.#cache.stats();
    return this.#state.lastSeq + hits + misses + this.#metrics.counts.compactionWrittenBytes;
  }

  get unflushedBytes(): number {
    return [this.#state.active, ...this.#state.sealed].reduce((sum, { entries }) => sum + entries.usedBytes, 0);
  }

  stats(): LsmStats {
    const version = this.#versions.current;
    const { counts } = this.#metrics;
    const { hits, misses, bytes, keyBytes } = this.#cache.stats();
    const tree = treeStats(version, this.#options, counts);
    const keyDirectories = this.keyDirectories.stats();
    return {
      ...counts,
      ...tree,
      pinnedBytes: tree.pinnedBytes + keyDirectories.bytes,
      keyDirectories,
      memtableBytes: this.#state.active.isEmpty ? 0 : this.#state.active.entries.usedBytes,
      memtableEntries: this.#state.active.entries.count,
      sealedMemtables: this.#state.sealed.length,
      sealedBytes: this.#state.sealed.reduce((sum, { entries }) => sum + entries.usedBytes, 0),
      cache: { hits, misses, bytes },
      keyFiles: { ...this.#metrics.keyFiles.stats(version), cachedBytes: keyBytes },
      stalled: this.writeController.reason,
      snapshots: this.#snapshots.size,
      rangeTombstones: this.#ranges.set.list.length,
      oldestSnapshotMs: this.#snapshots.oldestMs,
      lastSequence: this.#state.lastSeq,
      backgroundError: this.background.error,
    };
  }

  /** Stops background work, completes point reads and closes cursors. The caller closes the version set. */
  async stop(): Promise<void> {
    this.deletions.stop();
    this.garbage.stop();
    this.skips.stop();
    this.background.stop();
    this.writeController.stop();
    await Promise.all([
      this.flusher.stopped(),
      this.compactor.stopped(),
      this.keyFiles.stopped(),
      this.keyDirectories.settled(),
      this.reader.settled(),
    ]);
    this.#pins.stop();
    for (const pin of this.#pins) if (pin.kind === 'cursor') pin.close();
    if (this.#snapshots.size > 0) this.#metrics.closedWithSnapshots(this.#snapshots.size, this.#options.clock.now());
    this.#metrics.meter.close();
  }

  /** Whether no queued flush will pass the range tombstones of an ingestion without a flush. */
  get #hasUnsealedRanges(): boolean {
    const isSealed = this.flusher.sealed.at(-1)?.lastSeq === this.#state.lastSeq;
    return !this.#options.wal && !isSealed && this.#versions.hasEarlyRanges;
  }

  #collectMarks(): SealedMemtable['marks'] {
    const { collectMarks } = this.#options;
    if (collectMarks === undefined) return [];
    try {
      return copiedMarks(collectMarks());
    } catch (thrown) {
      throw callbackError('collectMarks', thrown);
    }
  }

  /** Registers range tombstones that are being applied. */
  #addRanges(memtable: Memtable, ranges: readonly RangeTombstone[]): void {
    memtable.addRanges(ranges, this.#snapshots.sequences());
    this.#ranges.add(ranges);
    this.background.damage.update();
    this.deletions.changed();
  }

  #memtableFor(footprint: number): Memtable {
    if (!this.#state.active.hasRoom(footprint)) this.seal();
    this.#reserve(footprint);
    return this.#state.active;
  }

  #reserve(footprint: number): void {
    const { active } = this.#state;
    const hasGrown = active.reserve(footprint);
    // With a WAL, `close` flushes a smaller memtable without a thread.
    if (!this.#hasPrepared && (this.#options.wal ? active.filled > PREPARED_FILL : hasGrown)) this.#prepare();
  }

  /** Replaces an active memtable that has no entries. */
  #renewActive(): void {
    const { number } = this.#state.active;
    const renewed = new Memtable(number, this.#pool, this.#arenaBytes);
    this.#state.active.release();
    this.#state.active = renewed;
  }

  /**
   * Starts the flush thread early, before the first memtable is full. This runs in its own event loop iteration, outside
   * any write. After `releaseMemory` the thread waits for the next flush, because its start would slow a new burst.
   */
  #prepare(): void {
    this.#hasPrepared = true;
    const { clock, executor } = this.#options;
    clock.nextTurn(() => {
      try {
        executor.prepare?.();
      } catch {
        // The flush will hit the same error and report it.
      }
    });
  }

  #applied(bytes: number): void {
    this.#metrics.counts.writtenBytes += bytes;
    this.#metrics.writtenBytes.inc(bytes);
    this.#metrics.memtableBytes.set(this.#state.active.entries.usedBytes);
    this.writeController.applied(bytes, this.#state.active.filled);
    this.garbage.changed();
    const { deleted } = this.#state.active;
    if (!deleted.hasChanged) return;
    deleted.hasChanged = false;
    this.deletions.changed();
  }

  /** Removes flushed memtables from the read state, as soon as their tables are installed. */
  #dropFlushed(): void {
    const waiting = new Set(this.flusher.sealed.map(({ memtable }) => memtable));
    this.#state.sealed = this.#state.sealed.filter((memtable) => waiting.has(memtable));
  }

  #backgroundChanged(): void {
    const { damage } = this.background;
    damage.update();
    if (damage.tables.length > 0) this.deletions.changed();
    this.keyDirectories.prune();
    this.#metrics.recordVersion(this.#versions.current);
    this.#metrics.sealedMemtables.set(this.flusher.sealed.length);
    this.writeController.update();
    this.garbage.changed();
    this.compactor.maybeSchedule();
  }
}

/** What a table takes for an entry besides its key and value, at most. */
const TABLE_ENTRY_BYTES = 16;

/** Estimates the uncompressed size of a memtable's flush. */
const flushedBytesOf = (
  { entries }: Memtable,
  { keepsOlderVersions }: { readonly keepsOlderVersions: boolean },
): number => {
  const source = new MemtableIterator(entries, 'full-scan');
  let bytes = 0;
  let start = 0;
  let length = -1;
  for (source.first(); source.valid; source.next()) {
    const { keyBytes, keyStart, keyLength } = source;
    const isOlder =
      keyLength === length && compareRange(keyBytes, keyStart, keyLength, keyBytes, start, length, 0) === 0;
    if (keepsOlderVersions || !isOlder) bytes += keyLength + source.valueLength + TABLE_ENTRY_BYTES;
    start = keyStart;
    length = keyLength;
  }
  return bytes;
};

type TreeStats = Pick<
  LsmStats,
  | 'levels'
  | 'l0Runs'
  | 'baseLevel'
  | 'tableBytes'
  | 'savedBytes'
  | 'pendingCompactionBytes'
  | 'spaceAmplification'
  | 'pinnedBytes'
  | 'writeAmplification'
>;

/** The part of `stats()` that describes the levels. Takes one pass over the tables. */
const treeStats = (
  version: Version,
  shape: TreeShape,
  counts: { readonly flushedBytes: number; readonly compactionWrittenBytes: number },
): TreeStats => {
  const targets = levelTargets(version, shape);
  const scores = levelScores(version, shape, targets);
  const deepestBytes = version.fileBytesIn(version.deepestLevel);
  let pinnedBytes = 0;
  for (const tables of version.levels) {
    for (const table of tables) pinnedBytes += table.pinnedBytes + (table.keyFile?.pinnedBytes ?? 0);
  }
  const { flushedBytes, compactionWrittenBytes } = counts;
  return {
    levels: version.levels.map((tables, level) => ({
      level,
      tables: tables.length,
      bytes: version.fileBytesIn(level),
      targetBytes: targets.bytes[level]!,
      score: scores[level]!,
    })),
    l0Runs: version.l0Runs.length,
    baseLevel: targets.base,
    tableBytes: version.bytes,
    savedBytes: version.savedBytes,
    pendingCompactionBytes: pendingCompactionBytes(version, shape, targets),
    spaceAmplification: deepestBytes === 0 ? 1 : version.bytes / deepestBytes,
    pinnedBytes,
    writeAmplification: flushedBytes === 0 ? 0 : (flushedBytes + compactionWrittenBytes) / flushedBytes,
  };
};

// Memtables and tables together: applies, looks up, opens cursors, seals, flushes, compacts. Knows nothing of a log.
//
//   active memtable ─ full: sealed ─ flushed: L0 ─ compacted: L1 … L6         reads ask them in this order
import { mustAscend } from 'nori-observe/invariants';
import type { BlockCache } from 'nori-sstable';
import { compareRange, copyOf } from '../base/bytes.js';
import { callbackError, closedError } from '../base/errors.js';
import { checkBatchSize, KIND_RANGE_TOMBSTONE, KIND_TOMBSTONE } from '../base/limits.js';
import type { RangeTombstone } from '../base/range-tombstones.js';
import type { LsmStats } from '../base/types.js';
import { Compactor } from '../compaction/compactor.js';
import { levelScores, levelTargets, pendingCompactionBytes, type TreeShape } from '../compaction/level-targets.js';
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

/** What an engine is made of. */
export interface EngineDependencies {
  readonly options: ResolvedOptions;
  readonly versions: VersionSet;
  readonly cache: BlockCache;
  readonly metrics: LsmMetrics;
}

/** How often the pace of background work is looked at while a memtable fills. */
const REPACED_TIMES = 16;

/** See the top of the file. */
export class Engine {
  readonly reader: Reader;
  readonly background: BackgroundContext;
  readonly flusher: Flusher;
  readonly compactor: Compactor;
  readonly writeController: WriteController;
  readonly deletions: DeleteFlushTrigger;
  readonly #options: ResolvedOptions;
  readonly #versions: VersionSet;
  readonly #cache: BlockCache;
  readonly #metrics: LsmMetrics;
  readonly #pins: PinList;
  readonly #snapshots: SnapshotList;
  readonly #ranges: LiveRangeTombstones;
  readonly #pool: ArenaPool;
  /** Size of a memtable's memory. */
  readonly #arenaBytes: number;
  readonly #state: ReadState;
  /** Records in the active memtable that are not applied yet, oldest first. */
  #ahead: Uint8Array[] = [];
  #logPosition: number | undefined;
  #hasPrepared = false;
  /** How full the active memtable is when the pace of background work is looked at again. */
  #repaceAt = 0;

  constructor({ options, versions, cache, metrics }: EngineDependencies) {
    this.#options = options;
    this.#versions = versions;
    this.#cache = cache;
    this.#metrics = metrics;
    this.#pins = new PinList(options.clock, (pin, openMs) => metrics.leaked(pin, openMs, options.clock.now()));
    this.#snapshots = new SnapshotList(this.#pins);
    this.#hasPrepared = options.readOnly;
    this.#arenaBytes = EMPTY_BYTES + options.memtableBytes;
    this.#pool = new ArenaPool(this.#arenaBytes, options.memtablesMax);
    this.#state = { active: new Memtable(1, this.#pool, this.#arenaBytes), sealed: [], lastSeq: versions.flushedSeq };
    this.#ranges = new LiveRangeTombstones(versions.ranges.values(), this.#snapshots);
    this.background = new BackgroundContext(options, versions, this.#snapshots, metrics, this.#ranges);
    this.flusher = new Flusher(this.background, () => this.#dropFlushed());
    this.compactor = new Compactor(this.background);
    this.reader = new Reader({
      state: this.#state,
      versions,
      ranges: this.#ranges,
      pins: this.#pins,
      snapshots: this.#snapshots,
      expiry: options.expiry,
      onL0Seeks: (count) => this.compactor.recordL0Seeks(count),
    });
    this.writeController = new WriteController(this.background, () => this.flusher.sealed.length);
    this.deletions = new DeleteFlushTrigger(this.background, () => this.#state.active);
    this.background.changed = () => this.#backgroundChanged();
    this.#snapshots.closed = () => {
      this.compactor.snapshotClosed();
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

  /** After the log was replayed: goes on behind all sequence numbers that were ever used. */
  replayed(): void {
    this.#state.lastSeq = Math.max(this.#state.lastSeq, this.#versions.manifest.state.usedSeq);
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
      } else ranges.push({ seq, start: copyOf(keys[i]!), end: copyOf(values[i]!) });
    }
    if (ranges.length > 0) this.#addRanges(memtable, ranges);
    this.#state.lastSeq = firstSeq + count - 1;
    this.#applied(bytes);
  }

  /** Applies a record of the log, whose operations have their sequence numbers. */
  applyRecord(record: Uint8Array, header: LogRecordHeader, position: number | undefined): void {
    if (this.#ahead[0] === record) this.#ahead.shift();
    else applyLogRecord(record, header, this.#memtableFor(header.footprint));
    if (header.hasRanges) this.#addRanges(this.#state.active, rangesOf(record, header));
    globalThis.NORI_CHECKS && mustAscend('sequence numbers only grow', this.#state.lastSeq + 1, header.firstSeq);
    this.#state.lastSeq = header.lastSeq;
    if (position !== undefined) this.#logPosition = position;
    this.#applied(record.length);
  }

  /**
   * Inserts a record whose sequence numbers follow those of all that was applied or inserted: nobody sees it until it is
   * applied. Does nothing if the active memtable has no room: what is not applied must not be in a sealed one.
   */
  insertAhead(record: Uint8Array): void {
    const header = readLogHeader(record);
    if (this.#ahead.includes(record) || !this.#state.active.hasRoom(header.footprint)) return;
    this.#reserve(header.footprint);
    this.#ahead.push(record);
    applyLogRecord(record, header, this.#state.active);
  }

  /** Takes out a record that was inserted ahead, if it is still there. */
  rollBack(record: Uint8Array): void {
    const index = this.#ahead.indexOf(record);
    if (index < 0) return;
    this.#ahead.splice(index, 1);
    rollBackLogRecord(record, readLogHeader(record), this.#state.active);
  }

  /** True if a memtable has a key of the range, both ends included; an empty `end` stands for all keys from `start` on. */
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

  /** True if all that was applied is in tables. */
  get isFlushed(): boolean {
    return this.#state.active.isEmpty && this.#state.sealed.length === 0;
  }

  /** In the moment in which the tree changed by more than a flush or compaction: takes note of what came with it. */
  ingested(seq: number, ranges: readonly RangeTombstone[]): void {
    globalThis.NORI_CHECKS && mustAscend('sequence numbers only grow', this.#state.lastSeq, seq);
    this.#state.lastSeq = seq;
    if (ranges.length > 0) this.#ranges.add(ranges);
  }

  /**
   * Ends the active memtable and hands it to the flusher. Without entries it is handed on only if there are marks, or a segment to tell of.
   * @param segmentStart position at which the own log has begun a segment just now, behind all that was applied
   * @throws LsmError `LSM_INTERNAL` if `collectMarks` throws; nothing has changed then
   */
  seal(segmentStart?: number): void {
    const memtable = this.#state.active;
    // All that can fail comes before the first change, and collectMarks last: its owner takes what it gave as kept.
    const next = new Memtable(memtable.number + 1, this.#pool, this.#arenaBytes);
    let marks: SealedMemtable['marks'];
    try {
      marks = this.#collectMarks();
    } catch (error) {
      next.release();
      throw error;
    }
    // What is not logged yet must not come into a table: it is inserted anew when it is applied.
    for (const record of this.#ahead.splice(0)) rollBackLogRecord(record, readLogHeader(record), memtable);
    if (memtable.isEmpty && marks.length === 0 && segmentStart === undefined) {
      next.release();
      if (!memtable.isUnused) this.#renewActive();
      return;
    }
    if (segmentStart !== undefined) this.#logPosition = segmentStart;
    this.#state.active = next;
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
    this.#repace();
  }

  /** Makes everything applied so far durable in tables. Fails with the first try that fails; tries go on. @param segmentStart see {@link Engine.seal} */
  async flush(segmentStart?: number): Promise<void> {
    // While flushes fail, calls of this must not pile up memtables without entries.
    const isStuck = this.background.flushError !== undefined && this.flusher.sealed.length > 0;
    if (!isStuck || !this.#state.active.isEmpty) this.seal(segmentStart);
    return this.flusher.whenDurable(this.#state.active.number - 1);
  }

  /** See `Lsm.releaseMemory`. @param flush makes everything applied so far durable in tables */
  async releaseMemory(flush: () => Promise<void>): Promise<void> {
    this.#pool.clear();
    if (this.#state.active.isFullSize) await flush();
    this.#pool.clear();
    this.#hasPrepared = false;
    this.#options.executor.releaseMemory?.();
  }

  stats(): LsmStats {
    const version = this.#versions.current;
    const { counts } = this.#metrics;
    const { hits, misses, bytes } = this.#cache.stats();
    return {
      ...counts,
      ...treeStats(version, this.#options, counts),
      memtableBytes: this.#state.active.isEmpty ? 0 : this.#state.active.entries.usedBytes,
      memtableEntries: this.#state.active.entries.count,
      sealedMemtables: this.#state.sealed.length,
      sealedBytes: this.#state.sealed.reduce((sum, { entries }) => sum + entries.usedBytes, 0),
      cache: { hits, misses, bytes },
      stalled: this.writeController.reason,
      snapshots: this.#snapshots.size,
      rangeTombstones: this.#ranges.set.list.length,
      oldestSnapshotMs: this.#snapshots.oldestMs,
      lastSequence: this.#state.lastSeq,
      backgroundError: this.background.error,
    };
  }

  /** Stops background work and closes cursors; the tree is the caller's. */
  async stop(): Promise<void> {
    this.deletions.stop();
    this.background.stop();
    this.writeController.fail(closedError());
    await Promise.all([this.flusher.stopped(), this.compactor.stopped()]);
    this.#pins.stop();
    for (const pin of this.#pins) if (pin.kind === 'cursor') pin.close();
    if (this.#snapshots.size > 0) this.#metrics.closedWithSnapshots(this.#snapshots.size, this.#options.clock.now());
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

  /** Takes note of range tombstones that are applied now. */
  #addRanges(memtable: Memtable, ranges: readonly RangeTombstone[]): void {
    memtable.addRanges(ranges, this.#snapshots.sequences());
    this.#ranges.add(ranges);
    this.deletions.changed();
  }

  #memtableFor(footprint: number): Memtable {
    if (!this.#state.active.hasRoom(footprint)) this.seal();
    this.#reserve(footprint);
    return this.#state.active;
  }

  #reserve(footprint: number): void {
    if (this.#state.active.reserve(footprint) && !this.#hasPrepared) this.#prepare();
  }

  /** Begins the active memtable anew, after all that was inserted was taken back. */
  #renewActive(): void {
    const { number } = this.#state.active;
    const renewed = new Memtable(number, this.#pool, this.#arenaBytes);
    this.#state.active.release();
    this.#state.active = renewed;
  }

  /** The memtable is growing: starts the thread of the flush to come, between the writes rather than in one. */
  #prepare(): void {
    this.#hasPrepared = true;
    const { clock, executor } = this.#options;
    clock.nextTurn(() => {
      try {
        executor.prepare?.();
      } catch {
        // Nobody asked for it. The flush is going to fail as well, and tells.
      }
    });
  }

  #applied(bytes: number): void {
    this.#metrics.counts.writtenBytes += bytes;
    this.#metrics.writtenBytes.inc(bytes);
    this.#metrics.memtableBytes.set(this.#state.active.entries.usedBytes);
    if (this.#state.active.filled >= this.#repaceAt) this.#repace();
    const { deleted } = this.#state.active;
    if (!deleted.hasChanged) return;
    deleted.hasChanged = false;
    this.deletions.changed();
  }

  /** Tells the threads of flushes and compactions how much presses, if they are paced. */
  #repace(): void {
    const { pace } = this.background;
    if (pace === undefined) {
      this.#repaceAt = Number.POSITIVE_INFINITY;
      return;
    }
    const { l0Trigger, l0Stop } = this.#options;
    const { filled } = this.#state.active;
    this.#repaceAt = filled + 1 / REPACED_TIMES;
    pace.set({
      filled,
      sealed: this.flusher.sealed.length,
      l0Tables: this.#versions.current.tablesIn(0).length,
      l0Trigger,
      l0Stop,
      isAwaited: this.flusher.isAwaited,
    });
  }

  /** In the turn in which a flush became visible. */
  #dropFlushed(): void {
    const waiting = new Set(this.flusher.sealed.map(({ memtable }) => memtable));
    this.#state.sealed = this.#state.sealed.filter((memtable) => waiting.has(memtable));
  }

  #backgroundChanged(): void {
    this.#metrics.recordVersion(this.#versions.current);
    this.#metrics.sealedMemtables.set(this.flusher.sealed.length);
    this.writeController.update();
    this.#repace();
    this.compactor.maybeSchedule();
  }
}

type TreeStats = Pick<
  LsmStats,
  | 'levels'
  | 'baseLevel'
  | 'tableBytes'
  | 'pendingCompactionBytes'
  | 'spaceAmplification'
  | 'pinnedBytes'
  | 'writeAmplification'
>;

/** Looks at every table once. */
const treeStats = (
  version: Version,
  shape: TreeShape,
  counts: { readonly flushedBytes: number; readonly compactionWrittenBytes: number },
): TreeStats => {
  const targets = levelTargets(version, shape);
  const scores = levelScores(version, shape, targets);
  const deepestBytes = version.bytesIn(version.deepestLevel);
  let pinnedBytes = 0;
  for (const tables of version.levels) for (const table of tables) pinnedBytes += table.pinnedBytes;
  const { flushedBytes, compactionWrittenBytes } = counts;
  return {
    levels: version.levels.map((tables, level) => ({
      level,
      tables: tables.length,
      bytes: version.bytesIn(level),
      targetBytes: targets.bytes[level]!,
      score: scores[level]!,
    })),
    baseLevel: targets.base,
    tableBytes: version.bytes,
    pendingCompactionBytes: pendingCompactionBytes(version, shape, targets),
    spaceAmplification: deepestBytes === 0 ? 1 : version.bytes / deepestBytes,
    pinnedBytes,
    writeAmplification: flushedBytes === 0 ? 0 : (flushedBytes + compactionWrittenBytes) / flushedBytes,
  };
};

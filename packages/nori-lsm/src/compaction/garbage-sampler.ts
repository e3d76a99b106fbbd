import type { TimerHandle } from 'nori-io';
import { type BlockSource, hashKey, KeyHash, READ_DEFERRED } from 'nori-sstable';
import { compareKeys, compareRange } from '../base/bytes.js';
import type { KeyRange } from '../base/key-range.js';
import { KIND_PUT, LEVELS } from '../base/limits.js';
import { RangeTombstoneCursor } from '../base/range-tombstones.js';
import { stripeOf } from '../base/snapshot-stripes.js';
import type { BackgroundContext } from '../context/background.js';
import { overlappingIn, type Version } from '../manifest/version.js';
import { batchFootprint, type Memtable } from '../memtable/memtable.js';
import { MemtableIterator } from '../memtable/memtable-iterator.js';
import { BlockLoader } from '../read/block-loader.js';
import type { DiskReads } from '../read/disk-reads.js';
import type { ReadState } from '../read/reader.js';
import { type SampledEntry, sampleEntries } from '../table/entry-sample.js';
import type { HiddenBytes, Table } from '../table/table.js';
import { PAYOFF_MIN } from './garbage-picker.js';
import { hiddenBytesMin } from './hidden-picker.js';
import { mayHide } from './range-garbage.js';

/** Bounds of the delay between two rounds. Within them, uneventful rounds take at most `TIME_SHARE` of the time. */
const DELAY_MS_MIN = 5_000;
const DELAY_MS_MAX = 60_000;
const TIME_SHARE = 1 / 200;
/** A round works for a slice, and then pauses for a multiple of it. */
const SLICE_MS = 2;
const PAUSE_MS_MAX = 500;
/** While writes fill a memtable within this time, most garbage goes by itself. Rounds are then this far apart. */
const BUSY_MS = 60_000;
const QUIET = { pauseFactor: 20, shareMin: PAYOFF_MIN };
const BUSY = { pauseFactor: 100, shareMin: 2 * PAYOFF_MIN };
const AWAITED = { pauseFactor: 0, shareMin: PAYOFF_MIN };
/** A table's first sample is small. It is replaced by a full one if any of it is hidden. */
const FIRST_SAMPLES = 8;
const SAMPLES = 32;
/** For all tables of a key range together. The standard error is then about 2 % of their size. */
const RANGE_SAMPLES = 512;
/** A flush must free this many bytes of tables per byte of the memtable. */
const FREED_PER_WRITTEN = 1 / 8;
/** A memtable that is half garbage is flushed from this fraction of `memtableBytes` on. */
const MEMTABLE_SHARE = 1 / 8;
/** Memtable entries between two checks of the slice. */
const STRIDE = 256;
const NEWEST = Number.MAX_SAFE_INTEGER;
const NONE: readonly never[] = [];

export interface GarbageSamplerDependencies {
  readonly background: BackgroundContext;
  readonly state: Readonly<ReadState>;
  readonly disk: DiskReads;
  readonly requestCompaction: () => void;
}

interface Sample {
  readonly entries: readonly SampledEntry[];
  /** The numbers of the tables in which `newer` was looked up. */
  searched?: string;
  /** The nearest newer version of an entry. */
  readonly newer: Map<SampledEntry, Pick<HiddenBytes, 'tableNumber' | 'fromSeq'>>;
}

/**
 * Finds the bytes that deletes and overwrites hide. Counts of entries do not reveal them: one tombstone among a million
 * small writes can hide most of a table. So the sampler starts from the bytes, and asks what hides them.
 *
 * A round runs a few seconds after a write, a flush or a compaction. For each table that anything newer overlaps:
 *
 * 1. Sample its entries by size, once. The sample stays in memory.
 * 2. Look the sample up in the newer tables, if those have changed. Bloom filters avoid most reads.
 * 3. Look it up in the range tombstones and the active memtable, which reads nothing.
 * 4. If enough of the table is hidden, record by what in `Table.hidden`, for hidden-picker.ts.
 *
 * The round then requests a flush if the memtable hides enough, or is itself mostly garbage.
 *
 * Without changes there is no round and no timer. No timer keeps the process alive, and a round pins no table.
 */
export class GarbageSampler {
  readonly #deps: GarbageSamplerDependencies;
  readonly #samples = new WeakMap<Table, Sample>();
  readonly #hash = new KeyHash();
  #requestFlush: (() => void) | undefined;
  /** Until the next round, or the end of a pause. */
  #timer: TimerHandle | undefined;
  /** Something has changed since the last round began. */
  #isDue = true;
  #isRunning = false;
  #isHeldBySnapshot = false;
  #mode = QUIET;
  #lastRoundMs = 0;
  #sliceStartMs = 0;
  /** The time that the last round took, without its pauses. */
  #workMs = 0;
  /** The last round drew a sample or requested a flush. The next one is then cheaper, or has to follow up. */
  #wasEventful = false;

  constructor(deps: GarbageSamplerDependencies) {
    this.#deps = deps;
  }

  /**
   * Enables the sampler.
   * @param requestFlush called when a flush is worthwhile
   */
  begin(requestFlush: () => void): void {
    const { options, clock } = this.#deps.background;
    if (!options.autoCompact) return;
    this.#requestFlush = requestFlush;
    this.#lastRoundMs = clock.monotonic();
    this.#schedule();
  }

  /** Schedules a round. Call it after a write, a flush or a compaction. */
  changed(): void {
    if (this.#isDue) return;
    this.#isDue = true;
    if (!this.#isRunning) this.#schedule();
  }

  snapshotClosed(): void {
    if (this.#isHeldBySnapshot) this.changed();
  }

  /** Examines the tables at once, for a caller that waits. Requests no flush. */
  sampleNow(): Promise<void> {
    return this.#awaited().#round();
  }

  /** See `Lsm.sampleLiveShare`. */
  liveShare(range: KeyRange): Promise<number> {
    const version = this.#deps.background.versions.current;
    version.retain();
    return this.#awaited()
      .#liveShare(version, range)
      .finally(() => version.release());
  }

  #awaited(): GarbageSampler {
    // A round of this sampler may be paused, with half-updated samples.
    const sampler = new GarbageSampler(this.#deps);
    sampler.#mode = AWAITED;
    sampler.#sliceStartMs = this.#deps.background.clock.monotonic();
    return sampler;
  }

  async #liveShare(version: Version, { lower, upper }: KeyRange): Promise<number> {
    const ranges = this.#deps.background.ranges.set;
    const parts = version.levels.flatMap((_, level) =>
      version.overlappingRange(level, lower, upper ?? new Uint8Array(0)).map((table) => {
        const end = upper === undefined ? table.dataBytes : table.approximateOffset(upper);
        return { level, table, start: table.approximateOffset(lower), end };
      }),
    );
    const totalBytes = parts.reduce((sum, { start, end }) => sum + end - start, 0);
    if (totalBytes === 0) return 1;
    let passedBytes = 0;
    let drawn = 0;
    let hidden = 0;
    for (const { level, table, start, end } of parts) {
      passedBytes += end - start;
      const count = Math.round((RANGE_SAMPLES * passedBytes) / totalBytes) - drawn;
      drawn += count;
      const searched = [...(table.meta.shadowed > 0 ? [table] : []), ...newerTables(version, level, table)];
      if (count === 0 || table.isDamaged || (searched.length === 0 && !mayHide(ranges, table))) continue;
      const entries = await sampleEntries(table, count, (read) => this.#read(read), [start, end]);
      const sample = { entries, newer: new Map() };
      await this.#findNewer(sample, searched);
      const isInRange = ({ key, seq }: SampledEntry): boolean =>
        !ranges.isEmpty && ranges.oldestAbove(ranges.intervalOf(key, 0, key.length), seq) > 0;
      hidden += entries.filter((entry) => sample.newer.has(entry) || isInRange(entry)).length;
    }
    const share = 1 - hidden / RANGE_SAMPLES;
    return Math.min(1, share + 2 * Math.sqrt((share * (1 - share)) / RANGE_SAMPLES) + 1 / RANGE_SAMPLES);
  }

  /** A round that is paused never continues. */
  stop(): void {
    this.#requestFlush = undefined;
    this.#timer?.cancel();
  }

  #schedule(): void {
    if (this.#requestFlush === undefined) return;
    const { clock, metrics, options } = this.#deps.background;
    const restMs = this.#wasEventful ? 0 : this.#workMs / TIME_SHARE;
    const delayMs = Math.min(DELAY_MS_MAX, Math.max(DELAY_MS_MIN, restMs));
    const { writtenBytes } = metrics.counts;
    const start = (): void => {
      const isBusy = metrics.counts.writtenBytes - writtenBytes > (options.memtableBytes * delayMs) / BUSY_MS;
      this.#mode = isBusy ? BUSY : QUIET;
      if (isBusy && clock.monotonic() - this.#lastRoundMs < BUSY_MS) this.#schedule();
      else void this.#run();
    };
    // Time without writes does not count towards the next busy round.
    if (this.#mode === QUIET) this.#lastRoundMs = clock.monotonic();
    this.#timer = clock.setTimer(delayMs, start, { unref: true });
  }

  async #run(): Promise<void> {
    const { clock } = this.#deps.background;
    this.#isRunning = true;
    this.#isDue = this.#isHeldBySnapshot = this.#wasEventful = false;
    this.#workMs = 0;
    this.#sliceStartMs = clock.monotonic();
    await this.#round();
    this.#lastRoundMs = clock.monotonic();
    this.#isRunning = false;
    // A busy round passes over some garbage.
    if (this.#mode === BUSY) this.#isDue = true;
    if (this.#isDue) this.#schedule();
  }

  async #round(): Promise<void> {
    const { background, state, requestCompaction } = this.#deps;
    const { options, versions } = background;
    const memtable = state.active;
    const version = versions.current;
    const bytesMin = hiddenBytesMin(options);
    let freedByFlush = 0;
    let hasFound = false;
    for (let level = LEVELS - 1; level >= 0 && version.bytes >= bytesMin; level--) {
      for (const table of version.tablesIn(level)) {
        // Reads, compactions and the scrub report an unreadable table.
        freedByFlush += await this.#examine(table, newerTables(version, level, table)).catch(() => 0);
        hasFound ||= table.hidden.length > 0;
        await this.#pace();
      }
    }
    if (hasFound) requestCompaction();
    if (memtable !== state.active) return;
    const hidesMuch = freedByFlush >= Math.max(bytesMin, FREED_PER_WRITTEN * memtable.entries.usedBytes);
    const isFlushDue = hidesMuch || (this.#mode === QUIET && (await this.#isMostlyGarbage(memtable)));
    // A second sealed memtable would stall writes. The running flush causes another round.
    if (!isFlushDue || memtable !== state.active || state.sealed.length > 0) return;
    this.#wasEventful = true;
    this.#requestFlush?.();
  }

  /** Updates `table.hidden`. Returns the bytes of the table that a flush would let compaction free. */
  async #examine(table: Table, newer: readonly Table[]): Promise<number> {
    const { background, state } = this.#deps;
    const searched = table.meta.shadowed > 0 ? [table, ...newer] : newer;
    const isOverlapped = searched.length > 0 || mayHide(background.ranges.set, table) || overlaps(state.active, table);
    if (!isOverlapped || !table.isHeld || table.isDamaged) {
      table.hidden = NONE;
      return 0;
    }
    let sample = this.#samples.get(table) ?? (await this.#draw(table, FIRST_SAMPLES));
    for (;;) {
      await this.#findNewer(sample, searched);
      const { hidden, share, freedByFlush } = this.#estimate(table, sample);
      if (share === 0 || sample.entries.length === SAMPLES) {
        table.hidden = share >= this.#mode.shareMin ? hidden : NONE;
        return share >= this.#mode.shareMin ? freedByFlush : 0;
      }
      sample = await this.#draw(table, SAMPLES);
    }
  }

  async #draw(table: Table, count: number): Promise<Sample> {
    const sample = { entries: await sampleEntries(table, count, (read) => this.#read(read)), newer: new Map() };
    this.#samples.set(table, sample);
    this.#wasEventful = true;
    return sample;
  }

  /** @param tables oldest first */
  async #findNewer(sample: Sample, tables: readonly Table[]): Promise<void> {
    const searched = tables.map(({ meta }) => meta.number).join();
    if (searched === sample.searched) return;
    sample.searched = '?';
    sample.newer.clear();
    for (const entry of new Set(sample.entries)) {
      const { key, seq } = entry;
      const hash = hashKey(key, this.#hash);
      for (const table of tables) {
        if (compareKeys(key, table.smallestKey) < 0 || compareKeys(key, table.largestKey) > 0) continue;
        if (table.isDamaged || !table.mayContain(hash)) continue;
        const found = await this.#read((source) => table.get(key, NEWEST, hash, source));
        if (found === undefined || found.seq <= seq) continue;
        sample.newer.set(entry, { tableNumber: table.meta.number, fromSeq: found.seq });
        break;
      }
    }
    sample.searched = searched;
  }

  /** `share` includes what the memtable hides, and `hidden` does not. */
  #estimate(table: Table, sample: Sample): { hidden: HiddenBytes[]; share: number; freedByFlush: number } {
    const { background, state } = this.#deps;
    const { versions } = background;
    const { entries } = state.active;
    const ranges = background.ranges.set;
    const snapshots = background.snapshots.sequences();
    const bytes = table.meta.fileBytes / sample.entries.length;
    const hidden: HiddenBytes[] = [];
    let unflushed = 0;
    let freedByFlush = 0;
    for (const entry of sample.entries) {
      const { key, seq } = entry;
      const rangeSeq = ranges.isEmpty ? 0 : ranges.oldestAbove(ranges.intervalOf(key, 0, key.length), seq);
      const isInFlushedRange = rangeSeq > 0 && rangeSeq <= versions.flushedSeq;
      const newer = isInFlushedRange ? { tableNumber: table.meta.number, fromSeq: rangeSeq } : sample.newer.get(entry);
      if (newer !== undefined) {
        hidden.push({ ...newer, seq, bytes });
        continue;
      }
      const at = entries.find(key, state.lastSeq);
      if (rangeSeq === 0 && at === 0) continue;
      unflushed++;
      // A value that is replaced by an equally large one frees nothing.
      const keptShare =
        rangeSeq > 0 ? 0 : Math.min(1, entries.valueLengthOf(at) / Math.max(1, entry.bytes - key.length));
      if (stripeOf(snapshots, seq) !== stripeOf(snapshots, rangeSeq || entries.seqOf(at)))
        this.#isHeldBySnapshot = true;
      else freedByFlush += bytes * (1 - keptShare);
    }
    return { hidden, share: (hidden.length + unflushed) / sample.entries.length, freedByFlush };
  }

  /** Values that were deleted or overwritten before a flush still take space in the arena and in the log. */
  async #isMostlyGarbage(memtable: Memtable): Promise<boolean> {
    const { background, state } = this.#deps;
    const { entries } = memtable;
    const { usedBytes } = entries;
    if (usedBytes < MEMTABLE_SHARE * background.options.memtableBytes) return false;
    const ranges = new RangeTombstoneCursor(background.ranges.set);
    const source = new MemtableIterator(entries);
    let liveBytes = 0;
    let lastStart = 0;
    let lastLength = -1;
    let steps = 0;
    for (source.first(); source.valid && liveBytes <= usedBytes / 2; source.next()) {
      const { keyBytes, keyStart, keyLength, seq } = source;
      const isOlder =
        keyLength === lastLength &&
        compareRange(keyBytes, keyStart, keyLength, keyBytes, lastStart, keyLength, 0) === 0;
      if (!isOlder && source.kind === KIND_PUT && !ranges.hides(keyBytes, keyStart, keyLength, seq, NEWEST)) {
        liveBytes += batchFootprint(1, keyLength + source.valueLength);
      }
      lastStart = keyStart;
      lastLength = keyLength;
      if (++steps % STRIDE !== 0) continue;
      await this.#pace();
      // Its arena may have been reused.
      if (memtable !== state.active) return false;
    }
    return liveBytes <= usedBytes / 2;
  }

  /** Waits for a slow disk without blocking. */
  async #read<T>(read: (source: BlockSource) => T): Promise<T> {
    await this.#pace();
    const loader = new BlockLoader(this.#deps.disk);
    for (;;) {
      try {
        const result = read(loader);
        loader.clear();
        return result;
      } catch (error) {
        if (error !== READ_DEFERRED) throw error;
      }
      await loader.pending;
    }
  }

  /** Pauses if the slice is used up. */
  #pace(): Promise<void> | undefined {
    const { clock } = this.#deps.background;
    if (this.#requestFlush === undefined && this.#mode !== AWAITED) return new Promise(() => {});
    const spentMs = clock.monotonic() - this.#sliceStartMs;
    if (spentMs < SLICE_MS) return undefined;
    // A longer slice has waited for the disk or the CPU.
    this.#workMs += SLICE_MS;
    return new Promise((resolve) => {
      const resume = (): void => {
        this.#sliceStartMs = clock.monotonic();
        resolve();
      };
      if (this.#mode === AWAITED) return clock.nextTurn(resume);
      this.#timer = clock.setTimer(Math.min(PAUSE_MS_MAX, spentMs * this.#mode.pauseFactor), resume, { unref: true });
    });
  }
}

/** The tables that may hold newer versions of a table's keys, oldest first. */
const newerTables = (version: Version, level: number, table: Table): Table[] => {
  const { smallestKey, largestKey } = table;
  const found: Table[] = [];
  for (let above = level - 1; above > 0; above--) found.push(...version.overlapping(above, smallestKey, largestKey));
  for (const { tables } of version.l0Runs.toReversed()) {
    if (level > 0 || tables[0]!.largestSeq > table.largestSeq) {
      found.push(...overlappingIn(tables, smallestKey, largestKey));
    }
  }
  return found;
};

const overlaps = ({ entries }: Memtable, { smallestKey, largestKey }: Table): boolean => {
  const source = new MemtableIterator(entries);
  source.seek(smallestKey, NEWEST);
  const { valid, keyBytes, keyStart, keyLength } = source;
  return valid && compareRange(keyBytes, keyStart, keyLength, largestKey, 0, largestKey.length, 0) <= 0;
};

import type { Compression } from 'nori-io';
import { compareKeys } from '../base/bytes.js';
import { closedError, LsmError } from '../base/errors.js';
import { keyspaceOf } from '../base/key-codec.js';
import { LAST_LEVEL } from '../base/limits.js';
import type { CompactOptions, CompactReport } from '../base/maintenance-types.js';
import type { TableMeta } from '../base/table-meta.js';
import type { BackgroundContext } from '../context/background.js';
import type { VersionEdit } from '../manifest/version-edit.js';
import type { Table } from '../table/table.js';
import {
  type Compaction,
  type CompactionReason,
  fileBytesOf,
  type KeySpan,
  keyRange,
  pickRewrite,
} from './compaction.js';
import { mergedBytes, pickPurge, pickPushDown } from './manual-picker.js';
import { mayHide } from './range-garbage.js';

/** The share of the free space that a step may write. The rest is for concurrent writes. */
const ROOM_SHARE = 1 / 2;
/** As a last resort the flush may take more, because the memtables have to be written sooner or later in any case. */
const FLUSH_SHARE = 7 / 8;
/** Steps are planned at this share of what they may write, where the sizes of the tables allow it. */
const STEP_SHARE = 1 / 4;
/** The size of a paced step in tables. Ingestions and cancellation wait for the end of a step. */
const PACED_STEP_TABLES = 16;
/** A purge that did not fit is tried again once there is this multiple of the room. */
const RETRY_GROWTH = 1.25;
const POLL_MS = 100;
/** The automatic compactions that keep writes from stalling. */
const URGENT: ReadonlySet<CompactionReason> = new Set(['size', 'l0', 'intra-l0', 'split', 'drain']);

/** The memtables of the database. */
export interface Unflushed {
  /** The memtables' memory, which is more than a flush writes. */
  memoryBytes(): number;
  /** About what a flush would write. Reads all entries. */
  tableBytes(): number;
  flush(): Promise<void>;
}

/** What the compactor provides. */
export interface StepRunner {
  exclusive(work: () => Promise<void>): Promise<void>;
  /** Returns the numbers of the output tables. */
  compact(pick: Compaction): Promise<readonly number[]>;
}

/**
 * One call of `Lsm.compact`. It is mostly wanted when the disk is nearly full, and a compaction needs space before it
 * frees any. So it works in steps, each of which may write only half of the free space.
 *
 * 1. Flush. The *target* is the sequence number up to which everything is then in tables.
 * 2. Push those tables down, level by level (manual-picker.ts).
 * 3. Rewrite the tables of the last level that may still hold garbage or have another compression, in key order.
 * 4. Wait until the replaced files are deleted.
 *
 * While the flush or a step might not fit, tables are *purged* first, from the bottom up: each is rewritten alone,
 * without the entries that newer tables hide.
 *
 * Invariants:
 * - Each step runs exclusively. Automatic compactions may replace any table between two steps, and their outputs are
 *   then pending. Sequence numbers would not tell: a later write can replace the entry that hides an old value.
 * - Only the outputs in the pending key ranges are pending. Otherwise steady writes could undo the progress forever.
 * - A step that runs out of room removes its output. It is neither retried nor a background error.
 * - Unless the report says `isHeld`, no table file then has a value that was deleted or overwritten before the call.
 */
export class ManualCompaction {
  readonly #background: BackgroundContext;
  readonly #runner: StepRunner;
  readonly #options: CompactOptions;
  #targetSeq = 0;
  #freeBytes = Number.POSITIVE_INFINITY;
  /** What the next step may write. */
  #roomBytes = Number.POSITIVE_INFINITY;
  #doneBytes = 0;
  /** By number, the tables above the last level that step 2 has to push down, with the keys for which it has to. */
  #pending = new Map<number, KeySpan>();
  /** The outputs in the last level, and whether a snapshot from before the target was open when each was written. */
  readonly #written = new Map<number, boolean>();
  /** By table number: the room that the table needs for a purge, as far as is known. */
  #unpurged: Map<number, number> | undefined;
  /** Step 3 has passed the tables that end at or before this key. */
  #passedKey: Uint8Array | undefined;

  constructor(background: BackgroundContext, runner: StepRunner, options: CompactOptions) {
    this.#background = background;
    this.#runner = runner;
    this.#options = options;
  }

  /** Whether an automatic compaction may run between two steps. Others could take the space that the steps need. */
  admits(pick: Compaction): boolean {
    const { versions, options } = this.#background;
    if (pick.kind !== 'merge' || pick.reason === 'damage') return true;
    if (!URGENT.has(pick.reason)) return false;
    return this.#outputBytes(pick) <= this.#roomBytes || versions.current.l0Runs.length >= options.l0Stop;
  }

  /** Called when a compaction, manual or automatic, becomes visible. */
  installed({ removed = [], added = [] }: VersionEdit): void {
    const spans = removed.flatMap(({ number }) => (this.#pending.has(number) ? [this.#pending.get(number)!] : []));
    for (const { number } of removed) this.#pending.delete(number);
    for (const { level, meta } of added) {
      const span = level < LAST_LEVEL ? spanWithin(meta, spans) : undefined;
      if (span !== undefined) this.#pending.set(meta.number, span);
    }
  }

  async run(unflushed: Unflushed): Promise<CompactReport> {
    const { versions, options } = this.#background;
    await this.#flush(unflushed);
    this.#setTarget();
    await this.#waitFor(() => !this.#hasOldSnapshot);
    await this.#inSteps(() => this.#step(pickPushDown(versions.current, options, this.#isPending, this.#stepBytes)));
    let wasHeld: boolean;
    do {
      wasHeld = this.#hasOldSnapshot;
      this.#passedKey = undefined;
      await this.#inSteps(() => this.#rewriteNext());
    } while (wasHeld && !this.#hasOldSnapshot);
    const isOld = ({ meta }: Table): boolean => meta.smallestSeq <= this.#targetSeq;
    const isKept = wasHeld && versions.current.tablesIn(LAST_LEVEL).some((table) => isOld(table) && this.#hides(table));
    const replaced = versions.replacedTables().filter(isOld);
    const areReleased = await this.#waitFor(() => replaced.every(({ isHeld }) => !isHeld));
    await versions.deleted();
    return { isHeld: isKept || !areReleased };
  }

  #setTarget(): void {
    const { flushedSeq, current } = this.#background.versions;
    this.#targetSeq = flushedSeq;
    const tables = current.levels.slice(0, LAST_LEVEL).flat();
    this.#pending = new Map(tables.map((table) => [table.meta.number, keyRange([table])]));
    this.#unpurged = undefined;
  }

  readonly #isPending = ({ meta }: Table): boolean => this.#pending.has(meta.number);

  get #hasOldSnapshot(): boolean {
    return this.#background.snapshots.oldest < this.#targetSeq;
  }

  get #stepBytes(): number {
    const { compactionBytesMax, tableBytes } = this.#background.options;
    const pacedBytes = this.#options.pace === undefined ? compactionBytesMax : PACED_STEP_TABLES * tableBytes;
    return Math.min(compactionBytesMax, pacedBytes, STEP_SHARE * this.#roomBytes);
  }

  async #flush(unflushed: Unflushed): Promise<void> {
    await this.#measure();
    const isFull = this.#background.error?.code === 'LSM_NO_SPACE';
    if (!isFull && unflushed.memoryBytes() <= this.#roomBytes) return unflushed.flush();
    // A flush that does not fit would be retried for ever, and stall writes.
    const tableBytes = unflushed.tableBytes();
    this.#setTarget();
    if (tableBytes > this.#roomBytes) await this.#waitFor(() => !this.#hasOldSnapshot);
    await this.#inSteps(async () => {
      const bytes = Math.min(tableBytes, unflushed.memoryBytes());
      if (bytes > this.#roomBytes && (await this.#purgeNext())) return true;
      if (bytes > FLUSH_SHARE * this.#freeBytes) throw this.#shortage('Flushing the memtables', bytes / FLUSH_SHARE);
      await unflushed.flush();
      return false;
    });
  }

  /** Repeats `step` exclusively, until it returns false. */
  async #inSteps(step: () => Promise<boolean>): Promise<void> {
    const { pace, signal } = this.#options;
    for (let hasMore = true; hasMore;) {
      await pace?.({ doneBytes: this.#doneBytes, totalBytes: this.#doneBytes + this.#remainingBytes() });
      await this.#runner.exclusive(async () => {
        await this.#measure();
        signal?.throwIfAborted();
        hasMore = await step();
      });
    }
  }

  async #measure(): Promise<void> {
    const { versions, options } = this.#background;
    await versions.deleted();
    this.#freeBytes = await options.fs.freeBytes(options.dir).catch(() => Number.POSITIVE_INFINITY);
    // A cursor keeps the inputs of earlier steps on disk. They count as written, or the steps would add up.
    const keptBytes = fileBytesOf(versions.replacedTables());
    this.#roomBytes = Math.max(0, ROOM_SHARE * (this.#freeBytes + keptBytes) - keptBytes);
  }

  /** Runs `pick`, or first a purge to make room for it. Returns false if there is no pick. */
  async #step(pick: Compaction | undefined, done?: () => void): Promise<boolean> {
    if (pick === undefined) return false;
    if (this.#outputBytes(pick) > this.#roomBytes && (await this.#purgeNext())) return true;
    const failure = await this.#attempt(pick);
    if (failure === undefined) done?.();
    // The tables of a split are larger than its input.
    else if (!(await this.#purgeNext())) {
      const neededBytes = Math.max(this.#outputBytes(pick), RETRY_GROWTH * this.#roomBytes) / ROOM_SHARE;
      // With a cause, the file system has refused a write despite its free space, as under a quota.
      throw failure.cause === undefined ? this.#shortage('The next step', neededBytes) : failure;
    }
    return true;
  }

  /** Returns the error if the output did not fit. */
  async #attempt(pick: Compaction): Promise<LsmError | undefined> {
    const isHeld = this.#hasOldSnapshot;
    try {
      const isPaced = this.#options.pace !== undefined;
      const made = await this.#runner.compact({ ...pick, bytesMax: this.#roomBytes, isPaced });
      // A purge may precede the flush, so its output is not final.
      const isFinal = pick.kind === 'merge' && pick.outputLevel === LAST_LEVEL && pick.newer === undefined;
      if (isFinal) for (const number of made) this.#written.set(number, isHeld);
      return undefined;
    } catch (error) {
      if (error instanceof LsmError && error.code === 'LSM_NO_SPACE') return error;
      throw error;
    } finally {
      this.#doneBytes += mergedBytes(pick);
    }
  }

  /** Tries to purge one table. Returns false if none is left that could fit. */
  async #purgeNext(): Promise<boolean> {
    const version = this.#background.versions.current;
    this.#unpurged ??= new Map(version.levels.flat().map(({ meta }) => [meta.number, 0]));
    for (let level = LAST_LEVEL; level >= 0; level--) {
      for (const table of version.tablesIn(level).toReversed()) {
        const { number } = table.meta;
        const neededBytes = this.#unpurged.get(number);
        if (neededBytes === undefined || neededBytes > this.#roomBytes || table.isDamaged) continue;
        this.#unpurged.delete(number);
        const pick = pickPurge(version, level, table, this.#isPending);
        if (pick.newer!.length === 0 && !this.#hides(table) && table.meta.expiring === 0) continue;
        // Any of their entries may take the place of one that hides an old value further down.
        for (const each of pick.newer!) this.#pending.set(each.meta.number, keyRange([each]));
        const hasFitted = (await this.#attempt(pick)) === undefined;
        if (!hasFitted && this.#roomBytes < this.#outputBytes(pick))
          this.#unpurged.set(number, RETRY_GROWTH * this.#roomBytes + 1);
        return true;
      }
    }
    return false;
  }

  #rewriteNext(): Promise<boolean> {
    const table = this.#background.versions.current.tablesIn(LAST_LEVEL).find(this.#rewriteTest());
    return this.#step(table && pickRewrite('manual', LAST_LEVEL, table), () => {
      this.#passedKey = table!.largestKey;
    });
  }

  /** Returns the test of whether step 3 still has to rewrite a table. */
  #rewriteTest(): (table: Table) => boolean {
    const { versions, options } = this.#background;
    const horizon = this.#background.horizon();
    const latestMs = typeof horizon === 'number' ? horizon : horizon.reduce((a, b) => Math.max(a, b), 0);
    const hasOldSnapshot = this.#hasOldSnapshot;
    // Decompression must not fill the disk that the caller wants to free.
    const mayGrow = this.#growthOf(versions.current.tablesIn(LAST_LEVEL), LAST_LEVEL) <= this.#roomBytes;
    return (table) => {
      const { number, smallestSeq, largestKey, expiring, earliestExpiryMs } = table.meta;
      if (smallestSeq > this.#targetSeq) return false;
      if (this.#passedKey !== undefined && compareKeys(largestKey, this.#passedKey) <= 0) return false;
      const wasHeld = this.#written.get(number);
      if (wasHeld !== undefined) return !hasOldSnapshot && (wasHeld ? this.#hides(table) : this.#isCovered(table));
      const compression = this.#compressionFor(table, LAST_LEVEL);
      if (compression === 'none' ? mayGrow && table.savedBytes > 0 : compression !== table.compression) return true;
      const hasExpired = expiring > 0 && earliestExpiryMs <= latestMs;
      return options.compactionFilter !== undefined || hasExpired || this.#hides(table) || versions.hasOldKey(table);
    };
  }

  /** About the most that a compaction can write. */
  #outputBytes(pick: Compaction): number {
    return pick.kind === 'merge'
      ? mergedBytes(pick) + this.#growthOf([...pick.upper, ...pick.lower], pick.outputLevel)
      : 0;
  }

  /** How much larger these tables get if they are rewritten for a level that does not compress them. */
  #growthOf(tables: readonly Table[], level: number): number {
    let bytes = 0;
    for (const table of tables) {
      if (table.savedBytes > 0 && this.#compressionFor(table, level) === 'none') bytes += table.savedBytes;
    }
    return bytes;
  }

  #compressionFor({ smallestKey }: Table, level: number): Compression {
    const { versions, options } = this.#background;
    const { keyspaces } = versions.manifest.state;
    const keyspace = level === 0 ? undefined : keyspaces.get(keyspaceOf(smallestKey, 0, smallestKey.length));
    return keyspace?.settings.compression ?? options.compression[level]!;
  }

  /** True if the table has tombstones, or entries that it or a range tombstone may hide. */
  #hides(table: Table): boolean {
    return table.meta.tombstones > 0 || table.meta.shadowed > 0 || this.#isCovered(table);
  }

  #isCovered(table: Table): boolean {
    const { versions, snapshots } = this.#background;
    return mayHide(versions.rangeSet(snapshots.sequences()), table);
  }

  /** Counts each table once, although its entries may pass through several levels. */
  #remainingBytes(): number {
    const version = this.#background.versions.current;
    const upper = version.levels.slice(0, LAST_LEVEL).flatMap((tables) => tables.filter(this.#isPending));
    const last = new Set(version.tablesIn(LAST_LEVEL).filter(this.#rewriteTest()));
    for (const { smallestKey, largestKey } of upper) {
      for (const table of version.overlapping(LAST_LEVEL, smallestKey, largestKey)) last.add(table);
    }
    return fileBytesOf(upper) + fileBytesOf([...last]);
  }

  /** Waits up to `waitMs`, and returns whether the condition holds. */
  async #waitFor(holds: () => boolean): Promise<boolean> {
    const { clock } = this.#background;
    const { waitMs = 0, signal } = this.#options;
    for (const untilMs = clock.monotonic() + waitMs; !holds() && clock.monotonic() < untilMs;) {
      await new Promise<void>((resolve) => clock.setTimer(POLL_MS, resolve));
      if (this.#background.isStopping) throw closedError();
      signal?.throwIfAborted();
    }
    return holds();
  }

  #shortage(what: string, neededBytes: number): LsmError {
    const { versions, options } = this.#background;
    const isHeld = this.#hasOldSnapshot || versions.replacedTables().length > 0;
    const remedy = isHeld ? 'Free some space, or wait until older snapshots and scans have ended' : 'Free some space';
    return new LsmError(
      'LSM_NO_SPACE',
      `${what} needs up to ${inMib(neededBytes, Math.ceil)} of free disk space, but ${options.dir} has ` +
        `${inMib(this.#freeBytes, Math.floor)}. ${remedy}, and compact again.`,
    );
  }
}

/** The smallest key range that has all of `spans` that lies in a table's range. Undefined if nothing does. */
const spanWithin = ({ smallestKey, largestKey }: TableMeta, spans: readonly KeySpan[]): KeySpan | undefined => {
  const parts = spans.filter(([from, to]) => compareKeys(from, largestKey) <= 0 && compareKeys(smallestKey, to) <= 0);
  if (parts.length === 0) return undefined;
  const keys = parts.flat().sort(compareKeys);
  const from = keys[0]!;
  const to = keys.at(-1)!;
  return [compareKeys(from, smallestKey) > 0 ? from : smallestKey, compareKeys(to, largestKey) < 0 ? to : largestKey];
};

const inMib = (bytes: number, round: (tenths: number) => number): string =>
  `${(round((10 * bytes) / 2 ** 20) / 10).toFixed(1)} MiB`;

import type { TimerHandle } from 'nori-io';
import type { IsDispensable } from '../base/coverage.js';
import { closedError, LsmError, toLsmError } from '../base/errors.js';
import { LAST_LEVEL } from '../base/limits.js';
import type { CompactOptions, CompactReport } from '../base/maintenance-types.js';
import { overlaps, type RangeTombstone } from '../base/range-tombstones.js';
import type { CompactTask, TaskInput, TaskResult } from '../base/task.js';
import type { BackgroundContext } from '../context/background.js';
import { taskInputs } from '../context/damage-tracker.js';
import { keyspaceTables } from '../manifest/keyspace-meta.js';
import type { VersionEdit } from '../manifest/version-edit.js';
import type { VersionSet } from '../manifest/version-set.js';
import type { Table } from '../table/table.js';
import { SPLIT_SHARE_MIN } from '../task/flush-boundaries.js';
import {
  bytesOf,
  type Compaction,
  keyRange,
  mustKeepOrder,
  pickDrop,
  pickRewrite,
  splitIfWide,
  tablesBelow,
} from './compaction.js';
import {
  backoffAfter,
  type GarbageFound,
  nextExpiryCheckMs,
  PAYOFF_MIN,
  pickGarbage,
  type ReclaimBackoff,
} from './garbage-picker.js';
import { hiddenBytesMin, pickHidden } from './hidden-picker.js';
import { levelTargets } from './level-targets.js';
import { ManualCompaction, type StepRunner, type Unflushed } from './manual-compaction.js';
import { LOOKUPS_MIN, lookupsWorth, outputBoundaries, pickBySize, pickForReads } from './size-picker.js';
import { pickForSkips } from './skip-picker.js';
import { pickSmall } from './small-picker.js';
import { pickForSpace } from './space-picker.js';
import { TableBackoff } from './table-backoff.js';

/** Bounds of the delay until an idle compactor checks for expired entries. */
const WAKE_UP_MS_MIN = 1_000;
const WAKE_UP_MS_MAX = 3_600_000;
/** Delay before the next check while the expiry horizon lags behind the clock. */
const LAG_MS = 60_000;
/** A compaction of garbage above `compactionBytesMax` is split into pieces of this share of it. */
const SPLIT_PIECE_SHARE = 1 / 4;

/**
 * Schedules compactions and runs them one at a time.
 *
 * Each flush adds a sorted run that reads must search, and overwritten or deleted values keep their space until they
 * meet their successors in a merge. Merging everything each time would rewrite the whole database for every flush. So
 * the tables form levels of growing size, and a compaction merges a small piece into the level below. For example, a
 * table with the keys `d` to `f` is merged with only those tables of the next level that overlap that range.
 *
 * 1. Pick. Exclusive callers (manual compaction, ingestion) go first, and on a full disk the tables that range
 *    tombstones cover (space-picker.ts). Then come damaged tables whose unreadable
 *    keys were deleted (`DamageTracker`), level sizes (size-picker.ts), reclaimable space (garbage-picker.ts,
 *    hidden-picker.ts), entries that cursors skip (skip-picker.ts), L0 seeks (`pickForReads`), small tables
 *    (small-picker.ts) and tables with an old encryption key.
 * 2. Retain the current version, which keeps the inputs on disk.
 * 3. Write the outputs. A merge runs as a task on the executor (task/run-task.ts). Moves and drops write no tables.
 * 4. Install one version edit that removes the inputs and adds the outputs.
 * 5. Remove obsolete range tombstones, release the version and pick again.
 *
 * With nothing to pick, the compactor is idle until a flush finishes, a snapshot closes, entries expire, a backoff
 * ends, or `GarbageSampler` or `SkipTracker` finds work. Steps 3 and 4 are retried after I/O errors. Any other error
 * blocks the inputs for a while (`TableBackoff`).
 *
 * Invariants:
 * - Only compactions remove tables, and ingestion runs exclusively. Between steps 1 and 4 the inputs therefore stay in
 *   place, and the only new tables are newer L0 tables from flushes.
 * - For any key, newer entries stay above older ones.
 * - A compaction is atomic. A crash before step 4 leaves orphan files, which recovery deletes.
 * - Automatic and manual compactions work in pieces. One takes up to `compactionBytesMax` from L0 (l0-picker.ts) or one
 *   table of a deeper level, and the tables of the output level that overlap them. `pickMergeDown` may take more of L0.
 */
export class Compactor {
  readonly #background: BackgroundContext;
  readonly #blocked = new TableBackoff();
  /** By table number: the higher payoff required of tables whose last compaction reclaimed less than estimated. */
  readonly #reclaimBackoffs = new Map<number, ReclaimBackoff>();
  /** Damaged tables whose compaction failed although it could skip the damage. Only these wait for their backoff. */
  readonly #failedRemovals = new WeakSet<Table>();
  /** The outputs of compactions for skipped entries. */
  readonly #rewrittenForSkips = new WeakSet<Table>();
  #running: Promise<void> | undefined;
  /** The running automatic compaction, and the bytes that it merges. */
  #current: { readonly done: Promise<unknown>; readonly bytes: number } | undefined;
  /** The bytes that automatic compactions may still merge. Negative if the running one exceeds the budget. */
  #budgetBytes = Number.POSITIVE_INFINITY;
  #timer: TimerHandle | undefined;
  #isHeldBySnapshot = false;
  /** See {@link pickForReads}. */
  #l0Seeks = 0;
  /** The seek count at which to try picking again. */
  #l0SeeksDue = LOOKUPS_MIN;
  /** Callers that wait for, or hold, exclusive access. */
  #exclusiveCallers = 0;
  readonly #manuals = new Set<ManualCompaction>();
  /** Waiting callers, to be rejected when the next attempt fails. */
  readonly #failureListeners = new Set<(error: LsmError) => void>();

  constructor(background: BackgroundContext) {
    this.#background = background;
  }

  /** Starts a compaction if one is needed and none is running. */
  maybeSchedule(): void {
    const { options, isStopping } = this.#background;
    if (!options.autoCompact || isStopping || this.#running !== undefined || this.#exclusiveCallers > 0) return;
    const pick = this.#pickAdmitted();
    if (pick === undefined) this.#scheduleWakeUp();
    else this.#run(() => this.#compactWhileNeeded(pick)).catch(() => {});
  }

  /** Resumes compactions that a snapshot held back. */
  snapshotClosed(): void {
    if (this.#isHeldBySnapshot || this.#background.damage.tables.length > 0) this.maybeSchedule();
  }

  /** Counts the L0 table seeks of a cursor, beyond one per cursor seek. */
  recordL0Seeks(count: number): void {
    this.#l0Seeks += count;
    if (this.#l0Seeks < this.#l0SeeksDue) return;
    this.#l0SeeksDue = 1.25 * this.#l0Seeks;
    this.maybeSchedule();
  }

  /** Flushes, moves all tables to the last level and drops their garbage. See {@link ManualCompaction}. */
  async compactAll(unflushed: Unflushed, options: CompactOptions): Promise<CompactReport> {
    const runner: StepRunner = {
      exclusive: (work) => this.#runExclusive(work),
      compact: (pick) => this.#compact(pick),
    };
    const manual = new ManualCompaction(this.#background, runner, options);
    this.#manuals.add(manual);
    try {
      return await manual.run(unflushed);
    } finally {
      this.#manuals.delete(manual);
      this.maybeSchedule();
    }
  }

  /** Runs `work` after the running compaction, and starts none until it is done. */
  async exclusive(work: () => Promise<void>): Promise<void> {
    await this.#runExclusive(work);
    // The compaction that gave way may no longer be needed, so no success would clear its error.
    const background = this.#background;
    const isStale = this.#running === undefined && background.compactionError?.code === 'LSM_NO_SPACE';
    if (isStale) background.compactionSucceeded(this.#blocked.error);
  }

  /** Limits the bytes that automatic compactions merge from now on, including the running one. */
  setBudget(bytes: number): void {
    this.#budgetBytes = bytes - (this.#current?.bytes ?? 0);
  }

  /** Waits for the automatic compactions that fit in the budget. Rejects when an attempt fails. */
  async caughtUp(): Promise<void> {
    this.maybeSchedule();
    while (this.#current !== undefined && this.#budgetBytes >= 0)
      await this.#orFailure(this.#current.done.then(() => {}));
  }

  /** Resolves once no compaction is running. Call it after `BackgroundContext.stop`. */
  async stopped(): Promise<void> {
    this.#timer?.cancel();
    while (this.#running !== undefined) await this.#running.catch(() => {});
  }

  /** The next automatic compaction, unless it exceeds the budget, or a manual one does not admit it. */
  #pickAdmitted(): Compaction | undefined {
    const pick = this.#pick();
    if (pick !== undefined && mergedBytesOf(pick) > this.#budgetBytes) return undefined;
    for (const manual of this.#manuals) if (pick !== undefined && !manual.admits(pick)) return undefined;
    return pick;
  }

  /** Picks the next automatic compaction, if any. */
  #pick(): Compaction | undefined {
    const { versions, options, snapshots } = this.#background;
    const version = versions.current;
    const nowMs = this.#background.clock.monotonic();
    const isBlocked = ({ meta }: Table): boolean =>
      this.#blocked.size > 0 && this.#blocked.isBlocked(meta.number, nowMs);
    this.#isHeldBySnapshot = false;
    const view = { version, shape: options, boundaries: this.#background.boundaries, isBlocked };
    const urgent = this.#pickForSpace() ?? this.#pickDamaged(isBlocked) ?? pickBySize(view);
    if (urgent !== undefined) return urgent;
    const garbage = {
      ...view,
      oldestSnapshot: snapshots.oldest,
      horizon: this.#background.horizon(),
      hasMappedKeys: versions.manifest.state.mappedKeys,
      ranges: versions.rangeSet(snapshots.sequences()),
      snapshots: snapshots.sequences(),
      hasEarlyRanges: versions.hasEarlyRanges,
      backoffOf: ({ meta }: Table) => this.#reclaimBackoffs.get(meta.number),
    };
    const { base } = levelTargets(version, options);
    const take = ({ pick, isHeldBySnapshot }: GarbageFound): Compaction | undefined => {
      this.#isHeldBySnapshot ||= isHeldBySnapshot;
      if (pick === undefined || bytesOf(pick.lower) <= options.compactionBytesMax) return pick;
      return splitIfWide(pick, 'split', SPLIT_PIECE_SHARE * options.compactionBytesMax);
    };
    return (
      take(pickGarbage(garbage, base)) ??
      take(pickHidden(garbage, base, hiddenBytesMin(options))) ??
      take(pickForSkips(garbage, base, (table) => this.#rewrittenForSkips.has(table))) ??
      pickForReads(view, this.#l0Seeks) ??
      pickSmall({ ...garbage, splitKey: this.#background.splitKey }) ??
      this.#pickOldKey(isBlocked)
    );
  }

  /** Undefined unless a flush or a compaction has found the disk full. */
  #pickForSpace(): Compaction | undefined {
    const { versions, snapshots, clock, flushError, compactionError } = this.#background;
    if (flushError?.code !== 'LSM_NO_SPACE' && compactionError?.code !== 'LSM_NO_SPACE') return undefined;
    return pickForSpace({
      version: versions.current,
      ranges: versions.rangeSet(snapshots.sequences()),
      snapshots: snapshots.sequences(),
      hasEarlyRanges: versions.hasEarlyRanges,
      isBlocked: ({ meta }) => this.#blocked.isBlocked(meta.number, clock.monotonic()),
    });
  }

  /** Picks a table to rewrite with the current encryption key. The deepest go first, as they are compacted least. */
  #pickOldKey(isBlocked: (table: Table) => boolean): Compaction | undefined {
    const { versions, options } = this.#background;
    if (options.fs.encryption === undefined) return undefined;
    const isDue = (table: Table): boolean => versions.hasOldKey(table) && !table.isDamaged && !isBlocked(table);
    for (let level = LAST_LEVEL; level >= 0; level--) {
      const table = versions.current.tablesIn(level).find(isDue);
      if (table !== undefined) return pickRewrite('encryption', level, table);
    }
    return undefined;
  }

  /** Picks a damaged table that can be rewritten in place without its unreadable parts, or dropped. */
  #pickDamaged(isBlocked: (table: Table) => boolean): Compaction | undefined {
    const { damage } = this.#background;
    for (const { level, table } of damage.tables) {
      if (!damage.isRemovable(table) || (this.#failedRemovals.has(table) && isBlocked(table))) continue;
      return table.isLost ? pickDrop('damage', level, [table]) : pickRewrite('damage', level, table);
    }
    return undefined;
  }

  /** Sets a timer for the next expiry or the end of a backoff. */
  #scheduleWakeUp(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    const { clock, versions } = this.#background;
    if (this.#blocked.size > 0 && this.#blocked.forgetDue(clock.monotonic())) {
      this.#background.compactionError = this.#blocked.error;
      this.#background.isCompactionStuck = false;
    }
    const nowMs = clock.now();
    const expiryMs = nextExpiryCheckMs(versions.current, nowMs);
    const retryMs = this.#blocked.nextMs - clock.monotonic();
    let delayMs = Math.min(
      WAKE_UP_MS_MAX,
      retryMs,
      expiryMs === undefined ? Number.POSITIVE_INFINITY : expiryMs - nowMs,
    );
    if (expiryMs === undefined && retryMs === Number.POSITIVE_INFINITY) {
      if (!this.#hasExpired(nowMs)) return;
      delayMs = LAG_MS;
    }
    this.#timer = clock.setTimer(Math.max(WAKE_UP_MS_MIN, delayMs), () => this.maybeSchedule(), { unref: true });
  }

  /** True if some entry has expired by the clock. The expiry horizon may lag behind. */
  #hasExpired(nowMs: number): boolean {
    return this.#background.versions.current.levels.some((tables) =>
      tables.some(({ meta }) => meta.expiring > 0 && meta.earliestExpiryMs <= nowMs),
    );
  }

  async #compactWhileNeeded(first: Compaction): Promise<void> {
    let pick: Compaction | undefined = first;
    try {
      while (pick !== undefined) {
        const compacting = this.#compact(pick).catch((thrown: unknown) => {
          if (toLsmError(thrown, 'Cannot compact').code === 'LSM_CANCELLED') throw thrown;
        });
        this.#current = { done: compacting, bytes: mergedBytesOf(pick) };
        this.#budgetBytes -= this.#current.bytes;
        await compacting;
        if (this.#background.isStopping || this.#exclusiveCallers > 0) return;
        pick = this.#pickAdmitted();
      }
    } finally {
      this.#current = undefined;
    }
  }

  /**
   * Runs `work` exclusively, then resumes automatic compactions. Rejects when an attempt fails; the compaction is then
   * retried in the background.
   */
  async #runExclusive(work: () => Promise<void>): Promise<void> {
    const background = this.#background;
    this.#exclusiveCallers++;
    try {
      while (this.#running !== undefined) await this.#orFailure(this.#running.catch(() => {}));
      if (background.isStopping) throw closedError();
      await this.#orFailure(this.#run(work));
    } finally {
      this.#exclusiveCallers--;
      this.maybeSchedule();
    }
  }

  /** Follows `running`, but rejects when its next attempt fails. Cuts a pending retry delay short. */
  #orFailure(running: Promise<void>): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#failureListeners.add(reject);
      running.finally(() => this.#failureListeners.delete(reject)).then(resolve, reject);
      this.#background.retrier.wake();
    });
  }

  #run(work: () => Promise<void>): Promise<void> {
    this.#timer?.cancel();
    const running = (async () => {
      try {
        await work();
      } finally {
        this.#running = undefined;
      }
    })();
    this.#running = running;
    const next = (): void => this.maybeSchedule();
    running.then(next, next);
    return running;
  }

  /** Runs one compaction and returns the numbers of its output tables. */
  async #compact(pick: Compaction): Promise<readonly number[]> {
    const background = this.#background;
    const { versions, retrier, metrics, clock, options } = background;
    const startedMs = clock.monotonic();
    const inputs = [...pick.upper, ...pick.lower];
    const failed = (error: LsmError): void => {
      metrics.compactionSeconds(pick.level, 'failed').observe((clock.monotonic() - startedMs) / 1000);
      background.compactionFailed(error, { isStuck: true });
      for (const listener of this.#failureListeners) listener(error);
      this.#failureListeners.clear();
    };
    const writeFailed = (error: LsmError): void => {
      if (error.code === 'LSM_NO_SPACE' && pick.reason === 'manual') throw error;
      // Its retries would keep out the manual compaction or ingestion that can free the space.
      if (error.code === 'LSM_NO_SPACE' && this.#exclusiveCallers > 0) {
        throw new LsmError('LSM_CANCELLED', 'The compaction gave way to a manual one.');
      }
      failed(error);
      const freeing = this.#pickForSpace();
      if (error.code === 'LSM_NO_SPACE' && freeing !== undefined && !isSamePick(freeing, pick)) {
        throw new LsmError('LSM_CANCELLED', 'The compaction gave way to one that frees space.');
      }
    };
    // The inputs stay on disk while this version is retained.
    const version = versions.current;
    version.retain();
    try {
      globalThis.NORI_CHECKS && mustKeepOrder(version, pick);
      const result = await retrier.run('Cannot compact', () => this.#writeOutputs(pick), writeFailed);
      const edit: VersionEdit = {
        removed: [
          ...pick.upper.map((table) => ({ level: pick.level, number: table.meta.number })),
          ...pick.lower.map((table) => ({ level: pick.outputLevel, number: table.meta.number })),
        ],
        added: result.tables.map((meta) => ({ level: pick.outputLevel, meta })),
      };
      const installed = (): void => {
        for (const manual of this.#manuals) manual.installed(edit);
      };
      await retrier.run('Cannot write the manifest', () => versions.install(edit, installed), failed);
      this.#updateHeuristics(inputs, pick, result);
      metrics.compacted(pick, result, clock.monotonic() - startedMs, clock.now());
      await background.dropObsoleteRanges();
      background.compactionSucceeded(this.#blocked.error);
      return result.tables.map((meta) => meta.number);
    } catch (thrown) {
      const error = toLsmError(thrown, 'Cannot compact');
      if (error.code !== 'LSM_CANCELLED' && error.code !== 'LSM_NO_SPACE') {
        metrics.compactionSeconds(pick.level, 'failed').observe((clock.monotonic() - startedMs) / 1000);
        const [first] = inputs;
        if (pick.reason === 'damage' && background.damage.isRemovable(first!)) this.#failedRemovals.add(first!);
        this.#blocked.add(inputs, error, clock.monotonic());
        background.compactionFailed(error, { isStuck: options.autoCompact && this.#pick() === undefined });
      }
      throw error;
    } finally {
      version.release();
    }
  }

  /** Returns the tables that replace the inputs. */
  async #writeOutputs(pick: Compaction): Promise<TaskResult> {
    if (pick.kind === 'drop') return { tables: [], bytesRead: 0, bytesWritten: 0 };
    if (pick.kind === 'move') {
      return { tables: pick.upper.map((table) => table.meta), bytesRead: 0, bytesWritten: 0 };
    }
    const { damage } = this.#background;
    // Tombstones and snapshots may change between two attempts.
    const isDispensable: IsDispensable = (table, range) => damage.dispensableInCompaction()(table, range);
    const result = await damage.runTask([...pick.upper, ...pick.lower, ...(pick.newer ?? [])], isDispensable, () =>
      this.#merge(compactTask(this.#background, pick, isDispensable), mergedBytesOf(pick)),
    );
    if (pick.outputLevel > 0) return result;
    // The outputs take the place of the newest input in the order of L0.
    const largestSeq = pick.upper.reduce((most, table) => Math.max(most, table.largestSeq), 0);
    return { ...result, tables: result.tables.map((meta) => ({ ...meta, largestSeq })) };
  }

  async #merge(task: CompactTask, inputBytes: number): Promise<TaskResult> {
    const { versions, clock, compactionSpeed } = this.#background;
    const startedMs = clock.monotonic();
    const result = await this.#background.run(task, inputBytes);
    compactionSpeed.record(result.bytesRead, clock.monotonic() - startedMs);
    const last = result.tables.reduce((most, { number }) => Math.max(most, number + 1), task.firstNumber);
    versions.returnUnused(last, task.firstNumber + task.numbers);
    return result;
  }

  /** Updates the seek count and the backoffs after a compaction. */
  #updateHeuristics(inputs: readonly Table[], pick: Compaction, { tables }: TaskResult): void {
    this.#blocked.delete(inputs.map(({ meta }) => meta.number));
    if (pick.reason === 'skips' && pick.kind === 'merge') {
      const numbers = new Set(tables.map(({ number }) => number));
      for (const table of this.#background.versions.current.tablesIn(pick.outputLevel)) {
        if (numbers.has(table.meta.number)) this.#rewrittenForSkips.add(table);
      }
    }
    if (pick.level === 0 && pick.reason !== 'split') {
      // Seeks that are left over pay for the next piece.
      const isContinued = pick.reason === 'reads' && this.#background.versions.current.l0Runs.length > 1;
      this.#l0Seeks = isContinued ? Math.max(0, this.#l0Seeks - lookupsWorth(pick)) : 0;
      this.#l0SeeksDue = LOOKUPS_MIN;
    }
    let before = 0;
    let payoffMin = PAYOFF_MIN;
    for (const { meta } of inputs) {
      before += meta.entries;
      payoffMin = Math.max(payoffMin, this.#reclaimBackoffs.get(meta.number)?.payoffMin ?? 0);
      this.#reclaimBackoffs.delete(meta.number);
    }
    if (pick.reason !== 'tombstones' && pick.reason !== 'expired') return;
    const after = tables.reduce((sum, { entries }) => sum + entries, 0);
    // A few large expired values can justify the compaction by bytes instead of entries.
    const bytesBefore = inputs.reduce((sum, { meta }) => sum + meta.fileBytes, 0);
    const bytesAfter = tables.reduce((sum, { fileBytes }) => sum + fileBytes, 0);
    const wasSampled = inputs.some(({ expirySample }) => expirySample !== undefined);
    if (wasSampled && bytesBefore - bytesAfter >= (PAYOFF_MIN / 2) * bytesBefore) return;
    // Pushing garbage down is progress. A rewrite in place that dropped little is not, so its outputs back off.
    const isInPlace = pick.level === pick.outputLevel || pick.outputLevel === LAST_LEVEL;
    const backoff = isInPlace ? backoffAfter(before, after, this.#background.snapshots.oldest, payoffMin) : undefined;
    if (backoff !== undefined) for (const { number } of tables) this.#reclaimBackoffs.set(number, backoff);
  }
}

const isSamePick = (a: Compaction, b: Compaction): boolean =>
  a.reason === b.reason && a.kind === b.kind && a.upper[0] === b.upper[0];

const mergedBytesOf = ({ kind, upper, lower }: Compaction): number =>
  kind === 'merge' ? bytesOf(upper) + bytesOf(lower) : 0;

/** File numbers reserved for a task, whose output count is unknown. Unused numbers are returned. */
const NUMBERS = 1_000_000;

/** Builds the executor's task from the state at the start of the compaction. */
const compactTask = (background: BackgroundContext, pick: Compaction, isDispensable: IsDispensable): CompactTask => {
  const { options, versions } = background;
  const version = versions.current;
  const inputs: TaskInput[] = [
    ...taskInputs(pick.upper, pick.level === 0 ? -1 : 0, isDispensable),
    ...taskInputs(pick.lower, 1, isDispensable),
  ];
  const tables = [...pick.upper, ...pick.lower];
  const deeper = tablesBelow(version, pick).map(({ meta }) => meta);
  const settings = background.taskSettings(
    pick.outputLevel,
    overlapping(versions, keyRange(tables)),
    versions.flushedSeq,
  );
  return {
    kind: 'compact',
    ...settings,
    inputs,
    newer:
      pick.newer &&
      taskInputs(
        pick.newer.filter(({ isDamaged }) => !isDamaged),
        -1,
        isDispensable,
      ),
    bytesMax: pick.bytesMax,
    keyFiles: background.scanIndexSettings(tables.reduce((sum, { meta }) => sum + meta.fileBytes, 0)),
    outputLevel: pick.outputLevel,
    firstNumber: versions.allocate(NUMBERS),
    numbers: NUMBERS,
    // Keyspaces share tables in L0, to keep its table count low.
    keyspaces:
      pick.outputLevel === 0 ? [] : keyspaceTables(versions.manifest.state.keyspaces.values(), settings.tables),
    ...(options.compactionFilter === undefined
      ? {}
      : { filter: { ...options.compactionFilter, keyspaces: keyspaceNames(background) } }),
    // L0 output is split only at partition boundaries.
    tableBytes: pick.outputLevel === 0 ? Number.POSITIVE_INFINITY : options.tableBytes,
    cuts: outputBoundaries(version, pick),
    boundaries: pick.boundaries ?? (pick.level === 0 ? background.boundaries : []),
    splitBytesMin:
      pick.reason === 'split' || pick.boundaries !== undefined ? 0 : SPLIT_SHARE_MIN * options.partitionBytes,
    isUrgent: background.isBehind,
    ...(options.compactionBytesPerSecond === undefined ? {} : { bytesPerSecond: options.compactionBytesPerSecond }),
    // A caller waits for a manual compaction, and writes may wait for the removal of a damaged table.
    ...(background.pace === undefined || (pick.reason === 'manual' && !pick.isPaced) || pick.reason === 'damage'
      ? {}
      : { shares: background.pace.shares }),
    hurry: background.hurry,
    deeper: deeper.map(({ smallestKey, largestKey }) => [smallestKey, largestKey]),
    ...(pick.reason === 'skips' ? { deeperTables: deeper } : {}),
  };
};

const keyspaceNames = ({ versions }: BackgroundContext): Map<number, string> =>
  new Map([...versions.manifest.state.keyspaces.values()].map(({ id, name }) => [id, name]));

const overlapping = (versions: VersionSet, [smallest, largest]: readonly [Uint8Array, Uint8Array]): RangeTombstone[] =>
  [...versions.ranges.values()].filter((range) => overlaps(range, smallest, largest));

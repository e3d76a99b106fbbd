// What flushes and compactions share: the database they work for, and its trouble.
import type { Clock } from 'nori-io';
import { callbackError, type LsmError, toLsmError } from '../base/errors.js';
import type { RangeTombstone } from '../base/range-tombstones.js';
import type { ExpiryHorizon, Task, TaskResult, TaskSettings } from '../base/task.js';
import { isOutOfDescriptors } from '../fs/file-cache.js';
import type { VersionSet } from '../manifest/version-set.js';
import type { LiveRangeTombstones } from '../read/live-range-tombstones.js';
import type { SnapshotList } from '../read/snapshots.js';
import { PaceController } from '../task/pacing.js';
import type { LsmMetrics } from './metrics.js';
import type { ResolvedOptions } from './options.js';
import { Retrier } from './retry.js';

/** Tables are synced in steps of so many bytes: larger ones cost nothing more, but make the log wait longer. */
const SYNC_STEP_BYTES = 8 * 1024 * 1024;
/** The same where background work is paced: many short syncs, with those of the log between them. */
const PACED_SYNC_STEP_BYTES = 512 * 1024;

/** More tables than a merge usually reads at once, which are all of L0 and one of each level. */
const TASK_FILES_MAX = 32;

/** Shared state of background work. */
export class BackgroundContext {
  readonly options: ResolvedOptions;
  readonly clock: Clock;
  readonly versions: VersionSet;
  readonly snapshots: SnapshotList;
  readonly metrics: LsmMetrics;
  readonly ranges: LiveRangeTombstones;
  readonly retrier: Retrier;
  /** Set to 1 when running tasks are to stop. */
  readonly cancel = new Int32Array(new SharedArrayBuffer(4));
  /** Set to 1 while writers wait: budgets do not hold then. */
  readonly hurry = new Int32Array(new SharedArrayBuffer(4));
  /** Shares of the time for flushes and compactions; undefined: all of it. */
  readonly pace: PaceController | undefined;
  /** Why flushes do not get on for now; tries go on. */
  flushError: LsmError | undefined;
  /** Why a compaction does not get on for now; tries go on, and so do compactions that the cause does not touch. */
  compactionError: LsmError | undefined;
  /** True while no compaction gets on: who waits for one waits in vain. */
  isCompactionStuck = false;
  /** What `expiry.durableNowMs` threw, if it did when it was last asked: nothing is dropped as expired then. */
  expiryError: LsmError | undefined;
  /** Called when stalls may have begun or ended, after flushes, compactions and changes of the errors. */
  changed: () => void = () => {};
  constructor(
    options: ResolvedOptions,
    versions: VersionSet,
    snapshots: SnapshotList,
    metrics: LsmMetrics,
    ranges: LiveRangeTombstones,
  ) {
    this.options = options;
    this.clock = options.clock;
    this.versions = versions;
    this.snapshots = snapshots;
    this.metrics = metrics;
    this.ranges = ranges;
    this.retrier = new Retrier(options.clock);
    this.pace = options.paceBackground ? new PaceController() : undefined;
  }

  get isStopping(): boolean {
    return this.retrier.stopped;
  }

  /** Asks running tasks to stop and ends all waiting. */
  stop(): void {
    this.retrier.stop();
    Atomics.store(this.cancel, 0, 1);
    Atomics.notify(this.cancel, 0);
  }

  /** What keeps background work from getting on, if anything. */
  get error(): LsmError | undefined {
    return this.flushError ?? this.compactionError ?? this.expiryError;
  }

  /** The horizon for a task that starts now, as plain data of its own. What the caller's function throws is no reason to stop. */
  horizon(): ExpiryHorizon {
    try {
      const horizon = this.options.expiry.durableNowMs();
      const found = typeof horizon === 'number' ? horizon : horizon.nowMs.slice();
      this.expiryError = undefined;
      return found;
    } catch (thrown) {
      const isFirstFailure = this.expiryError === undefined;
      this.expiryError = callbackError('expiry.durableNowMs', thrown);
      this.metrics.expiryFailures.inc();
      if (isFirstFailure) this.report(this.expiryError);
      return 0;
    }
  }

  /**
   * What every task that writes tables of this level carries, sampled now. Range tombstones must be as durable as what the
   * task writes is going to be.
   */
  taskSettings(level: number, ranges: readonly RangeTombstone[], rangesSeq: number): TaskSettings {
    const { options, snapshots, cancel, versions } = this;
    return {
      dir: options.dir,
      tables: {
        blockBytes: options.blockBytes,
        bloomBitsPerKey: options.bloomBitsPerKey,
        compression: options.compression[level]!,
      },
      hasMappedKeys: versions.manifest.state.mappedKeys,
      snapshots: snapshots.sequences(),
      horizon: this.horizon(),
      ranges,
      rangesSeq,
      cancel,
      syncStepBytes: this.pace === undefined ? SYNC_STEP_BYTES : PACED_SYNC_STEP_BYTES,
      openFilesMax: Math.min(TASK_FILES_MAX, options.openFiles.max),
    };
  }

  /** Runs a task. If it finds no descriptor left, it gets those of the tables here, which no other thread can take. */
  async run(task: Task): Promise<TaskResult> {
    const { executor, openFiles } = this.options;
    try {
      return await executor.run(task);
    } catch (error) {
      const isExhausted = isOutOfDescriptors(error) || isOutOfDescriptors((error as Error | undefined)?.cause);
      if (!isExhausted || !openFiles.evict(1)) throw error;
      return executor.run(task);
    }
  }

  /**
   * Takes range tombstones out of the manifest that have nothing left to hide. Never fails, and tries once: those that stay do no harm,
   * and whoever calls this has done what was asked for.
   */
  async dropObsoleteRanges(): Promise<void> {
    const { versions, ranges, clock } = this;
    if (versions.ranges.size === 0) return;
    const pause = (): Promise<void> => new Promise((resolve) => void clock.nextTurn(() => resolve()));
    const obsolete = await ranges.findObsolete([...versions.ranges.values()], () => versions.current, pause);
    if (obsolete.length === 0 || this.isStopping) return;
    try {
      await versions.install({ removedRanges: obsolete.map(({ seq }) => seq) });
      ranges.remove(obsolete);
    } catch (thrown) {
      this.report(toLsmError(thrown, 'Cannot write the manifest'));
    }
  }

  /** A try of a compaction failed. @param isStuck no other compaction gets on either */
  compactionFailed(error: LsmError, isStuck: boolean): void {
    this.compactionError = error;
    this.isCompactionStuck = isStuck;
    this.metrics.compactionFailures.inc();
    this.report(error);
    this.changed();
  }

  /** A compaction got on. @param left trouble of other tables */
  compactionSucceeded(left: LsmError | undefined): void {
    this.compactionError = left;
    this.isCompactionStuck = false;
    this.changed();
  }

  /** Tells the world about trouble. */
  report(error: LsmError): void {
    const { meter } = this.metrics;
    if (!meter.wantsEvents) return;
    meter.event({ type: 'lsm.background_error', atMs: this.clock.now(), message: error.message });
  }
}

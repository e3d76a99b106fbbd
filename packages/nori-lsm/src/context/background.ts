import type { Clock } from 'nori-io';
import { callbackError, type LsmError, toLsmError } from '../base/errors.js';
import { keyCodecOf, PLAIN_KEYS } from '../base/key-codec.js';
import type { RangeTombstone } from '../base/range-tombstones.js';
import type { ExpiryHorizon, ScanIndexSettings, Task, TaskResult, TaskSettings } from '../base/task.js';
import { taskKeys } from '../fs/encryption.js';
import { isOutOfDescriptors } from '../fs/file-cache.js';
import type { VersionSet } from '../manifest/version-set.js';
import type { LiveRangeTombstones } from '../read/live-range-tombstones.js';
import type { SnapshotList } from '../read/snapshots.js';
import { PaceController } from '../task/pacing.js';
import { DamageTracker } from './damage-tracker.js';
import type { LsmMetrics } from './metrics.js';
import type { ResolvedOptions } from './options.js';
import { Retrier } from './retry.js';
import { Throughput } from './throughput.js';

/** Tables are synced every this many bytes. Larger steps would delay the WAL's syncs for longer. */
const SYNC_STEP_BYTES = 8 * 1024 * 1024;
/** The step with `paceBackground`: many short syncs, which interleave with those of the WAL. */
const PACED_SYNC_STEP_BYTES = 512 * 1024;
/** The paced step while compactions are behind. The short steps take a quarter of a compaction's time. */
const BEHIND_SYNC_STEP_BYTES = 2 * 1024 * 1024;

/** Writes count as ongoing for this long after they were last seen. */
const WRITES_IDLE_MS = 1_000;

/** An awaited task with up to this much input runs on the calling thread. */
export const INLINE_BYTES_MAX = 32 * 1024 * 1024;

/** Open file limit of a task. A merge usually reads fewer at once: one table per sorted run. */
const TASK_FILES_MAX = 32;

/** With smaller entries, a scan index adds more than a tenth to its table. It is then built only if scans want it. */
const SCAN_INDEX_ENTRY_BYTES_MIN = 256;

/**
 * The state that flushes, compactions, ingestion and export share: dependencies, task settings and background errors.
 */
export class BackgroundContext {
  readonly options: ResolvedOptions;
  readonly clock: Clock;
  readonly versions: VersionSet;
  readonly snapshots: SnapshotList;
  readonly metrics: LsmMetrics;
  readonly ranges: LiveRangeTombstones;
  readonly retrier: Retrier;
  readonly damage: DamageTracker;
  /** Set to 1 to cancel running tasks. */
  readonly cancel = new Int32Array(new SharedArrayBuffer(4));
  /** Set to 1 while writes are slowed or stalled, which lifts the compaction rate limit. */
  readonly hurry = new Int32Array(new SharedArrayBuffer(4));
  /** Undefined unless `paceBackground` is set. */
  readonly pace: PaceController | undefined;
  readonly flushSpeed = new Throughput();
  /** Measured in input bytes. */
  readonly compactionSpeed = new Throughput();
  /** The partition boundaries of L0: the keys at which the last large flush was split. They are not stored. */
  boundaries: readonly Uint8Array[] = [];
  /** When writers were last seen to fill the memtable or to be paused. */
  writesSeenMs = Number.NEGATIVE_INFINITY;
  /** Flushes run at normal priority until this time, because one of them delayed writes. */
  flushesUrgentUntilMs = Number.NEGATIVE_INFINITY;
  /** True while `open` or `close` waits for the tasks: see db/catch-up.ts. */
  isAwaited = false;
  /** Why the last flush attempt failed. The flush is being retried. */
  flushError: LsmError | undefined;
  /** Why a compaction failed. It is being retried, and compactions of other tables may continue. */
  compactionError: LsmError | undefined;
  /** True while no compaction can make progress, so that waiting for one is pointless. */
  isCompactionStuck = false;
  /** What the last call of `expiry.durableNowMs` threw. No expired entries are dropped while this is set. */
  expiryError: LsmError | undefined;
  /** Called after flushes, compactions and changes of the errors: whenever a write stall may begin or end. */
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
    this.damage = new DamageTracker(this);
    this.pace = options.paceBackground ? new PaceController() : undefined;
  }

  get isStopping(): boolean {
    return this.retrier.stopped;
  }

  /** True while compactions are falling behind ongoing writes. The backlog of a finished load must not slow reads. */
  get isBehind(): boolean {
    const { versions, options, clock } = this;
    const runs = versions.current.l0Runs.length;
    return (
      runs >= options.l0Stop || (runs > options.l0Trigger && clock.monotonic() - this.writesSeenMs < WRITES_IDLE_MS)
    );
  }

  /** The option as a stored key. */
  get splitKey(): Uint8Array | undefined {
    const { splitKey } = this.options;
    return splitKey && keyCodecOf(this.versions.manifest.state.mappedKeys ? 0 : PLAIN_KEYS.id).toStored(splitKey);
  }

  /** Cancels running tasks and pending retries. */
  stop(): void {
    this.retrier.stop();
    Atomics.store(this.cancel, 0, 1);
    Atomics.notify(this.cancel, 0);
  }

  /** The current background error, if any. */
  get error(): LsmError | undefined {
    return this.flushError ?? this.compactionError ?? this.expiryError;
  }

  /** Returns a copy of the expiry horizon for a task that starts now. If the callback throws, nothing expires. */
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
   * Samples the settings for a task that writes tables for `level`. `ranges` must be at least as durable as the task's
   * output will be.
   */
  taskSettings(level: number, ranges: readonly RangeTombstone[], rangesSeq: number): TaskSettings {
    const { options, snapshots, cancel, versions } = this;
    const { mappedKeys } = versions.manifest.state;
    const pacedStepBytes = this.isBehind ? BEHIND_SYNC_STEP_BYTES : PACED_SYNC_STEP_BYTES;
    return {
      dir: options.dir,
      tables: {
        blockBytes: options.blockBytes,
        bloomBitsPerKey: options.bloomBitsPerKey,
        compression: options.compression[level]!,
      },
      hasMappedKeys: mappedKeys,
      splitKey: this.splitKey,
      snapshots: snapshots.sequences(),
      horizon: this.horizon(),
      ranges,
      rangesSeq,
      cancel,
      syncStepBytes: this.pace === undefined ? SYNC_STEP_BYTES : pacedStepBytes,
      openFilesMax: Math.min(TASK_FILES_MAX, options.openFiles.max),
    };
  }

  /** Which outputs of a flush or compaction of `inputBytes` get a scan index. */
  scanIndexSettings(inputBytes: number): ScanIndexSettings | undefined {
    const { keyFiles } = this.options;
    if (keyFiles === 'never') return undefined;
    return {
      entryBytesMin: keyFiles === 'always' ? 0 : SCAN_INDEX_ENTRY_BYTES_MIN,
      afterSplitKey: keyFiles === 'always',
      freeBytesMin: this.scanIndexHeadroom(inputBytes),
    };
  }

  /**
   * The free space below which scan indexes for `tableBytes` of tables could take what those or the next flush need.
   */
  scanIndexHeadroom(tableBytes: number): number {
    return 2 * (tableBytes + this.options.memtableBytes);
  }

  /**
   * Runs a task. If it runs out of file descriptors, closes cached table files, which a worker cannot do, and retries
   * once.
   */
  async run(given: Task, inputBytes = Number.POSITIVE_INFINITY): Promise<TaskResult> {
    const { options, isAwaited } = this;
    const { openFiles, fs } = options;
    // A compaction filter may count on having a thread to itself.
    const isSmall = inputBytes <= INLINE_BYTES_MAX && !('filter' in given);
    const executor = isAwaited && isSmall ? options.smallTaskExecutor : options.executor;
    const task = { ...given, ...taskKeys(fs), ...(isAwaited && { isUrgent: true }) };
    let result: TaskResult;
    try {
      result = await executor.run(task);
    } catch (error) {
      const isExhausted = isOutOfDescriptors(error) || isOutOfDescriptors((error as Error | undefined)?.cause);
      if (!isExhausted || !openFiles.evict(1)) throw error;
      result = await executor.run(task);
    }
    this.versions.keyFiles.add(result.keyFiles ?? []);
    return result;
  }

  /**
   * Removes range tombstones from the manifest that no longer cover any entry. Makes one attempt and never rejects:
   * leftover tombstones are harmless, and the caller's own work has succeeded.
   */
  async dropObsoleteRanges(): Promise<void> {
    const { versions, ranges, clock } = this;
    if (versions.ranges.size === 0) return;
    const pause = (): Promise<void> => new Promise((resolve) => void clock.nextTurn(() => resolve()));
    // A tombstone after the last flush may still cover entries of the memtables.
    const flushed = [...versions.ranges.values()].filter(({ seq }) => seq <= versions.flushedSeq);
    const obsolete = await ranges.findObsolete(flushed, () => versions.current, pause);
    if (obsolete.length === 0 || this.isStopping) return;
    try {
      await versions.install({ removedRanges: obsolete.map(({ seq }) => seq) });
      ranges.remove(obsolete);
    } catch (thrown) {
      this.report(toLsmError(thrown, 'Cannot write the manifest'));
    }
  }

  /**
   * Records a failed compaction attempt.
   * @param options.isStuck no other compaction can make progress either
   */
  compactionFailed(error: LsmError, { isStuck }: { readonly isStuck: boolean }): void {
    this.compactionError = error;
    this.isCompactionStuck = isStuck;
    this.metrics.compactionFailures.inc();
    this.report(error);
    this.changed();
  }

  /**
   * Records a successful compaction.
   * @param left the error of other tables that are still backing off
   */
  compactionSucceeded(left: LsmError | undefined): void {
    this.compactionError = left;
    this.isCompactionStuck = false;
    this.changed();
  }

  /** Emits `lsm.background_error`. */
  report(error: LsmError): void {
    const { meter } = this.metrics;
    if (!meter.wantsEvents) return;
    meter.event({ type: 'lsm.background_error', atMs: this.clock.now(), message: error.diagnosis });
  }
}

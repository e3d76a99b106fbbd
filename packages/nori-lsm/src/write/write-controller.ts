import { closedError, LsmError, withContext } from '../base/errors.js';
import type { LsmStats } from '../base/stats.js';
import type { BackgroundContext } from '../context/background.js';
import { delayMsPerByte, WriteThrottle } from './write-throttle.js';

/** How many times the write rate and the background pace are updated while a memtable fills. */
const UPDATES_PER_MEMTABLE = 32;
/** A typical number of bytes compacted per byte written. */
const COMPACTED_PER_BYTE = 4;
/** If sealing the active memtable would stall writes, they are slowed once it is this full. */
const FILLED_SLOWDOWN = 0.6;
/** After a late flush, the following ones are urgent for this long. */
const URGENT_MS = 30_000;

/** Only these stalls are counted. Every ingestion stalls writes, which says nothing about the write rate. */
const isBacklog = (reason: LsmStats['stalled']): boolean => reason === 'memtables' || reason === 'l0';

/** What the controller needs to know of the flusher. */
interface FlushBacklog {
  readonly sealed: readonly unknown[];
  /** A caller is waiting for a flush. */
  readonly isAwaited: boolean;
}

interface Waiter {
  readonly resolve: () => void;
  readonly reject: (error: LsmError) => void;
}

/**
 * Backpressure. A memtable takes writes faster than flushes and compactions can pass them on. Without a limit, memory
 * and the number of L0 runs would grow, and reads would get ever slower. With only a hard limit, a bulk load would
 * alternate between full speed and long stalls. So the controller takes these steps as the background work falls
 * behind:
 *
 * 1. It raises their duty cycles to 100%, if they are paced. New tasks run at normal thread priority.
 * 2. It slows writes with short pauses (`WriteThrottle`). The delay per byte grows with the backlog, in proportion to
 *    the measured cost of the background work. This starts at `l0Slowdown` runs in L0. Debt in deeper levels also shows
 *    there, because those levels compete with L0 for the compactor. With `paceBackground`, a late flush counts too.
 * 3. It stalls writes while too many memtables are sealed or L0 has `l0Stop` runs. An ingestion also stalls them.
 *
 * Writers see a pause as a stall of a few milliseconds. They resume in the order in which they began to wait, or are
 * rejected if the flush or compaction that would end a stall is failing. Under sustained overload they settle at the
 * rate that compaction sustains, and L0 holds many runs, which slows scans.
 */
export class WriteController {
  readonly #background: BackgroundContext;
  readonly #flushes: FlushBacklog;
  readonly #filled: () => number;
  readonly #throttle: WriteThrottle;
  #reason: LsmStats['stalled'];
  #isHeld = false;
  #mayPause = true;
  #sinceMs = 0;
  #waiters: Waiter[] = [];
  /** The fill ratio of the active memtable at which to update the rates. */
  #updateAt = 0;

  /** @param filled returns the fill ratio of the active memtable */
  constructor(background: BackgroundContext, flushes: FlushBacklog, filled: () => number) {
    this.#background = background;
    this.#flushes = flushes;
    this.#filled = filled;
    this.#throttle = new WriteThrottle(background.clock, (pausedMs) => this.#resumed(pausedMs));
  }

  /** True during a stall or a pause. */
  get isStalled(): boolean {
    return this.#reason !== undefined || this.#throttle.isPaused;
  }

  /** The cause of the current stall, if any. */
  get reason(): LsmStats['stalled'] {
    return this.#reason;
  }

  /** True during an ingestion. Even `apply`, which ignores other stalls, is then rejected. */
  get isHeld(): boolean {
    return this.#isHeld;
  }

  /** Starts or ends the stall for an ingestion. */
  setHeld(isHeld: boolean): void {
    this.#isHeld = isHeld;
    this.update();
  }

  /** Accounts for a write, after which the active memtable has the fill ratio `filled`. */
  applied(bytes: number, filled: number): void {
    if (filled >= this.#updateAt) {
      this.#background.writesSeenMs = this.#background.clock.monotonic();
      this.#updateAt = filled + 1 / UPDATES_PER_MEMTABLE;
      this.#updateRates();
    }
    this.#throttle.charge(bytes);
  }

  /** Ends the current pause and starts no more. Stalls remain. */
  stopPausing(): void {
    this.#mayPause = false;
    this.#throttle.setDelay(0);
  }

  /** Rejects all waiters and ends the pauses. */
  stop(): void {
    this.#fail(closedError());
    this.stopPausing();
  }

  /** Reevaluates the stall. Call it after any change to its inputs. */
  update(): void {
    const before = this.#reason;
    this.#reason = this.#find();
    // The active memtable may be a new one.
    this.#updateAt = Math.min(this.#updateAt, this.#filled() + 1 / UPDATES_PER_MEMTABLE);
    this.#updateRates();
    if (before === undefined && this.#reason !== undefined) this.#begin(this.#reason);
    if (!isBacklog(before) && isBacklog(this.#reason)) this.#count();
    if (before !== undefined && this.#reason === undefined) this.#end();
    const error = this.blockingError();
    if (error !== undefined) this.#fail(error);
  }

  /** Resolves when the stall ends. Rejects if background errors prevent that. */
  wait(): Promise<void> {
    const error = this.blockingError();
    if (error !== undefined) return Promise.reject(error);
    if (!this.isStalled) return Promise.resolve();
    return new Promise((resolve, reject) => this.#waiters.push({ resolve, reject }));
  }

  /** The error that prevents the current stall from ending, if any. */
  blockingError(): LsmError | undefined {
    const { flushError, compactionError, isCompactionStuck } = this.#background;
    if (this.#reason === undefined || this.#reason === 'ingest') return undefined;
    // Only the error behind the stall's cause counts. During an L0 stall, a failing flush still leaves room in memory.
    const error = this.#reason === 'memtables' ? flushError : isCompactionStuck ? compactionError : undefined;
    if (error === undefined) return undefined;
    if (error.code === 'LSM_NO_SPACE') return error;
    const { file, offset } = error;
    const what = this.#reason === 'memtables' ? 'Flushing' : 'Compaction';
    return new LsmError('LSM_BACKGROUND_ERROR', withContext(`${what} is failing, so writes are rejected`, error), {
      file,
      offset,
      cause: error,
    });
  }

  /** Rejects all waiters. */
  #fail(error: LsmError): void {
    const waiters = this.#waiters;
    this.#waiters = [];
    for (const { reject } of waiters) reject(error);
  }

  #find(): LsmStats['stalled'] {
    if (this.#isHeld) return 'ingest';
    const { options, versions } = this.#background;
    if (options.readOnly) return undefined;
    if (this.#flushes.sealed.length >= options.memtablesMax - 1) return 'memtables';
    if (options.autoCompact && versions.current.l0Runs.length >= options.l0Stop) return 'l0';
    return undefined;
  }

  /** Sets the write rate and the duty cycles of background tasks. */
  #updateRates(): void {
    const background = this.#background;
    const { options, versions, pace, flushSpeed, compactionSpeed } = background;
    const { l0Trigger, l0Slowdown, l0Stop } = options;
    const filled = Math.min(1, this.#filled());
    const sealed = this.#flushes.sealed.length;
    const l0Runs = versions.current.l0Runs.length;
    // Memtables count as future runs, so that the pressure does not jump at a flush.
    const isCompacting = options.autoCompact && l0Runs >= l0Trigger && l0Stop > l0Slowdown;
    const l0Pressure = isCompacting ? (l0Runs + sealed + filled - l0Slowdown) / (l0Stop - l0Slowdown) : 0;
    // This trades some throughput for latency: the flush thread is idle until the slowed memtable is full.
    const isFlushLate = pace !== undefined && sealed > 0 && sealed >= options.memtablesMax - 2;
    const flushPressure = isFlushLate ? (filled - FILLED_SLOWDOWN) / (1 - FILLED_SLOWDOWN) : 0;
    const delay = Math.max(
      delayMsPerByte(l0Pressure, COMPACTED_PER_BYTE * compactionSpeed.msPerByte),
      delayMsPerByte(flushPressure, flushSpeed.msPerByte),
    );
    // After a background error, callers could mistake a pause for a stall that will not end.
    this.#throttle.setDelay(this.#mayPause && background.error === undefined ? delay : 0);
    Atomics.store(background.hurry, 0, this.#reason !== undefined || l0Pressure > 0 ? 1 : 0);
    if (flushPressure > 0 || this.#reason === 'memtables') {
      background.flushesUrgentUntilMs = background.clock.monotonic() + URGENT_MS;
    }
    const isAwaited = this.#flushes.isAwaited || flushPressure > 0;
    // The backlog of a finished load delays no write, so its compactions leave the CPU and the disk to reads.
    pace?.set({ filled, sealed, l0Runs: background.isBehind ? l0Runs : 0, l0Trigger, l0Slowdown, isAwaited });
  }

  #resumed(pausedMs: number): void {
    this.#background.metrics.counts.delayedMs += pausedMs;
    this.#background.metrics.delaySeconds.inc(pausedMs / 1000);
    this.#background.writesSeenMs = this.#background.clock.monotonic();
    this.#resolveWaiters();
  }

  #begin(reason: 'memtables' | 'l0' | 'ingest'): void {
    const { metrics, clock } = this.#background;
    this.#sinceMs = clock.monotonic();
    if (metrics.meter.wantsEvents) metrics.meter.event({ type: 'lsm.stalled', atMs: clock.now(), reason });
  }

  #count(): void {
    const { metrics } = this.#background;
    metrics.counts.stalls++;
    metrics.stalls.inc();
  }

  #end(): void {
    const { metrics, clock } = this.#background;
    const durationMs = clock.monotonic() - this.#sinceMs;
    metrics.counts.stalledMs += durationMs;
    metrics.stallSeconds.observe(durationMs / 1000);
    if (metrics.meter.wantsEvents) metrics.meter.event({ type: 'lsm.stall_ended', atMs: clock.now(), durationMs });
    this.#resolveWaiters();
  }

  #resolveWaiters(): void {
    if (this.isStalled) return;
    const waiters = this.#waiters;
    this.#waiters = [];
    for (const { resolve } of waiters) resolve();
  }
}

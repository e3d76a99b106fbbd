import { LsmError } from '../base/errors.js';
import type { LsmStats } from '../base/types.js';
import type { BackgroundContext } from '../context/background.js';

interface Waiter {
  readonly resolve: () => void;
  readonly reject: (error: LsmError) => void;
}

/**
 * Backpressure. Stalls writes while too many memtables are sealed, L0 has too many tables, or an ingestion runs.
 * Waiting writers resume when the stall ends, or are rejected if the flush or compaction that would end it is failing.
 */
export class WriteController {
  readonly #background: BackgroundContext;
  readonly #sealedCount: () => number;
  #reason: LsmStats['stalled'];
  #isHeld = false;
  #sinceMs = 0;
  #waiters: Waiter[] = [];

  constructor(background: BackgroundContext, sealedCount: () => number) {
    this.#background = background;
    this.#sealedCount = sealedCount;
  }

  get isStalled(): boolean {
    return this.#reason !== undefined;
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
  hold(isHeld: boolean): void {
    this.#isHeld = isHeld;
    this.update();
  }

  /** Reevaluates the stall. Call it after any change to its inputs. */
  update(): void {
    const before = this.#reason;
    this.#reason = this.#find();
    Atomics.store(this.#background.hurry, 0, this.#reason === undefined ? 0 : 1);
    if (before === undefined && this.#reason !== undefined) this.#begin(this.#reason);
    if (before !== undefined && this.#reason === undefined) this.#end();
    const error = this.#blockingError();
    if (error !== undefined) this.fail(error);
  }

  /** Resolves when the stall ends. Rejects if background errors prevent that. */
  wait(): Promise<void> {
    const error = this.#blockingError();
    if (error !== undefined) return Promise.reject(error);
    if (this.#reason === undefined) return Promise.resolve();
    return new Promise((resolve, reject) => this.#waiters.push({ resolve, reject }));
  }

  /** The error that prevents the current stall from ending, if any. */
  #blockingError(): LsmError | undefined {
    const { flushError, compactionError, isCompactionStuck } = this.#background;
    if (this.#reason === undefined || this.#reason === 'ingest') return undefined;
    // Only the error behind the stall's cause counts. During an L0 stall, a failing flush still leaves room in memory.
    const error = this.#reason === 'memtables' ? flushError : isCompactionStuck ? compactionError : undefined;
    if (error === undefined) return undefined;
    if (error.code === 'LSM_NO_SPACE') return error;
    const { file, offset } = error;
    const what = this.#reason === 'memtables' ? 'Flushing' : 'Compaction';
    return new LsmError('LSM_BACKGROUND_ERROR', `${what} is failing, so writes are rejected: ${error.message}`, {
      file,
      offset,
      cause: error,
    });
  }

  /** Rejects all waiters. */
  fail(error: LsmError): void {
    const waiters = this.#waiters;
    this.#waiters = [];
    for (const { reject } of waiters) reject(error);
  }

  #find(): LsmStats['stalled'] {
    if (this.#isHeld) return 'ingest';
    const { options, versions } = this.#background;
    if (options.readOnly) return undefined;
    if (this.#sealedCount() >= options.memtablesMax - 1) return 'memtables';
    if (options.autoCompact && versions.current.tablesIn(0).length >= options.l0Stop) return 'l0';
    return undefined;
  }

  #begin(reason: 'memtables' | 'l0' | 'ingest'): void {
    const { metrics, clock } = this.#background;
    this.#sinceMs = clock.monotonic();
    metrics.counts.stalls++;
    metrics.stalls.inc();
    if (metrics.meter.wantsEvents) metrics.meter.event({ type: 'lsm.stalled', atMs: clock.now(), reason });
  }

  #end(): void {
    const { metrics, clock } = this.#background;
    const durationMs = clock.monotonic() - this.#sinceMs;
    metrics.counts.stalledMs += durationMs;
    metrics.stallSeconds.observe(durationMs / 1000);
    if (metrics.meter.wantsEvents) metrics.meter.event({ type: 'lsm.stall_ended', atMs: clock.now(), durationMs });
    const waiters = this.#waiters;
    this.#waiters = [];
    for (const { resolve } of waiters) resolve();
  }
}

import type { Clock } from 'nori-io';
import type { Counter, Gauge, Meter } from 'nori-observe';
import type { ScrubStatus } from '../../ports/integrity.js';
import type { Logger } from '../../ports/logger.js';
import type { StorageIntegrity } from '../../ports/storage-integrity.js';
import { sleep } from '../time/waiting.js';

const BYTES_PER_SECOND_DEFAULT = 4 * 1024 * 1024;
const INTERVAL_MS_DEFAULT = 86_400_000;
/** The delay before the first pass, and the shortest one between two passes. */
const REST_MS = 1_000;
/** A failed pass is repeated after this long, unless the interval is shorter. */
const RETRY_AFTER_MS = 60_000;
/** Shorter pauses are added up, because a timer cannot measure them. */
const PAUSE_MS_MIN = 10;

export interface ScrubberDependencies {
  readonly integrity: StorageIntegrity;
  readonly clock: Clock;
  /** The time for the status and the metrics. */
  readonly nowMs: () => number;
  /** Source of randomness in [0, 1). */
  readonly random: () => number;
  readonly meter: Meter;
  readonly logger: Logger;
  /** 0 disables the scrub. Default: 4 MiB. */
  readonly bytesPerSecond?: number | undefined;
  /** From the start of one pass to the start of the next. Default: a day. */
  readonly intervalMs?: number | undefined;
}

/**
 * Verifies the checksums of all tables in the background, so that corruption in keys that nobody reads is repaired
 * while the other replicas are still intact. The storage records what a pass finds, and repair acts on it.
 *
 * The first pass begins a second after the start. Progress is not stored. Instead each pass starts at a random table,
 * so a node that restarts before it completes a pass still reaches every table eventually.
 */
export class Scrubber {
  readonly #deps: ScrubberDependencies;
  readonly #bytesPerSecond: number;
  readonly #closer = new AbortController();
  readonly #running: Promise<void> | undefined;
  readonly #bytes: Counter;
  readonly #passes: Record<'completed' | 'failed', Counter>;
  readonly #lastCompleted: Gauge;
  #progress: number | undefined;
  #lastCompletedAtMs: number | undefined;
  /** Pause that the reads so far require, and that has not been taken. */
  #owedMs = 0;

  constructor(deps: ScrubberDependencies) {
    const { meter, bytesPerSecond = BYTES_PER_SECOND_DEFAULT } = deps;
    this.#deps = deps;
    this.#bytesPerSecond = bytesPerSecond;
    this.#bytes = meter.counter('norikv_scrub_bytes_total', {}, { help: 'Bytes of SSTables that the scrub has read.' });
    const passes = (result: string): Counter =>
      meter.counter('norikv_scrub_passes_total', { result }, { help: 'Scrub passes: completed or failed.' });
    this.#passes = { completed: passes('completed'), failed: passes('failed') };
    this.#lastCompleted = meter.gauge(
      'norikv_scrub_last_completed_timestamp_seconds',
      {},
      { help: 'Unix time at which the last scrub pass completed; 0 if none has since the start.' },
    );
    this.#running = bytesPerSecond > 0 ? this.#run() : undefined;
  }

  status(): ScrubStatus {
    const isEnabled = this.#running !== undefined;
    return { isEnabled, progress: this.#progress, lastCompletedAtMs: this.#lastCompletedAtMs };
  }

  /** Resolves once no read is in flight. */
  async close(): Promise<void> {
    this.#closer.abort();
    await this.#running;
  }

  async #run(): Promise<void> {
    const { clock, logger, intervalMs = INTERVAL_MS_DEFAULT } = this.#deps;
    const { signal } = this.#closer;
    for (let dueMs = 0; !signal.aborted;) {
      try {
        await sleep(clock, Math.max(REST_MS, dueMs), signal);
        const startedMs = clock.monotonic();
        await this.#pass();
        dueMs = startedMs + intervalMs - clock.monotonic();
      } catch (error) {
        if (signal.aborted) return;
        this.#passes.failed.inc();
        dueMs = Math.min(RETRY_AFTER_MS, intervalMs);
        logger.warn({ err: error }, `The scrub failed and restarts in ${Math.ceil(dueMs / 1000)} s.`);
      }
    }
  }

  async #pass(): Promise<void> {
    const { integrity, random, nowMs } = this.#deps;
    this.#progress = 0;
    try {
      await integrity.scrub((bytes, progress) => this.#pace(bytes, progress), this.#closer.signal, random());
    } finally {
      this.#progress = undefined;
    }
    this.#lastCompletedAtMs = nowMs();
    this.#lastCompleted.set(this.#lastCompletedAtMs / 1000);
    this.#passes.completed.inc();
  }

  async #pace(bytes: number, progress: number): Promise<void> {
    this.#bytes.inc(bytes);
    this.#progress = progress;
    this.#owedMs += (1000 * bytes) / this.#bytesPerSecond;
    if (this.#owedMs < PAUSE_MS_MIN) return;
    const pauseMs = this.#owedMs;
    this.#owedMs = 0;
    await sleep(this.#deps.clock, pauseMs, this.#closer.signal);
  }
}

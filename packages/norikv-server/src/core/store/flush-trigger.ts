import type { Clock, TimerHandle } from 'nori-io';
import type { ReplicatedLog } from '../../ports/replicated-log.js';
import type { Storage } from '../../ports/storage.js';
import type { DurabilityTracker } from './durability-tracker.js';

/**
 * When this much of the log is not in tables yet, the store flushes however small the memtable is. A single group may
 * also keep this much from being truncated. Log that is retained for other nodes or backups does not count.
 */
export const LOG_BYTES_MAX = 1024 * 1024 * 1024;
/** Replaying so many single writes takes almost a second. Batched writes usually fill a memtable sooner. */
export const UNFLUSHED_ENTRIES_MAX = 100_000;
/** Flushes this far apart cost little throughput, so a share of those entries is enough for one. */
const RARE_FLUSHES = { afterMs: 20_000, share: 0.4 };
/** Limits the replay of a quiet node, whose deletes and conditional writes may each have to read from a cold disk. */
export const UNFLUSHED_AGE_MS_MAX = 3_600_000;
/** The share of the free space that the unflushed log may take. */
const FREE_SHARE_MAX = 1 / 4;
const INTERVAL_MS = 1_000;

export interface FlushTriggerDependencies {
  readonly log: Pick<ReplicatedLog, 'stats'>;
  readonly storage: Pick<Storage, 'flush' | 'freeBytes' | 'stats'>;
  readonly durability: Pick<DurabilityTracker, 'durableSeal' | 'unflushedEntries'>;
  readonly clock: Clock;
}

/**
 * Limits what a restart has to replay. The storage flushes by the bytes in its memtable, but a replay's cost follows
 * the number of entries, including those that overwrite a key or write nothing. So once a second this class flushes if
 * the applied entries that are not in tables are too many, too old or too large. It also flushes before
 * overwrites, which fill no memtable, fill a small disk with log.
 *
 * It also runs during a replay, which therefore keeps its progress if it is interrupted. A flush proposes no entry, so
 * an idle node flushes at most once.
 */
export class FlushTrigger {
  readonly #deps: FlushTriggerDependencies;
  #seal = 0;
  /** When the store was last found to have no unflushed entries, or to have completed a flush. */
  #flushedMs = 0;
  #timer: TimerHandle | undefined;
  #isStopped = false;

  constructor(deps: FlushTriggerDependencies) {
    this.#deps = deps;
  }

  start(): void {
    this.#flushedMs = this.#deps.clock.monotonic();
    this.#schedule();
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  readonly #schedule = (): void => {
    if (!this.#isStopped) this.#timer = this.#deps.clock.setTimer(INTERVAL_MS, this.#run, { unref: true });
  };

  readonly #run = (): void => {
    const bytes = this.#releasableBytes();
    const flushIfTight = (freeBytes: number): void => {
      if (bytes > FREE_SHARE_MAX * freeBytes) this.#flush();
      else this.#schedule();
    };
    if (this.#isDue()) this.#flush();
    else if (bytes === 0) this.#schedule();
    else this.#deps.storage.freeBytes().then(flushIfTight, this.#schedule);
  };

  #flush(): void {
    const { storage } = this.#deps;
    // A running flush will shorten the log, and a second one behind it would stall writes.
    if (!this.#isStopped && storage.stats().memtables === 1) storage.flush().then(this.#schedule, this.#schedule);
    else this.#schedule();
  }

  /** The log that a flush would release, if that is over a segment and much more than the flush writes. Otherwise 0. */
  #releasableBytes(): number {
    const { log, storage, durability } = this.#deps;
    if (durability.unflushedEntries === 0) return 0;
    const { bytes, neededBytes, segments } = log.stats();
    return neededBytes > bytes / segments && neededBytes > 2 * storage.stats().memtableBytes ? neededBytes : 0;
  }

  #isDue(): boolean {
    const { log, durability, clock } = this.#deps;
    const { unflushedEntries, durableSeal } = durability;
    const nowMs = clock.monotonic();
    if (unflushedEntries === 0 || durableSeal !== this.#seal) this.#flushedMs = nowMs;
    this.#seal = durableSeal;
    const ageMs = nowMs - this.#flushedMs;
    const share = ageMs < RARE_FLUSHES.afterMs ? 1 : RARE_FLUSHES.share;
    if (unflushedEntries >= UNFLUSHED_ENTRIES_MAX * share) return true;
    if (ageMs >= UNFLUSHED_AGE_MS_MAX) return true;
    return log.stats().neededBytes > LOG_BYTES_MAX;
  }
}

import type { Clock, TimerHandle } from 'nori-io';

const SWEEP_MS = 5_000;
/** V8 starts an incremental collection when the memory of buffers has grown by 64 MiB. */
const COLLECTION_BYTES = 65 * 1024 * 1024;
/** Less is left to the next ordinary collection. */
const COLLECTED_BYTES_MIN = 8 * 1024 * 1024;
/** A stopped thread needs a moment to let go of the arenas that it has flushed. */
const COLLECTION_DELAY_MS = 1_000;

/** What the sweeper needs of a database. */
export interface Sweepable {
  readonly idleMs: number;
  /** A number that changes with every write and every read of a table. */
  activity(): number;
  /** Drops what an idle database does not need, and returns its size in bytes. */
  release(): Promise<number>;
  stopIdleThreads(): void;
}

interface Watch {
  activity: number;
  sinceMs: number;
  isReleased: boolean;
}

/**
 * Gives back the memory of idle databases. A database keeps its memtable, caches and threads for the next burst, which
 * in an application with many databases may never come.
 *
 * 1. Every few seconds, compare the counters of each database with the last ones. Reads and writes pay nothing for it.
 * 2. Release the databases that have been idle for long enough, one at a time and once per idle period.
 * 3. Stop the threads, which the flushes of step 2 share.
 * 4. Prompt a garbage collection, because an idle process never starts one.
 *
 * All databases on a clock share one timer, which does not keep the process alive.
 */
export class IdleSweeper {
  static readonly #byClock = new WeakMap<Clock, IdleSweeper>();
  readonly #clock: Clock;
  readonly #watches = new Map<Sweepable, Watch>();
  #timer: TimerHandle | undefined;
  #isSweeping = false;

  private constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Watches a database until the returned function is called. */
  static watch(clock: Clock, database: Sweepable): () => void {
    const sweeper = IdleSweeper.#byClock.get(clock) ?? new IdleSweeper(clock);
    IdleSweeper.#byClock.set(clock, sweeper);
    sweeper.#watches.set(database, { activity: database.activity(), sinceMs: clock.monotonic(), isReleased: false });
    sweeper.#schedule();
    return () => {
      sweeper.#watches.delete(database);
      sweeper.#schedule();
    };
  }

  #schedule(): void {
    if (this.#watches.size > 0 && !this.#isSweeping) {
      this.#timer ??= this.#clock.setTimer(SWEEP_MS, () => void this.#sweep(), { unref: true });
      return;
    }
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  async #sweep(): Promise<void> {
    this.#timer = undefined;
    this.#isSweeping = true;
    const released: Sweepable[] = [];
    let bytes = 0;
    for (const [database, watch] of this.#watches) {
      if (!this.#isDue(database, watch)) continue;
      watch.isReleased = true;
      // The flusher reports and retries its own failures.
      const freed = await database.release().catch(() => 0);
      if (freed > 0) released.push(database);
      bytes += freed;
    }
    for (const database of released) database.stopIdleThreads();
    if (bytes >= COLLECTED_BYTES_MIN) this.#clock.setTimer(COLLECTION_DELAY_MS, promptCollection, { unref: true });
    this.#isSweeping = false;
    this.#schedule();
  }

  #isDue(database: Sweepable, watch: Watch): boolean {
    const activity = database.activity();
    const nowMs = this.#clock.monotonic();
    if (activity === watch.activity) return !watch.isReleased && nowMs - watch.sinceMs >= database.idleMs;
    Object.assign(watch, { activity, sinceMs: nowMs, isReleased: false });
    return false;
  }
}

/** The buffer is never touched, so it takes no physical memory. Unlike `gc()`, this needs no flag and no long pause. */
const promptCollection = (): void => {
  try {
    new ArrayBuffer(COLLECTION_BYTES);
  } catch {
    // V8 has collected before it gave up.
  }
};

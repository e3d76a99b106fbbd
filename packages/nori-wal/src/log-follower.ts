import type { Clock } from 'nori-io';
import { type ReadSource, readRecords, type WalRecord } from './log-reader.js';
import type { LogWriter } from './log-writer.js';
import type { ReaderLimit } from './segment-store.js';
import { truncated, WalError } from './wal-error.js';

/** Any delay would do, because the sync wakes the follower. */
const KEEP_ALIVE_MS = 60_000;

/** Options of `Wal.follow`. */
export interface FollowOptions {
  /** Ends the iteration, which then throws the signal's reason. */
  readonly signal?: AbortSignal | undefined;
}

export interface FollowedLog extends ReadSource {
  readonly writer: LogWriter;
  readonly clock: Clock;
  isClosed(): boolean;
}

/**
 * Reads a log from a position, and waits at its end.
 *
 * A consumer acts on a record and stores the position after it. If a power failure could still remove that record,
 * another would take its position and never be consumed. If truncation were passed over, the consumer would miss
 * records, or keep the effects of dropped ones. So the follower repeats these steps:
 *
 * 1. Check that the log still continues from the last record delivered.
 * 2. Read up to the durable end. A tail truncation ahead of the follower only restarts this read.
 * 3. Wait until the writer reports progress.
 *
 * A follower holds back neither appends nor truncation, and buffers one chunk.
 */
export class LogFollower {
  readonly #log: FollowedLog;
  readonly #signal: AbortSignal | undefined;
  readonly #cut: ReaderLimit = { limit: Number.POSITIVE_INFINITY };
  /** The position after the last record delivered. */
  #delivered: number;
  /** Where reading continues. No record lies between `#delivered` and this. */
  #at: number;
  #isCancelled = false;
  #wake: (() => void) | undefined;

  constructor(log: FollowedLog, position: number, signal: AbortSignal | undefined) {
    this.#log = log;
    this.#signal = signal;
    this.#delivered = position;
    this.#at = position;
  }

  /** @param check runs when iteration starts */
  iterate(check: () => void): AsyncGenerator<WalRecord, void, undefined> {
    const records = this.#records(check);
    const { return: finish, throw: fail } = records;
    // A generator queues these calls behind a waiting `next`, so a stream could not be destroyed while the log is idle.
    records.return = (value) => {
      this.#cancel();
      return finish.call(records, value);
    };
    records.throw = (error) => {
      this.#cancel();
      return fail.call(records, error);
    };
    return records;
  }

  #cancel(): void {
    this.#isCancelled = true;
    this.#wake?.();
  }

  async *#records(check: () => void): AsyncGenerator<WalRecord, void, undefined> {
    check();
    const { store, writer } = this.#log;
    const at = this.#at;
    // A tail truncation leaves unused positions between two segments. The start of the log is always valid.
    if (store.segments.slice(1).some(({ previousEnd, base }) => previousEnd < at && at <= base)) throw truncated(at);
    store.readers.add(this.#cut);
    try {
      while (this.#isRunning()) {
        this.#checkContinuity();
        const end = Math.min(store.synced, writer.visibleEnd);
        if (this.#at < end) yield* this.#readTo(end);
        else await this.#progress();
      }
    } finally {
      store.readers.delete(this.#cut);
    }
  }

  #isRunning(): boolean {
    this.#signal?.throwIfAborted();
    return !this.#isCancelled && !this.#log.isClosed();
  }

  #checkContinuity(): void {
    if (this.#cut.limit < this.#delivered) throw truncated(this.#delivered);
    this.#at = Math.min(this.#at, this.#cut.limit);
    this.#cut.limit = Number.POSITIVE_INFINITY;
    const [first] = this.#log.store.segments;
    if (first && this.#at < first.base && this.#at !== first.previousEnd) throw truncated(this.#delivered);
  }

  async *#readTo(end: number): AsyncGenerator<WalRecord, void, undefined> {
    const isInterrupted = (): boolean => !this.#isRunning() || this.#cut.limit !== Number.POSITIVE_INFINITY;
    const records = readRecords(this.#log, this.#at, end);
    try {
      for (;;) {
        const step = await records.next().catch((error) => (isInterrupted() ? undefined : Promise.reject(error)));
        if (step === undefined || isInterrupted()) return;
        if (step.done) break;
        const { position, next, data } = step.value;
        this.#at = this.#delivered = next;
        yield { position, next, data: new Uint8Array(data) };
      }
      this.#at = end;
    } finally {
      await records.return();
    }
  }

  async #progress(): Promise<void> {
    const { writer, store, clock } = this.#log;
    const cause = writer.failure;
    if (cause) throw new WalError('WAL_POISONED', `${cause.message}. Close the log and reopen it`, { cause });
    const { promise: woken, resolve } = Promise.withResolvers<void>();
    const wake = (this.#wake = () => resolve());
    // The timer of the background sync does not keep the process alive.
    const keepAlive = store.synced < store.end ? clock.setTimer(KEEP_ALIVE_MS, wake) : undefined;
    writer.followers.add(wake);
    this.#signal?.addEventListener('abort', wake);
    await woken;
    this.#signal?.removeEventListener('abort', wake);
    writer.followers.delete(wake);
    keepAlive?.cancel();
  }
}

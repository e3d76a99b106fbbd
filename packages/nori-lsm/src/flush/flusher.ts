import { mustAscend } from 'nori-observe/invariants';
import { callbackError, closedError, type LsmError, toLsmError } from '../base/errors.js';
import type { FlushSplit, FlushTask, TaskResult } from '../base/task.js';
import type { BackgroundContext } from '../context/background.js';
import type { VersionEdit } from '../manifest/version-edit.js';
import type { Memtable } from '../memtable/memtable.js';
import { MemtableIterator } from '../memtable/memtable-iterator.js';
import { flushTablesMax, SPLIT_SHARE_MIN } from '../task/flush-boundaries.js';

const MIN_DELAY_MS = 1_000;
const MAX_DELAY_MS = 60_000;

/** A memtable in the flush queue. */
export interface SealedMemtable {
  readonly memtable: Memtable;
  readonly sealedAtMs: number;
  /** All writes up to this sequence number are in this memtable or an earlier one. */
  readonly lastSeq: number;
  /** WAL position of its last record, or of the segment that starts after it. Undefined if there is none, or no WAL. */
  readonly logPosition: number | undefined;
  /** A new WAL segment starts after this memtable. */
  readonly endsSegment: boolean;
  /** Without those that {@link Flusher.overtake} has superseded. */
  marks: readonly (readonly [id: number, mark: Uint8Array])[];
}

/** The WAL operations that the flusher uses. */
export interface FlushLog {
  sync(): Promise<void>;
  dropSegmentsBefore(position: number, options?: { readonly keepSpares: boolean }): Promise<void>;
}

/**
 * Writes sealed memtables to L0, one at a time, in the order in which they were sealed.
 *
 * 1. Sync the WAL.
 * 2. Write one sorted run and sync its data, as a task on the executor. A large memtable is split into several tables.
 * 3. Install one version edit with the tables, the range tombstones, the marks, `flushedSeq` and the WAL position.
 * 4. Release the memtable, resolve the waiters and call `onDurable`.
 * 5. Truncate the WAL before that position. If the memtable was sealed at a segment boundary, the waiters also wait for
 *    this step.
 *
 * Every failure is retried: I/O errors and a full disk quickly, others with a longer backoff. Meanwhile sealed
 * memtables accumulate and writes stall. Waiters are rejected at the first failed attempt.
 *
 * Invariants:
 * - Flushes finish in order, so the tables hold every write up to `flushedSeq`.
 * - The WAL is synced first, so a crash cannot keep a flushed write and lose an earlier logged one.
 * - The tables of a flush become durable together, and share their `largestSeq`.
 * - Marks become durable atomically with the data that they describe.
 * - The WAL is truncated only after the edit is durable.
 */
export class Flusher {
  /** Oldest first. */
  readonly #queue: SealedMemtable[] = [];
  readonly #background: BackgroundContext;
  #log: FlushLog | undefined;
  #hasBegun = false;
  readonly #installed: () => void;
  #running: Promise<void> | undefined;
  /** Settles after the last manifest edit of a flush or of {@link Flusher.overtake}. */
  #lastEdit: Promise<unknown> = Promise.resolve();
  #waiters: { readonly number: number; readonly resolve: () => void; readonly reject: (error: LsmError) => void }[] =
    [];

  /** @param installed called as soon as each flush is installed */
  constructor(background: BackgroundContext, installed: () => void) {
    this.#background = background;
    this.#installed = installed;
  }

  /** Enables flushing. Memtables sealed during WAL replay wait for this call, because the WAL may still be rejected. */
  begin(log: FlushLog | undefined): void {
    this.#log = log;
    this.#hasBegun = true;
    if (this.#queue.length > 0) this.#start();
  }

  /** Sealed memtables, oldest first. */
  get sealed(): readonly SealedMemtable[] {
    return this.#queue;
  }

  /** True while a caller waits for a flush. */
  get isAwaited(): boolean {
    return this.#waiters.length > 0;
  }

  /** Queues a sealed memtable. */
  add(sealed: SealedMemtable): void {
    globalThis.NORI_CHECKS && mustFollow(this.#queue.at(-1), sealed);
    this.#queue.push(sealed);
    this.#start();
  }

  /**
   * Resolves once memtable `number` and all earlier ones are durable. Rejects when an attempt fails. Cuts a pending
   * retry delay short.
   */
  whenDurable(number: number): Promise<void> {
    if (this.#queue.every(({ memtable }) => memtable.number > number)) return Promise.resolve();
    if (this.#background.isStopping) return Promise.reject(closedError());
    const done = new Promise<void>((resolve, reject) => this.#waiters.push({ number, resolve, reject }));
    this.#background.retrier.wake();
    this.#background.changed();
    return done;
  }

  /** Stores marks ahead of the queued memtables, whose older marks of these IDs are then never stored. */
  overtake(ids: readonly number[], install: () => Promise<void>): Promise<void> {
    const overtaken = [...this.#queue];
    return this.#inTurn(async () => {
      await install();
      for (const sealed of overtaken) sealed.marks = sealed.marks.filter(([id]) => !ids.includes(id));
    });
  }

  #inTurn(edit: () => Promise<void>): Promise<void> {
    const done = this.#lastEdit.then(edit);
    this.#lastEdit = done.catch(() => {});
    return done;
  }

  /** Resolves once no flush is running. Call it after `BackgroundContext.stop`. */
  async stopped(): Promise<void> {
    await this.#running;
    this.#fail(closedError());
    for (const { memtable } of this.#queue) memtable.release();
    this.#queue.length = 0;
  }

  #start(): void {
    if (this.#running !== undefined || !this.#hasBegun) return;
    this.#running = this.#drain().finally(() => {
      this.#running = undefined;
      if (this.#queue.length > 0 && !this.#background.isStopping) this.#start();
    });
  }

  async #drain(): Promise<void> {
    const background = this.#background;
    let delayMs = MIN_DELAY_MS;
    while (this.#queue.length > 0 && !background.isStopping) {
      try {
        await this.#flush(this.#queue[0]!);
        delayMs = MIN_DELAY_MS;
      } catch (thrown) {
        const error = toLsmError(thrown, 'Cannot flush');
        if (error.code === 'LSM_CANCELLED') return;
        this.#failed(error);
        await background.retrier.pause(delayMs);
        delayMs = Math.min(delayMs * 2, MAX_DELAY_MS);
      }
    }
  }

  #failed(error: LsmError): void {
    const background = this.#background;
    background.metrics.flushFailures.inc();
    background.flushError = error;
    background.report(error);
    this.#fail(error);
    background.changed();
  }

  async #flush(sealed: SealedMemtable): Promise<void> {
    const background = this.#background;
    const { versions, retrier, clock } = background;
    const startedMs = clock.monotonic();
    const failed = (error: LsmError): void => this.#failed(error);
    const log = this.#log;
    // Tables must not hold writes that the WAL could still lose. Sync before writing the table, or a permanently failed
    // WAL would leave an orphan table per attempt.
    if (log !== undefined) await retrier.run('Cannot sync the WAL', () => log.sync(), failed);
    const result =
      sealed.memtable.entries.count === 0
        ? undefined
        : await retrier.run('Cannot flush', () => this.#write(sealed), failed);
    const added = (result?.tables ?? []).map((meta) => ({ level: 0, meta }));
    const { ranges } = sealed.memtable;
    const edit: VersionEdit = {
      addedRanges: background.ranges.needed(ranges, versions.current, result?.tables ?? []),
      added,
      ...(sealed.logPosition === undefined ? {} : { logPosition: sealed.logPosition }),
    };
    const install = (): Promise<void> => {
      // An ingestion can advance flushedSeq while an empty memtable is queued.
      return versions.install({
        ...edit,
        marks: sealed.marks,
        flushedSeq: Math.max(sealed.lastSeq, versions.flushedSeq),
      });
    };
    await retrier.run('Cannot write the manifest', () => this.#inTurn(install), failed);
    this.#queue.shift();
    background.ranges.flushed(sealed.lastSeq, versions.ranges);
    background.flushError = undefined;
    this.#installed();
    sealed.memtable.release();
    this.#measure(sealed, result?.bytesWritten ?? 0, added[0]?.meta.number ?? 0, startedMs);
    if (ranges.length > 0) await background.dropObsoleteRanges();
    if (sealed.endsSegment) await this.#truncateLog(sealed);
    this.#resolveWaiters(sealed.memtable.number);
    this.#notifyDurable(sealed.memtable.number);
    background.changed();
    if (!sealed.endsSegment) await this.#truncateLog(sealed);
  }

  /** Deletes flushed WAL segments. After a failure, the next flush tries again. */
  async #truncateLog({ logPosition, endsSegment }: SealedMemtable): Promise<void> {
    if (logPosition === undefined) return;
    await this.#log?.dropSegmentsBefore(logPosition, { keepSpares: !endsSegment }).catch((thrown: unknown) => {
      this.#background.report(toLsmError(thrown, 'Cannot truncate the WAL'));
    });
  }

  /** An exception from `onDurable` must not stop flushing. */
  #notifyDurable(number: number): void {
    const { options } = this.#background;
    try {
      options.onDurable?.(number);
    } catch (thrown) {
      this.#background.report(callbackError('onDurable', thrown));
    }
  }

  async #write(sealed: SealedMemtable): Promise<TaskResult> {
    const background = this.#background;
    const { clock, versions } = background;
    const task = this.#task(sealed);
    const startedMs = clock.monotonic();
    const result = await background.run(task, sealed.memtable.entries.usedBytes);
    // The fixed cost of a small flush says nothing about the speed.
    if (sealed.memtable.filled > 0.5) background.flushSpeed.record(result.bytesWritten, clock.monotonic() - startedMs);
    const tablesMax = flushTablesMax(task);
    if (tablesMax === 1) return result;
    versions.returnUnused(task.number + result.tables.length, task.number + tablesMax);
    if (result.boundaries?.length) background.boundaries = result.boundaries;
    const largestSeq = result.tables.reduce((most, meta) => Math.max(most, meta.largestSeq), 0);
    return { ...result, tables: result.tables.map((meta) => ({ ...meta, largestSeq })) };
  }

  /** A memtable that overlaps no table, as in a sequential load, stays whole: it can be moved down without a merge. */
  #splitOf({ entries }: Memtable): FlushSplit | undefined {
    const { options, versions, boundaries } = this.#background;
    const tableBytes = options.partitionBytes;
    if (entries.usedBytes <= tableBytes) return undefined;
    const source = new MemtableIterator(entries);
    const key = (): Uint8Array => source.keyBytes.subarray(source.keyStart, source.keyStart + source.keyLength);
    source.first();
    const smallest = key();
    source.last();
    const version = versions.current;
    if (version.levels.every((_, level) => version.overlapping(level, smallest, key()).length === 0)) return undefined;
    return { tableBytes, boundaries, tablesMax: Math.ceil(entries.usedBytes / (SPLIT_SHARE_MIN * tableBytes)) + 1 };
  }

  #task({ memtable, lastSeq }: SealedMemtable): FlushTask {
    const background = this.#background;
    const split = this.#splitOf(memtable);
    const settings = {
      // Exclude the range tombstones of newer memtables, which a crash may lose.
      ...background.taskSettings(0, [...background.versions.ranges.values(), ...memtable.ranges], lastSeq),
      ...(split === undefined ? {} : { split }),
    };
    return {
      kind: 'flush',
      ...settings,
      ...(background.pace === undefined ? {} : { shares: background.pace.shares }),
      keyFiles: background.scanIndexSettings(memtable.entries.usedBytes),
      arena: memtable.entries.memory,
      number: background.versions.allocate(flushTablesMax(settings)),
      isUrgent: background.isBehind || background.clock.monotonic() < background.flushesUrgentUntilMs,
    };
  }

  #measure(sealed: SealedMemtable, bytes: number, table: number, startedMs: number): void {
    const { metrics, clock } = this.#background;
    const durationMs = clock.monotonic() - startedMs;
    metrics.counts.flushes++;
    metrics.counts.flushedBytes += bytes;
    metrics.flushedBytes.inc(bytes);
    metrics.flushSeconds.observe((clock.monotonic() - sealed.sealedAtMs) / 1000);
    if (metrics.meter.wantsEvents && table !== 0) {
      metrics.meter.event({ type: 'lsm.flushed', atMs: clock.now(), table, bytes, durationMs });
    }
  }

  #resolveWaiters(number: number): void {
    const waiters = this.#waiters;
    this.#waiters = waiters.filter((waiter) => waiter.number > number);
    for (const waiter of waiters) if (waiter.number <= number) waiter.resolve();
  }

  #fail(error: LsmError): void {
    const waiters = this.#waiters;
    this.#waiters = [];
    for (const waiter of waiters) waiter.reject(error);
  }
}

/** Asserts that memtables are queued in order. */
const mustFollow = (last: SealedMemtable | undefined, { memtable, lastSeq }: SealedMemtable): void => {
  if (last === undefined) return;
  mustAscend('memtables are flushed in order', last.memtable.number + 1, memtable.number);
  mustAscend('later memtables have later writes', last.lastSeq, lastSeq);
};

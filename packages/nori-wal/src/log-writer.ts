import types from 'node:util/types';
import type { Clock, Codec, TimerHandle } from 'nori-io';
import { mustAscend } from 'nori-observe/invariants';
import { Fifo } from './fifo.js';
import { type RecordParts, writingCodec } from './record-compression.js';
import { BATCH_CONTINUES, BATCH_ENDS, KIND_DATA, MARKER_BYTES, RECORD_OVERHEAD_MAX } from './record-format.js';
import { HEADER_BYTES } from './segment-format.js';
import { SegmentSealed, type SegmentStore } from './segment-store.js';
import { StagingPool } from './staging-pool.js';
import { asWalError, WalError } from './wal-error.js';
import type { WalMetrics } from './wal-metrics.js';
import type { Durability, ResolvedWalOptions } from './wal-options.js';
import { recordBytes, WriteGroup } from './write-group.js';

/**
 * Microtasks to wait between two groups, so that callers that were just acknowledged can join the next group.
 *
 * Measured with closed-loop callers and 1 KiB records, without and with the wait: 64 callers, 99,000/s and 140,000/s;
 * 256 callers, 190,000/s and 249,000/s; one caller, no difference. Waiting a full event loop iteration gains no more.
 */
const GATHER_MICROTASKS = 8;

/**
 * Synced groups up to this size trigger preallocation. For larger groups, writing every block twice costs more than
 * preallocation saves.
 *
 * Measured on ext4 (2 busy cores, Node 20), with 256 KiB and without: one caller, 6,200/s and 4,250/s; 64 callers with
 * 120-byte records, 390,000/s and 235,000/s; 64 callers with 1 KiB records, 190,000/s and 170,000/s, at half the system
 * time; 1,000 callers with 1 KiB records, no difference (their groups exceed this size). Preallocating 1 or 4 MiB is no
 * faster.
 */
const PREALLOCATED_GROUP_BYTES_MAX = 128 * 1024;

/** An append blocked by backpressure, or an exclusive task waiting for the pipeline to drain. */
interface Waiting {
  readonly bytes: number;
  readonly exclusive: boolean;
  start(): void;
  reject(error: unknown): void;
}

/**
 * The group commit pipeline.
 *
 * An append is durable only after a sync, and a sync takes about as long for a hundred records as for one. Syncing each
 * append would limit the log to the disk's rate of syncs. Collecting appends on a timer would delay a lone caller for
 * nothing. So the appends that arrive during one sync form the next group. For example, A finds the writer idle and is
 * written alone. B, C and D arrive meanwhile, and share the next write and sync.
 *
 * An append passes through these steps:
 *
 * 1. Admit. It waits in `#waiting` if it would exceed `stagingBytesMax`, or behind an earlier waiter or an exclusive
 *    task.
 * 2. Stage. It is encoded into the last {@link WriteGroup} in `#queue`. A new group starts if the queue is empty or the
 *    record would overflow the segment.
 * 3. Write. `#run` takes one group at a time, rotates the segment if needed, fixes the group's position and writes it.
 *    Appends that arrive meanwhile form the next group.
 * 4. Sync, if any append in the group requires it. Write and sync are a single write-through call when all earlier data
 *    is synced and no append waits for the write alone. Unsynced `os` data is synced in the background.
 * 5. Acknowledge. `visibleEnd` advances and the group's promises resolve. `os` appends resolve before step 4.
 *
 * There is no batching timer. An idle writer starts in the next event loop iteration (in a microtask for `sync`
 * durability), and a busy one as soon as the previous group completes. Writes stay off the event loop: blocking ones
 * lower throughput, and a slow disk would stall everything.
 *
 * Invariants:
 * - Groups are written in call order, and at most one is in flight.
 * - An exclusive task, such as a tail truncation, starts with no group queued or in flight. Nothing overtakes it.
 * - A group that fails with a WalError, as on a full disk, leaves nothing in the log, and later groups are still
 *   attempted. Any other failure, and any failed fdatasync, poisons the log until it is reopened.
 */
export class LogWriter {
  readonly #store: SegmentStore;
  readonly #options: ResolvedWalOptions;
  readonly #clock: Clock;
  readonly #metrics: WalMetrics;
  readonly #codec: Codec | undefined;
  readonly #pool = new StagingPool();
  /** Groups waiting to be written. Appends go to the last one. */
  readonly #queue: WriteGroup[] = [];
  readonly #waiting = new Fifo<Waiting>();
  /** True while an exclusive task runs. */
  #exclusive = false;
  /** Bytes staged and not yet acknowledged or failed. */
  #pendingBytes = 0;
  /** Segment and file offset at which the last queued group will start, provided no earlier group fails. */
  #plannedId: number;
  #plannedOffset: number;
  #running = false;
  #turnRequested = false;
  #syncTimer: TimerHandle | undefined;
  #isSyncingBehind = false;
  #closing = false;
  #failure: WalError | undefined;
  /** True once a caller has received the failure. */
  #isFailureReported = false;
  /** Resolves when the current `#run` loop ends. */
  #idle: Promise<void> = Promise.resolve();
  #groups = 0;
  /** Readers can read up to this position, the end of the last completed group. */
  visibleEnd: number;
  /** Wakes each follower that waits at the end of the log. */
  readonly followers = new Set<() => void>();

  constructor(store: SegmentStore, options: ResolvedWalOptions, metrics: WalMetrics) {
    this.#store = store;
    this.#options = options;
    this.#clock = options.clock;
    this.#metrics = metrics;
    this.#codec = writingCodec(options.compression);
    this.#plannedId = store.writableId;
    this.#plannedOffset = store.writeOffset;
    this.visibleEnd = store.end;
  }

  get pendingBytes(): number {
    return this.#pendingBytes;
  }

  get groups(): number {
    return this.#groups;
  }

  /** The failure that poisoned the log, if any. */
  get failure(): WalError | undefined {
    return this.#failure;
  }

  /** Appends one record and resolves to its position once `durability` is met. */
  append(record: RecordParts, durability: Durability): Promise<number> {
    if (this.#failure) return Promise.reject(this.#poisoned());
    const bytes = recordBytes(record);
    if (!(bytes <= this.#options.recordBytesMax)) return Promise.reject(this.#invalidRecord('record', bytes));
    if (this.#isFull(bytes)) return this.#wait(bytes, 'shared', () => this.#appendNow(record, bytes, durability));
    return this.#appendNow(record, bytes, durability);
  }

  /** Appends records atomically. */
  appendBatch(records: readonly RecordParts[], durability: Durability): Promise<number[]> {
    if (this.#failure) return Promise.reject(this.#poisoned());
    if (records.length === 0) return Promise.resolve([]);
    let bytes = 0;
    for (const record of records) bytes += recordBytes(record);
    if (!(bytes <= this.#options.recordBytesMax)) return Promise.reject(this.#invalidRecord('batch', bytes));
    if (this.#isFull(bytes)) return this.#wait(bytes, 'shared', () => this.#appendBatchNow(records, bytes, durability));
    return this.#appendBatchNow(records, bytes, durability);
  }

  /** Resolves when all earlier appends are durable. */
  sync(): Promise<void> {
    if (this.#failure) return Promise.reject(this.#poisoned());
    const mustWait = this.#waiting.length > 0 || this.#exclusive;
    return mustWait ? this.#wait(0, 'shared', () => this.#syncNow()) : this.#syncNow();
  }

  /**
   * Runs `task` after all earlier appends have settled, and holds back later appends until it ends. If the task throws
   * anything but a WalError, the log is poisoned.
   */
  exclusive<T>(task: () => Promise<T>): Promise<T> {
    if (this.#failure) return Promise.reject(this.#poisoned());
    const done = this.#wait(0, 'exclusive', () => this.#runExclusive(task));
    this.#admit();
    return done;
  }

  /**
   * Syncs all appends, then writes a closing marker that records that the whole log is synced.
   * @throws WalError `WAL_POISONED` if data may be lost and no caller has received that error yet
   */
  async finish(): Promise<void> {
    this.#closing = true;
    this.#wakeFollowers();
    this.#syncTimer?.cancel();
    const wasReported = this.#isFailureReported;
    try {
      await this.sync();
      // Recovery works without the marker.
      await this.#writeClosingMarker().catch(() => undefined);
    } catch (error) {
      if (!wasReported) throw error;
    } finally {
      await this.#idle;
    }
  }

  async #writeClosingMarker(): Promise<void> {
    if (this.#groups === 0) return;
    const group = this.#groupFor(0);
    group.closing = true;
    const synced = group.whenSynced();
    this.#request('sync');
    await synced;
  }

  #appendNow(record: RecordParts, bytes: number, durability: Durability): Promise<number> {
    const group = this.#groupFor(bytes + RECORD_OVERHEAD_MAX);
    const relative = group.add(record, bytes, KIND_DATA);
    return this.#staged(group, relative, durability).then(() => group.position + relative);
  }

  async #runExclusive<T>(task: () => Promise<T>): Promise<T> {
    this.#exclusive = true;
    try {
      const result = await task();
      // A background sync or the directory watch may have failed meanwhile.
      if (this.#failure) throw this.#poisoned();
      return result;
    } catch (error) {
      if (!(error instanceof WalError)) this.#poison(error);
      throw this.#failure ? this.#poisoned() : error;
    } finally {
      this.#exclusive = false;
      this.#plannedId = this.#store.writableId;
      this.#plannedOffset = this.#store.writeOffset;
      this.visibleEnd = this.#store.end;
      this.#wakeFollowers();
      if (this.#failure) this.#failAll();
      else this.#admit();
    }
  }

  async #appendBatchNow(records: readonly RecordParts[], bytes: number, durability: Durability): Promise<number[]> {
    const group = this.#groupFor(bytes + records.length * RECORD_OVERHEAD_MAX);
    const last = records.length - 1;
    const positions: number[] = new Array(records.length);
    for (let index = 0; index <= last; index++) {
      const record = records[index]!;
      const flags = last === 0 ? 0 : index === last ? BATCH_ENDS : BATCH_CONTINUES;
      positions[index] = group.add(record, recordBytes(record), KIND_DATA | flags);
    }
    await this.#staged(group, positions[0]!, durability);
    for (let index = 0; index <= last; index++) positions[index]! += group.position;
    return positions;
  }

  async #syncNow(): Promise<void> {
    while (this.#queue.length > 0 || this.#running || this.#store.synced !== this.#store.end) {
      const synced = this.#groupFor(0).whenSynced();
      this.#request('sync');
      try {
        return await synced;
      } catch (error) {
        // The appends in this group failed for lack of space. Earlier data may still be unsynced.
        if (this.#failure) throw error;
        if (this.#store.synced === this.#store.end) return;
      }
    }
  }

  /** Accounts for the bytes added to `group` from offset `relative` on, and schedules the write. */
  #staged(group: WriteGroup, relative: number, durability: Durability): Promise<void> {
    this.#pendingBytes += group.bytes - relative;
    const done = durability === 'os' ? group.whenWritten() : group.whenSynced();
    this.#request(durability);
    return done;
  }

  /** Returns the group to append `bytes` to. Plans a new segment if the current one would exceed its size limit. */
  #groupFor(bytes: number): WriteGroup {
    const last = this.#queue.at(-1);
    const used = this.#plannedOffset + (last ? last.bytes : MARKER_BYTES);
    const fits = bytes === 0 || used + bytes <= this.#options.segmentBytesMax || used === HEADER_BYTES + MARKER_BYTES;
    if (last && fits) return last;
    if (!fits) {
      this.#plannedId += 1;
      this.#plannedOffset = HEADER_BYTES;
    }
    const group = new WriteGroup(this.#plannedId, this.#pool, this.#codec);
    this.#queue.push(group);
    return group;
  }

  #request(durability: Durability): void {
    if (this.#running) return;
    if (durability === 'sync') {
      void Promise.resolve().then(this.#startNow);
    } else if (!this.#turnRequested) {
      this.#turnRequested = true;
      this.#clock.nextTurn(this.#startAtTurn);
    }
  }

  readonly #startNow = (): void => this.#start();

  readonly #startAtTurn = (): void => {
    this.#turnRequested = false;
    this.#start();
  };

  #start(): void {
    if (this.#running || this.#queue.length === 0) return;
    this.#running = true;
    this.#idle = this.#run();
  }

  async #run(): Promise<void> {
    while (this.#queue.length > 0) {
      const group = this.#queue.shift()!;
      if (this.#queue.length === 0) this.#plannedOffset += group.bytes;
      await this.#write(group);
      this.#done(group);
      this.#wakeFollowers();
      if (this.#failure) this.#failAll();
      else this.#admit();
      for (let passed = 0; passed < GATHER_MICROTASKS; passed++) await undefined;
    }
    this.#running = false;
    // An exclusive task can start now.
    if (this.#failure) this.#failAll();
    else this.#admit();
  }

  async #write(group: WriteGroup): Promise<void> {
    const store = this.#store;
    try {
      if (this.#failure) throw this.#poisoned();
      if (group.records > 0 || group.closing) {
        if (!store.isOpen(group.segmentId)) {
          this.#skipSealedSegment(group);
          await store.open(group.segmentId, this.#clock.now());
        }
        group.seal(store.end, store.synced);
        if (this.#canWriteThrough(group)) await this.#writeThrough(group);
        else await store.write(group.pieces(), group.bytes);
        this.#groups += 1;
        this.#metrics.wrote(group.records, group.bytes, group.payloadBytes);
      }
      if (group.closing) await store.trim();
      if (!group.wantsSync) this.#syncLater();
      else if (!store.isSynced) await this.#sync(group);
      // A background sync or the directory watch may have failed meanwhile.
      if (this.#failure) throw this.#poisoned();
      globalThis.NORI_CHECKS && mustAscend('the end never goes back', this.visibleEnd, store.end);
      this.visibleEnd = store.end;
      group.settle();
      if (group.wantsSync && !group.closing && group.bytes <= PREALLOCATED_GROUP_BYTES_MAX) store.preallocate();
    } catch (error) {
      if (error instanceof SegmentSealed) return this.#write(group);
      if (!(error instanceof WalError)) this.#poison(error);
      group.fail(this.#failure ? this.#poisoned() : error);
    }
  }

  /** Moves `next` and all later groups on, if a failed write has sealed the segment that was planned for it. */
  #skipSealedSegment(next: WriteGroup): void {
    const skipped = this.#store.writableId - next.segmentId;
    if (skipped <= 0) return;
    for (const group of [next, ...this.#queue]) group.segmentId += skipped;
    this.#plannedId += skipped;
  }

  /** Write-through applies if all earlier data is synced and no append waits for the write alone. */
  #canWriteThrough(group: WriteGroup): boolean {
    return group.wantsSync && !group.wantsWritten && !group.closing && this.#store.isSynced;
  }

  async #writeThrough(group: WriteGroup): Promise<void> {
    const started = this.#clock.monotonic();
    await this.#store.writeThrough(group.pieces(), group.bytes);
    this.#metrics.synced(this.#clock.monotonic() - started);
  }

  async #sync(group: WriteGroup): Promise<void> {
    group.settleWritten();
    const started = this.#clock.monotonic();
    await this.#store.sync();
    this.#metrics.synced(this.#clock.monotonic() - started);
  }

  /**
   * Schedules a background sync: after `syncIntervalMs`, or at once when `syncBehindBytes` are unsynced.
   *
   * Measured on ext4 (2 cores, Node 20) with 1,000 appends of 1 KiB in flight: 345,000/s when a 128 MiB segment is
   * synced only at rotation, 545,000/s with a sync every 4 MiB, 505,000/s every 16 MiB.
   */
  #syncLater(): void {
    const { synced, end } = this.#store;
    if (synced === end || this.#closing) return;
    if (end - synced >= this.#options.syncBehindBytes) this.#syncBehind();
    this.#syncTimer ??= this.#clock.setTimer(
      this.#options.syncIntervalMs,
      () => {
        this.#syncTimer = undefined;
        this.#syncBehind();
      },
      { unref: true },
    );
  }

  #syncBehind(): void {
    if (this.#failure || this.#isSyncingBehind || this.#store.isSynced) return;
    this.#isSyncingBehind = true;
    const started = this.#clock.monotonic();
    this.#store.syncBehind().then(
      () => {
        this.#isSyncingBehind = false;
        this.#metrics.synced(this.#clock.monotonic() - started);
        this.#syncLater();
        this.#wakeFollowers();
      },
      (error: unknown) => {
        this.#isSyncingBehind = false;
        this.#poison(error);
        if (!this.#running && !this.#exclusive) this.#failAll();
      },
    );
  }

  /** Releases the buffers and staging budget of a settled group. */
  #done(group: WriteGroup): void {
    this.#pendingBytes -= group.bytes - MARKER_BYTES;
    globalThis.NORI_CHECKS && mustAscend('0 <= pending bytes', 0, this.#pendingBytes);
    group.release();
    if (this.#queue.length > 0) return;
    this.#plannedOffset = this.#plannedId === this.#store.writableId ? this.#store.writeOffset : HEADER_BYTES;
  }

  #isFull(bytes: number): boolean {
    if (this.#waiting.length > 0 || this.#exclusive) return true;
    return this.#pendingBytes > 0 && this.#pendingBytes + bytes > this.#options.stagingBytesMax;
  }

  /** Queues `start` until `#admit` reaches it. */
  #wait<T>(bytes: number, access: 'exclusive' | 'shared', start: () => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      this.#waiting.push({
        bytes,
        exclusive: access === 'exclusive',
        start: () => void start().then(resolve, reject),
        reject,
      });
    });
  }

  /** Starts waiters in order until one has to keep waiting. */
  #admit(): void {
    const { stagingBytesMax } = this.#options;
    while (this.#waiting.length > 0 && !this.#exclusive) {
      const { bytes, exclusive } = this.#waiting.first!;
      if (exclusive && (this.#running || this.#queue.length > 0)) return;
      if (this.#pendingBytes > 0 && this.#pendingBytes + bytes > stagingBytesMax) return;
      this.#waiting.shift()!.start();
    }
  }

  /** Poisons the log for an external cause, such as the loss of its directory. */
  fail(cause: unknown): void {
    this.#poison(cause);
    if (!this.#running && !this.#exclusive) this.#failAll();
  }

  #poison(cause: unknown): void {
    if (this.#failure) return;
    const { code, file } = asWalError(cause);
    this.#failure = new WalError(
      code,
      `Write-ahead log failed: ${messageOf(cause)}`,
      file === undefined ? { cause } : { cause, file },
    );
    this.#metrics.poisoned(this.#failure.message);
    this.#wakeFollowers();
  }

  #wakeFollowers(): void {
    if (this.followers.size > 0) for (const wake of this.followers) wake();
  }

  #failAll(): void {
    for (const group of this.#queue.splice(0)) {
      group.fail(this.#poisoned());
      this.#done(group);
    }
    while (this.#waiting.length > 0) this.#waiting.shift()!.reject(this.#poisoned());
  }

  /** Creates a new error for each caller, so that it carries that caller's stack. */
  #poisoned(): WalError {
    this.#isFailureReported = true;
    return new WalError(
      'WAL_POISONED',
      `${this.#failure?.message}. The log rejects writes because its state on disk is unknown. ` +
        'Close it, check the disk and reopen it',
      { cause: this.#failure },
    );
  }

  #invalidRecord(what: string, bytes: number): Error {
    if (Number.isNaN(bytes))
      return new TypeError('A record must be a Uint8Array that has not been transferred, or an array of them');
    return new WalError(
      'WAL_RECORD_TOO_LARGE',
      `The ${what} has ${bytes} bytes; the limit is ${this.#options.recordBytesMax} (recordBytesMax). Split it`,
    );
  }
}

const messageOf = (error: unknown): string => (types.isNativeError(error) ? error.message : String(error));

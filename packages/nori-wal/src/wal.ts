import { bytesByKey, type DirectoryLock, type FileSystem, nodeFileSystem, syncParents, waitForLock } from 'nori-io';
import { optionsProblem } from 'nori-observe/option-names';
import { checkOptions } from './check-options.js';
import { LateRekeyer, rekeySegments, requireSegmentKeys } from './encryption.js';
import { type FollowOptions, LogFollower } from './log-follower.js';
import { type ReadSource, readBatches, readRecords, type WalRecord } from './log-reader.js';
import { LogWriter } from './log-writer.js';
import type { RecordParts } from './record-compression.js';
import { failureOf, guardedSink } from './record-sink.js';
import { type Inspection, inspect, repair } from './recovery.js';
import { isSpareName, parseSegmentName } from './segment-format.js';
import { SegmentStore } from './segment-store.js';
import type { RecoveryCut } from './segment-verifier.js';
import { findTruncationPoint } from './truncation-point.js';
import { asWalError, invalidPosition, WalError } from './wal-error.js';
import { WalMetrics } from './wal-metrics.js';
import { type Durability, type ResolvedWalOptions, resolveOptions, type WalOptions } from './wal-options.js';

const APPEND_NAMES: ReadonlySet<string> = new Set(['durability']);
const DROP_NAMES: ReadonlySet<string> = new Set(['keepSpares']);
const NO_NAMES: ReadonlySet<string> = new Set();

/** A byte offset from the creation of the log. Positions increase strictly and stay below 2^53. */
export type WalPosition = number;

/** What recovery found when the log was opened. */
export interface WalRecovery {
  readonly segments: number;
  readonly records: number;
  /** Uncompressed payload bytes of the records. */
  readonly bytes: number;
  readonly start: WalPosition;
  readonly end: WalPosition;
  /** The torn tail that was truncated, if any. It had never been acknowledged as durable. */
  readonly cut?: RecoveryCut;
}

/** State of a log. */
export interface WalStats {
  readonly segments: number;
  /** Total size of the segments, without preallocated space. */
  readonly bytes: number;
  /** Bytes allocated after the end of the last segment. */
  readonly preallocatedBytes: number;
  /** Number of files kept for recycling. `spareBytes` is their total size. */
  readonly spareSegments: number;
  readonly spareBytes: number;
  readonly start: WalPosition;
  readonly end: WalPosition;
  /** Everything before this position is durable. */
  readonly synced: WalPosition;
  /** Bytes appended and not yet acknowledged. */
  readonly pendingBytes: number;
  /** Write groups (group commits) since the log was opened. */
  readonly groups: number;
  readonly poisoned: boolean;
}

/** Options of an append. */
export interface AppendOptions {
  /** Default: the log's `fsync` policy. */
  readonly durability?: Durability;
}

/** Options of {@link Wal.dropSegmentsBefore}. */
export interface TruncateOptions {
  /** If false, also deletes the files kept for recycling, which suits a log that will be idle. Default: true. */
  readonly keepSpares?: boolean;
}

/**
 * A segmented, append-only write-ahead log with group commit.
 *
 * {@link Wal.open} locks the directory, verifies every record, and truncates a torn tail. After a crash the log holds a
 * prefix of the appended records that includes every record acknowledged as durable.
 *
 * Only one `Wal` can have a directory open. All methods can be called concurrently. SPEC.md lists the guarantees, and
 * docs/formats/wal.md describes the files.
 */
export class Wal {
  /** What recovery found when the log was opened. */
  readonly recovery: WalRecovery;
  readonly #options: ResolvedWalOptions;
  readonly #source: ReadSource;
  readonly #lock: DirectoryLock | undefined;
  readonly #store: SegmentStore;
  readonly #writer: LogWriter;
  readonly #metrics: WalMetrics;
  readonly #rekeyer: LateRekeyer;
  #truncating: Promise<void> = Promise.resolve();
  #closing: Promise<void> | undefined;

  private constructor(
    options: ResolvedWalOptions,
    lock: DirectoryLock | undefined,
    store: SegmentStore,
    found: Inspection,
  ) {
    this.#options = options;
    this.#source = { fs: options.fs, store, recordBytesMax: options.recordBytesMax };
    this.#lock = lock;
    this.#store = store;
    this.#metrics = new WalMetrics(options.meter, options.clock, options.slowSyncMs);
    store.observer = {
      began: (id, recycled) => this.#metrics.rotated(id, store.segments.length, recycled),
      preallocated: (bytes) => this.#metrics.preallocated(bytes),
    };
    this.#writer = new LogWriter(store, options, this.#metrics);
    void lock?.watch?.lost.then((error) => this.#writer.fail(error));
    this.#rekeyer = new LateRekeyer(options, {
      segments: () => (this.#writer.failure ? [] : store.segments),
      betweenTruncations: (task) => this.#afterTruncations(task),
      fail: (cause) => this.#writer.fail(cause),
    });
    const { records, bytes, cut } = found;
    const recovery = { segments: found.segments.length, records, bytes, start: this.start, end: this.end };
    this.recovery = Object.freeze(cut ? { ...recovery, cut } : recovery);
    this.#metrics.recovered(recovery.segments, records, cut?.bytes ?? 0);
  }

  /**
   * Opens the log in `options.dir` and truncates a torn tail. A log that fails verification is not modified.
   * @throws WalError `WAL_LOCKED`, `WAL_NOT_A_LOG`, `WAL_UNSUPPORTED_VERSION`, `WAL_CORRUPT_RECORD`,
   * `WAL_CORRUPT_HEADER`, `WAL_MISSING_SEGMENT`, `WAL_NO_SPACE`, `WAL_INVALID_OPTION`, `WAL_UNSUPPORTED_COMPRESSION`,
   * `WAL_KEY_MISSING`, `WAL_IO_FAILED`
   */
  static async open(options: WalOptions): Promise<Wal> {
    const resolved = resolveOptions(options);
    try {
      await makeDirectory(resolved.fs, resolved.dir);
      // Recovery finds a missing key too, but only after the lock file of a killed process has been replaced.
      if (resolved.lock && (resolved.fs.encryption || resolved.fs === nodeFileSystem)) {
        await requireSegmentKeys(resolved.fs, resolved.dir);
      }
      const lock = resolved.lock
        ? await waitForLock(resolved.fs, `${resolved.dir}/LOCK`, resolved.lockWaitMs, resolved.clock)
        : undefined;
      try {
        const { recordBytesMax, onRecordsFrom: sinkFrom } = resolved;
        const sink = resolved.onRecords && guardedSink(resolved.onRecords);
        const found = await inspect(resolved.fs, resolved.dir, { recordBytesMax, sink, sinkFrom });
        if (found.segments.length === 0) await syncParents(resolved.fs, resolved.dir);
        const { appendable } = await repair(resolved.fs, resolved.dir, found);
        const { encryption } = resolved.fs;
        if (encryption) await rekeySegments(resolved.fs, resolved.dir, found.segments);
        // A copy of the directory could append other records to an encrypted segment, with the same key stream.
        const store = new SegmentStore(resolved, found.segments, appendable && !encryption);
        return new Wal(resolved, lock, store, found);
      } catch (error) {
        await lock?.release();
        throw error;
      }
    } catch (error) {
      throw failureOf(error);
    }
  }

  /** Position of the start of the log. Everything before it has been truncated. */
  get start(): WalPosition {
    return this.#store.start;
  }

  /** Position after the last record visible to readers. */
  get end(): WalPosition {
    return this.#writer.visibleEnd;
  }

  /**
   * Appends one record and resolves to its position once the requested durability is met. Do not modify the bytes until
   * then. Records become readable and durable in call order.
   * @throws WalError `WAL_INVALID_OPTION`, `WAL_RECORD_TOO_LARGE`, `WAL_NO_SPACE` (nothing was appended; retry later),
   * `WAL_POISONED`, `WAL_CLOSED`
   */
  append(record: RecordParts, options?: AppendOptions): Promise<WalPosition> {
    if (this.#closing) return Promise.reject(closed());
    const durability = options?.durability ?? this.#options.durability;
    if (!isDurability(durability)) return Promise.reject(noDurability(durability));
    return refusalOf('append', options, APPEND_NAMES) ?? this.#writer.append(record, durability);
  }

  /** Like {@link append}, but atomic: all of the records survive a crash, or none. Resolves to their positions. */
  appendBatch(records: readonly RecordParts[], options?: AppendOptions): Promise<WalPosition[]> {
    if (this.#closing) return Promise.reject(closed());
    const durability = options?.durability ?? this.#options.durability;
    if (!isDurability(durability)) return Promise.reject(noDurability(durability));
    return refusalOf('appendBatch', options, APPEND_NAMES) ?? this.#writer.appendBatch(records, durability);
  }

  /** Resolves when all earlier appends are durable. @throws WalError `WAL_POISONED`, `WAL_CLOSED` */
  sync(): Promise<void> {
    return this.#closing ? Promise.reject(closed()) : this.#writer.sync();
  }

  /**
   * Yields the records from `position` to the end of the log at the time iteration starts. `position` is a record's
   * `position` or `next`; a value before {@link start} means the start. Each `data` stays valid. Any number of readers
   * can run during appends and truncation.
   * @throws WalError `WAL_INVALID_POSITION`, `WAL_TRUNCATED` (the next record was truncated meanwhile),
   * `WAL_CORRUPT_RECORD`, `WAL_UNSUPPORTED_COMPRESSION`, `WAL_IO_FAILED`, `WAL_CLOSED`
   */
  readFrom(position: WalPosition): AsyncGenerator<WalRecord, void, undefined>;
  async *readFrom(position: WalPosition, extra?: unknown): AsyncGenerator<WalRecord, void, undefined> {
    checkOptions('readFrom', extra, NO_NAMES);
    this.#checkReadable(position);
    yield* readRecords(this.#source, position, this.end);
  }

  /** Like {@link readFrom}, but yields arrays of records. Several times faster for small records. */
  readBatches(position: WalPosition): AsyncGenerator<WalRecord[], void, undefined>;
  async *readBatches(position: WalPosition, extra?: unknown): AsyncGenerator<WalRecord[], void, undefined> {
    checkOptions('readBatches', extra, NO_NAMES);
    this.#checkReadable(position);
    yield* readBatches(this.#source, position, this.end);
  }

  /**
   * Yields the durable records from `position` on, and waits for new ones until the log closes. `position` is a
   * record's `position` or `next`, {@link start} or {@link end}. It never skips a record. Each `data` is a copy.
   * @throws WalError `WAL_TRUNCATED` if {@link dropSegmentsBefore} removed the next record, or {@link truncateFrom}
   * an earlier one; `WAL_POISONED`; the errors of {@link readFrom}; the reason of `signal`
   */
  follow(position: WalPosition, options: FollowOptions = {}): AsyncGenerator<WalRecord, void, undefined> {
    checkOptions('follow', options, ['signal']);
    const isClosed = (): boolean => this.#closing !== undefined;
    const log = { ...this.#source, writer: this.#writer, clock: this.#options.clock, isClosed };
    return new LogFollower(log, position, options.signal).iterate(() => this.#checkReadable(position));
  }

  /**
   * Fills `buffer` with the raw log bytes at `position`. Blocks the calling thread and verifies nothing. Intended for
   * callers that keep the location ({@link payloadPosition}) and checksum of a part of a record.
   * @throws WalError `WAL_INVALID_POSITION`, `WAL_TRUNCATED` (the range is not entirely in the log), `WAL_IO_FAILED`,
   * `WAL_CLOSED`
   */
  readSync(position: WalPosition, buffer: Uint8Array): void {
    if (this.#closing) throw closed();
    if (!isPosition(position)) throw noPosition(position);
    this.#store.readSync(position, buffer);
  }

  /**
   * Rotates to a new segment, unless the last one is empty. Resolves to that segment's start position. Passing it to
   * {@link dropSegmentsBefore} drops everything appended before this call.
   * @throws WalError `WAL_NO_SPACE` (nothing changed; retry), `WAL_POISONED`, `WAL_CLOSED`
   */
  beginSegment(): Promise<WalPosition> {
    if (this.#closing) return Promise.reject(closed());
    return this.#writer.exclusive(() => this.#store.beginEmpty(this.#options.clock.now()));
  }

  /**
   * Frees space by dropping the segments that lie entirely below `position`. The last segment is always kept, and
   * earlier records in the remaining segments stay readable.
   * @throws WalError `WAL_INVALID_POSITION`, `WAL_IO_FAILED` (retry), `WAL_CLOSED`
   */
  dropSegmentsBefore(position: WalPosition, options: TruncateOptions = {}): Promise<void> {
    if (this.#closing) return Promise.reject(closed());
    if (!isPosition(position)) return Promise.reject(noPosition(position));
    // Such a position is another log's, and would drop records that no consumer has read.
    if (position > this.#store.end) {
      const message = `Position ${position} is past the end of the log, ${this.#store.end}. Nothing was dropped`;
      return Promise.reject(new WalError('WAL_INVALID_POSITION', message));
    }
    const refusal = refusalOf('dropSegmentsBefore', options, DROP_NAMES);
    if (refusal !== undefined) return refusal;
    const { keepSpares = true } = options;
    return this.#afterTruncations(() => this.#removeBefore(position, keepSpares));
  }

  /**
   * Atomically and durably drops the record at `position` and all later ones. `position` is a record's `position` or
   * `next`; a value before {@link start} means the start. Earlier appends settle first, and later ones follow the
   * truncation. Dropped positions are never reused.
   * @throws WalError `WAL_INVALID_POSITION`, `WAL_TRUNCATED` (already dropped), `WAL_NO_SPACE` (nothing was dropped;
   * retry), `WAL_POISONED`, `WAL_CLOSED`
   */
  truncateFrom(position: WalPosition): Promise<void>;
  truncateFrom(position: WalPosition, extra?: unknown): Promise<void> {
    if (this.#closing) return Promise.reject(closed());
    if (!isPosition(position)) return Promise.reject(noPosition(position));
    const cut = (): Promise<void> => this.#afterTruncations(() => this.#cutAt(position));
    return refusalOf('truncateFrom', extra, NO_NAMES) ?? this.#writer.exclusive(cut);
  }

  /**
   * Bytes on disk by encryption key ID, or `'plaintext'`, spare files included. The log does not need a key that is
   * absent.
   * @throws WalError `WAL_IO_FAILED`, `WAL_CLOSED`
   */
  async bytesByKey(): Promise<Record<string, number>> {
    if (this.#closing) throw closed();
    const skip = (name: string): boolean => parseSegmentName(name) === undefined && !isSpareName(name);
    try {
      return await bytesByKey(this.#options.fs, this.#options.dir, { skip, sync: true });
    } catch (error) {
      throw asWalError(error);
    }
  }

  stats(): WalStats {
    let bytes = 0;
    for (const segment of this.#store.segments) bytes += segment.endOffset;
    return {
      segments: this.#store.segments.length,
      bytes,
      preallocatedBytes: this.#store.preallocatedBytes,
      spareSegments: this.#store.spares.count,
      spareBytes: this.#store.spares.bytes,
      start: this.start,
      end: this.end,
      synced: this.#store.synced,
      pendingBytes: this.#writer.pendingBytes,
      groups: this.#writer.groups,
      poisoned: this.#writer.failure !== undefined,
    };
  }

  /**
   * Syncs all appends, closes the files, then releases the lock. Idempotent. The log is closed even if this rejects.
   * @throws WalError `WAL_POISONED` if the sync failed and no earlier call reported it, `WAL_IO_FAILED`
   */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #close(): Promise<void> {
    this.#rekeyer.stop();
    try {
      await this.#writer.finish().finally(async () => {
        await this.#truncating;
        await this.#store.close();
      });
    } catch (error) {
      throw asWalError(error);
    } finally {
      this.#metrics.closed();
      await this.#lock?.release();
    }
  }

  /** Serializes the tasks that remove, shorten or replace segment files. */
  #afterTruncations(task: () => Promise<void>): Promise<void> {
    const done = this.#truncating.then(task);
    this.#truncating = done.catch(() => undefined);
    return done;
  }

  async #removeBefore(position: WalPosition, keepSpares: boolean): Promise<void> {
    try {
      const removed = await this.#store.removeBefore(position);
      if (!keepSpares) await this.#store.dropSpares();
      this.#metrics.removed(removed, this.#store.segments.length);
    } catch (error) {
      throw asWalError(error);
    }
  }

  async #cutAt(position: WalPosition): Promise<void> {
    const { fs, store, recordBytesMax } = this.#source;
    const place = await findTruncationPoint(fs, store.segments, position, recordBytesMax);
    if (!place) return;
    const endBefore = store.end;
    await store.cut(place.index, place.offset, this.#options.clock.now());
    this.#metrics.cut(position, endBefore - position, store.segments.length);
  }

  #checkReadable(position: WalPosition): void {
    if (this.#closing) throw closed();
    if (!isPosition(position)) throw noPosition(position);
    // An `os` append can resolve before readers see it, while its group waits for a sync that other appends requested.
    if (position > this.#store.end) throw invalidPosition(position, `the log ends at ${this.end}`);
  }
}

/** Checked before any comparison: `null` would compare as 0, and `truncateFrom(null)` would drop everything. */
const isPosition = (position: unknown): boolean => Number.isSafeInteger(position) && (position as number) >= 0;

const noPosition = (position: unknown): WalError =>
  invalidPosition(
    position,
    `a position is a non-negative integer${typeof position === 'string' ? ', not a string' : ''}`,
  );

const isDurability = (durability: unknown): boolean =>
  durability === 'batch' || durability === 'sync' || durability === 'os';

const noDurability = (durability: unknown): WalError =>
  new WalError('WAL_INVALID_OPTION', `durability must be "sync", "batch" or "os", not ${String(durability)}`);

async function makeDirectory(fs: FileSystem, dir: string): Promise<void> {
  const found = await fs.stat(dir);
  if (found?.kind === 'directory') return;
  if (!found) return fs.mkdir(dir);
  throw new WalError('WAL_NOT_A_LOG', `${dir} is not a directory. Choose another path for the log`, { file: dir });
}

function closed(): WalError {
  return new WalError('WAL_CLOSED', 'The log is closed. Open it again');
}

/** As {@link checkOptions}, for the methods that return a promise without being async. */
function refusalOf(call: string, options: unknown, names: ReadonlySet<string>): Promise<never> | undefined {
  const problem = options === undefined ? undefined : optionsProblem(call, options, names);
  return problem === undefined ? undefined : Promise.reject(new WalError('WAL_INVALID_OPTION', problem));
}

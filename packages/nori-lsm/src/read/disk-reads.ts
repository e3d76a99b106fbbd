import type { Clock, FileSystem } from 'nori-io';
import type { Counter, Gauge, Histogram, Meter } from 'nori-observe';
import type { BlockFile, BlockSource } from 'nori-sstable';
import type { DiskReadMode } from '../base/options.js';
import { isRealFileSystem } from '../fs/encryption.js';
import { type ReadQueue, readQueueFor, readThreadQueue } from '../fs/read-queue.js';
import { AsyncRead, ReadSet } from './async-read.js';
import { PageCacheWarmer } from './page-cache-warmer.js';
import { ReadPolicy, servedBy, waitOf } from './read-policy.js';

/** Without this allowance, decrypting a block from the page cache would pass for the read of a fast device. */
const DECRYPT_MS = 0.025;
/** Read threads need descriptors of their own, and one for each table that they read. */
const OPEN_FILES_MIN = 128;

export interface DiskReadOptions {
  readonly fs: FileSystem;
  readonly clock: Clock;
  readonly meter: Meter;
  readonly diskReads: DiskReadMode;
  readonly concurrentReadsMax: number | undefined;
  readonly readThreads: boolean;
  readonly copyValues: boolean;
  readonly openFiles: { readonly max: number };
  readonly pageCacheBytes: number;
}

/**
 * Performs the foreground table reads of one database. As a `BlockSource` it blocks, and times the read for the
 * {@link ReadPolicy}. A `LookupLoader` asks it whether to defer a read, and starts the asynchronous read here.
 *
 * The asynchronous reads that finish in one event loop iteration complete together. Their callers can then share what
 * follows, such as a write to a socket, which costs more than a read.
 *
 * Reads that reached the device go to the {@link PageCacheWarmer}. Its own reads are not timed, but can delay one that
 * is. So a blocking read allows warming at the higher rate only if it was fast itself.
 */
export class DiskReads implements BlockSource {
  /** True while operations that can wait should defer their reads. */
  isAsync: boolean;
  readonly acceptsViews: boolean;
  readonly #clock: Clock;
  readonly #queue: ReadQueue;
  /** For a fast device. Undefined if the options or the file system rule out read threads. */
  readonly #threadQueue: ReadQueue | undefined;
  readonly #decryptMs: number;
  /** Undefined if the mode is fixed. */
  readonly #policy: ReadPolicy | undefined;
  readonly #warmer: PageCacheWarmer;
  /** Queued and running reads. */
  readonly #pending = new ReadSet();
  #pendingCount = 0;
  /** The pending reads that the file system has finished. */
  readonly #arrived: AsyncRead[] = [];
  readonly #isAsyncGauge: Gauge;
  readonly #pendingGauge: Gauge;
  readonly #asyncReads: Counter;
  readonly #asyncSeconds: Histogram;

  /** @param tableBytes returns the current size of all tables */
  constructor(options: DiskReadOptions, tableBytes: () => number) {
    const { fs, clock, meter, diskReads, concurrentReadsMax, readThreads, pageCacheBytes } = options;
    this.isAsync = diskReads === 'async';
    this.acceptsViews = options.copyValues === false;
    this.#clock = clock;
    this.#decryptMs = fs.encryption === undefined ? 0 : DECRYPT_MS;
    this.#queue = readQueueFor(fs, concurrentReadsMax);
    const isLimited = concurrentReadsMax !== undefined || options.openFiles.max < OPEN_FILES_MIN;
    const mayUseThreads = readThreads && !isLimited && isRealFileSystem(fs);
    this.#threadQueue = mayUseThreads ? readThreadQueue() : undefined;
    this.#policy = diskReads === 'auto' ? new ReadPolicy() : undefined;
    this.#warmer = new PageCacheWarmer(this.#queue, meter, tableBytes, diskReads === 'auto' ? pageCacheBytes : 0);
    this.#isAsyncGauge = meter.gauge(
      'lsm_async_reads_active',
      {},
      { help: '1 while block cache misses are read asynchronously, otherwise 0.' },
    );
    this.#pendingGauge = meter.gauge(
      'lsm_async_reads_pending',
      {},
      { help: 'Asynchronous SSTable reads that are queued or in flight.' },
    );
    this.#asyncReads = meter.counter('lsm_async_reads_total', {}, { help: 'Asynchronous SSTable reads.' });
    this.#asyncSeconds = meter.histogram(
      'lsm_async_read_duration_seconds',
      {},
      { help: 'Duration of asynchronous SSTable reads, including time in the queue.' },
    );
    this.#isAsyncGauge.set(Number(this.isAsync));
  }

  /** See `Lsm.diskIsSlow`. */
  get isSlow(): boolean {
    return this.#policy?.isSlow ?? this.isAsync;
  }

  /** @param isScan scans block for so long at a time that they hold back warming, so their misses always count */
  read(
    file: BlockFile,
    offset: number,
    length: number,
    allocate: (length: number) => Uint8Array,
    isScan = false,
  ): Uint8Array {
    const buffer = allocate(length);
    const policy = this.#policy;
    if (policy === undefined) return file.readSync(offset, buffer);
    const startMs = this.#clock.monotonic();
    let bytes: Uint8Array;
    let endMs: number;
    let source: ReturnType<typeof servedBy>;
    try {
      bytes = file.readSync(offset, buffer);
    } finally {
      endMs = this.#clock.monotonic();
      const waitMs = waitOf(endMs - startMs - this.#decryptMs, length);
      source = servedBy(waitMs);
      const isPassing = !isScan && source !== 'cache' && this.#warmer.willSoonCover(file, offset, endMs);
      // A failed read counts too. Otherwise every read of a failing disk would be a probe.
      policy.blocked(waitMs, endMs, this.#pendingCount, isPassing);
      this.#followPolicy();
    }
    if (source === 'cache') this.#warmer.hit(file, offset);
    else this.#warmer.missed(file, offset, length, source, endMs);
    return bytes;
  }

  /** False if the next read should block: the policy says so, or a probe is due. */
  shouldDefer(): boolean {
    return this.isAsync && (this.#policy === undefined || this.#clock.monotonic() < this.#policy.probeAtMs);
  }

  /** Starts an asynchronous read, or joins a pending one of the same bytes. The caller should release it. */
  start(file: BlockFile, offset: number, length: number): AsyncRead {
    this.#policy?.started(this.#pendingCount);
    const known = this.#pending.find(file, offset, length);
    const read = known ?? new AsyncRead(file, offset, length, this.#clock.monotonic());
    read.retain();
    if (known !== undefined) return read;
    this.#pending.add(read);
    this.#pendingGauge.set(++this.#pendingCount);
    const queue = !this.isSlow && this.#threadQueue?.threads?.accepts(length) ? this.#threadQueue : this.#queue;
    queue.add(() => void this.#perform(read, queue));
    return read;
  }

  async #perform(read: AsyncRead, queue: ReadQueue): Promise<void> {
    try {
      read.keep(await read.load(queue.threads));
      // The read's duration includes event loop lag, so it cannot tell a page cache hit from a miss.
      this.#warmer.missed(read.file, read.offset, read.length, this.isSlow ? 'slow' : 'fast', this.#clock.monotonic());
    } catch (error) {
      read.keep(undefined, error);
    }
    queue.finished();
    const arrived = this.#arrived.push(read);
    if (arrived === this.#pendingCount) this.#completeArrived();
    else if (arrived === 1) this.#clock.nextTurn(this.#completeArrived);
  }

  readonly #completeArrived = (): void => {
    if (this.#arrived.length === 0) return;
    const nowMs = this.#clock.monotonic();
    for (const read of this.#arrived) {
      this.#pending.delete(read);
      this.#asyncSeconds.observe((nowMs - read.startMs) / 1000);
      read.complete();
    }
    this.#pendingCount -= this.#arrived.length;
    this.#pendingGauge.set(this.#pendingCount);
    this.#asyncReads.inc(this.#arrived.length);
    this.#arrived.length = 0;
    this.#policy?.finished();
    this.#followPolicy();
  };

  #followPolicy(): void {
    if (this.#policy === undefined || this.#policy.defers === this.isAsync) return;
    this.isAsync = !this.isAsync;
    this.#isAsyncGauge.set(Number(this.isAsync));
  }
}

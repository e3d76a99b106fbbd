import type { Clock, FileSystem } from 'nori-io';
import type { Counter, Gauge, Histogram, Meter } from 'nori-observe';
import type { BlockFile, BlockSource } from 'nori-sstable';
import type { DiskReadMode } from '../base/types.js';
import { type ReadQueue, readQueueFor } from '../fs/read-queue.js';
import { DiskSpeed, servedBy } from './disk-speed.js';
import { PageCacheWarmer } from './page-cache-warmer.js';

/** Without this allowance, decrypting a block from the page cache would pass for the read of a fast device. */
const DECRYPT_MS = 0.025;

export interface DiskReadOptions {
  readonly fs: FileSystem;
  readonly clock: Clock;
  readonly meter: Meter;
  readonly diskReads: DiskReadMode;
  readonly concurrentReadsMax: number | undefined;
  readonly pageCacheBytes: number;
}

/** An asynchronous read, shared by all operations that missed the same bytes while it was in flight. */
export class AsyncRead {
  /** Undefined until the read completes. */
  outcome: { readonly bytes: Uint8Array } | { readonly error: unknown } | undefined;
  /** Resolves when there is an outcome. */
  readonly done: Promise<void>;
  resolve!: () => void;

  constructor() {
    this.done = new Promise((resolve) => {
      this.resolve = resolve;
    });
  }
}

/** Identifies the bytes of a read. */
export const readId = (file: BlockFile, offset: number, length: number): string => `${offset} ${length} ${file.path}`;

/**
 * Performs the foreground table reads of one database, and decides whether they should block. As a `BlockSource` it
 * blocks, and times the read for {@link DiskSpeed}. A `BlockLoader` uses it to start asynchronous reads.
 *
 * Reads that reached the device go to the {@link PageCacheWarmer}. Its own reads are not timed, but can delay one that
 * is. So a blocking read allows warming at the higher rate only if {@link DiskSpeed} credits it as fast.
 *
 * Scans also overlap their reads on a fast device (merged/kept-values.ts). A blocking read may queue behind those, so
 * a long one does not make the disk count as slow. They allow the higher rate too, because such scans are several
 * times slower until the page cache is warm.
 */
export class DiskReads implements BlockSource {
  /** True while operations that can wait should defer their reads. */
  isAsync: boolean;
  /** Counts the timed blocking reads by what has probably served them. */
  readonly served: Record<ReturnType<typeof servedBy>, number> = { cache: 0, fast: 0, slow: 0 };
  readonly #clock: Clock;
  readonly #queue: ReadQueue;
  readonly #decryptMs: number;
  /** Undefined if the mode is fixed. */
  readonly #speed: DiskSpeed | undefined;
  readonly #warmer: PageCacheWarmer;
  /** Queued and running reads, by {@link readId}. */
  readonly #pending = new Map<string, AsyncRead>();
  readonly #isAsyncGauge: Gauge;
  readonly #pendingGauge: Gauge;
  readonly #asyncReads: Counter;
  readonly #asyncSeconds: Histogram;

  /** @param tableBytes returns the current size of all tables */
  constructor(options: DiskReadOptions, tableBytes: () => number) {
    const { fs, clock, meter, diskReads, concurrentReadsMax, pageCacheBytes } = options;
    this.isAsync = diskReads === 'async';
    this.#clock = clock;
    this.#decryptMs = fs.encryption === undefined ? 0 : DECRYPT_MS;
    this.#queue = readQueueFor(fs, concurrentReadsMax);
    this.#speed = diskReads === 'auto' ? new DiskSpeed() : undefined;
    const mayWarm = diskReads === 'auto' && pageCacheBytes > 0;
    this.#warmer = new PageCacheWarmer(this.#queue, meter, () => mayWarm && tableBytes() <= pageCacheBytes);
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

  read(file: BlockFile, offset: number, length: number, allocate: (length: number) => Uint8Array): Uint8Array {
    const buffer = allocate(length);
    const speed = this.#speed;
    if (speed === undefined) return file.readSync(offset, buffer);
    const isOverlapped = !this.isAsync && this.#pending.size > 0;
    const startMs = this.#clock.monotonic();
    let bytes: Uint8Array;
    let endMs: number;
    try {
      bytes = file.readSync(offset, buffer);
    } finally {
      endMs = this.#clock.monotonic();
      // A failed read counts too. Otherwise every read of a failing disk would be a probe.
      if (!isOverlapped || servedBy(endMs - startMs, length) !== 'slow') speed.record(startMs, endMs, length);
      if (speed.isSlow !== this.isAsync) {
        this.isAsync = speed.isSlow;
        this.#isAsyncGauge.set(Number(this.isAsync));
      }
    }
    const source = servedBy(endMs - startMs - this.#decryptMs, length);
    this.served[source]++;
    if (source === 'cache') this.#warmer.hit(file, offset);
    else this.#warmer.missed(file, offset, length, source, endMs);
    return bytes;
  }

  /** False if the next read should block: the disk is fast, or a probe is due. */
  shouldDefer(): boolean {
    return this.isAsync && (this.#speed === undefined || this.#clock.monotonic() < this.#speed.probeAtMs);
  }

  /** Starts an asynchronous read, or returns the pending one with this {@link readId}. */
  start(id: string, file: BlockFile, offset: number, length: number): AsyncRead {
    const known = this.#pending.get(id);
    if (known !== undefined) return known;
    const read = new AsyncRead();
    const startMs = this.#clock.monotonic();
    this.#pending.set(id, read);
    this.#pendingGauge.set(this.#pending.size);
    this.#queue.add(async () => {
      try {
        read.outcome = { bytes: await file.load(offset, length) };
        // Its duration includes event loop lag, so it cannot tell a page cache hit from a miss.
        this.#warmer.missed(file, offset, length, this.isAsync ? 'slow' : 'fast', this.#clock.monotonic());
      } catch (error) {
        read.outcome = { error };
      }
      this.#pending.delete(id);
      this.#queue.finished();
      read.resolve();
      this.#pendingGauge.set(this.#pending.size);
      this.#asyncReads.inc();
      this.#asyncSeconds.observe((this.#clock.monotonic() - startMs) / 1000);
    });
    return read;
  }
}

import type { Counter, Meter } from 'nori-observe';
import type { BlockFile } from 'nori-sstable';
import type { ReadQueue } from '../fs/read-queue.js';

const REGION_BYTES = 256 * 1024;
/** Reads of this size come from cursors that read ahead, as the kernel then does too, or from large values. */
const SEQUENTIAL_BYTES = 32 * 1024;
/** A region is not read again for this long. */
const REPEAT_AFTER_MS = 30_000;
/** Warming counts as active for so long after it has started a read. */
const ACTIVE_MS = 100;
/** Four seconds at the higher rate. */
const SOON_BYTES = 1024 * 1024 * 1024;
/** The share of the read slots for which warming queues up. Overlapping reads would otherwise leave it none. */
const SLOT_SHARE = 1 / 3;

/** One region per `intervalMs` on average, and at most `burst` at once or in flight. */
const LIMITS = {
  /** 250 MiB/s. */
  fast: { intervalMs: 1, burst: 16 },
  /** 31 MiB/s. A network volume has little bandwidth, and shares it with the log. */
  slow: { intervalMs: 8, burst: 16 },
} as const;

/** Nothing looks at its contents, so all reads share it. */
let scratch: Uint8Array | undefined;

/**
 * Brings tables into the operating system's page cache. After a read that reached the device, it reads the surrounding
 * region in the background, which costs about as much as six single blocks and saves up to 64. Node.js has no
 * posix_fadvise(2) with which to ask the kernel instead.
 *
 * On a busy machine, a few page cache hits in a hundred take as long as a device read. That would be enough to read
 * every cached table again and again, so a slow read that follows a hit in the same region is ignored.
 *
 * The bytes are discarded: filling the block cache this fast would cause full garbage collections. They are not
 * verified, and failures are ignored, so warming never fails a read or reports damage. A region that the limits refuse
 * is not queued, because its next miss asks again.
 */
export class PageCacheWarmer {
  readonly #queue: ReadQueue;
  readonly #tableBytes: () => number;
  readonly #roomBytes: number;
  readonly #warmedBytes: Counter;
  /** By file and region: the monotonic time from which it may be read again. */
  readonly #repeatAtMs = new WeakMap<BlockFile, number[]>();
  /** By file and region: whether the page cache served its latest read. */
  readonly #wasHit = new WeakMap<BlockFile, boolean[]>();
  /** The monotonic time until which earlier reads have used up each rate. */
  readonly #spentUntilMs = { fast: Number.NEGATIVE_INFINITY, slow: Number.NEGATIVE_INFINITY };
  #inFlight = 0;
  #lastStartMs = Number.NEGATIVE_INFINITY;

  /** @param roomBytes what the page cache can hold. With more tables than that, warming would evict useful pages. */
  constructor(queue: ReadQueue, meter: Meter, tableBytes: () => number, roomBytes: number) {
    this.#queue = queue;
    this.#tableBytes = tableBytes;
    this.#roomBytes = roomBytes;
    this.#warmedBytes = meter.counter(
      'lsm_page_cache_warmed_bytes_total',
      {},
      { help: 'Bytes of SSTables read in the background to bring them into the page cache.' },
    );
  }

  /** Reports a read that the page cache has served. */
  hit(file: BlockFile, offset: number): void {
    let wasHit = this.#wasHit.get(file);
    if (wasHit === undefined) this.#wasHit.set(file, (wasHit = []));
    wasHit[Math.floor(offset / REGION_BYTES)] = true;
  }

  /** Reports a successful read that a `fast` or `slow` device has probably served. */
  missed(file: BlockFile, offset: number, length: number, device: keyof typeof LIMITS, nowMs: number): void {
    if (file.warm === undefined || length >= SEQUENTIAL_BYTES) return;
    const region = Math.floor(offset / REGION_BYTES);
    const wasHit = this.#wasHit.get(file);
    if (wasHit?.[region]) {
      wasHit[region] = false;
      return;
    }
    const { intervalMs, burst } = LIMITS[device];
    const spentUntilMs = Math.max(this.#spentUntilMs[device], nowMs - (burst - 1) * intervalMs);
    if (spentUntilMs > nowMs || this.#inFlight >= burst || !this.#hasSlot) return;
    if (this.#roomBytes === 0 || this.#tableBytes() > this.#roomBytes) return;
    const repeatAtMs = this.#repeatAtMs.get(file) ?? [];
    if (nowMs < (repeatAtMs[region] ?? nowMs)) return;
    repeatAtMs[region] = nowMs + REPEAT_AFTER_MS;
    this.#repeatAtMs.set(file, repeatAtMs);
    this.#spentUntilMs[device] = spentUntilMs + intervalMs;
    this.#lastStartMs = nowMs;
    this.#inFlight++;
    this.#queue.add(() => void this.#read(file, region));
  }

  /** Whether warming is active, has yet to read this offset, and needs only seconds for all tables. */
  willSoonCover(file: BlockFile, offset: number, nowMs: number): boolean {
    if (nowMs - this.#lastStartMs > ACTIVE_MS || this.#tableBytes() > SOON_BYTES) return false;
    return nowMs >= (this.#repeatAtMs.get(file)?.[Math.floor(offset / REGION_BYTES)] ?? nowMs);
  }

  get #hasSlot(): boolean {
    return this.#queue.hasFreeSlot || this.#inFlight + 1 <= this.#queue.concurrentMax * SLOT_SHARE;
  }

  async #read(file: BlockFile, region: number): Promise<void> {
    try {
      this.#warmedBytes.inc(await file.warm!(region * REGION_BYTES, (scratch ??= new Uint8Array(REGION_BYTES))));
    } catch {
      // The table was closed, or a read that needs these bytes will report the failure.
    }
    this.#inFlight--;
    this.#queue.finished();
  }
}

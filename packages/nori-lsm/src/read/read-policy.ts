/** About what an asynchronous read costs in addition. A read that blocks for less is better done synchronously. */
const ALLOWANCE_MS = 0.04;
/** Additional allowance for large reads, which take longer even from the page cache: 1 µs per KiB. */
const ALLOWANCE_MS_PER_BYTE = 0.001 / 1024;
/** The most that one read adds to the bucket, because the process may have been descheduled, and the bucket's size. */
const BLOCKING_MAX = { sampleMs: 1, excessMs: 8 };
/** The same while reads from a fast device overlap. Probes then queue behind them, and are few. */
const OVERLAPPED_MAX = { sampleMs: 0.06, excessMs: 1 };
/** Durations of a read that missed the page cache and was served by a fast device, such as a local SSD. */
const FAST_DEVICE_MS = { min: 0.03, max: 0.25 };
/** Bounds of the slow device reads less the fast ones. On a busy machine, many fast ones then wait for a core. */
const SLOW_READS = { min: -64, max: 8 };
/** After this many asynchronous reads that overlapped no other, there is only one caller. */
const LONE_READS_MAX = 4;
/** The reads of a single caller that block before one is deferred again, to find out whether others have come. */
const BLOCKING_READS = 64;
/** The pause after a probe, as a multiple of its excess. Probes then wait for the device 2% of the time. */
const PROBE_PAUSE_FACTOR = 50;
const PROBE_PAUSE_MS_MAX = 5_000;

/** The part of a read's duration that its size does not explain. */
export const waitOf = (durationMs: number, bytes: number): number => durationMs - bytes * ALLOWANCE_MS_PER_BYTE;

/** What has probably served a blocking read with this wait: the page cache, a fast device or a slow one. */
export const servedBy = (waitMs: number): 'cache' | 'fast' | 'slow' => {
  if (waitMs <= FAST_DEVICE_MS.min) return 'cache';
  return waitMs < FAST_DEVICE_MS.max ? 'fast' : 'slow';
};

/**
 * Decides whether reads block the event loop. The rule: a read is deferred if blocking costs more than deferring, and
 * something else can use the time.
 *
 * **Cost.** A leaky bucket: each blocking read adds its wait and removes the cost of an asynchronous read. The bucket
 * therefore fills if the mean wait is higher, however page cache hits and device reads are mixed. Blocking counts as
 * costly from when the bucket is full until it is empty. The duration of an asynchronous read includes the wait for the
 * event loop, so it says little about the disk. An occasional read therefore still blocks, as a probe.
 * On a fast device, the misses of point reads do not count while page cache warming is about to end them: overlapping
 * them would only compete with it.
 *
 * **Something else.** A blocking read hides the callers that wait behind it, but a deferred one lets them start their
 * reads. So reads stay deferred while they overlap. If they do not, they block, and one now and then is deferred as a
 * trial. A slow device would also delay timers and other requests, so its reads are deferred even for a single caller.
 */
export class ReadPolicy {
  /** The monotonic time from which the next read should be a probe. */
  probeAtMs = 0;
  #excessMs = 0;
  #isCostly = false;
  #slowReads = 0;
  #isSlowDevice = false;
  /** Asynchronous reads since two were last in flight together. */
  #loneReads = 0;
  /** Blocking reads until the next trial. */
  #blockingLeft = 0;

  /** Whether reads that can wait should be deferred, apart from probes. */
  get defers(): boolean {
    return this.#isCostly && (this.#isSlowDevice || this.#blockingLeft === 0);
  }

  /** Whether blocking is costly because of a slow device, such as a network volume. */
  get isSlow(): boolean {
    return this.#isCostly && this.#isSlowDevice;
  }

  /**
   * Records a blocking read.
   * @param waitMs see {@link waitOf}
   * @param inFlight the asynchronous reads, behind which it may have queued in the device
   * @param isPassing whether page cache warming is about to end such misses
   */
  blocked(waitMs: number, endMs: number, inFlight: number, isPassing: boolean): void {
    const source = servedBy(waitMs);
    this.#classifyDevice(source, inFlight);
    if (this.#blockingLeft > 0) this.#blockingLeft--;
    this.probeAtMs = endMs + Math.min((waitMs - ALLOWANCE_MS) * PROBE_PAUSE_FACTOR, PROBE_PAUSE_MS_MAX);
    if (isPassing && !this.#isCostly && !this.#isSlowDevice) return;

    const { sampleMs, excessMs } = this.#isCostly && !this.#isSlowDevice ? OVERLAPPED_MAX : BLOCKING_MAX;
    this.#excessMs = Math.max(0, Math.min(this.#excessMs + Math.min(waitMs - ALLOWANCE_MS, sampleMs), excessMs));
    if (this.#excessMs === 0) this.#isCostly = false;
    // Overlapping reads hide the speed of the device, so they wait until it is known.
    else if (this.#excessMs === excessMs && (source === 'fast' || this.#isSlowDevice)) this.#isCostly = true;
  }

  #classifyDevice(source: ReturnType<typeof servedBy>, inFlight: number): void {
    if (source === 'fast') this.#slowReads = Math.max(this.#slowReads - 1, SLOW_READS.min);
    else if (source === 'slow' && (inFlight === 0 || !this.#isCostly || this.#isSlowDevice)) {
      this.#slowReads = Math.min(this.#slowReads + 1, SLOW_READS.max);
    } else if (this.#excessMs === 0) this.#slowReads = Math.min(this.#slowReads, 0);
    if (this.#slowReads <= 0) this.#isSlowDevice = false;
    else if (this.#slowReads === SLOW_READS.max) this.#isSlowDevice = true;
  }

  /** Records the start of an asynchronous read beside `inFlight` others. */
  started(inFlight: number): void {
    this.#loneReads = inFlight > 0 ? 0 : this.#loneReads + 1;
  }

  /** Records the end of an asynchronous read. */
  finished(): void {
    if (this.#loneReads >= LONE_READS_MAX) this.#blockingLeft = BLOCKING_READS;
  }
}

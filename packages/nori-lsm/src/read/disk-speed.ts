/** About what an asynchronous read costs in addition. A read that blocks for less is better done synchronously. */
const ALLOWANCE_MS = 0.1;
/** Additional allowance for large reads, which take longer even from the page cache: 1 µs per KiB. */
const ALLOWANCE_MS_PER_BYTE = 0.001 / 1024;
/** The most that one read adds to the excess. The process may have been descheduled during it. */
const SAMPLE_MS_MAX = 1;
/** Durations of a read that missed the page cache and was served by a fast device, such as a local SSD. */
const FAST_DEVICE_MS = { min: 0.03, max: 0.25 };
/** How many slow reads the earlier reads from a fast device can cancel. */
const CREDIT_READS_MAX = 64;
const EXCESS_MS_MAX = 8;
/** The pause after a probe, as a multiple of its duration. Probes then block the event loop 0.5% of the time. */
const PROBE_PAUSE_FACTOR = 200;
const PROBE_PAUSE_MS_MAX = 5_000;

/** What has probably served a blocking read: the page cache, a fast device or a slow one. */
export const servedBy = (durationMs: number, bytes: number): 'cache' | 'fast' | 'slow' => {
  const waitMs = durationMs - bytes * ALLOWANCE_MS_PER_BYTE;
  if (waitMs <= FAST_DEVICE_MS.min) return 'cache';
  return waitMs < FAST_DEVICE_MS.max ? 'fast' : 'slow';
};

/**
 * Decides from the duration of blocking reads whether the disk is slow.
 *
 * It is a leaky bucket: each read adds its duration and removes an allowance. The bucket therefore fills if the mean
 * duration is above the allowance, however page cache hits and device reads are mixed. The disk counts as slow from
 * when the bucket is full until it is empty.
 *
 * On a busy machine, a thread that wakes from a read often waits for a core, which can raise the mean of a fast device
 * far above the allowance. Asynchronous reads would only add to that load. A read that a fast device has evidently
 * served therefore cancels one slow read, also a later one.
 *
 * The duration of an asynchronous read includes the wait for the event loop, so it says little about the disk. While
 * the disk is slow, an occasional read still blocks, as a probe.
 */
export class DiskSpeed {
  isSlow = false;
  /** While the disk is slow: the monotonic time from which the next read should be a probe. */
  probeAtMs = 0;
  #excessMs = 0;

  /** Records a blocking read, with its monotonic start and end time. */
  record(startMs: number, endMs: number, bytes: number): void {
    const durationMs = endMs - startMs;
    const waitMs = durationMs - bytes * ALLOWANCE_MS_PER_BYTE;
    const isFastDevice = servedBy(durationMs, bytes) === 'fast';
    const overMs = isFastDevice ? -SAMPLE_MS_MAX : Math.min(waitMs - ALLOWANCE_MS, SAMPLE_MS_MAX);
    // Page cache hits say nothing about the device, so they earn no credit.
    const leastMs = isFastDevice ? -CREDIT_READS_MAX * SAMPLE_MS_MAX : Math.min(0, this.#excessMs);
    this.#excessMs = Math.max(leastMs, Math.min(this.#excessMs + overMs, EXCESS_MS_MAX));
    if (this.#excessMs <= 0) this.isSlow = false;
    else if (this.#excessMs === EXCESS_MS_MAX) this.isSlow = true;
    if (this.isSlow) this.probeAtMs = endMs + Math.min(durationMs * PROBE_PAUSE_FACTOR, PROBE_PAUSE_MS_MAX);
  }
}

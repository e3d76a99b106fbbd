/** About what an asynchronous read costs in addition. A read that blocks for less is better done synchronously. */
const ALLOWANCE_MS = 0.1;
/** Additional allowance for large reads, which take longer even from the page cache: 1 µs per KiB. */
const ALLOWANCE_MS_PER_BYTE = 0.001 / 1024;
/** The most that one read adds to the excess. The process may have been descheduled during it. */
const SAMPLE_MS_MAX = 2;
const EXCESS_MS_MAX = 8;
/** The pause after a probe, as a multiple of its duration. Probes then block the event loop 0.5% of the time. */
const PROBE_PAUSE_FACTOR = 200;
const PROBE_PAUSE_MS_MAX = 5_000;

/**
 * Decides from the duration of blocking reads whether the disk is slow.
 *
 * It is a leaky bucket: each read adds its duration and removes an allowance. The bucket therefore fills if the mean
 * duration is above the allowance, however page cache hits and device reads are mixed. The disk counts as slow from
 * when the bucket is full until it is empty.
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
    const overMs = Math.min(durationMs - ALLOWANCE_MS - bytes * ALLOWANCE_MS_PER_BYTE, SAMPLE_MS_MAX);
    this.#excessMs = Math.max(0, Math.min(this.#excessMs + overMs, EXCESS_MS_MAX));
    if (this.#excessMs === 0) this.isSlow = false;
    else if (this.#excessMs === EXCESS_MS_MAX) this.isSlow = true;
    if (this.isSlow) this.probeAtMs = endMs + Math.min(durationMs * PROBE_PAUSE_FACTOR, PROBE_PAUSE_MS_MAX);
  }
}

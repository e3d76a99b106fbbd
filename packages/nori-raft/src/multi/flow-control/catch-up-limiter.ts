/** Size of one burst. */
const BYTES_MAX = 2 * 1024 * 1024;
/** Must exceed a node's peak write rate, or followers would never catch up. */
const BYTES_PER_MS = 200 * 1024;

/**
 * A token bucket for reading applied entries from disk for lagging followers. These reads block the event loop, so they
 * are done in bursts with pauses for other work.
 */
export class CatchUpLimiter {
  #bytes = BYTES_MAX;
  #atMs = 0;

  /** Whether a read may start now. If not, the follower's next heartbeat response triggers a retry. */
  mayRead(nowMs: number): boolean {
    this.#bytes = Math.min(BYTES_MAX, this.#bytes + (nowMs - this.#atMs) * BYTES_PER_MS);
    this.#atMs = nowMs;
    return this.#bytes > 0;
  }

  /** Charges a read to the bucket. */
  read(bytes: number): void {
    this.#bytes -= bytes;
  }
}

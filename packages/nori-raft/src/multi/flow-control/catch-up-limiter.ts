// How fast entries are read from disk for replicas that were away. The event loop stands still meanwhile: a piece at a time, and pauses between
// them, in which everybody else is served.

/** Of one piece. */
const BYTES_MAX = 2 * 1024 * 1024;
/** Above what a node writes at its busiest, or nobody would ever catch up. */
const BYTES_PER_MS = 200 * 1024;

export class CatchUpLimiter {
  #bytes = BYTES_MAX;
  #atMs = 0;

  /** Whether more may be read now; if not, whoever needs it asks again with its next answer to a heartbeat. */
  mayRead(nowMs: number): boolean {
    this.#bytes = Math.min(BYTES_MAX, this.#bytes + (nowMs - this.#atMs) * BYTES_PER_MS);
    this.#atMs = nowMs;
    return this.#bytes > 0;
  }

  /** So much was read. */
  read(bytes: number): void {
    this.#bytes -= bytes;
  }
}

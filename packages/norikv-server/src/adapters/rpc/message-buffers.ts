// A pool of buffers for outgoing messages. A node that serves gets sends 100 MB/s. Without reuse, every 64 MB would
// trigger a full garbage collection of about 50 ms.

/** Smaller messages use Node.js's own pool, which is cheap enough. */
const POOLED_BYTES_MIN = 4 * 1024;
/** Fits one flush of results plus the value that crosses the threshold. Larger messages are not pooled. */
const BUFFER_BYTES = 192 * 1024;
/** Free buffers that are kept. */
const FREE_MAX = 16;
/** A message counts by its length but keeps its whole buffer, so clients that do not read may not have many. */
const TAKEN_MAX = 32;

export class MessageBuffers {
  readonly #free: Buffer[] = [];
  #taken = 0;

  /** Returns an uninitialized buffer of `length` bytes. */
  take(length: number): Buffer {
    if (length < POOLED_BYTES_MIN || length >= BUFFER_BYTES || this.#taken >= TAKEN_MAX)
      return Buffer.allocUnsafe(length);
    this.#taken++;
    return (this.#free.pop() ?? Buffer.allocUnsafeSlow(BUFFER_BYTES)).subarray(0, length);
  }

  /** Call once for each buffer from {@link take}. @param isUnused whether it may be overwritten */
  give({ buffer, length }: Buffer, isUnused = true): void {
    if (buffer.byteLength !== BUFFER_BYTES || length === BUFFER_BYTES) return;
    this.#taken--;
    if (isUnused && this.#free.length < FREE_MAX) this.#free.push(Buffer.from(buffer));
  }
}

// A pool of buffers for outgoing messages. A node that serves gets sends 100 MB/s. Without reuse, every 64 MB would
// trigger a full garbage collection of about 50 ms.

/** Smaller messages use Node.js's own pool, which is cheap enough. */
const POOLED_BYTES_MIN = 4 * 1024;
/** Fits one flush of results plus the value that crosses the threshold. Larger messages are not pooled. */
const BUFFER_BYTES = 192 * 1024;
/** Free buffers that are kept. */
const FREE_MAX = 16;

export class MessageBuffers {
  readonly #free: Buffer[] = [];

  /** Returns an uninitialized buffer of `length` bytes. */
  take(length: number): Buffer {
    if (length < POOLED_BYTES_MIN || length > BUFFER_BYTES) return Buffer.allocUnsafe(length);
    return (this.#free.pop() ?? Buffer.allocUnsafeSlow(BUFFER_BYTES)).subarray(0, length);
  }

  /** Returns a buffer from {@link take} to the pool. It must no longer be in use. */
  give(message: Buffer): void {
    const { buffer } = message;
    if (buffer.byteLength !== BUFFER_BYTES || this.#free.length === FREE_MAX) return;
    this.#free.push(Buffer.from(buffer));
  }
}

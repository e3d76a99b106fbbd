// Memory of messages on their way out, used again when they are sent. A node that answers gets sends 100 MB a second: with
// new memory for each message V8 would collect its whole heap, which takes a core for a twentieth of a second, each time
// that 64 MB of it have gone by.

/** Smaller messages come from Node's own pool, at no cost worth saving. */
const POOLED_BYTES_MIN = 4 * 1024;
/** Size of a buffer: a turn's results, with room for the value that exceeds it. Larger messages are not pooled. */
const BUFFER_BYTES = 192 * 1024;
/** Free buffers that are kept. */
const FREE_MAX = 16;

/** Buffers for the messages of a node. */
export class MessageBuffers {
  readonly #free: Buffer[] = [];

  /** Memory of `length` bytes; its content is undefined. */
  take(length: number): Buffer {
    if (length < POOLED_BYTES_MIN || length > BUFFER_BYTES) return Buffer.allocUnsafe(length);
    return (this.#free.pop() ?? Buffer.allocUnsafeSlow(BUFFER_BYTES)).subarray(0, length);
  }

  /** Takes back memory that {@link take} gave out, when nothing reads it any more. */
  give(message: Buffer): void {
    const { buffer } = message;
    if (buffer.byteLength !== BUFFER_BYTES || this.#free.length === FREE_MAX) return;
    this.#free.push(Buffer.from(buffer));
  }
}

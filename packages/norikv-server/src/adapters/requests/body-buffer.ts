/**
 * Collects a body in one buffer. A list of its chunks would take hundreds of bytes for each, and a client can make
 * them one byte long. A body of one chunk is not copied.
 */
export class BodyBuffer {
  #buffer: Uint8Array = new Uint8Array(0);
  length = 0;

  get bytes(): Uint8Array {
    return this.#buffer.subarray(0, this.length);
  }

  /** @param expectedBytes the size of the whole body or its limit, beyond which the buffer does not double */
  push(chunk: Uint8Array, expectedBytes: number): void {
    const length = this.length + chunk.length;
    if (this.length === 0) this.#buffer = chunk;
    else {
      if (length > this.#buffer.length) {
        const grown = new Uint8Array(Math.max(length, Math.min(2 * length, expectedBytes)));
        grown.set(this.bytes);
        this.#buffer = grown;
      }
      this.#buffer.set(chunk, this.length);
    }
    this.length = length;
  }
}

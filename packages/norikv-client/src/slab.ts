import { markAsUntransferable } from 'node:worker_threads';

const SLAB_BYTES = 16 * 1024;
/** Larger arrays get their own buffer. */
const SHARED_BYTES_MAX = 2 * 1024;

/**
 * Allocates small byte arrays from shared slabs. With an ArrayBuffer per key and value, a client at 100,000 operations
 * per second spent a fifth of its time on garbage collection. Slabs are never reused: one lives as long as any array
 * allocated from it.
 */
export class Slab {
  #bytes: Uint8Array = new Uint8Array(0);
  #used = 0;

  copy(source: Uint8Array): Uint8Array {
    const { length } = source;
    if (length > SHARED_BYTES_MAX) return new Uint8Array(source);
    const copy = this.#cut(length);
    copy.set(source);
    return copy;
  }

  /** Encodes `text` as UTF-8. */
  encode(text: string): Uint8Array {
    if (text.length > SHARED_BYTES_MAX) return encoder.encode(text);
    // One UTF-16 code unit needs at most three bytes. Count them only if that bound is too large.
    const lengthMax = text.length * 3 <= SHARED_BYTES_MAX ? text.length * 3 : Buffer.byteLength(text);
    if (lengthMax > SHARED_BYTES_MAX) return encoder.encode(text);
    if (this.#used + lengthMax > this.#bytes.length) this.#renew();
    const { written } = encoder.encodeInto(text, this.#bytes.subarray(this.#used));
    return this.#cut(written);
  }

  #cut(length: number): Uint8Array {
    if (this.#used + length > this.#bytes.length) this.#renew();
    const start = this.#used;
    this.#used += length;
    return new Uint8Array(this.#bytes.buffer, start, length);
  }

  #renew(): void {
    // Not zeroed: every byte is written before it is exposed.
    this.#bytes = new Uint8Array(Buffer.allocUnsafeSlow(SLAB_BYTES).buffer);
    // Transferring one array would detach all others in the slab.
    markAsUntransferable(this.#bytes.buffer);
    this.#used = 0;
  }
}

const encoder = new TextEncoder();

// Node's ciphers return a new buffer for each call. Left to the collector, those buffers count as external memory, and
// every few dozen MiB of it start a full collection. These functions free them at once.

/** Small enough to stay in the processor's cache, and for `malloc` to reuse its memory. */
const SLICE_BYTES = 64 * 1024;

/** A cipher of `node:crypto` in a mode whose output is as long as its input, such as CTR or GCM. */
export interface StreamCipher {
  update(bytes: Uint8Array): Uint8Array;
}

/** Frees the result of {@link StreamCipher.update}, which is empty afterwards. */
export function freeOutput(output: Uint8Array): void {
  const buffer = output.buffer as ArrayBuffer;
  // Other runtimes may cut the output from a pool.
  if (output.length === buffer.byteLength) buffer.transfer(0);
}

/** Replaces `bytes` with their encryption or decryption, and leaves no buffer behind. */
export function cipherInPlace(cipher: StreamCipher, bytes: Uint8Array): void {
  for (let at = 0; at < bytes.length; at += SLICE_BYTES) {
    const output = cipher.update(bytes.length > SLICE_BYTES ? bytes.subarray(at, at + SLICE_BYTES) : bytes);
    bytes.set(output, at);
    freeOutput(output);
  }
}

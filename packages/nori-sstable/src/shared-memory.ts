// Buffers that back several values. These are ordinary ArrayBuffers, not SharedArrayBuffers.
import { Buffer } from 'node:buffer';
import { builtinModule } from 'nori-io';

/**
 * Allocates an uninitialized buffer whose views are returned to callers. Transferring one view to another thread would
 * detach all the others, so the buffer is marked untransferable, like Node's Buffer pool. Node then throws on a
 * transfer.
 */
export function sharedMemory(bytes: number): Uint8Array<ArrayBuffer> {
  // No need to zero it: it is written before it is read.
  const memory = Buffer.allocUnsafeSlow(bytes);
  return asSharedMemory(new Uint8Array(memory.buffer, memory.byteOffset, bytes));
}

const POOL_BYTES = 64 * 1024;
const POOLED_BYTES_MAX = 16 * 1024;

let pool = new Uint8Array(0);
let used = 0;

/**
 * Like {@link sharedMemory}, but small requests share a buffer, because allocating one for each block costs about as
 * much as reading the block from the page cache. Pool memory is never reused. Fill it at once: a caller that detaches
 * one value detaches the whole pool.
 */
export function pooledMemory(bytes: number): Uint8Array {
  if (bytes > POOLED_BYTES_MAX) return sharedMemory(bytes);
  // A detached pool has length 0.
  if (used + bytes > pool.length) {
    pool = sharedMemory(POOL_BYTES);
    used = 0;
  }
  const memory = pool.subarray(used, used + bytes);
  used += (bytes + 7) & ~7;
  return memory;
}

/** Marks an existing buffer as untransferable. */
function asSharedMemory<T extends Uint8Array>(memory: T): T {
  builtinModule('node:worker_threads').markAsUntransferable(memory.buffer);
  return memory;
}

// Buffers that back several values. These are ordinary ArrayBuffers, not SharedArrayBuffers.
import { Buffer } from 'node:buffer';
import { markAsUntransferable } from 'node:worker_threads';

/**
 * Allocates an uninitialized buffer whose views are returned to callers. Transferring one view to another thread would
 * detach all the others, so the buffer is marked untransferable, like Node's Buffer pool. Node then throws on a
 * transfer, or copies before version 21.
 */
export function sharedMemory(bytes: number): Uint8Array<ArrayBuffer> {
  // No need to zero it: it is written before it is read.
  const memory = Buffer.allocUnsafeSlow(bytes);
  return asSharedMemory(new Uint8Array(memory.buffer, memory.byteOffset, bytes));
}

/** Marks an existing buffer as untransferable. */
export function asSharedMemory<T extends Uint8Array>(memory: T): T {
  markAsUntransferable(memory.buffer);
  return memory;
}

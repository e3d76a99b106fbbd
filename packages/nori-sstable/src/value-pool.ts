import { placeAlike } from './copy.js';
import { sharedMemory } from './shared-memory.js';

const POOL_BYTES = 16 * 1024;
const POOLED_BYTES_MAX = 2048;

let pool = new Uint8Array(0);
let used = 0;

/**
 * Copies `source[start..end)`, which may be in a SharedArrayBuffer. Copies of up to 2 KiB share a 16 KiB pool, because
 * a separate allocation would cost more than the copy. Pool memory is never reused.
 */
export function copyOut(source: Uint8Array, start: number, end: number): Uint8Array {
  const length = end - start;
  const shift = placeAlike(0, source, start);
  if (length > POOLED_BYTES_MAX) {
    const copy =
      source.buffer instanceof SharedArrayBuffer
        ? new Uint8Array(shift + length).subarray(shift)
        : new Uint8Array(length);
    copy.set(source.subarray(start, end));
    return copy;
  }
  used = placeAlike(used, source, start);
  // An empty pool is either unallocated or was detached by a caller.
  if (pool.length === 0 || used + length > pool.length) {
    pool = sharedMemory(POOL_BYTES);
    used = shift;
  }
  // Creating a view costs as much as the copy, so avoid it where possible.
  pool.set(length === source.length ? source : source.subarray(start, end), used);
  const copy = pool.subarray(used, used + length);
  used += length;
  return copy;
}

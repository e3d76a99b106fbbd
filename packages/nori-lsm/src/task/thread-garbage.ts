import { getHeapStatistics } from 'node:v8';

const GROWTH_BYTES_MAX = 6 * 1024 * 1024;

let leastBytes = Number.POSITIVE_INFINITY;

/**
 * Frees the buffers that a worker thread has dropped, if the process has `--expose-gc`. V8 would let 64 MiB of them
 * accumulate in each thread, and with large values every table takes megabytes. A thread's heap is small, so this is
 * quick.
 */
export const collectThreadGarbage = (): void => {
  if (globalThis.gc === undefined) return;
  const bytes = getHeapStatistics().external_memory;
  leastBytes = Math.min(leastBytes, bytes);
  if (bytes < leastBytes + GROWTH_BYTES_MAX) return;
  globalThis.gc();
  leastBytes = Number.POSITIVE_INFINITY;
};

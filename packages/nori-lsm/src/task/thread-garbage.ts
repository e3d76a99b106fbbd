import { getHeapStatistics } from 'node:v8';

/** An idle thread has less than half of this. */
const BUFFER_BYTES_MAX = 12 * 1024 * 1024;

/**
 * Frees the buffers that a worker thread has dropped, if the process has `--expose-gc`. V8 would let 64 MiB of them
 * accumulate in each thread, and with large values every table takes megabytes. A thread's heap is small, so this is
 * quick.
 */
export const collectThreadGarbage = (): void => {
  if (globalThis.gc !== undefined && getHeapStatistics().external_memory > BUFFER_BYTES_MAX) globalThis.gc();
};

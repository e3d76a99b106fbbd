// Keeps the memory of a command that streams gigabytes close to that of a short run. Left alone, V8 lets 64 MiB of dead
// buffers accumulate, and grows its young generation by another 30 MiB.
import { performance } from 'node:perf_hooks';
import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { garbageCollector } from './idle-collector.js';

const CHECK_MS = 10;
const GROWTH_BYTES_MAX = 16 * 1024 * 1024;
/** Collections get at most this share of the time, however large the heap is. */
const TIME_SHARE_MAX = 0.15;

/** Lasts until the process ends, and does not keep it alive. */
export const limitGarbage = (): void => {
  setFlagsFromString('--semi-space-growth-factor=1');
  const collect = garbageCollector();
  /** The least size since the last collection, which frees buffers in the background. */
  let leastBytes = Number.POSITIVE_INFINITY;
  let notBeforeMs = 0;
  const check = (): void => {
    const bytes = getHeapStatistics().external_memory;
    leastBytes = Math.min(leastBytes, bytes);
    const startMs = performance.now();
    if (bytes < leastBytes + GROWTH_BYTES_MAX || startMs < notBeforeMs) return;
    collect();
    leastBytes = Number.POSITIVE_INFINITY;
    notBeforeMs = startMs + (performance.now() - startMs) / TIME_SHARE_MAX;
  };
  setInterval(check, CHECK_MS).unref();
};

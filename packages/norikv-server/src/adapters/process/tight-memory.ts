// V8 lets 64 MiB of dead buffers accumulate in each thread, and more while a collection runs. Large values produce
// that much within a second, and a small container has no room for it.
import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { collectIncrementally, garbageCollector } from './idle-collector.js';

const CHECK_MS = { busy: 20, quiet: 250 };
const GROWTH_BYTES_MAX = 24 * 1024 * 1024;
/** Less growth between two checks counts as quiet. */
const QUIET_BYTES = 256 * 1024;
/** Collections start early once the process has this share of its memory. */
const RESIDENT_SHARE = 0.55;

/** Call before any thread starts. The timer does not keep the process alive. */
export const collectBuffersEarly = (usableBytes: number): void => {
  const collect = garbageCollector();
  // nori-lsm's threads then collect their own.
  setFlagsFromString('--expose-gc');
  let leastBytes = Number.POSITIVE_INFINITY;
  let lastBytes = 0;
  let quietChecks = 0;
  const check = (): void => {
    const bytes = getHeapStatistics().external_memory;
    leastBytes = Math.min(leastBytes, bytes);
    if (bytes > leastBytes + GROWTH_BYTES_MAX && process.memoryUsage.rss() > RESIDENT_SHARE * usableBytes) {
      collectIncrementally(collect, { compacts: false });
      leastBytes = bytes;
    }
    quietChecks = Math.abs(bytes - lastBytes) < QUIET_BYTES ? quietChecks + 1 : 0;
    lastBytes = bytes;
    setTimeout(check, quietChecks * CHECK_MS.busy < CHECK_MS.quiet ? CHECK_MS.busy : CHECK_MS.quiet).unref();
  };
  check();
};

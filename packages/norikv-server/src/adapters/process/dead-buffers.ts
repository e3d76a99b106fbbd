// V8 lets 64 MiB of dead buffers accumulate in each thread, and more while a collection runs. Large values produce
// that much within a second, and a small container has no room for it. V8 also frees them by full collections,
// and has no flag that makes a scavenge come first.
import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { collectIncrementally, garbageCollector } from './idle-collector.js';

const CHECK_MS = { busy: 20, quiet: 250 };
const GROWTH_BYTES_MAX = { scavenge: 16 * 1024 * 1024, full: 24 * 1024 * 1024 };
/** Less growth between two checks counts as quiet. */
const QUIET_BYTES = 256 * 1024;
/** Full collections start early once the process has this share of its memory. */
const RESIDENT_SHARE = 0.55;

/** 0 while the process is out of open files, because Linux reports the size in one. */
const residentBytes = (): number => {
  try {
    return process.memoryUsage.rss();
  } catch {
    return 0;
  }
};

/** Frees the buffers on this thread. On a busy machine, V8's own threads are too late to prevent a full collection. */
const scavengeAndSweep = (): void => {
  setFlagsFromString('--no-concurrent-array-buffer-sweeping');
  garbageCollector()({ type: 'minor' });
  setFlagsFromString('--concurrent-array-buffer-sweeping');
};

/**
 * Scavenges whenever buffers have accumulated. Call before any thread starts. The timer does not keep the process alive.
 * @param usableBytes if memory is tight. A full collection then frees the buffers that outlive the scavenges
 */
export const collectBuffersEarly = (usableBytes: number = Number.POSITIVE_INFINITY): void => {
  const collect = garbageCollector();
  // nori-lsm's threads then collect their own.
  if (Number.isFinite(usableBytes)) setFlagsFromString('--expose-gc');
  /** The least size since each kind of collection. A full one frees buffers in the background. */
  const leastBytes = { scavenge: Number.POSITIVE_INFINITY, full: Number.POSITIVE_INFINITY };
  let lastBytes = 0;
  let quietChecks = 0;
  const check = (): void => {
    const bytes = getHeapStatistics().external_memory;
    leastBytes.scavenge = Math.min(leastBytes.scavenge, bytes);
    leastBytes.full = Math.min(leastBytes.full, bytes);
    if (bytes > leastBytes.full + GROWTH_BYTES_MAX.full && residentBytes() > RESIDENT_SHARE * usableBytes) {
      collectIncrementally(collect, { compacts: false });
      leastBytes.full = leastBytes.scavenge = bytes;
    } else if (bytes > leastBytes.scavenge + GROWTH_BYTES_MAX.scavenge) {
      scavengeAndSweep();
      leastBytes.scavenge = getHeapStatistics().external_memory;
    }
    quietChecks = Math.abs(bytes - lastBytes) < QUIET_BYTES ? quietChecks + 1 : 0;
    lastBytes = bytes;
    setTimeout(check, quietChecks * CHECK_MS.busy < CHECK_MS.quiet ? CHECK_MS.busy : CHECK_MS.quiet).unref();
  };
  check();
};

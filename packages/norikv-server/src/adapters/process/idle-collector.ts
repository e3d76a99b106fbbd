// Releases memory after load. V8 schedules full collections by allocation, so an idle node would keep its garbage for
// minutes. A collection can pause the node for more than 100 ms, so these steps wait until the node is idle:
//
// 1. The storage engine frees its spare buffers and threads. Its next flush has to start a thread.
// 2. A compacting collection frees the garbage. Node.js 20 returns the free pages to the system, but 24 keeps them.
// 3. A last-resort collection returns them. It cannot replace step 2: Node.js 20 runs it as a minor collection, and its
//    pause is predictable only once the live size of the heap is known.
import { performance } from 'node:perf_hooks';
import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

const CHECK_MS = 5_000;
/** The node is idle while its event loop utilization is at most this. */
const BUSY_SHARE_MAX = 0.1;
/** Consecutive idle checks before memory is released. */
const QUIET_CHECKS = 3;
/** The time between the two collections, in which the node sends heartbeats and renews its leases. */
const BETWEEN_COLLECTIONS_MS = 1_000;
/** Step 3 takes about 1.5 ms per MiB of live heap. A larger heap omits it, to stay far below an election timeout. */
const LAST_RESORT_HEAP_BYTES_MAX = 128 * 1024 * 1024;
const LAST_RESORT = { type: 'major', execution: 'sync', flavor: 'last-resort' } as const;

type Collect = (options?: typeof LAST_RESORT) => void;

/** Obtains V8's `gc` function, which Node.js exposes only through this flag. */
export const garbageCollector = (): Collect => {
  setFlagsFromString('--expose-gc');
  const collect = runInNewContext('gc') as Collect;
  setFlagsFromString('--no-expose-gc');
  return collect;
};

/** Also compacts the heap. Otherwise the survivors of a burst, such as new watches, keep half-empty pages resident. */
const compact = (collect: Collect): void => {
  setFlagsFromString('--compact-on-every-full-gc');
  // With an argument, even `undefined`, V8 would collect only the young generation.
  collect();
  setFlagsFromString('--no-compact-on-every-full-gc');
};

const isIdleSince = (start: ReturnType<typeof performance.eventLoopUtilization>): boolean =>
  performance.eventLoopUtilization(start).utilization <= BUSY_SHARE_MAX;

/**
 * Releases memory each time the process becomes idle. The timers do not keep the process alive.
 * @param release frees spare buffers; garbage is collected afterwards
 */
export const releaseMemoryWhenIdle = (
  release: () => Promise<void>,
  collect: Collect = garbageCollector(),
  heapBytes = (): number => getHeapStatistics().used_heap_size,
): NodeJS.Timeout => {
  let last = performance.eventLoopUtilization();
  let quietChecks = 0;
  /** A collection must not count as load, or a slow one would lead to the next. */
  const collectUncounted: Collect = (...options) => {
    const start = performance.eventLoopUtilization();
    collect(...options);
    last = { ...last, active: last.active + performance.eventLoopUtilization(start).active };
  };
  const returnPagesSoon = (): void => {
    const start = performance.eventLoopUtilization();
    const attempt = (): void => {
      // After new load, the steps start over.
      if (quietChecks < QUIET_CHECKS) return;
      if (isIdleSince(start)) collectUncounted(LAST_RESORT);
      else returnPagesSoon();
    };
    setTimeout(attempt, BETWEEN_COLLECTIONS_MS).unref();
  };
  const check = async (): Promise<void> => {
    quietChecks = isIdleSince(last) ? quietChecks + 1 : 0;
    last = performance.eventLoopUtilization();
    if (quietChecks !== QUIET_CHECKS) return;
    // The storage reports its own errors, and the release is tried again after the next load.
    await release().catch(() => {});
    compact(collectUncounted);
    if (heapBytes() <= LAST_RESORT_HEAP_BYTES_MAX) returnPagesSoon();
  };
  return setInterval(check, CHECK_MS).unref();
};

// Releases memory after load: first the storage engine's spare buffers, then garbage. V8 schedules full collections by
// allocation, so an idle node would keep its garbage for minutes. A collection can pause the node for more than 100 ms,
// so it waits until the node is idle. The node then uses about a quarter less memory, and its next flush has to start a
// thread.
import { performance } from 'node:perf_hooks';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

const CHECK_MS = 5_000;
/** The node is idle while its event loop utilization is at most this. */
const BUSY_SHARE_MAX = 0.1;
/** Consecutive idle checks before memory is released. */
const QUIET_CHECKS = 3;

/** Obtains V8's `gc` function, which Node.js exposes only through this flag. */
export const garbageCollector = (): (() => void) => {
  setFlagsFromString('--expose-gc');
  const collect = runInNewContext('gc') as () => void;
  setFlagsFromString('--no-expose-gc');
  return collect;
};

/** Also compacts the heap. Otherwise the survivors of a burst, such as new watches, keep half-empty pages resident. */
const compactingCollector =
  (collect: () => void): (() => void) =>
  () => {
    setFlagsFromString('--compact-on-every-full-gc');
    collect();
    setFlagsFromString('--no-compact-on-every-full-gc');
  };

/**
 * Releases memory each time the process becomes idle. The timer does not keep the process alive.
 * @param release frees spare buffers; garbage is collected afterwards
 */
export const releaseMemoryWhenIdle = (
  release: () => Promise<void>,
  collect = compactingCollector(garbageCollector()),
): NodeJS.Timeout => {
  let last = performance.eventLoopUtilization();
  let quietChecks = 0;
  const check = (): void => {
    const now = performance.eventLoopUtilization();
    const { utilization } = performance.eventLoopUtilization(now, last);
    last = now;
    quietChecks = utilization > BUSY_SHARE_MAX ? 0 : quietChecks + 1;
    // The storage reports its own errors, and the release is tried again after the next load. `collect` must get no
    // argument: with any, even `undefined`, V8 collects only the young generation.
    if (quietChecks === QUIET_CHECKS) {
      void release()
        .catch(() => {})
        .then(() => collect());
    }
  };
  return setInterval(check, CHECK_MS).unref();
};

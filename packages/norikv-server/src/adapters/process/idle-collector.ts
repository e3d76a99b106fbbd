// Gives memory back after load: first what the storage holds for the next writes, then garbage. V8 collects its whole heap when enough was
// allocated since the last time, which an idle node hardly does: a minute after its last load it still held on to what this had left. It
// stops the node for 40 to 80 ms or, when three nodes on two cores do it at once, up to 150: so it waits until there is little to do.
import { performance } from 'node:perf_hooks';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

const CHECK_MS = 5_000;
/** The node has little to do while its event loop is busy for no more than this share of the time. */
const BUSY_SHARE_MAX = 0.1;
/** Checks in a row that must have found little to do. */
const QUIET_CHECKS = 3;

/** V8's own collector, which Node gives out in no other way. */
const garbageCollector = (): (() => void) => {
  setFlagsFromString('--expose-gc');
  const collect = runInNewContext('gc') as () => void;
  setFlagsFromString('--no-expose-gc');
  return collect;
};

/**
 * Gives memory back whenever this process has become idle. Does not keep the process alive.
 * @param release lets go of what only the next load needs; garbage is collected when it has
 */
export const releaseMemoryWhenIdle = (release: () => Promise<void>, collect = garbageCollector()): NodeJS.Timeout => {
  let last = performance.eventLoopUtilization();
  let quietChecks = 0;
  const check = (): void => {
    const now = performance.eventLoopUtilization();
    const { utilization } = performance.eventLoopUtilization(now, last);
    last = now;
    quietChecks = utilization > BUSY_SHARE_MAX ? 0 : quietChecks + 1;
    // A storage that cannot be written says so itself, and is asked again after the next load.
    // Without an argument V8 collects its whole heap; with any other, `undefined` too, only what is young.
    if (quietChecks === QUIET_CHECKS) {
      void release()
        .catch(() => {})
        .then(() => collect());
    }
  };
  return setInterval(check, CHECK_MS).unref();
};

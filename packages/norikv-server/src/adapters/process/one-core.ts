// Keeps the other threads from delaying the event loop while the process has less than two cores. V8's compiler would
// take half of the core for seconds, and a scavenge would wait for a helper that has no core to run on.
import { readdirSync } from 'node:fs';
import { constants, getPriority, setPriority } from 'node:os';
import { performance } from 'node:perf_hooks';
import { setFlagsFromString } from 'node:v8';
import { readOrEmpty } from '../../config/cgroup.js';
import { machineCores } from './machine-cores.js';

/** As for the threads of flushes and compactions. */
const NICENESS = 10;
const CHECK_MS = 1_000;
/** An idle node does not read the cgroup's files. */
const BUSY_SHARE_MIN = 0.1;

/** Only Linux has a priority for each thread. An unprivileged process cannot raise it again. */
const lowerHelperPriority = (): void => {
  try {
    const priority = Math.min(constants.priority.PRIORITY_LOW, getPriority() + NICENESS);
    for (const thread of readdirSync('/proc/self/task')) {
      if (readOrEmpty(`/proc/self/task/${thread}/comm`).includes('V8Worker')) setPriority(Number(thread), priority);
    }
  } catch {
    // The threads keep their priority.
  }
};

const SYSTEM = {
  machineCores,
  setFlagsFromString,
  lowerHelperPriority,
  busyMs: (): number => performance.eventLoopUtilization().active,
};

/** Also follows later changes of the affinity or the quota. The timer does not keep the process alive. */
export const adaptToOneCore = (system = SYSTEM): NodeJS.Timeout => {
  let hasOne = false;
  let busyMs = system.busyMs();
  const adapt = (): void => {
    const hadOne = hasOne;
    hasOne = system.machineCores() < 2;
    if (hasOne === hadOne) return;
    system.setFlagsFromString(hasOne ? '--no-parallel-scavenge' : '--parallel-scavenge');
    if (hasOne) system.lowerHelperPriority();
  };
  const check = (): void => {
    const busyBeforeMs = busyMs;
    busyMs = system.busyMs();
    if (busyMs - busyBeforeMs >= BUSY_SHARE_MIN * CHECK_MS) adapt();
  };
  adapt();
  return setInterval(check, CHECK_MS).unref();
};

// Keeps the other threads from delaying the event loop while the process has less than two cores. V8's compiler would
// take half of the core for seconds, and a scavenge would wait for a helper that has no core to run on.
import { readdirSync } from 'node:fs';
import { constants, getPriority, setPriority } from 'node:os';
import { performance } from 'node:perf_hooks';
import { setFlagsFromString } from 'node:v8';
import { readOrEmpty } from '../../config/cgroup.js';
import { machineCores, throttledPeriods } from './machine-cores.js';
import { paceToQuota } from './quota-pacer.js';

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
  throttledPeriods,
  setFlagsFromString,
  lowerHelperPriority,
  paceToQuota,
  busyMs: (): number => performance.eventLoopUtilization().active,
};

/**
 * Also follows later changes of the affinity or the quota. Once a quota has stopped the process, it paces the event loop
 * until that is idle. The timers do not keep the process alive.
 */
export const adaptToOneCore = (system = SYSTEM): NodeJS.Timeout => {
  let cores = Number.POSITIVE_INFINITY;
  let periods = system.throttledPeriods();
  let busyMs = system.busyMs();
  let pacer: NodeJS.Timeout | undefined;
  const endPacing = (): void => {
    clearInterval(pacer);
    pacer = undefined;
  };
  const adapt = (): void => {
    const before = { cores, periods };
    cores = system.machineCores();
    if (cores !== before.cores) endPacing();
    const hasOne = cores < 2;
    const hadOne = before.cores < 2;
    if (hasOne !== hadOne) system.setFlagsFromString(hasOne ? '--no-parallel-scavenge' : '--parallel-scavenge');
    if (!hasOne) return;
    if (!hadOne) system.lowerHelperPriority();
    periods = system.throttledPeriods();
    if (periods > before.periods) pacer ??= system.paceToQuota(cores);
  };
  const check = (): void => {
    const busyBeforeMs = busyMs;
    busyMs = system.busyMs();
    if (busyMs - busyBeforeMs >= BUSY_SHARE_MIN * CHECK_MS) adapt();
    else endPacing();
  };
  adapt();
  return setInterval(check, CHECK_MS).unref();
};

// How many cores this process may use, and how idle the machine is.
import { availableParallelism } from 'node:os';
import { cgroupDirs, lowestLimit, type ReadText, readOrEmpty } from '../../config/cgroup.js';

/** The cores of the machine or of the CPU affinity, or a lower quota of a cgroup, whose fraction Node.js drops. */
export const machineCores = (read: ReadText = readOrEmpty, cores = availableParallelism()): number => {
  const quotas = cgroupDirs('cpu', read).map((dir) => {
    const text = read(`${dir}/cpu.max`) || `${read(`${dir}/cpu.cfs_quota_us`)} ${read(`${dir}/cpu.cfs_period_us`)}`;
    const [quota, period] = text.split(' ').map(Number);
    return quota! / period!;
  });
  return lowestLimit([cores, ...quotas]);
};

/** The unit of the times in `/proc/stat`. */
const TICK_MS = 10;

/**
 * The time that the machine's cores have been idle or waiting for I/O. Undefined without `/proc/stat`, or if a sandbox
 * fills that with zeros. `os.cpus()` leaves out the I/O wait, and reads a file for each core.
 */
export const machineIdleMs = (read: ReadText = readOrEmpty): number | undefined => {
  const [, idle, ioWait] = /^cpu +\d+ \d+ \d+ (\d+) (\d+)/.exec(read('/proc/stat')) ?? [];
  return (Number(idle) + Number(ioWait)) * TICK_MS || undefined;
};

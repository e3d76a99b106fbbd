// How many cores this process may use.
import { availableParallelism } from 'node:os';
import { cgroupDirs, lowestLimit, type ReadText, readOrEmpty } from '../../config/cgroup.js';

/** The cores of the machine or of the CPU affinity, or a lower quota of a cgroup, which Node.js 20 ignores. */
export const machineCores = (read: ReadText = readOrEmpty, cores = availableParallelism()): number => {
  const quotas = cgroupDirs('cpu', read).map((dir) => {
    const text = read(`${dir}/cpu.max`) || `${read(`${dir}/cpu.cfs_quota_us`)} ${read(`${dir}/cpu.cfs_period_us`)}`;
    const [quota, period] = text.split(' ').map(Number);
    return quota! / period!;
  });
  return lowestLimit([cores, ...quotas]);
};

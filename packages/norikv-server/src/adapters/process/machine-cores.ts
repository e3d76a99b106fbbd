// How many cores this process may use.
import { readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { posix } from 'node:path';

export const readOrEmpty = (path: string): string => {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
};

/** The cores of the machine or of the CPU affinity, or a lower quota of a cgroup, which Node.js 20 ignores. */
export const machineCores = (read: (path: string) => string = readOrEmpty, cores = availableParallelism()): number => {
  const legacy = ['quota', 'period'].map((name) => read(`/sys/fs/cgroup/cpu/cpu.cfs_${name}_us`).trim());
  const quotas = [legacy.join(' ')];
  for (let group = /^0::(\/.*)$/m.exec(read('/proc/self/cgroup'))?.[1] ?? '/'; ; group = posix.dirname(group)) {
    quotas.push(read(posix.join('/sys/fs/cgroup', group, 'cpu.max')));
    if (group === '/') break;
  }
  const limits = quotas.map((text) => text.split(' ').map(Number)).map(([quota, period]) => quota! / period!);
  return Math.min(cores, ...limits.filter((limit) => limit > 0));
};

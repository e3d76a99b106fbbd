import { readFileSync } from 'node:fs';

/** Linux reports times in ticks of this length on all architectures that Node.js supports. */
const TICK_MS = 10;

/** Linux adds a program's time, and that of the children it has waited for, to its parent's when it has ended. */
const endedChildrenMs = (): number => {
  if (process.platform !== 'linux') return 0;
  // The fields after the program's name, which may contain spaces, begin with the third: see proc_pid_stat(5).
  const fields = readFileSync('/proc/self/stat', 'latin1').split(') ').at(-1)!.split(' ');
  return (Number(fields[13]) + Number(fields[14])) * TICK_MS;
};

/** The CPU time of this process and its threads. On Linux it includes the child processes that have ended. */
export const cpuTimeMs = (): number => {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000 + endedChildrenMs();
};

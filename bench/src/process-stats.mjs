// Reads the CPU time, memory usage and traffic of processes from /proc. Without /proc, the values are NaN.
import { readdirSync, readFileSync } from 'node:fs';

/** USER_HZ, the unit of CPU time in /proc. It is 100 on every Linux that Node supports. */
const TICKS_PER_S = 100;

const read = (path) => {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
};

/** Cumulative user and system time of all threads, in seconds. */
export const cpuSecondsOf = (pid) => {
  const text = read(`/proc/${pid}/stat`);
  // The second field is the program name in parentheses, which may contain spaces.
  const fields = text.slice(text.lastIndexOf(')') + 2).split(' ');
  return (Number(fields[11]) + Number(fields[12])) / TICKS_PER_S;
};

/** Cumulative CPU time of the main thread, which runs the event loop, in seconds. */
export const loopSecondsOf = (pid) => Number.parseInt(read(`/proc/${pid}/task/${pid}/schedstat`), 10) / 1e9;

/** The processes that a process has started. */
export const childrenOf = (pid) =>
  readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name) && read(`/proc/${name}/status`).includes(`\nPPid:\t${pid}\n`))
    .map(Number);

/** @type {() => number} Cumulative bytes that all processes have sent over loopback, with packet headers. */
export const loopbackBytes = () => Number(/^\s*lo:\s*(\d+)/m.exec(read('/proc/net/dev'))?.[1] ?? Number.NaN);

/** Peak resident memory, in MiB. */
export const peakResidentMibOf = (pid) =>
  Number(/^VmHWM:\s+(\d+) kB/m.exec(read(`/proc/${pid}/status`))?.[1] ?? Number.NaN) / 1024;

/** Current resident memory, in MiB. */
export const residentMibOf = (pid) =>
  Number(/^VmRSS:\s+(\d+) kB/m.exec(read(`/proc/${pid}/status`))?.[1] ?? Number.NaN) / 1024;

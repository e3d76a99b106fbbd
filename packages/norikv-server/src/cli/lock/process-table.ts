// Lists running processes: from /proc on Linux, none on Windows, and with `ps` elsewhere. Zombies do not count.
import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';

export interface ProcessEntry {
  readonly pid: number;
  readonly parent: number;
  readonly group: number;
  /** When it started, in the platform's unit. Tells apart the processes that have had one ID. */
  readonly start: number;
}

const HAS_PROC = process.platform === 'linux';

/** Empty if the process has ended, or belongs to another user. */
const readProc = (pid: number, file: string): string => {
  try {
    return readFileSync(`/proc/${pid}/${file}`, 'latin1');
  } catch {
    return '';
  }
};

const fromProc = (pid: number): ProcessEntry | undefined => {
  const stat = readProc(pid, 'stat');
  // The fields of proc_pid_stat(5) from the third on. The second is a name that may contain anything.
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  // A process also shows as a zombie while only its main thread has ended.
  if (stat === '' || (fields[0] === 'Z' && fields[17] === '1')) return undefined;
  return { pid, parent: Number(fields[1]), group: Number(fields[2]), start: Number(fields[19]) };
};

const fromPs = (...selection: string[]): ProcessEntry[] => {
  if (process.platform === 'win32') return [];
  const columns = ['pid', 'ppid', 'pgid', 'stat', 'lstart'].flatMap((name) => ['-o', `${name}=`]);
  const { stdout } = spawnSync('/bin/ps', [...selection, ...columns], { encoding: 'utf8', env: { LC_ALL: 'C' } });
  return [...(stdout ?? '').matchAll(/^ *(\d+) +(\d+) +(\d+) +[^Z ]+ +(.+)$/gm)].map(
    ([, pid, parent, group, start]) => ({
      pid: Number(pid),
      parent: Number(parent),
      group: Number(group),
      start: Date.parse(start!),
    }),
  );
};

export const findProcess = (pid: number): ProcessEntry | undefined =>
  HAS_PROC ? fromProc(pid) : fromPs('-p', String(pid))[0];

export const listProcesses = (): ProcessEntry[] =>
  HAS_PROC
    ? readdirSync('/proc').flatMap((name) => (/^\d+$/.test(name) && fromProc(Number(name))) || [])
    : fromPs('-A');

/** The `NAME=VALUE` pairs with which a process has started. Only Linux reports them. */
export const environmentOf = (pid: number): string[] => readProc(pid, 'environ').split('\0');

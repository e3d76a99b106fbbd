// How much memory this process may use.
import { totalmem } from 'node:os';
import { cgroupDirs, lowestLimit, type ReadText, readOrEmpty } from './cgroup.js';

/** The memory that is available to a process. */
export interface MachineMemory {
  /** The machine's memory, or the process's limit if that is lower. */
  readonly usableBytes: number;
  /** Whether `usableBytes` is a limit, as in a container or with systemd's `MemoryMax=`. */
  readonly isLimited: boolean;
}

const LIMIT_FILES = ['memory.max', 'memory.high', 'memory.limit_in_bytes'];

export const machineMemory = (read: ReadText = readOrEmpty): MachineMemory => {
  // `constrainedMemory` can miss the limits of the cgroup's ancestors.
  const limits = cgroupDirs('memory', read).flatMap((dir) => LIMIT_FILES.map((file) => read(`${dir}/${file}`)));
  const limit = lowestLimit([process.constrainedMemory(), ...limits]);
  const isLimited = limit < totalmem();
  return { usableBytes: isLimited ? limit : totalmem(), isLimited };
};

// How much memory this process may use.
import { totalmem } from 'node:os';

/** The memory that is available to a process. */
export interface MachineMemory {
  /** The machine's memory, or the process's limit if that is lower. */
  readonly usableBytes: number;
  /** Whether `usableBytes` is a limit, as in a container or with systemd's `MemoryMax=`. */
  readonly isLimited: boolean;
}

export const machineMemory = (): MachineMemory => {
  const limit = process.constrainedMemory();
  // Without a known limit, this is 0 or more than the machine has.
  const isLimited = limit > 0 && limit < totalmem();
  return { usableBytes: isLimited ? limit : totalmem(), isLimited };
};

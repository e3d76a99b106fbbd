// How much memory this process may use.
import { totalmem } from 'node:os';

/** The machine's memory in bytes, or the process's limit if that is lower, as in a container. */
export const usableMemoryBytes = (): number => {
  const limit = process.constrainedMemory();
  // Without a known limit, this is 0 or more than the machine has.
  return limit > 0 ? Math.min(limit, totalmem()) : totalmem();
};

// How much memory this process may use.
import { totalmem } from 'node:os';

/** In bytes: the machine's, or what the process is limited to if that is less, as in a container. */
export const usableMemoryBytes = (): number => {
  const limit = process.constrainedMemory();
  // 0 or more than there is: no limit is set, or none is known.
  return limit > 0 ? Math.min(limit, totalmem()) : totalmem();
};

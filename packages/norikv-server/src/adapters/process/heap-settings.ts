// V8 flags that make full garbage collections rare. On a small machine, one takes 100 ms of both cores and delays the
// clients of this node and of its peers.
import { setFlagsFromString } from 'node:v8';

const SETTINGS = [
  // V8 would treat objects that survive a burst of writes as long-lived, and allocate their successors in the old
  // generation.
  '--no-allocation-site-pretenuring',
  // Let the heap grow to four times its live size, instead of 1.5 to 2 times, before a full collection.
  '--heap-growing-percent=300',
];

/** Call before loading anything else. */
export const prepareHeap = (): void => {
  for (const setting of SETTINGS) setFlagsFromString(setting);
};

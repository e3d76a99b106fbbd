// Tells V8 how a node uses its heap (docs/decisions.md, "Memory"). Collecting all of it takes a node 100 ms of both cores of a small machine,
// and whoever waits for the node, or for a neighbour of it, waits as long.
import { setFlagsFromString } from 'node:v8';

const SETTINGS = [
  // What lives through a burst of writes is taken for long-lived by V8, and from then on made where only such a collection frees it.
  '--no-allocation-site-pretenuring',
  // The heap may grow to four times what was alive in it, not to one and a half or two, before it is collected whole.
  '--heap-growing-percent=300',
];

/** To be called before anything else is loaded. */
export const prepareHeap = (): void => {
  for (const setting of SETTINGS) setFlagsFromString(setting);
};

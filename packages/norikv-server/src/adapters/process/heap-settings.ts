// V8 flags that make full garbage collections rare. On a small machine, one takes 100 ms of both cores and delays the
// clients of this node and of its peers. A small memory budget accepts more collections for a smaller heap.
import { executionAsyncResource } from 'node:async_hooks';
import { setFlagsFromString } from 'node:v8';
import { isSmallBudget } from '../../config/memory-budget.js';

const SETTINGS = [
  // V8 would treat objects that survive a burst of writes as long-lived, and allocate their successors in the old
  // generation.
  '--no-allocation-site-pretenuring',
  // Let the heap grow to four times its live size, instead of 1.5 to 2 times, before a full collection.
  '--heap-growing-percent=300',
  // Stop V8's memory reducer, which would discard optimized code (idle-collector.ts).
  '--memory-reducer-gc-count=0',
];

const SMALL_BUDGET_SETTINGS = [
  '--heap-growing-percent=100',
  // The young generation's limit is fixed at process start, but its growth can still be stopped.
  '--semi-space-growth-factor=1',
  // These two flags apply only to the worker threads, which start later.
  '--min-semi-space-size=1',
  '--max-semi-space-size=2',
];

/** Node.js comes with compiled code for its modules, which V8 rejects once a flag has changed. */
const MODULES_OF_A_NODE = ['cluster', 'crypto', 'dgram', 'fs/promises', 'http', 'http2', 'https', 'worker_threads'];

const retained: object[] = [];

/**
 * Keeps one entry of the `process.nextTick` queue alive. A full collection that finds none frees their hidden classes,
 * after which V8 builds all later entries on a slow path. That triples the cost of a tick, and node:http2 uses
 * several per request.
 */
export const retainTickObject = (): void => process.nextTick(() => retained.push(executionAsyncResource()));

/** Call before loading anything else. */
export const prepareHeap = (memoryBudgetBytes = Number.POSITIVE_INFINITY): void => {
  retainTickObject();
  for (const name of MODULES_OF_A_NODE) process.getBuiltinModule(name);
  for (const setting of SETTINGS) setFlagsFromString(setting);
  if (isSmallBudget(memoryBudgetBytes)) for (const setting of SMALL_BUDGET_SETTINGS) setFlagsFromString(setting);
};

// V8 flags that make full garbage collections rare. On a small machine, one takes 100 ms of both cores and delays the
// clients of this node and of its peers. A small memory budget accepts more collections for a smaller heap.
import { executionAsyncResource } from 'node:async_hooks';
import { setFlagsFromString } from 'node:v8';
import { isSmallBudget } from '../../config/memory-budget.js';

const V8_MAJOR = Number.parseInt(process.versions.v8, 10);

const SETTINGS = [
  // V8 would treat objects that survive a burst of writes as long-lived, and allocate their successors in the old
  // generation.
  '--no-allocation-site-pretenuring',
  // Let the heap grow to four times its live size, instead of 1.5 to 2 times, before a full collection.
  '--heap-growing-percent=300',
];

/**
 * Stops V8's memory reducer, which would discard optimized code (idle-collector.ts). Node.js 20 lacks this flag, and
 * needs a process option (memory-options.ts). About a flag that it lacks, a running V8 only prints a complaint.
 */
const NO_MEMORY_REDUCER = V8_MAJOR >= 12 ? ['--memory-reducer-gc-count=0'] : [];

/**
 * V8 13 (Node.js 24) scavenges at 128 MiB of young buffers, but starts a full collection at 64 MiB, so large values
 * would cause nothing but full ones. This flag restores the 32 MiB of earlier versions. Node.js 20 and 26 lack it.
 */
const EARLY_SCAVENGES = V8_MAJOR === 13 ? ['--scavenger-max-new-space-capacity-mb=8'] : [];
/** Later versions have the same fault, and need dead-buffers.ts. */
export const SCAVENGES_TOO_LATE = V8_MAJOR > 13;

const SMALL_BUDGET_SETTINGS = [
  '--heap-growing-percent=100',
  // The young generation's limit is fixed at process start, but its growth can still be stopped. Node.js 20 resets
  // this flag when a worker thread starts.
  '--semi-space-growth-factor=1',
  // These apply only to the worker threads, which start later.
  '--min-semi-space-size=1',
  '--max-semi-space-size=2',
];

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
  for (const setting of [...SETTINGS, ...NO_MEMORY_REDUCER, ...EARLY_SCAVENGES]) setFlagsFromString(setting);
  if (isSmallBudget(memoryBudgetBytes)) for (const setting of SMALL_BUDGET_SETTINGS) setFlagsFromString(setting);
};

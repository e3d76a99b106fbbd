// Releases memory after load, and keeps the node fast for the next burst. V8 schedules full collections by allocation,
// so an idle node would keep its garbage for minutes. A collection can pause the node for more than 100 ms, so these
// steps wait until the node is idle:
//
// 1. The storage engine frees its pooled buffers and threads. Its next flush has to start a thread.
// 2. An incremental, compacting collection frees the garbage. V8 keeps the free pages.
// 3. After minutes without any request, a last-resort collection returns those pages.
//
// An idle node has no instance of the classes that requests use. Only an ordinary incremental collection retains their
// hidden classes; any other frees them, and V8 then discards the optimized code that refers to them. So step 3 costs
// the next burst two thirds of its rate for a few seconds, and heap-settings.ts stops V8's memory reducer.
import { performance } from 'node:perf_hooks';
import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

const CHECK_MS = 5_000;
/** The node is idle while its event loop utilization is at most this. */
const BUSY_SHARE_MAX = 0.1;
/** Consecutive idle checks before steps 1 and 2. */
const QUIET_CHECKS = 3;
/** Consecutive idle checks without a request before step 3: nine minutes. */
const UNUSED_CHECKS = 108;
/** Step 3 takes about 1.5 ms per MiB of live heap. A larger heap omits it, to stay far below an election timeout. */
const LAST_RESORT_HEAP_BYTES_MAX = 128 * 1024 * 1024;
const LAST_RESORT = { type: 'major', execution: 'sync', flavor: 'last-resort' } as const;
const MINOR = { type: 'minor' } as const;

/** Without an argument, a full collection. */
type Collect = (options?: typeof LAST_RESORT | typeof MINOR) => void;

let collector: Collect | undefined;

/** Obtains V8's `gc` function, which Node.js exposes only through this flag. Only the first call changes the flag. */
export const garbageCollector = (): Collect => {
  if (collector !== undefined) return collector;
  setFlagsFromString('--expose-gc');
  collector = runInNewContext('gc') as Collect;
  setFlagsFromString('--no-expose-gc');
  return collector;
};

/**
 * Starts a full collection that V8 continues in short slices. It also compacts the heap: otherwise the survivors of a
 * burst, such as new watches, keep half-empty pages resident.
 */
export const collectIncrementally = (collect: Collect, { compacts } = { compacts: true }): void => {
  // The second flag makes the end of a minor collection start the marking, which reads the first.
  const flags = [...(compacts ? ['compact-on-every-full-gc'] : []), 'stress-incremental-marking'];
  for (const flag of flags) setFlagsFromString(`--${flag}`);
  collect(MINOR);
  for (const flag of flags) setFlagsFromString(`--no-${flag}`);
};

export interface IdleNode {
  /** Frees pooled buffers. Garbage is collected afterwards. */
  releaseMemory(): Promise<void>;
  /** A number that grows whenever the node serves a request or applies a write. */
  workDone(): number;
}

/** Releases memory each time the process becomes idle. The timer does not keep the process alive. */
export const releaseMemoryWhenIdle = (
  node: IdleNode,
  collect: Collect = garbageCollector(),
  heapBytes = (): number => getHeapStatistics().used_heap_size,
): NodeJS.Timeout => {
  let last = performance.eventLoopUtilization();
  let workDone = node.workDone();
  let quietChecks = 0;
  let unusedChecks = 0;
  let hasReturnedPages = false;
  /** A collection must not count as load, or a slow one would lead to the next. */
  let hasCollected = false;
  const check = async (): Promise<void> => {
    const workBefore = workDone;
    workDone = node.workDone();
    const isIdle = hasCollected || performance.eventLoopUtilization(last).utilization <= BUSY_SHARE_MAX;
    last = performance.eventLoopUtilization();
    hasCollected = false;
    quietChecks = isIdle ? quietChecks + 1 : 0;
    unusedChecks = workDone === workBefore ? unusedChecks + 1 : 0;
    if (!isIdle || unusedChecks === 0) hasReturnedPages = false;
    if (quietChecks === QUIET_CHECKS) {
      // The storage reports its own errors, and the release is tried again after the next load.
      await node.releaseMemory().catch(() => {});
      hasCollected = true;
      collectIncrementally(collect);
    } else if (unusedChecks >= UNUSED_CHECKS && quietChecks > QUIET_CHECKS && !hasReturnedPages) {
      hasReturnedPages = true;
      hasCollected = true;
      if (heapBytes() <= LAST_RESORT_HEAP_BYTES_MAX) collect(LAST_RESORT);
    }
  };
  return setInterval(check, CHECK_MS).unref();
};

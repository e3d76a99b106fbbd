// Divides a node's memory budget. The budget is a target for the resident memory of the process:
//
//   budget = runtime + 3 memtables + block cache with its overhead + pinned indexes and filters
//
// Scan indexes need no part of their own: their blocks are in the block cache, and their own indexes are pinned.
// The runtime's part is measured, not enforced: see docs/operations/tuning.md. What clients can make a node keep
// beyond the budget is limited by domain/memory-limits.ts.
import type { MachineMemory } from './machine-memory.js';
import { MEMORY_SIZE_BYTES_MIN, type MemorySize } from './memory-size.js';

const MIB = 1024 * 1024;

/** The default share of a machine. It leaves room for the page cache, and for two more nodes. */
const MACHINE_SHARE = 1 / 4;
/** The default share of a container's limit, which the page cache counts against. */
const LIMIT_SHARE = 1 / 2;
/** The default is not below this, if there is that much memory. */
const DEFAULT_BYTES_MIN = 384 * MIB;
/** Nor does that take more of a container, in which large values and bursts need room beside the budget. */
const LIMIT_SHARE_MAX = 5 / 8;
/** The default of the smallest supported container. */
const SMALLEST_BYTES = 320 * MIB;

/** Below this budget, the process trades throughput for a smaller JavaScript heap. */
const SMALL_BUDGET_BYTES = 768 * MIB;
/** Code, JavaScript heaps, worker threads, requests in flight and garbage under load: half of the budget. */
const RUNTIME_BYTES = { min: 256 * MIB, max: 384 * MIB };

/** The active memtable and those that wait for their flush. */
const MEMTABLES = 3;
/** One memtable's share of what the runtime leaves. */
const MEMTABLE_SHARE = 1 / 10;
/**
 * Large memtables absorb more overwrites, which saves flushes and compactions. Replay after a crash takes seconds
 * longer.
 */
const MEMTABLE_BYTES = { min: 4 * MIB, max: 128 * MIB };
/** Every cached block is a JavaScript object, so a larger cache lengthens full garbage collections. */
const CACHE_BYTES = { min: 4 * MIB, max: 1024 * MIB };
/** Resident bytes per cached byte. Evicted blocks and their objects stay until a full garbage collection. */
const CACHE_COST = 1.25;

/** Without a limit, other processes use the page cache too. A node counts on this share, or on its budget if larger. */
const OWN_MACHINE_SHARE = 1 / 2;
/** The tables' share of the page cache. The rest is for the log, scan indexes and the output of compactions. */
const TABLES_SHARE = 3 / 4;

/** V8's default limit of the heap, as a share of a container. */
const HEAP_SHARE = 1 / 2;

/** The hard limits of a process. */
export interface ProcessMemory {
  readonly usableBytes: number;
  /** Of V8's old generation. */
  readonly heapBytes: number;
}

/** The sizes that follow from a budget. */
export interface MemoryPlan {
  readonly memoryBudgetBytes: number;
  readonly memtableBytes: number;
  readonly blockCacheBytes: number;
  /** Absent if the cache size was given. */
  readonly pinnedAllowanceBytes?: number;
}

/** Sizes that the user has set. They win over the budget. */
export interface GivenSizes {
  readonly memtableBytes?: number | undefined;
  readonly blockCacheBytes?: number | undefined;
}

const wholeMib = (bytes: number): number => Math.floor(bytes / MIB) * MIB;
const clamp = (bytes: number, { min, max }: typeof CACHE_BYTES): number =>
  Math.min(max, Math.max(min, wholeMib(bytes)));
const mib = (bytes: number): string => `${Math.ceil(bytes / MIB)} MiB`;

export const isSmallBudget = (budgetBytes: number): boolean => budgetBytes < SMALL_BUDGET_BYTES;

const runtimeBytes = (budgetBytes: number): number => clamp(budgetBytes / 2, RUNTIME_BYTES);

/** The budget of each of `nodes` nodes that share `size`, or the default if that is undefined. */
export const budgetBytesOf = (size: MemorySize | undefined, machine: MachineMemory, nodes = 1): number => {
  const { usableBytes, isLimited } = machine;
  const leastBytesMax = isLimited
    ? Math.max(usableBytes * LIMIT_SHARE_MAX, Math.min(usableBytes, nodes * SMALLEST_BYTES))
    : usableBytes;
  const defaultBytes = Math.max(
    usableBytes * (isLimited ? LIMIT_SHARE : MACHINE_SHARE),
    Math.min(leastBytesMax, nodes * DEFAULT_BYTES_MIN),
  );
  const bytes = size === undefined ? defaultBytes : 'bytes' in size ? size.bytes : size.share * usableBytes;
  return Math.max(MEMORY_SIZE_BYTES_MIN, wholeMib(bytes / nodes));
};

/** Sizes the memtables and the block cache. A given size takes its memory from the other one. */
export const planMemory = (memoryBudgetBytes: number, given: GivenSizes = {}): MemoryPlan => {
  const storageBytes = memoryBudgetBytes - runtimeBytes(memoryBudgetBytes);
  const besideCacheBytes = storageBytes - (given.blockCacheBytes ?? 0) * CACHE_COST;
  const memtableBytes =
    given.memtableBytes ?? clamp(Math.min(storageBytes * MEMTABLE_SHARE, besideCacheBytes / MEMTABLES), MEMTABLE_BYTES);
  if (given.blockCacheBytes !== undefined) {
    return { memoryBudgetBytes, memtableBytes, blockCacheBytes: given.blockCacheBytes };
  }
  const tableBytes = (storageBytes - MEMTABLES * memtableBytes) / CACHE_COST;
  const blockCacheBytes = clamp(tableBytes, CACHE_BYTES);
  const pinnedAllowanceBytes = Math.max(0, wholeMib(tableBytes - blockCacheBytes));
  return { memoryBudgetBytes, memtableBytes, blockCacheBytes, pinnedAllowanceBytes };
};

/** The workers of a node share its memory, but each has a heap of its own. */
export const shareOfWorker = (memory: ProcessMemory, workers = 1): ProcessMemory => ({
  ...memory,
  usableBytes: Math.floor(memory.usableBytes / workers),
});

/** The memory from which a worker's limits follow: the size of the container with defaults that has as much room. */
export const sizeForLimits = ({ usableBytes, heapBytes }: ProcessMemory, budgetBytes?: number): number => {
  const usualBytes = budgetBytesOf(undefined, { usableBytes, isLimited: true });
  const givenBytes = budgetBytes ?? usualBytes;
  // The caches take what a budget has above the default. A small budget suggests a machine that is shared.
  const extraBytes = Math.min(Math.max(0, givenBytes - usualBytes), usualBytes);
  return Math.min(usableBytes - extraBytes, heapBytes / HEAP_SHARE, givenBytes / MACHINE_SHARE);
};

/** The size up to which a node's tables can stay in the page cache. It includes the unused part of a large budget. */
export const pageCacheBytesOf = (plan: MemoryPlan, { usableBytes, isLimited }: MachineMemory): number => {
  const { memoryBudgetBytes, memtableBytes, blockCacheBytes } = plan;
  const ownBytes = clamp(memoryBudgetBytes, {
    min: usableBytes * (isLimited ? 1 : OWN_MACHINE_SHARE),
    max: usableBytes,
  });
  const processBytes = runtimeBytes(memoryBudgetBytes) + MEMTABLES * memtableBytes + blockCacheBytes * CACHE_COST;
  return Math.max(0, wholeMib((ownBytes - processBytes) * TABLES_SHARE));
};

/** The resident memory to expect under load. nori-lsm shrinks a cache that yields to an eighth at most. */
const neededBytes = (plan: MemoryPlan, pinnedBytes: number): number => {
  const cacheBytes = plan.pinnedAllowanceBytes === undefined ? plan.blockCacheBytes : plan.blockCacheBytes / 8;
  return (
    runtimeBytes(plan.memoryBudgetBytes) + MEMTABLES * plan.memtableBytes + (cacheBytes + pinnedBytes) * CACHE_COST
  );
};

/** Explains why a node with `pinnedBytes` of indexes and filters does not fit, and how to fix it. */
export const memoryProblem = (plan: MemoryPlan, machine: MachineMemory, pinnedBytes = 0): string | undefined => {
  const { memoryBudgetBytes, memtableBytes, blockCacheBytes } = plan;
  const usable = `${machine.isLimited ? 'memory limit' : "machine's memory"} of ${mib(machine.usableBytes)}`;
  if (memoryBudgetBytes > machine.usableBytes) {
    return `The memory budget of ${mib(memoryBudgetBytes)} exceeds the ${usable}. Lower memory-budget`;
  }
  const needed = neededBytes(plan, pinnedBytes);
  if (needed <= memoryBudgetBytes) return undefined;
  const fixes = [needed > machine.usableBytes ? `Raise the ${usable}` : 'Raise memory-budget'];
  if (neededBytes(plan, 0) <= memoryBudgetBytes) {
    fixes.push(
      `spread the data over more nodes, after a split if it is in one Raft group: indexes and filters take ${mib(pinnedBytes)}, and grow with the data`,
    );
  } else if (memtableBytes > MEMTABLE_BYTES.min || blockCacheBytes > CACHE_BYTES.min) {
    fixes.push(`lower memtable-mb (${memtableBytes / MIB}) or block-cache-mb (${blockCacheBytes / MIB})`);
  }
  const budget = mib(memoryBudgetBytes);
  return `The node needs about ${mib(needed)} under load, but its memory budget is ${budget}. ${fixes.join(', or ')}`;
};

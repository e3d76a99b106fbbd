// Exports the memory budget and the block cache's statistics, and warns if the node does not fit its budget.
import type { Meter } from 'nori-observe';
import type { MachineMemory } from '../../config/machine-memory.js';
import { type MemoryPlan, memoryProblem } from '../../config/memory-budget.js';
import type { Logger } from '../../ports/logger.js';
import type { CacheStats } from '../../ports/storage.js';

const MIB = 1024 * 1024;

/** Returns a function that updates the cache metrics. The cache counts by itself, which keeps a hit cheap. */
export const cacheMetrics = (meter: Meter): ((stats: CacheStats) => void) => {
  const lookups = (result: 'hit' | 'miss') =>
    meter.counter('norikv_block_cache_lookups_total', { result }, { help: 'Block cache lookups: hit or miss.' });
  const hits = lookups('hit');
  const misses = lookups('miss');
  const size = meter.gauge('norikv_block_cache_size_bytes', {}, { help: 'Memory used by the block cache.' });
  const keys = meter.gauge('norikv_block_cache_key_bytes', {}, { help: 'Block cache memory used by scan indexes.' });
  const help = 'Memory used by the indexes and filters of SSTables and scan indexes.';
  const pinned = meter.gauge('norikv_sstable_pinned_bytes', {}, { help });
  let last = { hits: 0, misses: 0 };
  return (stats) => {
    hits.inc(stats.hits - last.hits);
    misses.inc(stats.misses - last.misses);
    size.set(stats.bytes);
    keys.set(stats.keyBytes);
    pinned.set(stats.pinnedBytes);
    last = stats;
  };
};

/**
 * Logs and exports a budget, and checks it.
 * @returns a function that checks it again as the data grows. Only the first problem is logged.
 */
export const watchBudget = (
  plan: MemoryPlan,
  machine: MachineMemory,
  meter: Meter,
  logger: Logger,
): ((pinnedBytes: number) => void) => {
  const help = 'Memory budget of the node: the target for its resident memory.';
  meter.gauge('norikv_memory_budget_bytes', {}, { help }).set(plan.memoryBudgetBytes);
  const sizes = {
    budgetMiB: plan.memoryBudgetBytes / MIB,
    usableMiB: Math.floor(machine.usableBytes / MIB),
    memtableMiB: plan.memtableBytes / MIB,
    blockCacheMiB: plan.blockCacheBytes / MIB,
  };
  logger.info(sizes, 'Memory budget');
  let problem: string | undefined;
  const check = (pinnedBytes: number): void => {
    if (problem !== undefined) return;
    problem = memoryProblem(plan, machine, pinnedBytes);
    if (problem !== undefined) logger.warn({}, problem);
  };
  check(0);
  return check;
};

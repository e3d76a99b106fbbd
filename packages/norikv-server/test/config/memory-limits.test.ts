import { expect, test } from 'vitest';
import { heapLimitBytes } from '../../src/adapters/process/heap-usage.js';
import { budgetBytesOf, planMemory, shareOfWorker, sizeForLimits } from '../../src/config/memory-budget.js';
import { limitsOf, memoryLimitsFor } from '../../src/domain/memory-limits.js';

const KIB = 1024;
const MIB = 1024 * KIB;

/** The estimated bytes that one unit of each limit takes: in all, and of the heap. */
const COSTS = {
  dedupBytes: [1, 1],
  evictedOutcomeBytes: [1, 1],
  unappliedBytes: [1, 0.5],
  preparedBytes: [1, 1],
  coordinatedBytes: [1, 0],
  coordinatedParts: [2 * KIB, 2 * KIB],
  keyWaiterBytes: [2, 0],
  keyWaiters: [2 * KIB, 2 * KIB],
  readSetBytes: [1, 1],
  overlayBytes: [1, 1],
  dueKeyBytes: [1, 1],
  watches: [12 * KIB, 8 * KIB],
  watchedKeyBytes: [1, 1],
  waitingChangeBytes: [1, 1],
  lockWaiters: [2 * KIB, 2 * KIB],
  lockWaiterBytes: [1, 0],
};
/** Code, the young generation, threads and the index of the log. */
const RUNTIME_BYTES = [112 * MIB, 32 * MIB];
/** The two caches of changes for watches, and the values that are read ahead of an apply. */
const FIXED_BYTES = [20 * MIB, 16 * MIB];
/** Requests and responses in flight, as a share of the container. */
const IN_FLIGHT_SHARES = [88 / 512, 24 / 512];

test.each([512, 640, 768, 1024])('all limits together fit a container of %i MiB, and its heap', (mib) => {
  const memory = { usableBytes: mib * MIB, heapBytes: (mib * MIB) / 2 };
  const plan = planMemory(budgetBytesOf(undefined, { ...memory, isLimited: true }));
  const limits = Object.entries(memoryLimitsFor(sizeForLimits(memory, plan.memoryBudgetBytes)));
  const [allBytes, heapBytes] = [0, 1].map((i) =>
    limits.reduce(
      (sum, [name, limit]) => sum + limit * COSTS[name][i],
      RUNTIME_BYTES[i] + FIXED_BYTES[i] + IN_FLIGHT_SHARES[i] * memory.usableBytes,
    ),
  );
  expect(allBytes + 3 * plan.memtableBytes + 1.25 * plan.blockCacheBytes).toBeLessThan(memory.usableBytes);
  expect(heapBytes).toBeLessThan(memory.heapBytes);
});

test.each([
  { name: 'a container', usable: 2048, heap: 1024, budget: 1024, size: 2048 },
  { name: 'a small heap', usable: 8192, heap: 256, budget: 2048, size: 512 },
  { name: 'a small budget', usable: 8192, heap: 4096, budget: 256, size: 1024 },
  { name: 'large caches', usable: 2048, heap: 1024, budget: 1536, size: 1536 },
  { name: 'several workers', usable: 4096, heap: 2048, budget: 480, workers: 4, size: 1024 },
])('the limits follow $name', ({ usable, heap, budget, workers, size }) => {
  const memory = shareOfWorker({ usableBytes: usable * MIB, heapBytes: heap * MIB }, workers);
  expect(sizeForLimits(memory, budget * MIB)).toBe(size * MIB);
});

test('2 GiB have the full limits, and less than 512 MiB those of 512', () => {
  expect(memoryLimitsFor(2048 * MIB)).toEqual({ ...limitsOf({}), dedupBytes: 512 * MIB });
  expect(memoryLimitsFor(64 * MIB)).toEqual(memoryLimitsFor(512 * MIB));
});

test.each(['--max-semi-space-size=32', '--max-old-space-size=100 --max_old_space_size=256'])(
  "the heap's limit omits the young generation with %s",
  (options) => expect(heapLimitBytes(options, 352 * MIB)).toBe(256 * MIB),
);
